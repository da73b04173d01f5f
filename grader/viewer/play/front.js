// The book's front page: a tour, and the reader's stars beside the links to the puzzles.
//
// front.html has all words and links, so the page also reads well without this script. The address
// chooses the tour and its step, as tour.js describes. This page never loads a module.
//
// This page's address once belonged to the overview. So an unknown anchor is sent on to there.

import { bestStars, drawStars } from "./goal.js";
import { followBookTheme } from "./theme.js";
import { TOUR_WORDS, TourView } from "./tour.js";
/** @import { BookData } from "./types.js" */

/**
 * `grader/play/src/book/front.rs` puts this into the page.
 * @type {Pick<BookData, "tours" | "stills">}
 */
const data = JSON.parse(document.getElementById("data")?.textContent ?? "");

/** @type {TourView | null} */
let shownTour = null;

/** Returns the labels of a tour, in the language of front.html. */
function readTourWords() {
  const wordOf = (/** @type {string} */ name) =>
    document.querySelector(`[data-word="${name}"]`)?.textContent?.trim();
  const pairs = Object.keys(TOUR_WORDS).map((name) => [name, wordOf(name)]);
  return /** @type {typeof TOUR_WORDS} */ (Object.fromEntries(pairs));
}

/** Shows the tour that the address names. An anchor of this page leaves the tour as it is. */
function followAddress() {
  const anchor = location.hash.slice(1);
  const address = new URLSearchParams(anchor);
  const isSection = !address.has("tour") && anchor !== "";
  if (isSection && !document.getElementById(anchor)) {
    location.replace(`overview.html#${anchor}`);
    return;
  }
  // A section's address has no step, so its entry in the browser's history keeps that.
  if (isSection && shownTour) {
    history.replaceState({ tour: shownTour.anchor().slice(1) }, "");
    return;
  }
  const place = isSection ? new URLSearchParams(history.state?.tour) : address;
  showTour(new TourView(data, place, readTourWords()));
}

/** @param {TourView} view */
function showTour(view) {
  const { name } = view.tour;
  for (const title of document.querySelectorAll("h1 [data-tour]")) {
    title.toggleAttribute("hidden", title.getAttribute("data-tour") !== name);
  }
  for (const card of document.querySelectorAll(".tour-cards a")) {
    card.ariaCurrent = String(card.getAttribute("data-tour") === name);
  }
  view.showIn(document.getElementById("tour-box"));
  view.onTurn = () => passToTwin(view.anchor());
  passToTwin(view.anchor());

  // The reader may have come from a card, which is below the tour.
  if (shownTour) {
    scrollTo(0, 0);
    view.next.focus({ preventScroll: true });
  }
  shownTour = view;
}

/**
 * Makes the link to the other language lead to this step.
 * @param {string} anchor
 */
function passToTwin(anchor) {
  const twin = document.querySelector(".twin");
  const [page] = twin?.getAttribute("href")?.split("#") ?? [];
  twin?.setAttribute("href", page + anchor);
}

/** Puts the reader's stars before each puzzle, and their sum into the header. */
function showStars() {
  let won = 0;
  for (const link of document.querySelectorAll(".shelves a")) {
    const stars = bestStars(link.getAttribute("href")?.split("&")[0].split(/[#=]/).at(-1) ?? "");
    link.querySelector(".stars")?.remove();
    link.prepend(drawStars(stars));
    won += stars;
  }
  document.getElementById("won")?.replaceChildren(String(won));
}

/** The games are only in English, so they must know where the reader has come from. */
function passLanguageToPuzzles() {
  if (document.documentElement.lang !== "zh-CN") return;
  for (const link of document.querySelectorAll('a[href*="live.html#"]')) {
    link.setAttribute("href", `${link.getAttribute("href")}&lang=zh`);
  }
}

followBookTheme();
passLanguageToPuzzles();
followAddress();
showStars();
addEventListener("hashchange", followAddress);
// The browser's button "back" may restore this page as it was before a puzzle was won.
addEventListener("pageshow", showStars);
// A click on the card of the current address changes no address.
document.querySelector(".tour-cards")?.addEventListener("click", () => scrollTo(0, 0));
