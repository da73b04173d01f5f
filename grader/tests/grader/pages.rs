//! Opens pages in the machine's Chromium, if it has one that works.

use std::fs;
use std::panic::catch_unwind;

use sim_base::skip::skip;

use crate::browser::Browser;
use crate::support::scratch;
use grader::grading::view::chromium;

/// Starts a browser with a page of this size. Returns `None` if the test is skipped instead.
pub fn browser(width: u32, height: u32) -> Option<Browser> {
    working_browser(width, height).map_err(skip).ok()
}

// On Ubuntu, Chromium is a snap that sees only some folders, or a stub that asks for that snap.
fn working_browser(width: u32, height: u32) -> Result<Browser, &'static str> {
    let program = chromium().ok_or("there is no chromium on the PATH (or TINYKV_CHROMIUM)")?;
    let started = catch_unwind(|| Browser::start(&program, width, height));
    let mut browser = started.map_err(|_| "chromium does not start")?;
    browser.open(&write_page("probe", "<title>readable</title>"));
    if browser.eval("document.title") != "readable" {
        return Err("chromium may not read the files in the folder `target`");
    }
    Ok(browser)
}

/// Writes a page into the test's folder, and returns its address.
pub fn write_page(name: &str, html: &str) -> String {
    let file = scratch().join(format!("{name}.html"));
    fs::write(&file, html).unwrap();
    let path = file.to_str().unwrap().replace('%', "%25").replace('#', "%23").replace('?', "%3F");
    format!("file://{path}")
}
