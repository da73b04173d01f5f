// Lets long names in tables break after `/`, `::` and `_`. CSS could only break them anywhere,
// which also tears short names apart.
for (const code of document.querySelectorAll("main td code")) {
    if (code.textContent.length <= 24) continue;
    const parts = code.textContent.split(/(?<=\/|::|_)/);
    code.replaceChildren(...parts.flatMap((part) => [part, document.createElement("wbr")]));
}

// Marks the tables and pictures that are too wide for a phone; see layout.css. They scroll, like
// long lines of code, so a keyboard must be able to reach them.
function markWideBoxes() {
    const mark = (box) => {
        box.classList.add("wide");
        box.tabIndex = 0;
    };
    for (const box of document.querySelectorAll(".table-wrapper")) {
        if (box.scrollWidth > box.clientWidth) mark(box);
    }
    for (const picture of document.querySelectorAll("main p img")) {
        if (picture.naturalWidth > 620) mark(picture.closest("p"));
    }
    for (const code of document.querySelectorAll("main pre > code")) {
        if (code.scrollWidth > code.clientWidth) code.tabIndex = 0;
    }
}

// Returns the folded box directly below a heading or an anchor, if there is one.
function boxBelow(target) {
    // Markdown puts an anchor on a line of its own into a paragraph.
    const isAnchor = (element) =>
        element?.matches("a, p") && !element.textContent.trim() && !element.querySelector("img");
    const isHeading = (element) => element?.matches("h1, h2, h3, h4, h5, h6");
    let next = isAnchor(target.parentElement) ? target.parentElement : target;
    while (isAnchor(next)) next = next.nextElementSibling;
    if (isHeading(next)) next = next.nextElementSibling;
    while (isAnchor(next) || next?.matches(".outdated")) next = next.nextElementSibling;
    return next?.matches("details") ? next : null;
}

// A failed test links to the explanation of its trap, which is folded until then.
function unfoldTarget() {
    const isTarget = (element) => `#${encodeURI(element.id)}` === location.hash;
    const target = [...document.querySelectorAll("main [id]")].find(isTarget);
    if (!target) return;
    const below = boxBelow(target);
    const folded = [...document.querySelectorAll("main details:not([open])")];
    const boxes = folded.filter((box) => box === below || box.contains(target));
    for (const box of boxes) box.open = true;
    // Otherwise the browser has scrolled already, or has restored the reader's place.
    if (boxes.length > 0) target.scrollIntoView();
}

// Nobody can unfold a box on paper, so the answers are open while the page is printed. A transcript
// only repeats its figure, and stays folded.
function unfoldForPrinting() {
    const transcript = ':is(.still, p:has(img[src*="stills/"])) + details';
    const boxes = document.querySelectorAll(`main details:not([open], ${transcript})`);
    for (const box of boxes) box.open = true;
    const fold = () => boxes.forEach((box) => (box.open = false));
    window.addEventListener("afterprint", fold, { once: true });
}

// The book has one light and one dark theme. A reader who once chose another of mdBook's themes
// gets the nearest one.
function keepTwoThemes() {
    const button = (theme) => document.getElementById(`mdbook-theme-${theme}`);
    for (const [theme, nearest] of Object.entries({ rust: "light", coal: "navy", ayu: "navy" })) {
        if (document.documentElement.classList.contains(theme)) button(nearest)?.click();
        button(theme)?.parentElement.remove();
    }
    button("navy")?.replaceChildren("Dark");
}

// A student needs the first parts of the summary: the chapters, and "While you study".
const OPEN_PARTS = 2;

// Folds a part of the sidebar below its title, unless the current page is in it. mdBook itself
// folds only the pages below another page.
function foldPart(title) {
    const pages = document.createElement("ol");
    while (title.nextElementSibling?.matches(":not(.part-title)")) {
        pages.append(title.nextElementSibling);
    }
    const summary = document.createElement("summary");
    summary.append(...title.childNodes);
    const box = document.createElement("details");
    box.open = pages.querySelector(".active") !== null;
    box.append(summary, pages);
    title.append(box);
}

// Only some pages have a Chinese twin, so the Chinese sidebar ends with the way to all others.
function drawEnglishEntry() {
    const link = document.createElement("a");
    link.href = "../overview.html";
    link.textContent = "全部页面（英文）→";
    const entry = document.createElement("li");
    entry.className = "chapter-item";
    entry.append(link);
    return entry;
}

function arrangeSidebar() {
    const contents = document.querySelector(".sidebar .chapter");
    if (!contents) return;
    [...contents.querySelectorAll(".part-title")].slice(OPEN_PARTS).forEach(foldPart);
    // mdBook gives this label the attributes of a button, which a screen reader needs the role for.
    document.getElementById("mdbook-sidebar-toggle")?.setAttribute("role", "button");
    const isChinese = document.documentElement.lang === "zh-CN";
    if (isChinese) contents.append(drawEnglishEntry());
    const home = document.createElement("a");
    home.className = "home";
    home.href = "index.html";
    home.textContent = isChinese ? "← 首页" : "← Front page";
    contents.before(home);
    contents.querySelector(".active")?.scrollIntoView({ block: "nearest" });
}

// Returns the anchor of the section that the reader sees. Both languages have the English anchors.
function currentAnchor() {
    const isChinese = document.documentElement.lang === "zh-CN";
    const shared = isChinese ? "main a[id]" : "main :is(h2, h3, h4, a)[id]";
    const anchors = [...document.querySelectorAll(shared)].filter((it) => !it.closest("details:not([open])"));
    const top = (anchor) => anchor.getBoundingClientRect().top;
    const target = anchors.find((anchor) => `#${anchor.id}` === location.hash);
    if (target && top(target) >= -1 && top(target) < innerHeight) return target;
    if (scrollY === 0) return undefined;
    const isNearTop = (anchor) => top(anchor) >= -1 && top(anchor) < innerHeight / 4;
    return anchors.find(isNearTop) ?? anchors.findLast((anchor) => top(anchor) < 0);
}

function leadTwinToSection() {
    const twin = document.querySelector(".twin");
    for (const kind of ["pointerdown", "click"]) {
        twin?.addEventListener(kind, () => (twin.hash = currentAnchor()?.id ?? ""));
    }
}

// mdBook turns the page with these keys, even if the focus is on a box that they would scroll.
function keepArrowsInWideBoxes(press) {
    const isArrow = press.key === "ArrowLeft" || press.key === "ArrowRight";
    if (isArrow && press.target.scrollWidth > press.target.clientWidth) press.stopPropagation();
}

keepTwoThemes();
arrangeSidebar();
leadTwinToSection();
document.querySelector("main")?.addEventListener("keydown", keepArrowsInWideBoxes);
window.addEventListener("load", () => {
    markWideBoxes();
    unfoldTarget();
});
window.addEventListener("hashchange", unfoldTarget);
window.addEventListener("beforeprint", unfoldForPrinting);
// A table in a folded box has no width yet.
document.addEventListener("toggle", markWideBoxes, true);
