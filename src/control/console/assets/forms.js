// Sends forms as JSON, so that what was typed stays where a call fails. All markup is the node's.

import { clearError, offer, setText, showError, textOf } from "./fields.js";

/** Pause in typing after which the command is made again, in milliseconds. */
const TYPING = 250;
/** Maximum size of a file, in bytes. */
const MAX_FILE = 10 << 20;

export function post(address, body) {
  const headers = { "x-console-token": document.body.dataset.token };
  return fetch(address, { method: "POST", headers, body: JSON.stringify(body) });
}

/** A box with a message. */
export function note(tone, textContent) {
  return Object.assign(document.createElement("div"), { className: `note ${tone}`, textContent });
}

function inBase64(file) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result.split(",")[1] ?? "");
    reader.onerror = reject;
    reader.readAsDataURL(file);
  });
}

function valueOf(field, isPreview) {
  const rows = field.querySelector(".rows");
  if (rows) {
    const entry = ({ children: [name, value] }) => [name.value.trim(), textOf(value)];
    return Object.fromEntries([...rows.children].map(entry).filter(([name]) => name));
  }
  const [{ type, checked, value, files }] = field.elements;
  if (type === "checkbox") return checked;
  if (isPreview && (files || type === "password")) return value && "hidden";
  return files?.length ? inBase64(files[0]) : textOf(field.elements[0]);
}

async function valuesOf(form, isPreview) {
  const values = JSON.parse(form.dataset.values ?? "{}");
  for (const field of form.querySelectorAll("[data-name]")) {
    values[field.dataset.name] = await valueOf(field, isPreview);
  }
  return values;
}

const previews = new WeakMap();

function changed(form) {
  for (const field of form.querySelectorAll("[data-when]")) {
    const value = valueOf(form.querySelector(`[data-name="${field.dataset.when}"]`), true);
    field.hidden = field.disabled = !field.dataset.is.split("|").includes(String(value));
  }
  clearTimeout(previews.get(form));
  const timer = setTimeout(async () => {
    const [seen, values] = [JSON.parse(form.dataset.seen), await valuesOf(form, true)];
    const sent = post(form.action, { seen, values, preview: true });
    const { command, trial, choices } = await sent.then((it) => it.json()).catch(() => ({}));
    if (previews.get(form) !== timer) return;
    if (command) form.querySelector(".command pre").textContent = command;
    if (trial) form.querySelector(".trial").innerHTML = trial;
    for (const [name, all] of Object.entries(choices ?? {})) {
      if (offer(form.querySelector(`[data-name="${name}"]`), all)) changed(form);
    }
  }, TYPING);
  previews.set(form, timer);
}

/** Shows that a form is at work, for how long, and how much has arrived. */
function progressOf(form) {
  const [place, began] = [form.querySelector(".progress"), Date.now()];
  const bar = Object.assign(document.createElement("progress"), { ariaLabel: "Working" });
  const words = Object.assign(document.createElement("span"), { ariaHidden: true });
  let bytes = 0;
  const timer = setInterval(() => {
    const size = bytes ? `, ${(bytes / 2 ** 20).toFixed(1)} MiB` : "";
    words.textContent = ` ${Math.round((Date.now() - began) / 1000)} s${size}`;
  }, 1000);
  place?.append(bar, words);
  form.ariaBusy = true;
  return {
    transform(piece, stream) {
      bytes += piece.length;
      stream.enqueue(piece);
    },
    end() {
      clearInterval(timer);
      place?.replaceChildren();
      form.ariaBusy = null;
    },
  };
}

async function save(response, download, progress) {
  const blob = await new Response(response.body.pipeThrough(new TransformStream(progress))).blob();
  const href = URL.createObjectURL(new Blob([blob], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download }).click();
  return note("good", `Downloaded ${download}, ${blob.size.toLocaleString("en")} bytes.`);
}

async function submit(form, accepted) {
  const [result, progress] = [form.querySelector(".result"), progressOf(form)];
  let [hasFailed, field] = [true, null];
  clearError(form);
  try {
    const response = await post(form.action, {
      values: await valuesOf(form, false),
      seen: JSON.parse(form.dataset.seen),
      confirmation: form.elements.confirmation?.value,
      accepted,
    });
    const file = response.headers.get("x-file-name");
    const answer = file ? {} : await response.json();
    if (answer.location) {
      sessionStorage.notice = answer.notice;
      return location.replace(answer.location);
    }
    if (file) result.replaceChildren(await save(response, decodeURIComponent(file), progress));
    else result.innerHTML = answer.result;
    [hasFailed, field] = [!response.ok, answer.field];
  } catch {
    const words = "The node did not respond. The change may or may not have been applied.";
    result.replaceChildren(note("bad", `${words} Your input is still here.`));
  }
  progress.end();
  if (hasFailed) showError(form, result, field);
  else if (result.firstChild) result.focus();
}

document.addEventListener("submit", (event) => {
  if (!event.target.dataset.seen) return;
  event.preventDefault();
  if (!event.target.ariaBusy) submit(event.target, event.submitter?.value);
});

document.addEventListener("input", async ({ target }) => {
  if (target.closest(".field")?.querySelector("[aria-invalid]")) clearError(target.form);
  if (!target.closest("[data-name]")) return;
  const file = target.files?.[0];
  const tooLarge = "The file is larger than 10 MiB. Use the command line to upload it.";
  target.setCustomValidity(file?.size > MAX_FILE ? tooLarge : "");
  if (file && target.reportValidity() && "load" in target.dataset) {
    setText(target.parentElement.querySelector("textarea"), await file.text());
  }
  changed(target.form);
});

/** Puts the caret at a line and column of a text, both counted from 1. */
function point(area, line, column) {
  const lines = area.value.split("\n").slice(0, line);
  lines.push([...lines.pop()].slice(0, column - 1).join(""));
  const at = lines.join("\n").length;
  area.focus();
  area.setSelectionRange(at, at + 1);
  area.dispatchEvent(new CustomEvent("point", { detail: { line: +line, column: +column } }));
}

document.addEventListener("click", ({ target }) => {
  const button = target.closest("[data-add], [data-remove], [data-line]");
  if (!button) return;
  const [{ form, dataset }, field] = [button, button.closest(".field")];
  if (dataset.line) return point(form.querySelector("textarea"), dataset.line, dataset.column);
  if ("add" in dataset) {
    field.querySelector(".rows").append(field.querySelector("template").content.cloneNode(true));
    field.querySelector(".row:last-child input").focus();
  } else {
    button.parentElement.remove();
    field.querySelector("[data-add]").focus();
  }
  changed(form);
});

// The browser cannot show its own message at a field in a closed section.
const unfold = ({ target }) => target.closest("details")?.setAttribute("open", "");
document.addEventListener("invalid", unfold, true);

document.querySelectorAll("form:has(.trial, [data-lookup])").forEach(changed);

if (sessionStorage.notice) {
  const notice = Object.assign(note("good"), { innerHTML: sessionStorage.notice });
  document.querySelector("#notice").append(notice);
  sessionStorage.removeItem("notice");
}
