// Adds buttons to the scripts, puzzles and practice of a chapter, and the tour to the overview. They
// open the player in a frame, where its styles and keys do not meet those of the book.

/** @type {HTMLIFrameElement[]} */
const players = [];

for (const block of document.querySelectorAll("main pre")) {
  const text = block.querySelector("code")?.textContent ?? "";
  const example = text.match(/^\$ cargo grade play docs\/scripts\/([\w-]+)\.play\n/)?.[1];
  const puzzle = text.match(/^cargo grade play --puzzle ([\w-]+)\s*$/)?.[1];
  if (example) offer(block, { "Step through it": `example=${example}&rewind`, "Change it": `example=${example}` });
  if (puzzle) offer(block, { [`Play this puzzle ${starsOf(puzzle)}`]: `puzzle=${puzzle}` });
}

for (const block of document.querySelectorAll("main [data-practice]")) {
  offer(block, { "Ask me a question": `practice=${block.getAttribute("data-practice")}` }, "afterend");
}

// The text does not wait for the module. Until then, the box has a picture of the same height.
const tour = document.querySelector("main .tour");
tour?.classList.add("live");
if (tour) addEventListener("load", () => embed(tour, "tour"));

/** @param {string} puzzle */
function starsOf(puzzle) {
  try {
    return ["", "★☆", "★★"][Number(localStorage.getItem(`tinykv-stars-${puzzle}`))] ?? "";
  } catch {
    return "";
  }
}

/**
 * @param {Element} box
 * @param {string} address
 */
function embed(box, address) {
  const frame = Object.assign(document.createElement("iframe"), { src: `live.html#${address}`, title: `a game: ${address}` });
  players.push(frame);
  box.replaceChildren(frame);
  return frame;
}

/**
 * @param {Element} block
 * @param {Record<string, string>} choices The label and the player's address for each button.
 * @param {InsertPosition} place
 */
function offer(block, choices, place = "beforebegin") {
  const box = Object.assign(document.createElement("p"), { className: "live" });
  for (const [textContent, address] of Object.entries(choices)) {
    box.appendChild(Object.assign(document.createElement("button"), { textContent })).onclick = () => {
      const frame = embed(box, address);
      frame.scrollIntoView({ block: "end" });
      frame.focus();
    };
  }
  block.insertAdjacentElement(place, box);
}

function tellTheme() {
  const theme = document.documentElement.matches(".coal, .navy, .ayu") ? "dark" : "light";
  for (const frame of players) frame.contentWindow?.postMessage(theme, "*");
}

new MutationObserver(tellTheme).observe(document.documentElement, { attributeFilter: ["class"] });
addEventListener("message", tellTheme);
