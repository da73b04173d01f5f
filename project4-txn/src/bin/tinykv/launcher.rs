//! Makes suggested commands begin with `cargo tinykv` or `tinykv`, as this program was started.

use std::env;

/// Rewrites `cargo tinykv` and `cargo playground` in a text, unless cargo has started this program.
/// These aliases exist only in the course's folder.
pub fn reword(text: &str) -> String {
    if env::var_os("CARGO").is_some() {
        return text.to_owned();
    }
    without_cargo(text, &env::args_os().next().unwrap_or_default().to_string_lossy())
}

fn without_cargo(text: &str, program: &str) -> String {
    // Any other path would need quoting, both in a shell and in the dashboard's script.
    let is_simple = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
    let program =
        if !program.is_empty() && program.chars().all(is_simple) { program } else { "tinykv" };
    text.replace("cargo tinykv", program)
        .replace("cargo playground", &format!("{program} playground"))
}

#[test]
fn an_installed_program_suggests_itself() {
    let text = "cargo playground; cargo tinykv ctl";
    assert_eq!(without_cargo(text, "./tinykv"), "./tinykv playground; ./tinykv ctl");
    assert_eq!(without_cargo(text, r"C:\my tools\tinykv.exe"), "tinykv playground; tinykv ctl");
}
