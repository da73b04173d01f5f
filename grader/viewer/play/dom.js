// Small helpers for building the page.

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

export function wantsMotion() {
  return !matchMedia("(prefers-reduced-motion: reduce)").matches;
}
