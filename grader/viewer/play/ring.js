// The ring of a Raft group: the places of its nodes, the nodes themselves, and their links.
//
// n1 stands at the top, and the others follow clockwise. A node has the colour of its term, and its
// rim is its timer. Its *plate* says the rest: its vote, or the votes that it has collected. The
// plate stands on the outer side, where no link is. The upper corners stay free for the clients.
//
// Positions are in pixels, so a new size needs a new drawing.

import { termColour, withColour } from "./colours.js";
import { clamp, make, span } from "./dom.js";
import { drawLogStrip } from "./logs.js";
import { along, boxAt, distanceBetween, putAt, putBetween } from "./plane.js";
/** @import { BoardView } from "./board.js" */
/** @import { Box, Point } from "./plane.js" */
/** @import { Link, RaftNode, RaftPicture, Share } from "./types.js" */

/** The pixels of a plate's line of text, and of its log. */
const PLATE_LINE = 17;
const PLATE_LOG = 34;

/** The height of a ring in diameters, by its number of nodes. A larger ring has four. */
const NODES_PER_HEIGHT = new Map([
  [1, 2],
  [3, 3],
]);

export class Ring {
  /** @type {Box[]} The things that no message or request may cover. */
  obstacles = [];

  /**
   * Chooses the places of the nodes.
   * @param {HTMLElement} root An element that already has its size.
   * @param {RaftPicture} picture
   * @param {BoardView} view
   */
  constructor(root, picture, view) {
    this.root = root;
    this.picture = picture;
    this.view = view;
    this.width = root.clientWidth;
    this.height = root.clientHeight;

    const { nodes } = picture;
    const details = nodes.map((node) => (view.shows("details") ? detailsOfNode(node).length : 0));
    const logHeight = view.shows("grid") ? 0 : PLATE_LOG;
    /** The room above the top node and below the lowest ones. */
    this.margin = PLATE_LINE * (1 + Math.max(...details)) + logHeight + 4;

    const free = this.height - 2 * this.margin;
    const byHeight = free / (NODES_PER_HEIGHT.get(nodes.length) ?? 4);
    /** The diameter of a node. */
    this.size = clamp(Math.min(byHeight, this.width / 6), 40, 96);
    this.places = nodes.length === 1 ? [this.placeAlone()] : this.placeInRing(nodes.length);
    root.style.setProperty("--size", `${this.size}px`);
    root.classList.toggle("tight", this.size < 56);
  }

  /** In a tour, a single node shares the middle with its one client. */
  placeAlone() {
    const shift = this.view.shows("grid") ? 0 : Math.min(this.width / 4, 130);
    return { x: this.width / 2 + shift, y: this.height * 0.55 };
  }

  /**
   * Stretches a regular polygon to the room.
   * @param {number} count
   */
  placeInRing(count) {
    const angles = Array.from({ length: count }, (_, at) => (2 * Math.PI * at) / count);
    const widest = Math.max(...angles.map(Math.sin));
    const lowest = Math.max(...angles.map((angle) => 1 - Math.cos(angle)));

    const top = this.margin + this.size / 2;
    const depth = this.height - 2 * top;
    const edge = this.view.shows("grid") ? this.size / 2 + 20 : this.width / 4;
    const reach = Math.min(this.width / 2 - edge, Math.max(140, depth * (count > 3 ? 1.2 : 0.9)));
    return angles.map((angle) => ({
      x: this.width / 2 + (Math.sin(angle) / widest) * reach,
      y: top + ((1 - Math.cos(angle)) / lowest) * depth,
    }));
  }

  /**
   * A faulty Raft may send a message to a node that does not exist. That one is in the middle.
   * @param {number} id
   * @returns {Point}
   */
  place(id) {
    return this.places[id - 1] ?? { x: this.width / 2, y: this.height / 2 };
  }

  /**
   * Returns the point just outside a node, in the direction of another point.
   * @param {number} id
   * @param {Point} toward
   */
  rim(id, toward, gap = 0) {
    const middle = this.place(id);
    return along(middle, toward, (this.size / 2 + gap) / distanceBetween(middle, toward));
  }

  /** @param {RaftNode} node */
  addNode(node) {
    const { view } = this;
    const isLeader = node.role === "leader" && view.shows("roles");
    const face = span("face", make("b", {}, `n${node.id}`, isLeader ? " ♛" : ""));
    if (view.shows("terms")) face.append(span("term", `term ${node.term}`));
    face.style.backgroundColor = this.fill(node);

    const role = view.shows("roles") || node.role === "down" ? node.role : "";
    const choices = [{ text: describeRaftNode(node), moves: node.moves }];
    const drawn = view.drawThing(`node ${node.id}`, `node ${role}`, choices, face);
    drawn.classList.toggle("top", node.id === 1);
    const hasTimer = view.shows("timers") && !view.isPlain && node.timer !== null;
    drawn.style.setProperty("--left", `${hasTimer ? node.timer : 100}%`);

    const place = this.place(node.id);
    putAt(this.root.appendChild(drawn), place);
    this.obstacles.push(boxAt(drawn, place));
    this.addPlate(node);
    return drawn;
  }

  /**
   * Returns the colour of a node. Until a tour has introduced terms, only a leader has one.
   * @param {RaftNode} node
   */
  fill({ role, term }) {
    if (role === "down" || term === 0) return "var(--bg)";
    const hasColour = this.view.shows("terms") || (role === "leader" && this.view.shows("roles"));
    return hasColour ? `color-mix(in srgb, ${termColour(term)} 60%, var(--bg))` : "var(--bg)";
  }

  /** @param {RaftNode} node */
  addPlate(node) {
    const place = this.place(node.id);
    const isBelow = place.y > this.height * 0.6;
    const plate = span(`plate ${isBelow ? "below" : "above"}`);
    plate.dataset.node = String(node.id);
    if (!this.view.shows("grid") && this.view.shows("logs")) {
      plate.append(drawLogStrip(node, this.view));
    }
    plate.append(span("standing", ...drawStanding(node, this.view)));
    const details = this.view.shows("details") ? detailsOfNode(node) : [];
    plate.append(...details.map((detail) => span("details", detail)));

    const box = boxAt(this.root.appendChild(plate), place);
    box.y += ((isBelow ? 1 : -1) * (this.size + box.height)) / 2;
    box.x = clamp(box.x, box.width / 2, this.width - box.width / 2);
    putAt(plate, box);
    this.obstacles.push(box);
  }

  /** @param {Link} link */
  addLink({ a, b, cut, moves }) {
    const text = `The link between n${a} and n${b}${cut ? " is cut" : ""}`;
    const drawn = this.view.drawThing(`link ${a} ${b}`, "link", [{ text, moves }]);
    const from = this.rim(a, this.place(b));
    const to = this.rim(b, this.place(a));
    putBetween(this.root.appendChild(drawn), from, to);
    if (!cut) return;

    drawn.classList.add("cut");
    // Links cross, so the word lies above them all. A tap on it selects its own link.
    const scissors = this.root.appendChild(span("scissors", "✂ cut"));
    const middle = along(from, to, 0.5);
    scissors.onclick = (click) => {
      click.stopPropagation();
      drawn.click();
    };
    putAt(scissors, middle);
    this.obstacles.push(boxAt(scissors, middle));
  }
}

/**
 * Returns the first line of a plate: the most telling fact about a node that may be shown.
 * @param {RaftNode} node
 * @param {BoardView} view
 * @returns {(Node | string)[]}
 */
function drawStanding({ role, vote, votes, copies, term }, view) {
  if (role === "down") return [span("fault", "✕ down")];
  if (votes && view.shows("votes")) return drawShare(votes, "votes");
  if (copies && !view.shows("grid") && view.shows("copies")) return drawShare(copies, "copies");
  if (role === "leader") return view.shows("roles") ? [make("b", {}, role)] : [];
  if (role !== "follower") return [role];
  if (vote > 0 && view.shows("votes") && view.shows("terms")) {
    return ["voted for ", withColour(span("filled", `n${vote}`), termColour(term))];
  }
  if (view.shows("grid")) return ["no vote"];
  return view.shows("followers") ? [role] : [];
}

/**
 * Draws a dot for each voter, and fills those that count: "●●○ 2 of 3 votes".
 * @param {Share} share
 * @param {string} noun
 */
function drawShare({ count, voters }, noun) {
  const dots = Array.from({ length: voters }, (_, at) => span(at < count ? "pip full" : "pip"));
  return [...dots, make("b", {}, ` ${count} of ${voters} ${noun}`)];
}

/**
 * Returns the facts that only some games have.
 * @param {RaftNode} node
 */
function detailsOfNode({ members, held }) {
  const details = [];
  if (members !== null) details.push(`members ${members}`);
  if (held !== null) details.push(held > 0 ? `‖ disk held (${held})` : "‖ disk held");
  return details;
}

/**
 * Returns the text of a node's menu.
 * @param {RaftNode} node
 */
function describeRaftNode(node) {
  const facts = [`n${node.id}: ${node.role} in term ${node.term}`];
  if (node.vote > 0) facts.push(`has voted for n${node.vote}`);
  return [...facts, ...detailsOfNode(node)].join(", ");
}
