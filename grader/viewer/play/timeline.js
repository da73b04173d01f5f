// Draws the keys of a store on a timeline, for the game of transactions and for the exams.
//
//                     Cy's snapshot
//     ann   [ 100        ┊  [ 85                ] <─╮
//     bob   [ 100        ┊                      ]   │
//                 [ lock of Ann: 115            ] ──╯
//           2     10     20 30                  time
//
// Each key is a band. A version is a bar from its commit to the next one, so a snapshot sees the
// bars that its line crosses. A lock hangs below its key's versions, from its start timestamp on,
// and has an arrow to its primary. Whatever belongs to a client has that client's colour.
//
// The timeline is a CSS grid, and nothing here is measured, so it also works before it is on a
// page. Each timestamp has one column, so a long wait takes no room. Each band has six rows: a
// margin, four quarters, and a margin. A bar is two quarters high, and an arrow can thus end at
// the grid line in its middle.
//
// A tour can hide these parts: `versions` (all but the newest), `time` (the axis), `snapshots`
// (their lines, and the marks of reads) and `primaries`. Only a tour has the part `machines`, which
// draws each key on a machine of its own. A game has one store, but the protocol treats each key
// alone, so the same requests would have the same results on several.

import { clientColour, withColour } from "./colours.js";
import { capitalize, make, scroller, span } from "./dom.js";
/** @import { FigureOf, Key, Place, TxnPicture, Version } from "./types.js" */

/** The grid lines of a band, counted from its top. */
const BAND = { upperBar: 1, middleBar: 2, lowerBar: 3, height: 6 };

/** The grid has the snapshots' labels in its first row, and the keys' names in its first column. */
const FIRST_BAND_ROW = 2;
const FIRST_TIME_COLUMN = 2;

/** @typedef {{ start: number, commit: number }} Writer */

/**
 * @typedef {object} TimelineOptions
 * @property {(part: string) => boolean} [shows] Returns false for a part that is hidden.
 * @property {boolean} [hasMachines] If true, each band is a machine.
 * @property {boolean} [isForPaper] If true, versions are points, and no snapshot has a line. The
 *   picture then no longer gives away which version a read sees.
 */

/**
 * Returns the timeline and its legend.
 * @param {TxnPicture | FigureOf<"timeline">} picture
 * @param {TimelineOptions} options
 */
export function drawTimeline(picture, options = {}) {
  const { shows = () => true, hasMachines = false, isForPaper = false } = options;
  const timeline = new Timeline(picture, shows, isForPaper);
  timeline.draw();
  if (hasMachines) timeline.drawMachines();
  return [
    scroller("store", "the versions and locks of each key", timeline.grid),
    make("p", { className: "legend" }, timeline.explain(picture.moreKeys)),
  ];
}

/**
 * Finds the element of a place. If the mark of a read is hidden, its version stands in for it.
 * @param {HTMLElement} root An element that contains a timeline.
 * @param {Place} place
 */
export function findPlace(root, { key, spot, at }) {
  const ofKey = [...root.querySelectorAll("span")].filter(({ dataset }) => dataset.of === key);
  const exact = ofKey.find(({ dataset }) => dataset.spot === spot && Number(dataset.at) === at);
  return exact ?? ofKey.findLast((one) => one.matches(".version") && Number(one.dataset.at) <= at);
}

/**
 * Returns the name of a client as the board writes it: "Ann", but "t1". Scripts ignore the case.
 * @param {string} name
 */
export function properName(name) {
  return /^[a-z]{2,}$/.test(name) ? capitalize(name) : name;
}

class Timeline {
  grid = make("div", { className: "timeline" });

  /**
   * @param {TxnPicture | FigureOf<"timeline">} picture
   * @param {(part: string) => boolean} shows
   * @param {boolean} isForPaper
   */
  constructor(picture, shows, isForPaper) {
    this.shows = shows;
    this.isForPaper = isForPaper;
    this.keys = shows("versions") ? picture.keys : picture.keys.map(withNewestRecord);

    const hasLines = shows("snapshots") && !isForPaper;
    const clients = hasLines ? picture.clients : [];
    this.readers = clients.filter(
      (client) => client.state === "running" || hasRival(client, clients, picture.keys),
    );
    // The badge of a committed primary would give away the answer to a question.
    this.marksDecisions = "reads" in picture && shows("primaries");
    this.committers = clients.filter(
      ({ state, commit }) => commit > 0 && ["running", "dead"].includes(state),
    );
    this.reads = hasLines && "reads" in picture ? picture.reads : [];

    this.stamps = this.collectStamps();
    // On paper, crossing arrows mislead, and each lock names its primary anyway.
    this.lanes = shows("primaries") && !isForPaper ? this.collectLanes() : [];
    const columns = shows("versions") ? Math.max(this.stamps.length, 1) : 1;
    /** The grid line at which the bars end. The arrows to the primaries lie to its right. */
    this.endColumn = FIRST_TIME_COLUMN + columns;
    this.axisRow = FIRST_BAND_ROW + BAND.height * this.keys.length;
  }

  /** Returns the timestamps that get a column, in their order. */
  collectStamps() {
    const stamps = new Set([
      ...this.keys.flatMap(({ records }) => records.map(({ at }) => at)),
      ...this.keys.flatMap(({ lock }) => (lock ? [lock.at] : [])),
      ...this.readers.map(({ start }) => start),
      ...this.committers.map(({ commit }) => commit),
      ...this.reads.map(({ at }) => at),
    ]);
    return [...stamps].sort((one, other) => one - other);
  }

  /** Returns the start of each transaction that needs a column for the arrows to its primary. */
  collectLanes() {
    const starts = this.keys.flatMap(({ name, lock }) =>
      lock && lock.primary !== name ? [lock.at] : [],
    );
    return [...new Set(starts)];
  }

  draw() {
    const times = `repeat(${this.endColumn - FIRST_TIME_COLUMN}, minmax(min-content, 1fr))`;
    const lanes = "var(--lane) ".repeat(this.lanes.length);
    const bands = "var(--margin) repeat(4, var(--quarter)) var(--margin) ".repeat(this.keys.length);
    this.grid.style.gridTemplateColumns = `max-content ${times} ${lanes} var(--edge)`;
    this.grid.style.gridTemplateRows = `auto ${bands} auto`;
    this.grid.classList.toggle("points", this.isForPaper);
    this.grid.classList.toggle("timeless", !this.shows("versions"));

    for (const key of this.keys) this.drawBand(key);
    for (const { name, start } of this.readers) this.drawLine("snapshot", name, start);
    for (const { name, commit } of this.committers) this.drawLine("commit", name, commit);
    if (this.shows("time")) this.drawAxis();
  }

  /** @param {Key} key */
  drawBand(key) {
    const rows = `${this.bandRow(key)} / span ${BAND.height}`;
    this.put(span("band"), rows, "1 / -1");
    this.put(make("b", { className: "key" }, key.name), rows, "1");

    this.drawVersions(key);
    for (const record of key.records.filter((one) => !isVersion(one))) {
      this.putOnKey(drawRecordMark(record), { key: key.name, spot: "record", at: record.at });
    }
    this.drawReads(key);
    this.drawLock(key);
  }

  drawMachines() {
    this.grid.classList.add("machines");
    for (const [place, band] of this.grid.querySelectorAll(".band").entries()) {
      band.append(span("machine", `machine ${place + 1}`));
    }
  }

  /** @param {Key} key */
  drawVersions(key) {
    const versions = key.records.filter(isVersion);
    if (key.records.length === 0) {
      this.put(span("vacant", "no value"), barRows(this.versionRow(key)), `${FIRST_TIME_COLUMN}`);
    }
    for (const [place, version] of versions.entries()) {
      const bar = drawVersionBar(version);
      if (this.marksDecisions && this.isPrimary(key, version)) this.markPrimary(key, version, bar);
      this.putOnKey(bar, { key: key.name, spot: "record", at: version.at });
      if (this.isForPaper) continue;
      const next = versions.at(place + 1);
      bar.style.gridColumnEnd = String(next ? this.column(next.at) : this.endColumn);
    }
  }

  /**
   * Gives a bar its badge. A later mark on the bar would cover the badge, so an invisible copy then
   * widens the bar's first column.
   * @param {Key} key
   * @param {Version} version
   * @param {HTMLElement} bar
   */
  markPrimary(key, { at }, bar) {
    bar.append(span("role", "primary"));
    const marks = [...key.records, ...this.reads.filter((read) => read.key === key.name)];
    if (marks.every((mark) => mark.at <= at)) return;
    const strut = span("strut", bar.cloneNode(true));
    this.put(strut, barRows(this.versionRow(key)), `${this.column(at)}`);
  }

  /**
   * Returns true if a lock still points to this version.
   * @param {Key} key
   * @param {Version} version
   */
  isPrimary({ name, records }, version) {
    const locks = this.keys.flatMap(({ lock }) => (lock?.primary === name ? [lock] : []));
    return locks.some(
      (lock) => version === records.find(({ at, owner }) => at >= lock.at && owner === lock.owner),
    );
  }

  /** @param {Key} key */
  drawReads({ name, records }) {
    // A transaction may read a key twice, and its rollback record takes the same cell.
    const taken = new Set(records.map(({ at }) => at));
    for (const { client, key, at } of this.reads) {
      if (key !== name || taken.has(at)) continue;
      taken.add(at);
      const mark = inColourOf(client, span("reading", `${properName(client)} read`));
      this.putOnKey(mark, { key, spot: "snapshot", at });
    }
  }

  /** @param {Key} key */
  drawLock(key) {
    const { name, lock } = key;
    if (!lock) return;
    const bar = drawLockBar(name, lock, this.shows("primaries"));
    this.putOnKey(bar, { key: name, spot: "lock", at: lock.at });
    bar.style.gridRow = barRows(this.lockRow(key));
    bar.style.gridColumnEnd = String(this.endColumn);

    const primary = this.keys.find((other) => other.name === lock.primary);
    if (!primary || primary === key || this.lanes.length === 0) return;
    // Once the primary's lock is gone, the decision is among its records.
    const isUndecided = primary.lock?.at === lock.at;
    const from = this.lockRow(key) + 1;
    const to = (isUndecided ? this.lockRow(primary) : this.versionRow(primary)) + 1;
    const arrow = inColourOf(lock.owner, span(to < from ? "pointer up" : "pointer down"));
    const columns = `${this.endColumn} / span ${this.lanes.indexOf(lock.at) + 1}`;
    this.put(arrow, `${Math.min(from, to)} / ${Math.max(from, to)}`, columns);
  }

  /**
   * Draws a vertical line through all keys, at one of a client's two timestamps.
   * @param {"snapshot" | "commit"} kind
   * @param {string} client
   * @param {number} stamp
   */
  drawLine(kind, client, stamp) {
    const column = `${this.column(stamp)}`;
    const label = span("heading", make("b", {}, `${properName(client)}’s`), ` ${kind}`);
    this.put(inColourOf(client, label), "1", column);
    this.put(inColourOf(client, span(`moment ${kind}`)), `1 / ${this.axisRow}`, column);
  }

  drawAxis() {
    const row = `${this.axisRow}`;
    this.put(span("axis"), row, `${FIRST_TIME_COLUMN} / -1`);
    this.put(span("unit", "time"), row, "1");
    for (const stamp of this.stamps) {
      this.put(span("tick", String(stamp)), row, `${this.column(stamp)}`);
    }
  }

  /**
   * Explains the signs that the timeline has at the moment.
   * @param {number} moreKeys
   */
  explain(moreKeys) {
    const kinds = this.keys.flatMap(({ records }) => records.map(({ kind }) => kind));
    const sentences = [
      this.readers.length > 0 && "A snapshot sees the versions that its line crosses.",
      this.lanes.length > 0 && "A lock points to its primary.",
      kinds.includes("rollback") && "✗ is a rollback record.",
      kinds.includes("lock") && "○ is a commit that keeps the value.",
      moreKeys > 0 && `${moreKeys} more keys are not drawn.`,
    ];
    return sentences.filter(Boolean).join(" ");
  }

  /** @param {number} stamp */
  column(stamp) {
    return FIRST_TIME_COLUMN + (this.shows("versions") ? this.stamps.indexOf(stamp) : 0);
  }

  /** @param {Key} key */
  bandRow(key) {
    return FIRST_BAND_ROW + BAND.height * this.keys.indexOf(key);
  }

  /**
   * The versions lie in the middle of their band, unless a lock needs its lower half.
   * @param {Key} key
   */
  versionRow(key) {
    return this.bandRow(key) + (key.lock ? BAND.upperBar : BAND.middleBar);
  }

  /** @param {Key} key */
  lockRow(key) {
    return this.bandRow(key) + BAND.lowerBar;
  }

  /**
   * Puts an element among the versions of a key, and labels it for `findPlace`.
   * @param {HTMLElement} element
   * @param {Place} place
   */
  putOnKey(element, { key, spot, at }) {
    const [owner] = this.keys.filter(({ name }) => name === key);
    Object.assign(element.dataset, { of: key, spot, at });
    this.put(element, barRows(this.versionRow(owner)), `${this.column(at)}`);
  }

  /**
   * @param {HTMLElement} element
   * @param {string} rows
   * @param {string} columns
   */
  put(element, rows, columns) {
    element.style.gridRow = rows;
    element.style.gridColumn = columns;
    this.grid.append(element);
  }
}

/**
 * Returns true if a client and another one have both committed one key, although their transactions
 * overlap. That is a lost update, and their snapshots show it.
 * @param {Writer} client
 * @param {Writer[]} clients
 * @param {Key[]} keys
 */
function hasRival(client, clients, keys) {
  const wrote = (/** @type {Writer} */ { commit }, /** @type {Key} */ { records }) =>
    records.some((record) => record.at === commit && isVersion(record));
  return clients
    .filter((other) => other !== client)
    .filter((other) => other.start < client.commit && client.start < other.commit)
    .some((other) => keys.some((key) => wrote(client, key) && wrote(other, key)));
}

/** @param {number} top */
function barRows(top) {
  return `${top} / span 2`;
}

/** @param {Key} key */
function withNewestRecord(key) {
  return { ...key, records: key.records.slice(-1) };
}

/**
 * Returns false for a record that leaves the value of its key as it is.
 * @param {Version} record
 */
function isVersion({ kind }) {
  return kind === "put" || kind === "delete";
}

/**
 * @param {string | null} client The values with which a game begins have none, and stay grey.
 * @param {HTMLElement} element
 */
function inColourOf(client, element) {
  return withColour(element, client ? clientColour(client) : "var(--dim)");
}

/** @param {Version} version */
function drawVersionBar({ at, kind, word, owner }) {
  const bar = span(`version ${kind}`, word);
  bar.title = `${word}, committed at ${at}`;
  if (owner) bar.title += ` by ${owner}`;
  return inColourOf(owner, bar);
}

/** @param {Version} record */
function drawRecordMark({ at, kind, word, owner }) {
  const sign = kind === "rollback" ? "✗" : "○";
  const aside = span("aside", kind === "rollback" ? ` was ${word}` : ` ${word}`);
  const mark = span("mark", `${sign} ${properName(owner ?? "")}`, aside);
  mark.title = `${owner}: ${word} at ${at}`;
  return inColourOf(owner, mark);
}

/**
 * @param {string} key
 * @param {NonNullable<Key["lock"]>} lock
 * @param {boolean} namesPrimary
 */
function drawLockBar(key, { word, owner, primary, expired }, namesPrimary) {
  const holder = `${properName(owner ?? "")}:`;
  const bar = span("lock", span("padlock"), holder, make("b", {}, word));
  bar.title = `lock of ${owner}: ${word}; its primary is ${primary}`;
  bar.classList.toggle("expired", expired);
  if (expired) bar.append(span("age", "expired"));
  if (!namesPrimary) return inColourOf(owner, bar);

  const role = primary === key ? span("role", "primary") : span("aside", `primary: ${primary}`);
  bar.append(role);
  return inColourOf(owner, bar);
}
