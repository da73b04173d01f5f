//! Checks that the book's drawings share one style, and that its colours are those of the boards.
//!
//! An SVG in an `img` cannot load `palette.css`. So each drawing has a copy of the same `<style>`
//! and `<defs>`, called the kit here. See "Drawings" in `docs/src/extending.md`.

use std::fmt::Write as _;
use std::fs;

use super::{read, root};

/// The drawing that authors copy.
const MODEL: &str = "docs/src/img/split-brain.svg";

/// The start of the dark theme, in the kit and in the palette.
const DARK: &str = "@media (prefers-color-scheme: dark)";

/// Returns the path and the text of each drawing.
fn drawings() -> Vec<(String, String)> {
    let mut drawings = Vec::new();
    for entry in fs::read_dir(root().join("docs/src/img")).unwrap() {
        let file = entry.unwrap().path();
        if file.extension().is_some_and(|extension| extension == "svg") {
            drawings.push((file.display().to_string(), fs::read_to_string(&file).unwrap()));
        }
    }
    assert!(drawings.len() > 1, "the drawings are no longer in docs/src/img");
    drawings
}

/// Returns the text between the first `start` and the next `end`.
fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(start)?;
    let (inner, _) = rest.split_once(end)?;
    Some(inner)
}

fn kit(svg: &str) -> &str {
    between(svg, "<style>", "</defs>").unwrap_or_default()
}

/// Returns `percent` of a variable's colour mixed into the background, as `color-mix` does.
fn mix(palette: &str, variable: &str, percent: u32) -> String {
    let colour = between(palette, &format!("--{variable}: #"), ";").unwrap();
    let background = between(palette, "--bg: #", ";").unwrap();
    let mut mixed = String::from("#");
    for at in [0, 2, 4] {
        let channel = |hex: &str| u32::from_str_radix(&hex[at..at + 2], 16).unwrap();
        let sum = channel(colour) * percent + channel(background) * (100 - percent);
        write!(mixed, "{:02x}", (sum + 50) / 100).unwrap();
    }
    mixed
}

/// Returns the rules with a colour that the kit must have for one theme of the palette.
fn colour_rules(palette: &str) -> Vec<String> {
    let rule = |selector: &str, property: &str, variable: &str, percent: u32| {
        format!("{selector} {{ {property}: {} }}", mix(palette, variable, percent))
    };
    let mut rules = vec![
        rule("svg", "color", "fg", 100),
        rule(".paper", "fill", "paper", 100),
        rule(".paper, .rule", "stroke", "line", 100),
        rule(".box", "fill", "panel", 100),
        rule(".plain", "fill", "bg", 100),
        rule(".dim, .box, .guide", "color", "dim", 100),
        rule(".arrow.dim", "stroke", "dim", 100),
    ];
    for ink in ["accent", "good", "warn", "bad", "ink1", "ink2", "ink3", "ink4"] {
        rules.push(rule(&format!(".{ink}"), "color", ink, 100));
        rules.push(rule(&format!(".arrow.{ink}"), "stroke", ink, 100));
        rules.push(rule(&format!(".box.{ink}"), "fill", ink, 15));
    }
    // As in colours.js, terms use all eight fills, and regions the first seven.
    for number in 0..7 {
        let selector = format!(".term{number}, .region{number}");
        rules.push(rule(&selector, "fill", &format!("c{}", number + 1), 60));
    }
    rules.push(rule(".term7", "fill", "c8", 60));
    rules
}

#[test]
fn every_drawing_has_the_same_kit() {
    let model = read(MODEL);
    for (path, svg) in drawings() {
        let same = kit(&svg) == kit(&model);
        assert!(same, "{path} has another style or other defs. Copy them from {MODEL}");
        assert!(svg.contains("<rect class=\"paper\""), "{path} has no background");
    }
}

#[test]
fn the_kit_has_the_type_and_the_colours_of_the_palette() {
    let model = read(MODEL);
    let palette = read("grader/viewer/palette.css");
    let sans = between(&palette, "--sans: ", ";").unwrap();
    assert!(kit(&model).contains(sans), "the drawings lack the palette's type, {sans}");

    let (light_kit, dark_kit) = kit(&model).split_once(DARK).unwrap();
    let (light_palette, dark_palette) = palette.split_once("(prefers-color-scheme: dark)").unwrap();
    for (theme, style, colours) in
        [("light", light_kit, light_palette), ("dark", dark_kit, dark_palette)]
    {
        let rules = colour_rules(colours);
        for rule in &rules {
            assert!(style.contains(rule.as_str()), "the drawings' {theme} theme lacks `{rule}`");
        }
        let found = style.matches(": #").count();
        assert_eq!(found, rules.len(), "the drawings' {theme} theme has a colour of its own");
    }
}

#[test]
fn no_drawing_has_a_colour_outside_the_kit() {
    for (path, svg) in drawings() {
        assert_eq!(svg.matches("<style").count(), 1, "{path} must have one style");
        // `none` is not a colour, and is the same in both themes.
        let painted = svg.replace("fill=\"none\"", "").replace("stroke=\"none\"", "");
        for attribute in ["fill", "stroke", "color", "style"] {
            let value = between(&painted, &format!("{attribute}=\""), "\"");
            assert_eq!(value, None, "{path} has the attribute `{attribute}`. Use a class instead");
        }
    }
}

#[test]
fn every_drawing_has_a_title_and_a_description() {
    for (path, svg) in drawings() {
        for tag in ["title", "desc"] {
            let text = between(&svg, &format!("<{tag}>"), &format!("</{tag}>"));
            assert!(text.is_some_and(|text| !text.trim().is_empty()), "{path} has no <{tag}>");
        }
    }
}
