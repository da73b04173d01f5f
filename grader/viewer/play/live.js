// Connects a game with the reference, compiled to WebAssembly. The address says what to play:
// `#example=NAME`, `#puzzle=NAME`, and `script=TEXT` for a game that a reader has shared.

import { drawPuzzle, make } from "./board.js";
import { Player } from "./player.js";

/** @typedef {{ memory: WebAssembly.Memory, live_buffer(len: number): number, live_len(): number, live_answer(): void }} Exports */

/** @type {{ examples: Record<string, string>, puzzles: import("./board.js").Puzzle[], module: string }} */
const data = JSON.parse(document.getElementById("data")?.textContent ?? "");

/** @type {Promise<WebAssembly.Module> | undefined} */
let compiled;

async function compile() {
  const packed = new Blob([Uint8Array.from(atob(data.module), (letter) => letter.charCodeAt(0))]);
  return WebAssembly.compile(await new Response(packed.stream().pipeThrough(new DecompressionStream("gzip"))).arrayBuffer());
}

/**
 * Asks a new instance each time, so that a panic leaves nothing behind.
 * @param {object} question
 * @returns {Promise<import("./board.js").Played>}
 */
async function ask(question) {
  const live = /** @type {Exports} */ ((await WebAssembly.instantiate(await (compiled ??= compile()))).exports);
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
    throw new Error(`The code ${answer() || `stopped: ${cause}`}\nUndo the last move to go on.`, { cause });
  }
  return JSON.parse(answer());
}

function openAddress() {
  const address = new URLSearchParams(location.hash.slice(1));
  const puzzle = data.puzzles.find(({ name }) => name === address.get("puzzle"));
  const example = Object.entries(data.examples).find(([name]) => name === address.get("example"));
  const script = address.get("script") ?? example?.[1] ?? puzzle?.opening ?? "";
  const player = new Player((script) => ask({ request: { script }, puzzle }), script);
  player.name = puzzle?.name ?? example?.[0] ?? player.name;
  if (address.has("rewind")) player.tools.rewind.click();

  const understood = new Set(["script", "rewind", puzzle && "puzzle", example && "example"]);
  const strange = [...address].filter(([key]) => !understood.has(key)).map((pair) => pair.join("=").slice(0, 80));
  if (strange.length > 0) player.later(async () => player.tell(true, "This link is damaged, or is for another release of the book.", strange.slice(0, 3)));

  const share = make("button", { title: "gives a link to this game" }, "share");
  share.onclick = () => {
    const link = new URL(location.pathname, location.href);
    link.hash = String(new URLSearchParams({ ...(puzzle && { puzzle: puzzle.name }), script: player.text() }));
    const field = make("input", { value: link.href, readOnly: true, ariaLabel: "link" });
    player.tell(false, "Copy this link. It contains the script.", link.protocol === "file:" ? ["On another computer, replace the part before live.html."] : []);
    player.status.append(field);
    field.select();
  };
  player.tools.save.after(share);
  document.querySelector("header")?.replaceChildren(...(puzzle ? drawPuzzle(puzzle) : [make("h1", {}, "Play the finished code")]));
  document.querySelector("main")?.replaceChildren(player.root);
}

for (const [kind, names] of Object.entries({ example: Object.keys(data.examples), puzzle: data.puzzles.map(({ name }) => name) })) {
  const links = names.map((name) => make("a", { href: `#${new URLSearchParams({ [kind]: name })}` }, name));
  document.querySelector("nav")?.append(make("p", {}, `${kind}s: `, ...links));
}
addEventListener("hashchange", openAddress);
openAddress();

// A chapter learns the height of its frame, and answers with its theme.
if (parent !== window) {
  document.body.classList.add("framed");
  new ResizeObserver(() => parent.postMessage(document.body.offsetHeight, "*")).observe(document.body);
  addEventListener("message", (event) => (document.documentElement.dataset.theme = String(event.data)));
}

// For the browser's console, and for the test that compares the module with the program.
Object.assign(window, { ask });
