// Lays out the board of a Raft group.
//
// ring.js draws the nodes and their links, chips.js the messages, callers.js the clients, and
// logs.js the logs. travel.js then animates the move. The logs are below the ring, where they have
// the whole width, unless the board is much wider than high.
//
// A tour begins with bare nodes and clients, and can introduce these parts:
//
//   logs              each log beside its node, without its empty entries
//   roles             the leader's crown and colour
//   heartbeats        the leader's heartbeats
//   followers         that word at the other nodes
//   messages          appends that carry a client's entry
//   acknowledgements  the answers to appends
//   copies            the number of disks that have the leader's last entry
//   commits           the frames of committed entries
//   votes             requests for votes, their answers, each node's vote and a candidate's count
//   terms             the term of each node and message, with its colour
//   timers            the rim of a node as its timer
//   details           members and held disks
//   grid              the whole game: all messages, and the logs in a grid with their indexes

import { addCallers, drawRequests } from "./callers.js";
import { addChips } from "./chips.js";
import { SCROLL_END, make, span, wantsMotion } from "./dom.js";
import { drawLogs, markProgress } from "./logs.js";
import { putAt, spread } from "./plane.js";
import { Ring } from "./ring.js";
import { Travel, rememberRing } from "./travel.js";
/** @import { BoardView, Layout } from "./board.js" */
/** @import { RaftPicture } from "./types.js" */

/** Below this width, a board has no room for the whole list of requests beside the logs. */
const RAFT_WIDE = 560;

/** Below this width, the board is half of a dialog, which may hide the ring and its people. */
const RAFT_SLIM = 260;

/** From this height on, the row of a log has room for two lines of words. */
const TALL_ROW = 46;

/** Below this height, the marks under the logs of five nodes would take the ring's room. */
const FLAT_ROW = 25;

/**
 * @param {BoardView} view
 * @param {Layout} layout
 * @param {RaftPicture} picture
 * @param {RaftPicture | null} earlier The picture before this move, if messages should travel.
 */
export function fillRaft(view, { main, side, general }, picture, earlier) {
  if (view.canMove && general.children.length === 0) {
    general.append(span("legend", "Select a node or a link."));
  }
  const root = make("div", { className: "ring" });
  main.append(root, general);
  const grid = view.shows("grid") ? fillRaftSide(view, side, picture) : null;

  // The ring comes last, because it gets the room that the other parts leave.
  const ring = new Ring(root, picture, view);
  for (const node of picture.nodes) {
    const drawn = ring.addNode(node);
    if (!grid || node.progress.length === 0) continue;
    drawn.addEventListener("click", () => markProgress(grid, node));
    if (node.id === picture.tracker && !view.isPlain) markProgress(grid, node);
  }
  for (const link of picture.links) ring.addLink(link);
  const callers = addCallers(ring);
  const chips = addChips(ring);

  const floating = [...chips, ...callers];
  const boxes = floating.map(({ box }) => box);
  spread(boxes, ring.obstacles, ring);
  for (const { element, box } of floating) putAt(element, box);

  if (earlier && wantsMotion()) {
    const travel = new Travel(ring, earlier);
    travel.sendGhosts();
    for (const node of picture.nodes) travel.change(node);
    for (const chip of chips) travel.launch(chip);
    for (const caller of callers) travel.speak(caller);
  }
  rememberRing(ring, chips);
}

/**
 * Draws the logs and the list of requests, and returns the grid of the logs.
 * @param {BoardView} view
 * @param {HTMLElement} side
 * @param {RaftPicture} picture
 */
function fillRaftSide(view, side, picture) {
  const { clientWidth: width, clientHeight: height } = view.root;
  const isAbreast = width >= RAFT_WIDE && width > 1.85 * height;
  side.parentElement?.classList.toggle("abreast", isAbreast);
  // The rows share a part of the board's height. raft.css sets their limits.
  const share = isAbreast ? 0.6 : 0.31;
  const row = (share * height) / picture.nodes.length;
  side.style.setProperty("--row", `${row}px`);
  side.classList.toggle("flat", row < FLAT_ROW && picture.nodes.length >= 5);

  const listed = listedRequests(picture, width);
  const logs = make("div", { className: "ledger" });
  side.append(logs);
  const list = listed.length > 0 ? side.appendChild(drawRequests(listed, view.drawThing)) : null;
  const [grid, legend] = drawLogs(
    picture.nodes,
    logs.clientWidth,
    list !== null,
    "n",
    row >= TALL_ROW,
  );
  logs.append(grid, legend);
  list?.scrollTo(0, SCROLL_END);
  return grid;
}

/**
 * Returns the requests for the list. It is left out where the people already say enough.
 * @param {RaftPicture} picture
 * @param {number} width
 */
function listedRequests({ requests }, width) {
  if (width < RAFT_SLIM) return requests;
  if (width >= RAFT_WIDE) return requests.length > 1 ? requests : [];
  // A narrow ring is sure to have room for two people, and each shows only its newest request.
  const waiting = requests.filter(({ answer }) => answer === "waiting");
  const wronged = requests.filter((attempt) => attempt.wronged);
  const isReplaced = wronged.some(
    (attempt) => requests.findLast(({ client }) => client === attempt.client) !== attempt,
  );
  const urgent = requests.filter((one) => waiting.includes(one) || wronged.includes(one));
  return isReplaced || urgent.length > 2 ? urgent : [];
}
