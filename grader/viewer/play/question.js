// Draws a question, for the sheet of an exam and for practice. Its figure is a board without moves.

import { drawCluster } from "./cluster.js";
import { make, scroller, span } from "./dom.js";
import { drawLogs } from "./logs.js";
import { drawTimeline } from "./timeline.js";
/** @import { Bar, Figure, Part, Question } from "./types.js" */

/**
 * Each call and each answer has a column, so two bars either overlap clearly or not at all.
 * @param {string[]} clients
 * @param {Bar[]} bars
 */
function drawHistory(clients, bars) {
  const grid = make("div", { className: "history" }, ...clients.map((client) => make("b", {}, client)));
  for (let time = 0; time < 2 * bars.length; time++) grid.appendChild(make("i", {})).style.gridArea = `1 / ${time + 2} / span ${clients.length}`;
  for (const { client, label, span: [call, end], isUnknown } of bars) {
    const bar = grid.appendChild(span(isUnknown ? "open" : "", label, isUnknown ? make("b", {}, "?") : ""));
    bar.style.gridArea = `${clients.indexOf(client) + 1} / ${call + 2} / auto / ${end + 3}`;
  }
  return grid;
}

/**
 * @param {Figure} figure
 * @returns {HTMLElement[]}
 */
function drawFigure(figure) {
  const legend = (/** @type {string} */ text) => make("p", { className: "legend" }, text);
  const table = (/** @type {string[][]} */ rows) => make("table", { className: figure.form }, ...rows.map((row) => make("tr", {}, ...row.map((cell) => make("td", {}, cell)))));
  switch (figure.form) {
    case "logs":
      return [drawLogs(figure.nodes, 700, false)[0], legend(`Each entry is written as index@term.${figure.nodes.length === 1 ? " A frame marks the entries up to the commit index." : ""}`)];
    case "history":
      return [scroller("store", "the history", drawHistory(figure.clients, figure.bars))];
    case "members":
      return [table(figure.rows)];
    case "run": {
      const half = Math.ceil(figure.rows.length / 2);
      return [make("div", { className: "halves" }, ...[figure.rows.slice(0, half), figure.rows.slice(half)].map((rows) => table([["", "client", "request", "answer"], ...rows])))];
    }
    case "cluster":
      return [drawCluster(figure, (_key, className, _choices, ...children) => make("button", { className, disabled: true }, ...children), 700)[0], legend("A tombstone is only a record: that peer was removed from its store.")];
    case "timeline": {
      const [store] = drawTimeline(figure, "minmax(72px, 1fr)", "138px");
      // A line above each key keeps its lock with it.
      figure.keys.forEach((_, at) => store.firstElementChild?.appendChild(span("band")).style.setProperty("grid-area", `${2 * at + 2} / 1 / span 2 / -1`));
      return [store, legend("● A version stands at its commit timestamp. A lock, or ✗ a rollback record, stands at its start timestamp. The axis is not to scale. Each lock is for a put or a deletion, and has no min_commit_ts.")];
    }
  }
}

/** @param {Part} part */
function drawPart({ ask, choices, is_set }) {
  const inputs = choices.map((value) => make("label", {}, make("input", { type: is_set ? "checkbox" : "radio", name: "answer", value }), value));
  const written = choices.length === 0 ? make("input", { className: "written", ariaLabel: ask, autocomplete: "off" }) : "";
  // Each part is a form, so that its radio buttons are a group.
  return make("form", { className: "part" }, make("p", {}, ask, is_set ? make("i", {}, " Mark all that apply.") : ""), make("div", { className: choices.join().length > 80 ? "long" : "" }, ...inputs, written));
}

/**
 * @param {Question} question
 * @param {string} number
 */
export function drawQuestion({ title, text, figure, parts }, number) {
  return make("section", { className: "question" }, make("h2", {}, number, title), make("p", {}, text), make("div", { className: "board" }, ...drawFigure(figure)), ...parts.map(drawPart));
}

/** @param {Part} part */
export function answerOf({ answer, choices }) {
  return answer.join(choices.length === 0 ? " " : ", ");
}
