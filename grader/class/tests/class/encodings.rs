//! Tests that a file is read exactly, or gets a message about its encoding.

use grader::model::tree::Files;

use crate::support::{Class, LIB, Ran};

/// Returns the text as editors save it. The flag is true for each form that can be read exactly.
fn forms(text: &str) -> [(Vec<u8>, bool); 6] {
    let marked = format!("\u{feff}{text}");
    let utf16 = |text: &str, unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect();
    let ascii = text.replace(|letter: char| !letter.is_ascii(), "i");
    [
        (text.into(), true),
        (marked.clone().into(), true),
        (utf16(&marked, u16::to_le_bytes), true),
        (utf16(&marked, u16::to_be_bytes), true),
        (encoding_rs::WINDOWS_1252.encode(text).0.into(), false),
        (utf16(&ascii, u16::to_le_bytes), false),
    ]
}

#[test]
fn a_table_is_read_exactly_or_refused_with_the_way_to_save_it() {
    let class = Class::new();
    class.write("in/x1.zip", "");
    for (option, table) in [
        ("--roster", "Name,Username\r\nAnaïs Roux,x1\r\n"),
        ("--add", "student,points,reason\r\nx1,1,With Anaïs\r\n"),
    ] {
        for (content, is_exact) in forms(table) {
            class.write("table.csv", content);
            let ran = class.run(&["../in", "--plan", option, "../table.csv"]);
            if is_exact {
                ran.ends(0).says("Anaïs");
            } else {
                ran.ends(2).complains("table.csv cannot be used").complains("\"CSV UTF-8\"");
            }
        }
    }
}

#[test]
fn a_source_in_another_encoding_is_graded_and_noted() {
    let class = Class::new();
    let source = String::from_utf8(class.with_get("// By Anaïs.")[LIB].clone()).unwrap();
    let forms = forms(&source);
    for (id, (content, _)) in forms.iter().enumerate() {
        class.hand_in(&id.to_string(), &Files::from([(LIB.into(), content.clone())]));
    }
    // Nothing can be made of UTF-16 without its mark, so that work needs review.
    class.grade(&["--no-sandbox"]).ends(1).says("review: 5: ");
    for (id, (_, is_exact)) in forms.iter().enumerate() {
        let score = class.score(&id.to_string());
        assert_eq!(score.points, if id == 5 { 0.0 } else { 10.0 });
        let is_noted = score.notes.iter().any(|note| note.contains("save sources as UTF-8"));
        assert_eq!(is_noted, !is_exact, "{id}: {:?}", score.notes);
    }
}

#[test]
fn an_exams_secret_is_recognized_with_a_mark() {
    let class = Class::new();
    class.write("in/x1.zip", "");
    // The command stops at this record, right after it has read the secret.
    class.write("exam/exam.json", "damaged");
    for (content, is_exact) in forms("The secret of the exam für 2\r\n0123456789abcdef\r\n") {
        class.write("exam/secret.txt", content);
        let cause = if is_exact { "exam.json" } else { "secret.txt is not UTF-8 text" };
        Ran::of(&mut class.command(&["--exam", "../exam"])).ends(2).complains(cause);
        if is_exact {
            let ran = class.run(&["../in", "--plan", "--secret", "../exam/secret.txt"]);
            ran.ends(2).complains("belongs to an exam");
        }
    }
}
