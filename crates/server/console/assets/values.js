// Values and their differences on the page.

import { html, nothing, render } from "./vendor/lit-html.js";
import { clean, plural } from "./format.js";
import { encoded, name } from "./literal.js";
import { badge, place, prose } from "./parts.js";
import { MODULE_TYPE } from "./plan_model.js";
import { changedLines, valueLines } from "./value_diff.js";

/** @import { Drift, Json } from "./types.js" */
/** @import { Row } from "./plan_model.js" */
/** @import { Line } from "./value_diff.js" */

/** The lines of a value that are drawn before the user asks for the rest. */
const SHOWN = 40;

/** @param {Line} line */
function lineView({ tone, depth, text, changed }) {
  const body = changed
    ? html`${text.slice(0, changed[0])}<mark>${text.slice(...changed)}</mark>${text.slice(changed[1])}`
    : text;
  const indent = "  ".repeat(depth);
  if (tone === "removed") return html`<del class="line">${indent}${body}</del>`;
  return tone === "added"
    ? html`<ins class="line">${indent}${body}</ins>`
    : html`<div class="line ${tone}">${indent}${body}</div>`;
}

/** Holds the rest of a long value, which is drawn only while it is open. */
class MoreLines extends HTMLElement {
  /** @param {Line[]} rest */
  set lines(rest) {
    const draw = () => {
      const open = this.querySelector("details")?.open;
      const summary = html`<summary>${plural(rest.length, "more line")}</summary>`;
      render(html`<details @toggle=${draw}>${summary}${open ? rest.map(lineView) : nothing}</details>`, this);
    };
    draw();
  }
}
customElements.define("more-lines", MoreLines);

/** @param {Line[]} all */
export const lines = (all) =>
  html`<div class="lines">${all.slice(0, SHOWN).map(lineView)}${all.length > SHOWN ? html`<more-lines .lines=${all.slice(SHOWN)}></more-lines>` : nothing}</div>`;

/** A value in which secrets are masked. @param {Json} plain */
export const value = (plain) => lines(valueLines(encoded(plain)));

const rowView = (/** @type {Row} */ it) => html`
  <div class="property">
    <dt><code>${clean(it.name)}</code>${it.forces ? badge("orange", clean(it.forces)) : nothing}${place(it.place)}</dt>
    <dd>${lines(it.lines)}</dd>
  </div>`;

/** @param {Row[]} all */
export function rows(all) {
  return all.length ? html`<dl class="properties">${all.map(rowView)}</dl>` : nothing;
}

/** The members of an object. @param {Record<string, Json>} object */
export const members = (object) =>
  rows(Object.keys(object).map((it) => ({ name: name(it), lines: valueLines(encoded(object[it])), forces: "" })));

/** A JSON pointer for people. In a Terraform root it begins with the object's address. @param {string} path @param {string} type */
const driftName = (path, type) =>
  (type === MODULE_TYPE ? path.replace(/^\/resources/, "") : path).slice(1).replaceAll("~1", "/").replaceAll("~0", "~");

const driftRow = (/** @type {{path: string, was?: Json, is?: Json}} */ it, /** @type {string} */ type) => ({
  name: driftName(it.path, type),
  lines: changedLines(encoded(it.was), encoded(it.is)),
  forces: "",
});

/** The applied and the live values of a resource. @param {Drift} drift */
export function driftValues({ status, reason, resource_type: type, changes = [] }) {
  const note = status === "gone" ? "The object no longer exists." : reason;
  return html`${note ? html`<p class="cause">${prose(note)}</p>` : nothing}${rows(changes.map((it) => driftRow(it, type)))}`;
}

export const DRIFT_LEGEND = html`<span class="legend"><del class="line">applied</del><ins class="line">live</ins></span>`;
