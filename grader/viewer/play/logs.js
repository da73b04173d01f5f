// Draws the logs of a Raft group.
//
// In the grid, each node has a row and each index a column, so the reader sees where two logs
// differ. The menu of a region and the figures of questions show the same grid. A tour has only a
// few entries, and draws each log as a strip beside its node.
//
// An entry has the colour of its term, and a frame if its node knows that it is committed. The game
// supplies its words in two lengths, and the width of the columns decides between them.

import { termColour, withColour } from "./colours.js";
import { clamp, make, span } from "./dom.js";
/** @import { BoardView } from "./board.js" */
/** @import { Cell, DrawnNode, RaftEntry, RaftNode } from "./types.js" */

const ROLE_SIGNS = new Map([
  ["leader", "♛"],
  ["candidate", "?"],
  ["down", "✕"],
]);

/** The pixels of the column with the names, of a letter, and around the text of an entry. */
const LOG_NAME_WIDTH = 44;
const LOG_LETTER_WIDTH = 7.2;
const ENTRY_PADDING = 16;

/** A longer text is cut off, so that one value cannot push all other entries out. */
const LONGEST_SHORT_TEXT = 5;

const MOST_WORDY_COLUMNS = 9;

/** @param {Pick<DrawnNode, "id" | "role">} node */
export function nodeName({ id, role }, letter = "n") {
  return `${letter}${id} ${ROLE_SIGNS.get(role) ?? ""}`.trim();
}

/**
 * Returns the grid and its legend. The grid has as many of the last entries as fit.
 * @param {DrawnNode[]} nodes
 * @param {number} width
 * @param {boolean} hasBars True if the legend should also explain the bars of the requests.
 * @param {string} letter The first letter of the nodes' names.
 * @param {boolean} isTall True if the words of an entry may take two lines.
 */
export function drawLogs(nodes, width, hasBars, letter = "n", isTall = false) {
  const entries = nodes.flatMap(({ log }) => log);
  const { indexes, isWordy } = chooseLogColumns(entries, width, letter === "n" ? 16 : 8, isTall);
  const titles = ["Logs", ...indexes].map((title) => make("th", { scope: "col" }, String(title)));
  const rows = nodes.map((node) => {
    const name = make("th", { scope: "row" }, nodeName(node, letter));
    const row = make("tr", { className: `log ${node.role}` }, name);
    row.dataset.node = String(node.id);
    row.append(...indexes.map((index) => drawLogCell(node, index, isWordy)));
    return row;
  });
  const grid = make("table", { className: "logs" }, make("tr", {}, ...titles), ...rows);
  grid.classList.toggle("tall", isTall);
  return [grid, drawLogLegend(nodes, isWordy, hasBars)];
}

/**
 * Chooses the indexes that are shown, and the length of their words.
 * @param {(Cell | RaftEntry)[]} entries
 * @param {number} width
 * @param {number} most
 * @param {boolean} isTall
 */
function chooseLogColumns(entries, width, most, isTall) {
  const labels = entries.map(labelOfEntry);
  const columnsFor = (/** @type {number} */ letters) =>
    Math.floor((width - LOG_NAME_WIDTH) / (letters * LOG_LETTER_WIDTH + ENTRY_PADDING));
  const longestShort = Math.max(1, ...labels.map(({ short }) => short.length));
  // A line breaks at the last space: "seat 7:" stands above "Ann".
  const lines = labels.flatMap(({ words }) => (isTall ? words.split(/ (?=\S+$)/) : [words]));
  const wordyColumns = columnsFor(Math.max(1, ...lines.map((line) => line.length)));

  const last = Math.max(0, ...entries.map(({ index }) => index));
  // In Raft's own game, one more column has room for a leader's next index.
  const spare = Number(entries.some((entry) => "label" in entry));
  const wanted = clamp(last + spare, width < 400 ? 3 : 5, most);
  const fitting = columnsFor(Math.min(longestShort, LONGEST_SHORT_TEXT));
  // Words are worth more than further spare columns. But a long log is read by its terms.
  const isWordy = last < Math.min(wordyColumns, MOST_WORDY_COLUMNS);
  const count = clamp(wanted, 2, isWordy ? wordyColumns : fitting);
  const first = Math.max(last - count, 0) + 1;
  const indexes = Array.from({ length: count }, (_, at) => first + at);
  return { indexes, isWordy };
}

/**
 * Returns the words of an entry. Outside Raft's own game, an entry has only a value.
 * @param {Cell | RaftEntry} entry
 */
function labelOfEntry(entry) {
  if (entry.term === 0) return { words: "snapshot", short: "snap" };
  // Any sign for an empty entry would join its term in a narrow cell, as a dash does in "-4".
  if ("label" in entry) return entry.label ?? { words: "empty", short: "" };
  return { words: entry.value || "–", short: entry.value };
}

/**
 * @param {DrawnNode} node
 * @param {number} index
 * @param {boolean} isWordy
 */
function drawLogCell({ log }, index, isWordy) {
  const entry = log.find((one) => one.index === index);
  const cell = make("td", {}, entry ? drawLogEntry(entry, isWordy) : span("gap"));
  cell.dataset.index = String(index);
  return cell;
}

/**
 * @param {Cell | RaftEntry} entry
 * @param {boolean} isWordy
 */
function drawLogEntry(entry, isWordy) {
  const { index, term, committed, durable } = entry;
  const { words, short } = labelOfEntry(entry);
  const drawn = span("entry", isWordy ? words : short);
  drawn.classList.toggle("committed", committed);
  drawn.classList.toggle("volatile", !durable);
  drawn.dataset.entry = `${index}@${term}`;

  const facts = [words, committed ? "committed" : "not known to be committed"];
  if (!durable) facts.push("not on disk yet");
  if (term > 0) {
    facts.unshift(`term ${term}`);
    withColour(drawn, termColour(term)).append(make("sup", {}, String(term)));
  }
  drawn.title = `entry ${index}: ${facts.join(", ")}`;
  return drawn;
}

/**
 * Explains the marks that these logs have.
 * @param {DrawnNode[]} nodes
 * @param {boolean} isWordy
 * @param {boolean} hasBars
 */
function drawLogLegend(nodes, isWordy, hasBars) {
  const entries = nodes.flatMap(({ log }) => log);
  const hasEmpty = entries.some((entry) => labelOfEntry(entry).short === "");
  const sentences = [
    nodes.some(({ role }) => role === "candidate") && "“?” marks a candidate.",
    entries.length > 0 && "An entry's corner shows its term.",
    hasEmpty && `A new leader adds an empty entry${isWordy ? "" : ", drawn blank"}.`,
    entries.some(({ committed }) => committed) && "A frame means committed.",
    entries.some(({ durable }) => !durable) && "Stripes mean not on disk yet.",
    hasBars && "A bar is a client's wait.",
  ];
  return make("p", { className: "legend" }, sentences.filter(Boolean).join(" "));
}

/**
 * Marks a leader's match and next indexes below the other logs of a grid, in place of older marks.
 * @param {HTMLElement} grid
 * @param {RaftNode} leader
 */
export function markProgress(grid, leader) {
  for (const mark of grid.querySelectorAll(".pointer")) mark.remove();
  for (const row of grid.querySelectorAll(".log")) {
    row.classList.toggle("tracker", row.matches(`[data-node="${leader.id}"]`));
  }
  for (const { id, matched, next } of leader.progress) {
    const cells = [...grid.querySelectorAll(`[data-node="${id}"] > *`)];
    const indexes = cells.map((cell) => Number(cell.getAttribute("data-index")));
    for (const [name, index] of Object.entries({ match: matched, next })) {
      // An index outside the grid stands at its edge: below the name, or below the last column.
      const column = Math.max(
        0,
        indexes.findLastIndex((shown) => shown <= index),
      );
      const mark = span(`pointer ${name}`, `${name} ${index}`);
      mark.title = `n${leader.id}'s ${name} index for n${id}`;
      cells[column]?.append(mark);
    }
    separatePointers([...grid.querySelectorAll(`[data-node="${id}"] .pointer`)], grid);
  }
}

/**
 * Moves the two marks of a row apart, if its columns are too narrow for them.
 * @param {Element[]} marks
 * @param {HTMLElement} grid
 */
function separatePointers([match, next], grid) {
  if (!(match instanceof HTMLElement) || !(next instanceof HTMLElement)) return;
  const room = grid.getBoundingClientRect();
  const first = match.getBoundingClientRect();
  const second = next.getBoundingClientRect();
  const distance = first.width + 6;
  const secondLeft = clamp(second.left, room.left + distance, room.right - second.width);
  const firstLeft = clamp(first.left, room.left, secondLeft - distance);
  match.style.marginLeft = `${firstLeft - first.left}px`;
  next.style.marginLeft = `${secondLeft - second.left}px`;
}

/**
 * Draws the log that stands beside a node in a tour. It leaves out the empty entries.
 * @param {RaftNode} node
 * @param {BoardView} view
 */
export function drawLogStrip({ log, role }, view) {
  const entries = log
    .filter(({ label }) => label !== null)
    .map((entry) => ({
      ...entry,
      committed: entry.committed && view.shows("commits"),
      durable: true,
    }));
  const drawn = entries.map((entry) => drawLogEntry(entry, true));
  return span(`strip ${role}`, ...(drawn.length > 0 ? drawn : [span("gap")]));
}
