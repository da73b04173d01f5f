// Brings the games into a chapter of the book. The book's build appends this script to each page.
//
// A chapter is plain Markdown, which must also read well without the games. So this script looks
// for what the text already has, and adds buttons there: the command that plays an example, the
// command that starts a puzzle, and the box for practice. The overview also gets the tour.
//
// A button opens live.html in a frame, where the player's styles and keys do not meet those of the
// book. Apart from the tour, no game is loaded before the reader asks for it.

/** @typedef {{ label: string, address: string }} Game The address follows `live.html#`. */

const EXAMPLE_COMMAND = /^\$ cargo grade play docs\/scripts\/([\w-]+)\.play\n/;
const PUZZLE_COMMAND = /^cargo grade play --puzzle ([\w-]+)\s*$/;

/** The classes with which mdBook marks its dark themes. */
const DARK_THEMES = ".coal, .navy, .ayu";

/** @type {HTMLIFrameElement[]} */
const gameFrames = [];

/** @param {Element} block A block of code. */
function offerGames(block) {
  const text = block.querySelector("code")?.textContent ?? "";
  const example = text.match(EXAMPLE_COMMAND)?.[1];
  if (example) {
    const fromStart = { label: "Step through it", address: `example=${example}&rewind` };
    const fromEnd = { label: "Change it", address: `example=${example}` };
    block.before(drawButtons([fromStart, fromEnd]));
  }
  const puzzle = text.match(PUZZLE_COMMAND)?.[1];
  if (puzzle) {
    const label = `Play this puzzle ${starsOf(puzzle)}`;
    block.before(drawButtons([{ label, address: `puzzle=${puzzle}` }]));
  }
}

/** @param {Element} block An element that names its stages in `data-practice`. */
function offerPractice(block) {
  const address = `practice=${block.getAttribute("data-practice")}`;
  block.after(drawButtons([{ label: "Ask me a question", address }]));
}

/** The text does not wait for the tour. Until it loads, its box has a picture of equal height. */
function startTour() {
  const box = document.querySelector("main .tour");
  if (!box) return;
  box.classList.add("live");
  addEventListener("load", () => embed(box, "tour"));
}

/**
 * Returns the best result that goal.js has stored for a puzzle, or "" if there is none.
 * @param {string} puzzle
 */
function starsOf(puzzle) {
  try {
    const count = Number(localStorage.getItem(`tinykv-stars-${puzzle}`));
    return ["", "★☆", "★★"][count] ?? "";
  } catch {
    // The browser refuses access to its storage.
    return "";
  }
}

/**
 * Returns a box with a button for each game. The chosen game replaces the buttons.
 * @param {Game[]} games
 */
function drawButtons(games) {
  const box = document.createElement("p");
  box.className = "live";
  for (const { label, address } of games) {
    const button = document.createElement("button");
    button.textContent = label;
    button.onclick = () => {
      const frame = embed(box, address);
      frame.scrollIntoView({ block: "end" });
      frame.focus();
    };
    box.append(button);
  }
  return box;
}

/**
 * Replaces the content of a box with a game, and returns the game's frame.
 * @param {Element} box
 * @param {string} address
 */
function embed(box, address) {
  const frame = document.createElement("iframe");
  frame.src = `live.html#${address}`;
  frame.title = `a game: ${address}`;
  gameFrames.push(frame);
  box.replaceChildren(frame);
  return frame;
}

/** Sends the theme as a message, because a page from a disk cannot reach into its frames. */
function tellTheme() {
  const theme = document.documentElement.matches(DARK_THEMES) ? "dark" : "light";
  for (const frame of gameFrames) frame.contentWindow?.postMessage(theme, "*");
}

document.querySelectorAll("main pre").forEach(offerGames);
document.querySelectorAll("main [data-practice]").forEach(offerPractice);
startTour();

// The frames hear the theme when the reader changes it, and when a new frame asks for it.
new MutationObserver(tellTheme).observe(document.documentElement, { attributeFilter: ["class"] });
addEventListener("message", tellTheme);
