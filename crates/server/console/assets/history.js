// The list of operations, and the parts that the audit log shares with it.

import { html, nothing } from "./vendor/lit-html.js";
import { get, getInProject, ifVisible, route } from "./api.js";
import { clean, date, words } from "./format.js";
import { href, param, to } from "./location.js";
import {
  PAGE,
  ago,
  badge,
  changeCounts,
  choice,
  commit,
  cursorPager,
  empty,
  field,
  filters,
  heading,
  none,
  stackChoice,
  status,
  table,
  tabs,
} from "./parts.js";
import { loadStackNames } from "./stacks.js";
import { members } from "./values.js";

/** @import { Change, Command, Screen, Update } from "./types.js" */

/** The most operations whose plans are read for the last values of a deleted resource. */
const SEARCHED_FOR_VALUES = 10;

/** @param {Command} command */
export const isRunning = (command) => ["NotStarted", "InProgress", "Canceling"].includes(command.State);

/** @param {Command} command */
const stacksOf = (command) => command.Stacks.filter((it) => !it.startsWith("$")).join(", ");

/** @param {Command} command */
export const titleOf = (command) =>
  clean(command.Provenance?.message || `${words(command.Name)} ${stacksOf(command)}`);

/** @param {Command} command */
export const personOf = (command) =>
  clean(command.Source === "user" ? (command.Provenance?.person ?? command.Subject) : words(command.Source));

const commandRow = (/** @type {Command} */ it) => [
  html`<a class="name" href=${isRunning(it) ? to.progress(it.CommandId) : to.operation(it.CommandId)}>${titleOf(it)}</a>
    ${it.Provenance?.emergency ? html`${badge("red", "Emergency")}<div class="text">${clean(it.Provenance.emergency)}</div>` : nothing}
    <div class="quiet">${it.Name} · ${clean(stacksOf(it))}</div>`,
  status(it.State),
  it.Provenance?.object_changes
    ? html`${changeCounts(it.Provenance.changes)}<div class="quiet">Objects: ${changeCounts(it.Provenance.object_changes)}</div>`
    : changeCounts(it.Provenance?.changes),
  html`${personOf(it)}${it.Provenance?.approved_by ? html`<div class="quiet">approved by ${clean(it.Provenance.approved_by)}</div>` : nothing}`,
  html`${ago(it.StartTs)}<div class="quiet unbroken">${date(it.StartTs)}</div>`,
  commit(it.Provenance) || none,
];

/** @param {Command[]} commands */
export function commandTable(commands) {
  return commands.length
    ? table("Operations", ["Operation", "State", "Changes", "By", "Started", "Commit"], commands.map(commandRow))
    : empty("No operations");
}

/** @param {"history" | "audit"} tab */
export const historyHeading = (tab) => html`
  ${heading("History", { about: "Who changed what, and when." })}
  ${tabs("History", [
    ["Operations", href("history"), tab === "history"],
    ["Audit log", href("audit"), tab === "audit"],
  ])}`;

/** The start of a day in the user's time zone. Any other text is left for the server to judge. @param {string} day @param {number} later */
function startOf(day, later) {
  const time = new Date(`${day}T00:00`);
  time.setDate(time.getDate() + later);
  return Number.isNaN(time.getTime()) ? day : time.toISOString();
}

/** The days in the URL as times. Both days count. */
export const period = () => ({ since: startOf(param("since"), 0), until: startOf(param("until"), 1) });

export const periodFields = () => [field("From", "since", "date"), field("To", "until", "date")];

/**
 * The change of a resource that took effect in an operation; `null` if it had none, and `undefined` if the plan does not show it.
 * @param {string} id @param {string} name Its label or address.
 */
async function loadChange(id, name) {
  const [answer, found] = await Promise.all(["plan", "status"].map((part) => ifVisible(get(route`commands/${id}/${part}`))));
  /** @type {Update[]} */
  const updates = found?.Commands[0].ResourceUpdates ?? [];
  const isNamed = (/** @type {Update} */ it) =>
    [it.ResourceLabel, `${it.StackName}/${it.ResourceLabel}`, `${it.StackName}/${it.ResourceType}/${it.ResourceLabel}`].includes(name);
  const done = updates.find((it) => isNamed(it) && it.State === "Success");
  if (!done) return null;
  /** @type {Change[]} */
  const changes = answer?.plan.changes ?? [];
  return changes.find(
    (it) => it.logical_id === done.ResourceLabel && it.resource_type === done.ResourceType && (it.stack ?? done.StackName) === done.StackName,
  );
}

/**
 * The values that were last applied to a resource, if it has been deleted since. They are those of its last write, since the
 * plan of a delete shows none.
 * @param {Command[]} commands Its operations, newest first. @param {string} name
 */
async function loadLastValues(commands, name) {
  let isDeleted = false;
  for (const { CommandId: id } of commands.slice(0, SEARCHED_FOR_VALUES)) {
    const change = await loadChange(id, name);
    if (change === null) continue;
    if (!change) break;
    isDeleted ||= change.action === "delete";
    if (!isDeleted) break;
    if (change.diff) {
      return html`<div class="section-title"><h2>Last values</h2><a href=${to.operation(id)}>Last apply before its deletion</a></div>
        <div class="card">${members(change.diff.desired)}</div>`;
    }
  }
  return nothing;
}

/** @returns {Promise<Screen>} */
export async function historyScreen() {
  const query = {
    stack: param("stack"),
    resource: param("resource"),
    ...period(),
    query: param("state") && `status:${param("state")}`,
    before: param("before"),
    max_results: PAGE,
  };
  const [{ Commands: commands, More: more }, stacks] = await Promise.all([
    getInProject("commands/status", query),
    loadStackNames(),
  ]);
  // A narrower list may lack the latest operations.
  const isWhole = ["since", "until", "state", "before"].every((name) => !param(name));
  const lastValues = query.resource && isWhole ? await loadLastValues(commands, query.resource) : nothing;
  const states = choice(
    "State",
    "state",
    ["", "InProgress", "Success", "Failed", "Canceled"].map((it) => [it, words(it || "any")]),
  );
  const view = () => html`
    ${historyHeading("history")}
    ${filters([field("Resource", "resource", "search", "Label or address"), stackChoice(stacks), states, periodFields()])}
    ${commandTable(commands)}
    ${cursorPager(more && commands.at(-1)?.CommandId)}
    ${lastValues}`;
  return { title: "History", view };
}
