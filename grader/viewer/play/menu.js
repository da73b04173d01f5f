// The menu that opens at a selected thing: a node, a message, a region or a client.
//
// It has a line for each `Choice`, with a button for each move. A button only carries the text of
// its move, in `value`. The board hears the click, and also opens and closes the menu.

import { clamp, make, titled } from "./dom.js";
/** @import { Board, Choice, Offer } from "./types.js" */

/** The pixels between a thing and its menu. */
const MENU_GAP = 4;

/** The pixels between the middle of a link and its menu. */
const LINK_MENU_GAP = 14;

/** @param {Offer} offer */
export function drawMoveButton({ text, label }) {
  return make("button", { value: text, title: text }, label);
}

/**
 * Adds a menu to a board, next to its thing, and returns it.
 * @param {HTMLElement} root The board.
 * @param {HTMLElement} anchor The thing.
 * @param {Choice[]} choices At least one.
 * @param {Board["help"]} help
 */
export function showMenu(root, anchor, choices, help) {
  // Several choices are the messages on one link, so the moves of the first explain them all.
  const explanations = drawExplanations(choices[0].moves, help);
  const properties = { className: "menu", role: "group", ariaLabel: "moves", tabIndex: -1 };
  const menu = make("div", properties, ...choices.map(drawChoice), explanations);
  root.append(menu);
  placeMenu(menu, root, anchor);
  // The unfolded menu is taller, and may no longer fit below its thing.
  explanations.ontoggle = () => placeMenu(menu, root, anchor);
  return menu;
}

/** @param {Choice} choice */
function drawChoice({ text, code, picture, moves }) {
  const description = make("p", {}, text);
  if (code) description.append(make("code", {}, code));
  const buttons = make("div", { className: "buttons" }, ...moves.map(drawMoveButton));
  return make("div", {}, description, picture?.() ?? "", buttons);
}

/**
 * Draws the folded box that explains the moves. Moves with the same meaning share a line.
 * @param {Offer[]} moves
 * @param {Board["help"]} help
 */
function drawExplanations(moves, help) {
  const labelByMeaning = new Map(moves.map(({ text, label }) => [meaningOf(text, help), label]));
  const lines = [...labelByMeaning].map(([meaning, label]) => titled(`${label}: `, meaning));
  const summary = make("summary", {}, "What do these do?");
  return make("details", { hidden: lines.length === 0 }, summary, ...lines);
}

/**
 * Returns the manual's words for a move, or "" if it has none.
 * @param {string} move
 * @param {Board["help"]} help
 */
function meaningOf(move, help) {
  const words = move.split(" ");
  const entries = help.map(([form, meaning]) => ({ form: form.split(" "), meaning }));
  const fitting = entries.filter(({ form }) => beginsAlike(form, words));
  const exact = fitting.find(({ form }) => form.length === words.length);
  // A move may leave out the optional words at the end of its form.
  const longer = fitting.find(({ form }) => form.length > words.length);
  return (exact ?? longer)?.meaning ?? "";
}

/**
 * Returns true if a move has the first two words of a form. A word with capitals is a placeholder.
 * @param {string[]} form
 * @param {string[]} words
 */
function beginsAlike(form, words) {
  return form.slice(0, 2).every((word, at) => /[A-Z]/.test(word) || word === words[at]);
}

/**
 * Puts a menu below its thing, or above it if the board has no room there.
 * @param {HTMLElement} menu
 * @param {HTMLElement} root
 * @param {HTMLElement} anchor
 */
function placeMenu(menu, root, anchor) {
  const board = root.getBoundingClientRect();
  const thing = anchor.getBoundingClientRect();
  const middleX = thing.left + thing.width / 2 - board.left;
  const middleY = thing.top + thing.height / 2 - board.top;
  // A link is a slanted line, so its bounding box is much taller than the link itself.
  const distance = anchor.matches(".link") ? LINK_MENU_GAP : thing.height / 2 + MENU_GAP;

  const below = middleY + distance;
  const above = Math.max(0, middleY - distance - menu.offsetHeight);
  const fitsBelow = below + menu.offsetHeight <= board.height;
  const left = clamp(middleX - menu.offsetWidth / 2, 0, board.width - menu.offsetWidth);
  menu.style.left = `${left}px`;
  menu.style.top = `${fitsBelow ? below : above}px`;
}
