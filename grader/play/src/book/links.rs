//! Turns the source paths on the book's pages into links.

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
    Ok(git.output().ok().and_then(|git| web_address(String::from_utf8_lossy(&git.stdout).trim())))
}

/// Converts the address of a remote. It drops the user's name and password.
fn web_address(remote: &str) -> Option<String> {
    let (scheme, (host, path)) = match remote.split_once("://") {
        Some((scheme @ ("http" | "https" | "ssh"), rest)) => (scheme, rest.split_once('/')?),
        None if remote.contains('@') => ("ssh", remote.split_once(':')?),
        _ => return None,
    };
    let host = host.rsplit('@').next()?;
    let (scheme, host) =
        if scheme == "ssh" { ("https", host.split(':').next()?) } else { (scheme, host) };
    let path = path.trim_matches('/').trim_end_matches(".git");
    Some(format!("{scheme}://{host}/{path}")).filter(|address| is_plain(address))
}

/// Returns true if text needs no escaping in an address or in HTML.
fn is_plain(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-~:".contains(c))
}

/// Links each path that exists. Within one paragraph or row, a name may be relative to the last path.
pub fn add(page: &str, root: &Path, repository: &str) -> String {
    let (mut linked, mut folder, mut in_link) = (Vec::new(), String::new(), false);
    for part in page.split_inclusive("</code>") {
        if ["</p>", "</tr>", "</li>"].iter().any(|end| part.contains(end)) {
            folder.clear();
        }
        let (opens, closes) = (part.rfind("<a "), part.rfind("</a>"));
        in_link = opens > closes || (in_link && closes.is_none());
        let code = part.strip_suffix("</code>").and_then(|part| part.rsplit_once("<code>"));
        let (before, name) = code.unwrap_or_default();
        let is_source = |path: &String| {
            let is_ours = path.starts_with("project") || path.starts_with("grader/");
            is_ours && is_plain(path) && !path.contains("..") && root.join(path).exists()
        };
        let relative = name.contains('.').then(|| format!("{folder}/{name}"));
        match [name.to_owned()].into_iter().chain(relative).find(is_source).filter(|_| !in_link) {
            Some(path) => {
                let address = format!("{repository}/blob/HEAD/{path}");
                linked.push(format!("{before}<a href=\"{address}\"><code>{name}</code></a>"));
                let parent = path.rsplit_once('/').filter(|_| root.join(&path).is_file());
                parent.map_or(&*path, |(parent, _)| parent).clone_into(&mut folder);
            }
            None => linked.push(part.to_owned()),
        }
    }
    linked.concat()
}

#[cfg(test)]
mod tests {
    use proptest::test_runner::{Config, RngSeed};

    use super::*;

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

        #[test]
        fn a_remote_becomes_an_address_without_secrets_or_markup(
            remote in r"(https://([a-z@:]{1,9}@)?h\.test/|git@h\.test:|ssh://git@h\.test:22/)a/b(\.git)?/?",
            markup in "[\"<> &]",
        ) {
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
