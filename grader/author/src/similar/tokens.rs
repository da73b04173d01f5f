//! Turns a source file into tokens that stay the same when names, formatting or comments change.

use std::collections::BTreeSet;

use proc_macro2::{Delimiter, Spacing, Span, TokenStream, TokenTree};

/// One token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// The text to compare. It is the same for all names that students chose.
    pub text: String,
    /// The line of the token, from 1.
    pub line: usize,
}

/// The replacement for names that do not come from the course.
const NAME: &str = "_";

/// The number of brackets that may be open at once. Far more would overflow the stack.
const MAX_DEPTH: usize = 500;

/// Returns the tokens of a file. Comments, documentation and attributes are left out. A literal is
/// replaced by its kind, except for short numbers. Every variable becomes the same token. The name
/// of a function, field, type or module is kept if it is in `given`, the names of the starter. A
/// student who copies a function can rename its variables and helpers, but not the names that the
/// course uses.
///
/// A formatter adds and removes commas, and inside of a function also semicolons and braces, so
/// these are left out. A function keeps its outer braces, or its `;`, which show where it ends.
///
/// # Errors
/// The text does not consist of Rust tokens, for example because a bracket or a quote is not
/// closed. Such a file does not compile either. Or its brackets are nested too deeply.
pub fn tokens(text: &str, given: &BTreeSet<String>) -> Result<Vec<Token>, String> {
    let stream: TokenStream = text.parse().map_err(|e| format!("{e}"))?;
    let mut found = Vec::new();
    flatten(stream, given, false, 0, &mut found)?;
    Ok(found)
}

/// Returns every name in a file. Used for the starter, whose names all students have.
pub fn names(text: &str) -> BTreeSet<String> {
    fn collect(stream: TokenStream, names: &mut BTreeSet<String>) {
        for tree in stream {
            match tree {
                TokenTree::Ident(name) => {
                    names.insert(name.to_string());
                }
                TokenTree::Group(group) => collect(group.stream(), names),
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
        }
    }
    let mut names = BTreeSet::new();
    if let Ok(stream) = text.parse() {
        collect(stream, &mut names);
    }
    names
}

/// The operators that count as one token. Longer ones come before their prefixes. `>>` is missing,
/// because a formatter can put a line break between two closing brackets.
const OPERATORS: [&str; 19] = [
    "..=", "..", "::", "->", "=>", "==", "!=", "<=", ">=", "&&", "||", "+=", "-=", "*=", "/=",
    "%=", "^=", "&=", "|=",
];

/// Adds the tokens of a stream. `in_function` is true inside a function's parameters or body.
fn flatten(
    stream: TokenStream,
    given: &BTreeSet<String>,
    in_function: bool,
    depth: usize,
    found: &mut Vec<Token>,
) -> Result<(), String> {
    if depth > MAX_DEPTH {
        return Err(format!("it has more than {MAX_DEPTH} brackets inside each other"));
    }
    let trees = Vec::from_iter(stream);
    let mut rest = &trees[..];
    // True between a `fn` of this stream and its body.
    let mut in_signature = false;
    while let [tree, after @ ..] = rest {
        let here = std::mem::replace(&mut rest, after);
        match tree {
            // `#[..]` and `#![..]`. Doc comments also have this form.
            TokenTree::Punct(punct) if punct.as_char() == '#' => {
                if begins_with(rest, "!") {
                    rest = &rest[1..];
                }
                if is_group(rest.first(), Delimiter::Bracket) {
                    rest = &rest[1..];
                }
            }
            TokenTree::Punct(punct) => {
                let text = operator(here).map_or_else(|| punct.as_char().into(), String::from);
                rest = &here[text.len()..];
                in_signature &= text != ";";
                let is_layout = text == "," || (text == ";" && in_function);
                if !is_layout {
                    push(found, text, punct.span());
                }
            }
            TokenTree::Ident(name) => {
                let text = name.to_string();
                in_signature |= text == "fn";
                let behind = found.last().is_some_and(|t| t.text == "." || t.text == "::");
                let before =
                    is_group(rest.first(), Delimiter::Parenthesis) || begins_with(rest, "::");
                let is_variable = !behind && !before && !text.starts_with(char::is_uppercase);
                let known = is_keyword(&text) || (!is_variable && given.contains(&text));
                push(found, if known { text } else { NAME.into() }, name.span());
            }
            TokenTree::Literal(literal) => {
                let text = literal.to_string();
                let short = text.len() <= 3 && text.starts_with(|c: char| c.is_ascii_digit());
                let kind = if text.contains('"') { "\"\"" } else { "0" };
                push(found, if short { text } else { kind.into() }, literal.span());
            }
            TokenTree::Group(group) => {
                let (open, close) = match group.delimiter() {
                    Delimiter::Parenthesis => ("(", ")"),
                    Delimiter::Brace if !in_function => ("{", "}"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::Brace | Delimiter::None => ("", ""),
                };
                push(found, open.into(), group.span_open());
                flatten(group.stream(), given, in_function || in_signature, depth + 1, found)?;
                push(found, close.into(), group.span_close());
                in_signature &= group.delimiter() != Delimiter::Brace;
            }
        }
    }
    Ok(())
}

/// Returns the operator of several signs with which the trees begin, if any.
fn operator(trees: &[TokenTree]) -> Option<&'static str> {
    // Most signs stand alone, and a class has millions of them.
    let [TokenTree::Punct(first), TokenTree::Punct(_), ..] = trees else { return None };
    if first.spacing() == Spacing::Alone {
        return None;
    }
    let candidates = OPERATORS.iter().filter(|operator| operator.starts_with(first.as_char()));
    candidates.copied().find(|operator| begins_with(trees, operator))
}

/// Returns true if the trees begin with this operator, without a space in it.
fn begins_with(trees: &[TokenTree], operator: &str) -> bool {
    let [TokenTree::Punct(first), rest @ ..] = trees else { return false };
    match operator.strip_prefix(first.as_char()) {
        None => false,
        Some("") => true,
        Some(signs) => first.spacing() == Spacing::Joint && begins_with(rest, signs),
    }
}

fn is_group(tree: Option<&TokenTree>, delimiter: Delimiter) -> bool {
    matches!(tree, Some(TokenTree::Group(group)) if group.delimiter() == delimiter)
}

fn push(found: &mut Vec<Token>, text: String, span: Span) {
    if !text.is_empty() {
        found.push(Token { text, line: span.start().line });
    }
}

fn is_keyword(word: &str) -> bool {
    const WORDS: &[&str] = &[
        "as", "async", "await", "bool", "break", "const", "continue", "crate", "dyn", "else",
        "enum", "Err", "false", "fn", "for", "if", "impl", "in", "let", "loop", "match", "mod",
        "move", "mut", "None", "Ok", "pub", "ref", "return", "self", "Self", "Some", "static",
        "struct", "super", "trait", "true", "type", "use", "where", "while",
    ];
    WORDS.contains(&word)
}
