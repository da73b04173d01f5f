// Small helpers for building the page.
//
// Scripts, links and rosters contain text from anybody. So the pages never parse a string as HTML,
// and build their elements with these functions.

/**
 * Creates an element. Strings among the children stay text.
 * @template {keyof HTMLElementTagNameMap} Name
 * @param {Name} name
 * @param {Record<string, string | number | boolean>} properties
 * @param {(Node | string)[]} children
 * @returns {HTMLElementTagNameMap[Name]}
 */
export function make(name, properties, ...children) {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

/**
 * Creates a `span` of a class.
 * @param {string} className
 * @param {(Node | string)[]} children
 */
export function span(className, ...children) {
  return make("span", { className }, ...children);
}

/**
 * Creates a box that may scroll, also by keyboard.
 * @param {string} className
 * @param {string} ariaLabel
 * @param {(Node | string)[]} children
 */
export function scroller(className, ariaLabel, ...children) {
  return make("div", { className, ariaLabel, role: "group", tabIndex: 0 }, ...children);
}

/**
 * Says so below each figure in `root` that is wider than its box. A phone shows no scroll bar.
 * @param {Element} root Must be on the page.
 */
export function noteWideFigures(root) {
  for (const box of root.querySelectorAll(".store")) {
    if (box.scrollWidth <= box.clientWidth) continue;
    box.after(make("p", { className: "overflow" }, "↔ Scroll sideways for the rest."));
  }
}

/**
 * Creates a paragraph that begins in bold.
 * @param {string} title
 * @param {(Node | string)[]} children
 */
export function titled(title, ...children) {
  return make("p", {}, make("b", {}, title), ...children);
}

/**
 * Returns the address of a file at the top of the book. A Chinese page is one folder below it.
 * @param {string} file
 */
export function inBook(file) {
  return (document.documentElement.dataset.root ?? "") + file;
}

/** @param {string} text */
export function capitalize(text) {
  return text.replace(/^./, (letter) => letter.toUpperCase());
}

/**
 * Returns the nearest value between two bounds. If they cross, the lower bound wins.
 * @param {number} value
 * @param {number} lowest
 * @param {number} highest
 */
export function clamp(value, lowest, highest) {
  return Math.max(lowest, Math.min(value, highest));
}

/** Returns false if the reader has turned off animations in the system's settings. */
export function wantsMotion() {
  return !matchMedia("(prefers-reduced-motion: reduce)").matches;
}

/** A scroll position beyond any content, which the browser reduces to the end. */
export const SCROLL_END = 1e6;
