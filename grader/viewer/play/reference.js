// Runs the reference, which is the course's finished code, compiled to WebAssembly.
//
// There are three modules: for projects 2 and 4, for project 3, and for the questions. Each is in a
// file beside the page, and is loaded at its first use. A book may have been built without them.
// All are gzipped and in base64, because a page from a disk may load scripts, but may not fetch.
// The first module also reads every script, and says whether it needs the second one.
//
// A call passes JSON in both directions through one buffer in the module's memory.
// `grader/live/src/exports.rs` is the other side.

import { inBook, make } from "./dom.js";
import { NoEngine } from "./player.js";
/** @import { Outline, OutlineQuestion, Played, PlayQuestion, Question } from "./types.js" */

/**
 * @typedef {object} Exports
 * @property {WebAssembly.Memory} memory
 * @property {(len: number) => number} live_buffer Resizes the buffer, and returns its address.
 * @property {() => number} live_len Returns the length of the buffer.
 * @property {() => void} live_answer Replaces the question in the buffer with its answer.
 */

/** A module that is compiled at its first call. */
class LazyModule {
  /** @type {Promise<WebAssembly.Module> | null} */
  compiled = null;

  /** @type {Promise<WebAssembly.Instance> | null} Is kept, because it remembers its cluster. */
  instance = null;

  /** @param {() => Promise<string>} load Returns the packed module. */
  constructor(load) {
    this.load = load;
  }

  /**
   * Returns the module's answer. If the code panics, the error has the panic's message.
   * @param {object} question
   */
  async call(question) {
    this.compiled ??= this.load().then(compilePacked);
    this.instance ??= this.compiled.then((module) => WebAssembly.instantiate(module));
    const instance = await this.instance.catch((error) => {
      // The network may be back at the next call.
      this.compiled = null;
      this.instance = null;
      throw error;
    });
    const live = /** @type {Exports} */ (instance.exports);

    writeBuffer(live, JSON.stringify(question));
    try {
      live.live_answer();
    } catch (cause) {
      // A panic may have left the memory in any state, so the next call gets a new instance.
      this.instance = null;
      const failure = readBuffer(live) || `stopped: ${cause}`;
      throw new Error(`The code ${failure}\nUndo the last move to go on.`, { cause });
    }
    return JSON.parse(readBuffer(live));
  }
}

/** @param {string} base64 A gzipped module. */
async function compilePacked(base64) {
  const gzipped = Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
  const unzipped = new Blob([gzipped]).stream().pipeThrough(new DecompressionStream("gzip"));
  const bytes = await new Response(unzipped).arrayBuffer();
  return WebAssembly.compile(bytes);
}

/**
 * Returns the packed module in a file. The file is a script that stores it on its own element.
 * @param {string} src
 * @returns {Promise<string>}
 */
function loadPacked(src) {
  const script = make("script", { src: inBook(src) });
  document.head.append(script);
  return new Promise((resolve, reject) => {
    script.onload = () => resolve(script.dataset.module ?? "");
    // A script does not say why it has failed, but a disk has no connection to lose.
    script.onerror = () => reject(location.protocol === "file:" ? lackOf(src) : lossOf(src));
  });
}

/** @param {string} src */
function lackOf(src) {
  return new NoEngine(
    `This copy of the book lacks ${src}, so it cannot run any code. Use the book of a ` +
      'release, or run "cargo grade book".',
  );
}

/** @param {string} src */
function lossOf(src) {
  return new NoEngine(
    `The code that runs this page (${src}) did not arrive. Check your connection. Then try ` +
      "again, or reload the page.",
  );
}

/**
 * Resizes a module's buffer, and returns its bytes.
 * @param {Exports} live
 * @param {number} length
 */
function resizeBuffer(live, length) {
  // This call may grow the memory, which replaces `memory.buffer`. So it must come first.
  const address = live.live_buffer(length);
  return new Uint8Array(live.memory.buffer, address, length);
}

/**
 * @param {Exports} live
 * @param {string} text
 */
function writeBuffer(live, text) {
  const bytes = new TextEncoder().encode(text);
  resizeBuffer(live, bytes.length).set(bytes);
}

/** @param {Exports} live */
function readBuffer(live) {
  return new TextDecoder().decode(resizeBuffer(live, live.live_len()));
}

export class Reference {
  games = new LazyModule(() => this.load("games.js"));
  regions = new LazyModule(() => this.load("regions.js"));
  questions = new LazyModule(() => this.load("questions.js"));

  /** The number of modules that are on their way. */
  loading = 0;

  /**
   * @param {boolean} hasModules False if the book was built without them.
   * @param {(isLoading: boolean) => void} onLoading Is called when a transfer begins or ends.
   */
  constructor(hasModules, onLoading) {
    this.hasModules = hasModules;
    this.onLoading = onLoading;
  }

  /** @param {string} src */
  async load(src) {
    if (!this.hasModules) throw lackOf(src);
    this.countLoading(1);
    return loadPacked(src).finally(() => this.countLoading(-1));
  }

  /** @param {number} change */
  countLoading(change) {
    this.loading += change;
    this.onLoading(this.loading > 0);
  }

  /**
   * Returns the turns of a script, and its game.
   * @param {string} script
   * @returns {Promise<Outline>}
   */
  outline(script) {
    /** @type {OutlineQuestion} */
    const question = { outline: script };
    return this.games.call(question);
  }

  /**
   * Plays a script. In a puzzle, the code lacks the puzzle's rule unless `with_rule` is set.
   * @param {Partial<PlayQuestion>} question
   * @returns {Promise<Played>}
   */
  async ask(question) {
    // Only the module of a puzzle's own game has its mistake, whatever the reader has typed.
    const outline = await this.outline(question.puzzle?.opening ?? question.request?.script ?? "");
    const module = outline.needs_project_3 ? this.regions : this.games;
    return module.call(question);
  }

  /**
   * Returns one random question of each kind.
   * @param {string[]} stages If this is empty, all stages are asked.
   * @returns {Promise<Question[]>}
   */
  drawQuestions(stages, seed = Math.floor(Math.random() * 2 ** 53)) {
    return this.questions.call({ stages, seed, each: 1 });
  }
}
