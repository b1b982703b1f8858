// The test client on the stage of a WebSocket API. Messages are only ever inserted as text.

import { setText, textOf } from "./fields.js";
import { post } from "./forms.js";

/** Maximum number of entries in the log. */
const MAX_ENTRIES = 200;
/** Maximum length of an entry, in characters. */
const MAX_LENGTH = 10_000;
/** Pauses before each search for the connection's ID, in milliseconds. */
const SEARCH_PAUSES = [0, 250, 1000, 3000];
/** Time for which connecting waits for the list of existing connections, in milliseconds. */
const LIST_WITHIN = 5000;

/** @type {Record<number, string>} */
const CLOSE_CODES = {
  1000: "normal closure",
  1001: "idle timeout, maximum duration, or node shutdown",
  1002: "protocol error",
  1003: "binary messages are not accepted",
  1005: "no status code",
  1006: "connection lost",
  1008: "policy violation",
  1009: "message too large",
  1011: "internal error",
};
const NOT_CONNECTED =
  "Connection failed. Browsers do not reveal the response to a handshake. Check that the URL is " +
  "reachable from this browser, that the authorizer and the $connect route accept the request, " +
  "and that the route selects a subprotocol if you offer any. The stage's logs show rejections.";

/** @type {WebSocket | undefined} */
let socket;

/** @param {string} name */
const part = (name) => /** @type {HTMLInputElement} */ (document.getElementById(`socket-${name}`));

/**
 * @param {"Sent" | "Received" | "Status" | "Error"} kind
 * @param {string} text
 */
function log(kind, text) {
  const list = part("log");
  const isAtEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 24;
  const tone = { Sent: "plain", Received: "good", Status: "", Error: "bad" }[kind];
  const omitted = text.length - MAX_LENGTH;
  const entry = document.createElement("div");
  const add = (/** @type {string} */ tag, className = "", textContent = "") =>
    entry.append(Object.assign(document.createElement(tag), { className, textContent }));
  add("time", "muted", new Date().toISOString().slice(11, 23));
  add("span", `badge ${tone}`, kind);
  // As on other pages, characters that would reverse the text's direction are spelled out.
  const shown = text
    .slice(0, MAX_LENGTH)
    .replace(/[\u202a-\u202e\u2066-\u2069]/g, (mark) => `\\u{${mark.charCodeAt(0).toString(16)}}`);
  add("bdi", "line", omitted > 0 ? `${shown}… (${omitted} more characters)` : shown);
  list.append(entry);
  if (list.childElementCount > MAX_ENTRIES) list.firstElementChild?.remove();
  if (isAtEnd) list.scrollTop = list.scrollHeight;
}

/** @param {"Disconnected" | "Connecting" | "Connected"} state */
function show(state) {
  const className = `badge ${state === "Connected" ? "good" : "plain"}`;
  Object.assign(part("state"), { className, textContent: state });
  const hadFocus = document.activeElement?.closest("#socket-connect, #socket-close");
  part("connect").hidden = state !== "Disconnected";
  part("close").hidden = state === "Disconnected";
  part("submit").disabled = state !== "Connected";
  const form = part(state === "Disconnected" ? "connect" : "close");
  if (hadFocus) form.querySelector("button")?.focus();
}

/** @param {string} id */
function setPushTarget(id) {
  const field = document.querySelector("#form-push [data-name=id] input");
  setText(/** @type {HTMLTextAreaElement} */ (field), id);
}

/**
 * The IDs of the stage's connections that have this browser's user agent.
 * @param {string} address the form that lists connections
 * @param {string} sourceIp limits the list, unless it is empty
 * @returns {Promise<string[] | null>} null if the list is unavailable or incomplete
 */
async function connections(address, sourceIp) {
  const listed = post(address, { values: { sourceIp } }).then((response) => response.json());
  const late = new Promise((resolve) => setTimeout(resolve, LIST_WITHIN));
  const response = await Promise.race([listed, late]).catch(() => null);
  const found = new DOMParser().parseFromString(response?.result ?? "", "text/html");
  if (!found.querySelector("[data-complete]")) return null;
  const all = [...found.querySelectorAll("data")];
  return all.filter((it) => it.textContent === navigator.userAgent).map((it) => it.value);
}

/**
 * The gateway does not send a client its ID, so the stage's connections are listed before and after
 * the handshake. Proxies can give the browser different addresses at the console and the gateway,
 * so the second list covers all addresses.
 * @param {HTMLElement} root
 * @returns {Promise<() => Promise<string | undefined>>} finds the connection that is new
 */
async function watchConnections({ dataset: { find = "", source = "" } }) {
  const list = () => Promise.all([source, ""].map((ip) => connections(find, ip)));
  const before = await list();
  return async () => {
    for (const pause of before.some(Boolean) ? SEARCH_PAUSES : []) {
      await new Promise((resolve) => setTimeout(resolve, pause));
      const added = (await list())
        .map((ids, at) => ids?.filter((id) => before[at] && !before[at].includes(id)))
        .find((ids) => ids?.length);
      if (added) return added.length === 1 ? added[0] : undefined;
    }
  };
}

function target() {
  const [base, query] = [part("url").value.trim(), part("query").value.trim().replace(/^\?/, "")];
  if (!/^wss?:\/\//i.test(base)) throw new Error("The URL must start with ws:// or wss://.");
  return query ? `${base}${base.includes("?") ? "&" : "?"}${query}` : base;
}

/** @param {HTMLElement} root */
async function connect(root) {
  const url = target();
  const protocols = part("protocols").value.split(/[\s,]+/).filter(Boolean);
  const findId = await watchConnections(root);
  if (socket) return;
  const opened = (socket = new WebSocket(url, protocols));
  let wasOpen = false;
  part("id").textContent = part("protocol").textContent = "–";
  show("Connecting");
  opened.addEventListener("open", async () => {
    wasOpen = true;
    show("Connected");
    log("Status", `Connected to ${url.split("?")[0]}`);
    part("protocol").textContent = opened.protocol || "None";
    const id = await findId();
    if (socket !== opened) return;
    part("id").textContent = id ?? "Unknown";
    if (id) setPushTarget(id);
    else log("Status", "The connection's ID could not be determined. See the Connections tab.");
  });
  opened.addEventListener("message", ({ data }) => {
    log("Received", typeof data === "string" ? data : `Binary message, ${data.size} bytes`);
  });
  opened.addEventListener("close", ({ code, reason }) => {
    socket = undefined;
    show("Disconnected");
    const meaning = CLOSE_CODES[code] ? ` (${CLOSE_CODES[code]})` : "";
    if (wasOpen) log("Status", `Closed with code ${code}${meaning}${reason && ": "}${reason}`);
    else log("Error", NOT_CONNECTED);
  });
}

function send() {
  const area = /** @type {HTMLTextAreaElement} */ (document.querySelector("#socket-message"));
  const text = textOf(area);
  socket?.send(text);
  log("Sent", text);
}

/** @param {HTMLElement} root */
export function mount(root) {
  const close = () => socket?.close(Number(part("code").value), part("reason").value);
  for (const [name, action] of Object.entries({ connect, send, close })) {
    part(name).addEventListener("submit", async (event) => {
      event.preventDefault();
      try {
        await action(root);
      } catch (error) {
        // The browser rejects invalid URLs, subprotocols and close codes, and ws:// below HTTPS.
        log("Error", error instanceof Error ? error.message : String(error));
      }
    });
  }
  part("clear").addEventListener("click", () => part("log").replaceChildren());
  part("connect").querySelector("button")?.removeAttribute("disabled");
}
