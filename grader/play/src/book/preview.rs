//! Gives the pages an image, which a chat or a forum shows beside a link to them.
//!
//! Such a site loads the image only from a whole address. So a book has previews only if its
//! builder has said where it will be published.

use super::{Edition, cover, links};

/// mdBook's own setting for the place of the book. It may also be only a path.
const VARIABLE: &str = "MDBOOK_OUTPUT__HTML__SITE_URL";

/// Adds the image to a page, if the book knows its address.
pub fn add(page: &str, edition: Edition) -> String {
    add_at(page, edition, &std::env::var(VARIABLE).unwrap_or_default())
}

fn add_at(page: &str, edition: Edition, site: &str) -> String {
    let is_whole = site.starts_with("https://") || site.starts_with("http://");
    if !is_whole || !links::is_plain(site) {
        return page.to_owned();
    }
    let image = format!("{}/img/{}", site.trim_end_matches('/'), cover::file_name(edition));
    let tags = format!(
        "<meta property=\"og:image\" content=\"{image}\">\n\
         <meta name=\"twitter:card\" content=\"summary_large_image\">\n<title>"
    );
    // A site may read only the beginning of a page, and the styles in the head are long.
    page.replacen("<title>", &tags, 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_address_gives_an_image() {
        let page = "<head><title>A</title>";
        for site in ["https://h.test/kv", "https://h.test/kv/"] {
            let image = r#"og:image" content="https://h.test/kv/img/front.zh.png">"#;
            assert!(add_at(page, Edition::Chinese, site).contains(image));
        }
        for site in ["", "/kv/", "https://h.test/\"><b>"] {
            assert_eq!(add_at(page, Edition::English, site), page);
        }
    }
}
