// The search for resources, and one resource with the origin of each property.

import { html, nothing } from "./vendor/lit-html.js";
import { getInProject, ifVisible } from "./api.js";
import { driftCard } from "./drift.js";
import { clean, plural } from "./format.js";
import { href, offset, param, to } from "./location.js";
import {
  Action,
  PAGE,
  ago,
  badge,
  commit,
  empty,
  facts,
  field,
  filters,
  heading,
  none,
  notice,
  pager,
  place,
  stackChoice,
  stackLinks,
  status,
  table,
} from "./parts.js";
import { loadStacks } from "./stacks.js";
import { DRIFT_LEGEND, members, value } from "./values.js";

/** @import { Blame, BlamedProperty, Page, Screen, StateEntry, Visit } from "./types.js" */

const resourceRow = (/** @type {StateEntry} */ it) => [
  html`<a class="name" href=${to.resource(it.address)}>${clean(it.label)}</a>`,
  clean(it.type),
  stackLinks([it.stack]),
  it.id ? html`<code>${clean(it.id)}</code>` : none,
  status(it.status),
];

/** @returns {Promise<Screen>} */
export async function resourcesScreen() {
  const query = { search: param("search"), stack: param("stack"), limit: PAGE, offset: offset() };
  /** @type {[Page<StateEntry>, {name: string}[]]} */
  const [page, stacks] = await Promise.all([getInProject("overview/resources", query), loadStacks()]);
  const view = () => html`
    ${heading("Resources", { about: plural(page.total, "resource") })}
    ${filters([field("Search", "search", "search", "Label, type or id"), stackChoice(stacks)])}
    ${page.data.length ? table("Resources", ["Label", "Type", "Stack", "Provider's id", "Last step"], page.data.map(resourceRow)) : empty("No resources match")}
    ${pager(page)}`;
  return { title: "Resources", view };
}

/** The state of a resource of a stack or a formation. @param {string} address @returns {Promise<StateEntry | undefined>} */
async function loadEntry(address) {
  const stack = (await loadStacks()).find((it) => address.startsWith(`${it.name}/`));
  const found = await ifVisible(getInProject("state", { address, formation_id: stack?.formation_id }));
  return found?.find((/** @type {StateEntry} */ it) => it.address === address) ?? found?.[0];
}

/** @param {Blame} blame @param {BlamedProperty} property */
function blameRow(blame, property) {
  const operation = blame.operations.find((it) => it.id === property.operation_id);
  const about = operation?.provenance;
  return [
    html`<code class="name">${clean(property.path)}</code><div>${place(property)}</div>`,
    value(property.value),
    html`${property.before === undefined ? none : value(property.before)}${property.reverted_drift ? badge("orange", "drift") : nothing}`,
    operation
      ? html`<a href=${to.operation(operation.id)}>${clean(about?.message || operation.id)}</a>
          <div class="quiet">${clean(about?.person ?? operation.actor)}, ${ago(operation.started_at)} ${commit(about)}</div>`
      : html`<span class="quiet">Not in the history that you can see</span>`,
  ];
}

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function resourceScreen(visit) {
  const address = param("address");
  /** @type {[Blame, StateEntry | undefined]} */
  let [blame, entry] = await Promise.all([getInProject("blame", { address }), loadEntry(address)]);
  const stack = entry?.stack ?? blame.address.split("/")[0];
  const title = entry?.label ?? blame.address;
  const action = new Action(visit);
  const check = () => action.run(async () => (blame = await getInProject("blame", { address, live: true })));
  const actions = () => html`
    <a class="button" href=${href("graph", { stack, around: blame.address })}>Graph</a>
    <a class="button" href=${href("history", { resource: blame.address })}>History</a>
    <button aria-disabled=${action.busy} @click=${check}>${action.busy ? "Checking…" : "Check now"}</button>`;
  const view = () => html`
    ${heading(clean(title), { parent: ["Resources", href("resources", { stack })], about: clean(entry?.type ?? ""), actions: actions() })}
    ${action.failure()}
    <div role="status">${blame.live && !blame.drift ? notice("green", "No drift", "The live object is as it was applied.") : nothing}</div>
    <div class="card padded across">
      ${facts([
        ["Stack", stackLinks([stack])],
        ["Target", clean(entry?.target ?? "")],
        ["Provider's id", entry?.id && html`<code>${clean(entry.id)}</code>`],
        ["Last step", entry && status(entry.status)],
        ["Deletion policy", entry?.deletion_policy],
      ])}
    </div>
    ${blame.drift ? html`<div class="section-title"><h2>Drift</h2>${DRIFT_LEGEND}</div>${driftCard(blame.drift)}` : nothing}
    <h2>Properties and blame</h2>
    ${
      blame.properties.length
        ? table(
            "Properties",
            ["Property", "Value", "Before", "Set by"],
            blame.properties.map((it) => blameRow(blame, it)),
          )
        : empty("No properties")
    }
    ${Object.keys(entry?.attributes ?? {}).length ? html`<h2>Outputs of the provider</h2><div class="card">${members(entry?.attributes)}</div>` : nothing}`;
  return { title, view };
}
