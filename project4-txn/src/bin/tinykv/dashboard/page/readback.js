// Draws the workload `read-back`: one bar for each second's acknowledged writes, and three lines.
// When a leader is killed, the writes pause until the other stores have elected a new one.
// The server sends only totals, so this file keeps the bars since the page was opened.

/**
 * The state of a run; see `view_of_read_back` in workloads.rs.
 * @typedef {object} ReadBack
 * @property {boolean} ended
 * @property {string | null} error Why the run has failed, for example a lost write.
 * @property {number} acknowledged
 * @property {number} read_back
 * @property {number} unknown
 * @property {number} waiting_seconds The longest time for which a client is waiting for a success.
 * @property {boolean} is_paused True if that wait is as long as an election.
 * @property {number} pauses The number of such waits that have ended.
 * @property {number} longest_wait_seconds
 */

/** @typedef {{ writes: number, isPaused: boolean }} Second */

/** The number of bars. */
const SECONDS_SHOWN = 40;

/** @type {Second[]} */
let seconds = [];

/** @type {ReadBack | null} */
let previous = null;

/**
 * Takes the next view's run, and draws it.
 * @param {HTMLElement} box
 * @param {ReadBack | null} run Null before the first run.
 * @param {string} obstacle A sentence on a region without a majority, or "".
 */
export function drawReadBack(box, run, obstacle) {
  if (!run) return;
  remember(run);
  drawBars(part(box, '.bars'));
  const isStuck = isPaused(run) || run.error !== null;
  write(part(box, '.now'), `${describeState(run)} ${isStuck ? obstacle : ''}`.trim());
  write(part(box, '.counts'), describeCounts(run));
  write(part(box, '.verdict'), run.error ?? 'Nothing was lost.');
  part(box, '.now').classList.toggle('bad', isPaused(run));
  part(box, '.verdict').classList.toggle('bad', run.error !== null);
}

/** @param {ReadBack} run */
function remember(run) {
  const before = previous;
  previous = run;
  if (!before || run.ended) return;
  const isNewRun = before.ended || run.acknowledged < before.acknowledged;
  if (isNewRun) {
    seconds = [];
    return;
  }
  // A short pause can begin and end between two views.
  const wasPaused = run.pauses > before.pauses;
  const writes = run.acknowledged - before.acknowledged;
  seconds.push({ writes, isPaused: isPaused(run) || wasPaused });
  seconds = seconds.slice(-SECONDS_SHOWN);
}

/** @param {ReadBack} run */
function isPaused(run) {
  return !run.ended && run.is_paused;
}

/** @param {HTMLElement} chart */
function drawBars(chart) {
  const most = Math.max(1, ...seconds.map((second) => second.writes));
  const columns = seconds.map((second) => {
    const bar = document.createElement('i');
    bar.style.height = `${(100 * second.writes) / most}%`;
    const column = document.createElement('span');
    column.style.width = `${100 / SECONDS_SHOWN}%`;
    column.classList.toggle('paused', second.isPaused);
    column.append(bar);
    return column;
  });
  chart.replaceChildren(...columns);
}

/** @param {ReadBack} run */
function describeState(run) {
  if (isPaused(run)) {
    return `Paused: a client has waited for ${duration(run.waiting_seconds)}.`;
  }
  const longest = `The longest pause was ${duration(run.longest_wait_seconds)}.`;
  if (run.ended) return `Ended. ${longest}`;
  if (run.pauses > 0) return `Writing again. ${longest}`;
  return 'Writing. Now kill the store that takes the writes.';
}

/** @param {number} length In seconds. */
function duration(length) {
  // With this space, a line never breaks before the unit.
  return `${length.toFixed(1)}\u00a0s`;
}

/** @param {ReadBack} run */
function describeCounts(run) {
  const acknowledged = run.acknowledged.toLocaleString('en');
  const readBack = run.read_back.toLocaleString('en');
  const unknown = run.unknown.toLocaleString('en');
  return `${acknowledged} writes acknowledged, ${readBack} read back so far, ${unknown} unknown.`;
}

/**
 * @param {HTMLElement} box
 * @param {string} selector
 */
function part(box, selector) {
  return /** @type {HTMLElement} */ (box.querySelector(selector));
}

/**
 * Changes only different text, so that a screen reader does not repeat it.
 * @param {HTMLElement} line
 * @param {string} words
 */
function write(line, words) {
  if (line.textContent !== words) line.textContent = words;
}
