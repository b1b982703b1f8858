// Loads optional scripts on the pages that use them. For each element with `data-module="NAME"`,
// the function `mount` of NAME.js is called once, even if the element is added later.

/** @type {WeakSet<Element>} */
const mounted = new WeakSet();

function mountAll() {
  for (const element of document.querySelectorAll("[data-module]")) {
    if (mounted.has(element)) continue;
    mounted.add(element);
    import(`./${element.getAttribute("data-module")}.js`).then(({ mount }) => mount(element));
  }
}

new MutationObserver(mountAll).observe(document.body, { childList: true, subtree: true });
mountAll();
