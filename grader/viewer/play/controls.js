// The controls of a player: the row of buttons below the board, and the side panel with the script.
//
// This file builds them, shows their state, and gives them their keys. player.js says what they do.
// A button that cannot be used gets `aria-disabled`. With `disabled`, it would lose the focus.

import { make } from "./dom.js";
/** @import { Board, Passage } from "./types.js" */

const PLAY_LABEL = "▶ play";
const PAUSE_LABEL = "‖ pause";

/**
 * @param {string} className
 * @param {string} label
 * @param {string} title The tooltip. It ends with the button's key, if there is one.
 */
function drawTool(className, label, title) {
  return make("button", { className, title }, label);
}

export class Controls {
  play = drawTool("play", PLAY_LABEL, "follows the script, or lets timers and messages run (p)");
  undo = drawTool("undo", "undo", "takes back the last move (u)");
  step = drawTool("step", "step", "makes the next move (s)");
  slider = make("input", { type: "range", min: 0, ariaLabel: "moves made" });
  /** Opens and closes the side panel. */
  fold = drawTool("script", "script", "shows the moves as text (/)");

  editor = make("textarea", { spellcheck: false, ariaLabel: "script" });
  typedMove = make("input", {
    placeholder: "or type a move",
    ariaLabel: "move",
    spellcheck: false,
    autocapitalize: "off",
  });
  moveForm = make("form", {}, this.typedMove);
  reset = drawTool("reset", "reset", "returns to the script with which this page began");
  save = make("button", { title: "downloads the script" }, "save");
  help = make("dl", { tabIndex: 0 });

  constructor() {
    this.row = make("div", { className: "buttons tools" });
    this.row.append(this.play, this.undo, this.step, this.slider, this.fold);

    this.side = make("div", { className: "side", hidden: true });
    this.side.append(
      this.editor,
      this.moveForm,
      make("div", { className: "buttons" }, this.reset, this.save),
      make("details", {}, make("summary", {}, "all moves"), this.help),
    );
    this.fold.ariaExpanded = "false";
    this.fold.onclick = () => this.showSide(this.side.hidden === true);
  }

  /** @param {boolean} isOpen */
  showSide(isOpen) {
    this.side.hidden = !isOpen;
    this.fold.ariaExpanded = String(isOpen);
    // The newest move is at the bottom.
    this.editor.scrollTop = this.editor.scrollHeight;
  }

  /** Takes away the button "play" and its key. A puzzle is not won by watching. */
  removePlay() {
    this.play.hidden = true;
    this.play.disabled = true;
  }

  /** @param {boolean} isPlaying */
  showPlaying(isPlaying) {
    this.play.textContent = isPlaying ? PAUSE_LABEL : PLAY_LABEL;
  }

  /**
   * Leaves the editor alone while the reader types in it, because a new value moves the cursor.
   * @param {string} script
   */
  showScript(script) {
    if (document.activeElement !== this.editor) this.editor.value = script;
  }

  /** @param {Board["help"]} help */
  showHelp(help) {
    const entries = help.flatMap(([form, meaning]) => [
      make("dt", {}, make("code", {}, form)),
      make("dd", {}, meaning),
    ]);
    this.help.replaceChildren(...entries);
  }

  /**
   * @param {boolean} canAdvance
   * @param {Passage | undefined} nextTurn Is missing at the end of the script.
   */
  showNextMove(canAdvance, nextTurn) {
    this.play.ariaDisabled = String(!canAdvance);
    this.step.ariaDisabled = String(!canAdvance);
    const move = nextTurn ? `: ${nextTurn.words}` : "";
    this.step.title = `makes the next move${move} (s)`;
  }

  /**
   * Handles the keys that the tooltips name.
   * @param {KeyboardEvent} event
   */
  onKey(event) {
    if (!isShortcut(event)) return;
    switch (event.key) {
      case "u":
        this.undo.click();
        break;
      case "s":
        this.step.click();
        break;
      case "p":
        this.play.click();
        break;
      case "/":
        this.showSide(true);
        this.typedMove.focus();
        break;
      default:
        return;
    }
    event.preventDefault();
  }
}

/**
 * Returns false for a key that belongs to a text field, to a dialog, or to the browser.
 * @param {KeyboardEvent} event
 */
function isShortcut({ target, ctrlKey, metaKey, altKey }) {
  if (ctrlKey || metaKey || altKey) return false;
  return target instanceof HTMLButtonElement && !target.closest("dialog");
}
