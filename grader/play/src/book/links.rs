//! Turns the source paths on the book's pages into links.
//!
//! The Markdown has only `grader/play/src/web.rs` as code, which is true in each fork. The build
//! knows the repository's address, and adds the link to the finished page.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

/// Returns the web address of the repository, if it is known.
pub fn repository(root: &Path, given: Option<&str>) -> Result<Option<String>> {
    if let Some(given) = given {
        let wrong = "--repository needs a web address, such as https://github.com/OWNER/NAME";
        return web_address(given).context(wrong).map(Some);
    }
    // A repository further up would have other paths.
    let mut git = Command::new("git");
    git.args(["--git-dir=.git", "config", "remote.origin.url"]).current_dir(root);
    // Without git or without a remote, the book only lacks its links.
    let Ok(output) = git.output() else { return Ok(None) };
    Ok(web_address(String::from_utf8_lossy(&output.stdout).trim()))
}

/// Converts the address of a remote. It drops the user's name and password.
fn web_address(remote: &str) -> Option<String> {
    let address = match remote.split_once("://") {
        Some((scheme @ ("http" | "https"), rest)) => {
            let (authority, path) = rest.split_once('/')?;
            join_address(scheme, without_user(authority), path)
        }
        Some(("ssh", rest)) => {
            let (authority, path) = rest.split_once('/')?;
            // The port of SSH is not that of the website.
            let host = without_user(authority).split(':').next()?;
            join_address("https", host, path)
        }
        // This is the short form of SSH, as in `git@github.com:OWNER/NAME`.
        None if remote.contains('@') => {
            let (authority, path) = remote.split_once(':')?;
            join_address("https", without_user(authority), path)
        }
        _ => return None,
    };
    is_plain(&address).then_some(address)
}

fn without_user(authority: &str) -> &str {
    authority.rsplit_once('@').map_or(authority, |(_, host)| host)
}

fn join_address(scheme: &str, host: &str, path: &str) -> String {
    let path = path.trim_matches('/').trim_end_matches(".git");
    format!("{scheme}://{host}/{path}")
}

/// Returns true if text needs no escaping in an address or in HTML.
pub fn is_plain(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-~:".contains(c))
}

/// Links each path that exists. Within one paragraph or row, a name may be relative to the last
/// path.
pub fn add(page: &str, root: &Path, repository: &str) -> String {
    let mut linker = Linker { root, repository, folder: String::new(), is_in_link: false };
    let mut linked = String::new();
    for part in page.split_inclusive("</code>") {
        linker.follow_markup(part);
        linked.push_str(linker.link(part).as_deref().unwrap_or(part));
    }
    linked
}

/// Walks through a page, in parts that each end with a piece of code.
struct Linker<'a> {
    root: &'a Path,
    repository: &'a str,
    /// The folder of the last path in this paragraph, or empty.
    folder: String,
    /// True inside a link, which must not contain another one.
    is_in_link: bool,
}

impl Linker<'_> {
    /// Notes the paragraphs and links that begin or end in a part.
    fn follow_markup(&mut self, part: &str) {
        if ["</p>", "</tr>", "</li>"].iter().any(|end| part.contains(end)) {
            self.folder.clear();
        }
        let last_opening = part.rfind("<a ");
        let last_closing = part.rfind("</a>");
        if last_opening.is_some() || last_closing.is_some() {
            self.is_in_link = last_opening > last_closing;
        }
    }

    /// Returns the part with a link, if its code names a source.
    fn link(&mut self, part: &str) -> Option<String> {
        if self.is_in_link {
            return None;
        }
        let (before, name) = part.strip_suffix("</code>")?.rsplit_once("<code>")?;
        let path = self.find_source(name)?;
        let address = format!("{}/blob/HEAD/{path}", self.repository);
        self.folder = match path.rsplit_once('/') {
            Some((parent, _)) if self.root.join(&path).is_file() => parent.to_owned(),
            _ => path,
        };
        Some(format!("{before}<a href=\"{address}\"><code>{name}</code></a>"))
    }

    fn find_source(&self, name: &str) -> Option<String> {
        if self.is_source(name) {
            return Some(name.to_owned());
        }
        // A word without an extension is more likely the name of a module or a command.
        let relative = format!("{}/{name}", self.folder);
        (name.contains('.') && self.is_source(&relative)).then_some(relative)
    }

    fn is_source(&self, path: &str) -> bool {
        let is_ours = path.starts_with("project") || path.starts_with("grader/");
        is_ours && is_plain(path) && !path.contains("..") && self.root.join(path).exists()
    }
}

#[cfg(test)]
mod tests {
    use proptest::test_runner::{Config, RngSeed};

    use super::*;

    proptest::proptest! {
        #![proptest_config(Config {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..Config::default()
        })]

        #[test]
        fn a_remote_becomes_an_address_without_secrets_or_markup(
            host in r"https://([a-z@:]{1,9}@)?h\.test/|git@h\.test:|ssh://git@h\.test:22/",
            path in r"a/b(\.git)?/?",
            markup in "[\"<> &]",
        ) {
            let remote = host + &path;
            assert_eq!(web_address(&remote).unwrap(), "https://h.test/a/b");
            assert_eq!(web_address(&(remote + &markup)), None);
        }
    }

    #[test]
    fn only_paths_of_sources_become_links() {
        let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        let page = "<code>grader/play/src/web.rs</code> <code>main.rs</code> <code>no.rs</code></p>
            <code>web.rs</code> <code>/</code> <a x><code>x</code> <code>grader/src</code></a>";
        let page = add(page, root, "R");
        let links: Vec<&str> = page.split('"').skip(1).step_by(2).collect();
        assert_eq!(
            links,
            ["web", "main"].map(|name| format!("R/blob/HEAD/grader/play/src/{name}.rs"))
        );
    }
}
