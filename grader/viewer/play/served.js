// Connects a game with the server of `cargo grade play --web`.

import { Goal } from "./goal.js";
import { Player } from "./player.js";

/** Each load of the page compiles the code again. */
let reload = true;

/** @type {import("./types.js").Engine} */
async function ask(script, withRule = false) {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ script, reload, with_rule: withRule }) };
  const response = await fetch("play", request).catch(() => {
    throw new Error("The server has stopped. Save the script, and start `cargo grade play --web` with it.");
  });
  if (!response.ok) throw new Error(await response.text());
  reload = false;
  return response.json();
}

const script = await (await fetch("script")).text();
const puzzle = await (await fetch("puzzle")).json();
if (puzzle) document.querySelector("h1")?.replaceChildren("Break it");
document.querySelector("main")?.append(new Player(ask, script, puzzle ? new Goal(puzzle, ask, {}) : undefined).root);
