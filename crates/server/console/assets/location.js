// The console's URLs. Every screen and every filter is in the URL, so any view can be linked to.

import { route, session } from "./api.js";

/** @import { Query } from "./api.js" */

const BASE = new URL(document.baseURI).pathname;

/** The current path below the console's root. */
export const currentPath = () => location.pathname.slice(BASE.length).replace(/\/$/, "");

/** A parameter of the current URL; empty if it has none. @param {string} name */
export const param = (name) => new URLSearchParams(location.search).get(name) ?? "";

export const allParams = () => Object.fromEntries(new URLSearchParams(location.search));

/** The offset of the current page of a list. */
export const offset = () => (/^\d{1,9}$/.test(param("offset")) ? Number(param("offset")) : 0);

/** A link to a screen. It names the tenant if there are several. @param {string} path @param {Query} [query] */
export function href(path, query = {}) {
  const all = { project: session.projects.length > 1 && session.project, ...query };
  const given = Object.entries(all).filter(([, value]) => value);
  const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return BASE + path + (search && `?${search}`);
}

/** A link to this screen with other parameters, on the first page unless they name one. @param {Query} changes */
export const here = (changes) => href(currentPath(), { ...allParams(), offset: "", before: "", ...changes });

/** @param {string} url */
export function navigate(url) {
  if (url !== location.pathname + location.search) history.pushState(null, "", url);
  dispatchEvent(new PopStateEvent("popstate"));
}

/** Follows a plain click on a link into the console without loading the page again. @param {MouseEvent} event */
export function followLink(event) {
  const link = event.target instanceof Element ? event.target.closest("a")?.getAttribute("href") : undefined;
  if (!link?.startsWith(BASE) || event.button || event.metaKey || event.ctrlKey || event.shiftKey || event.altKey)
    return;
  event.preventDefault();
  navigate(link);
}

/** The links to single things. */
export const to = {
  stack: (/** @type {string} */ name) => href(route`stacks/${name}`),
  resource: (/** @type {string} */ address) => href("resource", { address }),
  review: (/** @type {string} */ id) => href(route`reviews/${id}`),
  operation: (/** @type {string} */ id) => href(route`history/${id}`),
  progress: (/** @type {string} */ id) => href(route`operations/${id}`),
  generation: (/** @type {string} */ id) => href(route`generations/${id}`),
};
