//! Checks that the printed commands can be pasted into a shell.

use super::{pages, read};

/// The pages whose commands a student types first. They also work in PowerShell and `cmd`.
const FIRST: [&str; 3] =
    ["README.md", "docs/src/setup.md", "grader/author/src/templates/README.md"];

/// Returns the blocks of commands in a page. A block that begins with `#!` is a file.
fn blocks(text: &str) -> impl Iterator<Item = &str> {
    let blocks = text.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next());
    blocks.filter(|block| !block.starts_with("#!"))
}

/// Returns what bash and zsh, as macOS sets it up, would not both read as the author has meant it.
fn fault(block: &str) -> Option<&'static str> {
    let (mut quote, mut last) = (None, '\n');
    for (at, c) in block.char_indices() {
        let (next, begins_word) = (block[at + c.len_utf8()..].chars().next(), last.is_whitespace());
        let is_joined = next.is_some_and(|next| !next.is_whitespace());
        match (quote, c) {
            _ if last == '\\' => {}
            (Some(open), _) if open == c => quote = None,
            (None, '\'' | '"') => quote = Some(c),
            (None | Some('"'), '!') if is_joined && last != '$' => {
                return Some("`!` repeats history");
            }
            (None, '#') if begins_word => return Some("zsh has no comments at its prompt"),
            (None, '?') if last != '$' => return Some("zsh needs quotes around `?`"),
            (None, '[') if is_joined && !begins_word => return Some("zsh needs quotes around `[`"),
            (None, '$') if last == '\n' && !is_joined => return Some("a prompt is not a command"),
            _ => {}
        }
        last = c;
    }
    quote.map(|_| "a quote is not closed")
}

#[test]
fn every_command_can_be_pasted_into_bash_and_zsh() {
    let others =
        ["CONTRIBUTING.md", "grader/zoo/README.md", "grader/src/student/bughunt/readme.md"];
    let mut wrong = Vec::new();
    for page in pages().iter().map(String::as_str).chain(FIRST).chain(others) {
        let text = read(page);
        wrong.extend(blocks(&text).filter_map(|b| Some(format!("{page}: {}:\n{b}", fault(b)?))));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_first_commands_have_only_plain_words() {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || " \n-./:_".contains(c);
    for page in FIRST {
        for block in blocks(&read(page)) {
            assert!(block.chars().all(is_plain), "{page}: PowerShell or cmd may misread\n{block}");
        }
    }
}

#[test]
fn commands_that_break_are_refused() {
    for wrong in ["a # b", "a b's", "curl h/?x=1", "pip install a[b]", "echo \"hi!x\"", "$ a"] {
        assert!(fault(wrong).is_some(), "{wrong}");
    }
    assert_eq!(fault("a '#?[' \"it's\" b#c || [ $? -eq 1 ]\n"), None);
}
