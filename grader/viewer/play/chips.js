// Draws the messages that are in flight between the nodes of a Raft group.
//
// Each message is a *pill* in the colour of its term. All pills from one node to another share a
// button, the *chip*, which rests on their link, nearer to the sender. The less room there is,
// the less each pill says: first its words, then only a sign. The chip's menu always has them all.

import { termColour, withColour } from "./colours.js";
import { make, span } from "./dom.js";
import { along, angleBetween, boxAt, distanceBetween, overlaps, spread } from "./plane.js";
/** @import { BoardView } from "./board.js" */
/** @import { Box } from "./plane.js" */
/** @import { Ring } from "./ring.js" */
/** @import { Flight, Message } from "./types.js" */

/** @typedef {{ flights: Flight[], element: HTMLElement, box: Box }} Chip */

/** The forms of a chip, from the largest to the smallest. `most` is its number of pills. */
const CHIP_FORMS = [
  { hasWords: true, most: 3 },
  { hasWords: false, most: 4 },
  { hasWords: false, most: 1 },
];

/** The part of the ring that chips may cover. With more, they would hide each other. */
const CHIPS_SHARE = 0.19;

/** The part of its link that a resting message has behind it. */
const RESTING_PART = 0.42;

/** The farthest that a chip may give way, in diameters of a node. Beyond it, another link begins. */
const MAX_DRIFT = 0.5;

/**
 * Returns false for a message that a tour has not introduced.
 * @param {Message} message
 * @param {BoardView} view
 */
export function showsMessage({ kind, plain, sign }, view) {
  if (view.shows("grid")) return true;
  if (kind === "heartbeat") return view.shows("heartbeats");
  if (plain === null) return false;
  if (kind === "vote") return view.shows("votes");
  return view.shows(sign === "+" ? "messages" : "acknowledgements");
}

/**
 * Adds the chips in the largest form that fits. The caller gives them their final places.
 * @param {Ring} ring
 * @returns {Chip[]}
 */
export function addChips(ring) {
  /** @type {Map<string, Flight[]>} */
  const byLink = new Map();
  for (const flight of ring.picture.flights.filter((one) => showsMessage(one, ring.view))) {
    const key = `messages ${flight.from} ${flight.to}`;
    byLink.set(key, [...(byLink.get(key) ?? []), flight]);
  }

  /** @type {Chip[]} */
  let chips = [];
  for (const form of CHIP_FORMS) {
    for (const { element } of chips) element.remove();
    chips = [...byLink].map(([key, flights]) => addChip(ring, key, flights, form));
    const area = chips.reduce((sum, { box }) => sum + box.width * box.height, 0);
    if (area <= CHIPS_SHARE * ring.width * ring.height && stayOnTheirLinks(ring, chips)) break;
  }
  return chips;
}

/**
 * Returns true if all chips find a free place near their own links.
 * @param {Ring} ring
 * @param {Chip[]} chips
 */
function stayOnTheirLinks(ring, chips) {
  // No links cross in a triangle, so a chip can go far there.
  if (ring.places.length <= 3) return true;
  const boxes = chips.map(({ box }) => ({ ...box }));
  spread(boxes, ring.obstacles, ring);
  return boxes.every((box, at) => {
    const others = [...boxes.slice(0, at), ...ring.obstacles];
    const isNear = distanceBetween(box, chips[at].box) <= MAX_DRIFT * ring.size;
    return isNear && !others.some((other) => overlaps(box, other));
  });
}

/**
 * @param {Ring} ring
 * @param {string} key
 * @param {Flight[]} flights The messages of one link and direction, the oldest first.
 * @param {{ hasWords: boolean, most: number }} form
 * @returns {Chip}
 */
function addChip(ring, key, flights, { hasWords, most }) {
  const choices = flights.map(({ text, notation, to, moves }) => ({
    text: `To n${to}: ${text}`,
    code: notation,
    moves,
  }));
  // Heartbeats are the first to give up their place.
  const rank = (/** @type {Flight} */ { kind }) => Number(kind === "heartbeat");
  const kept = [...flights].sort((a, b) => rank(a) - rank(b)).slice(0, most);
  const shown = flights.filter((flight) => kept.includes(flight));
  const pills = shown.map((flight) => drawPill(ring, flight, hasWords));

  const element = ring.view.drawThing(key, hasWords ? "chip" : "chip signs", choices, ...pills);
  if (shown.length < flights.length) element.append(span("count", String(flights.length)));
  // The Tab key reaches the messages before the links.
  ring.root.insertBefore(element, ring.root.querySelector(".link"));
  const [{ from, to }] = flights;
  const rest = along(ring.place(from), ring.place(to), RESTING_PART);
  const box = boxAt(element, rest);
  // A narrow triangle has more room outside than between its two upper links.
  if (ring.places.length === 3 && (from === 1 || to === 1)) {
    const offset = rest.x - ring.width / 2;
    box.x += Math.sign(offset) * Math.max(0, box.width / 2 + 12 - Math.abs(offset));
  }
  return { flights, element, box };
}

/**
 * @param {Ring} ring
 * @param {Message} message
 * @param {boolean} hasWords
 */
export function drawPill(ring, message, hasWords) {
  const { from, to, kind, term, sign, word, plain } = message;
  const arrow = span("arrow", "➜");
  arrow.style.rotate = `${angleBetween(ring.place(from), ring.place(to))}rad`;
  const words = ring.view.shows("grid") ? word : (plain ?? word);
  const pill = span(`pill ${kind}`, arrow, make("b", {}, hasWords ? words : sign));

  const showsTerm = ring.view.shows("terms");
  if (showsTerm) pill.append(make("small", {}, hasWords ? `term ${term}` : String(term)));
  // An entry has its colour before a tour explains it, and keeps it on its way.
  return showsTerm || kind === "append" ? withColour(pill, termColour(term)) : pill;
}
