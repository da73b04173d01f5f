//! The front end that `--web`, the book and the exams share.

macro_rules! part {
    ($folder:literal, $name:literal, $kind:literal) => {
        (concat!("/", $name), $kind, include_str!(concat!("../../viewer/", $folder, $name)))
    };
}

/// The path, type and content of each file. A module comes after those that it imports.
pub const FILES: [(&str, &str, &str); 14] = [
    part!("", "palette.css", "text/css"),
    part!("play/", "play.css", "text/css"),
    part!("play/", "board.css", "text/css"),
    part!("play/", "question.css", "text/css"),
    part!("play/", "dom.js", "text/javascript"),
    part!("play/", "ring.js", "text/javascript"),
    part!("play/", "logs.js", "text/javascript"),
    part!("play/", "timeline.js", "text/javascript"),
    part!("play/", "cluster.js", "text/javascript"),
    part!("play/", "question.js", "text/javascript"),
    part!("play/", "board.js", "text/javascript"),
    part!("play/", "turns.js", "text/javascript"),
    part!("play/", "goal.js", "text/javascript"),
    part!("play/", "player.js", "text/javascript"),
];

/// Puts all files, a page's own code and its data into that page. A page that is opened from a disk
/// may not import or fetch other files.
pub fn bundle(page: &str, code: &str, data: &serde_json::Value) -> String {
    let all = |wanted| {
        FILES.iter().filter(|file| file.1 == wanted).map(|file| file.2).collect::<String>()
    };
    let code = all("text/javascript") + code;
    let code: Vec<&str> = code.lines().filter(|line| !line.starts_with("import ")).collect();
    let page =
        page.replace("/* style */", &all("text/css")).replace("/* code */", &code.join("\n"));
    // No text in the data may close the element.
    page.replace("/* data */", &data.to_string().replace('<', "\\u003c"))
}
