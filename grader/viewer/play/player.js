// A game on a page. Its only state is the script, and the lines that `undo` has taken from its end.

import { drawBoard, make } from "./board.js";

/** @typedef {import("./board.js").Played} Played */

const FIRST_MOVE = "Click timeout at a node, and then deliver or drop its messages.";
const TRANSACTIONS = "clients t1 t2\n";

export class Player {
  status = make("div", { className: "status", role: "status" });
  board = make("div", { className: "board" });
  script = make("textarea", { rows: 12, spellcheck: false, ariaLabel: "script" });
  typed = make("input", { placeholder: "or type a move", ariaLabel: "move", spellcheck: false, autocapitalize: "off" });
  help = make("dl", {});
  coming = make("code", { className: "hint" });
  tools = {
    undo: make("button", { title: "takes back the last move (u)" }, "undo"),
    step: make("button", { title: "makes the next move that was taken back (s)" }, "step"),
    rewind: make("button", { title: "takes back all moves" }, "rewind"),
    reset: make("button", { title: "returns to the script with which this page began" }, "reset"),
    save: make("button", { title: "downloads the script" }, "save"),
  };
  /** @type {string[]} Each move that was taken back, with its comments. The next one is last. */
  ahead = [];
  /** Clicks take turns, so that each one extends the script of the one before. */
  turn = Promise.resolve();
  waiting = 0;
  /** The name of a saved script. */
  name = "game";

  /**
   * @param {(script: string) => Promise<Played>} engine
   * @param {string} script
   */
  constructor(engine, script) {
    this.engine = engine;
    const tools = make("div", { className: "buttons tools" }, ...Object.values(this.tools), this.coming);
    const form = make("form", {}, this.typed);
    const help = make("details", {}, make("summary", {}, "all moves"), this.help);
    this.root = make("div", { className: "player" },
      make("div", { className: "game" }, tools, this.status, this.board),
      make("div", { className: "side" }, make("h2", {}, "script (you can edit it)"), this.script, form, help));
    form.onsubmit = (event) => {
      event.preventDefault();
      this.move(this.typed.value);
    };
    this.board.onclick = ({ target }) => target instanceof HTMLButtonElement && this.move(target.value);
    this.script.oninput = () => this.waiting < 2 && this.later(() => this.replay());
    this.tools.undo.onclick = () => this.later(() => this.takeBack(1));
    this.tools.rewind.onclick = () => this.later(() => this.takeBack(Infinity));
    this.tools.step.onclick = () => this.later(() => this.load(this.text() + (this.ahead.pop() ?? "")));
    this.tools.reset.onclick = () => this.later(() => {
      this.ahead = [];
      return this.load(script);
    });
    this.tools.save.onclick = () => make("a", { download: `${this.name}.play`, href: `data:,${encodeURIComponent(this.text())}` }).click();
    this.root.onkeydown = (event) => this.onKey(event);
    this.later(() => this.load(script));
  }

  /** Returns the script, which is empty or ends with a line break. */
  text() {
    return this.script.value.replace(/([^\n])$/, "$1\n");
  }

  /** @param {() => Promise<unknown>} work */
  later(work) {
    this.waiting += 1;
    this.root.ariaBusy = "true";
    this.turn = this.turn.then(work).catch((error) => this.tell(true, "The script cannot run.", [error.message])).then(() => {
      this.waiting -= 1;
      this.coming.textContent = this.ahead.at(-1)?.match(/^[^#\n]*[^#\s]/m)?.[0].replace(/^/, "next: ") ?? "";
      this.root.ariaBusy = String(this.waiting > 0);
    });
  }

  /** @param {string} move */
  move(move) {
    this.later(async () => {
      const before = this.text();
      const { stop } = await this.load(`${before}${move.trim()}\n`);
      if (stop?.cause === "wrong") {
        await this.load(before);
        this.tell(true, stop.what, stop.facts);
      } else {
        this.ahead = [];
        this.tools.step.disabled = true;
        this.typed.value = "";
      }
    });
  }

  /** @param {number} count */
  takeBack(count) {
    const moves = [""];
    for (const line of this.text().match(/[^\n]*\n/g) ?? []) {
      moves[moves.length - 1] += line;
      if (/^\s*[^#\s]/.test(line)) moves.push("");
    }
    const closing = moves.pop();
    if (moves.length > 0) moves[moves.length - 1] += closing;
    // Without its first line, a game of transactions would become one of Raft.
    const kept = moves.length > 1 && /^\s*clients\s/im.test(moves[0]) ? 1 : 0;
    this.ahead.push(...moves.splice(Math.max(kept, moves.length - count)).reverse());
    return this.load(moves.join(""));
  }

  /** @param {string} script */
  load(script) {
    this.script.value = script;
    this.script.scrollTop = this.script.scrollHeight;
    return this.replay();
  }

  async replay() {
    // If the engine fails, the move that caused it can still be taken back.
    this.tools.undo.disabled = false;
    const played = await this.engine(this.text());
    this.draw(played);
    return played;
  }

  /** @param {Played} played */
  draw({ steps, board, stop, printed = [], verdict }) {
    const focused = this.root.querySelector("button:focus");
    const place = this.buttons().findIndex((button) => button === focused);
    this.board.replaceChildren(...drawBoard(board));
    if (stop) for (const button of this.board.querySelectorAll("button")) button.disabled = true;
    if (this.text() === "" && !verdict) this.board.querySelector(".general")?.append(make("button", { value: TRANSACTIONS }, "transactions instead"));
    this.help.replaceChildren(...board.help.flatMap(([form, meaning]) => [make("dt", {}, make("code", {}, form)), make("dd", {}, meaning)]));
    this.tools.undo.disabled = this.tools.rewind.disabled = this.text() === "";
    this.tools.step.disabled = this.ahead.length === 0;
    // The keyboard keeps its place, although its button is gone.
    if (focused && !(focused.isConnected && focused.matches(":enabled"))) {
      const buttons = this.buttons();
      buttons[Math.min(Math.max(place, 0), buttons.length - 1)].focus({ preventScroll: true });
    }
    const last = steps.at(-1);
    if (stop) this.tell(true, `${stop.line > 0 ? `line ${stop.line}: ` : ""}${stop.what}`, [...stop.facts, ...printed]);
    else if (last) this.tell(false, last.text, [last.comments.join(" "), last.text === "show" ? "" : last.said, ...printed]);
    else this.tell(false, this.ahead.length > 0 ? "Click step to follow the script, or make a move of your own." : FIRST_MOVE, []);
    if (stop && verdict) this.status.append(make("p", { className: verdict.won ? "won" : "" }, verdict.text));
  }

  /** Returns the buttons that can be pressed: those of the board, or else the tools. */
  buttons() {
    const enabled = (/** @type {Iterable<HTMLButtonElement>} */ all) => [...all].filter((button) => !button.disabled);
    const moves = enabled(this.board.querySelectorAll("button"));
    return moves.length > 0 ? moves : enabled(Object.values(this.tools));
  }

  /**
   * @param {boolean} hasStopped
   * @param {string} title
   * @param {string[]} lines
   */
  tell(hasStopped, title, lines) {
    this.status.classList.toggle("stopped", hasStopped);
    this.status.replaceChildren(make("b", {}, title), ...lines.map((line) => make("code", {}, line)));
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    const { target, key } = event;
    if (!(target instanceof HTMLButtonElement) || event.ctrlKey || event.metaKey || event.altKey) return;
    const rows = [...this.root.querySelectorAll(".buttons:has(:enabled)")];
    const row = rows.findIndex((one) => one.contains(target));
    const next = {
      ArrowLeft: target.previousElementSibling,
      ArrowRight: target.nextElementSibling,
      ArrowUp: rows[row - 1]?.querySelector(":enabled"),
      ArrowDown: rows[row + 1]?.querySelector(":enabled"),
      "/": this.typed,
    }[key];
    if (next instanceof HTMLElement) next.focus();
    else if (key === "u") this.tools.undo.click();
    else if (key === "s") this.tools.step.click();
    else return;
    event.preventDefault();
  }
}
