// Draws an exam's question "What breaks?", and its key.
//
// `grader/play/src/exam/changes.rs` chooses the changes. Only the pages of an exam have this file.

import { make, span } from "./dom.js";

/**
 * @typedef {object} Key
 * @property {string} verdict
 * @property {string[]} answer
 * @property {string[]} must_contain
 * @property {string} note
 */

/**
 * @typedef {object} Change
 * @property {{ title: string, rule: string, change: string, code: string }} question
 * @property {Key | null} key A sheet has none.
 */

const VERDICTS = ["safety", "progress", "nothing"];

/** The lines for a written answer. With more, the first change would not fit on its page. */
const ANSWER_LINES = 13;

/** Returns the explanation that stands before the first change of a sheet. */
export function drawVerdicts() {
  return make(
    "section",
    { className: "question change" },
    make("h2", {}, "What breaks?"),
    drawLabelled(
      "One change.",
      "Each question below changes the book's design in one place. In its pseudocode, - marks a " +
        "removed line, and + an added one. Machines may lose power, and messages may be lost, " +
        "delayed or repeated. Unless a question says otherwise, a Raft group has three fixed " +
        "members, without PreVote, CheckQuorum or leases.",
    ),
    drawLabelled(
      "Three verdicts.",
      "The change harms safety if some run breaks a promise, for example with a wrong answer or " +
        "a lost write. It harms progress (liveness) if it is safe, but something that should " +
        "happen in the end may never happen, even when the faults have stopped. (A client, or a " +
        "minority of a Raft group, may stay down for good.) Otherwise it harms nothing, even if " +
        "it is slower.",
    ),
    drawLabelled(
      "Points.",
      "For a harm, write a short run: who does what, in which order, and what goes wrong. " +
        "Otherwise, explain why both safety and progress still hold. This text earns up to 3 " +
        "points, or 2 with a wrong verdict. The right verdict adds 1 if the text earns a point.",
    ),
  );
}

/**
 * @param {Change} change
 * @param {number} number
 */
export function drawChange({ question }, number) {
  const boxes = VERDICTS.map((verdict) =>
    make("label", {}, make("input", { type: "radio", name: "verdict" }), verdict),
  );
  const lines = Array.from({ length: ANSWER_LINES }, () => make("div", { className: "ruled" }));
  return make(
    "section",
    { className: "question change" },
    make("h2", {}, `${number}. ${question.title}`),
    drawLabelled("In the book:", question.rule),
    drawLabelled("The change:", question.change),
    drawPseudocode(question.code),
    make("form", { className: "part" }, make("p", {}, "This change harms"), ...boxes),
    make("p", {}, "Your run, or your argument:"),
    ...lines,
  );
}

/** Returns the rules that stand before the keys of the changes. */
export function drawMarkingRules() {
  return make(
    "section",
    { className: "question change" },
    make("h2", {}, "What breaks?"),
    drawLabelled(
      "How to mark.",
      "Give 1 point for each of the three items that the student's text states or clearly shows. " +
        "Other names, numbers and runs are fine, but a step that cannot happen earns no item. " +
        "Add 1 point for the right verdict if the text has earned an item. A verdict alone " +
        "earns nothing, and a text with the wrong verdict earns at most 2 points. A text " +
        "that refers to another answer on the same sheet earns the items that apply here, too. " +
        "A complete proof need not follow the items: a text that shows correctly that the " +
        "book's design already allows every run of the changed one earns all three.",
    ),
  );
}

/**
 * Returns the row of a change in the table of one sheet's key.
 * @param {Change & { worth: { points: number } }} change
 * @param {number} number
 */
export function drawChangeRow({ question, key, worth }, number) {
  return make(
    "tr",
    { className: "first" },
    make("td", {}, `${number}. ${question.title}\n${worth.points} points`),
    make("td", {}, make("b", {}, key?.verdict ?? "")),
    make("td", {}, "Mark the text with the key for all sheets, at the end."),
  );
}

/**
 * @param {Change} change
 * @param {number} number
 */
export function drawChangeKey({ question, key }, number) {
  if (key === null) throw new Error("a sheet has no keys");
  const asItems = (/** @type {string[]} */ texts) => texts.map((text) => make("li", {}, text));
  return make(
    "section",
    { className: "question change" },
    make("h2", {}, `${number}. ${question.title}: harms ${key.verdict}`),
    drawLabelled("In the book:", question.rule),
    drawLabelled("The change:", question.change),
    drawLabelled(key.verdict === "nothing" ? "An argument:" : "A run:", ""),
    make("ol", {}, ...asItems(key.answer)),
    drawLabelled("A full answer contains these items,", "for 1 point each:"),
    make("ul", {}, ...asItems(key.must_contain)),
    drawLabelled("Note:", key.note),
  );
}

/**
 * @param {string} label
 * @param {string} text
 */
function drawLabelled(label, text) {
  return make("p", {}, make("b", {}, label), ` ${text}`);
}

/**
 * Returns the pseudocode, in which the changed lines stand out without colours.
 * @param {string} code
 */
function drawPseudocode(code) {
  /** @type {Record<string, string>} */
  const classOfSign = { "+": "added", "-": "removed" };
  const lines = code.trimEnd().split("\n");
  return make("pre", {}, ...lines.map((line) => span(classOfSign[line[0]] ?? "", `${line}\n`)));
}
