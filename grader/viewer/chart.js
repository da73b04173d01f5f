// Draws a story: the run of a test without a network. Its lanes stand side by side, and time runs
// down, so that each step has room for its whole text. Steps far from the facts and the cursor are
// folded. The chart takes the place of the list of events, and has the same methods.

import { element } from "./grid.js";
import { above } from "./model.js";

const LAST = 14; // the steps before the end that are never folded
const AROUND = 2; // the same, on each side of a fact and of the cursor
const SHORTEST_FOLD = 4;
const UNFOLDS = 100; // the most steps that one click opens
const WIDEST_TEXT = 78; // a longer text begins further left, in characters

/** The steps of a story, as arrows between its lanes. */
export class Chart {
  constructor(box, model, chosen) {
    Object.assign(this, { box, model, events: [], cursor: -1, shown: "", unfolded: new Set() });
    this.places = lanePlaces(model.lanes);
    this.rows = element("div", { className: "steps" });
    box.append(this.heads(), this.rows);
    const end = model.violation >= 0 ? model.violation : model.count - 1;
    this.unfold(end - LAST, end);
    for (const fact of model.facts.filter((i) => i >= 0)) this.unfold(fact - AROUND, fact + AROUND);
    this.rows.addEventListener("click", (click) => {
      const row = click.target.closest("[data-event]");
      if (row) chosen(Number(row.dataset.event));
    });
  }

  heads() {
    const heads = this.model.lanes.map(({ n, name, subject }) => {
      const head = element("span", { className: subject ? "subject" : "" }, name);
      if (subject) head.append(element("small", {}, "your code"));
      head.style.left = `${this.places.get(n)}%`;
      return head;
    });
    return element("div", { className: "heads" }, ...heads);
  }

  unfold(first, last) {
    for (let i = first; i <= last; i++) this.unfolded.add(i);
  }

  set(events) {
    this.events = events;
    // The results of a filter are what the reader has asked to see.
    if (events.length < this.model.count) events.slice(-UNFOLDS).forEach((i) => this.unfolded.add(i));
    this.shown = "";
    this.draw();
  }

  /** Returns the event of the list that is nearest to `i`, if possible not after it. */
  nearest(i) {
    return Math.max(0, above(this.events, i) - 1);
  }

  /** Marks an event, and scrolls to it if it is not visible. */
  mark(i) {
    this.cursor = i;
    this.unfold(i - AROUND, i + AROUND);
    this.draw();
    const row = this.rows.querySelector(".at");
    if (!row) return;
    const { box } = this;
    const bottom = this.rows.offsetTop + row.offsetTop + row.offsetHeight;
    if (row.offsetTop < box.scrollTop) box.scrollTop = row.offsetTop;
    else if (bottom > box.scrollTop + box.clientHeight) box.scrollTop = bottom - box.clientHeight + 8;
  }

  draw() {
    const state = `${this.cursor} ${this.unfolded.size}`;
    if (state === this.shown) return;
    this.shown = state;
    const rows = [...this.places.values()].map(lifeline);
    let folded = [];
    const flush = () => {
      if (folded.length >= SHORTEST_FOLD) rows.push(this.fold(folded));
      else rows.push(...folded.map((i) => this.step(i)));
      folded = [];
    };
    for (const i of this.events) {
      if (this.unfolded.has(i)) {
        flush();
        rows.push(this.step(i));
      } else {
        folded.push(i);
      }
    }
    flush();
    this.rows.replaceChildren(...rows);
  }

  fold(events) {
    const what = events[0] === 0 ? "earlier steps" : "steps";
    const button = element("button", { className: "fold" }, `\u25b8 ${events.length} ${what}${summary(this.model, events)}`);
    button.addEventListener("click", () => {
      events.slice(-UNFOLDS).forEach((i) => this.unfolded.add(i));
      this.draw();
    });
    return button;
  }

  step(i) {
    const { model, places } = this;
    const line = model.lines[i];
    const row = element("div", { className: `step s-${line.kind ?? line.k}${i === this.cursor ? " at" : ""}` });
    row.dataset.event = i;
    const tags = model.facts.flatMap((fact, at) => (fact === i ? [element("b", { className: "tag" }, "AB"[at])] : []));
    const words = stepText(model, i);
    const text = element("span", { className: "text" }, ...tags, words);
    row.append(text);
    if (line.n === undefined) return row;
    const from = places.get(line.n);
    const to = places.get(line.to) ?? from;
    const left = Math.min(from, to);
    const room = Math.min(words.length + 3 * tags.length + 2, WIDEST_TEXT);
    text.style.marginLeft = `max(0px, min(${left}% + 8px, 100% - ${room}ch))`;
    const wire = element("div", { className: `wire ${direction(from, to)}` });
    wire.style.marginLeft = `${left}%`;
    wire.style.width = `${Math.abs(to - from)}%`;
    row.append(wire);
    return row;
  }
}

// Returns the middle of each lane, in percent of the width. A lane with a long name is wider.
function lanePlaces(lanes) {
  const width = ({ name, subject }) => Math.max(name.length, subject ? 8 : 0) + 2;
  const whole = lanes.reduce((sum, lane) => sum + width(lane), 0);
  const places = new Map();
  let used = 0;
  for (const lane of lanes) {
    places.set(lane.n, (100 * (used + width(lane) / 2)) / whole);
    used += width(lane);
  }
  return places;
}

function lifeline(place) {
  const life = element("i", { className: "life" });
  life.style.left = `${place}%`;
  return life;
}

function direction(from, to) {
  if (from === to) return "here";
  return to > from ? "right" : "left";
}

function stepText(model, i) {
  const line = model.lines[i];
  if (line.k === "violation") return `Rule broken: ${line.what}`;
  return line.text ?? model.words[i];
}

// Names the calls that most of these steps are.
function summary(model, events) {
  const counts = new Map();
  for (const i of events) {
    const { kind, text } = model.lines[i];
    if (kind !== "plain") continue;
    const [name] = /\b(?:\w+::\w+|[A-Z]\w+|[a-z]+_\w+|tick)\b/.exec(text) ?? [];
    if (name) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const commonest = [...counts].filter(([, count]) => count > 1).sort((a, b) => b[1] - a[1]);
  return commonest.slice(0, 3).map(([name, count]) => ` \u00b7 ${name} \u00d7${count}`).join("");
}
