// A puzzle's goal and stars above the board, and its run beside the run with the rule.

import { BoardView, drawCaption } from "./board.js";
import { make, scroller, span } from "./dom.js";
import { splitTurns } from "./turns.js";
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

const ABOUT = {
  raft: "You play the timers, the network and the clients. The nodes store one value, and sell seats that must have one buyer each. Select a leader to write, read or buy.",
  members: "You play the timers, the network and the clients. Select a leader to add a node, or to sell a seat, which must have one buyer.",
  cluster: "You play the operator and the client. Select a region to split it, a peer to move it or to let it lead, and a store to crash it. “Read all back” checks every key.",
  transactions: "You play the clients. A client reads a snapshot, and notes its writes. To commit, it first locks each key (prewrite), and then turns the locks into versions.",
};

export class Goal {
  root = make("div", { className: "goal" });
  /** Returns the player to the puzzle's opening. */
  restart = () => {};

  /**
   * @param {Puzzle} puzzle
   * @param {Engine} engine
   * @param {{ chapter?: string, next?: string }} links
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
    const [{ name, rule, goal, harm }, { next }, stars] = [this.puzzle, this.links, verdict?.stars ?? 0];
    bestStars(name, stars);
    const tools = make("div", { className: "buttons" });
    if (verdict?.fork) tools.appendChild(make("button", { className: "compare" }, "compare with the rule")).onclick = () => this.compare(verdict, script);
    if (next && stars > 0) tools.append(make("a", { href: next, className: stars === 2 ? "next first" : "next" }, "next puzzle"));
    tools.appendChild(make("button", { className: "hints" }, "hints")).onclick = () => this.showHints();
    const title = make("b", {}, `${titleOf(name)}. `);
    const text = [
      [title, goal, hasBroken ? " So far, you have broken another rule." : span("rule", ` This rule is removed: ${rule}`)],
      [make("b", { className: "won" }, "Solved: "), title, `Second star: ${harm}`],
      [make("b", { className: "won" }, "Solved: "), title, "A client was wronged."],
    ][stars];
    this.root.classList.toggle("solved", stars > 0);
    this.root.replaceChildren(make("p", { role: "status" }, drawStars(stars), " ", ...text), tools);
  }

  /**
   * @param {string} className
   * @param {string} ariaLabel
   * @param {(Node | string)[]} children
   */
  openDialog(className, ariaLabel, ...children) {
    const dialog = make("dialog", { className, ariaLabel }, ...children);
    dialog.lastElementChild?.appendChild(make("button", { className: "close" }, "close")).addEventListener("click", () => dialog.close());
    dialog.onclose = () => dialog.remove();
    this.root.after(dialog);
    dialog.showModal();
    return dialog;
  }

  showHints() {
    const { name, opening, rule, goal, harm, hints } = this.puzzle;
    const line = (/** @type {string} */ title, /** @type {string} */ text) => make("p", {}, make("b", {}, title), text);
    const again = make("button", { className: "again" }, "start again");
    const chapter = this.links.chapter ? make("a", { href: this.links.chapter, target: parent === window ? "_self" : "_blank" }, "the puzzle in the book") : "";
    const dialog = this.openDialog("advice", "the goals and the hints",
      make("h2", {}, titleOf(name)), make("p", {}, { clients: ABOUT.transactions, stores: ABOUT.cluster, stage: ABOUT.members }[opening.split(" ")[0]] ?? ABOUT.raft),
      line("The code lacks this rule: ", rule), line("First star: ", goal), line("Second star: ", harm),
      ...hints.map(([title, text]) => make("details", {}, make("summary", {}, title), text)),
      make("div", { className: "buttons" }, chapter, again));
    again.onclick = () => {
      dialog.close();
      this.restart();
    };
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
    const [back, step] = ["back", "step"].map((label) => make("button", { className: label }, label));
    const place = make("code", { role: "status" });
    const lesson = scroller("lesson", "the lesson", make("b", {}, `${this.puzzle.rule} `), text.replace(/^Solved. /, ""));
    const dialog = this.openDialog("comparison", "the run without and with the rule",
      lesson, make("div", { className: "sides" }, ...sides.map(({ root }) => root)), make("div", { className: "buttons tools" }, back, step, place));
    let at = first;
    const show = async (/** @type {number} */ offset) => {
      const wanted = (at = Math.max(0, Math.min(at + offset, turns.length - 1)));
      dialog.ariaBusy = "true";
      const runs = [await this.engine(prefix(at)), await this.engine(prefix(wanted), true)];
      if (wanted !== at) return;
      place.textContent = `move ${at} of ${turns.length - 1}${at === first ? ", the first difference" : ""}`;
      [back.ariaDisabled, step.ariaDisabled] = [String(at === 0), String(at === turns.length - 1)];
      runs.forEach((run, side) => sides[side].caption.replaceChildren(...drawCaption({ ...run, stop: run.stop && { ...run.stop, facts: [] } })));
      runs.forEach((run, side) => sides[side].view.draw(run.board, offset > 0));
      dialog.ariaBusy = "false";
    };
    [back.onclick, step.onclick] = [() => show(-1), () => show(1)];
    step.focus();
    show(0);
  }
}
