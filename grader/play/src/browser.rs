//! Controls a headless Chromium over a pipe, so that tests and stills see pages as readers do.
//!
//! This uses the DevTools protocol on the file descriptors 3 and 4 (`--remote-debugging-pipe`).
//! Each message is JSON and ends with a zero byte. So the tests need no free port, no socket and no
//! extra crate; a shell moves our two pipes to these descriptors. Dropping a [`Browser`] ends its
//! process.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;

/// The time limit for each operation. It only ends a hang, so it allows for a very busy machine.
const TIMEOUT: Duration = Duration::from_secs(300);

/// A browser with one page.
pub struct Browser {
    child: Child,
    to: ChildStdin,
    from: Receiver<Value>,
    next: u64,
    session: String,
    _profile: TempDir,
}

impl Browser {
    /// Starts the browser with an empty page of this size.
    ///
    /// # Panics
    /// The browser does not start.
    pub fn start(program: &Path, width: u32, height: u32) -> Self {
        let profile = tempfile::tempdir().expect("a folder for the browser's profile");
        let mut child = Command::new("sh")
            .arg("-c")
            .arg("exec \"$0\" \"$@\" 3<&0 4>&1 0</dev/null 1>/dev/null 2>/dev/null")
            .arg(program)
            .args([
                "--headless",
                "--no-sandbox",
                "--disable-gpu",
                "--disable-quic",
                "--no-first-run",
                "--disable-background-networking",
                "--disable-component-update",
                "--disable-sync",
                "--disable-dev-shm-usage",
                "--remote-debugging-pipe",
            ])
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .arg("about:blank")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("a shell");
        let to = child.stdin.take().expect("it is piped");
        let stdout = child.stdout.take().expect("it is piped");
        let (sender, from) = channel();
        thread::spawn(move || {
            for message in BufReader::new(stdout).split(0).map_while(Result::ok) {
                let Ok(value) = serde_json::from_slice(&message) else { continue };
                if sender.send(value).is_err() {
                    return;
                }
            }
        });
        let mut browser =
            Browser { child, to, from, next: 0, session: String::new(), _profile: profile };
        let target = browser.call("Target.createTarget", json!({ "url": "about:blank" }));
        let attach = json!({ "targetId": target["targetId"], "flatten": true });
        let session = browser.call("Target.attachToTarget", attach);
        session["sessionId"].as_str().expect("a session").clone_into(&mut browser.session);
        browser.call("Page.enable", json!({}));
        browser.resize(width, height);
        browser
    }

    /// Sets the page's size, in pixels.
    pub fn resize(&mut self, width: u32, height: u32) {
        let size =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.call("Emulation.setDeviceMetricsOverride", size);
    }

    /// Calls a method of the protocol and returns its result.
    ///
    /// # Panics
    /// The browser returns an error, or does not answer in time.
    pub fn call(&mut self, method: &str, parameters: Value) -> Value {
        self.next += 1;
        let mut message = json!({ "id": self.next, "method": method, "params": parameters });
        if !self.session.is_empty() {
            message["sessionId"] = json!(self.session);
        }
        let bytes = [message.to_string().as_bytes(), &[0]].concat();
        self.to.write_all(&bytes).and_then(|()| self.to.flush()).expect("the browser listens");
        let id = self.next;
        let answer = self.wait_for(method, |value| value["id"] == json!(id));
        assert!(answer.get("error").is_none(), "{method}: {}", answer["error"]);
        answer["result"].clone()
    }

    fn wait_for(&self, what: &str, is_it: impl Fn(&Value) -> bool) -> Value {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.from.recv_timeout(left) {
                Ok(value) if is_it(&value) => return value,
                Ok(_) => {}
                Err(e) => panic!("{what}: the browser does not answer: {e}"),
            }
        }
    }

    /// Opens an address, waits until the page is loaded, and returns how long that took.
    ///
    /// # Panics
    /// As for [`Browser::call`].
    pub fn open(&mut self, url: &str) -> Duration {
        let begun = Instant::now();
        self.call("Page.navigate", json!({ "url": url }));
        self.wait_for_load();
        begun.elapsed()
    }

    /// Waits until the next page is loaded.
    ///
    /// # Panics
    /// As for [`Browser::call`].
    pub fn wait_for_load(&mut self) {
        self.wait_for("load", |value| value["method"] == json!("Page.loadEventFired"));
    }

    /// Evaluates an expression in the page and returns its value. If the value is a promise, waits
    /// for its result.
    ///
    /// # Panics
    /// As for [`Browser::call`], and if the expression throws.
    pub fn eval(&mut self, expression: &str) -> Value {
        let parameters =
            json!({ "expression": expression, "awaitPromise": true, "returnByValue": true });
        let answer = self.call("Runtime.evaluate", parameters);
        let thrown = &answer["exceptionDetails"];
        assert!(thrown.is_null(), "{expression}\nthrows {thrown}");
        answer["result"]["value"].clone()
    }

    /// Waits until an expression is true in the page.
    ///
    /// # Panics
    /// The expression is not true in time.
    pub fn until(&mut self, expression: &str) {
        let deadline = Instant::now() + TIMEOUT;
        while self.eval(expression) != json!(true) {
            assert!(Instant::now() < deadline, "never true: {expression}");
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Presses a key. `key` is its name in JavaScript (`ArrowRight`, `v`).
    ///
    /// # Panics
    /// As for [`Browser::call`].
    pub fn press(&mut self, key: &str) {
        for kind in ["keyDown", "keyUp"] {
            self.call("Input.dispatchKeyEvent", json!({ "type": kind, "key": key }));
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
