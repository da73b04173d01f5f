// Endless questions for practice, of the same kinds as those of an exam.
//
// The reference draws the questions, each with its answers and their reasons. The page shows one at
// a time. "Check" marks each part and explains it. If a wrong solver of the reference gives the
// same wrong answer, it also names that misunderstanding. The same button then leads to the next
// question.
//
// A question counts as right only if all of its parts are. The score is not stored.

import { make, noteWideFigures } from "./dom.js";
import { answerOf, drawQuestion } from "./question.js";
/** @import { Part, Question } from "./types.js" */

/**
 * Returns the numbers in a written answer. A log is answered with the terms of its entries, which
 * may be written as `1 1 2`, as `112`, or as `1@1 2@1 3@2`.
 * @param {string} text
 * @param {boolean} isLog
 */
function numbersIn(text, isLog) {
  // A Chinese keyboard types digits of full width.
  const withoutIndexes = text.normalize("NFKC").replace(/\d+\s*@/g, "");
  const number = isLog ? /\d/g : /\d+/g;
  return withoutIndexes.match(number) ?? [];
}

/**
 * Returns the reader's answer, in the form of `part.answer`.
 * @param {Part} part
 * @param {HTMLInputElement[]} inputs
 */
function givenAnswer(part, inputs) {
  if (part.choices.length > 0) {
    return inputs.filter(({ checked }) => checked).map(({ value }) => value);
  }
  const isLog = part.answer.length > 1;
  return numbersIn(inputs[0].value, isLog);
}

/**
 * Returns the first field of a part that the reader has left blank.
 * @param {Question} question
 * @param {HTMLFormElement[]} forms One for each part.
 */
function findBlank({ parts }, forms) {
  const fields = forms.map((form) => [...form.querySelectorAll("input")]);
  const at = parts.findIndex((part, at) => givenAnswer(part, fields[at]).length === 0);
  return fields[at]?.[0];
}

/**
 * Names the false rules that lead to a wrong answer. Returns nothing if the answer fits none.
 * @param {Part} part
 * @param {string} given
 */
function drawSuspicion({ guesses }, given) {
  const fitting = guesses.filter(({ answer }) => answer.join() === given);
  if (given === "" || fitting.length === 0) return [];
  const beliefs = fitting.map(({ belief }) => `“${belief}”`).join(" or ");
  const text = `You may have followed a false rule: ${beliefs}`;
  return [make("p", { className: "suspicion" }, text)];
}

/**
 * Shows the verdict and the reasons below a part. Returns true if the reader's answer is right.
 * @param {Part} part
 * @param {HTMLFormElement} form
 */
function markPart(part, form) {
  const inputs = [...form.querySelectorAll("input")];
  const given = givenAnswer(part, inputs).join();
  const isRight = given === part.answer.join();
  for (const input of inputs) input.disabled = true;

  const verdict = isRight ? "✓ Right." : `✗ The answer is: ${answerOf(part)}`;
  const reasons = part.reasons.map((reason) => make("p", {}, reason));
  if (!isRight) reasons.push(...drawSuspicion(part, given));
  const className = isRight ? "reasons right" : "reasons wrong";
  form.append(make("div", { className, tabIndex: -1 }, make("b", {}, verdict), ...reasons));
  return isRight;
}

export class Practice {
  root = make("div", { className: "practice" });

  /** @type {Question[]} The rest of this round, which has one question of each kind. */
  waiting = [];

  checkedCount = 0;
  rightCount = 0;

  /**
   * Starts to load the first question. The caller puts `root` on the page.
   * @param {() => Promise<Question[]>} drawRound Returns a new question of each kind.
   */
  constructor(drawRound) {
    this.drawRound = drawRound;
    this.root.append(make("p", {}, "Loading the finished code, which knows the answers…"));
    this.showNext();
  }

  /** Shows the next question, or the reason why there is none. */
  async showNext() {
    this.root.ariaBusy = "true";
    await this.takeQuestion()
      .then((question) => this.show(question))
      .catch((error) => this.root.replaceChildren(make("p", { role: "alert" }, error.message)));
    this.root.ariaBusy = "false";
  }

  async takeQuestion() {
    if (this.waiting.length === 0) this.waiting = await this.drawRound();
    const question = this.waiting.shift();
    if (!question) throw new Error("This link names no stage with questions.");
    return question;
  }

  /** @param {Question} question */
  show(question) {
    const section = drawQuestion(question, "");
    // A long question scrolls, which must also work by keyboard.
    section.tabIndex = 0;
    const forms = [...section.querySelectorAll("form")];
    // Enter in a field would otherwise load the page again.
    for (const form of forms) form.onsubmit = (event) => event.preventDefault();

    const score = make("span", { role: "status" });
    const button = make("button", { className: "check" }, "Check");
    let isChecked = false;
    button.onclick = ({ detail }) => {
      // The second click of a double click would skip the reasons, or meet an unseen question.
      if (detail > 1) return;
      if (isChecked) {
        this.showNext();
        return;
      }
      isChecked = this.check(question, forms, score);
      if (isChecked) button.textContent = "Next question";
    };
    section.onkeydown = ({ key, target, isComposing }) => {
      if (key === "Enter" && target instanceof HTMLInputElement && !isComposing) button.click();
    };

    const hadFocus = this.root.contains(document.activeElement);
    this.root.replaceChildren(section, make("footer", {}, button, score));
    noteWideFigures(section);
    if (hadFocus) section.focus({ preventScroll: true });
  }

  /**
   * Marks all parts of a question, and counts it. Returns false instead if a part is blank.
   * @param {Question} question
   * @param {HTMLFormElement[]} forms One for each part.
   * @param {HTMLElement} score
   */
  check(question, forms, score) {
    const blank = findBlank(question, forms);
    if (blank) {
      score.textContent = "Answer each part first.";
      blank.focus();
      return false;
    }
    const marks = question.parts.map((part, at) => markPart(part, forms[at]));
    this.checkedCount += 1;
    if (marks.every(Boolean)) this.rightCount += 1;
    score.textContent = `${this.rightCount} of ${this.checkedCount} right`;
    // The fields are disabled now. A key that is held down must not press the button again.
    const reasons = forms[0].querySelector(".reasons");
    if (reasons instanceof HTMLElement) reasons.focus({ preventScroll: true });
    forms[0].scrollIntoView({ block: "nearest" });
    return true;
  }
}
