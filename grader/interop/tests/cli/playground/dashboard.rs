//! Tests the dashboard: what a browser shows, and which requests may change something.

use grader::grading::view::chromium;
use interop::browser::Browser;
use interop::wait::block_until;

use super::running::{Playground, http};

/// Returns a JavaScript expression for the number of regions on the page that this store leads.
fn led_by(store: &str) -> String {
    format!(
        "[...document.querySelectorAll('#strip .region')].filter(r => r.dataset.leader === '{store}').length"
    )
}

/// Returns a JavaScript expression for a part of a store's card.
pub(super) fn card(store: &str, rest: &str) -> String {
    format!("document.querySelector('.store[aria-label=\"store {store}\"]'){rest}")
}

#[test]
fn a_store_is_killed_in_the_browser_and_the_strip_changes() {
    let Some(program) = chromium() else {
        return interop::skip::skip("there is no Chromium (Debian: apt-get install chromium)");
    };
    let mut browser = Browser::start(&program, 1280, 1180);
    let playground = Playground::start();
    playground.wait_for_copies();
    for key in ["account/5000", "bank/", "customer/", "mail/", "photo/", "user5"] {
        playground.says(&["split", key]);
    }
    browser.open(&format!("http://{}/", playground.status));
    browser.until("document.querySelectorAll('#strip .region').length === 8");
    // Start the bank with its button, so that there is some load.
    browser.eval("[...document.querySelectorAll('#actions button')].find(b => b.textContent === 'run').click()");
    browser.until("/[1-9][0-9]* transfers/.test(document.querySelector('#bank').textContent)");
    browser.until("[...document.querySelectorAll('.store .state')].filter(s => s.textContent === 'alive').length === 3");
    browser.until("[...document.querySelectorAll('.store .v-writes')].some(v => /[1-9].*ms/.test(v.textContent))");
    browser.eval("document.querySelectorAll('#strip .region')[2].click()");
    browser.until("document.querySelector('#region').textContent.includes('voter')");

    // Kill the store that leads the most regions, with a click.
    let busiest = "(() => { const n = {}; for (const r of document.querySelectorAll('#strip .region')) n[r.dataset.leader] = (n[r.dataset.leader] || 0) + 1; return Object.entries(n).sort((a, b) => b[1] - a[1])[0][0]; })()";
    let store = browser.eval(busiest).as_str().expect("a store").to_owned();
    assert!(browser.eval(&led_by(&store)).as_f64() > Some(0.), "store {store} leads no region");
    browser.eval(&card(&store, ".querySelector('button.danger[data-when=runs]').click()"));
    browser
        .until(&format!("{} === 'killed'", card(&store, ".querySelector('.state').textContent")));
    browser.until(&format!("{} === 0 && ![...document.querySelectorAll('#strip .region')].some(r => r.dataset.leader === '0')", led_by(&store)));
    let command = browser.eval("document.querySelector('#command').textContent");
    let flags = format!("--pd {} --status {}", playground.pd, playground.status);
    assert_eq!(command, format!("cargo tinykv ctl {flags} kill-store {store}"));
    let events = browser.eval("document.querySelector('#events').textContent").to_string();
    assert!(events.contains(&format!("store {store}: alive, now killed")), "{events}");
    assert!(events.contains(&format!("store {store} led, now store ")), "{events}");

    browser.eval(&card(&store, ".querySelector('button[data-when=away]').click()"));
    browser.until(&format!("{} === 'alive'", card(&store, ".querySelector('.state').textContent")));
    // The bank's total must be the same after the failure.
    let bank = browser.eval("document.querySelector('#bank').textContent").to_string();
    assert!(!bank.contains("wrong"), "{bank}");
    // The page also works with a keyboard: the first region can get the focus and is a button.
    let focus = browser.eval("(() => { const r = document.querySelector('#strip .region'); r.focus(); return document.activeElement === r && r.tagName === 'BUTTON' && r.getAttribute('aria-label').includes('led by'); })()");
    assert_eq!(focus, true);
}

/// Returns a JavaScript expression for a line of the read-back test.
pub(super) fn read_back_line(class: &str) -> String {
    format!("document.querySelector('#read-back .{class}').textContent")
}

pub(super) fn click_in_read_back(browser: &mut Browser, label: &str) {
    let buttons = "[...document.querySelectorAll('#read-back button')]";
    browser.eval(&format!("{buttons}.find(b => b.textContent === '{label}').click()"));
}

#[test]
fn the_page_shows_the_pause_the_recovery_and_that_nothing_was_lost() {
    let Some(program) = chromium() else {
        return interop::skip::skip("there is no Chromium (Debian: apt-get install chromium)");
    };
    let mut browser = Browser::start(&program, 1280, 720);
    let playground = Playground::start();
    playground.wait_for_copies();
    browser.open(&format!("http://{}/", playground.status));
    browser.until("document.querySelectorAll('.store').length === 3");
    let now = read_back_line("now");
    let counts = read_back_line("counts");
    click_in_read_back(&mut browser, "run");
    browser.until(&format!("/, [1-9][0-9,]* read back/.test({counts})"));

    // With two stores down, the pause lasts until the page has shown it.
    let stores = browser.eval("[...document.querySelectorAll('.store')].map(s => s.dataset.key)");
    let first = stores[0].as_str().expect("a store");
    let second = stores[1].as_str().expect("a store");
    playground.says(&["kill-store", first]);
    playground.says(&["kill-store", second]);
    browser.until(&format!("{now}.startsWith('Paused')"));
    browser.until("document.querySelector('#read-back .bars .paused') !== null");
    playground.says(&["start-store", second]);
    browser.until(&format!("{now}.startsWith('Writing again')"));

    click_in_read_back(&mut browser, "end");
    browser.until(&format!("{now}.startsWith('Ended')"));
    assert_eq!(browser.eval(&read_back_line("verdict")), "Nothing was lost.");
    let all_read = format!(r"/^([0-9,]+) writes acknowledged, \1 read back/.test({counts})");
    assert_eq!(browser.eval(&all_read), true, "{}", browser.eval(&counts));
}

pub fn token_in(page: &str) -> &str {
    let (_, rest) = page.split_once("name=\"token\" content=\"").expect("the page has a token");
    &rest[..rest.find('"').expect("the token ends with a quote")]
}

#[test]
fn the_button_for_a_split_says_if_a_region_begins_there() {
    let playground = Playground::start();
    playground.wait_for_copies();
    let host = format!("Host: {}", playground.status);
    let (_, page) = playground.http(&format!("GET / HTTP/1.1\r\n{host}"));
    let token = format!("x-tinykv-token: {}", token_in(&page));
    let press =
        || playground.http(&format!("POST /control/split?key=bob HTTP/1.1\r\n{host}\r\n{token}"));
    let (_, said) = press();
    assert!(said.contains(" was split: its left part is now region "), "{said}");
    let (status, said) = press();
    assert!(status.contains("400") && said.contains("already begins there"), "{status}: {said}");
}

#[test]
fn only_the_page_itself_may_change_something() {
    let playground = Playground::start();
    let ours = playground.status.clone();
    let (status, page) = playground.http(&format!("GET / HTTP/1.1\r\nHost: {ours}"));
    assert!(status.contains("200"), "{status}");
    let token = token_in(&page);
    assert_eq!(token.len(), 32, "{token}");
    let post = |host: &str, more: &str| {
        playground.http(&format!("POST /control/bank/end HTTP/1.1\r\nHost: {host}{more}")).0
    };
    let with = |token: &str| format!("\r\nx-tinykv-token: {token}");
    let refused = [
        ("no token", post(&ours, "")),
        ("a wrong token", post(&ours, &with("0123456789abcdef0123456789abcdef"))),
        (
            "a page from elsewhere",
            post(&ours, &format!("{}\r\nOrigin: http://evil.example", with(token))),
        ),
        ("a foreign name for our address", post("evil.example", &with(token))),
    ];
    for (who, status) in refused {
        assert!(status.contains("403"), "{who}: {status}");
    }
    // With the token, the request is accepted. It fails only because no bank is running.
    assert!(post(&ours, &with(token)).contains("400"));
    let own = format!("{}\r\nOrigin: http://{ours}", with(token));
    assert!(post(&ours, &own).contains("400"));
    // A page whose name resolves to our address cannot load the dashboard, and so cannot get the
    // token.
    let (status, page) = playground.http("GET / HTTP/1.1\r\nHost: evil.example:80");
    assert!(status.contains("403") && !page.contains(token), "{status}");
    // The scheduler's own orders are for command-line tools, not for web pages.
    let order = format!(
        "POST /regions/2/remove-peer/1 HTTP/1.1\r\nHost: {ours}\r\nOrigin: http://evil.example"
    );
    assert!(playground.http(&order).0.contains("403"));
}

#[test]
fn a_store_shows_its_state_and_has_no_buttons() {
    let playground = Playground::start();
    playground.wait_for_copies();
    let (_, status) =
        playground.http(&format!("GET /status HTTP/1.1\r\nHost: {}", playground.status));
    assert!(status.contains("\"stores\""), "{status}");
    // The scheduler knows the address of a store's pages, and the playground prints it at its
    // start.
    let page = playground.store_pages.clone();
    let (status, html) = http(&page, &format!("GET / HTTP/1.1\r\nHost: {page}"));
    assert!(
        status.contains("200") && html.contains("name=\"token\" content=\"\""),
        "{status}: {html}"
    );
    let (status, _) = http(&page, &format!("POST /control/stores/1/kill HTTP/1.1\r\nHost: {page}"));
    assert!(status.contains("404"), "{status}");
    let told = || {
        let (_, numbers) = http(&page, &format!("GET /dashboard/numbers HTTP/1.1\r\nHost: {page}"));
        serde_json::from_str::<serde_json::Value>(&numbers).expect("it is JSON")
    };
    // Reads and writes change these numbers.
    for n in 0..5 {
        playground.says(&["txn", "put", &format!("key{n}"), "value"]);
        playground.says(&["txn", "get", &format!("key{n}")]);
    }
    block_until("counts of log commits", || told()["append"]["count"].as_u64() > Some(0));
    assert_eq!(told()["old_locks"], 0);
}
