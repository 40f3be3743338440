// A plan: what it destroys, then its changes. Only one page of them is compared and drawn.

import { html, nothing } from "./vendor/lit-html.js";
import { getInProject, ifVisible } from "./api.js";
import { destructionView } from "./destruction.js";
import { clean, date, number, plural } from "./format.js";
import { here, offset, param } from "./location.js";
import { PAGE, actionBadge, empty, field, filters, notice, pager, place, prose, tabs } from "./parts.js";
import { attachedPolicy, byDanger, readPlan, styleOf } from "./plan_model.js";
import { DRIFT_LEGEND, driftValues, members, rows } from "./values.js";

/** @import { Answer, Drift, Refresh, Setting } from "./types.js" */
/** @import { Inner, Item } from "./plan_model.js" */

/** The most entries of a list in a notice. */
const LISTED = 8;

/** When the resources that a plan did not read were last read. @param {Refresh} refresh */
function lastRead({ oldest_read_at: oldest, newest_read_at: newest, last_read_unknown: unknown }) {
  if (!oldest || !newest) return "No earlier read is recorded.";
  const times = date(oldest) === date(newest) ? `on ${date(oldest)}` : `between ${date(oldest)} and ${date(newest)}`;
  return `Last read ${times}${unknown ? `, apart from ${number(unknown)} with no recorded read` : ""}.`;
}

/** @template T @param {T[]} all @param {(item: T) => unknown} view */
function shortList(all, view) {
  const item = (/** @type {T} */ it) => html`<li>${view(it)}</li>`;
  const rest = all.slice(LISTED);
  return html`<ul>${all.slice(0, LISTED).map(item)}</ul>
    ${rest.length ? html`<details><summary>${number(rest.length)} more</summary><ul>${rest.map(item)}</ul></details>` : nothing}`;
}

/** @param {Inner} inner */
const innerView = ({ action, label, from, id, place: declared, rows: all }) => html`
  <div class="inner">
    <div class="change-title">${actionBadge(action)}<code>${clean(label)}</code>${from ? html`<span class="quiet">from ${clean(from)}</span>` : nothing}
      ${id ? html`<span class="quiet">id ${clean(id)}</span>` : nothing}${place(declared)}</div>
    ${rows(all)}
  </div>`;

/** @param {Item} item @param {boolean} namesStack */
function itemView(item, namesStack) {
  const details = item.details();
  const where = [
    item.label && item.type,
    namesStack && item.stack && `in stack ${item.stack}`,
    item.target && `at target ${item.target}`,
    item.id && `id ${item.id}`,
  ];
  return html`
    <article class="card change ${styleOf(item.action).tone}" data-action=${item.action}>
      <div class="change-title">
        ${actionBadge(item.action)}<h3>${clean(item.label || item.type)}</h3>
        <span class="quiet">${clean(where.filter(Boolean).join(" · "))}</span>${place(item.place)}
      </div>
      ${details.notes.map((it) => html`<p class="cause">${prose(it)}</p>`)}
      ${details.warnings.map((it) => html`<p class="cause warning"><strong>Warning:</strong> ${prose(it)}</p>`)}
      ${rows(details.rows)}
      ${details.outputs?.length ? html`<p class="cause">Known after apply: <code>${details.outputs.join(", ")}</code></p>` : nothing}
      ${details.inner.map(innerView)}
    </article>`;
}

/** @param {Drift} drift */
const driftView = (drift) =>
  html`<code>${clean(drift.logical_id)}</code> ${clean(drift.resource_type)}${driftValues(drift)}`;

/** The types of the shared policies that a plan attaches, by name. @param {Setting[]} settings */
async function loadPolicyTypes(settings) {
  /** @type {Map<string, string>} */
  const types = new Map();
  if (!settings.some(attachedPolicy)) return types;
  for (const policy of (await ifVisible(getInProject("stacks/policies"))) ?? []) {
    // A stack's own policy may have the same label. The shared ones come first.
    if (!types.has(policy.Label)) types.set(policy.Label, policy.Type);
  }
  for (const { kind, stack, name, after } of settings) if (kind === "policy" && !stack) types.set(name, after?.Type);
  return types;
}

export class PlanView {
  /** @param {Answer} answer @param {Map<string, string>} policyTypes */
  constructor(answer, policyTypes) {
    this.answer = answer;
    this.model = readPlan(answer.plan, policyTypes);
    this.namesStacks = new Set(this.model.items.map((it) => it.stack).filter(Boolean)).size > 1;
  }

  /** @param {Answer} answer */
  static async load(answer) {
    return new PlanView(answer, await loadPolicyTypes(answer.plan.settings ?? []));
  }

  notices() {
    const { refusals = [], warnings = [], hooks = [], refresh, unauthorized_actions: denied = [] } = this.answer.plan;
    const drift = this.answer.drift ?? [];
    return [
      refusals.length &&
        notice(
          "red",
          "This plan cannot be applied",
          shortList(refusals, (it) => prose(it.message)),
        ),
      denied.length &&
        notice(
          "orange",
          "The submitter may not make these changes",
          shortList(denied, (it) => clean(`${it.logical_id} (${it.action})`)),
        ),
      warnings.length &&
        notice(
          "orange",
          plural(warnings.length, "warning"),
          shortList(warnings, (it) => html`${prose(it.message)} ${place(it)}`),
        ),
      hooks.length &&
        notice(
          "orange",
          `This plan has ${plural(hooks.length, "hook")}`,
          shortList(hooks, (it) => clean(`${it.event} ${it.kind} ${it.name}${it.on_failure ? ", if the apply fails" : ""}`)),
        ),
      drift.length &&
        notice(
          "orange",
          html`This plan overwrites the drift of ${plural(drift.length, "resource")} ${DRIFT_LEGEND}`,
          shortList(drift, driftView),
        ),
      refresh?.unread && notice("orange", `This plan did not read ${plural(refresh.unread, "resource")}`, lastRead(refresh)),
    ].filter(Boolean);
  }

  changes() {
    const { items, counts, unchanged } = this.model;
    if (items.length === 0)
      return empty("No resource changes", unchanged ? `${plural(unchanged, "resource")} unchanged.` : "");
    const [action, search] = [param("action"), param("search").toLowerCase()];
    const found = items.filter(
      (it) =>
        (!action || it.groups.includes(action)) &&
        (!search || `${it.stack}/${it.type}/${it.label}`.toLowerCase().includes(search)),
    );
    /** @param {string} it @returns {[unknown, string, boolean]} */
    const tab = (it) => [
      html`<span class="count ${styleOf(it).tone}">${number(counts[it])}</span> to ${styleOf(it).verb}`,
      here({ action: it }),
      action === it,
    ];
    const page = { total: found.length, offset: offset(), limit: PAGE };
    const { rule_checks: checks, restores, rolls_back: rollsBack } = this.answer.plan;
    const remarks = [
      checks && `${plural(checks.rules, "rule")} checked ${plural(checks.changes, "change")}`,
      unchanged && `${number(unchanged)} unchanged`,
      restores && "A failed apply is undone",
      rollsBack && "A failed apply deletes the objects that it created",
    ];
    return html`
      <div class="section-title"><h2>Changes</h2><span class="quiet">${remarks.filter(Boolean).join(" · ")}</span></div>
      ${tabs("Actions", [["All", here({ action: "" }), !action], ...Object.keys(counts).toSorted(byDanger).map(tab)])}
      ${items.length > 10 || search ? filters(field("Search", "search", "search", "Label, type or stack")) : nothing}
      ${found.length ? found.slice(page.offset, page.offset + PAGE).map((it) => itemView(it, this.namesStacks)) : empty("No change matches")}
      ${pager(page)}`;
  }

  view() {
    const lookups = (this.answer.plan.lookups ?? []).map((it) => members({ [it.name]: it.values }));
    return html`${destructionView(this.model.destroyed)}${this.notices()}${this.changes()}
      ${lookups.length ? html`<h2>Lookups</h2><div class="card">${lookups}</div>` : nothing}`;
  }
}
