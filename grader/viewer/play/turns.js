// Splits a script into the steps that a reader walks through.

/** Lines that only set up or check a game. Stepping does not stop at them. */
const BOOKKEEPING = /^>*\s*(show|expect|stage|data|nodes|log|large|clients|stores|prevote|checkquorum)(\s|#|$)/i;

/**
 * Returns the opening of a script, and then one text for each move, with its comments and the
 * bookkeeping after it. Together they are the script.
 * @param {string} script
 */
export function splitTurns(script) {
  const turns = [""];
  let comments = "";
  for (const line of script.replace(/\r\n?/g, "\n").replace(/([^\n])$/, "$1\n").match(/[^\n]*\n/g) ?? []) {
    comments += line;
    if (!/^\s*[^#\s]/.test(line)) continue;
    if (!BOOKKEEPING.test(line)) turns.push("");
    turns[turns.length - 1] += comments;
    comments = "";
  }
  turns[turns.length - 1] += comments;
  return turns;
}

/** @param {string} turn */
export function commentOf(turn) {
  return [...turn.matchAll(/#(.*)/g)].map(([, text]) => text.trim()).join(" ");
}

/** @param {string} turn */
export function moveOf(turn) {
  return turn.match(/^[^#\n]*[^#\s]/m)?.[0].trim() ?? "";
}
