// A tour: a board, one thought below it, and the buttons Back and Next.
//
// A tour is for a reader who knows nothing yet. So it never moves by itself, it offers no other
// moves, and its board hides each part until a step has introduced it. The steps are in
// `docs/tours`. Their pictures were recorded from the real code, and are part of the page, so no
// step waits for anything. After the last step, the reader can go on to the first puzzle, to the
// next tour or to the free game.
//
// The address `#tour=NAME&step=NUMBER` always names the step that is shown. A turn replaces the
// address, so the browser's button "back" leaves the tour at once.

import { BoardView } from "./board.js";
import { colourWords } from "./colours.js";
import { clamp, inBook, make, span } from "./dom.js";
import { clientsOf } from "./person.js";
/** @import { BookData, Tour } from "./types.js" */

/** The keys that turn to another step, and how far. */
const TOUR_KEYS = new Map([
  ["ArrowLeft", -1],
  ["ArrowRight", 1],
]);

/** The labels of the buttons, the links and the dots. front.html has them, too, for translation. */
export const TOUR_WORDS = {
  back: "Back",
  next: "Next",
  step: "step {at} of {count}",
  puzzle: "First puzzle",
  tour: "Next tour",
  game: "Play freely",
};

export class TourView {
  view = new BoardView();
  guide = make("p", { className: "guide", ariaLive: "polite" });
  back = make("button", { className: "back" });
  next = make("button", { className: "next" });
  dots = make("span", { className: "dots", role: "group" });

  /** The step that is shown, from 0. */
  at = 0;

  /** Is called after each turn to another step. */
  onTurn = () => {};

  /**
   * Shows the step that an address names. A wrong name gives the first tour, and a wrong number
   * the nearest step.
   * @param {Pick<BookData, "tours" | "stills">} book
   * @param {URLSearchParams} address
   * @param {typeof TOUR_WORDS} words
   */
  constructor({ tours, stills }, address, words = TOUR_WORDS) {
    this.tour = tours.find(({ name }) => name === address.get("tour")) ?? tours[0];
    this.steps = this.tour.steps;
    this.pictures = stills[`tour-${this.tour.name}`]?.pictures ?? {};
    this.words = words;
    this.back.textContent = words.back;
    this.next.textContent = words.next;
    this.exits = drawExits(this.tour, tours.at(tours.indexOf(this.tour) + 1), words);
    this.dots.append(...this.steps.map((_, at) => this.drawDot(at)));
    // The sentence says all that matters, so the board needs neither clicks nor a screen reader.
    this.view.root.inert = true;
    this.view.root.lang = "en";

    const row = make("div", { className: "turns" }, this.back, this.next, this.exits, this.dots);
    this.root = make("section", { className: "guided", ariaLabel: this.tour.title });
    this.root.append(this.view.root, this.guide, row);
    this.back.onclick = () => this.goTo(this.at - 1);
    this.next.onclick = () => this.goTo(this.at + 1);
    // The exits take the place of Next, so the second click of a double click would leave.
    this.exits.onclick = (click) => click.detail <= 1;
    const number = Number.parseInt(address.get("step") ?? "") || 1;
    this.at = clamp(number - 1, 0, this.steps.length - 1);
  }

  /**
   * Puts the tour into a box, and gives it the arrow keys of the whole page.
   * @param {Element | null} box
   */
  showIn(box) {
    box?.replaceChildren(this.root);
    document.onkeydown = (event) => this.onKey(event);
    this.draw(false);
  }

  /** Returns the anchor of the step that is shown. */
  anchor() {
    return `#${new URLSearchParams({ tour: this.tour.name, step: String(this.at + 1) })}`;
  }

  /** @param {KeyboardEvent} event */
  onKey({ key, altKey, ctrlKey, metaKey, shiftKey }) {
    const distance = TOUR_KEYS.get(key);
    const isForBrowser = altKey || ctrlKey || metaKey || shiftKey;
    if (distance && !isForBrowser && this.root.isConnected) this.goTo(this.at + distance);
  }

  /** @param {number} at */
  goTo(at) {
    if (at === this.at || !this.steps[at]) return;
    const earlier = this.steps[this.at].script;
    const { script } = this.steps[at];
    const hasMoved = at === this.at + 1 && script !== earlier && script.startsWith(earlier);
    this.at = at;
    this.draw(hasMoved);
    this.onTurn();
    history.replaceState(null, "", this.anchor());
  }

  /** @param {boolean} hasMoved True if the step continues the game of the one that was shown. */
  draw(hasMoved) {
    const { say, parts, script } = this.steps[this.at];
    const board = { panels: [], moves: [], help: [], picture: this.pictures[script] ?? null };
    // The board gets the room that the text and the buttons leave, so they come first.
    this.guide.replaceChildren(...drawThought(say, clientsOf(board)));
    this.drawButtons();
    this.view.parts = new Set(parts);
    this.view.draw(board, hasMoved);
  }

  drawButtons() {
    const isLast = this.at === this.steps.length - 1;
    const leaving = isLast ? this.next : this.exits;
    const losesFocus = leaving.contains(document.activeElement);
    this.back.ariaDisabled = String(this.at === 0);
    this.next.hidden = isLast;
    this.exits.hidden = !isLast;
    if (losesFocus) (isLast ? this.exits.querySelector("a") : this.next)?.focus();

    this.dots.ariaLabel = this.describeStep(this.at);
    [...this.dots.children].forEach((dot, at) => dot.classList.toggle("seen", at <= this.at));
  }

  /** @param {number} at */
  drawDot(at) {
    // A keyboard has the arrows, and need not pass through all dots.
    const dot = make("button", { title: this.describeStep(at), tabIndex: -1 });
    dot.onclick = () => this.goTo(at);
    return dot;
  }

  /** @param {number} at */
  describeStep(at) {
    const count = String(this.steps.length);
    return this.words.step.replace("{at}", String(at + 1)).replace("{count}", count);
  }
}

/**
 * Draws the links that replace Next at the last step. The free game begins with the last board.
 * @param {Tour} tour
 * @param {Tour | undefined} nextTour
 * @param {typeof TOUR_WORDS} words
 */
function drawExits(tour, nextTour, words) {
  const puzzle = new URLSearchParams({ puzzle: tour.puzzle });
  const game = new URLSearchParams({ script: tour.steps.at(-1)?.script ?? "" });
  // The games are only in English, so they must know where the reader has come from.
  if (document.documentElement.lang === "zh-CN") {
    for (const address of [puzzle, game]) address.set("lang", "zh");
  }
  return span(
    "exits",
    make("a", { href: inBook(`live.html#${puzzle}`), className: "first" }, words.puzzle),
    nextTour ? make("a", { href: `#tour=${nextTour.name}`, className: "sequel" }, words.tour) : "",
    make("a", { href: inBook(`live.html#${game}`), className: "free" }, words.game),
  );
}

/**
 * Draws the text of a step. Its new word stands between two stars.
 * @param {string} text
 * @param {string[]} clients
 */
function drawThought(text, clients) {
  return text.split("*").flatMap((piece, at) => {
    const words = colourWords(piece, clients);
    const isNewWord = at % 2 === 1;
    return isNewWord ? [make("dfn", {}, ...words)] : words;
  });
}
