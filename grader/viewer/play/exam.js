// Lays out the sheets of an exam, or their keys, for printing.

import { make, span } from "./dom.js";
import { answerOf, drawQuestion } from "./question.js";
/** @import { Question } from "./types.js" */

/** @typedef {{ student: string, code: string, questions: Question[] }} Paper */

/** @type {{ name: string, isKey: boolean, papers: Paper[] }} */
const exam = JSON.parse(document.getElementById("data")?.textContent ?? "");

/** The room for questions on a page, in pixels. Letter has 973, for a header of two lines, too. */
const ROOM = 925;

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
  const probe = document.body.appendChild(make("article", {}));
  /** @type {HTMLElement[][]} */
  const pages = [[]];
  paper.questions.forEach((question, at) => {
    const drawn = probe.appendChild(drawQuestion(question, `${at + 1}. `));
    if (probe.offsetHeight > ROOM) {
      probe.replaceChildren(drawn);
      pages.push([]);
    }
    pages.at(-1)?.push(drawn);
  });
  probe.remove();
  if (pages.length % 2 === 1) pages.push([make("p", { className: "legend" }, "This page is for your notes.")]);
  return pages.map((content, at) => drawPage(paper, `page ${at + 1} of ${pages.length}`, content));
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
// The page is empty while the questions are measured, so each measurement is quick.
for (const page of exam.papers.flatMap(exam.isKey ? drawKey : drawSheet)) document.body.append(page);
