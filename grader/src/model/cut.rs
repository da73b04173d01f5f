//! Removes the solutions from a source file: finds the code between two markers and replaces it.
//!
//! There are two kinds of blocks. The kind follows from the code, not from the marker:
//!
//! - **the whole body of a function**: the starter has a call in its place, such as
//!   `crate::hole("1.raw_get", (self, req))`. The call takes all parameters, so that none is
//!   unused, and never returns;
//! - **whole items** (functions, imports, constants, struct fields): the starter has nothing in
//!   their place.
//!
//! The file is parsed by `syn`, whose spans give the line numbers. Any other kind of block, such as
//! half a body, is reported as an error with its line number. The cut itself works on lines, so all
//! code outside of blocks reaches the starter byte for byte.

use proc_macro2::{LineColumn, Span};
use syn::{FnArg, ImplItem, Item, Pat, ReturnType, Signature, TraitItem, Type};

use crate::model::markers::{self, Block, Unpaired};

/// A function with a body.
#[derive(Debug, Clone)]
pub struct Function {
    /// `Type::name` in an `impl` or a trait, otherwise `name`.
    pub path: String,
    /// The line of the body's opening brace.
    pub open: usize,
    /// The byte position after that brace.
    pub body: usize,
    /// The line of the closing brace.
    pub close: usize,
    /// The byte position of the closing brace.
    pub end: usize,
    /// The names of the parameters, `self` included.
    pub parameters: Vec<String>,
    returns_impl: bool,
    is_const: bool,
}

/// The kind of code that a block contains.
#[derive(Debug, Clone)]
pub enum Place {
    /// The whole body of a function.
    Body(Function),
    /// Whole items.
    Items,
}

/// The replacement for blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cut {
    /// Replaces a body with a call of `hole`, and removes items. Used for the starter.
    Starter,
    /// Keeps the solution, but puts a gate in front of it that an environment variable can close.
    /// Used for the ladder.
    Gate,
}

/// Returns all functions of a source file that are in modules, `impl` blocks and traits.
///
/// # Errors
/// The file is not valid Rust.
pub fn functions(text: &str) -> Result<Vec<Function>, Unpaired> {
    let file = syn::parse_file(text).map_err(|e| Unpaired {
        line: e.span().start().line,
        what: format!("this is not valid Rust: {e}"),
    })?;
    let mut found = Vec::new();
    let starts: Vec<usize> =
        std::iter::once(0).chain(text.match_indices('\n').map(|(at, _)| at + 1)).collect();
    let last = (LineColumn { line: 1, column: 0 }, 0);
    let mut collector = Collector { text, starts: &starts, last, found: &mut found };
    collector.items(&file.items);
    Ok(found)
}

/// Returns each block of a file with its kind.
///
/// # Errors
/// A list of all markers without a partner and of all blocks that are neither a body nor items.
pub fn places(text: &str) -> Result<Vec<(Block, Place)>, Vec<Unpaired>> {
    let blocks = markers::blocks(text)?;
    if blocks.is_empty() {
        return Ok(Vec::new());
    }
    let functions = functions(text).map_err(|e| vec![e])?;
    let lines: Vec<&str> = text.lines().collect();
    let (mut places, mut wrong) = (Vec::new(), Vec::new());
    for block in blocks {
        match place(&block, &functions, &lines) {
            Ok(place) => places.push((block, place)),
            Err(what) => wrong.push(Unpaired { line: block.begin, what }),
        }
    }
    if !wrong.is_empty() {
        return Err(wrong);
    }
    // The remaining code must be valid Rust. Otherwise a block contains only a part of an item.
    if let Err(e) = syn::parse_file(&render(text, &places, Cut::Starter)) {
        return Err(vec![Unpaired {
            line: places[0].0.begin,
            what: format!(
                "without its blocks this file is not valid Rust ({e}): a block contains only a part of an item"
            ),
        }]);
    }
    Ok(places)
}

/// Returns the file with all its blocks replaced.
pub fn cut(text: &str, how: Cut) -> Result<String, Vec<Unpaired>> {
    cut_some(text, how, &|_| true)
}

/// Returns the file with the blocks of some holes replaced. Other blocks stay unchanged, with their
/// markers.
pub fn cut_some(
    text: &str,
    how: Cut,
    wanted: &dyn Fn(&str) -> bool,
) -> Result<String, Vec<Unpaired>> {
    let mut places = places(text)?;
    places.retain(|(block, _)| wanted(&block.id));
    Ok(render(text, &places, how))
}

/// Removes the blocks of some holes without parsing the file. Each must contain whole items.
pub(super) fn remove_items(
    text: &str,
    wanted: &dyn Fn(&str) -> bool,
) -> Result<String, Vec<Unpaired>> {
    let blocks = markers::blocks(text)?.into_iter().filter(|block| wanted(&block.id));
    let places: Vec<_> = blocks.map(|block| (block, Place::Items)).collect();
    Ok(render(text, &places, Cut::Starter))
}

fn place(block: &Block, functions: &[Function], lines: &[&str]) -> Result<Place, String> {
    // Functions in the list are not nested, so at most one surrounds the block.
    let round = functions.iter().find(|f| f.open < block.begin && block.end < f.close);
    let Some(function) = round else {
        let inside = lines[block.begin..block.end - 1].join("\n");
        return if is_items(&inside) {
            Ok(Place::Items)
        } else {
            Err("this is neither the whole body of a function nor whole items (functions, imports, constants, fields)".into())
        };
    };
    let path = &function.path;
    let silent = |range: &[&str]| {
        range.iter().all(|line| line.trim().is_empty() || line.trim_start().starts_with("//"))
    };
    // Line numbers start at 1, and the indexes of `lines` at 0. So the range starts after the line
    // of the brace.
    if !silent(&lines[function.open..block.begin - 1])
        || !silent(&lines[block.end..function.close - 1])
        || !lines[function.close - 1].trim_start().starts_with('}')
    {
        return Err(format!(
            "this is not the whole body of `{path}`: some of its code is outside the markers"
        ));
    }
    if function.returns_impl {
        return Err(format!(
            "`{path}` returns `impl ..`, which a call of `hole` cannot replace: name the type, or box it"
        ));
    }
    if function.is_const {
        return Err(format!("`{path}` is const, so it cannot call `hole`"));
    }
    Ok(Place::Body(function.clone()))
}

fn is_items(text: &str) -> bool {
    let as_what = ["", "impl X {", "trait X {", "struct X {", "enum X {"];
    as_what.iter().any(|open| {
        let close = if open.is_empty() { "" } else { "\n}" };
        syn::parse_file(&format!("{open}\n{text}{close}")).is_ok()
    })
}

fn render(text: &str, places: &[(Block, Place)], how: Cut) -> String {
    let mut out = String::with_capacity(text.len());
    let mut blocks = places.iter().peekable();
    // Of the blank lines around removed items, keep only one.
    let mut items_left = false;
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        let Some((block, place)) = blocks.peek().filter(|(block, _)| number >= block.begin) else {
            let gap = out.is_empty() || out.ends_with("\n\n") || out.ends_with("{\n");
            if !(items_left && gap && line.trim().is_empty()) {
                out += line;
            }
            items_left = false;
            continue;
        };
        if number == block.begin
            && let Place::Body(function) = place
        {
            let indent = &line[..line.len() - line.trim_start().len()];
            out += indent;
            match how {
                Cut::Starter => out += &call(&block.id, &function.parameters),
                Cut::Gate => out += &format!("crate::hole::gate({:?});", block.id),
            }
            out.push('\n');
        }
        // With a gate, the solution stays, without its markers.
        if how == Cut::Gate && number != block.begin && number != block.end {
            out += line;
        }
        if number == block.end {
            items_left = how == Cut::Starter && matches!(place, Place::Items);
            blocks.next();
        }
    }
    out
}

/// Returns the call that stands for the body of a hole.
pub(crate) fn call(id: &str, parameters: &[String]) -> String {
    match parameters {
        [only] => format!("crate::hole({id:?}, ({only},))"),
        all => format!("crate::hole({id:?}, ({}))", all.join(", ")),
    }
}

struct Collector<'a> {
    text: &'a str,
    /// The byte position at which each line starts.
    starts: &'a [usize],
    /// The last place that was asked for, with its byte position.
    last: (LineColumn, usize),
    found: &'a mut Vec<Function>,
}

impl Collector<'_> {
    fn items(&mut self, items: &[Item]) {
        for item in items {
            match item {
                Item::Fn(f) => self.function("", &f.sig, &f.block),
                Item::Mod(m) => {
                    if let Some((_, items)) = &m.content {
                        self.items(items);
                    }
                }
                Item::Impl(i) => {
                    let name = type_name(&i.self_ty);
                    for item in &i.items {
                        if let ImplItem::Fn(f) = item {
                            self.function(&name, &f.sig, &f.block);
                        }
                    }
                }
                Item::Trait(t) => {
                    let name = t.ident.to_string();
                    for item in &t.items {
                        if let TraitItem::Fn(f) = item
                            && let Some(body) = &f.default
                        {
                            self.function(&name, &f.sig, body);
                        }
                    }
                }
                _ => {}
            }
        }
    }

    fn function(&mut self, owner: &str, sig: &Signature, body: &syn::Block) {
        let braces = &body.brace_token.span;
        let name = &sig.ident;
        let mut parameters = Vec::new();
        for input in &sig.inputs {
            match input {
                FnArg::Receiver(_) => parameters.push("self".to_owned()),
                FnArg::Typed(typed) => names(&typed.pat, &mut parameters),
            }
        }
        let open: Span = braces.open();
        let body_start = self.byte(open.end());
        let body_end = self.byte(braces.close().start());
        self.found.push(Function {
            path: if owner.is_empty() { name.to_string() } else { format!("{owner}::{name}") },
            open: open.start().line,
            body: body_start,
            close: braces.close().start().line,
            end: body_end,
            parameters,
            returns_impl: matches!(&sig.output, ReturnType::Type(_, t) if matches!(**t, Type::ImplTrait(_))),
            is_const: sig.constness.is_some(),
        });
    }

    /// Returns the byte position of a place, which must not be before the last one.
    fn byte(&mut self, at: LineColumn) -> usize {
        // One line may have thousands of functions, so the count goes on from the last place.
        let (start, columns) = match self.last {
            (last, byte) if last.line == at.line => (byte, at.column - last.column),
            _ => (self.starts.get(at.line - 1).copied().unwrap_or(self.text.len()), at.column),
        };
        let rest = &self.text[start..];
        // The column counts characters, not bytes.
        let byte = start + rest.char_indices().nth(columns).map_or(rest.len(), |(byte, _)| byte);
        self.last = (at, byte);
        byte
    }
}

fn type_name(of: &Type) -> String {
    match of {
        Type::Path(path) => {
            path.path.segments.last().map(|s| s.ident.to_string()).unwrap_or_default()
        }
        Type::Reference(reference) => type_name(&reference.elem),
        _ => String::new(),
    }
}

/// Collects the names that a pattern binds.
fn names(pattern: &Pat, into: &mut Vec<String>) {
    match pattern {
        Pat::Ident(ident) => into.push(ident.ident.to_string()),
        Pat::Tuple(tuple) => tuple.elems.iter().for_each(|p| names(p, into)),
        Pat::TupleStruct(tuple) => tuple.elems.iter().for_each(|p| names(p, into)),
        Pat::Struct(fields) => fields.fields.iter().for_each(|f| names(&f.pat, into)),
        Pat::Slice(slice) => slice.elems.iter().for_each(|p| names(p, into)),
        Pat::Reference(reference) => names(&reference.pat, into),
        Pat::Paren(paren) => names(&paren.pat, into),
        Pat::Type(typed) => names(&typed.pat, into),
        _ => {}
    }
}
