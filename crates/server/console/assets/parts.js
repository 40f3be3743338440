// The pieces that screens are made of. lit-html inserts every value as text.

import { html, nothing } from "./vendor/lit-html.js";
import { messageOf } from "./api.js";
import { clean, date, number, relative, words } from "./format.js";
import { here, navigate, param, to } from "./location.js";
import { byDanger, styleOf } from "./plan_model.js";
import { pauseTaps } from "./taps.js";

/** @import { Place, Visit } from "./types.js" */

/** The length of a page of a list. */
export const PAGE = 50;

const TONES = Object.entries({
  green: ["Success", "Succeeded", "Applied", "Completed", "Allowed"],
  red: ["Failed", "Apply failed", "Rejected", "Gone", "Denied"],
  orange: ["Pending", "Waiting", "Changed", "Unreadable", "Requires action", "Canceling", "Apply canceled", "Left"],
  blue: ["In progress", "Started", "Running", "Approved", "Applying"],
});

/** @param {string} tone @param {unknown} text */
export const badge = (tone, text) => html`<span class="badge ${tone}">${text}</span>`;

/** The state of anything, in its colour. @param {string} name */
export function status(name) {
  const text = words(name);
  return html`<span class="badge status ${TONES.find(([, names]) => names.includes(text))?.[0] ?? "grey"}">${text}</span>`;
}

/** @param {string} action */
export function actionBadge(action) {
  const { symbol, verb, tone } = styleOf(action);
  return html`<span class="badge action ${tone}"><span aria-hidden="true">${symbol}</span> ${words(verb)}</span>`;
}

/** The numbers of changes by action. @param {Record<string, number>} [counts] */
export function changeCounts(counts = {}) {
  const actions = Object.keys(counts)
    .filter((it) => counts[it] > 0 && it !== "no-op")
    .toSorted(byDanger);
  const one = (/** @type {string} */ it) => badge(styleOf(it).tone, `${number(counts[it])} to ${styleOf(it).verb}`);
  return actions.length ? html`<span class="badges">${actions.map(one)}</span>` : none;
}

export const none = html`<span class="quiet none">—</span>`;

/** @param {string} at */
export const ago = (at) => html`<time datetime=${at} title=${date(at)}>${relative(at)}</time>`;

/** @param {Place} [at] */
export const place = (at) =>
  at?.line ? html`<span class="place">${at.file ? `${clean(at.file)}:` : "line "}${at.line}</span>` : nothing;

/** @param {string} hash */
const shortHash = (hash) => html`<code title=${hash}>${hash.slice(0, 8)}</code>`;

/**
 * A commit, linked if it has a page. The host is shown, since the submitter may have chosen it.
 * @param {{commit?: string, commit_url?: string, dirty?: boolean}} [source]
 */
export function commit({ commit: reported, commit_url: address = "", dirty } = {}) {
  const mark = dirty ? badge("orange", "uncommitted changes") : nothing;
  if (!/^https?:\/\//.test(address) || !URL.canParse(address)) return reported && html`${shortHash(reported)} ${mark}`;
  const url = new URL(address);
  const linked = url.pathname.slice(url.pathname.lastIndexOf("/") + 1);
  return html`
    <a href=${url.href} title=${url.href} target="_blank" rel="noreferrer"><code>${linked.slice(0, 8)}</code></a>
    <span class="quiet">on ${url.host}</span> ${mark}
    ${reported && reported !== linked ? html`<div class="error">Planned from another commit: ${shortHash(reported)}</div>` : nothing}`;
}

/** A message of the server, with its `quoted` parts as code. @param {string} text */
export const prose = (text) =>
  clean(text)
    .split(/`([^`]+)`/)
    .map((piece, at) => (at % 2 ? html`<code>${piece}</code>` : piece));

/** @param {string[]} names */
export const stackLinks = (names) =>
  names
    .filter((it) => !it.startsWith("$"))
    .map((it, at) => html`${at ? ", " : ""}<a href=${to.stack(it)}>${clean(it)}</a>`);

/** @param {unknown} title @param {{parent?: [string, string], beside?: unknown, about?: unknown, actions?: unknown}} [more] */
export const heading = (title, { parent, beside, about, actions } = {}) => html`
  <header class="heading">
    <div>
      ${parent ? html`<a class="parent" href=${parent[1]}>${parent[0]}</a>` : nothing}
      <div class="title"><h1 tabindex="-1">${title}</h1>${beside}</div>
      ${about ? html`<p class="quiet">${about}</p>` : nothing}
    </div>
    <div class="buttons">${actions}</div>
  </header>`;

/** @param {string} tone @param {unknown} title @param {unknown} [body] */
export const notice = (tone, title, body) =>
  html`<div class="notice ${tone}"><strong>${title}</strong>${body ? html`<div>${body}</div>` : nothing}</div>`;

/** @param {string} title @param {unknown} [advice] */
export const empty = (title, advice) => html`<div class="card empty"><strong>${title}</strong><p>${advice}</p></div>`;

/** Names and values; those without a value are left out. @param {[string, unknown][]} pairs */
export const facts = (pairs) =>
  html`<dl class="facts">${pairs.filter(([, value]) => value).map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>`;

/** @param {string} label @param {string[]} columns @param {unknown[][]} rows */
export const table = (label, columns, rows) => html`
  <div class="card scroll" role="group" aria-label=${label} tabindex="0">
    <table aria-label=${label}>
      <thead><tr>${columns.map((it) => html`<th scope="col">${it}</th>`)}</tr></thead>
      <tbody>${rows.map((cells) => html`<tr>${cells.map((cell, at) => html`<td data-label=${columns[at]}>${cell}</td>`)}</tr>`)}</tbody>
    </table>
  </div>`;

/** Links of which one is the current. @param {string} label @param {[unknown, string, boolean][]} links */
export const tabs = (label, links) =>
  html`<nav class="tabs" aria-label=${label}>${links.map(([text, url, current]) => html`<a href=${url} aria-current=${current ? "true" : nothing}>${text}</a>`)}</nav>`;

const pageLink = (/** @type {string} */ text, /** @type {number} */ at) =>
  html`<a class="button" href=${here({ offset: at })}>${text}</a>`;

/** @param {{total: number, offset: number, limit: number}} page */
export function pager({ total, offset, limit }) {
  if (offset === 0 && total <= limit) return nothing;
  return html`
    <nav class="pager" aria-label="Pages">
      <span class="quiet">${offset < total ? `${number(offset + 1)}–${number(Math.min(total, offset + limit))}` : "None"} of ${number(total)}</span>
      ${offset > 0 ? pageLink("Previous", Math.max(0, Math.min(offset, total) - limit)) : nothing}
      ${offset + limit < total ? pageLink("Next", offset + limit) : nothing}
    </nav>`;
}

/** The links of a list that is paged by the parameter `before`. @param {string | number | false} [next] Its value for the next page. */
export const cursorPager = (next) => html`
  <div class="pager">
    ${param("before") ? html`<a class="button" href=${here({})}>Newest</a>` : nothing}
    ${next ? html`<a class="button" href=${here({ before: next })}>Older</a>` : nothing}
  </div>`;

/** The fields of a form that is being submitted. @param {SubmitEvent} event @returns {Record<string, string>} */
export function submitted(event) {
  event.preventDefault();
  const data = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget), event.submitter);
  return Object.fromEntries([...data].map(([name, value]) => [name, String(value)]));
}

/** A form whose fields are parameters of the URL. @param {unknown} fields @param {Record<string, string>} [reset] */
export const filters = (fields, reset = {}) => html`
  <form class="filters" role="search" @submit=${(/** @type {SubmitEvent} */ event) => navigate(here({ ...reset, ...submitted(event) }))}>
    ${fields}<button>Filter</button>
  </form>`;

/** @param {string} label @param {string} name @param {string} [type] */
export const field = (label, name, type = "search", placeholder = "") =>
  html`<label class=${type}>${label}<input type=${type} name=${name} placeholder=${placeholder} .value=${param(name)}></label>`;

/** @param {string} label @param {string} name @param {[string, string][]} options Values and their texts. */
export function choice(label, name, options, chosen = param(name)) {
  const all = options.some(([value]) => value === chosen) ? options : [...options, [chosen, chosen]];
  const option = (/** @type {string[]} */ [value, text]) =>
    html`<option value=${value} .selected=${value === chosen}>${clean(text)}</option>`;
  return html`<label>${label}<select name=${name}>${all.map(option)}</select></label>`;
}

/** @param {{name: string}[]} stacks */
export const stackChoice = (stacks) =>
  choice("Stack", "stack", [
    ["", "All stacks"],
    ...stacks.map((it) => /** @type {[string, string]} */ ([it.name, it.name])),
  ]);

/** A request that a button sends: one at a time, with its error shown. */
export class Action {
  busy = false;
  error = "";

  /** @param {Pick<Visit, "redraw">} visit */
  constructor(visit) {
    this.visit = visit;
  }

  /** @param {() => Promise<unknown>} work */
  async run(work) {
    if (this.busy) return;
    [this.busy, this.error] = [true, ""];
    this.visit.redraw();
    try {
      await work();
    } catch (error) {
      this.error = messageOf(error);
    }
    this.busy = false;
    pauseTaps();
    this.visit.redraw();
  }

  failure() {
    return html`<div role="alert">${this.error ? html`<div class="notice red">${prose(this.error)}</div>` : nothing}</div>`;
  }
}
