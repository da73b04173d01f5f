// The hint that a reader has opened in a puzzle.
//
// A hint names many moves, so it stays above the board while the reader makes them. Only the reader
// closes or replaces it. It is never drawn again, and so keeps its place if it has to scroll.

import { make, scroller, titled } from "./dom.js";

export class Hint {
  root = make("aside", { className: "hint", ariaLabel: "the open hint", hidden: true });

  /** @param {{ restart: () => void, onClose: () => void }} goal */
  constructor({ restart, onClose }) {
    const close = make("button", { className: "dismiss" }, "close");
    close.onclick = () => {
      this.root.hidden = true;
      onClose();
    };
    // A hint for the second star may begin with this button, for which a solved goal has no room.
    const again = make("button", { className: "again" }, "start again");
    again.onclick = restart;
    this.buttons = make("div", { className: "buttons" }, close, again);
  }

  /**
   * @param {string} title
   * @param {string} text
   */
  show(title, text) {
    const words = scroller("words", title, titled(`${title}. `, text));
    this.root.replaceChildren(words, this.buttons);
    this.root.hidden = false;
    words.focus({ preventScroll: true });
  }
}
