// Brings the games into a chapter of the book. The book's build appends this script to each page.
//
// A chapter is plain Markdown, which must also read well without the games. So this script looks
// for what the text already has. The image of a still becomes its board. The command that starts a
// puzzle, and the box for practice, get a button.
//
// Each game is live.html in a frame, where the player's styles and keys do not meet those of the
// book. A still gets its frame when the reader comes near it. The frame lies on top of the image,
// which keeps the room, is read aloud, and is printed. No frame loads a module before it must.

const PUZZLE_COMMAND = /^cargo grade play --puzzle ([\w-]+)\s*$/;

/** The way to live.html. A Chinese page is one folder below it. */
const BOOK_ROOT = document.documentElement.dataset.root ?? "";

/** The classes with which mdBook marks its dark themes. */
const DARK_THEMES = ".coal, .navy, .ayu";

/** A still gets its frame when it is less than a screen away. */
const NEAR = { rootMargin: "100% 0px" };

/** @type {HTMLIFrameElement[]} */
const gameFrames = [];

/** @type {Map<string, HTMLElement>} The box of each puzzle, with its button or its game. */
const puzzleBoxes = new Map();

/**
 * Puts the image of a still into a figure. The attribute `loading` would be simpler than an
 * observer, but Chromium ignores it in a page from a disk.
 * @param {Element} image
 */
function showStill(image) {
  const figure = document.createElement("figure");
  figure.className = "still";
  const paragraph = image.closest("p");
  (paragraph ?? image).after(figure);
  figure.append(image);
  if (paragraph?.textContent?.trim() === "") paragraph.remove();

  const observer = new IntersectionObserver((entries) => {
    if (!entries.some((entry) => entry.isIntersecting)) return;
    observer.disconnect();
    figure.append(createFrame(`still=${image.getAttribute("data-still")}`));
  }, NEAR);
  observer.observe(figure);
}

/** @param {Element} block A block of code. */
function offerPuzzle(block) {
  const puzzle = block.querySelector("code")?.textContent?.match(PUZZLE_COMMAND)?.[1];
  if (!puzzle) return;
  const box = drawButton(`Play this puzzle ${starsOf(puzzle)}`, `puzzle=${puzzle}`);
  block.before(box);
  puzzleBoxes.set(puzzle, box);
}

/**
 * Goes to the section of a puzzle, and opens its game if that is on this page.
 * @param {string} puzzle
 */
function goToPuzzle(puzzle) {
  const box = puzzleBoxes.get(puzzle);
  if (!box) {
    location.href = `${BOOK_ROOT}break-it.html#${encodeURIComponent(puzzle)}`;
    return;
  }
  history.pushState(null, "", `#${puzzle}`);
  box.querySelector("button")?.click();
  box.scrollIntoView({ block: "end" });
}

/** @param {Element} block An element that names its stages in `data-practice`. */
function offerPractice(block) {
  const address = `practice=${block.getAttribute("data-practice")}`;
  block.after(drawButton("Ask me a question", address));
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
 * Returns a box with a button. A click replaces the button with its game.
 * @param {string} label
 * @param {string} address
 */
function drawButton(label, address) {
  const box = document.createElement("p");
  box.className = "live";
  const button = document.createElement("button");
  button.textContent = label;
  button.onclick = () => {
    const frame = createFrame(address);
    box.replaceChildren(frame);
    frame.scrollIntoView({ block: "end" });
    frame.focus();
  };
  box.append(button);
  return box;
}

/** @param {string} address The part after `live.html#`. */
function createFrame(address) {
  const frame = document.createElement("iframe");
  frame.src = `${BOOK_ROOT}live.html#${address}`;
  frame.title = `a game: ${address}`;
  gameFrames.push(frame);
  return frame;
}

/** Sends the theme as a message, because a page from a disk cannot reach into its frames. */
function tellTheme() {
  const theme = document.documentElement.matches(DARK_THEMES) ? "dark" : "light";
  for (const frame of gameFrames) frame.contentWindow?.postMessage(theme, "*");
}

/**
 * Answers a frame, which asks for the next puzzle, or for the theme when it is new. If a web space
 * blocks the frame, it never asks, and the image of its still stays visible.
 * @param {MessageEvent} event
 */
function answerFrame({ source, data }) {
  const frame = gameFrames.find((frame) => frame.contentWindow === source);
  if (!frame) return;
  if (typeof data?.puzzle === "string") goToPuzzle(data.puzzle);
  tellTheme();
  frame.classList.add("ready");
}

document.querySelectorAll("main [data-still]").forEach(showStill);
document.querySelectorAll("main pre").forEach(offerPuzzle);
document.querySelectorAll("main [data-practice]").forEach(offerPractice);

new MutationObserver(tellTheme).observe(document.documentElement, { attributeFilter: ["class"] });
addEventListener("message", answerFrame);
