//! Tests `docs/layout.js` in a real browser, on the HTML that mdBook writes.

use serde_json::json;

use super::read;
use crate::pages::{browser, write_page};

const BODY: &str = r#"<main>
<h2 id="step">Step</h2><p>Text.</p><details id="a"><summary>A</summary>A trap.</details>
<p style="height: 3000px"></p>
<h3 id="heading">Heading</h3><details id="b"><summary>B</summary>
  <div class="table-wrapper"><table style="width: 2000px"><tr><td>Wide</td></tr></table></div>
</details>
<p><a id="größe"></a></p><details id="c"><summary>C</summary></details>
<p><a id="old"></a></p><h3>New</h3><p><a id="x"></a></p><details id="d"></details>
<details id="e"><details id="f"><p><a id="inside"></a></p></details></details>
<p><a id="text"></a>Text.</p><details id="g"></details>
<p style="height: 3000px"></p>
</main>"#;

#[test]
fn a_link_opens_its_folded_box_and_no_other() {
    let Some(mut browser) = browser(390, 800) else { return };
    let script = read("docs/layout.js");
    let page = format!("<!doctype html><meta charset=utf-8>{BODY}<script>{script}</script>");
    browser.open(&format!("{}#heading", write_page("page", &page)));
    let open = "[...document.querySelectorAll('details[open]')].map((box) => box.id).join('')";
    assert_eq!(browser.eval(open), json!("b"));
    browser.until("Math.abs(document.getElementById('heading').getBoundingClientRect().top) < 2");
    browser.until("document.querySelector('.table-wrapper.wide')?.tabIndex === 0");

    for (anchor, expected) in
        [("größe", "c"), ("old", "d"), ("inside", "ef"), ("step", ""), ("text", ""), ("%", "")]
    {
        browser.eval(&format!(
            "for (const box of document.querySelectorAll('details')) box.open = false;
            new Promise((done) => {{
                addEventListener('hashchange', () => done(), {{ once: true }});
                location.hash = '{anchor}';
            }})"
        ));
        assert_eq!(browser.eval(open), json!(expected), "#{anchor}");
    }
}
