// Lays out the board of the transactions: the store, and the clients beside it or below it.
//
// timeline.js draws the store, and actors.js the clients. A button replaces the timeline with the
// rows that the store really has, in its three column families.
//
// A tour can hide `request`, the arrows of the last move. Those two files list the other parts.

import { drawActors, drawTxnRequest } from "./actors.js";
import { SCROLL_END, make, scroller } from "./dom.js";
import { drawTimeline } from "./timeline.js";
/** @import { BoardView, Layout } from "./board.js" */
/** @import { Board, Panel, TxnPicture } from "./types.js" */

/** The legend of each column family. */
const FAMILIES = new Map([
  ["lock", "One row for each locked key. “of 10” is the start timestamp of its transaction."],
  [
    "write",
    "One row for each commit or rollback. “x@20” is key x at the commit timestamp 20, " +
      "and “of 10” is the start timestamp.",
  ],
  ["default", "The values that are too long for a lock, under their start timestamp."],
]);

/**
 * @param {BoardView} view
 * @param {Layout} layout
 * @param {TxnPicture} picture
 * @param {Board} board
 */
export function fillTransactions(view, { main, side, general }, picture, board) {
  if (!view.isPlain) general.append(drawFamiliesButton(view, board));
  side.append(drawActors(view, picture.clients), general);
  if (view.showsFamilies) {
    main.append(drawFamilies(board.panels));
    return;
  }

  const hasMachines = view.parts?.has("machines");
  main.append(...drawTimeline(picture, { shows: (part) => view.shows(part), hasMachines }));
  // The newest timestamp is on the right.
  main.querySelector(".store")?.scrollTo(SCROLL_END, 0);
  if (picture.request && view.shows("request") && main.parentElement) {
    drawTxnRequest(main.parentElement, picture.request);
  }
}

/**
 * @param {BoardView} view
 * @param {Board} board
 */
function drawFamiliesButton(view, board) {
  const label = view.showsFamilies ? "show the timeline" : "show the column families";
  const button = make("button", { className: "turn" }, label);
  button.dataset.key = "turn";
  button.onclick = () => {
    view.showsFamilies = !view.showsFamilies;
    view.draw(board, false);
  };
  return button;
}

/** @param {Panel[]} panels */
function drawFamilies(panels) {
  const families = panels.filter(({ title }) => FAMILIES.has(title)).map(drawFamily);
  return scroller("store families", "the three column families", ...families);
}

/** @param {Panel} panel */
function drawFamily({ title, rows }) {
  const name = make("b", {}, `${title}. `);
  const legend = make("p", { className: "legend" }, name, FAMILIES.get(title) ?? "");
  const texts = rows.length > 0 ? rows.map(({ text }) => text) : ["nothing"];
  return make("div", {}, legend, ...texts.map((text) => make("code", {}, text)));
}
