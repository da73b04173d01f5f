// Lays out the sheets of an exam, or their keys, for printing.

import { make, span } from "./dom.js";
import { answerOf, drawQuestion } from "./question.js";
/** @import { Question } from "./types.js" */

/** @typedef {{ student: string, code: string, questions: Question[] }} Paper */

/** @type {{ name: string, isKey: boolean, papers: Paper[] }} */
const exam = JSON.parse(document.getElementById("data")?.textContent ?? "");

/** The questions that fit on a page of A4 or Letter. */
const ON_A_PAGE = 3;

/**
 * @param {Paper} paper
 * @param {string} place
 * @param {HTMLElement[]} content
 */
function drawPage({ student, code }, place, content) {
  return make("article", {}, make("header", {}, make("b", {}, student), span("", `${exam.name} · ${place} · check code `, make("code", {}, code))), ...content);
}

/**
 * A sheet has an even number of pages, so that no two students share a leaf.
 * @param {Paper} paper
 */
function drawSheet(paper) {
  const questions = paper.questions.map((question, at) => drawQuestion(question, `${at + 1}. `));
  const count = 2 * Math.ceil(questions.length / ON_A_PAGE / 2);
  return Array.from({ length: count }, (_, page) => {
    const own = questions.slice(page * ON_A_PAGE, (page + 1) * ON_A_PAGE);
    const notes = own.length < ON_A_PAGE ? [make("p", { className: "legend" }, "Space for your notes.")] : [];
    return drawPage(paper, `page ${page + 1} of ${count}`, [...own, ...notes]);
  });
}

/** @param {Paper} paper */
function drawKey(paper) {
  const rows = paper.questions.flatMap(({ title, parts }, at) =>
    parts.map((part, place) => {
      const cells = [place === 0 ? `${at + 1}. ${title}` : "", make("b", {}, answerOf(part)), part.reasons.join(" ")];
      return make("tr", { className: place === 0 ? "first" : "" }, ...cells.map((cell) => make("td", {}, cell)));
    }),
  );
  return [drawPage(paper, "key", [make("table", { className: "answers" }, ...rows)])];
}

document.title = `${exam.name}: ${exam.isKey ? "keys" : "sheets"}`;
for (const paper of exam.papers) document.body.append(...(exam.isKey ? drawKey : drawSheet)(paper));
