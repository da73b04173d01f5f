//! The front end that `--web`, the book and the exams share.
//!
//! Its sources are in `grader/viewer/play`, and are compiled into this program. The server sends
//! them one by one. The book and the exams must open from a disk, so they get a [`bundle`].

use serde::Serialize;

const CSS: &str = "text/css";
pub const JAVASCRIPT: &str = "text/javascript";

/// A source file of the page.
#[derive(Clone, Copy)]
pub struct File {
    /// The path on the server.
    pub path: &'static str,
    pub media_type: &'static str,
    pub text: &'static str,
}

macro_rules! part {
    ($folder:literal, $name:literal, $media_type:expr) => {
        File {
            path: concat!("/", $name),
            media_type: $media_type,
            text: include_str!(concat!("../../viewer/", $folder, $name)),
        }
    };
}

/// The files that all pages have. A module comes after those that it imports.
pub const FILES: &[File] = &[
    part!("", "palette.css", CSS),
    part!("play/", "play.css", CSS),
    part!("play/", "board.css", CSS),
    part!("play/", "ring.css", CSS),
    part!("play/", "raft.css", CSS),
    part!("play/", "cluster.css", CSS),
    part!("play/", "timeline.css", CSS),
    part!("play/", "actors.css", CSS),
    part!("play/", "tour.css", CSS),
    part!("play/", "question.css", CSS),
    part!("play/", "dom.js", JAVASCRIPT),
    part!("play/", "colours.js", JAVASCRIPT),
    part!("play/", "person.js", JAVASCRIPT),
    part!("play/", "plane.js", JAVASCRIPT),
    part!("play/", "logs.js", JAVASCRIPT),
    part!("play/", "ring.js", JAVASCRIPT),
    part!("play/", "chips.js", JAVASCRIPT),
    part!("play/", "callers.js", JAVASCRIPT),
    part!("play/", "travel.js", JAVASCRIPT),
    part!("play/", "raft.js", JAVASCRIPT),
    part!("play/", "timeline.js", JAVASCRIPT),
    part!("play/", "actors.js", JAVASCRIPT),
    part!("play/", "transactions.js", JAVASCRIPT),
    part!("play/", "copies.js", JAVASCRIPT),
    part!("play/", "route.js", JAVASCRIPT),
    part!("play/", "cluster.js", JAVASCRIPT),
    part!("play/", "question.js", JAVASCRIPT),
    part!("play/", "caption.js", JAVASCRIPT),
    part!("play/", "menu.js", JAVASCRIPT),
    part!("play/", "board.js", JAVASCRIPT),
    part!("play/", "turns.js", JAVASCRIPT),
    part!("play/", "comparison.js", JAVASCRIPT),
    part!("play/", "hint.js", JAVASCRIPT),
    part!("play/", "goal.js", JAVASCRIPT),
    part!("play/", "controls.js", JAVASCRIPT),
    part!("play/", "player.js", JAVASCRIPT),
];

/// Puts all files, a page's own code and its data into that page. A page that is opened from a disk
/// may not import or fetch other files. The modules become one, so their top-level names must
/// differ.
pub fn bundle(page: &str, own_code: &str, data: &impl Serialize) -> String {
    let code = without_imports(&(join_files(JAVASCRIPT) + own_code));
    let data = serde_json::to_string(data).expect("a page's data is plain data");
    // No text in the data may close the element.
    let data = data.replace('<', "\\u003c");
    // The data comes last, because it may contain any text, including these marks.
    page.replace("/* style */", &join_files(CSS))
        .replace("/* code */", &code)
        .replace("/* data */", &data)
}

fn join_files(media_type: &str) -> String {
    let files = FILES.iter().filter(|file| file.media_type == media_type);
    files.map(|file| file.text).collect()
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
