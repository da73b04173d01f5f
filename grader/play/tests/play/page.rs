//! Uses a game's page as a reader does: with the mouse, and only where a thing can be seen.

use serde_json::{Value, json};

use crate::browser::Browser;

/// Returns a point at which an element is on top, or else its description.
const POINT: &str = "(it) => {
    if (it.closest('.menu, .clients, .store') || !it.closest('.player')) it.scrollIntoView({ block: 'nearest' });
    const box = it.getBoundingClientRect();
    for (const down of [5, 3, 7, 2, 8, 4, 6, 1, 9]) for (const right of [5, 3, 7, 2, 8, 4, 6, 1, 9]) {
        const [x, y] = [box.x + box.width * right / 10, box.y + box.height * down / 10];
        if (it.contains(document.elementFromPoint(x, y))) return { x, y, button: 'left', clickCount: 1 };
    }
    return it.outerHTML;
}";

/// Lists the parts of a game that are off the screen, or whose text is cut off.
const HIDDEN: &str = "[...document.querySelectorAll('.goal, .player > .status, .board > .parts, .logs, .node, .chip.thing, .general button, .player > .tools > *')]
    .filter((it) => {
        const { left, top, right, bottom } = it.getBoundingClientRect();
        const isCut = it.matches('.status, .parts') && it.scrollHeight > it.clientHeight + 1;
        return isCut || left < 0 || top < 0 || right > innerWidth + 1 || bottom > innerHeight + 1;
    }).map((it) => `${it.className}: ${it.textContent}`)";

pub struct Page(pub Browser);

impl Page {
    pub fn wait(&mut self) {
        // Another build may hold cargo's lock for minutes, and the server then waits for it.
        while self.0.eval("document.querySelector('[aria-busy=true]') !== null") == true {
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
    }

    #[track_caller]
    pub fn click(&mut self, selector: &str) {
        self.click_on(&format!("document.querySelector({selector:?})"));
    }

    #[track_caller]
    pub fn click_on(&mut self, element: &str) {
        let mut mouse = self.point_at(element);
        for kind in ["mousePressed", "mouseReleased"] {
            mouse["type"] = json!(kind);
            self.0.call("Input.dispatchMouseEvent", mouse.clone());
        }
        self.wait();
    }

    /// Returns the parameters of a click on this element. Fails if the element is covered.
    #[track_caller]
    pub fn point_at(&mut self, element: &str) -> Value {
        self.0.eval("document.getAnimations().forEach((motion) => motion.finish())");
        let mouse = self.0.eval(&format!("({POINT})({element})"));
        assert!(mouse.is_object(), "this is covered: {mouse}");
        mouse
    }

    /// Makes a move with its button, after selecting the thing that offers it.
    #[track_caller]
    pub fn make(&mut self, line: &str) {
        let button = format!("button[value='{line}']");
        if self.0.eval(&format!("document.querySelector({button:?}) === null")) == true {
            let things = "[...document.querySelectorAll('.thing')]";
            let thing =
                format!("{things}.find((it) => JSON.parse(it.dataset.moves).includes({line:?}))");
            assert_eq!(
                self.0.eval(&format!("{thing} !== undefined")),
                true,
                "no button makes `{line}`"
            );
            self.click_on(&thing);
        }
        self.click(&button);
        self.is_in_view();
    }

    /// Checks that the board and the result of the last move are on the screen together.
    #[track_caller]
    pub fn is_in_view(&mut self) {
        self.wait();
        self.0.eval("document.getAnimations().forEach((motion) => motion.finish())");
        assert_eq!(
            self.0.eval(HIDDEN),
            json!([]),
            "at {}",
            self.0.eval("[innerWidth, innerHeight]")
        );
    }

    pub fn enter(&mut self) {
        let key = json!({ "type": "keyDown", "key": "Enter", "text": "\r" });
        self.0.call("Input.dispatchKeyEvent", key);
        self.wait();
    }

    /// Returns the logs. An entry has its value and its term, and a star if it is committed.
    pub fn logs(&mut self) -> Value {
        self.0.eval(
            "[...document.querySelectorAll('.log')].map((log) => [...log.querySelectorAll('.entry')]
               .map((cell) => cell.textContent + (cell.matches('.committed') ? '*' : '')).join())",
        )
    }

    pub fn script(&mut self) -> String {
        self.wait();
        self.0.eval("document.querySelector('textarea').value").as_str().unwrap().to_owned()
    }

    pub fn text(&mut self, selector: &str) -> String {
        self.wait();
        self.0
            .eval(&format!("document.querySelector({selector:?}).textContent"))
            .as_str()
            .unwrap()
            .to_owned()
    }

    #[track_caller]
    pub fn says(&mut self, part: &str) {
        let status = self.text(".status");
        assert!(status.contains(part), "{status}");
    }
}
