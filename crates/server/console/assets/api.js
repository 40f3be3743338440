// Requests to the public API, and who is signed in.

/** @import { Identity, Json, Named } from "./types.js" */

/** @type {{identity?: Identity, projects: Named[], project?: string, onEnd: () => void}} */
export const session = { projects: [], onEnd() {} };

/** A request that failed. `status` is 0 if the server did not answer. */
export class ApiError extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */

/** The URL of a route. Empty parameters are left out. @param {string} path @param {Query} [query] */
export function apiUrl(path, query = {}) {
  const url = new URL(`../api/v1/${path}`, document.baseURI);
  for (const [name, value] of Object.entries(query)) {
    if (value) url.searchParams.set(name, String(value));
  }
  return url;
}

/** A path with its values escaped. @param {TemplateStringsArray} texts @param {...string} values */
export const route = (texts, ...values) => String.raw(texts, ...values.map(encodeURIComponent));

/** @param {string} _ @param {Json} value @param {{source?: string}} [context] */
const exactly = (_, value, context) => {
  const source = context?.source ?? "";
  return typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value;
};

/** Parses JSON without rounding large integers, which would make two values look the same. @param {string} text */
function parse(text) {
  if (!/[:,[]-?\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, exactly);
}

/** @param {URL} url @param {RequestInit} options @returns {Promise<Json>} */
async function send(url, options) {
  let response, text;
  try {
    response = await fetch(url, options);
    text = await response.text();
  } catch {
    const advice = options.method
      ? "Reload the page to see whether the request took effect."
      : "Check that it is running.";
    throw new ApiError(0, `The server did not answer. ${advice}`);
  }
  const body = text && response.headers.get("content-type")?.includes("json") ? parse(text) : undefined;
  if (response.ok) return body;
  if (response.status === 401 && session.identity) session.onEnd();
  throw new ApiError(response.status, body?.error?.message ?? `The server answered with status ${response.status}.`);
}

/** @param {string} path @param {Query} [query] */
export const get = (path, query) => send(apiUrl(path, query), {});

/** Reads a route in the chosen tenant. @param {string} path @param {Query} [query] */
export const getInProject = (path, query) => get(path, { project_id: session.project, ...query });

/** @param {string} path @param {object} [body] */
export const post = (path, body = {}) =>
  send(apiUrl(path), { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) });

/**
 * The response, or `undefined` if it does not exist or the user may not see it.
 * @template T @param {Promise<T>} request @returns {Promise<T | undefined>}
 */
export async function ifVisible(request) {
  try {
    return await request;
  } catch (error) {
    if (error instanceof ApiError && [403, 404].includes(error.status)) return undefined;
    throw error;
  }
}

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));
