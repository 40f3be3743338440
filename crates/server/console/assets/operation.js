// One operation: the plan that it applied, and its progress.

import { html, nothing } from "./vendor/lit-html.js";
import { ApiError, get, post, route } from "./api.js";
import { confirmed } from "./dialog.js";
import { follow } from "./events.js";
import { clean, clock, date, duration, number, words } from "./format.js";
import { isRunning, personOf, titleOf } from "./history.js";
import { here, href, offset, param, to } from "./location.js";
import {
  Action,
  PAGE,
  actionBadge,
  commit,
  empty,
  facts,
  heading,
  none,
  notice,
  pager,
  prose,
  stackLinks,
  status,
  table,
  tabs,
} from "./parts.js";
import { PlanView } from "./plan.js";
import { members } from "./values.js";

/** @import { Command, OperationEvent, Screen, Update, Visit } from "./types.js" */

/** The order of resources: those that need attention come first. */
const STATES = ["Failed", "Left", "Rejected", "InProgress", "Canceled", "NotStarted", "Undone", "Success"];
const EVENTS_PAGE = 200;

/** @param {string} id @returns {Promise<Command>} */
const loadCommand = async (id) => (await get(route`commands/${id}/status`)).Commands[0];

/** If there are several, each with its own state. @param {Command} command */
function stacksView({ Stacks: stacks, StackStates: states }) {
  if (stacks.length < 2) return stackLinks(stacks);
  return stacks.map((name) => html`<div>${stackLinks([name])} ${states[name] ? status(states[name]) : nothing}</div>`);
}

/** @param {Command} command @param {string} tab @param {unknown} body @param {unknown} [actions] */
function frame(command, tab, body, actions) {
  const { CommandId: id, Provenance: about = {}, StartTs: start, EndTs: end } = command;
  return html`
    ${heading(titleOf(command), { parent: ["History", href("history")], beside: html`<span role="status">${status(command.State)}</span>`, actions })}
    ${about.emergency ? notice("red", "Emergency: applied without approval", html`<span class="text">${clean(about.emergency)}</span>`) : nothing}
    ${command.Error ? notice("red", command.Error.code, html`<span class="text">${prose(command.Error.message)}</span>`) : nothing}
    ${tabs("Operation", [
      ["Plan", to.operation(id), tab === "plan"],
      ["Progress", to.progress(id), tab === "progress"],
      ["Events", href(route`operations/${id}`, { show: "events" }), tab === "events"],
    ])}
    <div class="columns">
      <div class="flow">${body}</div>
      <div class="side">
        <div class="card padded">
          ${facts([
            ["By", personOf(command)],
            [
              "Approved by",
              about.review_id &&
                html`<a href=${to.review(about.review_id)}>${clean(about.approved_by ?? about.review_id)}</a>`,
            ],
            ["Stacks", stacksView(command)],
            ["Started", date(start)],
            ["Took", end && duration(Date.parse(end) - Date.parse(start))],
            [
              "Rolls back to",
              about.rollback_to && html`<a href=${to.operation(about.rollback_to)}>${about.rollback_to}</a>`,
            ],
            ["Commit", commit(about)],
            ["File", about.file && html`<code>${clean(about.file)}</code>`],
            ["Host", clean(about.host ?? "")],
            ["Id", html`<code>${id}</code>`],
          ])}
        </div>
      </div>
    </div>`;
}

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function operationScreen({ id }) {
  const loadPlan = get(route`commands/${id}/plan`).then(
    (answer) => PlanView.load(answer),
    (error) => (error instanceof ApiError ? error.message : Promise.reject(error)),
  );
  const [command, plan] = await Promise.all([loadCommand(id), loadPlan]);
  const variables = command.Provenance?.variables ?? {};
  const body = () => html`
    ${plan instanceof PlanView ? plan.view() : empty("The plan is not available", prose(plan))}
    ${Object.keys(variables).length ? html`<h2>Variables</h2><div class="card">${members(variables)}</div>` : nothing}`;
  return { title: titleOf(command), view: () => frame(command, "plan", body()), filtersLocally: true };
}

/** A resource with its stack, linked to its history, which outlives it. A target has neither, and a create that never began has no history. @param {Update} update */
function resourceView({ StackName: stack, ResourceType: type, ResourceLabel: label, Address: address, Operation, StartedAt }) {
  const isTarget = stack.startsWith("$");
  const history = href("history", { stack, resource: address ? `${stack}/${label}` : `${stack}/${type}/${label}` });
  const hasHistory = !isTarget && (Operation !== "create" || address || StartedAt);
  return html`${hasHistory ? html`<a class="name" href=${history}>${clean(label)}</a>` : html`<span class="name">${clean(label)}</span>`}
    <div class="quiet">${clean(isTarget ? type : `${type} · in stack ${stack}`)}</div>`;
}

/** @param {Update} update */
const updateRow = (update) => [
  html`${resourceView(update)}
    ${update.ErrorMessage ? html`<div class="text error">${prose(update.ErrorMessage)}</div>` : nothing}
    ${update.StateMessage && update.State !== "Undone" ? html`<div class="text quiet">${prose(update.StateMessage)}</div>` : nothing}`,
  actionBadge(update.Operation),
  html`${status(update.State)}${(update.CurrentAttempt ?? 1) > 1 ? html`<div class="quiet">attempt ${update.CurrentAttempt}</div>` : nothing}`,
  typeof update.Duration === "number" && update.State !== "InProgress"
    ? html`<span class="unbroken">${duration(update.Duration)}</span>`
    : none,
];

/** A root or module call counts through its objects, which follow it, unless it has failed. @param {Update[]} updates */
const countedUpdates = (updates) => updates.filter((it, at) => it.Address || !updates[at + 1]?.Address || it.State === "Failed");

/** @param {Update[]} updates */
function resourcesView(updates) {
  if (updates.length === 0) return empty("This operation changes no resources");
  const chosen = param("state");
  const groups = Map.groupBy(updates, (it) => it.State);
  const states = [...groups.keys()].toSorted((one, other) => STATES.indexOf(one) - STATES.indexOf(other));
  const found = (chosen ? [chosen] : states).flatMap((it) => groups.get(it) ?? []);
  const shown = found.slice(offset(), offset() + PAGE);
  /** @param {string} it @returns {[string, string, boolean]} */
  const tab = (it) => [
    it ? `${words(it)} (${number(groups.get(it)?.length ?? 0)})` : "All",
    here({ state: it }),
    it === chosen,
  ];
  return html`
    ${tabs("States", ["", ...states].map(tab))}
    ${shown.length ? table("Resources", ["Resource", "Action", "State", "Time"], shown.map(updateRow)) : empty("No resource is in this state")}
    ${pager({ total: found.length, offset: offset(), limit: PAGE })}`;
}

const eventRow = (/** @type {OperationEvent} */ it) => [
  html`<span class="quiet">${it.sequence}</span>`,
  html`<span class="unbroken">${clock(it.timestamp)}</span>`,
  html`${clean(it.logical_id ?? "")}<div class="text ${it.error ? "error" : "quiet"}">${prose(it.error?.message ?? it.note ?? "")}</div>`,
  words(it.action),
  html`${status(it.status)}${(it.attempt ?? 1) > 1 ? ` attempt ${it.attempt}` : ""}`,
];

/** Newest first, so that the first page is live. @param {OperationEvent[]} events */
function eventsView(events) {
  const end = Math.max(0, events.length - offset());
  const rows = events
    .slice(Math.max(0, end - EVENTS_PAGE), end)
    .toReversed()
    .map(eventRow);
  return html`${table("Events", ["No.", "Time", "Resource", "Action", "Status"], rows)}${pager({ total: events.length, offset: offset(), limit: EVENTS_PAGE })}`;
}

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function progressScreen(visit) {
  let command = await loadCommand(visit.id);
  const action = new Action(visit);
  let [isStale, isRefreshing, hasFailed] = [false, false, false];

  /** Reads the state of the resources after events, at a pace that leaves the server time for its work. */
  async function refresh() {
    isRefreshing = true;
    const started = performance.now();
    try {
      isStale = false;
      command = await loadCommand(visit.id);
      hasFailed = false;
    } catch {
      [isStale, hasFailed] = [true, true];
    }
    visit.redraw();
    setTimeout(
      () => {
        isRefreshing = false;
        if (isStale && !visit.signal.aborted) refresh();
      },
      Math.min(5000, Math.max(500, 3 * (performance.now() - started))),
    );
  }

  function onChange() {
    isStale = isRunning(command);
    if (isStale && !isRefreshing) refresh();
    visit.redraw();
  }

  // The events of a finished operation are read only when they are shown.
  let stream = isRunning(command) ? follow(visit.id, visit.signal, onChange) : undefined;

  async function cancel() {
    const effect = html`<p>No new step starts, and Formwork waits for the calls in flight.</p>`;
    if (!(await confirmed("Cancel this operation?", effect, "Cancel the operation"))) return;
    await action.run(async () => {
      await post(route`operations/${visit.id}/cancel`);
      command = await loadCommand(visit.id);
    });
  }

  const view = () => {
    const tab = param("show") === "events" ? "events" : "progress";
    if (tab === "events") stream ??= follow(visit.id, visit.signal, onChange);
    const updates = command.ResourceUpdates ?? [];
    const counted = countedUpdates(updates);
    const done = counted.filter((it) => it.State === "Success").length;
    // Whoever sees only some of its stacks gets no events. Each attempt still refreshes the resources.
    const isLost = (stream?.isLost && !stream.isHidden) || hasFailed;
    const events = () =>
      stream?.isHidden ? empty("The events are not available", "They need the permission to list all of its stacks.") : eventsView(stream?.events ?? []);
    const body = html`
      ${action.failure()}
      <div role="status">${isLost ? notice("orange", "Reconnecting to the server", "This page continues where it stopped.") : nothing}</div>
      <label class="card padded progress">${number(done)} of ${number(counted.length)} resources done<progress max=${counted.length || 1} value=${done}></progress></label>
      ${tab === "events" ? events() : resourcesView(updates)}`;
    const canCancel = isRunning(command) && command.State !== "Canceling" && !stream?.isHidden;
    return frame(
      command,
      tab,
      body,
      canCancel ? html`<button aria-disabled=${action.busy} @click=${cancel}>Cancel</button>` : nothing,
    );
  };
  return { title: titleOf(command), view, filtersLocally: true };
}
