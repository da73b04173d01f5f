//! The front end that `--web`, the book and the exams share.

macro_rules! part {
    ($folder:literal, $name:literal, $kind:literal) => {
        (concat!("/", $name), $kind, include_str!(concat!("../../viewer/", $folder, $name)))
    };
}

/// The path, type and content of each file. A module comes after those that it imports.
pub const FILES: [(&str, &str, &str); 19] = [
    part!("", "palette.css", "text/css"),
    part!("play/", "play.css", "text/css"),
    part!("play/", "board.css", "text/css"),
    part!("play/", "ring.css", "text/css"),
    part!("play/", "question.css", "text/css"),
    part!("play/", "dom.js", "text/javascript"),
    part!("play/", "ring.js", "text/javascript"),
    part!("play/", "logs.js", "text/javascript"),
    part!("play/", "timeline.js", "text/javascript"),
    part!("play/", "cluster.js", "text/javascript"),
    part!("play/", "question.js", "text/javascript"),
    part!("play/", "caption.js", "text/javascript"),
    part!("play/", "menu.js", "text/javascript"),
    part!("play/", "board.js", "text/javascript"),
    part!("play/", "turns.js", "text/javascript"),
    part!("play/", "comparison.js", "text/javascript"),
    part!("play/", "goal.js", "text/javascript"),
    part!("play/", "controls.js", "text/javascript"),
    part!("play/", "player.js", "text/javascript"),
];

/// Puts all files, a page's own code and its data into that page. A page that is opened from a disk
/// may not import or fetch other files. The modules become one, so their top-level names must
/// differ.
pub fn bundle(page: &str, code: &str, data: &serde_json::Value) -> String {
    let all = |wanted| {
        FILES.iter().filter(|file| file.1 == wanted).map(|file| file.2).collect::<String>()
    };
    let code = without_imports(&(all("text/javascript") + code));
    let page = page.replace("/* style */", &all("text/css")).replace("/* code */", &code);
    // No text in the data may close the element.
    page.replace("/* data */", &data.to_string().replace('<', "\\u003c"))
}

/// Removes each import up to its semicolon, because Prettier breaks a long one into several lines.
fn without_imports(code: &str) -> String {
    let mut kept = Vec::new();
    let mut is_in_import = false;
    for line in code.lines() {
        if is_in_import || line.starts_with("import ") {
            is_in_import = !line.contains(';');
        } else {
            kept.push(line);
        }
    }
    kept.join("\n")
}

#[cfg(test)]
mod tests {
    use super::without_imports;

    #[test]
    fn an_import_is_removed_with_all_of_its_lines() {
        let code = "import { a } from 'a';\nfirst();\nimport {\n  b,\n} from 'b';\nsecond();";
        assert_eq!(without_imports(code), "first();\nsecond();");
    }
}
