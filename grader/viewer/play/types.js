// The answers of a game. `sim::play` and each game's `picture.rs` write them. The page only draws
// them, and knows no rule of any game. Only the type checker reads this file.

/**
 * A move that the reader can make: its line in a script, and the label of its button.
 * @typedef {{ text: string, label: string }} Offer
 */

/**
 * The picture of a Raft group.
 * @typedef {{
 *   index: number,
 *   term: number,
 *   value: string,
 *   committed: boolean,
 *   durable: boolean,
 * }} Cell
 * @typedef {{
 *   id: number,
 *   role: string,
 *   members: string | null,
 *   term: number,
 *   vote: number,
 *   held: number | null,
 *   timer: number | null,
 *   log: Cell[],
 *   moves: Offer[],
 * }} RaftNode
 * @typedef {{ a: number, b: number, cut: boolean, moves: Offer[] }} Link
 * @typedef {{
 *   from: number,
 *   to: number,
 *   kind: string,
 *   word: string,
 *   sign: string,
 *   text: string,
 *   notation: string,
 * }} Message
 * @typedef {{
 *   client: string,
 *   request: string,
 *   node: number,
 *   answer: string,
 *   isValue: boolean,
 *   span: [number, number],
 *   wronged: boolean,
 *   moves: Offer[],
 * }} Attempt
 * @typedef {{
 *   game: "raft",
 *   caption: string[],
 *   moves: Offer[],
 *   nodes: RaftNode[],
 *   links: Link[],
 *   flights: (Message & { moves: Offer[] })[],
 *   motions: (Message & { lost: boolean })[],
 *   requests: Attempt[],
 *   next: string | null,
 * }} RaftPicture
 */

/**
 * The picture of transactions on one store.
 * @typedef {{ at: number, kind: string, word: string, owner: string | null }} Version
 * @typedef {{
 *   name: string,
 *   records: Version[],
 *   lock: (Version & { primary: string, expired: boolean }) | null,
 * }} Key
 * @typedef {{
 *   name: string,
 *   state: string,
 *   start: number,
 *   commit: number,
 *   deeds: string[],
 *   refusal: string | null,
 *   wronged: boolean,
 *   moves: Offer[],
 * }} Client
 * @typedef {{
 *   game: "transactions",
 *   caption: string[],
 *   moves: Offer[],
 *   keys: Key[],
 *   moreKeys: number,
 *   clients: Client[],
 *   next?: undefined,
 * }} TxnPicture
 */

/**
 * The picture of a cluster.
 * @typedef {{
 *   role: string,
 *   epoch: [number, number] | null,
 *   isOld: boolean,
 *   snapshotFrom: number | null,
 *   log: Cell[] | null,
 *   moves: Offer[],
 * }} Peer
 * @typedef {{
 *   id: number,
 *   start: string,
 *   end: string,
 *   epoch: [number, number],
 *   keys: number,
 *   peers: Peer[],
 *   known: { id: number, version: number, store: number, isOld: boolean } | null,
 *   moves: Offer[],
 * }} Region
 * @typedef {{ region: number, why: string, steps: string[], at: number }} Plan
 * @typedef {{
 *   game: "cluster",
 *   caption: string[],
 *   moves: Offer[],
 *   regions: Region[],
 *   stores: { id: number, states: string[], moves: Offer[] }[],
 *   plans: Plan[],
 *   next: string | null,
 * }} ClusterPicture
 */

/**
 * The result of a script in any game. An `Engine` plays a script, and returns it as `Played`.
 * @typedef {{ title: string, rows: { text: string }[] }} Panel
 * @typedef {{
 *   panels: Panel[],
 *   help: [string, string][],
 *   picture: RaftPicture | TxnPicture | ClusterPicture | null,
 * }} Board
 * @typedef {{ line: number, comments: string[], text: string, said: string }} Step
 * @typedef {{ cause: string, line: number, what: string, facts: string[] }} Stop
 * @typedef {{ won: boolean, stars: number, text: string, fork: { line: number } | null }} Verdict
 * @typedef {{
 *   steps: Step[],
 *   board: Board,
 *   stop: Stop | null,
 *   broken: Stop[],
 *   harm: Stop | null,
 *   printed?: string[],
 *   verdict: Verdict | null,
 * }} Played
 * @typedef {{
 *   name: string,
 *   opening: string,
 *   rule: string,
 *   goal: string,
 *   harm: string,
 *   hints: [string, string][],
 * }} Puzzle
 * @typedef {(script: string, withRule?: boolean) => Promise<Played>} Engine
 */

/**
 * The questions of `grader/live/questions`. A sheet has no answers, and a key no figures.
 * @typedef {{ client: string, label: string, span: [number, number], isUnknown: boolean }} Bar
 * @typedef {{ form: "logs", nodes: RaftNode[] }
 *   | { form: "history", clients: string[], bars: Bar[] }
 *   | { form: "members" | "run", rows: string[][] }
 *   | ({ form: "cluster" } & ClusterPicture)
 *   | ({ form: "timeline" } & TxnPicture)} Figure
 * @typedef {{
 *   ask: string,
 *   choices: string[],
 *   is_set: boolean,
 *   answer: string[],
 *   reasons: string[],
 * }} Part
 * @typedef {{ title: string, text: string, figure: Figure, parts: Part[] }} Question
 */

/**
 * A line of a menu: a text, its notation or its picture, and the moves that concern it.
 * @typedef {{ text: string, code?: string, picture?: () => Node, moves: Offer[] }} Choice
 */

/**
 * Makes a button that opens a menu. Its key is the same in every picture, so the keyboard keeps its
 * place.
 * @typedef {(
 *   key: string,
 *   className: string,
 *   choices: Choice[],
 *   ...children: (Node | string)[]
 * ) => HTMLButtonElement} Thing
 */

export {};
