// Draws the tables of a story as they are at the cursor. The rows that the failure names have a
// frame, and those that the last step has changed are bold.

import { element } from "./grid.js";

const MOST_ROWS = 12;

/** Replaces the content of `box` with the tables after event `i`. */
export function drawTables(box, model, i) {
  const parts = [];
  for (const [title, rows] of tablesAt(model, i)) {
    if (rows.size === 0) continue;
    const all = [...rows.values()].map((row) => ({ ...row, isNamed: isNamed(model, row.key) }));
    const shown = all.sort((a, b) => b.isNamed - a.isNamed || b.i - a.i).slice(0, MOST_ROWS);
    shown.sort((a, b) => naturally(a.key, b.key));
    const more = all.length > shown.length ? ` (${shown.length} of ${all.length})` : "";
    parts.push(element("h2", {}, title + more), element("div", { className: "scroll" }, table(shown, i)));
  }
  box.replaceChildren(...parts);
}

function tablesAt(model, i) {
  const tables = new Map();
  for (let at = 0; at <= i; at++) {
    for (const row of model.lines[at].rows ?? []) {
      if (!tables.has(row.table)) tables.set(row.table, new Map());
      if (row.cells.length === 0) tables.get(row.table).delete(row.key);
      else tables.get(row.table).set(row.key, { key: row.key, cells: new Map(row.cells), i: at });
    }
  }
  return tables;
}

// A row's key begins with the name of its key, region or store.
function isNamed(model, key) {
  return model.named.some((name) => key === name || key.startsWith(`${name} `));
}

// Sorts r2 before r10.
function naturally(a, b) {
  const padded = (text) => text.replace(/\d+/g, (number) => number.padStart(20, "0"));
  return padded(a) < padded(b) ? -1 : 1;
}

function table(rows, i) {
  const names = [...new Set(rows.flatMap((row) => [...row.cells.keys()]))];
  const isStore = (name) => /^s\d+$/.test(name);
  const columns = [...names.filter(isStore).sort(naturally), ...names.filter((name) => !isStore(name))];
  const head = element("tr", {}, element("td", {}), ...columns.map((name) => element("th", {}, name)));
  const body = rows.map((row) => {
    const cells = columns.map((name) => tableCell(row.cells.get(name) ?? "", isStore(name)));
    const className = `${row.isNamed ? "named" : ""} ${row.i === i ? "changed" : ""}`;
    return element("tr", { className }, element("th", { scope: "row", className: fit(row.key) }, row.key), ...cells);
  });
  return element("table", {}, element("thead", {}, head), element("tbody", {}, ...body));
}

// A short text stays on one line.
const fit = (text) => (text.length <= 18 ? "short" : "");

function tableCell(text, isPeer) {
  if (isPeer && text !== "") {
    return element("td", {}, element("span", { className: text.startsWith("leader") ? "peer leads" : "peer" }, text));
  }
  const isAtRisk = text === "NO" || text.endsWith("not synced");
  return element("td", { className: `${fit(text)} ${isAtRisk ? "risk" : ""}` }, text);
}
