// Generated from Rust types; see grader/play/story/src/typescript.rs.

/**
 * The result of a script. In JSON, it also has the fields of `Played`.
 */
export type Answer = {
/**
 * The line of the last move that had an effect, which the caption describes.
 */
caption_line: number | null,
/**
 * The help for each move that the picture offers, by the move's text.
 */
meanings: { [key in string]: string },
/**
 * The end of the text that a student's code has printed during the last move.
 */
printed: Array<string>,
/**
 * Only a script that is played without a puzzle's rule has one.
 */
verdict: Verdict | null, };

export type Board = { panels: Array<Panel>, moves: Array<string>, help: Array<[string, string]>, picture: import('./raft').RaftPicture | import('./cluster').ClusterPicture | import('./transactions').TxnPicture | null, };

/**
 * The data that the book's page contains.
 */
export type BookData = {
/**
 * The scripts of `docs/scripts`, by their names.
 */
examples: { [key in string]: string },
/**
 * The outlines of those scripts, by the same names.
 */
outlines: { [key in string]: Outline },
/**
 * The records of `docs/stills`, by their names.
 */
stills: { [key in string]: Still }, tours: Array<Tour>,
/**
 * Empty in a starter that has never had the games.
 */
puzzles: Array<Puzzle>,
/**
 * False if the book was built without its WebAssembly modules.
 */
has_modules: boolean, };

export type Cause = "wrong" | "unexpected" | "unwritten" | "broke" | "crashed";

export type Cell = { index: number, term: number, value: string, committed: boolean, durable: boolean, };

/**
 * The first move of a winning script that goes differently with the rule.
 */
export type Fork = { line: number,
/**
 * The effects of that move and of the later ones, with the rule. They end at a move that is
 * not possible there.
 */
with_rule: Array<string>, };

/**
 * The games, by the code that they need.
 */
export type Kind = "raft" | "members" | "cluster" | "transactions";

/**
 * A move on a button.
 */
export type Offer = {
/**
 * The line of the script.
 */
text: string,
/**
 * The words on the button, which need not name the selected thing.
 */
label: string, };

/**
 * The structure of a script.
 */
export type Outline = { kind: Kind,
/**
 * If true, the book must ask its second module to play the script.
 */
needs_project_3: boolean,
/**
 * At least the opening. Together, their texts are the script.
 */
turns: Array<Passage>, };

/**
 * Asks what the lines of a script are, and which game it needs.
 */
export type OutlineQuestion = {
/**
 * The text of the script.
 */
outline: string, };

/**
 * The data that the page sends and receives. Only the types of these fields are used.
 */
export type PageData = { book: BookData, outline_question: OutlineQuestion, outline: Outline, play_question: PlayQuestion, server_question: ServerQuestion, request: Request, answer: Answer, played: Played, offer: Offer, };

export type Panel = { title: string, rows: Array<Row>, };

/**
 * The lines of one turn.
 */
export type Passage = {
/**
 * The lines as they were written. Each ends with `\n`, so a move can be appended.
 */
text: string,
/**
 * The words of the move. The opening has none.
 */
words: string,
/**
 * All comments as one text, without their `#`.
 */
comment: string,
/**
 * The number of the last line, from 1, or 0 for an empty opening.
 */
last_line: number, };

/**
 * Asks the reference to play a script.
 */
export type PlayQuestion = { request: Partial<Request>,
/**
 * The puzzle whose rule the code lacks.
 */
puzzle: Puzzle | null,
/**
 * Plays a puzzle's script on the unchanged code, without a verdict.
 */
with_rule: boolean, };

export type Played = { steps: Array<Step>, board: Board, stop: Stop | null, trace: string, broken: Array<Stop>, harm: Stop | null, };

/**
 * One table of `grader/live/puzzles.toml`.
 */
export type Puzzle = { name: string,
/**
 * The mistake of the zoo that removes the rule.
 */
bug: string,
/**
 * The script with which the prompt and the page begin.
 */
opening: string, rule: string,
/**
 * The task for the first star.
 */
goal: string,
/**
 * The task for the second star, which any wronged client earns. It is a text for the reader;
 * the harm that a script has really done is in `Played::harm`.
 */
harm: string,
/**
 * A part of the monitor's text that means that the goal is reached.
 */
breaks: string,
/**
 * The lesson, for a reader who has won.
 */
explanation: string,
/**
 * The game that the opening chooses. It is not in the file.
 */
kind: Kind,
/**
 * The title and the text of each hint. They come from the book.
 */
hints: Array<[string, string]>, };

export type Request = { script: string, stage: string, trace: boolean, walks: number, seed: number, goes_on: boolean, };

export type Row = { text: string, colour: string, log: Array<Cell>, moves: Array<string>, };

/**
 * Asks the server of `--web` to play a script.
 */
export type ServerQuestion = { script: string,
/**
 * Compiles the code first.
 */
reload: boolean,
/**
 * Plays a puzzle's script with its rule.
 */
with_rule: boolean, };

export type Step = { line: number, comments: Array<string>, text: string, said: string, };

/**
 * The record of a still.
 */
export type Still = {
/**
 * The hash of the whole script and of the board's data.
 */
hash: string,
/**
 * The number of moves that are made.
 */
at: number,
/**
 * The opening and those moves.
 */
script: string,
/**
 * The height of a wide frame in which all moves of the script fit, in pixels.
 */
wide_height: number,
/**
 * The same for a narrow frame.
 */
narrow_height: number,
/**
 * The game's answer to `script`, without its transcript.
 */
played: Played & Answer,
/**
 * In the record of a tour, the picture of each step, by its script.
 */
pictures?: Record<string, Board['picture']> | undefined, };

export type Stop = { cause: Cause, line: number, what: string, facts: Array<string>, };

/**
 * A tour, in the form that the page gets.
 */
export type Tour = {
/**
 * One of [`TOURS`].
 */
name: string, title: string,
/**
 * The puzzle to which the last step leads.
 */
puzzle: string, steps: Array<TourStep>, };

/**
 * One picture of a tour, with its text.
 */
export type TourStep = {
/**
 * The text. Its new word, if it has one, stands between two stars.
 */
say: string,
/**
 * All lines from the last `begin` up to this step's moves.
 */
script: string,
/**
 * The parts of the board that are drawn.
 */
parts: Array<string>, };

/**
 * The result of a puzzle.
 */
export type Verdict = { won: boolean,
/**
 * 1 for the goal, 2 if a client is wronged, and otherwise 0.
 */
stars: number, text: string, fork: Fork | null, };
