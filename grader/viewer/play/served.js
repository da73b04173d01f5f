// Connects a game with the server of `cargo grade play --web`.

import { drawPuzzle } from "./board.js";
import { Player } from "./player.js";

/** Each load of the page compiles the code again. */
let reload = true;

/**
 * @param {string} script
 * @returns {Promise<import("./board.js").Played>}
 */
async function ask(script) {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ script, reload }) };
  const response = await fetch("play", request).catch(() => {
    throw new Error("The server has stopped. Save the script, and start `cargo grade play --web` with it.");
  });
  if (!response.ok) throw new Error(await response.text());
  reload = false;
  return response.json();
}

const script = await (await fetch("script")).text();
const puzzle = await (await fetch("puzzle")).json();
if (puzzle) document.querySelector("h1")?.replaceWith(...drawPuzzle(puzzle));
document.querySelector("main")?.append(new Player(ask, script).root);
