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
    assert_eq!(browser.eval(&format!("{FIRST_REGION}.querySelectorAll('.dot.down').length")), 2);

    // The last round fails, too, and its time is no client's wait.
    let waited = format!("Number({now}.match(/waited for ([0-9.]+)/)?.[1] ?? 0)");
    browser
        .eval(&format!("window.most = 0; setInterval(() => most = Math.max(most, {waited}), 100)"));
    click_in_read_back(&mut browser, "end");
    assert_eq!(text_of(&mut browser, "#command"), "ctrl-c");
    browser.until(&format!("{now}.startsWith('Ended')"));
    let ended = text(&mut browser, &now);
    let seconds = browser.eval(&format!("Number({now}.match(/pause was ([0-9.]+)/)[1])"));
    assert!(seconds.as_f64() >= browser.eval("Math.max(most, 3)").as_f64(), "{ended}");
    assert!(ended.ends_with("has no majority: 2 of its 3 stores are down."), "{ended}");
}

#[test]
fn regions_without_a_majority_are_not_led_until_their_links_are_mended() {
    let Some((playground, mut browser)) = open(&[]) else { return };
    let ids = browser.eval("[...document.querySelectorAll('.store')].map(s => s.dataset.key)");
    let id = |n: usize| ids[n % 3].as_str().expect("a store");
    let totals = "document.querySelector('#totals').textContent";
    let leads =
        "[...document.querySelectorAll('.v-leads')].reduce((n, v) => n + Number(v.textContent), 0)";
    for (command, served) in [("cut-link", 0), ("mend-link", 2)] {
        for n in 0..3 {
            playground.says(&[command, id(n), id(n + 1)]);
        }
        browser.until(&format!(
            "{totals}.includes('regions served{served} of 2') && {leads} === {served}"
        ));
    }
    assert!(
        text(&mut browser, totals).contains("read calls/s0"),
        "the page's own reads are no load"
    );
}

#[test]
fn a_short_pause_is_marked_after_a_long_one() {
    let Some((_playground, mut browser)) = open(&[]) else { return };
    // The server's count of pauses is tested with the workload.
    let run = |pauses| {
        format!(
            "{{ ended: false, error: null, acknowledged: {pauses}, read_back: 0, unknown: 0, waiting_seconds: 0, is_paused: false, pauses: {pauses}, longest_wait_seconds: 9 }}"
        )
    };
    let draws = [1, 1, 2].map(|pauses| {
        format!("page.drawReadBack(document.querySelector('#read-back'), {}, '');", run(pauses))
    });
    browser.eval(&format!(
        "void import('/dashboard/readback.js').then(page => {{ {} }})",
        draws.concat()
    ));
    browser.until("document.querySelectorAll('.bars span').length === 2");
    let marks = browser.eval("[...document.querySelectorAll('.bars span')].map(s => s.className)");
    assert_eq!(marks, json!(["", "paused"]));
}

#[test]
fn a_second_bank_causes_no_alarm_and_a_wrong_sum_stands_out() {
    let Some((playground, mut browser)) = open(&[]) else { return };
    let bank = "document.querySelector('#bank')";
    browser.eval("[...document.querySelectorAll('#actions button')].find(b => b.textContent === 'run').click()");
    browser.until(&format!("/[1-9][0-9]* transfers/.test({bank}.textContent)"));
    for accounts in ["1000", "1100", "1000"] {
        playground.bench(&[
            "bank",
            "--count",
            "20",
            "--seconds",
            "60",
            "--clients",
            "2",
            "--keys",
            accounts,
        ]);
    }
    assert!(text_of(&mut browser, "#bank").ends_with("every sum was right"));
    assert_eq!(browser.eval(&format!("{bank}.className")), "");

    playground.says(&["txn", "put", "bank/0000002000", "0"]);
    browser.until(&format!(
        "{bank}.textContent.includes('the bank is wrong') && {bank}.className === 'bad'"
    ));
}

#[test]
fn enter_splits_and_an_error_outlasts_the_pointer() {
    let Some((_playground, mut browser)) = open(&[]) else { return };
    browser.eval(&format!("{FIRST_REGION}.click()"));
    let enter = "document.querySelector('#region input').dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter' }))";
    browser.eval(enter);
    browser.until("document.querySelector('#result').className === 'bad'");
    browser.eval(&format!("{}.dispatchEvent(new Event('mouseenter'))", button("add")));
    assert_eq!(text_of(&mut browser, "#result"), "cannot split without a key: enter one");

    browser.eval(&format!("document.querySelector('#region input').value = 'bob'; {enter}"));
    browser.until("document.querySelectorAll('#strip .region').length === 3");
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
