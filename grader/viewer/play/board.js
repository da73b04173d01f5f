// The board: the picture of a game, and the menu of the thing that is selected.

import { drawCluster } from "./cluster.js";
import { make, span } from "./dom.js";
import { drawLogs, drawRequests } from "./logs.js";
import { drawRing } from "./ring.js";
import { drawClients, drawFamilies, drawTimeline } from "./timeline.js";
/** @import { Board, Offer, Choice, Played, Thing } from "./types.js" */

/** @param {Offer} offer */
function moveButton({ text, label }) {
  return make("button", { value: text, title: text }, label);
}

/**
 * Returns the manual's words for a move.
 * @param {string} move
 * @param {Board["help"]} help
 */
function meaningOf(move, help) {
  const words = move.split(" ");
  const forms = help.map(([form, meaning]) => ({ form: form.split(" "), meaning }));
  const fitting = forms.filter(({ form }) => form.slice(0, 2).every((word, at) => /[A-Z]/.test(word) || word === words[at]));
  return (fitting.find(({ form }) => form.length === words.length) ?? fitting.find(({ form }) => form.length > words.length))?.meaning ?? "";
}

/**
 * Says what the last move did, and which promise it has broken.
 * @param {Played} played
 */
export function drawCaption({ steps, board, stop, broken, harm, printed = [] }) {
  const [first, ...rest] = stop?.cause === "wrong" ? [] : (board.picture?.caption ?? []);
  const line = steps.findLast(({ said, text }) => said !== "" && text !== "show")?.line;
  const parts = first ? [make("p", {}, make("b", {}, first), " ", rest.join(" "))] : [];
  const alarm = (/** @type {string} */ title, /** @type {string} */ text) => make("p", { className: "alarm" }, make("b", {}, title), text);
  const rule = broken.find((one) => one.line === line);
  if (harm && harm.line === line) parts.push(alarm("⚠ Harm: ", `${harm.what}.`));
  else if (rule) parts.push(alarm("⚠ ", `${rule.what.replace(/^a|^t/, (letter) => letter.toUpperCase())}.`));
  if (stop) parts.push(alarm(stop.line > 0 ? `⚠ Line ${stop.line}: ` : "⚠ ", stop.what));
  return [...parts, ...[...(stop?.facts ?? []), ...printed].map((fact) => make("code", {}, fact))];
}

export class BoardView {
  root = make("div", { className: "board" });
  /** @type {Board | null} */
  board = null;
  /** @type {HTMLElement | null} */
  menu = null;
  /** The key of the thing that was selected last. */
  selected = "";
  /** @type {Offer[]} Moves that the page adds to those of the game. */
  extras = [];
  canMove = false;
  showsFamilies = false;
  isPressed = false;

  /** @param {(move: string) => void} [onMove] */
  constructor(onMove) {
    this.root.onclick = ({ target }) => {
      if (!(target instanceof Element)) return;
      const button = target.closest("button");
      if (!target.closest(".thing, .menu details")) this.close();
      if (button?.value) onMove?.(button.value);
    };
    this.root.onkeydown = (event) => this.onKey(event);
    this.root.onpointerdown = () => (this.isPressed = true);
    for (const end of ["pointerup", "pointercancel"]) addEventListener(end, () => (this.isPressed = false));
    let size = "";
    new ResizeObserver(() => {
      const old = size;
      size = `${this.root.clientWidth} ${this.root.clientHeight}`;
      if (old !== size && this.drawnSize !== size) this.draw(this.board, false);
    }).observe(this.root);
  }

  /** Returns true while a new picture would take a button from under the reader's finger. */
  isInUse() {
    return this.menu !== null || this.isPressed;
  }

  /**
   * @param {Board | null} board
   * @param {boolean} isNext True if this state follows the last one by one move.
   */
  draw(board, isNext) {
    const [earlier, focused] = [this.board?.picture, this.root.contains(document.activeElement) ? document.activeElement : null];
    const key = focused instanceof HTMLElement ? (focused.dataset.key ?? this.selected) : "";
    const scrolled = this.root.querySelector(".store")?.scrollLeft ?? 0;
    [this.board, this.menu] = [board, null];
    this.drawnSize = `${this.root.clientWidth} ${this.root.clientHeight}`;
    const picture = board?.picture;
    if (!picture) return this.root.replaceChildren();

    /** @type {Thing} */
    const thing = (key, className, choices, ...children) => {
      const made = make("button", { className: `thing ${className}`, title: choices[0].text, ariaExpanded: "false" }, ...children);
      const offered = choices.map((choice) => ({ ...choice, moves: this.canMove ? choice.moves : [] }));
      Object.assign(made.dataset, { key, moves: JSON.stringify(offered.flatMap(({ moves }) => moves.map(({ text }) => text))) });
      made.onclick = () => (made.ariaExpanded === "true" ? this.close() : this.open(made, offered));
      return made;
    };
    const general = make("div", { className: "buttons general" }, ...(this.canMove ? [...picture.moves, ...this.extras].map(moveButton) : []));
    const [main, side] = [make("div", { className: "main" }), make("div", { className: "beside" })];
    this.root.replaceChildren(make("div", { className: `parts ${picture.game}` }, main, side));
    if (picture.game === "raft") {
      const ring = make("div", { className: "ring" });
      if (this.canMove && general.children.length === 0) general.append(span("legend", "Select a node or a link."));
      main.append(ring, general);
      side.append(...drawLogs(picture.nodes, side.clientWidth, picture.requests.length > 0), drawRequests(picture.requests, thing));
      drawRing(ring, picture, thing, isNext && earlier?.game === "raft" ? earlier : null);
    } else if (picture.game === "cluster") {
      main.append(...drawCluster(picture, thing, main.clientWidth));
      side.append(general);
      main.querySelector(".store")?.scrollTo(scrolled, 0);
    } else {
      const turn = general.appendChild(make("button", { className: "turn" }, this.showsFamilies ? "show the timeline" : "show the column families"));
      turn.dataset.key = "turn";
      turn.onclick = () => {
        this.showsFamilies = !this.showsFamilies;
        this.draw(board, false);
      };
      main.append(...(this.showsFamilies ? drawFamilies(board.panels) : drawTimeline(picture)));
      side.append(drawClients(picture.clients, thing), general);
      main.querySelector(".store")?.scrollTo(1e6, 0);
    }
    if (picture.game === "raft") side.querySelector(".clients")?.scrollTo(0, 1e6);
    // The keyboard keeps its place, although its button is gone.
    const buttons = [...this.root.querySelectorAll("button")];
    const like = (/** @type {string} */ start) => buttons.find((button) => button.dataset.key?.startsWith(start));
    if (focused) (buttons.find((button) => button.dataset.key === key) ?? like(key.split(" ")[0]) ?? buttons[0])?.focus({ preventScroll: true });
  }

  /**
   * @param {HTMLButtonElement} anchor
   * @param {Choice[]} choices
   */
  open(anchor, choices) {
    this.close();
    const lines = choices.map(({ text, code, picture, moves }) => {
      const buttons = make("div", { className: "buttons" }, ...moves.map(moveButton));
      return make("div", {}, make("p", {}, text, code ? make("code", {}, code) : ""), picture?.() ?? "", buttons);
    });
    const meanings = new Map(choices[0].moves.map(({ text, label }) => [meaningOf(text, this.board?.help ?? []), label]));
    const words = [...meanings].map(([meaning, label]) => make("p", {}, make("b", {}, `${label}: `), meaning));
    const help = make("details", { hidden: words.length === 0 }, make("summary", {}, "What do these do?"), ...words);
    const menu = this.root.appendChild(make("div", { className: "menu", role: "group", ariaLabel: "moves", tabIndex: -1 }, ...lines, help));
    help.ontoggle = () => this.place(menu, anchor);
    this.place(menu, anchor);
    [this.menu, this.selected, anchor.ariaExpanded] = [menu, anchor.dataset.key ?? "", "true"];
    (menu.querySelector("button") ?? menu).focus({ preventScroll: true });
  }

  /**
   * Puts a menu below its thing, or above it.
   * @param {HTMLElement} menu
   * @param {HTMLElement} anchor
   */
  place(menu, anchor) {
    const [all, own] = [this.root.getBoundingClientRect(), anchor.getBoundingClientRect()];
    const [x, y] = [own.left + own.width / 2 - all.left, own.top + own.height / 2 - all.top];
    const gap = anchor.matches(".link") ? 14 : own.height / 2 + 4;
    const top = y + gap + menu.offsetHeight <= all.height ? y + gap : Math.max(0, y - gap - menu.offsetHeight);
    const left = Math.max(0, Math.min(x - menu.offsetWidth / 2, all.width - menu.offsetWidth));
    Object.assign(menu.style, { left: `${left}px`, top: `${top}px` });
  }

  close() {
    const anchor = this.root.querySelector("[aria-expanded=true]");
    if (anchor instanceof HTMLElement) {
      anchor.ariaExpanded = "false";
      if (this.menu?.contains(document.activeElement)) anchor.focus({ preventScroll: true });
    }
    this.menu?.remove();
    this.menu = null;
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    const buttons = [...(this.menu ?? this.root).querySelectorAll("button")];
    const at = buttons.findIndex((button) => button === event.target);
    const offset = { ArrowLeft: -1, ArrowUp: -1, ArrowRight: 1, ArrowDown: 1 }[event.key];
    if (event.key === "Escape" && this.menu) this.close();
    else if (offset && at >= 0) buttons.at((at + offset) % buttons.length)?.focus();
    else return;
    event.preventDefault();
  }
}
