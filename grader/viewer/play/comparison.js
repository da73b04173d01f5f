// Shows why a puzzle's rule is needed: the reader's moves, without the rule and with it.
//
// The engine plays the same script twice, and two boards show the results side by side. They begin
// at the first move that goes differently. The reader can step back and forth, but makes no moves.

import { BoardView } from "./board.js";
import { drawCaption } from "./caption.js";
import { clamp, make, noteWideFigures, scroller } from "./dom.js";
import { NO_TURNS, scriptUpTo, turnAtLine } from "./turns.js";
/** @import { Engine, Played } from "./types.js" */

/** One of the two runs. */
class ComparedRun {
  view = new BoardView();

  /** @param {string} title */
  constructor(title) {
    this.caption = scroller("status", title);
    this.root = make("section", {}, make("h2", {}, title), this.caption, this.view.root);
  }

  /**
   * Leaves out the facts of a stop, because half of a dialog has no room for them.
   * @param {Played} played
   */
  showCaption(played) {
    const stop = played.stop && { ...played.stop, facts: [] };
    this.caption.replaceChildren(...drawCaption({ ...played, stop }));
  }
}

export class Comparison {
  withoutRule = new ComparedRun("Without the rule");
  withRule = new ComparedRun("With the rule");
  sides = make("div", { className: "sides" }, this.withoutRule.root, this.withRule.root);

  back = make("button", { className: "back" }, "back");
  step = make("button", { className: "step" }, "step");
  progress = make("code", { role: "status" });
  tools = make("div", { className: "buttons tools" }, this.back, this.step, this.progress);

  turns = NO_TURNS;

  /** The number of the first turn that goes differently. */
  fork = 0;

  /** The number of moves that are made. */
  at = 0;

  /**
   * @param {Engine} engine
   * @param {string} script
   * @param {number} forkLine The first line that goes differently with the rule, counted from 1.
   */
  constructor(engine, script, forkLine) {
    this.engine = engine;
    this.script = script;
    this.forkLine = forkLine;
  }

  /**
   * Shows the first difference, and lets the reader walk on from there.
   * @param {HTMLDialogElement} dialog An open dialog that contains `sides` and `tools`.
   */
  async start(dialog) {
    dialog.ariaBusy = "true";
    const outline = await this.engine.outline(this.script);
    this.turns = outline.turns;
    this.fork = turnAtLine(this.turns, this.forkLine);
    this.at = this.fork;

    this.back.onclick = () => this.walk(-1, dialog);
    this.step.onclick = () => this.walk(1, dialog);
    this.step.focus();
    this.walk(0, dialog);
  }

  /**
   * @param {number} offset The number of moves to go forward.
   * @param {HTMLDialogElement} dialog Is marked as busy until the runs are drawn.
   */
  async walk(offset, dialog) {
    const wanted = clamp(this.at + offset, 0, this.turns.length - 1);
    this.at = wanted;
    dialog.ariaBusy = "true";
    const script = scriptUpTo(this.turns, wanted);
    const withoutRule = await this.engine.play(script);
    const withRule = await this.engine.play(script, true);
    // If the reader has clicked again in the meantime, that click's answers will be drawn.
    if (wanted !== this.at) return;

    this.drawTools();
    // The boards get the room that the captions leave, so the captions come first.
    this.withoutRule.showCaption(withoutRule);
    this.withRule.showCaption(withRule);
    const isNext = offset > 0;
    this.withoutRule.view.draw(withoutRule.board, isNext);
    this.withRule.view.draw(withRule.board, isNext);
    noteWideFigures(this.sides);
    dialog.ariaBusy = "false";
  }

  drawTools() {
    const last = this.turns.length - 1;
    const note = this.at === this.fork ? ", the first difference" : "";
    this.progress.textContent = `move ${this.at} of ${last}${note}`;
    this.back.ariaDisabled = String(this.at === 0);
    this.step.ariaDisabled = String(this.at === last);
  }
}
