// Draws a cluster: the ranges of keys across, and the stores down.
//
// The board is one grid. Its first row names the regions, and each further row is a store. A cell
// is the copy of one region on one store, with its keys (copies.js). Below the stores stand Ann,
// her map and her request (route.js), and below the grid the scheduler's plans.
//
// Epochs and tombstones would crowd the board. They are in the menus, and are drawn only while the
// caption names them, or while a copy has missed a change of its members. A question's figure
// always has them, since it has no menus.
//
// A tour can introduce these parts:
//
// - `room`: how full each store is. Only a tour has this part.
// - `regions`: the names, ranges and colours of the regions.
// - `request`: the arrow of the last request. `retry` adds the attempt after a refusal.
// - `map`: Ann's map of the regions.
// - `leaders`: the crowns.
// - `scheduler`: the reason of its last plan.
// - `details`: the steps of the plans, and the roles, epochs and tombstones of the copies.

import { colourWords, regionColour, shareRegionColours, withColour } from "./colours.js";
import { drawCopy, epochText, fitKeys, inGrid, moveCopies, showsConfVer } from "./copies.js";
import { make, scroller, span } from "./dom.js";
import { drawLogs } from "./logs.js";
import { drawRoute } from "./route.js";
/** @import { BoardView, Layout } from "./board.js" */
/** @import { ClusterPicture, DrawnRegion, Plan, Thing } from "./types.js" */
/** @import { Store } from "./types/cluster" */

/**
 * What a drawing of a cluster shows.
 * @typedef {object} ClusterStyle
 * @property {Thing} thing
 * @property {(part: string) => boolean} shows
 * @property {boolean} hasEpochs
 * @property {boolean} hasTombstones
 * @property {boolean} [isPlain] True if even the menus have no epochs and no logs.
 * @property {boolean} isNarrow True if a column has no room for a phrase.
 * @property {boolean} [hasRoom] True if each store says how full it is.
 * @property {string} [askedKey] The key of the last request.
 */

/** In pixels: the column of the stores' names, and the least that a phrase and a region need. */
const CLUSTER_WIDTHS = { names: 56, phrase: 104, region: 54, logsInMenu: 310 };

/** The number of keys for which a store has room, in the story of a tour. */
const ROOM_OF_STORE = 6;

/**
 * @param {BoardView} view
 * @param {Layout} layout
 * @param {ClusterPicture} picture
 * @param {{ earlier: ClusterPicture | null, scrollLeft: number }} past The picture one move ago, if
 *   the reader has seen it, and how far the reader had scrolled through the regions.
 */
export function fillCluster(view, { main, side, general }, picture, { earlier, scrollLeft }) {
  const style = clusterStyle(view, picture, main.clientWidth);
  const grid = drawRegionGrid(picture, style);
  grid.append(...drawRoute(picture, style));
  grid.classList.toggle("moved", earlier !== null);
  const box = scroller("store", "the regions and their copies", grid);
  main.append(box, ...drawScheduler(picture, style));
  side.append(general);
  shareRegionColours(surroundingsOf(view.root), picture.regions);

  box.after(drawClusterLegend(picture, style, box.scrollWidth > box.clientWidth));
  fitKeys(grid);
  box.scrollTo(scrollLeft, 0);
  scrollToNews(box);
  if (earlier) moveCopies(grid, earlier, picture);
}

/**
 * Returns the largest part of the page that has no other board. The sentences in it are about this
 * board, and need its colours.
 * @param {HTMLElement} board
 */
function surroundingsOf(board) {
  let part = board;
  while (part.parentElement?.querySelectorAll(".board").length === 1) part = part.parentElement;
  return part;
}

/**
 * Draws the figure of a question, which has neither keys nor a client.
 * @param {{ stores: Store[], regions: DrawnRegion[] }} figure
 * @param {Thing} thing
 * @param {number} width
 */
export function drawCluster(figure, thing, width) {
  const isNarrow = hasNarrowColumns(figure.regions, width);
  const style = { thing, shows: () => true, hasEpochs: true, hasTombstones: true, isNarrow };
  const grid = drawRegionGrid(figure, style);
  shareRegionColours(grid, figure.regions);
  return [scroller("store", "the regions and their peers", grid)];
}

/**
 * @param {BoardView} view
 * @param {ClusterPicture} picture
 * @param {number} width
 * @returns {ClusterStyle}
 */
function clusterStyle(view, { caption, regions, request }, width) {
  const named = view.shows("details") ? caption.join(" ") : "";
  return {
    thing: view.drawThing,
    shows: (part) => view.shows(part),
    isPlain: view.isPlain,
    hasEpochs: !view.isPlain && /version|epoch/.test(named),
    hasTombstones: /tombstone/.test(named),
    isNarrow: hasNarrowColumns(regions, width),
    hasRoom: view.parts?.has("room"),
    askedKey: view.shows("request") ? request?.key : undefined,
  };
}

/**
 * @param {DrawnRegion[]} regions
 * @param {number} width
 */
function hasNarrowColumns(regions, width) {
  return (width - CLUSTER_WIDTHS.names) / regions.length < CLUSTER_WIDTHS.phrase;
}

/**
 * @param {{ stores: Store[], regions: DrawnRegion[] }} picture
 * @param {ClusterStyle} style
 */
function drawRegionGrid({ regions, stores }, style) {
  const grid = make("div", { className: "ranges" });
  grid.classList.toggle("narrow", style.isNarrow);
  grid.classList.toggle("lone", stores.length === 1 && regions.length === 1);
  grid.style.setProperty("--stores", String(stores.length));
  const columns = `repeat(${regions.length}, minmax(${CLUSTER_WIDTHS.region}px, 1fr))`;
  grid.style.gridTemplateColumns = `var(--names, ${CLUSTER_WIDTHS.names}px) ${columns}`;

  for (const store of stores) {
    const shelf = span(store.states.includes("down") ? "shelf down" : "shelf");
    grid.append(inGrid(shelf, store.id + 1, "1 / -1"));
    grid.append(inGrid(drawStoreName(store, regions, style), store.id + 1, 1));
  }
  regions.forEach((region, place) => {
    if (style.shows("regions")) grid.append(inGrid(drawRegionName(region, style), 1, place + 2));
    for (const { id } of stores) {
      const copy = drawCopy(region, id, style);
      if (copy) grid.append(inGrid(copy, id + 1, place + 2));
    }
  });
  return grid;
}

/**
 * @param {Store} store
 * @param {DrawnRegion[]} regions
 * @param {ClusterStyle} style
 */
function drawStoreName({ id, states, moves }, regions, { thing, hasRoom }) {
  const state = states.join(", ");
  const removed = regions.filter(({ peers }) => peers[id - 1].role === "tombstone");
  const sentences = [`Store ${id}: ${state || "up"}.`];
  for (const region of removed) sentences.push(`It has a tombstone of r${region.id}.`);
  const choices = [{ text: sentences.join(" "), moves }];
  const note = hasRoom && !state ? drawRoom(id, regions) : span("state", state);
  return thing(`store ${id}`, "head", choices, make("b", {}, `s${id}`), note);
}

/**
 * @param {number} store
 * @param {DrawnRegion[]} regions
 */
function drawRoom(store, regions) {
  const { length } = regions.flatMap(({ peers }) => peers[store - 1].keys ?? []);
  if (length >= ROOM_OF_STORE) return span("room full", "full");
  return span("room", `${length} of ${ROOM_OF_STORE}`);
}

/**
 * @param {DrawnRegion} region
 * @param {ClusterStyle} style
 */
function drawRegionName(region, style) {
  const { thing, hasEpochs, isNarrow, isPlain } = style;
  const { id, epoch, keys, moves } = region;
  const count = `${keys} ${keys === 1 ? "key" : "keys"}`;
  const text = `Region ${id}: ${rangeInWords(region)}. It holds ${count}.`;
  const details = {
    text: `${text} Its epoch is ${epochText(epoch)}: v counts splits, and c changes of its members.`,
    picture: () => drawRegionLogs(region),
  };
  const choices = [isPlain ? { text, moves } : { ...details, moves }];
  const name = make("b", { className: "filled" }, `r${id}`);
  const range = span("range", isNarrow ? shortRange(region) : rangeInWords(region));
  const header = thing(`region ${id}`, "region", choices, name, range);
  const [, version] = epoch;
  const inWords = isNarrow ? `v${version}` : `version ${version}`;
  if (showsConfVer(region, style)) header.append(span("epoch", epochText(epoch)));
  else if (hasEpochs) header.append(span("epoch", inWords));
  return withColour(header, regionColour(id));
}

/** @param {DrawnRegion} region */
function rangeInWords({ start, end }) {
  // A boundary such as "fig+" lies just after its key.
  const lower = start.endsWith("+") ? `after ${start.slice(0, -1)}` : `from ${start}`;
  const upper = end.endsWith("+") ? `up to ${end.slice(0, -1)}` : `before ${end}`;
  if (start && end) return `${lower}, ${upper}`;
  if (start) return start.endsWith("+") ? lower : `${lower} on`;
  return end ? upper : "all keys";
}

/**
 * Names only the first key, since the next column begins with the end.
 * @param {DrawnRegion} region
 */
function shortRange({ start, end }) {
  const range = start ? `${start}…` : `…${end}`;
  return range.replace("+", "");
}

/** @param {DrawnRegion} region */
function drawRegionLogs({ peers }) {
  const nodes = peers.flatMap(({ role, log }, at) => (log ? [{ id: at + 1, role, log }] : []));
  const [logs] = drawLogs(nodes, CLUSTER_WIDTHS.logsInMenu, false, "s");
  return logs;
}

/**
 * Explains only the signs that the board has now.
 * @param {ClusterPicture} picture
 * @param {ClusterStyle} style
 * @param {boolean} scrolls
 */
function drawClusterLegend({ regions }, style, scrolls) {
  const notes = ["A box is a copy, and ♛ marks the leader."];
  const copies = regions.flatMap(({ peers }) => peers);
  if (scrolls) notes.unshift(`${regions.length} regions: scroll sideways.`);
  if (copies.some(({ isOld }) => isOld)) notes.push("A dashed box is out of date.");
  if (regions.some((region) => showsConfVer(region, style))) {
    notes.push("v is the version, and c the conf_ver.");
  }
  if (regions.some(({ differing }) => differing.length > 0)) {
    notes.push("The copies disagree about a red key.");
  }
  if (copies.some(({ missing }) => missing.length > 0)) notes.push("A struck key is missing.");
  return make("p", { className: "legend" }, notes.join(" "));
}

/**
 * Brings the damage, or else the key of the request, into view.
 * @param {HTMLElement} box
 */
function scrollToNews(box) {
  const news = box.querySelector(".wrong") ?? box.querySelector(".asked");
  const copy = news?.closest(".peer")?.getBoundingClientRect();
  if (!copy) return;
  const { left, right } = box.getBoundingClientRect();
  const isInView = copy.left >= left + CLUSTER_WIDTHS.names && copy.right <= right + 1;
  if (!isInView) box.scrollBy(copy.right - right, 0);
}

/**
 * Draws the plans that are under way. A tour has no caption, so it gets the last reason instead.
 * @param {ClusterPicture} picture
 * @param {ClusterStyle} style
 */
function drawScheduler(picture, { shows }) {
  const { plans } = picture;
  if (!shows("scheduler")) return [];
  const hasDetails = shows("details");
  if (hasDetails && plans.length === 0) return [];
  const reason = make("p", {}, ...colourWords(describeScheduler(picture, shows("retry")), []));
  const lines = hasDetails ? plans.map(drawPlan) : [reason];
  const name = make("b", {}, "Scheduler");
  return [scroller("plans", "the scheduler's plans", name, make("div", {}, ...lines))];
}

/**
 * Says what the scheduler has done in a step of a tour.
 * @param {ClusterPicture} picture
 * @param {boolean} showsRetry
 */
function describeScheduler({ reasons, request }, showsRetry) {
  if (reasons.length > 0) return `gave this reason before it acted: “${reasons[0]}”`;
  const retry = showsRetry ? request?.attempts[1] : null;
  return retry ? `tells Ann that r${retry.region} is at s${retry.store}.` : "watches the stores.";
}

/** @param {Plan} plan */
function drawPlan({ region, reason, steps, at }) {
  const order = region > 0 ? `Your order for r${region}:` : "Your order:";
  const line = make("p", {}, ...colourWords(reason ?? order, []));
  steps.forEach((step, place) => {
    if (place === at) line.append(" ", make("b", {}, `▶ ${step}`));
    else line.append(" ", span("step", `${place < at ? "✓" : "→"} ${step}`));
  });
  return line;
}
