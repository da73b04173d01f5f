// A puzzle's goal and stars above the board, and its run beside the run with the rule.

import { BoardView, drawCaption } from "./board.js";
import { make, scroller, span } from "./dom.js";
import { moveOf, splitTurns } from "./turns.js";
/** @import { Engine, Puzzle, Verdict } from "./types.js" */

/**
 * Returns the best result of a puzzle, and raises it to `stars`. A browser may refuse to store it.
 * @param {string} name
 */
export function bestStars(name, stars = 0) {
  try {
    const best = Math.max(stars, Math.min(2, Number(localStorage.getItem(`tinykv-stars-${name}`)) || 0));
    if (stars > 0) localStorage.setItem(`tinykv-stars-${name}`, String(best));
    return best;
  } catch {
    return stars;
  }
}

/** @param {number} stars */
export function drawStars(stars) {
  return make("span", { className: "stars", role: "img", ariaLabel: `${stars} of 2 stars` }, "★".repeat(stars).padEnd(2, "☆"));
}

/** @param {string} name */
export function titleOf(name) {
  return name.replaceAll("-", " ").replace(/^./, (letter) => letter.toUpperCase());
}

export class Goal {
  root = make("div", { className: "goal" });

  /**
   * @param {Puzzle} puzzle
   * @param {Engine} engine
   * @param {{ hints?: string, next?: string }} links
   */
  constructor(puzzle, engine, links) {
    this.puzzle = puzzle;
    this.engine = engine;
    this.links = links;
  }

  /**
   * @param {Verdict | null} verdict
   * @param {string} script
   * @param {boolean} hasBroken True if the script has broken any rule.
   */
  draw(verdict, script, hasBroken) {
    const [{ name, rule, goal, harm }, { hints, next }, stars] = [this.puzzle, this.links, verdict?.stars ?? 0];
    bestStars(name, stars);
    const tools = make("div", { className: "buttons" });
    if (verdict?.fork) tools.appendChild(make("button", { className: "compare" }, "compare with the rule")).onclick = () => this.compare(verdict, script);
    if (next && stars > 0) tools.append(make("a", { href: next, className: "next" }, "next puzzle"));
    if (hints) tools.append(make("a", { href: hints, target: "_top" }, "hints"));
    const text = [
      [make("b", {}, `${titleOf(name)}. `), goal, hasBroken ? " Something else broke first." : span("rule", ` Missing rule: ${rule}`)],
      [make("b", { className: "won" }, "Solved. "), `Second star: ${harm}`],
      [make("b", { className: "won" }, "Solved, "), "and a client was wronged."],
    ][stars];
    this.root.classList.toggle("solved", stars > 0);
    this.root.replaceChildren(make("p", { role: "status" }, drawStars(stars), " ", ...text), tools);
  }

  /**
   * Walks through the moves from the first one that goes differently with the rule.
   * @param {Verdict} verdict
   * @param {string} script
   */
  compare({ text, fork }, script) {
    const turns = splitTurns(script);
    const prefix = (/** @type {number} */ at) => turns.slice(0, at + 1).join("");
    const first = turns.findIndex((_, at) => prefix(at).split("\n").length > (fork?.line ?? 0));
    const sides = ["Without the rule", "With the rule"].map((title) => {
      const [caption, view] = [scroller("status", title), new BoardView()];
      return { caption, view, root: make("section", {}, make("h2", {}, title), caption, view.root) };
    });
    const [back, step, close] = ["back", "step", "close"].map((label) => make("button", { className: label }, label));
    const place = make("code", { role: "status" });
    const lesson = scroller("lesson", "the lesson", make("b", {}, `${this.puzzle.rule} `), text.replace(/^Solved. /, ""));
    const dialog = make("dialog", { className: "comparison", ariaLabel: "the run without and with the rule" },
      lesson, make("div", { className: "sides" }, ...sides.map(({ root }) => root)), make("div", { className: "buttons tools" }, back, step, place, close));
    let at = first;
    const show = async (/** @type {number} */ offset) => {
      const wanted = (at = Math.max(first, Math.min(at + offset, turns.length - 1)));
      dialog.ariaBusy = "true";
      const runs = [await this.engine(prefix(at)), await this.engine(prefix(wanted), true)];
      if (wanted !== at) return;
      place.textContent = `${at} of ${turns.length - 1}: ${moveOf(turns[at])}${at === first ? " (the first difference)" : ""}`;
      [back.ariaDisabled, step.ariaDisabled] = [String(at === first), String(at === turns.length - 1)];
      runs.forEach((run, side) => sides[side].caption.replaceChildren(...drawCaption({ ...run, stop: run.stop && { ...run.stop, facts: [] } })));
      runs.forEach((run, side) => sides[side].view.draw(run.board, offset > 0));
      dialog.ariaBusy = "false";
    };
    [back.onclick, step.onclick, close.onclick, dialog.onclose] = [() => show(-1), () => show(1), () => dialog.close(), () => dialog.remove()];
    this.root.after(dialog);
    dialog.showModal();
    step.focus();
    show(0);
  }
}
