// Keeps a page up to date by a WebSocket feed, and says when its node or its session is gone.

import { note } from "./forms.js";

/** Silence after which the node is taken for dead, in milliseconds. */
const SILENCE = 20_000;
/** Pause before the next attempt, in milliseconds. */
const RETRY = 2000;

const content = document.querySelector("#content");
const trouble = document.querySelector("#trouble");
let source, timer;
let isLive = "live" in content.dataset;

/** Says what is wrong above the page; nothing takes that back. */
export function complain(words) {
  if (trouble.textContent !== words) trouble.replaceChildren(words && note("bad", words));
}

/** Makes the children of `old` like those of `fresh`. Focus, input and open details stay. */
function morph(old, fresh) {
  const [had, wanted] = [[...old.childNodes], [...fresh.childNodes]];
  had.slice(wanted.length).forEach((node) => node.remove());
  wanted.forEach((node, at) => {
    const known = had[at];
    if (!known) return old.append(node);
    if (known.isEqualNode(node)) return;
    // A link to something else is another link: it must not inherit a click or the focus.
    const isSame = ["nodeName", "id", "href"].every((name) => known[name] === node[name]);
    if (!isSame || !node.attributes) return known.replaceWith(node);
    if (known.dataset.module !== node.dataset.module) return known.replaceWith(node);
    if (node.nodeName === "FORM") return;
    // A module owns the children of its element.
    if (node.dataset.module) {
      Object.assign(known.dataset, node.dataset);
      return known.dispatchEvent(new CustomEvent("refresh", { detail: node }));
    }
    for (const name of known.getAttributeNames()) {
      if (name !== "open" && !node.hasAttribute(name)) known.removeAttribute(name);
    }
    for (const { name, value } of node.attributes) known.setAttribute(name, value);
    morph(known, node);
  });
}

const events = {
  pulse: complain,
  again: connect,
  trouble: complain,
  content(innerHTML) {
    complain("");
    morph(content, Object.assign(document.createElement("template"), { innerHTML }).content);
  },
  ended() {
    stop();
    if (!content.querySelector(".form")) return location.reload();
    complain("Your session has ended. Copy any unsaved input, then reload the page to sign in.");
  },
};

function stop() {
  if (source) source.onclose = null;
  source?.close();
  clearTimeout(timer);
}

function lost() {
  stop();
  // Leaving the page ends the stream too, and that is nothing to complain about.
  timer = setTimeout(() => {
    if (!trouble.textContent) {
      complain(
        `The node at ${location.host} is not responding, so this page may be out of date. ` +
          "Retrying… You can also open the console on any other node.",
      );
    }
    connect();
  }, RETRY);
}

function receive(name, data) {
  clearTimeout(timer);
  timer = setTimeout(lost, SILENCE);
  events[name](data);
}

function connect() {
  stop();
  // A node serves a limited number of feeds.
  if (document.hidden) return;
  const url = new URL(isLive ? location.pathname + location.search : "/_console/pulse", location);
  timer = setTimeout(lost, SILENCE);
  source = new WebSocket(url.href.replace("http", "ws"));
  source.onmessage = ({ data }) => receive(...JSON.parse(data));
  // Server-sent events also pass a proxy that rejects upgrades. They end with `again`.
  source.onclose = () => {
    source = new EventSource(url);
    source.onerror = lost;
    for (const name of Object.keys(events)) {
      source.addEventListener(name, ({ data }) => receive(name, JSON.parse(data)));
    }
  };
}

function setLive(wanted) {
  const button = document.querySelector("#live");
  if (!button) return;
  button.ariaPressed = isLive = wanted;
  connect();
}

content.addEventListener("click", ({ target }) => {
  if (target.id === "live") setLive(!isLive);
  // Who opens a row wants to read it.
  else if (target.closest("td summary")) setLive(false);
});
document.addEventListener("visibilitychange", connect);
connect();
