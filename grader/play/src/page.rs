//! The front end that `--web` and the book share.

macro_rules! part {
    ($folder:literal, $name:literal, $kind:literal) => {
        (concat!("/", $name), $kind, include_str!(concat!("../../viewer/", $folder, $name)))
    };
}

/// The path, type and content of each file. A module comes after those that it imports.
pub const FILES: [(&str, &str, &str); 12] = [
    part!("", "palette.css", "text/css"),
    part!("play/", "play.css", "text/css"),
    part!("play/", "board.css", "text/css"),
    part!("play/", "dom.js", "text/javascript"),
    part!("play/", "ring.js", "text/javascript"),
    part!("play/", "logs.js", "text/javascript"),
    part!("play/", "timeline.js", "text/javascript"),
    part!("play/", "cluster.js", "text/javascript"),
    part!("play/", "board.js", "text/javascript"),
    part!("play/", "turns.js", "text/javascript"),
    part!("play/", "goal.js", "text/javascript"),
    part!("play/", "player.js", "text/javascript"),
];
