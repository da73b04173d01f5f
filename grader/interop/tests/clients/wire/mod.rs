//! Checks that all our messages and methods are the same as the official client's.

use interop::pair::PAIRS;
use interop::{NEWER_FIELDS, ONLY_OURS, calls, official, ours, schema, trip};

mod foreign;
mod mistakes;

fn none(findings: &[String], what: &str) {
    assert!(findings.is_empty(), "{what}, {} findings:\n{}", findings.len(), findings.join("\n"));
}

/// Every message is compared, or listed as one that only we have.
#[test]
fn every_message_is_compared() {
    let listed: Vec<&str> = PAIRS.iter().map(|pair| pair.name).chain(ONLY_OURS.to_vec()).collect();
    let pool = ours();
    let messages: Vec<_> = pool.all_messages().filter(|m| !m.is_map_entry()).collect();
    let missing = messages.iter().filter(|message| !listed.contains(&message.full_name()));
    let missing: Vec<String> = missing.map(|message| message.full_name().to_owned()).collect();
    none(&missing, "not compared with anything");
    assert_eq!(messages.len(), listed.len(), "a listed message does not exist");
}

/// Names, numbers, types, enum values and methods are the same as in kvproto. The numbers of parts
/// that we leave out are reserved.
#[test]
fn descriptions_agree() {
    none(&schema::compare(&ours(), &official(), ONLY_OURS), "our .proto files differ");
}

/// A field may be left out of the comparison only while the official client does not have it.
#[test]
fn newer_fields_are_unknown_to_the_client() {
    let pool = official();
    for (message, field) in NEWER_FIELDS {
        let theirs = pool.all_messages().find(|theirs| theirs.name() == *message);
        let theirs = theirs.expect("the official client has the message");
        assert!(theirs.get_field_by_name(field).is_none(), "compare {message}.{field} again");
    }
}

/// The official types decode and return everything that our messages contain, and the other way
/// round. Unknown fields cause no errors in our types.
#[test]
fn bytes_agree() {
    let (ours, official) = (ours(), official());
    let mut findings = Vec::new();
    for pair in PAIRS {
        let ours = ours.get_message_by_name(pair.name).expect("the table is made from it");
        let official = official.get_message_by_name(pair.name).expect("the table is made from it");
        findings.extend(trip::check(pair, &ours, &official));
    }
    none(&findings, "the bytes differ");
}

/// A call of the official client reaches our method with the same name. Our stub answers `Aborted`;
/// tonic answers `Unimplemented` if our service does not have the path.
#[tokio::test]
async fn calls_arrive() {
    let mut findings = Vec::new();
    let answers = calls::call_all().await;
    for (method, answer) in &answers {
        let reached = answer.as_ref().map(|status| (status.code(), status.message()));
        if reached != Some((official::tonic::Code::Aborted, method)) {
            findings.push(format!("a call of {method} was answered {reached:?}"));
        }
    }
    let pool = ours();
    let methods = pool.services().flat_map(|s| s.methods().collect::<Vec<_>>());
    for method in methods {
        if !answers.iter().any(|(name, _)| *name == method.full_name()) {
            findings
                .push(format!("{} cannot be called by the official client", method.full_name()));
        }
    }
    none(&findings, "calls do not reach their methods");
}
