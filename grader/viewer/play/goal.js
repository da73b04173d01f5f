// A puzzle's goal and stars, above the board.
//
// In a puzzle, the code lacks one rule, and the reader looks for moves that show why it is needed.
// The first star is for reaching the goal, and the second for going on until a client is wronged.
// The engine judges each script, and this file shows its verdict. It also opens the two dialogs of
// a puzzle: the list of its hints, and the comparison with a run that has the rule.
//
// The browser's storage keeps the best result of each puzzle. chapter.js reads it, too. Only the
// reader's own move earns a star, so stepping through a friend's solution stores nothing.

import { Comparison } from "./comparison.js";
import { capitalize, clamp, make, scroller, span, titled } from "./dom.js";
import { Hint } from "./hint.js";
/** @import { Engine, Kind, Puzzle, Verdict } from "./types.js" */

const MOST_STARS = 2;

/** The puzzles that follow the tours. Their boards leave out the details that no tour teaches. */
const FIRST_PUZZLES = ["two-votes", "wrong-region", "lost-update"];

/** @type {Record<Kind, string>} The reader's part in each kind of game. */
const ABOUT = {
  raft:
    "Nothing happens until you choose it. Select a node to let it time out, and a message to " +
    "deliver or lose it. Select a leader to let a client write, read or buy a seat.",
  members:
    "Nothing happens until you choose it. Select a node to let it time out, and a message to " +
    "deliver or lose it. Select a leader to add a node, or to sell a seat.",
  cluster:
    "Select Ann to write or read. Select a region's name to split it, a copy to move it, and a " +
    "store to crash it. Ann keeps her map until a request fails.",
  transactions:
    "Select a client to make its next move. “get” reads a key, and “put” notes a write. " +
    "“commit” locks each noted key (prewrite), and then turns the locks into versions.",
};

/**
 * Returns the best result of a puzzle, or 0 if the browser refuses access to its storage.
 * @param {string} name
 */
export function bestStars(name) {
  try {
    const stored = Number(localStorage.getItem(`tinykv-stars-${name}`)) || 0;
    return clamp(stored, 0, MOST_STARS);
  } catch {
    return 0;
  }
}

/**
 * Stores a result, unless an earlier one was better.
 * @param {string} name
 * @param {number} stars
 */
function recordStars(name, stars) {
  try {
    localStorage.setItem(`tinykv-stars-${name}`, String(Math.max(stars, bestStars(name))));
  } catch {
    // The puzzle also works in a browser that refuses to store anything.
  }
}

/** @param {number} stars */
export function drawStars(stars) {
  const ariaLabel = `${stars} of ${MOST_STARS} stars`;
  const signs = "★".repeat(stars).padEnd(MOST_STARS, "☆");
  return make("span", { className: "stars", role: "img", ariaLabel }, signs);
}

/**
 * Turns the name of a puzzle or an example into a title: "two-votes" becomes "Two votes".
 * @param {string} name
 */
export function titleOf(name) {
  return capitalize(name.replaceAll("-", " "));
}

export class Goal {
  root = make("div", { className: "goal" });

  /** Goes back to the puzzle's opening. The player that shows this goal sets it. */
  restart = () => {};

  /** Is called when the reader has won a star. */
  onReward = () => {};

  /** The player puts this below the goal. */
  hint = new Hint({
    restart: () => this.restart(),
    onClose: () => [...this.root.querySelectorAll("button")].at(-1)?.focus(),
  });

  /**
   * @param {Puzzle} puzzle
   * @param {Engine} engine
   * @param {{ chapter?: string, next?: string, tour?: string }} links The addresses of the puzzle's
   *   section, of the next puzzle and of the next tour. Only the book has them.
   */
  constructor(puzzle, engine, links) {
    this.puzzle = puzzle;
    this.engine = engine;
    this.links = links;
    /** The reader's best result. It is also right in a browser that refuses to store anything. */
    this.earned = bestStars(puzzle.name);
    this.instructions = ABOUT[puzzle.kind];
    this.isPlain = FIRST_PUZZLES.includes(puzzle.name);
  }

  /**
   * Records the stars that a move of the reader has won, if it has won any.
   * @param {Verdict | null | undefined} before
   * @param {Verdict | null} after
   */
  reward(before, after) {
    const stars = after?.stars ?? 0;
    if (stars <= (before?.stars ?? 0)) return;
    this.earned = Math.max(this.earned, stars);
    recordStars(this.puzzle.name, stars);
    this.onReward();
  }

  /**
   * Shows the verdict on a script.
   * @param {Verdict | null} verdict
   * @param {string} script
   * @param {boolean} hasBroken True if the script has broken any rule.
   */
  draw(verdict, script, hasBroken) {
    const stars = verdict?.stars ?? 0;
    const task = this.describeTask(stars, hasBroken);
    // A star that is won stays, also when the reader takes its move back.
    const shown = drawStars(Math.max(stars, this.earned));
    const status = make("p", { role: "status" }, shown, " ", ...task);
    this.root.classList.toggle("solved", stars > 0);
    this.root.replaceChildren(status, this.drawTools(verdict, script));
  }

  /**
   * Says what the reader has to do for the next star.
   * @param {number} stars
   * @param {boolean} hasBroken
   */
  describeTask(stars, hasBroken) {
    const { name, rule, goal, harm } = this.puzzle;
    const title = make("b", {}, `${titleOf(name)}. `);
    if (stars === 0) {
      const task = this.earned === 1 ? `Second star: ${harm}` : goal;
      if (hasBroken) return [title, task, " So far, you have broken another rule."];
      return [title, task, span("rule", ` This rule is removed: ${rule}`)];
    }
    const solved = make("b", { className: "won" }, "Solved: ");
    if (stars > this.earned) return [solved, title, "Only your own moves earn these stars."];
    if (stars === 1) return [solved, title, `Second star: ${harm}`];
    return [solved, title, "A client was wronged."];
  }

  /**
   * @param {Verdict | null} verdict
   * @param {string} script
   */
  drawTools(verdict, script) {
    const tools = make("div", { className: "buttons" });
    if (verdict?.fork) {
      const { fork } = verdict;
      const compare = make("button", { className: "compare" }, "compare with the rule");
      compare.onclick = () => this.showComparison(script, fork.line);
      tools.append(compare);
    }
    const stars = verdict?.stars ?? 0;
    if (this.links.next && stars > 0) {
      // The link stands out only when this puzzle has no star left to win.
      const className = stars === MOST_STARS ? "next first" : "next";
      tools.append(make("a", { href: this.links.next, className }, "next puzzle"));
    }
    if (this.links.tour && stars > 0) {
      tools.append(make("a", { href: this.links.tour, className: "next sequel" }, "next tour"));
    }
    // A solved puzzle has no room for this button, but its hints have one, too.
    if (stars === 0) {
      const restart = make("button", { className: "restart" }, "start again");
      restart.onclick = () => this.restart();
      tools.append(restart);
    }
    const hints = make("button", { className: "hints" }, "hints");
    hints.onclick = () => this.showHints();
    tools.append(hints);
    return tools;
  }

  /** Opens a dialog with both goals, and with a button for each hint, which opens it in the page. */
  showHints() {
    const { name, rule, goal, harm, hints } = this.puzzle;
    const choices = make("div", { className: "buttons choices" });
    const content = [
      make("h2", {}, titleOf(name)),
      make("p", {}, this.instructions),
      titled("The code lacks this rule: ", rule),
      titled("First star: ", goal),
      titled("Second star: ", harm),
      choices,
    ];
    const again = make("button", { className: "again" }, "start again");
    const buttons = make("div", { className: "buttons" }, this.drawChapterLink(), again);
    const dialog = this.openDialog("advice", "the goals and the hints", content, buttons);
    again.onclick = () => {
      dialog.close();
      this.restart();
    };
    for (const [title, text] of hints) {
      const choice = make("button", {}, title);
      choice.onclick = () => {
        dialog.close();
        this.hint.show(title, text);
      };
      choices.append(choice);
    }
  }

  drawChapterLink() {
    const href = this.links.chapter;
    if (!href) return "";
    // In a chapter, the link must not load the whole book into the game's frame.
    const target = parent === window ? "_self" : "_blank";
    return make("a", { href, target }, "the puzzle in the book");
  }

  /**
   * @param {string} script
   * @param {number} forkLine The first line that goes differently with the rule.
   */
  showComparison(script, forkLine) {
    const rule = make("b", {}, `${this.puzzle.rule} `);
    const lesson = scroller("lesson", "the lesson", rule, this.puzzle.explanation);
    const comparison = new Comparison(this.engine, script, forkLine);
    comparison.withoutRule.view.isPlain = this.isPlain;
    comparison.withRule.view.isPlain = this.isPlain;
    const content = [lesson, comparison.sides];
    const label = "the run without and with the rule";
    comparison.start(this.openDialog("comparison", label, content, comparison.tools));
  }

  /**
   * Opens a modal dialog, which leaves the page when it closes.
   * @param {string} className
   * @param {string} ariaLabel
   * @param {HTMLElement[]} content
   * @param {HTMLElement} buttons The last row, to which this adds the button "close".
   */
  openDialog(className, ariaLabel, content, buttons) {
    const dialog = make("dialog", { className, ariaLabel }, ...content, buttons);
    const close = make("button", { className: "close" }, "close");
    close.onclick = () => dialog.close();
    buttons.append(close);
    dialog.onclose = () => dialog.remove();
    this.root.after(dialog);
    dialog.showModal();
    return dialog;
  }
}
