// Answers from the records of the stills, so that a first picture waits for no module.
//
// A record has the game's answer to one script; see grader/play/src/book/stills.rs. The player
// does not know that. It asks its engine as always, and only a script without a record reaches the
// module.

/** @import { BookData, Engine } from "./types.js" */

/**
 * Returns an engine that asks the given one only for what the book's data does not have.
 * @param {Engine} engine
 * @param {Pick<BookData, "examples" | "outlines" | "stills">} book
 * @returns {Engine}
 */
export function withStills(engine, { examples, outlines, stills }) {
  return {
    async outline(script) {
      const name = Object.keys(examples).find((one) => examples[one] === script);
      return name === undefined ? engine.outline(script) : outlines[name];
    },
    async play(script) {
      const still = Object.values(stills).find((one) => one.script === script);
      return still?.played ?? engine.play(script);
    },
  };
}
