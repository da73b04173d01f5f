// Draws messages as arrows from the time they are sent to the time they arrive. If there are too
// many arrows, shows the number of messages that each node received.

import { above, atEvent } from "./model.js";
import { LINE, arrowHead, cross, line } from "./pen.js";
import { BAR } from "./peers.js";

const ARROWS = 2000; // if a frame has more arrows than this, they are only counted
const NAMED = 160; // if a frame has more arrows than this, they have no labels
const LOST = 0.55; // the part of the way that the arrow of a lost message covers
const WIDTHS = [280, 150]; // the most room for a label, and the room for a second try
const RANK = { vote: 0, snapshot: 1, other: 2, append: 3, beat: 4 }; // the rarest kinds get their labels first

/** Draws the messages of a frame. */
export function drawArrows(lanes) {
  const { model, begin, end } = lanes;
  const sent = above(model.arrows, begin - 1, (a) => a.i);
  const arrived = above(model.ends, begin - 1, (a) => a.end);
  const stop = above(model.arrows, end - 1, (a) => a.i);
  if (stop - sent > ARROWS) {
    drawDensity(lanes, sent, stop);
    return;
  }
  const frame = new Set();
  for (let k = sent; k < stop; k++) frame.add(model.arrows[k]);
  for (let k = arrived; k < model.ends.length && model.ends[k].end < end; k++) frame.add(model.ends[k]);
  const shown = [...frame].filter((arrow) => !lanes.hidden.has(arrow.family));
  shown.sort((a, b) => !a.altered - !b.altered || RANK[a.family] - RANK[b.family] || a.i - b.i);
  for (const arrow of shown) drawArrow(lanes, arrow);
  const named = shown.filter((arrow) => lanes.wanted(arrow.i) || lanes.wanted(arrow.end));
  if (named.length > NAMED) return;
  // No label may hide the cross of a lost message.
  for (const { x, y, x2, y2, lost } of named.map((arrow) => shape(lanes, arrow))) {
    if (lost) lanes.labels.avoid(x + (x2 - x) * LOST, y + (y2 - y) * LOST, 4);
  }
  const lines = labelLines(lanes);
  for (const arrow of named) {
    if (arrow.family === "beat" && !arrow.why && named.length > 40) continue;
    nameArrow(lanes, arrow, lines);
  }
}

function shape(lanes, arrow) {
  const [y, y2] = [lanes.barY(arrow.from, arrow.region), lanes.barY(arrow.to, arrow.region)];
  const x = lanes.xOf(arrow.i);
  let x2 = arrow.end >= 0 ? lanes.xOf(arrow.end) : x;
  const [lost, open] = [arrow.why !== "", arrow.end < 0];
  if (open || (lost && x2 - x < 14)) x2 = x + 16;
  const toward = y2 > y ? 1 : -1;
  return { x, y: y + toward * (BAR / 2), x2, y2: y2 - toward * (BAR / 2), lost, open, nowhere: y < 0 || y2 < 0 };
}

function drawArrow(lanes, arrow) {
  const { g } = lanes;
  let { x, y, x2, y2, lost, open, nowhere } = shape(lanes, arrow);
  if (nowhere) return;
  g.strokeStyle = lanes.colour(arrow.altered ? "--bad" : `--${arrow.family}`);
  g.fillStyle = g.strokeStyle;
  g.lineWidth = arrow.family === "beat" ? 0.8 : 1.4;
  g.globalAlpha = lanes.wanted(arrow.i) || lanes.wanted(arrow.end) ? (arrow.family === "beat" ? 0.7 : 1) : 0.12;
  if (lost || open) {
    // The arrow of a lost message ends on the way.
    [x2, y2] = [x + (x2 - x) * LOST, y + (y2 - y) * LOST];
    g.setLineDash([4, 3]);
  }
  line(g, x, y, x2, y2);
  g.setLineDash([]);
  if (lost) {
    g.strokeStyle = lanes.colour("--bad");
    g.lineWidth = 1.6;
    cross(g, x2, y2, 3.5);
  } else if (!open) {
    arrowHead(g, x, y, x2, y2, arrow.family === "beat" ? 4 : 6);
  }
  g.globalAlpha = 1;
}

// Leaves out the term of an append if it is the sender's own, because the sender's lane shows it.
// Votes keep it.
function words({ model }, { i, from, region, family, text }) {
  const term = family !== "vote" && atEvent(model.states.get(`${from}/${region}`), i)?.term;
  return text.startsWith(`term=${term} `) ? text.slice(text.indexOf(" ") + 1) : text;
}

// Returns the heights at which a message's label may stand: lines of text between the visible bars.
// Labels that share these lines pack without gaps, and none covers a bar.
function labelLines(lanes) {
  const bars = [];
  for (const { what, n, regions } of lanes.rows) {
    if (what !== "node") continue;
    const visible = regions.filter((region, at) => at === 0 || lanes.model.states.get(`${n}/${region}`)[0].i < lanes.end);
    bars.push(...(regions.length > 0 ? visible : [0]).map((region) => lanes.barY(n, region)));
  }
  const lines = [];
  bars.forEach((bar, at) => {
    const last = (bars[at + 1] ?? lanes.height) - LINE;
    for (let y = bar + LINE; y <= last; y += LINE) lines.push(y);
  });
  return lines;
}

function nameArrow(lanes, arrow, lines) {
  const { g, left, right, labels } = lanes;
  const { x, y, x2, y2, lost, open, nowhere } = shape(lanes, arrow);
  if (nowhere) return;
  g.fillStyle = lanes.colour(lost || arrow.altered ? "--bad" : `--${arrow.family}`);
  // The change comes first, because a long label loses its end.
  const kind = arrow.altered ? `${arrow.kind} (${arrow.altered})` : arrow.kind;
  const text = `${kind} ${words(lanes, arrow)}`.trim() + (lost ? ` \u2717 ${arrow.why}` : "") + (arrow.twice ? " (twice)" : "");
  // Try the lines that the arrow crosses, from its middle outwards. A lost arrow ends on the way.
  const reach = lost || open ? LOST : 1;
  const places = lines
    .map((height) => ({ height, part: (height - y) / (y2 - y) }))
    .filter(({ part }) => part > 0 && part < reach)
    .sort((a, b) => Math.abs(a.part - reach / 2) - Math.abs(b.part - reach / 2));
  for (const room of WIDTHS) {
    const label = labels.fit(text, room);
    // A label stands to the right of its arrow, or else to the left.
    for (const offset of label ? [5, -5 - label.width] : []) {
      for (const { height, part } of places) {
        const at = x + (x2 - x) * part + offset;
        if (at > left && at + label.width < right && labels.place(label, at, height)) return;
      }
    }
  }
}

function drawDensity(lanes, first, stop) {
  const { g, model, left, right } = lanes;
  const columns = Math.ceil((right - left) / 4);
  const heard = new Map(model.nodes.map((n) => [n, new Uint32Array(columns + 1)]));
  const by = Math.max(1, Math.floor((stop - first) / 10000));
  let most = 1;
  for (let k = first; k < stop; k += by) {
    const arrow = model.arrows[k];
    if (lanes.hidden.has(arrow.family)) continue;
    const at = Math.floor((lanes.xOf(arrow.i) - left) / 4);
    if (at >= 0 && at <= columns) most = Math.max(most, ++heard.get(arrow.to)[at]);
  }
  g.fillStyle = lanes.colour("--beat");
  g.globalAlpha = 0.45;
  for (const row of lanes.rows) {
    if (row.what !== "node") continue;
    const base = row.y + row.height - 3;
    heard.get(row.n).forEach((count, at) => {
      const tall = (count / most) * (row.height - BAR - 12);
      if (count > 0) g.fillRect(left + at * 4, base - tall, 3, tall);
    });
  }
  g.globalAlpha = 1;
}
