// Connects a game with the reference, compiled to WebAssembly. The address says what to play:
// `#tour`, `#example=NAME`, `#puzzle=NAME`, and `script=TEXT` for a game that a reader has shared.
// `#practice=STAGE` asks questions instead.

import { make, wantsMotion } from "./dom.js";
import { Goal, bestStars, drawStars, titleOf } from "./goal.js";
import { Player } from "./player.js";
import { practise } from "./practice.js";
/** @import { Engine, Played, Puzzle, Question } from "./types.js" */

/** @typedef {{ memory: WebAssembly.Memory, live_buffer(len: number): number, live_len(): number, live_answer(): void }} Exports */

/** @type {{ examples: Record<string, string>, tour: string, puzzles: Puzzle[], module: string }} */
const data = JSON.parse(document.getElementById("data")?.textContent ?? "");

/** The lines that need the module of project 3; see `story::Kind`. */
const OF_PROJECT_3 = /^>*[ \t]*(stores[ \t]+\d|stage[ \t]+3a\b)/im;

/** @type {Record<string, Promise<WebAssembly.Module>>} By file. This page has the one of projects 2 and 4. */
const compiled = {};
/** @type {Record<string, Promise<WebAssembly.Instance> | undefined>} An instance remembers its cluster. */
const instances = {};

/** @param {string} base64 */
async function compile(base64) {
  const packed = new Blob([Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0))]);
  return WebAssembly.compile(await new Response(packed.stream().pipeThrough(new DecompressionStream("gzip"))).arrayBuffer());
}

/**
 * @param {string} src
 * @returns {Promise<string>}
 */
function load(src) {
  const script = document.head.appendChild(make("script", { src }));
  return new Promise((resolve, reject) => {
    script.onload = () => resolve(script.dataset.module ?? "");
    script.onerror = () => reject(new Error(`The file ${src} is missing beside this page. Copy the whole book.`));
  });
}

/**
 * @param {{ request?: { script: string }, puzzle?: Puzzle, with_rule?: boolean }} question
 * @returns {Promise<Played>}
 */
function ask(question) {
  return call(OF_PROJECT_3.test(question.puzzle?.opening ?? question.request?.script ?? "") ? "regions.js" : "", question);
}

/**
 * @param {string[]} stages
 * @returns {Promise<Question[]>}
 */
function drawQuestions(stages, seed = Math.floor(Math.random() * 2 ** 53)) {
  return call("questions.js", { stages, seed, each: 1 });
}

/**
 * @param {string} which The file of a module, or nothing for this page's own.
 * @param {object} question
 */
async function call(which, question) {
  compiled[which] ??= which ? load(which).then(compile) : compile(data.module);
  const live = /** @type {Exports} */ ((await (instances[which] ??= compiled[which].then((module) => WebAssembly.instantiate(module)))).exports);
  const buffer = (/** @type {number} */ len) => {
    // This call may replace the memory's buffer.
    const address = live.live_buffer(len);
    return new Uint8Array(live.memory.buffer, address, len);
  };
  const answer = () => new TextDecoder().decode(buffer(live.live_len()));
  const bytes = new TextEncoder().encode(JSON.stringify(question));
  buffer(bytes.length).set(bytes);
  try {
    live.live_answer();
  } catch (cause) {
    // A panic may have left anything behind.
    instances[which] = undefined;
    throw new Error(`The code ${answer() || `stopped: ${cause}`}\nUndo the last move to go on.`, { cause });
  }
  return JSON.parse(answer());
}

/** @param {Record<string, string>} parts */
function hashOf(parts) {
  return `#${new URLSearchParams(parts)}`;
}

/** Returns the address of the first puzzle after this place that has no star yet, or else of the next one. */
function nextPuzzle(after = -1) {
  const later = [...data.puzzles.slice(after + 1), ...data.puzzles.slice(0, Math.max(after, 0))];
  return hashOf({ puzzle: (later.find(({ name }) => bestStars(name) === 0) ?? later[0]).name });
}

function openAddress() {
  const address = new URLSearchParams(location.hash.slice(1));
  drawContents();
  const stages = address.get("practice")?.split(",").filter(Boolean);
  if (stages) return document.querySelector("main")?.replaceChildren(practise(() => drawQuestions(stages)));
  const puzzle = data.puzzles.find(({ name }) => name === address.get("puzzle"));
  const example = Object.entries(data.examples).find(([name]) => name === address.get("example"));
  const script = address.get("script") ?? example?.[1] ?? puzzle?.opening ?? (address.has("tour") ? data.tour : "");
  /** @type {Engine} */
  const engine = (script, withRule = false) => ask({ request: { script }, puzzle, with_rule: withRule });
  const goal = puzzle && new Goal(puzzle, engine, { chapter: `break-it.html#${puzzle.name}`, next: nextPuzzle(data.puzzles.indexOf(puzzle)) });
  const player = new Player(engine, script, goal);
  player.name = puzzle?.name ?? example?.[0] ?? player.name;
  if (address.has("rewind") || address.has("tour")) player.at = 0;
  if (address.has("tour")) player.tourEnd = make("a", { href: hashOf({ puzzle: data.puzzles[0].name }), className: "next first" }, "Try the first puzzle");

  const understood = new Set(["script", "rewind", "tour", puzzle && "puzzle", example && "example"]);
  const strange = [...address].filter(([key]) => !understood.has(key)).map((pair) => pair.join("=").slice(0, 80));
  if (strange.length > 0) player.later(async () => player.tell("This link is damaged, or is for another release of the book.", strange.slice(0, 3)));

  const share = make("button", { className: "share", title: "gives a link to this game" }, "share");
  share.onclick = () => {
    const link = new URL(location.pathname, location.href);
    link.hash = hashOf({ ...(puzzle && { puzzle: puzzle.name }), script: player.text() });
    const field = make("input", { value: link.href, readOnly: true, ariaLabel: "link" });
    const note = link.protocol === "file:" ? " On another computer, replace the part before live.html." : "";
    player.pause();
    player.status.classList.remove("stopped");
    player.status.replaceChildren(make("p", {}, make("b", {}, "Copy this link. It contains the moves."), note), field);
    field.select();
  };
  player.tools.script.after(share);
  document.querySelector("main")?.replaceChildren(player.root);
  if (player.tourEnd && wantsMotion()) player.play();
}

function drawContents() {
  const puzzles = data.puzzles.map(({ name }) => make("a", { href: hashOf({ puzzle: name }) }, drawStars(bestStars(name)), ` ${titleOf(name)}`));
  const examples = Object.keys(data.examples).map((name) => make("a", { href: `${hashOf({ example: name })}&rewind` }, titleOf(name)));
  const first = [make("a", { href: "#tour" }, "The tour"), make("a", { href: "#script=" }, "An empty board"), make("a", { href: "#script=stores+3" }, "A cluster"), make("a", { href: "#practice=" }, "Questions for practice")];
  document.querySelector("nav")?.replaceChildren(make("p", {}, make("b", {}, "Puzzles: "), ...puzzles), make("p", {}, make("b", {}, "Examples: "), ...first, ...examples));
}

// A chapter tells its theme when its frame asks.
if (parent !== window) {
  document.body.classList.add("framed");
  addEventListener("message", (event) => (document.documentElement.dataset.theme = String(event.data)));
  parent.postMessage("theme", "*");
}
addEventListener("hashchange", () => {
  openAddress();
  scrollTo(0, 0);
});
openAddress();

// For the browser's console, and for the test that compares the modules with the programs.
Object.assign(window, { ask, drawQuestions });
