//! Checks that the suites quote the contracts as they stand today.
//!
//! A failed small case prints "the contract says", and a student then looks for these words. A
//! quotation is a call of `Check::new`, or of a helper whose name ends in `_checks`. Its first two
//! arguments are the hole and the words, each as a literal or as a constant of the same file.
//!
//! The words may come from any doc comment of the students' crates, because a contract often refers
//! to a type or a helper. Case and punctuation do not count, and ` ... ` marks a gap.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use grader::model::course::Course;
use grader::model::holes::{Complaint, Spot};
use grader::model::suggest::did_you_mean;
use grader::model::tree;
use grader::model::workspace::Workspace;
use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// The doc comments of the students' crates.
#[derive(Default)]
struct Contracts {
    /// Their words, with an empty one after each comment.
    words: Vec<String>,
    /// The positions of each word. A plain search would take seconds, in this unoptimized program.
    places: BTreeMap<String, Vec<usize>>,
}

/// The quotations of one source file.
#[derive(Default)]
struct Quotations {
    /// The arguments for the hole and for the words, of each call.
    calls: Vec<[TokenTree; 2]>,
    /// The value of each constant that is a string.
    constants: BTreeMap<String, String>,
}

/// Finds the quotations with an unknown hole, or with words that no contract has.
pub(crate) fn check(workspace: &Workspace, course: &Course) -> Result<Vec<Complaint>> {
    // Other checks report a broken manifest, and a package that does not exist.
    let (Ok(packages), Ok(students)) = (workspace.packages(), workspace.student_folders(course))
    else {
        return Ok(Vec::new());
    };
    let mut contracts = Contracts::default();
    for folder in students.values() {
        for (_, source) in sources(workspace, folder)? {
            contracts.add(&source);
        }
    }
    let holes: Vec<&str> = course.holes().map(|(_, hole)| hole.id.as_str()).collect();
    let suites: BTreeSet<&String> =
        course.stages.iter().filter_map(|stage| packages.get(&stage.suite)).collect();
    let mut complaints = Vec::new();
    for folder in suites.iter().flat_map(|suite| [suite.to_string(), format!("{suite}/harness")]) {
        for (file, source) in sources(workspace, &folder)? {
            if source.contains("Check::new") || source.contains("_checks(") {
                let mut quotations = Quotations::default();
                quotations.collect(source.parse().unwrap_or_default());
                complaints.extend(quotations.complaints(&file, &holes, &contracts));
            }
        }
    }
    Ok(complaints)
}

/// Returns the path and the text of each source of a package.
fn sources(workspace: &Workspace, folder: &str) -> Result<Vec<(String, String)>> {
    let files = tree::rust_files(&workspace.root, &format!("{folder}/src"))?;
    let read = |file: String| workspace.read(&file).ok().map(|text| (file, text));
    Ok(files.into_iter().filter_map(read).collect())
}

impl Contracts {
    /// Adds the doc comments of a source file.
    fn add(&mut self, source: &str) {
        let is_doc = |line: &str| line.starts_with("///") || line.starts_with("//!");
        let lines: Vec<&str> = source.lines().map(str::trim_start).collect();
        for comment in lines.split(|line| !is_doc(line)).filter(|comment| !comment.is_empty()) {
            for word in words(&comment.join(" ")) {
                self.places.entry(word.clone()).or_default().push(self.words.len());
                self.words.push(word);
            }
            self.words.push(String::new());
        }
    }

    /// Returns true if one comment has the words of this text, in a row.
    fn say(&self, text: &str) -> bool {
        let words = words(text);
        let Some(first) = words.first() else { return true };
        let mut places = self.places.get(first).into_iter().flatten();
        places.any(|&at| self.words[at..].starts_with(&words))
    }
}

/// Returns the words of a text in lower case, without the targets of its links.
fn words(text: &str) -> Vec<String> {
    let mut parts = text.split("](");
    let mut text = parts.next().unwrap_or_default().to_owned();
    text.extend(parts.map(|link| link.trim_start_matches(|c| c != ')')));
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.map(str::to_lowercase).collect()
}

fn string(token: &TokenTree) -> Option<String> {
    syn::parse2::<syn::LitStr>(token.clone().into()).ok().map(|literal| literal.value())
}

fn is_comma(token: &TokenTree) -> bool {
    matches!(token, TokenTree::Punct(sign) if sign.as_char() == ',')
}

impl Quotations {
    // Tokens, unlike a syntax tree, also show the calls inside a `vec![..]`.
    fn collect(&mut self, stream: TokenStream) {
        // The names since the last group or literal.
        let mut names: Vec<String> = Vec::new();
        for token in stream {
            match &token {
                TokenTree::Punct(_) => {}
                TokenTree::Ident(name) => names.push(name.to_string()),
                TokenTree::Literal(_) => {
                    if let [.., keyword, name, _type] = &names[..]
                        && keyword == "const"
                        && let Some(value) = string(&token)
                    {
                        self.constants.insert(name.clone(), value);
                    }
                    names.clear();
                }
                TokenTree::Group(group) => {
                    let callee = names.join("::");
                    let quotes = callee.ends_with("Check::new") || callee.ends_with("_checks");
                    if quotes
                        && group.delimiter() == Delimiter::Parenthesis
                        && let [hole, comma, quoted, ..] = &Vec::from_iter(group.stream())[..]
                        && is_comma(comma)
                    {
                        self.calls.push([hole.clone(), quoted.clone()]);
                    }
                    self.collect(group.stream());
                    names.clear();
                }
            }
        }
    }

    /// Returns `None` for a helper's parameter, whose values are checked at the helper's calls.
    fn value(&self, argument: &TokenTree) -> Option<String> {
        string(argument).or_else(|| self.constants.get(&argument.to_string()).cloned())
    }

    fn complaints(&self, file: &str, holes: &[&str], contracts: &Contracts) -> Vec<Complaint> {
        let mut complaints = Vec::new();
        let mut complain = |argument: &TokenTree, what: String, mend: &str| {
            let spot = Spot { file: file.into(), line: argument.span().start().line };
            complaints.push(Complaint { spot, what, mend: mend.into() });
        };
        for [hole, quoted] in &self.calls {
            if let Some(id) = self.value(hole).filter(|id| !holes.contains(&id.as_str())) {
                let near = did_you_mean(&id, holes.iter().copied());
                let what = format!("a check names `{id}`, which is not a hole{near}");
                complain(hole, what, "name the hole whose contract it quotes");
            }
            let text = self.value(quoted).unwrap_or_default();
            // A gap ends like a sentence.
            for part in text.split(". ").filter(|part| !contracts.say(part)) {
                let part = part.trim_end_matches(['.', ' ']);
                let what = format!("a check quotes \"{part}\", but no contract says that");
                complain(quoted, what, "copy the words from the hole's doc comment");
            }
        }
        complaints
    }
}
