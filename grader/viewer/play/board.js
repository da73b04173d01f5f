// Draws the board of a game. `sim::play` defines these types; the page knows no rule of any game.

/**
 * @typedef {{ index: number, term: number, value: string, committed: boolean, durable: boolean }} Cell
 * @typedef {{ text: string, colour: string, log: Cell[], moves: string[] }} Row
 * @typedef {{ title: string, rows: Row[] }} Panel
 * @typedef {{ panels: Panel[], moves: string[], help: [string, string][] }} Board
 * @typedef {{ line: number, comments: string[], text: string, said: string }} Step
 * @typedef {{ cause: string, line: number, what: string, facts: string[] }} Stop
 * @typedef {{ steps: Step[], board: Board, stop: Stop | null, printed?: string[], verdict: Verdict | null }} Played
 * @typedef {{ won: boolean, text: string }} Verdict
 * @typedef {{ name: string, opening: string, rule: string, goal: string }} Puzzle
 */

const LEGEND = "2@1 is entry 2, of term 1. Bold and underlined: this node knows that it is committed. Dashed: not on disk yet.";

/**
 * Creates an element. Strings among the children stay text.
 * @template {keyof HTMLElementTagNameMap} Name
 * @param {Name} name
 * @param {Record<string, string | number | boolean>} properties
 * @param {(Node | string)[]} children
 * @returns {HTMLElementTagNameMap[Name]}
 */
export function make(name, properties, ...children) {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

/**
 * Returns the elements of a board. The value of each button is its move.
 * @param {Board} board
 */
export function drawBoard(board) {
  const [actors, ...others] = board.panels.map(({ title, rows }, place) => {
    const items = rows.map((row) => drawRow(board, row, place === 0));
    const hint = rows.length === 0 ? "nothing" : rows.some((row) => row.log.length > 0) ? LEGEND : "";
    return make("section", {}, make("h2", {}, title), ...items, make("p", { className: "hint" }, hint));
  });
  const general = board.moves.map((move) => moveButton(board, move, move));
  return [actors ?? "", make("div", { className: "buttons general" }, ...general), ...others];
}

/**
 * @param {Board} board
 * @param {Row} row
 * @param {boolean} isWide True for a node or a client, whose buttons get a line of their own.
 */
function drawRow(board, row, isWide) {
  // The row already names its node or message.
  const name = row.text.split(" ")[0];
  const buttons = row.moves.map((move) => {
    const [first, ...rest] = move.split(" ");
    return moveButton(board, move, first === name ? rest.join(" ") : first);
  });
  const item = make("div", { className: `item ${row.colour} ${isWide ? "wide" : ""}` }, make("code", {}, row.text));
  if (isWide) item.append(make("div", { className: "log" }, ...row.log.map(drawCell)));
  item.append(make("div", { className: "buttons" }, ...buttons));
  if (row.colour) item.style.borderColor = `var(--${row.colour})`;
  return item;
}

/**
 * @param {Board} board
 * @param {string} move
 * @param {string} label
 */
function moveButton(board, move, label) {
  const forms = board.help.map(([form, meaning]) => [form.replace(/^NAME /, ""), meaning]);
  const help = forms.find(([form]) => form === label) ?? forms.find(([form]) => form.startsWith(label.split(" ")[0]));
  return make("button", { value: move, ariaLabel: move, title: help?.[1] ?? "" }, label);
}

/** @param {Cell} cell */
function drawCell({ index, term, value, committed, durable }) {
  const text = term === 0 ? "snap" : `${index}@${term} ${value}`.trim();
  const title = `${text}: ${committed ? "committed" : "not known to be committed"}, ${durable ? "on disk" : "not on disk yet"}`;
  const cell = make("code", { className: `${committed ? "committed" : ""} ${durable ? "" : "volatile"}`, title }, text);
  // A term has the same colour as in the viewer.
  if (term > 0) cell.style.background = `var(--c${(term % 8) + 1})`;
  return cell;
}

/** @param {Puzzle} puzzle */
export function drawPuzzle({ name, rule, goal }) {
  return [
    make("h1", {}, `Break it: ${name}`),
    make("div", {}, make("b", {}, "Missing rule. "), rule),
    make("div", {}, make("b", {}, "Goal. "), goal),
  ];
}
