// The drift that the last sync found. Only "Check now" calls providers.

import { html, nothing } from "./vendor/lit-html.js";
import { getInProject, post, session } from "./api.js";
import { command, loadSources } from "./commands.js";
import { clean, number, plural } from "./format.js";
import { offset, param, to } from "./location.js";
import {
  Action,
  PAGE,
  ago,
  empty,
  filters,
  heading,
  notice,
  pager,
  place,
  prose,
  stackChoice,
  status,
} from "./parts.js";
import { MODULE_TYPE } from "./plan_model.js";
import { loadStackNames } from "./stacks.js";
import { DRIFT_LEGEND, driftValues } from "./values.js";

/** @import { Drift, Outputs, Page, Screen, StackName, StateEntry, Visit } from "./types.js" */
/** @typedef {{checked: number, failed: number, skipped: number, unseen?: {name: string, resources: number, reason: string}[]}} Sync */

/** @param {Drift} drift @param {StateEntry} [entry] The resource, if the card links to it. */
export const driftCard = (drift, entry) => html`
  <article class="card change orange">
    <div class="change-title">
      ${status(drift.status)}
      ${entry ? html`<h3><a href=${to.resource(entry.address)}>${clean(entry.label)}</a></h3><span class="quiet">${clean(`${entry.type} · in stack ${entry.stack}`)}</span>` : nothing}
      ${drift.first_seen_at ? html`<span class="quiet">First seen ${ago(drift.first_seen_at)}</span>` : nothing}
      ${place(drift.place)}
    </div>
    ${driftValues(drift)}
  </article>`;

/** Reads the live objects that have these fields, and stores the result. @param {Record<string, string>} fields @returns {Promise<Sync>} */
export function synchronize(fields) {
  const terms = Object.entries(fields).filter(([, value]) => value);
  const query = terms.map(([name, value]) => `${name}:${JSON.stringify(value)}`).join(" ");
  return post("admin/synchronize", { project_id: session.project, query: query || undefined });
}

/** The commands that keep the live values, for each stack that has a forma. @param {StateEntry[]} drifted @param {Map<string, Outputs>} sources */
function absorbNotice(drifted, sources) {
  // The drift of a Terraform root or module cannot be absorbed.
  const stacks = new Set(drifted.filter((it) => it.type !== MODULE_TYPE).map((it) => it.stack));
  const steps = [...stacks].flatMap((stack) => {
    const { source_file: file, source_environment: environment } = sources.get(stack) ?? {};
    if (!file) return [];
    const absorb = command(["drift", "--absorb", "--stack", stack, "--file", file], environment);
    return [html`<li>Write them into the source with ${absorb}, and then run ${command(["apply", file], environment)}.</li>`];
  });
  const where = "Run these in the project, with any variables that you pass to an apply.";
  return steps.length ? notice("blue", "Keep the live values", html`${where}<ul>${steps}</ul>`) : nothing;
}

/** @param {Sync} sync */
function syncNotice({ checked, failed, skipped, unseen = [] }) {
  const title = `Checked ${plural(checked, "resource")}`;
  if (failed + skipped + unseen.length === 0) return notice("grey", title);
  const reasons = unseen.map((it) => html`<li>${clean(it.name)}: ${prose(it.reason)}</li>`);
  return notice(
    "orange",
    `${title}; ${number(failed)} could not be read and ${number(skipped)} were skipped`,
    html`<ul>${reasons}</ul>`,
  );
}

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function driftScreen(visit) {
  const query = { drifted: true, stack: param("stack"), limit: PAGE, offset: offset() };
  /** @type {[Page<StateEntry>, StackName[], Map<string, Outputs>]} */
  let [page, stacks, sources] = await Promise.all([getInProject("overview/resources", query), loadStackNames(), loadSources()]);
  /** @type {Sync | undefined} */
  let sync;
  const action = new Action(visit);
  const check = () =>
    action.run(async () => {
      sync = undefined;
      sync = await synchronize({ stack: query.stack });
      page = await getInProject("overview/resources", query);
    });
  const view = () => html`
    ${heading("Drift", {
      about: "Changes made outside Formwork, as of the last sync.",
      actions: html`<button class="primary" aria-disabled=${action.busy} @click=${check}>${action.busy ? "Checking…" : "Check now"}</button>`,
    })}
    ${action.failure()}
    <div role="status">${sync ? syncNotice(sync) : nothing}</div>
    ${filters(stackChoice(stacks))}
    ${
      page.data.length
        ? html`
          ${absorbNotice(page.data, sources)}
          <div class="section-title"><h2>${plural(page.total, "drifted resource")}</h2>${DRIFT_LEGEND}</div>
          ${page.data.map((it) => it.drift && driftCard(it.drift, it))}`
        : empty("No drift is known", "“Check now” reads the live objects.")
    }
    ${pager(page)}`;
  return { title: "Drift", view };
}
