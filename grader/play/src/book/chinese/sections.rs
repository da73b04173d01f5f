//! Cuts a page into sections, the units in which a translation is current or out of date.
//!
//! An English section runs from one heading to the next, of any level. A Chinese one begins with a
//! *marker*, which stands before its heading:
//!
//! ```text
//! <a id="the-node" data-en="cea2990a"></a>
//! ```
//!
//! The marker gives the page the English anchor, and records the [hash](Section::hash) of the
//! English section. Any text before the first heading or marker belongs to the first section.

use grader::model::markdown::{self, Line};

/// A part of a page. The texts of a page's sections add up to that page.
#[derive(Debug)]
pub struct Section<'a> {
    /// The anchor of the English heading.
    pub anchor: String,
    /// The hash in the marker. It is empty in an English section, and in a new translation.
    pub recorded: &'a str,
    pub text: &'a str,
}

impl Section<'_> {
    /// Returns the hash of the whole text, with its heading and its code, but without white space.
    pub fn hash(&self) -> String {
        format!("{:08x}", crc32fast::hash(without_space(self.text).as_bytes()))
    }

    /// Returns the text of a Chinese section, with another hash in its marker.
    pub fn with_recorded(&self, hash: &str) -> String {
        self.text.replacen(&marker(&self.anchor, self.recorded), &marker(&self.anchor, hash), 1)
    }
}

pub fn english(page: &str) -> Vec<Section<'_>> {
    cut(page, |line| Some((line.heading.as_ref()?.anchor.clone(), "")))
}

pub fn chinese(page: &str) -> Vec<Section<'_>> {
    cut(page, |line| {
        let inside = line.text.trim().strip_prefix("<a id=\"")?.strip_suffix("\"></a>")?;
        let (anchor, recorded) = inside.split_once("\" data-en=\"")?;
        Some((anchor.to_owned(), recorded))
    })
}

/// Cuts a page before each line of prose for which `opens` returns an anchor and a recorded hash.
fn cut<'a>(
    page: &'a str,
    opens: impl Fn(&Line<'a>) -> Option<(String, &'a str)>,
) -> Vec<Section<'a>> {
    let mut sections: Vec<Section> = Vec::new();
    let mut start = 0;
    for line in markdown::lines(page).filter(|line| !line.is_code) {
        let Some((anchor, recorded)) = opens(&line) else { continue };
        if let Some(last) = sections.last_mut() {
            last.text = &page[start..line.start];
            start = line.start;
        }
        sections.push(Section { anchor, recorded, text: &page[start..] });
    }
    sections
}

pub fn marker(anchor: &str, hash: &str) -> String {
    format!(r#"<a id="{anchor}" data-en="{hash}"></a>"#)
}

pub fn without_space(text: &str) -> String {
    text.split_whitespace().collect()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::test_runner::{Config, RngSeed};

    use super::*;

    /// Lines that open no section: prose, a plain anchor, and a block with a heading and a marker.
    const BODY: &str = "([a-c任期 ]{0,9}\r?\n|#a\n|<a id=\"x\"></a>\n|\
        [ ]?```sh\n# a\n<a id=\"y\" data-en=\"\"></a>\n```\n){0,4}";

    fn texts<'a>(sections: &[Section<'a>]) -> Vec<&'a str> {
        sections.iter().map(|section| section.text).collect()
    }

    proptest::proptest! {
        #![proptest_config(Config {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..Config::default()
        })]

        #[test]
        fn a_page_is_cut_into_the_sections_that_it_was_made_of(
            parts in vec(("#{1,4} [AB]( c)?\r?\n", BODY, "([0-9a-f]{8})?"), 1..8),
        ) {
            let written: Vec<String> =
                parts.iter().map(|(heading, body, _)| format!("{heading}{body}")).collect();
            let page = written.concat();
            let originals = english(&page);
            assert_eq!(texts(&originals), written);

            let mut translated = Vec::new();
            for (original, (_, _, hash)) in originals.iter().zip(&parts) {
                assert_eq!(originals.iter().filter(|it| it.anchor == original.anchor).count(), 1);
                translated.push(format!("{}\n\n{}", marker(&original.anchor, hash), original.text));
            }
            let twin = translated.concat();
            assert_eq!(texts(&chinese(&twin)), translated);
            for (section, original) in chinese(&twin).iter().zip(&originals) {
                let accepted = section.with_recorded(&original.hash());
                let accepted = &chinese(&accepted)[0];
                assert_eq!(accepted.anchor, original.anchor);
                assert_eq!(accepted.recorded, original.hash());
                assert_eq!(accepted.with_recorded(section.recorded), section.text);
            }
        }

        #[test]
        fn no_text_is_lost(page in "(# |```|<a id=\"|\" data-en=\"|\"></a>|\n|\n|任|.){0,40}") {
            for sections in [english(&page), chinese(&page)] {
                assert!(sections.is_empty() || texts(&sections).concat() == page);
            }
        }

        #[test]
        fn the_hash_notices_everything_but_white_space(body in BODY, space in "[ \t\r\n]{1,3}") {
            let hash = |body: &str| english(&format!("# A\n{body}"))[0].hash();
            assert_eq!(hash(&body), hash(&(body.replace('\n', " \r\n\n") + &space)));
            assert_ne!(hash(&body), hash(&format!("{body}.")));
            assert_ne!(hash(&format!("{body}```\n1\n```")), hash(&format!("{body}```\n2\n```")));
        }
    }
}
