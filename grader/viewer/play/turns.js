// Splits a script into the turns that a reader steps through.
//
// A turn is one move, with the comments before it and the bookkeeping after it. Turn 0 is the
// opening, which has no move. So the number of a turn is also the number of moves that are made:
//
//   nodes 5                  turn 0
//   # n1 asks for votes.     turn 1
//   timeout n1               turn 1
//   show                     turn 1
//   run                      turn 2

/** Lines that only set up or check a game. Stepping does not stop at them. */
const BOOKKEEPING =
  /^>*\s*(show|expect|stage|data|nodes|log|large|clients|stores|prevote|checkquorum)(\s|#|$)/i;

/** Lines that are neither blank nor only a comment. */
const COMMAND = /^\s*[^#\s]/;

/**
 * Returns the turns of a script: at least the opening. Together they are the script.
 * @param {string} script
 */
export function splitTurns(script) {
  const turns = [""];
  // Comments belong to the command after them, so they wait here until its turn is known.
  let waiting = "";
  for (const line of linesOf(script)) {
    waiting += line;
    if (!COMMAND.test(line)) continue;
    if (!BOOKKEEPING.test(line)) turns.push("");
    turns[turns.length - 1] += waiting;
    waiting = "";
  }
  turns[turns.length - 1] += waiting;
  return turns;
}

/**
 * Returns the lines of a script. Each ends with "\n", so a move can be appended to any of them.
 * @param {string} script
 */
function linesOf(script) {
  const lines = script.split(/\r\n?|\n/);
  if (lines.at(-1) === "") lines.pop();
  return lines.map((line) => `${line}\n`);
}

/**
 * Returns the opening and the first moves as a script.
 * @param {string[]} turns
 * @param {number} moveCount
 */
export function scriptUpTo(turns, moveCount) {
  return turns.slice(0, moveCount + 1).join("");
}

/**
 * Returns the number of the turn that contains a line, or -1 if the script is shorter.
 * @param {string[]} turns
 * @param {number} line Counted from 1.
 */
export function turnAtLine(turns, line) {
  return turns.findIndex((_, at) => linesOf(scriptUpTo(turns, at)).length >= line);
}

/**
 * Returns all comments of a turn as one text, without their `#`.
 * @param {string} turn
 */
export function commentOf(turn) {
  const comments = [...turn.matchAll(/#(.*)/g)];
  return comments.map(([, text]) => text.trim()).join(" ");
}

/**
 * Returns the first command of a turn, without its comment.
 * @param {string} turn
 */
export function moveOf(turn) {
  const command = turn.match(/^[^#\n]*[^#\s]/m)?.[0] ?? "";
  return command.trim();
}
