// The languages that the editor highlights, and their colors.

import { HighlightStyle, StreamLanguage, tags } from "./codemirror.js";
import { javascript, json, python, yaml } from "./codemirror.js";

const DIRECTIVE = /^#\{?(?:set|if|elseif|else|end|foreach|break|stop|macro|define|evaluate)\b\}?/;
const REFERENCE = /^\$!?(?:\{[A-Za-z_][\w.]*\}?|[A-Za-z_]\w*(?:\.[A-Za-z_]\w*)*)/;

/** Mapping templates: directives and references, in output that is usually JSON. */
const vtl = StreamLanguage.define({
  startState: () => ({ inComment: false, inString: false }),
  token(stream, state) {
    if (stream.sol()) state.inString = false;
    if (state.inComment || stream.match("#*")) {
      state.inComment = !stream.match(/^.*?\*#/);
      if (state.inComment) stream.skipToEnd();
      return "comment";
    }
    if (stream.match(/^##.*/)) return "comment";
    if (stream.match(DIRECTIVE)) return "keyword";
    if (stream.match(REFERENCE)) return "property";
    if (stream.eat('"')) {
      state.inString = !state.inString;
      return "string";
    }
    if (!state.inString && stream.match(/^'[^']*'/)) return "string";
    if (!state.inString && stream.match(/^(?:\d[\d.]*|true|false|null)\b/)) return "number";
    stream.match(/^(?:\\.|\w+|[^])/);
    return state.inString ? "string" : null;
  },
});

/** @type {Record<string, StreamLanguage<unknown>>} */
const LANGUAGES = {
  javascript: StreamLanguage.define(javascript),
  // The mode marks keys as both strings and properties.
  json: StreamLanguage.define({
    ...json,
    token: (stream, state) => json.token(stream, state)?.replace("string ", "") ?? null,
  }),
  python: StreamLanguage.define(python),
  vtl,
  yaml: StreamLanguage.define(yaml),
};

/**
 * The language of a document. Fields for YAML also accept JSON, and fields for JSON often accept
 * any string, so the first character decides.
 * @param {string} name
 * @param {string} text
 */
export function languageOf(name, text) {
  const isJson = /^\s*[[{"]/.test(text);
  if (name === "json" && !isJson) return [];
  return LANGUAGES[name === "yaml" && isJson ? "json" : name] ?? [];
}

export const colors = HighlightStyle.define([
  { tag: tags.comment, color: "var(--muted)", fontStyle: "italic" },
  { tag: tags.keyword, color: "var(--keyword)" },
  { tag: tags.string, color: "var(--accent)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--warn-text)" },
  {
    // YAML's keys are atoms.
    tag: [tags.propertyName, tags.atom, tags.definition(tags.variableName)],
    color: "var(--blue-text)",
  },
]);
