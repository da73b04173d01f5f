//! Finds the files that a Rust source includes, such as the notes in `include_str!("notes.md")`.
//! They belong to a submission, because its crate does not compile without them.
//!
//! The source may be hostile, so it is searched as text and never parsed.

/// The number of bytes of a macro's arguments that are searched.
const ARGUMENTS: usize = 300;

/// Returns the paths of the files that the source at `path` includes. All paths start at the root
/// of the course. Files outside the course are left out.
pub fn by(path: &str, content: &[u8]) -> Vec<String> {
    let text = String::from_utf8_lossy(content);
    let calls = ["include!", "include_str!", "include_bytes!"].map(|name| text.split(name).skip(1));
    calls.into_iter().flatten().filter_map(|arguments| argument(path, arguments)).collect()
}

/// Returns true if a class takes an included file from the submission. It must be inside `source`,
/// the crate's `src` folder. Only its own name has a dot, so it never collides with a folder.
pub fn counts(path: &str, source: &str) -> bool {
    let Some(below) = path.strip_prefix(source).and_then(|rest| rest.strip_prefix('/')) else {
        return false;
    };
    let (folders, name) = below.rsplit_once('/').unwrap_or(("", below));
    !folders.contains('.') && name.contains('.') && !name.starts_with('.')
}

/// Joins the string literals of a call, as `concat!` does, and resolves the path.
fn argument(path: &str, arguments: &str) -> Option<String> {
    let (mut name, mut depth, mut quoted) = (String::new(), 0, false);
    for c in arguments.chars().take(ARGUMENTS) {
        match c {
            '"' => quoted = !quoted,
            _ if quoted => name.push(c),
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' if depth <= 1 => break,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    let (folder, name) = match name.strip_prefix("CARGO_MANIFEST_DIR/") {
        Some(name) => (path.split_once("/src/")?.0, name),
        None if name.is_empty() || name.starts_with('/') => return None,
        None => (path.rsplit_once('/')?.0, name.as_str()),
    };
    let mut parts: Vec<&str> = folder.split('/').collect();
    for part in name.split('/').filter(|part| !matches!(*part, "" | ".")) {
        if part == ".." {
            parts.pop()?;
        } else {
            parts.push(part);
        }
    }
    Some(parts.join("/"))
}
