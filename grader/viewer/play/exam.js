// Lays out the sheets of an exam, or their keys, for printing.
//
// `grader/play/src/exam.rs` writes two pages with this code, and puts the papers into each as JSON.
// The sheets have no answers in their data, and the keys no figures.
//
// The browser could break the pages by itself, but each page needs a header with its student and
// its number. So this file measures the questions, and makes an `article` for each printed page.

import { make, span } from "./dom.js";
import { answerOf, drawQuestion } from "./question.js";
/** @import { Part, Question } from "./types.js" */

/**
 * One student's sheet or key. Both have the same check code.
 * @typedef {{ student: string, code: string, questions: Question[] }} Paper
 */

/** @type {{ name: string, isKey: boolean, papers: Paper[] }} */
const exam = JSON.parse(document.getElementById("data")?.textContent ?? "");

/** The pixels for questions on a page. Letter paper has 973, and a header may take two lines. */
const PAGE_ROOM = 925;

/**
 * @param {Paper} paper
 * @param {string} pageName For example "page 1 of 2".
 * @param {HTMLElement[]} content
 */
function drawPage({ student, code }, pageName, content) {
  const details = span("", `${exam.name} · ${pageName} · check code `, make("code", {}, code));
  const header = make("header", {}, make("b", {}, student), details);
  return make("article", {}, header, ...content);
}

/**
 * Returns the questions of each page. They keep their order, and none is split.
 * @param {HTMLElement[]} questions
 */
function paginate(questions) {
  // Only an element in the document has a height, so a trial page holds the last page's questions.
  const trialPage = make("article", {});
  document.body.append(trialPage);
  /** @type {HTMLElement[][]} */
  const pages = [[]];
  for (const question of questions) {
    trialPage.append(question);
    if (trialPage.offsetHeight > PAGE_ROOM) {
      trialPage.replaceChildren(question);
      pages.push([]);
    }
    pages.at(-1)?.push(question);
  }
  trialPage.remove();
  return pages;
}

/**
 * Returns an even number of pages, so that no two students share a leaf.
 * @param {Paper} paper
 */
function drawSheet(paper) {
  const questions = paper.questions.map((question, at) => drawQuestion(question, `${at + 1}. `));
  const pages = paginate(questions);
  if (pages.length % 2 === 1) {
    pages.push([make("p", { className: "legend" }, "This page is for your notes.")]);
  }
  return pages.map((content, at) => drawPage(paper, `page ${at + 1} of ${pages.length}`, content));
}

/**
 * Returns one page with a table, which has a row for each part of each question.
 * @param {Paper} paper
 */
function drawKey(paper) {
  const table = make("table", { className: "answers" });
  for (const [at, { title, parts }] of paper.questions.entries()) {
    const heading = `${at + 1}. ${title}`;
    table.append(...parts.map((part, place) => drawKeyRow(part, place === 0 ? heading : "")));
  }
  return [drawPage(paper, "key", [table])];
}

/**
 * @param {Part} part
 * @param {string} heading Only the first part of a question has one.
 */
function drawKeyRow(part, heading) {
  return make(
    "tr",
    { className: heading ? "first" : "" },
    make("td", {}, heading),
    make("td", {}, make("b", {}, answerOf(part))),
    make("td", {}, part.reasons.join(" ")),
  );
}

function drawExam() {
  document.title = `${exam.name}: ${exam.isKey ? "keys" : "sheets"}`;
  // The document stays empty while the questions are measured, so each measurement is quick.
  const pages = exam.papers.flatMap(exam.isKey ? drawKey : drawSheet);
  for (const page of pages) document.body.append(page);
}

drawExam();
