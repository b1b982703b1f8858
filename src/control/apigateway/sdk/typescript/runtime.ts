/** Credentials for signing requests. */
export interface Credentials {
  accessKeyId: string;
  secretAccessKey: string;
  sessionToken?: string;
}

/** Client options. All are optional. */
export interface Config {
  /** Overrides the API's URL, including the stage. */
  invokeUrl?: string;
  /** Sent as `x-api-key`. */
  apiKey?: string;
  /** If given, requests are signed with AWS Signature Version 4. */
  credentials?: Credentials | (() => Credentials | Promise<Credentials>);
  /** The signing region. Defaults to `us-east-1`. */
  region?: string;
  /** Headers sent with every request. */
  headers?: Record<string, string>;
  /** Replaces the global `fetch`. */
  fetch?: typeof fetch;
}

/** Per-call options in addition to the parameters that the API defines. */
export interface Extra {
  headers?: Record<string, string>;
  query?: Record<string, Value | undefined>;
  signal?: AbortSignal;
}

/** A parameter value. A list in a query parameter is sent once per item. */
export type Value = string | number | boolean | readonly (string | number | boolean)[];

/** A response from the API. */
export interface Answer<T> {
  status: number;
  headers: Headers;
  data: T;
}

/** A response with an error status. */
export class ApiError extends Error {
  readonly status: number;
  readonly headers: Headers;
  readonly data: unknown;
  /** The message in the response's body. */
  readonly apiMessage: string | undefined;
  /** The ID by which the API's operator can find the request. */
  readonly requestId: string | undefined;
  /** The number of seconds to wait before the next attempt, from `Retry-After`. */
  readonly retryAfter: number | undefined;

  constructor(answer: Answer<unknown>) {
    const apiMessage = messageOf(answer.data);
    const requestId = _REQUEST_IDS.map((name) => answer.headers.get(name)).find(Boolean) ?? undefined;
    const retryAfter = secondsOf(answer.headers.get("retry-after") ?? "");
    let summary = `The API responded with status ${answer.status}`;
    if (apiMessage !== undefined) summary += `: ${apiMessage.slice(0, _MAX_MESSAGE)}`;
    if (requestId !== undefined) summary += ` (request ID ${requestId})`;
    if (retryAfter !== undefined) summary += ` (retry after ${retryAfter} s)`;
    super(summary.replace(/[\x00-\x20\x7f-\x9f]+/g, " "));
    this.apiMessage = apiMessage;
    this.requestId = requestId;
    this.retryAfter = retryAfter;
    this.name = "ApiError";
    this.status = answer.status;
    this.headers = answer.headers;
    this.data = answer.data;
  }
}

const _MESSAGES = ["message", "Message", "detail", "errorMessage", "error_description", "error", "title"];
const _REQUEST_IDS = ["apigw-requestid", "x-amzn-requestid", "x-request-id"];
/** The maximum number of characters that an error's text takes from a response's message. */
const _MAX_MESSAGE = 500;

/** Finds the message in an error's body. An HTML page is not a message. */
function messageOf(data: unknown): string | undefined {
  if (typeof data === "string") return /^\s*(<|$)/.test(data) ? undefined : data.trim();
  if (typeof data !== "object" || data === null) return undefined;
  return _MESSAGES.map((name) => messageOf((data as Record<string, unknown>)[name])).find(Boolean);
}

/** Reads `Retry-After`, which is a number of seconds or a date. */
function secondsOf(retryAfter: string): number | undefined {
  if (/^\d+$/.test(retryAfter)) return Number(retryAfter);
  const date = retryAfter.endsWith("GMT") ? Date.parse(retryAfter) : NaN;
  return isNaN(date) ? undefined : Math.max(0, Math.ceil((date - Date.now()) / 1000));
}

/** A parameter value with OpenAPI's `style` and `explode`. */
class _Styled {
  readonly value: unknown;
  readonly style: string;
  readonly explode: boolean;

  constructor(value: unknown, style: string, explode: boolean) {
    this.value = value;
    this.style = style;
    this.explode = explode;
  }
}

interface Call {
  verb: string;
  path: string;
  query: Record<string, unknown>;
  headers: Record<string, unknown>;
  contentType: string;
  body?: unknown;
}

/** Percent-encodes per RFC 3986. encodeURIComponent skips some characters that signing requires to be encoded. */
function encode(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (found) => "%" + found.charCodeAt(0).toString(16).toUpperCase());
}

/** Whether a value is an object with fields. An object with its own text form, such as a URL, is not. */
function hasFields(value: unknown): value is object {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  return typeof value.toString !== "function" || value.toString() === "[object Object]";
}

/** Serializes a parameter as OpenAPI specifies. Returns `undefined` if there is nothing to send. */
function serialize(name: string, given: unknown, defaultStyle: string, escape = encode): string | undefined {
  let { value, style, explode } =
    given instanceof _Styled ? given : new _Styled(given, defaultStyle, defaultStyle === "form");
  if (style === "json") {
    style = defaultStyle;
    if (typeof value !== "string" && value !== null) value = JSON.stringify(value);
  }
  const text = (one: unknown) => escape(hasFields(one) || Array.isArray(one) ? JSON.stringify(one) : String(one));
  const present = (one: unknown) => one !== undefined && one !== null;
  const delimiter = style === "spaceDelimited" ? "%20" : style === "pipeDelimited" ? "%7C" : ",";
  const key = encode(name);
  let items: string[];
  if (hasFields(value)) {
    const pairs = Object.entries(value).filter(([, one]) => present(one)).map((pair) => pair.map(text));
    if (style === "deepObject") return pairs.map(([field, one]) => `${key}%5B${field}%5D=${one}`).join("&");
    items = pairs.map((pair) => pair.join(explode ? "=" : delimiter));
  } else {
    items = (Array.isArray(value) ? value : [value]).filter(present).map(text);
  }
  if (items.length === 0) return undefined;
  if (!explode || style === "simple") items = [items.join(delimiter)];
  if (style === "simple" || style === "label") return (style === "label" ? "." : "") + items.join(".");
  if (!(explode && hasFields(value))) items = items.map((item) => `${key}=${item}`);
  return style === "matrix" ? ";" + items.join(";") : items.join("&");
}

/** Encodes a path parameter. Rejects empty values, `.` and `..`, which would change the path. */
function segment(name: string, value: unknown, greedy: boolean): string {
  let path = serialize(name, value, "simple") ?? "";
  if (greedy) path = path.replace(/%2F/g, "/");
  if (path === "" || path.split("/").some((part) => part === "." || part === "..")) {
    throw new TypeError(`The path parameter ${name} must not be ${JSON.stringify(decodeURIComponent(path))}`);
  }
  return path;
}

/** Sorts and encodes a query as signing requires. */
function canonicalQuery(query: string): string {
  // A space sorts before every character of an encoded name.
  const pairs = query.replace(/,/g, "%2C").split("&").map((pair) => pair.replace("=", " "));
  return pairs.sort().join("&").replace(/ /g, "=");
}

/** Encodes a body. Strings and bytes are sent unchanged; other values are sent as JSON. */
async function bytesOf(body: unknown): Promise<Uint8Array<ArrayBuffer> | undefined> {
  if (body === undefined) return undefined;
  if (typeof body === "string") return new TextEncoder().encode(body) as Uint8Array<ArrayBuffer>;
  if (body instanceof Uint8Array) return body.slice() as Uint8Array<ArrayBuffer>;
  if (body instanceof ArrayBuffer) return new Uint8Array(body);
  if (typeof Blob !== "undefined" && body instanceof Blob) return new Uint8Array(await body.arrayBuffer());
  return new TextEncoder().encode(JSON.stringify(body)) as Uint8Array<ArrayBuffer>;
}

/** Encodes an object as a form or as multipart data. Other formats than JSON need a string or bytes. */
async function encoded(contentType: string, body: unknown): Promise<{ contentType: string; body: unknown }> {
  const isBytes = (one: unknown) => one instanceof Uint8Array || one instanceof ArrayBuffer || one instanceof Blob;
  if (body === undefined || typeof body === "string" || isBytes(body) || contentType.includes("json")) {
    return { contentType, body };
  }
  if (hasFields(body) && contentType.startsWith("application/x-www-form-urlencoded")) {
    const pairs = Object.entries(body).map(([name, value]) => serialize(name, value, "form"));
    return { contentType, body: pairs.filter(Boolean).join("&") };
  }
  if (!hasFields(body) || !contentType.startsWith("multipart/form-data")) {
    throw new TypeError(`A body of type ${contentType} must be a string or bytes`);
  }
  const form = new FormData();
  for (const [name, value] of Object.entries(body)) {
    for (const one of Array.isArray(value) ? value : [value]) {
      if (one instanceof Blob) form.append(name, one);
      else if (isBytes(one)) form.append(name, new Blob([one as ArrayBuffer]), name);
      else if (one !== undefined && one !== null) form.append(name, hasFields(one) ? JSON.stringify(one) : String(one));
    }
  }
  const whole = new Response(form);
  return { contentType: whole.headers.get("content-type") ?? contentType, body: await whole.arrayBuffer() };
}

function hex(bytes: ArrayBuffer): string {
  return Array.from(new Uint8Array(bytes), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

async function sha256(data: Uint8Array<ArrayBuffer>): Promise<string> {
  return hex(await crypto.subtle.digest("SHA-256", data));
}

async function hmac(key: ArrayBuffer | Uint8Array<ArrayBuffer>, text: string): Promise<ArrayBuffer> {
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const imported = await crypto.subtle.importKey("raw", key, algorithm, false, ["sign"]);
  return crypto.subtle.sign("HMAC", imported, new TextEncoder().encode(text));
}

/** Adds AWS Signature Version 4 headers to a request. */
async function sign(
  verb: string,
  url: URL,
  query: string,
  headers: Record<string, string>,
  body: Uint8Array<ArrayBuffer> | undefined,
  credentials: Credentials,
  region: string,
): Promise<void> {
  const time = new Date().toISOString().replace(/[:-]|\.\d{3}/g, "");
  headers["x-amz-date"] = time;
  if (credentials.sessionToken) headers["x-amz-security-token"] = credentials.sessionToken;
  const signed: Record<string, string> = { host: url.host };
  for (const [name, value] of Object.entries(headers)) signed[name] = value.trim().replace(/\s+/g, " ");
  const names = Object.keys(signed).sort();
  const canonical = [
    verb,
    // For signing, the path is encoded a second time and repeated slashes are collapsed.
    url.pathname.replace(/\/+/g, "/").split("/").map(encode).join("/"),
    canonicalQuery(query),
    ...names.map((name) => `${name}:${signed[name]}`),
    "",
    names.join(";"),
    await sha256(body ?? new Uint8Array()),
  ].join("\n");
  const scope = [time.slice(0, 8), region, "execute-api", "aws4_request"];
  const hashed = await sha256(new TextEncoder().encode(canonical) as Uint8Array<ArrayBuffer>);
  let key: ArrayBuffer | Uint8Array<ArrayBuffer> = new TextEncoder().encode(
    "AWS4" + credentials.secretAccessKey,
  ) as Uint8Array<ArrayBuffer>;
  for (const part of scope) key = await hmac(key, part);
  const signature = hex(await hmac(key, ["AWS4-HMAC-SHA256", time, scope.join("/"), hashed].join("\n")));
  headers["authorization"] =
    `AWS4-HMAC-SHA256 Credential=${credentials.accessKeyId}/${scope.join("/")}, ` +
    `SignedHeaders=${names.join(";")}, Signature=${signature}`;
}

async function send<T>(config: Config, invokeUrl: string, call: Call, extra: Extra): Promise<Answer<T>> {
  const values = { ...call.query, ...extra.query };
  const query = Object.keys(values).sort().map((name) => serialize(name, values[name], "form")).filter(Boolean).join("&");
  const url = new URL((config.invokeUrl ?? invokeUrl).replace(/\/+$/, "") + call.path + (query && "?" + query));
  const body = await bytesOf(call.body);
  const headers: Record<string, string> = { accept: "application/json" };
  if (body !== undefined) headers["content-type"] = call.contentType;
  for (const given of [config.headers, call.headers, extra.headers]) {
    for (const [name, value] of Object.entries(given ?? {})) {
      const serialized = serialize(name, value, "simple", String);
      if (serialized !== undefined) headers[name.toLowerCase()] = serialized;
    }
  }
  if (config.apiKey) headers["x-api-key"] = config.apiKey;
  const { credentials, region = "us-east-1" } = config;
  if (credentials) {
    const keys = typeof credentials === "function" ? await credentials() : credentials;
    await sign(call.verb, url, query, headers, body, keys, region);
  }
  const init: RequestInit = { method: call.verb, headers };
  if (body !== undefined) init.body = body;
  if (extra.signal) init.signal = extra.signal;
  const response = await (config.fetch ?? fetch)(url, init);
  const text = await response.text();
  let data: unknown = text === "" ? undefined : text;
  if (/\bjson\b/.test(response.headers.get("content-type") ?? "") && text !== "") {
    try {
      data = JSON.parse(text);
    } catch {
      // The body is not valid JSON despite its content type, so return it as a string.
    }
  }
  const answer = { status: response.status, headers: response.headers, data };
  if (!response.ok) throw new ApiError(answer);
  return answer as Answer<T>;
}
