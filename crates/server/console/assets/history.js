// The list of operations, and the parts that the audit log shares with it.

import { html, nothing } from "./vendor/lit-html.js";
import { getInProject } from "./api.js";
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

/** @import { Command, Page, Screen } from "./types.js" */

/** @param {Command} command */
export const isRunning = (command) => ["NotStarted", "InProgress", "Canceling"].includes(command.State);

/** @param {Command} command */
function verbOf(command) {
  if (command.CommandId.endsWith("_restore")) return "restore";
  if (command.Provenance?.rotates) return "rotate";
  return command.Provenance?.rollback_to ? "rollback" : (command.StateEdit ?? command.Command);
}

/** @param {Command} command */
const stacksOf = (command) => command.Stacks.filter((it) => !it.startsWith("$")).join(", ");

/** @param {Command} command */
export const titleOf = (command) =>
  clean(command.Provenance?.message || `${words(verbOf(command))} ${stacksOf(command)}`);

/** @param {Command} command */
export const personOf = (command) =>
  clean(command.Source === "user" ? (command.Provenance?.person ?? command.Subject) : words(command.Source));

const commandRow = (/** @type {Command} */ it) => [
  html`<a class="name" href=${isRunning(it) ? to.progress(it.CommandId) : to.operation(it.CommandId)}>${titleOf(it)}</a>
    ${it.Provenance?.emergency ? html`${badge("red", "Emergency")}<div class="text">${clean(it.Provenance.emergency)}</div>` : nothing}
    <div class="quiet">${verbOf(it)} · ${clean(stacksOf(it))}</div>`,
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
  const states = choice(
    "State",
    "state",
    ["", "InProgress", "Success", "Failed", "Canceled"].map((it) => [it, words(it || "any")]),
  );
  const view = () => html`
    ${historyHeading("history")}
    ${filters([field("Resource", "resource", "search", "Label or address"), stackChoice(stacks), states, periodFields()])}
    ${commandTable(commands)}
    ${cursorPager(more && commands.at(-1)?.CommandId)}`;
  return { title: "History", view };
}
