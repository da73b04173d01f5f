// Endless questions. Each answer is checked in the page, and followed by its reasons.

import { make } from "./dom.js";
import { answerOf, drawQuestion } from "./question.js";
/** @import { Part, Question } from "./types.js" */

/**
 * A log may be written as `1 1 2`, as `112`, or as `1@1 2@1 3@2`.
 * @param {string} text
 * @param {boolean} isLog
 */
function numbersIn(text, isLog) {
  return text.replace(/\d+\s*@/g, "").match(isLog ? /\d/g : /\d+/g) ?? [];
}

/**
 * Shows the verdict and the reasons below a part. Returns true if the reader's answer is right.
 * @param {Part} part
 * @param {HTMLFormElement} form
 */
function mark(part, form) {
  const inputs = [...form.querySelectorAll("input")];
  const given = part.choices.length > 0 ? inputs.filter(({ checked }) => checked).map(({ value }) => value) : numbersIn(inputs[0].value, part.answer.length > 1);
  const isRight = given.join() === part.answer.join();
  for (const input of inputs) input.disabled = true;
  const verdict = make("b", {}, isRight ? "✓ Right." : `✗ The answer is: ${answerOf(part)}`);
  form.append(make("div", { className: `reasons ${isRight ? "right" : "wrong"}`, tabIndex: -1 }, verdict, ...part.reasons.map((reason) => make("p", {}, reason))));
  return isRight;
}

/** @param {() => Promise<Question[]>} draw Returns a new question of each kind. */
export function practise(draw) {
  const root = make("div", { className: "practice" }, make("p", {}, "Loading the finished code, which knows the answers…"));
  /** @type {Question[]} */
  let waiting = [];
  let [asked, right] = [0, 0];
  const next = async () => {
    if (waiting.length === 0) waiting = await draw();
    const question = waiting.shift();
    if (!question) throw new Error("This link names no stage with questions.");
    const [section, button] = [drawQuestion(question, ""), make("button", { className: "check" }, "Check")];
    const [forms, score] = [[...section.querySelectorAll("form")], make("span", { role: "status" })];
    for (const form of forms) form.onsubmit = (event) => event.preventDefault();
    button.onclick = () => {
      right += Number(question.parts.map((part, at) => mark(part, forms[at])).every(Boolean));
      score.textContent = `${right} of ${++asked} right`;
      [button.textContent, button.onclick] = ["Next question", show];
      section.querySelector(".reasons")?.closest("form")?.scrollIntoView({ block: "nearest" });
    };
    const hadFocus = root.contains(document.activeElement);
    root.replaceChildren(Object.assign(section, { tabIndex: 0 }), make("footer", {}, button, score));
    if (hadFocus) section.focus({ preventScroll: true });
  };
  const show = async () => {
    root.ariaBusy = "true";
    await next().catch((error) => root.replaceChildren(make("p", { role: "alert" }, error.message)));
    root.ariaBusy = "false";
  };
  show();
  return root;
}
