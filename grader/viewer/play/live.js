// The page live.html of the book, which plays the games on the reference, without a server.
//
// The address says what to show:
//
//   #tour=NAME         a tour; without a name, the first one; it may be followed by `&step=NUMBER`
//   #example=NAME      a script of docs/scripts, at its end; with `&rewind`, at its start
//   #still=NAME        the same script, at the move of its still
//   #puzzle=NAME       a puzzle; with `&lang=zh`, its links lead back to the Chinese front page
//   #script=TEXT       a game that a reader has shared; it may follow `puzzle=NAME&`
//   #practice=STAGES   questions about these stages, which commas separate
//
// The page stands alone, or in a frame that chapter.js has put into a chapter. Each new address
// gets a new player. The only further state is the reader's moves, which survive a reload.

import { make, titled } from "./dom.js";
import { Goal, bestStars, drawStars, titleOf } from "./goal.js";
import { Player } from "./player.js";
import { Practice } from "./practice.js";
import { Reference } from "./reference.js";
import { withStills } from "./stills.js";
import { followBookTheme } from "./theme.js";
import { TourView } from "./tour.js";
import { scriptUpTo } from "./turns.js";
/** @import { BookData, Engine, Puzzle } from "./types.js" */

/**
 * `grader/play/src/book/player.rs` puts this into the page.
 * @type {BookData}
 */
const data = JSON.parse(document.getElementById("data")?.textContent ?? "");

const reference = new Reference(data.has_modules, showLoading);

/** A damaged link may be huge, so its report quotes only a few parts, and only their beginnings. */
const QUOTED_PARTS = 3;
const QUOTED_LETTERS = 80;

/**
 * Tells the reader of a game that it waits for a module. The practice says that itself.
 * @param {boolean} isLoading
 */
function showLoading(isLoading) {
  const note = document.querySelector(".loading");
  note?.replaceChildren(isLoading ? "Loading the code that runs this game, about 1 MB…" : "");
}

/** @param {string} title */
function setTitle(title) {
  document.title = `${title} - TinyKV in Rust`;
}

/** @param {Record<string, string>} parts */
function hashOf(parts) {
  return `#${new URLSearchParams(parts)}`;
}

/** Replaces the page's content with whatever its address names. */
function openAddress() {
  const address = new URLSearchParams(location.hash.slice(1));
  drawContents();
  document.querySelector("h1 a")?.setAttribute("href", pageInLanguage("index.html"));
  document.querySelector("header > a")?.setAttribute("href", pageInLanguage("overview.html"));
  const stages = address.get("practice");
  if (stages !== null) openPractice(stages.split(",").filter(Boolean));
  else if (address.has("tour")) openTour(address);
  else openGame(address);
}

function isFromChinese() {
  return new URLSearchParams(location.hash.slice(1)).get("lang") === "zh";
}

/** @param {string} page A page that has a Chinese twin. */
function pageInLanguage(page) {
  return isFromChinese() ? `zh/${page}` : page;
}

/**
 * Returns the address of another game, which remembers where the reader has come from.
 * @param {Record<string, string>} parts
 */
function linkTo(parts) {
  return hashOf(isFromChinese() ? { ...parts, lang: "zh" } : parts);
}

/** @param {string} name Only the front page has the Chinese tours. */
function linkToTour(name) {
  return (isFromChinese() ? pageInLanguage("index.html") : "") + hashOf({ tour: name });
}

/** @param {URLSearchParams} address */
function openTour(address) {
  const view = new TourView(data, address);
  setTitle(view.tour.title);
  view.showIn(document.querySelector("main"));
}

/** @param {string[]} stages */
function openPractice(stages) {
  setTitle("Questions for practice");
  const practice = new Practice(() => reference.drawQuestions(stages));
  document.querySelector("main")?.replaceChildren(practice.root);
}

/** @param {URLSearchParams} address */
function openGame(address) {
  const puzzle = data.puzzles.find(({ name }) => name === address.get("puzzle"));
  const example = findExample(address.get("example") ?? address.get("still"));
  const script = address.get("script") ?? example?.script ?? puzzle?.opening ?? "";

  const player = createPlayer(script, puzzle);
  player.name = puzzle?.name ?? example?.name ?? player.name;
  setTitle(titleOf(player.name));
  // A shared solution must not give away its end before the reader has seen the goal.
  const isSharedSolution = puzzle !== undefined && address.has("script");
  if (address.has("rewind") || isSharedSolution) player.beginsAt = 0;
  else if (!example) keepMoves(player);
  if (example && address.has("still")) {
    player.beginsAt = data.stills[example.name]?.at ?? Infinity;
    player.replayed = scriptUpTo(data.outlines[example.name].turns);
  }

  const knownKeys = ["script", "rewind", "lang"];
  // A book without puzzles has no modules either, and the player says that.
  if (puzzle || data.puzzles.length === 0) knownKeys.push("puzzle");
  if (example) knownKeys.push("example", "still");
  reportUnknownParts(player, address, knownKeys);

  const share = make("button", { className: "share", title: "gives a link to this game" }, "share");
  share.onclick = () => showLink(player, puzzle);
  player.controls.fold.after(share);

  document.querySelector("main")?.replaceChildren(player.root);
}

/**
 * Lets a game go on after a reload, and after the browser's button "back".
 * @param {Player} player
 */
function keepMoves(player) {
  const kept = keptScript();
  if (typeof kept === "string") player.enqueue(() => player.load(kept));
  player.onDraw = () => {
    // A late answer of an earlier game must not go into the entry of the next one.
    if (player.root.isConnected) keepScript(player.script());
  };
}

/** A chapter makes a new frame after a reload. So a frame uses the tab's storage, not its history. */
function keptScript() {
  try {
    return parent === window ? history.state?.script : sessionStorage.getItem(location.hash);
  } catch {
    // The browser refuses access to its storage.
    return null;
  }
}

/** @param {string} script */
function keepScript(script) {
  try {
    if (parent === window) history.replaceState({ script }, "");
    else sessionStorage.setItem(location.hash, script);
  } catch {
    // Safari refuses more than a hundred changes of the history in 30 seconds.
  }
}

/** @param {string | null} name */
function findExample(name) {
  // Every object also has inherited properties, such as "constructor".
  if (name === null || !Object.hasOwn(data.examples, name)) return undefined;
  return { name, script: data.examples[name] };
}

/**
 * @param {Puzzle | undefined} puzzle
 * @returns {Engine}
 */
function createEngine(puzzle) {
  /** @type {Engine} */
  const engine = {
    outline: (script) => reference.outline(script),
    play: (script, withRule = false) =>
      reference.ask({ request: { script }, puzzle, with_rule: withRule }),
  };
  // The stills show the code with all of its rules.
  return puzzle ? engine : withStills(engine, data);
}

/**
 * @param {string} script
 * @param {Puzzle | undefined} puzzle
 */
function createPlayer(script, puzzle) {
  const engine = createEngine(puzzle);
  if (!puzzle) return new Player(engine, script);

  const links = {
    chapter: `break-it.html#${puzzle.name}`,
    next: linkTo({ puzzle: puzzleAfter(puzzle).name }),
    tour: linkToTourAfter(puzzle),
  };
  const goal = new Goal(puzzle, engine, links);
  goal.onReward = drawContents;
  return new Player(engine, script, goal);
}

/**
 * Returns the address of the next tour, if another one has led to this puzzle. A chapter's frame is
 * no place for a tour.
 * @param {Puzzle} puzzle
 */
function linkToTourAfter(puzzle) {
  const at = data.tours.findIndex((tour) => tour.puzzle === puzzle.name);
  const next = at >= 0 && parent === window ? data.tours.at(at + 1) : undefined;
  return next && linkToTour(next.name);
}

/**
 * Returns the next puzzle without a star, or simply the next one. The first follows the last.
 * @param {Puzzle} puzzle
 */
function puzzleAfter(puzzle) {
  const at = data.puzzles.indexOf(puzzle);
  const others = [...data.puzzles.slice(at + 1), ...data.puzzles.slice(0, at)];
  return others.find(({ name }) => bestStars(name) === 0) ?? others[0];
}

/**
 * Tells the reader if a part of the address was ignored.
 * @param {Player} player
 * @param {URLSearchParams} address
 * @param {string[]} knownKeys
 */
function reportUnknownParts(player, address, knownKeys) {
  const unknown = [...address].filter(([key]) => !knownKeys.includes(key));
  if (unknown.length === 0) return;
  const quotes = unknown
    .slice(0, QUOTED_PARTS)
    .map(([key, value]) => `${key}=${value}`.slice(0, QUOTED_LETTERS));
  const title = "This link is damaged, or is for another release of the book.";
  // The report waits for the first picture, whose caption would otherwise replace it.
  player.enqueue(async () => player.showRefusal(title, quotes));
}

/**
 * Shows a link to the moves that are made, selected and ready to be copied.
 * @param {Player} player
 * @param {Puzzle | undefined} puzzle
 */
function showLink(player, puzzle) {
  const script = player.script();
  const link = new URL(location.pathname, location.href);
  link.hash = puzzle ? hashOf({ puzzle: puzzle.name, script }) : hashOf({ script });

  const advice = titled("Copy this link. It contains the moves.");
  if (link.protocol === "file:") {
    advice.append(" On another computer, replace the part before live.html.");
  }
  const field = make("input", { value: link.href, readOnly: true, ariaLabel: "link" });
  // The next move's caption would replace the link.
  player.pause();
  player.status.classList.remove("stopped");
  player.status.replaceChildren(advice, field);
  field.select();
}

/** Draws the links below the game, with the stars that the reader has won so far. */
function drawContents() {
  const puzzles = data.puzzles.map(({ name }) => {
    const href = linkTo({ puzzle: name });
    return make("a", { href }, drawStars(bestStars(name)), ` ${titleOf(name)}`);
  });
  const starts = [
    ...data.tours.map(({ name, title }) => make("a", { href: linkToTour(name) }, title)),
    make("a", { href: linkTo({ script: "" }) }, "An empty board"),
    make("a", { href: linkTo({ script: "stores 3" }) }, "A cluster"),
    make("a", { href: linkTo({ practice: "" }) }, "Questions for practice"),
  ];
  const examples = Object.keys(data.examples).map((name) => {
    const href = `${linkTo({ example: name })}&rewind`;
    return make("a", { href }, titleOf(name));
  });
  const lists = [titled("Puzzles: ", ...puzzles), titled("Examples: ", ...starts, ...examples)];
  document.querySelector("nav")?.replaceChildren(...lists);
}

/** Fits the page into a chapter's frame, and asks the chapter for its theme. */
function joinChapter() {
  document.body.classList.add("framed");
  addEventListener("message", (event) => {
    document.documentElement.dataset.theme = String(event.data);
  });
  parent.postMessage("theme", "*");
  // The text around this frame is about this puzzle, so the chapter opens the next one elsewhere.
  addEventListener("click", (event) => {
    const link = event.target instanceof Element && event.target.closest(".goal a.next");
    if (!(link instanceof HTMLAnchorElement)) return;
    event.preventDefault();
    parent.postMessage({ puzzle: new URLSearchParams(link.hash.slice(1)).get("puzzle") }, "*");
  });
}

if (parent === window) followBookTheme();
else joinChapter();
addEventListener("hashchange", () => {
  openAddress();
  scrollTo(0, 0);
});
openAddress();

// For the browser's console, and for the test that compares the modules with the programs.
Object.assign(window, {
  ask: reference.ask.bind(reference),
  drawQuestions: reference.drawQuestions.bind(reference),
});
