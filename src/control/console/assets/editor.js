// Shows a text area as an editor with line numbers and highlighting. The hidden text area keeps
// the value, so forms work the same with and without the editor.

import * as cm from "./codemirror.js";
import { setText, textOf } from "./fields.js";
import { colors, languageOf } from "./languages.js";

/** The languages in which Tab indents. In all others, Tab moves to the next field. */
const PROGRAMS = ["python", "javascript"];
const TAB_HINT = "Tab indents. To leave the editor, press Esc and then Tab.";

const theme = cm.EditorView.theme({
  "&": { maxHeight: "70vh" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { font: "inherit", overflow: "auto" },
  ".cm-content": { padding: "0.4rem 0", caretColor: "var(--text)" },
  ".cm-content, .cm-gutter": { minHeight: "var(--height)" },
  ".cm-gutters": { border: "none", background: "var(--sunk)", color: "var(--muted)" },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "2.2rem", padding: "0 0.5rem" },
  ".cm-activeLineGutter": { background: "none" },
  "&.cm-focused .cm-activeLineGutter": { background: "var(--good)", color: "var(--accent)" },
  ".cm-specialChar": { color: "var(--bad-text)" },
});

/**
 * The state of an editor for the current content of a text area.
 * @param {HTMLTextAreaElement} area
 */
function stateOf(area) {
  const [doc, name, language] = [textOf(area), area.dataset.language ?? "", new cm.Compartment()];
  const label = area.ariaLabel ?? area.labels[0]?.textContent ?? "";
  const isProgram = PROGRAMS.includes(name);
  // With mixed line endings, each CR is a visible character, so that none is lost.
  const separator = doc.includes("\r\n") && !/(?<!\r)\n/.test(doc) ? "\r\n" : "\n";
  const extensions = [
    theme,
    language.of(languageOf(name, doc)),
    cm.EditorState.transactionExtender.of(({ docChanged, newDoc }) => {
      const start = newDoc.sliceString(0, 100);
      return docChanged ? { effects: language.reconfigure(languageOf(name, start)) } : null;
    }),
    cm.EditorState.lineSeparator.of(separator),
    cm.EditorState.readOnly.of(area.readOnly),
    cm.EditorView.clipboardInputFilter.of((text) => text.replace(/\r?\n/g, separator)),
    cm.EditorView.contentAttributes.of({
      "aria-label": label,
      "aria-description": isProgram ? TAB_HINT : "",
      tabindex: "0",
    }),
    cm.EditorView.lineWrapping,
    cm.EditorView.updateListener.of(({ docChanged, state }) => {
      if (docChanged) setText(area, state.sliceDoc());
    }),
    cm.indentUnit.of(name === "python" ? "    " : "  "),
    cm.keymap.of([...cm.defaultKeymap, ...cm.historyKeymap]),
    cm.keymap.of(isProgram ? [cm.indentWithTab] : []),
    cm.bracketMatching(),
    cm.highlightActiveLineGutter(),
    cm.highlightSpecialChars(),
    cm.history(),
    cm.lineNumbers(),
    cm.syntaxHighlighting(colors),
  ];
  return cm.EditorState.create({ doc, extensions });
}

/**
 * Selects the character at a line and column. Both count from 1, and columns count code points.
 * @param {cm.EditorView} view
 * @param {{line: number, column: number}} place
 */
function point(view, { line, column }) {
  const { doc } = view.state;
  const { from, to, text } = doc.line(Math.min(Math.max(line, 1), doc.lines));
  const anchor = from + Array.from(text).slice(0, column - 1).join("").length;
  view.focus();
  view.dispatch({ selection: { anchor, head: Math.min(anchor + 1, to) }, scrollIntoView: true });
}

/** @param {HTMLTextAreaElement} area */
export function mount(area) {
  const host = Object.assign(document.createElement("div"), { className: "editor" });
  const hadFocus = document.activeElement === area;
  area.after(host);
  if (PROGRAMS.includes(area.dataset.language ?? "")) {
    host.after(Object.assign(document.createElement("small"), { textContent: TAB_HINT }));
  }
  // In a shadow root, CodeMirror uses constructed style sheets instead of a <style> element,
  // which the Content-Security-Policy would block.
  const root = host.attachShadow({ mode: "open" });
  const view = new cm.EditorView({ state: stateOf(area), parent: root, root });
  // The browser cannot report a missing value in a hidden control. The node checks it too.
  Object.assign(area, { hidden: true, required: false });
  if (hadFocus) view.focus();

  host.addEventListener("input", (event) => event.stopPropagation());
  area.addEventListener("input", () => {
    if (textOf(area) !== view.state.sliceDoc()) view.setState(stateOf(area));
  });
  area.addEventListener("point", (event) => point(view, /** @type {CustomEvent} */ (event).detail));
  area.labels[0]?.addEventListener("click", () => view.focus());
}
