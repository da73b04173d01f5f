// Points and boxes on Raft's board, in pixels. A position is the middle of its element.

import { clamp } from "./dom.js";

/** @typedef {{ x: number, y: number }} Point */
/** @typedef {Point & { width: number, height: number }} Box */

/** The pixels by which a box is larger than its element. */
const BOX_MARGIN = 3;

/** The number of times that each box gives way to the others. */
const SPREAD_ROUNDS = 80;

/** The part of an overlap by which a box gives way in one round. */
const SPREAD_STEP = 0.6;

/**
 * Returns the point at this part of the way between two others.
 * @param {Point} from
 * @param {Point} to
 * @param {number} part
 */
export function along(from, to, part) {
  return { x: from.x + (to.x - from.x) * part, y: from.y + (to.y - from.y) * part };
}

/**
 * @param {Point} from
 * @param {Point} to
 */
export function distanceBetween(from, to) {
  return Math.hypot(to.x - from.x, to.y - from.y);
}

/**
 * Returns the direction from one point to another, in radians.
 * @param {Point} from
 * @param {Point} to
 */
export function angleBetween(from, to) {
  return Math.atan2(to.y - from.y, to.x - from.x);
}

/**
 * Returns the style that puts an element at a point.
 * @param {Point} point
 */
export function position({ x, y }) {
  return { left: `${x}px`, top: `${y}px` };
}

/**
 * @param {HTMLElement} element
 * @param {Point} point
 */
export function putAt(element, point) {
  Object.assign(element.style, position(point));
}

/**
 * Stretches and turns an element, so that it reaches from one point to another.
 * @param {HTMLElement} element
 * @param {Point} from
 * @param {Point} to
 */
export function putBetween(element, from, to) {
  putAt(element, along(from, to, 0.5));
  element.style.width = `${distanceBetween(from, to)}px`;
  element.style.rotate = `${angleBetween(from, to)}rad`;
}

/**
 * Returns the box that an element of the page would need at a point, with a small margin.
 * @param {HTMLElement} element
 * @param {Point} point
 * @returns {Box}
 */
export function boxAt(element, { x, y }) {
  return {
    x,
    y,
    width: element.offsetWidth + BOX_MARGIN,
    height: element.offsetHeight + BOX_MARGIN,
  };
}

/**
 * Moves boxes until none covers another one or a fixed box, as far as the room allows.
 * @param {Box[]} boxes
 * @param {Box[]} fixed
 * @param {{ width: number, height: number }} room
 */
export function spread(boxes, fixed, room) {
  for (let round = 0; round < SPREAD_ROUNDS; round++) {
    // Some early rounds push only sideways, which frees a box that is stuck at the top or bottom.
    const isSideways = round % 7 === 6 && round < SPREAD_ROUNDS / 2;
    for (const box of boxes) {
      const others = [...boxes, ...fixed].filter((other) => other !== box);
      for (const other of others) giveWay(box, other, isSideways);
      box.x = clamp(box.x, box.width / 2, room.width - box.width / 2);
      box.y = clamp(box.y, box.height / 2, room.height - box.height / 2);
    }
  }
}

/**
 * Returns true if two boxes cover more of each other than their margins.
 * @param {Box} box
 * @param {Box} other
 */
export function overlaps(box, other) {
  const { x, y } = overlapOf(box, other);
  return x > BOX_MARGIN && y > BOX_MARGIN;
}

/**
 * Returns how far two boxes reach into each other, in each direction.
 * @param {Box} box
 * @param {Box} other
 */
function overlapOf(box, other) {
  return {
    x: (box.width + other.width) / 2 - Math.abs(box.x - other.x),
    y: (box.height + other.height) / 2 - Math.abs(box.y - other.y),
  };
}

/**
 * Moves a box away from one that it overlaps, in the direction that needs the shorter way.
 * @param {Box} box
 * @param {Box} other
 * @param {boolean} isSideways
 */
function giveWay(box, other, isSideways) {
  const right = box.x - other.x;
  const down = box.y - other.y;
  const { x: overlapX, y: overlapY } = overlapOf(box, other);
  if (overlapX <= 0 || overlapY <= 0) return;
  if (isSideways || overlapX < overlapY) box.x += (Math.sign(right) || 1) * SPREAD_STEP * overlapX;
  else box.y += (Math.sign(down) || 1) * SPREAD_STEP * overlapY;
}
