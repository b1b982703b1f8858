// The search, opened by "/" or Ctrl-K. It shows the results of the search page.

/** Pause in typing after which the node is asked, in milliseconds. */
const TYPING = 120;

const dialog = document.querySelector("#search");
const [form, results] = dialog.children;
const field = form.elements.q;
let timer, shown;

async function search() {
  const wanted = field.value;
  const asked = fetch(`${form.action}?${new URLSearchParams(new FormData(form))}`);
  const text = await asked.then((response) => response.text()).catch(() => "");
  if (wanted !== field.value) return;
  const found = new DOMParser().parseFromString(text, "text/html").querySelector(".found");
  results.replaceChildren(found ?? "Search is currently unavailable.");
  shown = wanted;
}

function open() {
  dialog.showModal();
  field.select();
}

field.addEventListener("input", () => {
  clearTimeout(timer);
  timer = setTimeout(search, TYPING);
});

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  if (shown !== field.value) await search();
  results.querySelector("a")?.click();
});

dialog.addEventListener("keydown", (event) => {
  if (event.key === "Escape") return dialog.close();
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (!step) return;
  event.preventDefault();
  const all = [field, ...results.querySelectorAll("a")];
  all.at((all.indexOf(document.activeElement) + step) % all.length).focus();
});

dialog.addEventListener("click", ({ target }) => target === dialog && dialog.close());
document.querySelector("#open-search").addEventListener("click", open);

document.addEventListener("keydown", (event) => {
  if (event.defaultPrevented) return;
  const isTyping = event.target.matches("input, textarea, select, .editor");
  if (event.ctrlKey || event.metaKey ? event.key === "k" : event.key === "/" && !isTyping) {
    event.preventDefault();
    open();
  }
});
