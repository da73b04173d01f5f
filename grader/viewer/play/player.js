// A game on a page. Its only state is a script, and the number of its moves that are made.

import { BoardView, drawCaption } from "./board.js";
import { make, scroller } from "./dom.js";
import { commentOf, moveOf, splitTurns } from "./turns.js";
/** @import { Goal } from "./goal.js" */
/** @import { Engine, Played } from "./types.js" */

const FIRST_MOVE = {
  raft: "Select a node, and let it time out. Then select its messages to deliver or lose them.",
  cluster: "Press play to add load, and watch the regions split. Or select a region, a peer or a store.",
  transactions: "Select a client to let it read or write. Its locks and versions appear on the timeline.",
};

/** While a game plays, the milliseconds for a move of each kind of game, for a word of a comment, and for a short comment. */
const PACE = { tour: 750, byItself: 1100, script: 2400, word: 260, glance: 2400 };

export class Player {
  status = scroller("status", "the result of the last move");
  view = new BoardView((move) => this.move(move));
  script = make("textarea", { spellcheck: false, ariaLabel: "script" });
  typed = make("input", { placeholder: "or type a move", ariaLabel: "move", spellcheck: false, autocapitalize: "off" });
  help = make("dl", { tabIndex: 0 });
  slider = make("input", { type: "range", min: 0, ariaLabel: "moves made" });
  tools = {
    play: make("button", { className: "play", title: "follows the script, or lets timers and messages run (p)" }, "▶ play"),
    undo: make("button", { className: "undo", title: "takes back the last move (u)" }, "undo"),
    step: make("button", { className: "step", title: "makes the next move (s)" }, "step"),
    script: make("button", { className: "script", title: "shows the moves as text (/)", ariaExpanded: "false" }, "script"),
    reset: make("button", { className: "reset", title: "returns to the script with which this page began" }, "reset"),
    save: make("button", { title: "downloads the script" }, "save"),
  };
  /** The opening, and each move. Those after `at` are taken back, or still to come. */
  turns = [""];
  at = 0;
  /** @type {Played | null} */
  played = null;
  /** Clicks take turns, so that each one extends the script of the one before. */
  turn = Promise.resolve();
  waiting = 0;
  /** @type {{ byItself: boolean } | null} Is set while the game plays. */
  playing = null;
  /** The name of a saved script. */
  name = "game";
  /** @type {HTMLElement | null} In the tour, the link at its end. A tour shows only its comments. */
  tourEnd = null;
  /** The way back for a reader who has left the tour. */
  detour = make("div", { className: "buttons detour" });

  /**
   * @param {Engine} engine
   * @param {string} script
   * @param {Goal} [goal]
   */
  constructor(engine, script, goal) {
    this.engine = engine;
    this.goal = goal;
    this.original = splitTurns(script);
    const { play, undo, step, script: fold, reset, save } = this.tools;
    const form = make("form", {}, this.typed);
    const help = make("details", {}, make("summary", {}, "all moves"), this.help);
    this.side = make("div", { className: "side", hidden: true }, this.script, form, make("div", { className: "buttons" }, reset, save), help);
    this.root = make("div", { className: "player" }, goal?.root ?? this.detour, this.status,
      make("div", { className: "table" }, this.view.root, this.side),
      make("div", { className: "buttons tools" }, play, undo, step, this.slider, fold));
    this.status.ariaLive = "polite";
    if (goal) goal.restart = () => this.halt(() => this.load(goal.puzzle.opening));
    this.detour.hidden = true;
    this.detour.append("You have taken over.", make("button", { className: "tour" }, "back to the tour"));
    this.detour.onclick = ({ target }) => {
      if (!(target instanceof HTMLButtonElement)) return;
      this.halt(() => {
        const shared = this.original.findIndex((turn, at) => turn !== this.turns[at]);
        this.turns = this.original;
        return this.show(shared < 0 ? this.at : shared - 1).then(() => void this.play());
      });
    };
    form.onsubmit = (event) => {
      event.preventDefault();
      this.move(this.typed.value);
    };
    this.script.oninput = () => this.jump(() => this.load(this.script.value));
    this.slider.oninput = () => this.jump(() => this.show(this.slider.valueAsNumber));
    play.onclick = () => (this.playing ? this.pause() : this.play());
    undo.onclick = () => this.halt(() => this.show(this.at - 1));
    step.onclick = () => this.halt(() => this.advance(true));
    reset.onclick = () => this.halt(() => this.load(script));
    fold.onclick = () => this.unfold(this.side.hidden);
    save.onclick = () => make("a", { download: `${this.name}.play`, href: `data:,${encodeURIComponent(this.text())}` }).click();
    this.root.onkeydown = (event) => this.onKey(event);
    this.turns = this.original;
    this.at = this.turns.length - 1;
    // The caller may still set `at`, and must put the player on the page.
    this.later(() => this.show(this.at));
  }

  /** Returns the moves that are made. The text is empty or ends with a line break. */
  text() {
    return this.turns.slice(0, this.at + 1).join("");
  }

  /** @param {() => Promise<unknown>} work */
  later(work) {
    this.waiting += 1;
    this.root.ariaBusy = "true";
    const fail = (/** @type {Error} */ error) => {
      this.pause();
      this.tell("The script cannot run.", [error.message]);
    };
    return (this.turn = this.turn.then(work).catch(fail).then(() => {
      this.waiting -= 1;
      this.root.ariaBusy = String(this.waiting > 0);
    }));
  }

  /** @param {() => Promise<unknown>} work */
  halt(work) {
    this.pause();
    this.later(work);
  }

  /**
   * Works like `halt`, for input that comes faster than the answers. The waiting call sees the newest.
   * @param {() => Promise<unknown>} work
   */
  jump(work) {
    if (this.waiting < 2) this.halt(work);
  }

  /** @param {string} script */
  load(script) {
    this.turns = splitTurns(script);
    return this.show(Infinity);
  }

  /** @param {string} move */
  move(move) {
    if (this.playing) this.playing.byItself = true;
    this.later(async () => {
      if (await this.branch(move)) this.typed.value = "";
    });
  }

  /**
   * Makes a move in place of those that were still to come. Returns false if it is refused.
   * @param {string} move
   */
  async branch(move) {
    const [turns, at] = [this.turns, this.at];
    this.turns = splitTurns(`${this.text()}${move.trim()}\n`);
    this.at = this.turns.length - 1;
    const played = await this.ask();
    if (played.stop?.cause !== "wrong") return this.draw(played, true);
    [this.turns, this.at] = [turns, at];
    this.pause();
    this.draw(await this.ask(), false);
    this.tell(played.stop.what, played.stop.facts);
    return false;
  }

  /**
   * Makes the next move of the script, or else the one that the game suggests. Returns false if there is none.
   * @param {boolean} byItself
   */
  async advance(byItself) {
    if (this.played?.stop) return false;
    if (this.at < this.turns.length - 1) return this.show(this.at + 1);
    const next = this.played?.board.picture?.next;
    return byItself && typeof next === "string" && this.branch(next);
  }

  /** @param {number} at */
  async show(at) {
    const isNext = at === this.at + 1;
    this.at = Math.max(0, Math.min(at, this.turns.length - 1));
    return this.draw(await this.ask(), isNext);
  }

  ask() {
    // If the engine fails, the move that caused it can still be taken back.
    this.tools.undo.ariaDisabled = String(this.at === 0);
    if (document.activeElement !== this.script) this.script.value = this.text();
    return this.engine(this.text());
  }

  async play() {
    const playing = (this.playing = { byItself: this.at === this.turns.length - 1 });
    const sleep = (/** @type {number} */ time) => new Promise((wake) => setTimeout(wake, time));
    const words = () => commentOf(this.turns[this.at]).match(/\S+/g)?.length ?? 0;
    const reading = () => performance.now() + (words() > 0 ? Math.max(PACE.glance, PACE.word * words()) : 0);
    [this.tools.play.textContent, this.status.ariaLive] = ["‖ pause", this.isOnTour() ? "polite" : "off"];
    await this.turn;
    for (let read = this.isOnTour() ? performance.now() + PACE.glance : 0; this.playing === playing && this.root.isConnected; ) {
      // Time stands still while the reader chooses a move, or has not read the last comment.
      const isReading = commentOf(this.turns[this.at + 1] ?? "") !== "" && performance.now() < read;
      if (isReading || this.view.isInUse() || document.hidden) {
        await sleep(100);
        continue;
      }
      await this.later(async () => this.playing === playing && !(await this.advance(playing.byItself)) && this.pause());
      read = Math.max(read, reading());
      await sleep(this.isOnTour() ? PACE.tour : playing.byItself ? PACE.byItself : PACE.script);
    }
  }

  pause() {
    [this.playing, this.tools.play.textContent, this.status.ariaLive] = [null, "▶ play", "polite"];
  }

  isOnTour() {
    return this.tourEnd !== null && this.original.join("").startsWith(this.turns.join("")) && this.turns.length === this.original.length;
  }

  /** @param {boolean} isOpen */
  unfold(isOpen) {
    [this.side.hidden, this.tools.script.ariaExpanded] = [!isOpen, String(isOpen)];
    this.script.scrollTop = this.script.scrollHeight;
  }

  /**
   * @param {Played} played
   * @param {boolean} isNext
   */
  draw(played, isNext) {
    const { board, stop, verdict, broken } = (this.played = played);
    const [coming, { play, step }] = [this.turns[this.at + 1], this.tools];
    this.goal?.draw(verdict, this.text(), broken.length > 0);
    this.detour.hidden = this.tourEnd === null || this.isOnTour();
    if (this.tourEnd && !this.detour.hidden) this.detour.append(this.tourEnd);
    const comment = (/** @type {string} */ text) => (text ? make("p", { className: "comment" }, text) : "");
    if (this.isOnTour()) {
      const text = this.turns.slice(0, this.at + 1).map(commentOf).findLast(Boolean) ?? "";
      const isLast = !this.turns.slice(this.at + 1).some(commentOf);
      if (isLast || this.status.textContent !== text) this.status.replaceChildren(make("p", { className: "guide" }, text, isLast ? (this.tourEnd ?? "") : ""));
    } else {
      const caption = drawCaption(played);
      const start = coming ? "Press step or play to follow the script, or make a move of your own." : FIRST_MOVE[board.picture?.game ?? "raft"];
      this.status.replaceChildren(comment(commentOf(this.turns[this.at])), ...(caption.length > 0 ? caption : [make("p", {}, start)]));
    }
    this.status.classList.toggle("stopped", this.status.querySelector(".alarm") !== null);
    this.view.canMove = !stop;
    this.view.root.classList.toggle("opening", this.at === 0 && this.isOnTour());
    this.view.extras = this.turns.join("") === "" && !this.goal ? [{ text: "clients t1 t2", label: "transactions" }, { text: "stores 3", label: "a cluster" }] : [];
    this.view.draw(board, isNext);
    this.help.replaceChildren(...board.help.flatMap(([form, meaning]) => [make("dt", {}, make("code", {}, form)), make("dd", {}, meaning)]));
    this.slider.max = String(this.turns.length - 1);
    if (this.waiting < 2) this.slider.value = String(this.at);
    this.slider.ariaValueText = `${this.at} of ${this.slider.max}`;
    play.ariaDisabled = step.ariaDisabled = String(stop !== null || !(coming || board.picture?.next));
    step.title = `makes the next move${coming ? `: ${moveOf(coming)}` : ""} (s)`;
    if (stop && !board.picture) this.unfold(true);
    return true;
  }

  /**
   * Shows a refusal in place of the last result.
   * @param {string} title
   * @param {string[]} lines
   */
  tell(title, lines) {
    this.status.classList.add("stopped");
    this.status.replaceChildren(make("p", {}, make("b", {}, title)), ...lines.map((line) => make("code", {}, line)));
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    const { target, key } = event;
    if (!(target instanceof HTMLButtonElement) || target.closest("dialog") || event.ctrlKey || event.metaKey || event.altKey) return;
    const tool = { u: this.tools.undo, s: this.tools.step, p: this.tools.play }[key];
    if (tool) tool.click();
    else if (key !== "/") return;
    else {
      this.unfold(true);
      this.typed.focus();
    }
    event.preventDefault();
  }
}
