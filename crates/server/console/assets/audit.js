// The audit log of a tenant, filtered by the server.

import { html, nothing } from "./vendor/lit-html.js";
import { ApiError, getInProject } from "./api.js";
import { clean, date, words } from "./format.js";
import { historyHeading, period, periodFields } from "./history.js";
import { param, to } from "./location.js";
import {
  PAGE,
  badge,
  choice,
  cursorPager,
  empty,
  field,
  filters,
  none,
  prose,
  stackChoice,
  stackLinks,
  status,
  table,
} from "./parts.js";
import { loadStackNames } from "./stacks.js";

/** @import { AuditEvent, Screen, StackName } from "./types.js" */

/** The words for each kind of entry. An entry of any other kind is named after its action. @type {Record<string, string>} */
const KINDS = {
  apply: "Apply",
  destroy: "Destroy",
  cancel: "Cancel an operation",
  submit: "Submit a review",
  approve: "Approve a review",
  reject: "Reject a review",
  withdraw: "Withdraw a review",
  require: "Require approval",
  lift: "Lift or relax approval",
  unapproved: "Change without approval",
  emergency: "Emergency apply",
};

/** @type {Record<string, string>} */
const CALLERS = { job: "CI job", api_key: "API key", token: "Token", admin_token: "Admin token", stack_policy: "Stack policy" };

/** `projects:CreateProject` as "Create tenant". @param {string} action */
const plainAction = (action) =>
  words(action.slice(action.indexOf(":") + 1))
    .replace(/\bproject/, "tenant")
    .replace(/\b(ai|api)\b/, (letters) => letters.toUpperCase());

/** @param {AuditEvent} event */
function actionCell({ kind, entry }) {
  // A denial does not record which decision was attempted.
  const isAttempt = kind === "approve" && !entry.allowed;
  const text = isAttempt ? "Approve or reject a review" : clean(KINDS[kind] ?? plainAction(entry.action));
  const reason = entry.detail?.emergency;
  return html`${kind === "emergency" ? badge("red", text) : html`<span class="name">${text}</span>`}
    ${typeof reason === "string" ? html`<div class="text">${clean(reason)}</div>` : nothing}
    <div class="quiet">${clean(entry.action)}</div>`;
}

/** @param {AuditEvent} event */
function callerCell({ caller, entry }) {
  const kind = CALLERS[caller.kind ?? ""];
  const title = caller.name ?? kind;
  if (!title) return html`<code>${clean(entry.actor)}</code><div class="quiet">Deleted, or of another tenant</div>`;
  const more = [caller.name && kind, caller.credential, caller.kind === "job" && entry.detail?.repository];
  return html`<span title=${entry.actor}>${clean(title)}</span><div class="quiet">${clean(more.filter(Boolean).join(" · "))}</div>`;
}

/** @param {AuditEvent} event @param {StackName[]} stacks */
function subjectCell({ stack: named, entry: { subject, detail } }, stacks) {
  const formation = stacks.find((known) => known.formation_id === subject)?.name;
  /** @type {string[]} */
  const names = Array.isArray(detail?.stacks) ? detail.stacks : [named ?? formation].filter(Boolean);
  const review = detail?.review ? subject : detail?.review_id;
  const parts = [
    names.length && stackLinks(names),
    subject && !formation && subject !== named && subject !== review && html`<code>${clean(subject)}</code>`,
    review && html`<a href=${to.review(review)}>review</a>`,
    detail?.operation_id && html`<a href=${to.operation(detail.operation_id)}>operation</a>`,
  ].filter(Boolean);
  return parts.length ? parts.map((part, at) => html`${at ? " · " : ""}${part}`) : none;
}

/** @param {AuditEvent} event @param {StackName[]} stacks */
const auditRow = (event, stacks) => [
  actionCell(event),
  callerCell(event),
  subjectCell(event, stacks),
  status(event.entry.allowed ? "allowed" : "denied"),
  html`<time datetime=${event.entry.at}>${date(event.entry.at)}</time>`,
];

/** @param {{data: AuditEvent[], next?: number}} page @param {StackName[]} stacks */
function entriesView({ data, next }, stacks) {
  const rows = data.map((event) => auditRow(event, stacks));
  if (rows.length) return table("Audit log", ["Action", "Caller", "Subject", "Decision", "Time"], rows);
  return next
    ? empty("No entry matches in this part of the log", "“Older” continues the search.")
    : empty("No entry matches");
}

/** @returns {Promise<Screen>} */
export async function auditScreen() {
  const title = "Audit log";
  const query = Object.fromEntries(["caller", "kind", "stack", "allowed", "before"].map((name) => [name, param(name)]));
  const stacks = await loadStackNames();
  const formation_id = stacks.find((stack) => stack.name === query.stack)?.formation_id;
  const page = await getInProject("audit/events", { ...query, ...period(), formation_id, limit: PAGE }).catch((error) =>
    error instanceof ApiError && error.status === 403 ? undefined : Promise.reject(error),
  );
  if (!page) {
    const advice = prose("Ask an admin for `audit:ListAuditEntries` in this tenant.");
    return { title, view: () => html`${historyHeading("audit")}${empty("You may not read the audit log", advice)}` };
  }
  const view = () => html`
    ${historyHeading("audit")}
    ${filters([
      field("Caller", "caller", "search", "Name or id"),
      choice("Action", "kind", [["", "Any"], ...Object.entries(KINDS), ["other", "Other"]]),
      stackChoice(stacks),
      choice("Decision", "allowed", [
        ["", "Any"],
        ["true", "Allowed"],
        ["false", "Denied"],
      ]),
      periodFields(),
    ])}
    ${entriesView(page, stacks)}${cursorPager(page.next)}`;
  return { title, view };
}
