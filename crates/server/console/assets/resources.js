// The search for resources, and one resource with the origin of each property.

import { html, nothing } from "./vendor/lit-html.js";
import { getInProject, ifVisible, route } from "./api.js";
import { driftCard, synchronize } from "./drift.js";
import { clean, plural } from "./format.js";
import { href, offset, param, to } from "./location.js";
import {
  Action,
  PAGE,
  ago,
  badge,
  choice,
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
import { loadChoices, loadStackNames } from "./stacks.js";
import { DRIFT_LEGEND, members, value } from "./values.js";

/** @import { Blame, BlamedProperty, Drift, Graph, GraphNode, Page, Screen, StackName, StateEntry, Visit } from "./types.js" */

/** @param {Drift} drift */
const driftBadge = (drift) => badge("orange", drift.status === "gone" ? "Drifted: gone" : "Drifted");

/** @param {StateEntry} entry @param {StackName[]} stacks */
function driftCell(entry, stacks) {
  if (entry.drift) return driftBadge(entry.drift);
  const mayPlan = stacks.some((stack) => stack.name === entry.stack && stack.may_plan);
  return html`<span class="quiet unbroken">${mayPlan ? "None known" : "Not permitted"}</span>`;
}

/** @param {StateEntry} entry @param {StackName[]} stacks */
const resourceRow = (entry, stacks) => [
  html`<a class="name" href=${to.resource(entry.address)}>${clean(entry.label)}</a>`,
  driftCell(entry, stacks),
  status(entry.status),
  clean(entry.type),
  stackLinks([entry.stack]),
  entry.id ? html`<code>${clean(entry.id)}</code>` : none,
];

/** @param {string[]} types */
function typeChoice(types) {
  return choice("Type", "type", [
    ["", "All types"],
    ...types.map((type) => /** @type {[string, string]} */ ([type, type])),
  ]);
}

/** @type {[string, string][]} */
const DRIFT_OPTIONS = [
  ["", "Drifted or not"],
  ["true", "Drifted"],
];

/** @returns {Promise<Screen>} */
export async function resourcesScreen() {
  const filter = { search: param("search"), stack: param("stack"), type: param("type"), drifted: param("drifted") };
  /** @type {[Page<StateEntry>, {names: StackName[], types: string[]}]} */
  const [page, { names: stacks, types }] = await Promise.all([
    getInProject("overview/resources", { ...filter, objects: true, limit: PAGE, offset: offset() }),
    loadChoices(),
  ]);
  const searched = stacks.filter((stack) => !filter.stack || stack.name === filter.stack);
  const hidden = filter.drifted === "true" ? searched.filter((stack) => !stack.may_plan).length : 0;
  const columns = ["Label", "Drift", "Last step", "Type", "Stack", "Native id"];
  const rows = page.data.map((entry) => resourceRow(entry, stacks));
  const view = () => html`
    ${heading("Resources", { about: plural(page.total, "resource") })}
    ${filters([field("Search", "search", "search", "Label, type or id"), stackChoice(stacks), typeChoice(types), choice("Drift", "drifted", DRIFT_OPTIONS)])}
    ${hidden ? notice("blue", `Not searched: ${plural(hidden, "stack")}`, "To see a stack's drift, you need the permission to plan it.") : nothing}
    ${rows.length ? table("Resources", columns, rows) : empty("No resources match")}
    ${pager(page)}`;
  return { title: "Resources", view };
}

/** The drift that the last sync found. Blame lacks that of an object that is gone. @param {StateEntry} entry */
async function loadDrift({ address, stack, type, label }) {
  const filter = { stack, type, search: label, drifted: true, objects: true, limit: 100 };
  /** @type {Page<StateEntry>} */
  const page = await getInProject("overview/resources", filter);
  return page.data.find((found) => found.address === address)?.drift;
}

/** The state of a resource of a stack or a formation. @param {string} address @returns {Promise<StateEntry | undefined>} */
async function loadEntry(address) {
  const stack = (await loadStackNames()).find((it) => address.startsWith(`${it.name}/`));
  const found = await ifVisible(getInProject("state", { address, formation_id: stack?.formation_id }));
  return found?.find((/** @type {StateEntry} */ it) => it.address === address) ?? found?.[0];
}

/** @param {Blame} blame @param {string | undefined} id */
function operationCell(blame, id) {
  const operation = blame.operations.find((it) => it.id === id);
  if (!operation) return html`<span class="quiet">Not in the history that you can see</span>`;
  const about = operation.provenance;
  return html`<a href=${to.operation(operation.id)}>${clean(about?.message || operation.id)}</a>
    <div class="quiet">${clean(about?.person ?? operation.actor)}, ${ago(operation.started_at)} ${commit(about)}</div>`;
}

/** @param {Blame} blame @param {BlamedProperty} property */
const blameRow = (blame, property) => [
  html`<code class="name">${clean(property.path)}</code><div>${place(property)}</div>`,
  value(property.value),
  html`${property.before === undefined ? none : value(property.before)}${property.reverted_drift ? badge("orange", "drift") : nothing}`,
  operationCell(blame, property.operation_id),
];

/** The objects of a Terraform root or module call. @param {Blame} blame */
function objectTable(blame) {
  const rows = (blame.objects ?? []).map((it) => [
    html`<a class="name" href=${to.resource(`${blame.address}/${it.address}`)}>${clean(it.address)}</a><div>${place(it)}</div>`,
    operationCell(blame, it.operation_id),
  ]);
  return rows.length ? html`<h2>Objects</h2>${table("Objects", ["Address", "Last changed by"], rows)}` : nothing;
}

/** Links to the resources that a resource uses, and to those that use it. @param {StateEntry} entry @returns {Promise<[string, unknown][]>} */
async function loadNeighbours({ stack, address }) {
  /** @type {Graph | undefined} */
  const graph = await ifVisible(getInProject(route`stacks/${stack}/graph`, { around: address }));
  if (!graph) return [];
  const name = (/** @type {GraphNode} */ node) => (node.stack === stack ? node.logical_id : `${node.stack}/${node.logical_id}`);
  const links = (/** @type {"from" | "to"} */ own, /** @type {"from" | "to"} */ other) => {
    const ids = new Set(graph.edges.filter((edge) => edge[own] === address).map((edge) => edge[other]));
    const nodes = graph.nodes.filter((node) => ids.has(node.id));
    const all = nodes.map((node, at) => html`${at ? ", " : ""}<a href=${to.resource(node.id)}>${clean(name(node))}</a>`);
    return all.length ? all : none;
  };
  return [
    ["Uses", links("from", "to")],
    ["Used by", links("to", "from")],
    ["Only in the graph", graph.omitted && plural(graph.omitted, "more resource")],
  ];
}

/** Without its entry, the page cannot know that an object is gone. @param {Blame} blame @param {StateEntry} [entry] */
function noDriftNotice({ drift, live, synced_at: at }, entry) {
  if (drift) return nothing;
  if (live) return notice("green", "No drift", "The live object is as it was applied.");
  return at && entry ? notice("green", "No drift", html`The live object was as applied when it was checked ${ago(at)}.`) : nothing;
}

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function resourceScreen(visit) {
  const address = param("address");
  /** @type {[Blame, StateEntry | undefined]} */
  let [blame, entry] = await Promise.all([getInProject("blame", { address }), loadEntry(address)]);
  if (entry) blame.drift ??= await loadDrift(entry);
  const stack = entry?.stack ?? blame.address.split("/")[0];
  const title = entry?.label ?? blame.address;
  // The address of a call's object has the call's type. The graph has only whole resources.
  const isObject = entry !== undefined && !entry.address.startsWith(`${stack}/${entry.type}/`);
  const action = new Action(visit);
  const neighbours = entry && !isObject ? await loadNeighbours(entry) : [];
  const check = () =>
    action.run(async () => {
      // A sync stores its result. If it is not permitted or may have missed it, a live read gives the result or the reason.
      const sync = await ifVisible(synchronize({ stack, label: isObject ? title.split("/")[0] : title }));
      const latest = await getInProject("blame", { address, live: !sync?.checked || sync.failed + sync.skipped > 0 });
      if (entry && !latest.live) latest.drift ??= await loadDrift(entry);
      blame = latest;
    });
  const actions = () => html`
    <a class="button" href=${href("graph", isObject ? { stack } : { stack, around: blame.address })}>Graph</a>
    <a class="button" href=${href("history", { resource: blame.address })}>History</a>
    <button aria-disabled=${action.busy} @click=${check}>${action.busy ? "Checking…" : "Check now"}</button>`;
  const view = () => html`
    ${heading(clean(title), { parent: ["Resources", href("resources", { stack })], beside: blame.drift && blame.drift.status !== "unreadable" ? driftBadge(blame.drift) : nothing, about: clean(entry?.type ?? ""), actions: actions() })}
    ${action.failure()}
    <div role="status">${noDriftNotice(blame, entry)}</div>
    <div class="card padded across">
      ${facts([
        ["Stack", stackLinks([stack])],
        ["Target", clean(entry?.target ?? "")],
        ["Native id", entry?.id && html`<code>${clean(entry.id)}</code>`],
        ["Last step", entry && status(entry.status)],
        ["Deletion policy", entry?.deletion_policy],
        ...neighbours,
      ])}
    </div>
    ${blame.drift ? html`<div class="section-title"><h2>Drift</h2>${DRIFT_LEGEND}</div>${driftCard(blame.drift)}` : nothing}
    ${objectTable(blame)}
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
    ${!isObject && Object.keys(entry?.attributes ?? {}).length ? html`<h2>Outputs of the provider</h2><div class="card">${members(entry?.attributes)}</div>` : nothing}`;
  return { title, view };
}
