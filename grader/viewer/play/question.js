// Draws a question, for the sheet of an exam and for practice.
//
// `grader/live/questions` writes the questions. Each has a text, a figure, and one or more parts
// to answer. The figures of logs, regions and versions are the boards of the games without their
// moves, so a student who has played knows how to read them. Histories and tables are drawn here.

import { drawCluster } from "./cluster.js";
import { make, scroller, span } from "./dom.js";
import { drawLogs } from "./logs.js";
import { drawTimeline } from "./timeline.js";
/** @import { Bar, DrawnNode, Figure, FigureOf, Part, Question, Thing } from "./types.js" */

/** The pixels for which a figure is laid out. It is the same on every screen and on paper. */
const FIGURE_WIDTH = 700;

/** If the choices of a part have more letters than this, each gets a line of its own. */
const LETTERS_IN_A_ROW = 80;

/**
 * @param {Question} question
 * @param {string} number Stands before the title, for example "3. ". It may be empty.
 */
export function drawQuestion({ title, text, figure, parts }, number) {
  return make(
    "section",
    { className: "question" },
    make("h2", {}, number, title),
    make("p", {}, text),
    make("div", { className: "board" }, ...drawFigure(figure)),
    ...parts.map(drawPart),
  );
}

/**
 * Returns the right answer as a text: the choices with commas, or the numbers with spaces.
 * @param {Part} part
 */
export function answerOf({ answer, choices }) {
  return answer.join(choices.length === 0 ? " " : ", ");
}

/**
 * Each part is a form, so that its radio buttons are a group of their own.
 * @param {Part} part
 */
function drawPart(part) {
  const prompt = make("p", {}, part.ask);
  if (part.is_set) prompt.append(make("i", {}, " Mark all that apply."));
  const isLong = part.choices.join().length > LETTERS_IN_A_ROW;
  const inputs = make("div", { className: isLong ? "long" : "" }, ...drawInputs(part));
  return make("form", { className: "part" }, prompt, inputs);
}

/**
 * Returns a box to mark for each choice, or a text field if the part has no choices.
 * @param {Part} part
 */
function drawInputs({ ask, choices, is_set }) {
  if (choices.length === 0) {
    return [make("input", { className: "written", ariaLabel: ask, autocomplete: "off" })];
  }
  const type = is_set ? "checkbox" : "radio";
  return choices.map((value) => {
    const input = make("input", { type, name: "answer", value });
    return make("label", {}, input, value);
  });
}

/**
 * Returns a figure, and its legend if it needs one.
 * @param {Figure} figure
 * @returns {HTMLElement[]}
 */
function drawFigure(figure) {
  switch (figure.form) {
    case "logs":
      return drawLogsFigure(figure.nodes);
    case "history":
      return [drawHistory(figure.clients, figure.bars)];
    case "members":
      return [scroller("store", "the members", drawTable("members", figure.rows))];
    case "run":
      return [drawRun(figure.rows)];
    case "cluster":
      return drawClusterFigure(figure);
    case "timeline":
      return drawTimelineFigure(figure);
  }
}

/** @param {DrawnNode[]} nodes */
function drawLogsFigure(nodes) {
  const [logs] = drawLogs(nodes, FIGURE_WIDTH, false);
  let legend = "Each entry is written as index@term.";
  if (nodes.length === 1) legend += " A frame marks the entries up to the commit index.";
  return [logs, drawLegend(legend)];
}

/** @param {FigureOf<"cluster">} picture */
function drawClusterFigure(picture) {
  /** @type {Thing} */
  const thingWithoutMenu = (_key, className, _choices, ...children) =>
    make("button", { className, disabled: true }, ...children);
  const [regions] = drawCluster(picture, thingWithoutMenu, FIGURE_WIDTH);
  const legend = "A tombstone is only a record: that peer was removed from its store.";
  return [regions, drawLegend(legend)];
}

/** @param {FigureOf<"timeline">} picture */
function drawTimelineFigure(picture) {
  const [store] = drawTimeline(picture, { isForPaper: true });
  const legend =
    "● is a version, at its commit timestamp. ✗ is a rollback record, at its transaction's " +
    "start timestamp. A lock's bar begins at its start timestamp. Each lock is for a put or a " +
    "deletion, and has no min_commit_ts. The axis is not to scale.";
  return [store, drawLegend(legend)];
}

/**
 * Draws a row for each client, with a bar from each call to its answer. Each call and each answer
 * has a column of its own, so two bars either overlap clearly or not at all.
 * @param {string[]} clients
 * @param {Bar[]} bars
 */
function drawHistory(clients, bars) {
  const names = clients.map((client) => make("b", {}, client));
  const grid = make("div", { className: "history" }, ...names);
  // A grid counts from 1, and its first column has the names.
  const columnOf = (/** @type {number} */ time) => time + 2;

  for (let time = 0; time < 2 * bars.length; time++) {
    const stripe = make("i", {});
    stripe.style.gridArea = `1 / ${columnOf(time)} / span ${clients.length}`;
    grid.append(stripe);
  }
  for (const bar of bars) {
    const [call, answer] = bar.span;
    const row = clients.indexOf(bar.client) + 1;
    const drawn = drawBar(bar);
    drawn.style.gridArea = `${row} / ${columnOf(call)} / auto / ${columnOf(answer) + 1}`;
    grid.append(drawn);
  }
  return scroller("store", "the history", grid);
}

/** @param {Bar} bar */
function drawBar({ label, isUnknown }) {
  if (isUnknown) return span("open", label, make("b", {}, "?"));
  return span("", label);
}

/**
 * Draws the requests of a run in two tables side by side, which saves room on the paper.
 * @param {string[][]} rows
 */
function drawRun(rows) {
  const heading = ["", "client", "request", "answer"];
  const half = Math.ceil(rows.length / 2);
  const left = drawTable("run", [heading, ...rows.slice(0, half)]);
  const right = drawTable("run", [heading, ...rows.slice(half)]);
  return make("div", { className: "halves" }, left, right);
}

/**
 * @param {string} className
 * @param {string[][]} rows
 */
function drawTable(className, rows) {
  const table = make("table", { className });
  for (const row of rows) {
    const cells = row.map((cell) => make("td", {}, cell));
    table.append(make("tr", {}, ...cells));
  }
  return table;
}

/** @param {string} text */
function drawLegend(text) {
  return make("p", { className: "legend" }, text);
}
