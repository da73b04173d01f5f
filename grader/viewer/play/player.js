// A game on a page: the caption, the board and the controls. Start reading this folder here.
//
// The state of a game is only a script, split into turns, and the number of its moves that are
// made. The page knows no rules, and does not read scripts. An `Engine` splits the script into its
// turns. To show a state, the page sends it the script up to that move, and draws the answer. So
// undo only lowers a number, and a shared game is only a text.
//
// The story of grader/play/src/main.rs follows a click to the real code and back. In this file, the
// click arrives at `move`, `branch` asks the engine, and `draw` shows the answer.
//
// An engine may take seconds, and the reader may click again in the meantime. Each move must extend
// the script of the one before, so every change of the state goes through one queue: `enqueue`.

import { BoardView } from "./board.js";
import { drawCaption } from "./caption.js";
import { Controls } from "./controls.js";
import { clamp, make, scroller, titled } from "./dom.js";
import { NO_TURNS, scriptUpTo } from "./turns.js";
/** @import { Goal } from "./goal.js" */
/** @import { Board, Engine, Passage, Played } from "./types.js" */

/**
 * The time from one press of "play" to the next pause.
 * @typedef {object} Playback
 * @property {boolean} byItself If true, the game goes on with its own moves after the script's end.
 */

/** The advice on a board without moves, for each game. */
const FIRST_MOVE = {
  raft: "Select a node, and let it time out. Then select its messages to deliver or lose them.",
  cluster: "Select Ann, a region, a copy or a store. Or add load, and watch the regions split.",
  transactions:
    "Select a client to let it read or write. Its locks and versions appear on the timeline.",
};

/** An empty script is a game of Raft. These moves choose one of the other games. */
const OTHER_GAMES = [
  { text: "clients t1 t2\ndata x ant\ndata y bee", label: "transactions" },
  { text: "stores 3", label: "a cluster" },
];

/** The times of a playback, in milliseconds. */
const PACE = {
  /** A reader takes in 200 words a minute. */
  word: 300,
  shortestCaption: 1500,
  /** The time of a move that keeps the old caption. */
  quietMove: 500,
  /** How often a playback that waits for the reader checks again. */
  poll: 100,
};

/** @param {number} milliseconds */
function sleep(milliseconds) {
  return new Promise((wake) => setTimeout(wake, milliseconds));
}

/**
 * Returns the milliseconds that a reader needs for a caption.
 * @param {Element} caption
 */
function readingTime(caption) {
  const text = [...caption.children].map((paragraph) => paragraph.textContent).join(" ");
  const words = text.match(/\S+/g) ?? [];
  return Math.max(PACE.shortestCaption, PACE.word * words.length);
}

/**
 * Returns true if the game says that its last move is routine, and nothing has gone wrong in it.
 * @param {Played} played
 */
function isRoutine({ board: { picture }, stop, broken, harm, caption_line }) {
  const hasAlarm = stop !== null || [...broken, harm].some((it) => it?.line === caption_line);
  return picture !== null && "matters" in picture && !picture.matters && !hasAlarm;
}

/**
 * Returns the move that a game would make by itself, or null. Transactions never make one.
 * @param {Board | undefined} board
 */
function suggestedMove(board) {
  const picture = board?.picture;
  return picture && "next" in picture ? picture.next : null;
}

/** An engine throws this if it cannot start. That is not the fault of any move. */
export class NoEngine extends Error {}

export class Player {
  status = scroller("status", "the result of the last move");
  view = new BoardView((move) => this.move(move));
  controls = new Controls();

  /** The file name of a saved script, without its extension. */
  name = "game";

  /** The number of moves that are made in the first picture. By default, all are. */
  beginsAt = Infinity;

  /** @type {string | null} A script that "play" begins again when the reader is at its end. */
  replayed = null;

  /** Is called after each new picture. */
  onDraw = () => {};

  /** The opening, and then each move. Those after `at` are taken back, or still to come. */
  turns = NO_TURNS;

  /** The number of moves that are made, from 0 to `lastTurn()`. */
  at = 0;

  /** @type {Played | null} The answer that is drawn. */
  played = null;

  /** @type {Playback | null} Is set while the game plays. */
  playback = null;

  /** The time before which a playback makes no move, on the clock of `performance.now`. */
  restsUntil = 0;

  /** Resolves when all tasks so far have ended. It never rejects. */
  queue = Promise.resolve();

  /** The number of tasks in the queue, including the running one. */
  pending = 0;

  /**
   * The caller must put `root` on the page at once. Until it yields, it may still set
   * `beginsAt`.
   * @param {Engine} engine
   * @param {string} script
   * @param {Goal} [goal] Makes the game a puzzle.
   */
  constructor(engine, script, goal) {
    this.engine = engine;
    this.goal = goal;
    this.view.isPlain = goal?.isPlain ?? false;

    const table = make("div", { className: "table" }, this.view.root, this.controls.side);
    this.root = make("div", { className: "player" });
    this.root.append(
      goal?.root ?? "",
      goal?.hint.root ?? "",
      this.status,
      table,
      this.controls.row,
    );
    this.root.onkeydown = (event) => this.controls.onKey(event);
    this.status.ariaLive = "polite";

    if (goal) goal.restart = () => this.interrupt(() => this.load(goal.puzzle.opening));
    if (goal) this.controls.removePlay();
    // The engine may have to load first, and the reader can study the task meanwhile.
    goal?.draw(null, script, false);
    if (goal) this.status.append(make("p", {}, goal.instructions));
    this.connectControls(script);
    this.enqueue(() => this.begin(script));
  }

  /** @param {string} originalScript */
  connectControls(originalScript) {
    const { play, undo, step, slider, editor, moveForm, typedMove, reset, save } = this.controls;
    play.onclick = () => (this.playback ? this.pause() : this.play());
    undo.onclick = () => this.interrupt(() => this.goTo(this.at - 1));
    step.onclick = () => this.interrupt(() => this.advance(true));
    reset.onclick = () => this.interrupt(() => this.load(originalScript));
    save.onclick = () => this.download();
    slider.oninput = () => this.followInput(() => this.goTo(slider.valueAsNumber));
    editor.oninput = () => this.followInput(() => this.load(editor.value, true));
    moveForm.onsubmit = (event) => {
      event.preventDefault();
      if (typedMove.value.trim() !== "") this.move(typedMove.value);
    };
  }

  // The queue.

  /**
   * Runs a task after all earlier ones. If it fails, the reader is told, and the queue goes on.
   * @param {() => Promise<unknown>} task
   */
  enqueue(task) {
    this.countPending(1);
    this.queue = this.queue
      .then(task)
      .catch((error) => {
        this.pause();
        if (error instanceof NoEngine) this.showRefusal(error.message, []);
        else this.showRefusal("The script cannot run.", [error.message]);
      })
      .then(() => this.countPending(-1));
    return this.queue;
  }

  /** @param {number} change */
  countPending(change) {
    this.pending += change;
    this.root.ariaBusy = String(this.pending > 0);
  }

  /** Returns true if a task is waiting behind the running one. */
  hasBacklog() {
    return this.pending > 1;
  }

  /**
   * Ends the playback, and enqueues a task.
   * @param {() => Promise<unknown>} task
   */
  interrupt(task) {
    this.pause();
    this.enqueue(task);
  }

  /**
   * Works like `interrupt`, for input that comes faster than the answers. One waiting task is
   * enough, because it reads the newest input when it runs.
   * @param {() => Promise<unknown>} task
   */
  followInput(task) {
    if (!this.hasBacklog()) this.interrupt(task);
  }

  // The script. The asynchronous methods in this group may only run as tasks of the queue.

  lastTurn() {
    return this.turns.length - 1;
  }

  /** Returns the turn after the moves that are made, or undefined at the end of the script. */
  nextTurn() {
    return this.turns.at(this.at + 1);
  }

  /** Returns the moves that are made. The text is empty or ends with a line break. */
  script() {
    return scriptUpTo(this.turns, this.at);
  }

  download() {
    const href = `data:,${encodeURIComponent(this.script())}`;
    make("a", { download: `${this.name}.play`, href }).click();
  }

  /**
   * Makes a move of the reader. A playback goes on after it, with the game's own moves.
   * @param {string} move
   */
  move(move) {
    if (this.playback) this.playback.byItself = true;
    this.enqueue(async () => {
      const isAccepted = await this.branch(move);
      // A refused move stays in its field, so that the reader can correct it.
      if (isAccepted) this.controls.typedMove.value = "";
    });
  }

  /** @param {string} script */
  async splitTurns(script) {
    const outline = await this.engine.outline(script);
    return outline.turns;
  }

  /** @param {string} script The script with which the page begins. */
  async begin(script) {
    this.turns = await this.splitTurns(script);
    this.at = Math.min(this.beginsAt, this.lastTurn());
    await this.goTo(this.at);
  }

  /**
   * Replaces the script, and shows its end.
   * @param {string} script
   * @param {boolean} isOwn True if the reader has written the script.
   */
  async load(script, isOwn = false) {
    this.turns = await this.splitTurns(script);
    await this.goTo(Infinity, isOwn);
  }

  /**
   * Shows the state after a number of moves, or the nearest state that the script has.
   * @param {number} at
   * @param {boolean} isOwn True if these moves are the reader's own, and so can win a star.
   */
  async goTo(at, isOwn = false) {
    const isNext = at === this.at + 1;
    const oldAt = this.at;
    this.at = clamp(at, 0, this.lastTurn());
    try {
      const played = await this.askEngine();
      if (isOwn) this.goal?.reward(this.played?.verdict, played.verdict);
      this.draw(played, isNext);
    } catch (error) {
      // No move can be played, so the script goes back to the board that is drawn.
      if (error instanceof NoEngine && this.played) {
        this.at = oldAt;
        this.controls.showScript(this.script());
        this.drawControls(this.played);
      }
      throw error;
    }
  }

  /**
   * Makes a move in place of those that were still to come. Returns false if it is refused.
   * @param {string} move
   * @param {boolean} isSelfPlay True if the game makes this move while it plays by itself.
   */
  async branch(move, isSelfPlay = false) {
    const oldTurns = this.turns;
    const oldAt = this.at;
    this.turns = await this.splitTurns(`${this.script()}${move.trim()}\n`);
    this.at = this.lastTurn();
    const played = await this.askEngine();
    // Any other stop, such as a broken rule, is a result of the move, so the move stays.
    if (played.stop?.cause !== "wrong") {
      this.goal?.reward(this.played?.verdict, played.verdict);
      this.draw(played, true, isSelfPlay && isRoutine(played));
      return true;
    }

    this.turns = oldTurns;
    this.at = oldAt;
    this.pause();
    this.draw(await this.askEngine(), false);
    this.showRefusal(played.stop.what, played.stop.facts);
    return false;
  }

  /**
   * Makes the next move of the script. Returns false if no move was made.
   * @param {boolean} byItself If true, the move that the game suggests follows the script's end.
   */
  async advance(byItself) {
    if (this.played?.stop) return false;
    if (this.at < this.lastTurn()) {
      await this.goTo(this.at + 1);
      return true;
    }
    const suggested = suggestedMove(this.played?.board);
    if (!byItself || suggested === null) return false;
    return this.branch(suggested, this.playback !== null);
  }

  async askEngine() {
    // These two do not wait for the answer. If the engine fails, the reader can still see the move
    // that caused it, and take it back.
    this.controls.undo.ariaDisabled = String(this.at === 0);
    this.controls.showScript(this.script());
    return this.engine.play(this.script());
  }

  // The playback.

  /** Makes one move after another, until there is none, or until `pause` is called. */
  async play() {
    const beginsAgain = this.canReplay();
    const playback = { byItself: this.at === this.lastTurn() && !beginsAgain };
    this.playback = playback;
    this.controls.showPlaying(true);
    // A screen reader cannot keep up with the captions.
    this.status.ariaLive = "off";
    if (beginsAgain) this.enqueue(() => this.goTo(0));
    await this.queue;
    // The reader has pressed the button, and so is done with this caption.
    this.restsUntil = 0;

    // After a quick pause and play, a newer loop is running, and this one must end.
    while (this.playback === playback && this.root.isConnected) {
      if (this.mustWaitForReader()) await sleep(PACE.poll);
      else await this.enqueue(() => this.playOneMove(playback));
    }
  }

  canReplay() {
    return this.script() === this.replayed;
  }

  pause() {
    this.playback = null;
    this.controls.showPlaying(false);
    this.status.ariaLive = "polite";
  }

  /** Returns true while the reader reads the caption, makes a move, or looks at another tab. */
  mustWaitForReader() {
    const isReading = performance.now() < this.restsUntil;
    return isReading || this.pending > 0 || this.view.isInUse() || document.hidden;
  }

  /** @param {Playback} playback */
  async playOneMove(playback) {
    // The reader may have paused while this task was waiting.
    if (this.playback !== playback) return;
    const hasMoved = await this.advance(playback.byItself);
    if (!hasMoved) this.pause();
  }

  // The drawing.

  /**
   * @param {Played} played
   * @param {boolean} isNext True if this state follows the last one by one move.
   * @param {boolean} keepsCaption
   */
  draw(played, isNext, keepsCaption = false) {
    this.played = played;
    // The board gets the room that the texts leave, so the texts come first.
    this.goal?.draw(played.verdict, this.script(), played.broken.length > 0);
    if (!keepsCaption) this.drawStatus(played);
    const rest = keepsCaption ? PACE.quietMove : readingTime(this.status);
    this.restsUntil = performance.now() + rest;
    this.status.classList.toggle("stopped", this.status.querySelector(".alarm") !== null);
    this.drawBoard(played, isNext);
    this.drawControls(played);
    this.onDraw();
  }

  /**
   * Shows the last move's comment and caption. Without a caption, it says how to begin.
   * @param {Played} played
   */
  drawStatus(played) {
    const paragraphs = drawCaption(played);
    if (paragraphs.length === 0) paragraphs.push(make("p", {}, this.firstAdvice(played)));
    const { comment } = this.turns[this.at];
    if (comment) paragraphs.unshift(make("p", { className: "comment" }, comment));
    this.status.replaceChildren(...paragraphs);
  }

  /** @param {Played} played */
  firstAdvice({ board }) {
    if (!this.nextTurn())
      return this.goal?.instructions ?? FIRST_MOVE[board.picture?.game ?? "raft"];
    return "Press step to follow the script, or make a move of your own.";
  }

  /**
   * @param {Played} played
   * @param {boolean} isNext
   */
  drawBoard({ board, stop, meanings }, isNext) {
    const canChooseGame = scriptUpTo(this.turns) === "" && !this.goal;
    this.view.extras = canChooseGame ? OTHER_GAMES : [];
    this.view.canMove = !stop;
    this.view.meanings = meanings;
    this.view.draw(board, isNext);
  }

  /** @param {Played} played */
  drawControls({ board, stop }) {
    this.controls.showHelp(board.help);

    const { slider, undo } = this.controls;
    undo.ariaDisabled = String(this.at === 0);
    slider.max = String(this.lastTurn());
    // The reader may have dragged the slider further, and the waiting task will read it.
    if (!this.hasBacklog()) slider.value = String(this.at);
    slider.ariaValueText = `${this.at} of ${slider.max}`;

    const hasNextMove = Boolean(this.nextTurn() || suggestedMove(board));
    this.controls.showNextMove(stop === null && hasNextMove, this.nextTurn());
    if (this.canReplay()) this.controls.play.ariaDisabled = "false";
    // Without a picture, the reader can only go on by editing the script.
    if (stop && !board.picture) this.controls.showSide(true);
  }

  /**
   * Shows a refusal in place of the last result.
   * @param {string} title
   * @param {string[]} lines
   */
  showRefusal(title, lines) {
    this.status.classList.add("stopped");
    this.status.replaceChildren(titled(title), ...lines.map((line) => make("code", {}, line)));
  }
}
