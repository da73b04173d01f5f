// Lets long names in tables break after `/`, `::` and `_`. CSS could only break them anywhere,
// which also tears short names apart.
for (const code of document.querySelectorAll("main td code")) {
    if (code.textContent.length <= 24) continue;
    const parts = code.textContent.split(/(?<=\/|::|_)/);
    code.replaceChildren(...parts.flatMap((part) => [part, document.createElement("wbr")]));
}

// Marks the tables and pictures that are too wide for a phone; see layout.css.
window.addEventListener("load", () => {
    for (const box of document.querySelectorAll(".table-wrapper")) {
        if (box.scrollWidth > box.clientWidth) box.classList.add("wide");
    }
    for (const picture of document.querySelectorAll("main p img")) {
        if (picture.naturalWidth > 620) picture.closest("p").classList.add("wide");
    }
});
