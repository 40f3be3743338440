// The list of stacks, and one stack.

import { html, nothing } from "./vendor/lit-html.js";
import { ApiError, get, getInProject, ifVisible, route } from "./api.js";
import { command, loadSources } from "./commands.js";
import { clean, number, plural } from "./format.js";
import { commandTable } from "./history.js";
import { href, offset, param, to } from "./location.js";
import { PAGE, ago, badge, choice, empty, facts, field, filters, heading, none, pager, status, table } from "./parts.js";
import { waitingReviews } from "./reviews.js";
import { members } from "./values.js";

/** @import { Outputs, Screen, Stack, StackName, Visit } from "./types.js" */

/** The names of the stacks and formations that the user may see, and their types. @returns {Promise<{names: StackName[], types: string[]}>} */
export async function loadChoices() {
  const { names = [], types = [] } = (await ifVisible(getInProject("overview", { names: true }))) ?? {};
  return { names, types };
}

export const loadStackNames = async () => (await loadChoices()).names;

/** @param {string} name @returns {Promise<Stack | undefined>} */
export const loadStack = async (name) => (await ifVisible(getInProject("overview", { stack: name })))?.stacks[0];

/** @type {[string, string][]} */
const STATUSES = [
  ["", "Any"],
  ["failed", "Failed"],
  ["running", "Running"],
  ["drifted", "Drifted"],
  ["behind", "Behind"],
];

/** @param {Stack} stack */
const marks = (stack) =>
  html`${stack.formation_id ? badge("grey", "Formation") : nothing}${stack.requires_approval ? badge("violet", "Requires approval") : nothing}`;

/** @param {Stack} stack */
const drift = ({ name, drifted }) =>
  drifted
    ? html`<a class="badge orange" href=${href("drift", { stack: name })}>${number(drifted)} drifted</a>`
    : drifted === 0
      ? html`<span class="quiet">None known</span>`
      : none;

/** @param {Stack} stack */
const driftOrLag = (stack) => {
  const upstreams = (stack.behind ?? []).map((it) => badge("orange", `${it.uncertain ? "May be behind" : "Behind"} ${clean(it.upstream ?? "a hidden stack")}`));
  return upstreams.length ? html`<span class="badges">${stack.drifted ? drift(stack) : nothing}${upstreams}</span>` : drift(stack);
};

/** @param {Stack} stack */
const lastOperation = ({ last_operation: last }) =>
  last
    ? html`<span class="badges">${status(last.state)}<a href=${to.progress(last.id)}>${last.command}</a><span class="quiet">${ago(last.started_at)}</span></span>`
    : none;

/** @param {Stack} stack */
const size = (stack) =>
  html`<a href=${href("resources", { stack: stack.name })}>${plural(stack.resources, "resource")}</a>`;

/** @param {string} label @param {number} count @param {string} url @param {string} [tone] Its colour unless it is zero. */
const figure = (label, count, url, tone = "") =>
  html`<a class="card figure" href=${url}><span class="quiet">${label}</span><strong class=${count ? tone : ""}>${number(count)}</strong></a>`;

const stackRow = (/** @type {Stack} */ it) => [
  html`<span class="badges"><a class="name" href=${to.stack(it.name)}>${clean(it.name)}</a>${marks(it)}</span><div class="quiet">${clean(it.description ?? "")}</div>`,
  it.environment ? html`<a href=${href("", { environment: it.environment })}>${clean(it.environment)}</a>` : none,
  size(it),
  lastOperation(it),
  driftOrLag(it),
  it.expires_at ? ago(it.expires_at) : none,
];

/** @returns {Promise<Screen>} */
export async function stacksScreen() {
  const filter = { search: param("search"), environment: param("environment"), status: param("status") };
  const [page, pending] = await Promise.all([
    ifVisible(getInProject("overview", { ...filter, limit: PAGE, offset: offset() })),
    ifVisible(getInProject("reviews", { status: "pending", limit: 1 })),
  ]);
  /** @type {{stacks: Stack[], total: number}} */
  const { stacks, total } = page ?? { stacks: [], total: 0 };
  const isFiltered = Object.values(filter).some(Boolean);
  const sum = (/** @type {"resources" | "drifted"} */ name) => stacks.reduce((all, it) => all + (it[name] ?? 0), 0);
  // The sums of one page among several would mislead.
  const sums =
    !isFiltered && stacks.length === total
      ? html`${figure("Resources", sum("resources"), href("resources"))}${figure("Drifted", sum("drifted"), href("drift"), "orange")}`
      : nothing;
  const fields = [
    field("Search", "search", "search", "Name"),
    field("Environment", "environment", "search", "Name"),
    choice("Status", "status", STATUSES),
  ];
  const columns = ["Stack", "Environment", "Size", "Last operation", "Drift", "Expires"];
  const advice = html`Create one with ${command(["apply"])}, or ask an admin for permission to see one.`;
  const view = () => html`
    ${heading("Stacks")}
    <div class="figures">
      ${figure(isFiltered ? "Matching stacks" : "Stacks", total, href(""))}${sums}
      ${figure("Pending reviews", pending?.total ?? 0, href("reviews", { status: "pending" }), "blue")}
    </div>
    ${total > 1 || isFiltered ? filters(fields) : nothing}
    ${stacks.length ? table("Stacks", columns, stacks.map(stackRow)) : empty("No stacks", isFiltered ? "None matches." : advice)}
    ${pager({ total, offset: offset(), limit: PAGE })}`;
  return { title: "Stacks", view };
}

/** @param {Stack} stack @returns {Promise<Outputs | undefined>} */
async function loadOutputs({ name, formation_id }) {
  if (formation_id)
    return { stack: name, outputs: (await ifVisible(get(route`formations/${formation_id}`)))?.outputs ?? {} };
  return (await loadSources()).get(name);
}

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function stackScreen({ id: name }) {
  const stack = await loadStack(name);
  if (!stack) throw new ApiError(404, `There is no stack \`${name}\` that you may see.`);
  const [outputs, reviews, history] = await Promise.all([
    loadOutputs(stack),
    waitingReviews(name),
    ifVisible(getInProject("commands/status", { stack: name, max_results: 10 })),
  ]);
  const values = {
    ...outputs?.outputs,
    ...Object.fromEntries((outputs?.secret ?? []).map((it) => [it, { no_echo: true }])),
  };
  const link = (/** @type {string} */ text) =>
    html`<a class="button" href=${href(text.toLowerCase(), { stack: name })}>${text}</a>`;
  const view = () => html`
    ${heading(clean(name), { parent: ["Stacks", href("")], beside: marks(stack), about: clean(stack.description ?? ""), actions: ["Resources", "Graph", "Drift", "Reviews", "History"].map(link) })}
    <div class="card padded across">
      ${facts([
        ["Size", size(stack)],
        ["Last operation", lastOperation(stack)],
        ["Drift", driftOrLag(stack)],
        ["Changed upstream; apply to catch up", stack.behind?.flatMap((it) => it.values).map(clean).join(", ")],
        ["Expires", stack.expires_at && ago(stack.expires_at)],
        ["Source", outputs?.source_file && html`<code>${clean(outputs.source_file)}</code>`],
        ["Outputs without a value", outputs?.unavailable?.map(clean).join(", ")],
      ])}
    </div>
    ${reviews}
    ${Object.keys(values).length ? html`<h2>Outputs</h2><div class="card">${members(values)}</div>` : nothing}
    <h2>Recent operations</h2>
    ${commandTable(history?.Commands ?? [])}`;
  return { title: name, view };
}
