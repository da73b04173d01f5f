// The page of `cargo grade play --web`, which plays the games on the student's own code.
//
// Its engine is the server in `grader/play/src/web.rs`. That server remembers the last script, so a
// student can change the code, reload the page, and see the same moves on the new code.

import { Goal } from "./goal.js";
import { Player } from "./player.js";
/** @import { Engine, Puzzle } from "./types.js" */

const SERVER_STOPPED =
  "The server has stopped. Save the script, and start `cargo grade play --web` with it.";

/** Each load of the page compiles the code again. This stays true until that has succeeded. */
let mustCompile = true;

/** @type {Engine} */
async function askServer(script, withRule = false) {
  const request = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ script, reload: mustCompile, with_rule: withRule }),
  };
  const response = await fetch("play", request).catch(() => {
    throw new Error(SERVER_STOPPED);
  });
  if (!response.ok) throw new Error(await response.text());
  mustCompile = false;
  return response.json();
}

/** Returns the goal of the puzzle with which the server was started, if there is one. */
async function fetchGoal() {
  const response = await fetch("puzzle");
  /** @type {Puzzle | null} */
  const puzzle = await response.json();
  return puzzle ? new Goal(puzzle, askServer, {}) : undefined;
}

const script = await fetch("script").then((response) => response.text());
const goal = await fetchGoal();
if (goal) document.querySelector("h1")?.replaceChildren("Break it");
const player = new Player(askServer, script, goal);
document.querySelector("main")?.append(player.root);
