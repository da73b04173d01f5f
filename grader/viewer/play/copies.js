// Draws the copy of one region on one store: a box in the region's colour, with its keys.
//
// The keys are words while they fit. Then they shrink to dots, and at last to a count. A key in
// which the copies differ is red, shows its value, and stays a word for as long as possible. A key
// that a copy lacks is drawn in its place, struck out.
//
// Two cells are not copies of their column's region. A store may have a stray key without a copy.
// And a store that has missed a split still has the keys in its old copy of another region.

import { regionColour, withColour } from "./colours.js";
import { span, wantsMotion } from "./dom.js";
/** @import { ClusterStyle } from "./cluster.js" */
/** @import { ClusterPicture, DrawnPeer, DrawnRegion } from "./types.js" */

/** The words for each role of a store that has a copy, or is getting one. */
const COPY_ROLES = new Map([
  ["leader", "leader"],
  ["follower", "follower"],
  ["candidate", "candidate"],
  ["learner", "learner"],
  ["empty", "no data yet"],
  ["missing", "no data yet"],
  ["down", "down"],
]);

/** The roles that need no word on a board: a crown, a plain box and a grey row say enough. */
const EVIDENT_ROLES = ["leader", "follower", "down"];

/** The forms of the keys, from the largest. In `mixed`, only the keys that matter are words. */
const KEY_FORMS = ["words", "small", "mixed", "dots", "count"];

/** The most keys that a menu names. */
const KEYS_IN_MENU = 12;

const COPY_MOTION = { duration: 800, easing: "ease-in-out" };

/** @param {[number, number]} epoch */
export function epochText([confVer, version]) {
  return `v${version} c${confVer}`;
}

/**
 * Returns true if a board writes both numbers of a region's epoch. It does while a running copy has
 * missed a change of the members, because only `conf_ver` tells that copy from the others.
 * @param {DrawnRegion} region
 * @param {ClusterStyle} style
 */
export function showsConfVer({ epoch: [confVer], peers }, { shows, isPlain }) {
  const isBehind = (/** @type {DrawnPeer} */ { role, epoch, isOld }) =>
    isOld && role !== "down" && epoch !== null && epoch[0] < confVer;
  return shows("details") && !isPlain && peers.some(isBehind);
}

/**
 * Puts an element into the grid, whose rows and columns count from 1.
 * @param {HTMLElement} element
 * @param {number | string} row
 * @param {number | string} column
 */
export function inGrid(element, row, column) {
  element.style.gridRow = String(row);
  element.style.gridColumn = String(column);
  return element;
}

/**
 * Returns null if the store has nothing of this region that is worth drawing.
 * @param {DrawnRegion} region
 * @param {number} store
 * @param {ClusterStyle} style
 */
export function drawCopy(region, store, style) {
  const peer = region.peers[store - 1];
  const kind = copyKind(peer, style);
  if (!kind) return null;

  const choices = [{ text: describeCopy(region, store, kind, style), moves: peer.moves }];
  const copy = style.thing(`peer ${region.id} ${store}`, `peer ${kind}`, choices);
  copy.dataset.region = String(region.id);
  const isOld = kind === "covered" || Boolean(peer.isOld);
  copy.classList.toggle("old", isOld && style.shows("details"));
  copy.classList.toggle("wrong", Boolean(peer.coveredBy && peer.epoch));
  if (kind === "leader" && style.shows("leaders")) copy.append(span("crown", "♛"));

  const hasEpochs = style.hasEpochs || showsConfVer(region, style);
  const notes = copyNotes(peer, kind, { ...style, hasEpochs }).map((note) => span("note", note));
  copy.append(span("contents", ...drawCopyKeys(region, peer, kind, style), ...notes));
  const owner = kind === "covered" ? peer.coveredBy : region.id;
  return withColour(copy, style.shows("regions") ? regionColour(owner ?? 0) : "var(--c8)");
}

/**
 * Returns the role of a copy, or else what the cell shows in its place.
 * @param {DrawnPeer} peer
 * @param {ClusterStyle} style
 */
function copyKind({ role, epoch, coveredBy, keys = [] }, { hasTombstones }) {
  if (coveredBy && !epoch && role !== "empty") return "covered";
  if (COPY_ROLES.has(role)) return role;
  if (keys.length > 0) return "stray";
  return role === "tombstone" && hasTombstones ? role : null;
}

/**
 * Returns the phrases that stand beside the keys.
 * @param {DrawnPeer} peer
 * @param {string} kind
 * @param {ClusterStyle} style
 */
function copyNotes({ epoch, isOld, coveredBy, snapshotFrom, keys }, kind, style) {
  const { shows, hasEpochs, isNarrow } = style;
  if (!shows("details")) return [];
  if (kind === "stray") return ["no copy"];
  if (kind === "tombstone") return [isNarrow ? "†" : "† tombstone"];
  if (kind === "covered") return [`still in r${coveredBy}`];

  const notes = [];
  // A question's figure has no keys, so it has room for each role and each epoch.
  const isFigure = keys === undefined;
  const namesRole = isFigure || !EVIDENT_ROLES.includes(kind);
  if (snapshotFrom) notes.push(isNarrow ? "snapshot" : `awaits a snapshot from s${snapshotFrom}`);
  else if (namesRole) notes.push(COPY_ROLES.get(kind) ?? "");
  if (coveredBy) notes.push(`also in r${coveredBy}`);
  if (epoch && hasEpochs && (isOld || isFigure)) notes.push(epochText(epoch));
  return notes;
}

/**
 * Returns the text of a cell's menu.
 * @param {DrawnRegion} region
 * @param {number} store
 * @param {string} kind
 * @param {ClusterStyle} style
 */
function describeCopy({ id, peers }, store, kind, { isPlain }) {
  const { epoch, isOld, coveredBy, snapshotFrom, keys = [], missing = [] } = peers[store - 1];
  const role = COPY_ROLES.get(kind) ?? (kind === "tombstone" ? kind : "no copy");
  const sentences = [`r${id} on s${store}: ${role}.`];
  if (keys.length > 0) sentences.push(`The store has ${namedKeys(keys)}.`);
  if (missing.length > 0) sentences.push(`It lacks ${namedKeys(missing)}.`);
  if (coveredBy) sentences.push(`Its copy of r${coveredBy} still covers this range.`);
  if (snapshotFrom) sentences.push(`It awaits a snapshot from s${snapshotFrom}.`);
  if (epoch && !isPlain) sentences.push(`Its epoch is ${epochText(epoch)}.`);
  if (isOld) sentences.push("This copy is out of date.");
  return sentences.join(" ");
}

/** @param {string[]} keys */
function namedKeys(keys) {
  const more = keys.length - KEYS_IN_MENU;
  const named = keys.slice(0, KEYS_IN_MENU).join(", ");
  return more > 0 ? `${named} and ${more} more` : named;
}

/**
 * Draws each key, and their count. The style sheet shows those that belong to the cell's form.
 * @param {DrawnRegion} region
 * @param {DrawnPeer} peer
 * @param {string} kind
 * @param {ClusterStyle} style
 */
function drawCopyKeys({ differing = [] }, peer, kind, { askedKey }) {
  const { keys = [], missing = [] } = peer;
  const values = new Map(peer.values);
  const names = [...keys, ...missing].sort();
  if (names.length === 0) return [];
  const isWrong = (/** @type {string} */ name) => kind === "stray" || differing.includes(name);
  const words = names.map((name) => {
    const word = span("datum", values.has(name) ? `${name} = ${values.get(name)}` : name);
    word.classList.toggle("wrong", isWrong(name));
    word.classList.toggle("absent", missing.includes(name));
    word.classList.toggle("asked", name === askedKey);
    return word;
  });
  const count = span("total", String(keys.length), span("unit", " keys"));
  count.classList.toggle("wrong", names.some(isWrong));
  return [...words, count];
}

/**
 * Gives each region the largest form in which the keys fit into all of its copies.
 * @param {HTMLElement} grid It must be on the page.
 */
export function fitKeys(grid) {
  let copies = [...grid.querySelectorAll("button")].filter((cell) => cell.dataset.region);
  for (const form of KEY_FORMS) {
    for (const copy of copies) copy.dataset.form = form;
    const crowded = new Set(copies.filter(isCrowded).map((copy) => copy.dataset.region));
    if (crowded.size === 0) return;
    // Words of two sizes on one board would suggest a meaning.
    if (form !== "words") copies = copies.filter((copy) => crowded.has(copy.dataset.region));
  }
}

/** @param {HTMLElement} copy */
function isCrowded(copy) {
  const contents = copy.querySelector(".contents");
  if (!contents) return false;
  return contents.scrollHeight > copy.clientHeight || contents.scrollWidth > contents.clientWidth;
}

/**
 * Lets each new copy travel from the store that it has come from. A new region fades in.
 * @param {HTMLElement} grid
 * @param {ClusterPicture} earlier
 * @param {ClusterPicture} picture
 */
export function moveCopies(grid, earlier, { regions }) {
  if (!wantsMotion()) return;
  for (const { id, peers } of regions) {
    const old = earlier.regions.find((region) => region.id === id)?.peers;
    peers.forEach(({ epoch }, at) => {
      const copy = grid.querySelector(`[data-key="peer ${id} ${at + 1}"]`);
      if (!copy || !epoch || old?.[at]?.epoch) return;
      const from = old && grid.querySelector(`[data-key="store ${sourceStore(old, peers)}"]`);
      if (!from) {
        copy.animate({ opacity: [0, 1] }, COPY_MOTION);
        return;
      }
      const distance = from.getBoundingClientRect().top - copy.getBoundingClientRect().top;
      copy.animate({ translate: [`0 ${distance}px`, "0 0"] }, COPY_MOTION);
    });
  }
}

/**
 * Returns the store that has given up its copy, or else that of the leader.
 * @param {DrawnPeer[]} old
 * @param {DrawnPeer[]} peers
 */
function sourceStore(old, peers) {
  const left = old.findIndex(({ epoch }, at) => epoch && !peers[at].epoch);
  const leader = peers.findIndex(({ role }) => role === "leader");
  return (left >= 0 ? left : leader) + 1;
}
