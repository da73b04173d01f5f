//! Tests that the dashboard shows nothing false, and keeps what its reader has typed.

use std::process::Command;

use grader::grading::view::chromium;
use interop::binary;
use interop::browser::Browser;
use serde_json::json;

use super::dashboard::{card, click_in_read_back, read_back_line};
use super::running::{Playground, free_ports};

const FIRST_REGION: &str = "document.querySelector('#strip .region')";

/// Starts a playground, and opens its page. Returns `None` if the test is skipped.
fn open(flags: &[&str]) -> Option<(Playground, Browser)> {
    let Some(program) = chromium() else {
        interop::skip::skip("there is no Chromium (Debian: apt-get install chromium)");
        return None;
    };
    let mut browser = Browser::start(&program, 1280, 720);
    let playground = Playground::start_with(&[&["--memory"], flags].concat());
    playground.wait_for_copies();
    browser.open(&format!("http://{}/", playground.status));
    browser.until("document.querySelectorAll('.store').length === 3");
    Some((playground, browser))
}

fn text(browser: &mut Browser, expression: &str) -> String {
    browser.eval(expression).as_str().expect("a text").to_owned()
}

fn text_of(browser: &mut Browser, selector: &str) -> String {
    text(browser, &format!("document.querySelector({selector:?}).textContent"))
}

/// Returns a JavaScript expression for the button whose label begins with these words.
fn button(label: &str) -> String {
    format!(
        "[...document.querySelectorAll('button.do')].find(b => b.textContent.startsWith('{label}'))"
    )
}

fn leader_of_first_region(browser: &mut Browser) -> String {
    browser.until(&format!("{FIRST_REGION}.dataset.leader !== '0'"));
    text(browser, &format!("{FIRST_REGION}.dataset.leader"))
}

#[test]
fn an_open_page_begins_anew_after_a_restart() {
    let address = format!("127.0.0.1:{}", free_ports());
    let flags = ["--memory", "--status-addr", &address];
    let Some((playground, mut browser)) = open(&flags[1..]) else { return };
    let counts = read_back_line("counts");
    click_in_read_back(&mut browser, "run");
    browser.until(&format!("{counts} !== ''"));

    drop(playground);
    let _restarted = Playground::start_with(&flags);
    browser.wait_for_load();
    browser.until("document.querySelectorAll('.store').length === 3");
    assert_eq!(browser.eval(&counts), "");
    click_in_read_back(&mut browser, "run");
    browser.until("document.querySelector('#result').textContent !== 'sent'");
    assert_eq!(text_of(&mut browser, "#result"), "started a read-back test with 8 clients");
}

#[test]
fn a_killed_leader_is_not_far_behind_and_the_typed_key_stays() {
    let Some((playground, mut browser)) = open(&[]) else { return };
    playground.bench(&["raw-a", "--keys", "100", "--count", "100"]);
    browser.eval(&format!("{FIRST_REGION}.click()"));
    let field = "document.querySelector('#region input')";
    browser.eval(&format!("{field}.value = 'bob'; {field}.focus()"));

    let killed = leader_of_first_region(&mut browser);
    playground.says(&["kill-store", &killed]);
    browser.until(&format!("!['0', '{killed}'].includes({FIRST_REGION}.dataset.leader)"));
    browser.until("[...document.querySelectorAll('.v-lag')].some(v => /^0 entries, \\d unknown/.test(v.textContent))");
    let region = text_of(&mut browser, "#region");
    assert!(!region.contains("behind") && !region.contains("snapshot"), "{region}");
    assert_eq!(
        browser.eval(&format!("[{field}.value, document.activeElement === {field}]")),
        json!(["bob", true])
    );
}

#[test]
fn a_pause_that_never_ends_counts_and_a_dead_store_leads_nothing() {
    let Some((playground, mut browser)) = open(&[]) else { return };
    let now = read_back_line("now");
    click_in_read_back(&mut browser, "run");
    browser.until(&format!("{now}.startsWith('Writing')"));
    let leader = leader_of_first_region(&mut browser);
    let other = "[...document.querySelectorAll('.store')].map(s => s.dataset.key)";
    let other = text(&mut browser, &format!("{other}.find(id => id !== '{leader}')"));
    // The leader dies last, so that no other store can take over.
    for store in [&other, &leader] {
        playground.says(&["kill-store", store]);
    }
    browser.until(&format!("/waited for ([3-9]|\\d\\d)/.test({now})"));
    assert_eq!(browser.eval(&card(&leader, ".querySelector('.v-leads').textContent")), "0");
    assert_eq!(browser.eval(&format!("{FIRST_REGION}.dataset.leader")), "0");

    click_in_read_back(&mut browser, "end");
    browser.until(&format!("{now}.startsWith('Ended')"));
    let ended = text(&mut browser, &now);
    let seconds = browser.eval(&format!("Number({now}.match(/pause was ([0-9.]+)/)[1])"));
    assert!(seconds.as_f64() >= Some(3.), "{ended}");
    assert!(ended.ends_with("has no majority: 2 of its 3 stores are down."), "{ended}");
}

#[test]
fn a_shown_command_works_when_pasted_and_keeps_its_own_result() {
    let Some((playground, mut browser)) = open(&[]) else { return };
    browser.eval(&format!("{FIRST_REGION}.click()"));
    browser.eval("document.querySelector('#region input').value = \"-alice o'smith $HOME\"");
    browser.eval(&format!("{}.dispatchEvent(new Event('mouseenter'))", button("split")));
    let line = text_of(&mut browser, "#command");
    let line = line.replacen("cargo tinykv", "\"$0\"", 1);
    let mut shell = Command::new("sh");
    let pasted = shell.args(["-c", &line]).arg(binary::build_of("txn", "tinykv")).output().unwrap();
    assert!(pasted.status.success(), "{line}: {pasted:?}");
    browser.until(
        "document.querySelector('#strip').textContent.includes(\"from -alice o'smith $HOME\")",
    );

    let cut = button("cut link");
    browser.eval(&format!("window.pressed = {cut}; pressed.focus(); pressed.click()"));
    browser
        .until("pressed.textContent.startsWith('mend link') && document.activeElement === pressed");
    assert!(text_of(&mut browser, "#result").ends_with(": cut"));
    browser.eval(&format!("{}.dispatchEvent(new Event('mouseenter'))", button("add")));
    assert!(text_of(&mut browser, "#command").ends_with("add-store"));
    assert_eq!(text_of(&mut browser, "#result"), "");

    for detail in [1, 2] {
        browser.eval(&format!(
            "{}.dispatchEvent(new MouseEvent('click', {{ detail: {detail} }}))",
            button("add")
        ));
    }
    browser.until("document.querySelector('#result').textContent !== 'sent'");
    // The playground obeys in order, so a second store would be there after this command.
    let added = playground.says(&["add-store"]);
    assert_eq!(playground.says(&["store"]).matches("regions ").count(), 5, "{added}");
}

#[test]
fn a_removed_store_is_reported_and_a_phone_shows_no_cut_number() {
    let Some((playground, mut browser)) = open(&[]) else { return };
    playground.says(&["add-store"]);
    browser.until("document.querySelectorAll('.store').length === 4");
    let added = text(&mut browser, "document.querySelector('.store:last-child').dataset.key");
    playground.says(&["remove-store", &added]);
    browser.until(&format!("document.querySelector('#events').textContent.includes('store {added} was removed from the cluster')"));

    browser.resize(390, 664);
    for key in ["b", "c", "d", "e", "f", r"\xff\xff\xff\xff\xff\xff\xff\xff\xff"] {
        playground.says(&["split", key]);
    }
    browser.until("document.querySelectorAll('#strip .region').length === 8");
    let names = "[...document.querySelectorAll('#strip .region b')]";
    let is_readable = "b => b.scrollWidth <= b.clientWidth && /^\\d+$/.test(b.textContent)";
    assert_eq!(browser.eval(&format!("{names}.every({is_readable})")), true);
    browser.resize(1280, 720);
    browser.until(&format!("{names}.findIndex(b => b.textContent.includes('tail')) === 7"));
}
