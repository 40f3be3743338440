// AI agents: the tool calls that wait for approval, and each generation with its transcript, trace and cost.

import { html, nothing } from "./vendor/lit-html.js";
import { get, getInProject, ifVisible, post, route } from "./api.js";
import { command } from "./commands.js";
import { clean, date, number, plural, words } from "./format.js";
import { href, offset, param, to } from "./location.js";
import {
  Action,
  PAGE,
  ago,
  badge,
  choice,
  empty,
  facts,
  filters,
  heading,
  notice,
  pager,
  status,
  submitted,
  table,
} from "./parts.js";
import { value } from "./values.js";

/** @import { Approval, Generation, Json, Named, Page, Screen, Step, Visit } from "./types.js" */
/** @typedef {{id: string, agent_id: string, step_count?: number, children?: Trace[]}} Trace */

const DOLLARS = new Intl.NumberFormat("en", { style: "currency", currency: "USD", maximumFractionDigits: 6 });

/** The agents' names by id. @returns {Promise<Map<string, string>>} */
async function loadNames() {
  const page = await ifVisible(getInProject("agents", { limit: 100 }));
  return new Map(page?.data.map((/** @type {Named} */ it) => [it.id, clean(it.name || it.id)]));
}

/** The API lists the oldest first, so its pages are read from the end. @param {import("./api.js").Query} query @returns {Promise<Page<Generation>>} */
async function loadNewest(query) {
  const { total } = await getInProject("generations", { ...query, limit: 1 });
  const end = total - offset();
  const found =
    end > 0
      ? await getInProject("generations", { ...query, limit: Math.min(PAGE, end), offset: Math.max(0, end - PAGE) })
      : { data: [] };
  return { data: found.data.toReversed(), total, limit: PAGE, offset: offset() };
}

/** @param {string} [agent] */
const chatAdvice = (agent) => (agent ? html`Talk to an agent with ${command(["chat", agent])}.` : "Deploy an agent first.");

/** The reason stays stored after the call was decided, so it must not read as the call's status. @param {string} [reason] */
const stopReason = (reason) => (reason === "pending_approval" ? "A call that needed approval" : words(reason ?? ""));

/** The id of the approval that a tool's result says it waits for. @param {Json} result @returns {string | undefined} */
const approvalId = (result) => (result?.result?.status === "pending_approval" ? result.result.approval_id : undefined);

/** @param {Json} content */
const said = (content) => (typeof content === "string" ? html`<p class="text">${clean(content)}</p>` : value(content));

/** The pending approvals, with the forms that decide them. @param {Visit} visit @param {Page<Approval> | undefined} page @param {Map<string, string>} names */
function approvals(visit, page, names) {
  const action = new Action(visit);
  /** A decided call keeps its place, so that a second click cannot hit the next one. @param {Approval} approval @param {SubmitEvent} event */
  function decide(approval, event) {
    const { verb, reason } = submitted(event);
    action.run(async () => {
      await post(route`approvals/${approval.id}/${verb}`, verb === "reject" ? { reason } : {});
      approval.status = verb === "reject" ? "rejected" : "approved";
    });
  }
  const card = (/** @type {Approval} */ it) => html`
    <article class="card change orange">
      <div class="change-title">
        <span role="status">${status(it.status)}</span><h3>${clean(it.proposed_action.tool_name ?? "")}</h3>
        <span class="quiet">called by ${names.get(it.agent_id) ?? it.agent_id} · expires ${ago(it.expires_at)}</span>
        ${it.generation_id ? html`<a class="last" href=${to.generation(it.generation_id)}>Transcript</a>` : nothing}
      </div>
      <div class="padded flow">
        ${it.reasoning ? said(it.reasoning) : nothing}${value(it.proposed_action.arguments)}
        <form class="filters" @submit=${(/** @type {SubmitEvent} */ event) => decide(it, event)}>
          <label class="search">Reason, if you reject it<input name="reason" required ?disabled=${it.status !== "pending"}></label>
          <button name="verb" value="reject" ?disabled=${it.status !== "pending"} aria-disabled=${action.busy}>Reject</button>
          <button class="primary" name="verb" value="approve" formnovalidate ?disabled=${it.status !== "pending"} aria-disabled=${action.busy}>Approve</button>
        </form>
      </div>
    </article>`;
  return () => {
    if (!page?.data.length) return nothing;
    const open = page.total - page.data.filter((it) => it.status !== "pending").length;
    const rest =
      page.total > page.data.length
        ? html`<p class="quiet">These are the oldest ${page.data.length}. Reload the page for the next.</p>`
        : nothing;
    return html`<h2>${plural(open, "tool call")} to decide</h2>${action.failure()}${page.data.map(card)}${rest}`;
  };
}

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function agentsScreen(visit) {
  const query = { agent_id: param("agent"), trace_id: param("trace"), status: param("status") };
  /** @type {[Page<Generation> | undefined, Page<Approval> | undefined, Map<string, string>]} */
  const [page, pending, names] = await Promise.all([
    ifVisible(loadNewest(query)),
    ifVisible(getInProject("approvals", { status: "pending", agent_id: query.agent_id, limit: 20 })),
    loadNames(),
  ]);
  const row = (/** @type {Generation} */ it) => {
    const asked = Array.isArray(it.input) ? it.input.at(-1)?.content : undefined;
    return [
      html`<a class="name" href=${to.generation(it.id)}>${typeof asked === "string" && asked ? clean(asked.slice(0, 100)) : it.id}</a>`,
      names.get(it.agent_id) ?? it.agent_id,
      status(it.status),
      stopReason(it.stop_reason),
      ago(it.created_at),
    ];
  };
  const waiting = approvals(visit, pending, names);
  const statuses = ["", "in_progress", "requires_action", "completed", "failed"];
  const view = () => html`
    ${heading("AI agents", { about: "What deployed agents were asked, which tools they called, and what it cost." })}
    ${waiting()}
    <h2>Generations${query.trace_id && ` of trace ${clean(query.trace_id)}`}</h2>
    ${filters(
      [
        choice("Agent", "agent", [["", "All agents"], ...names]),
        choice(
          "Status",
          "status",
          statuses.map((it) => [it, words(it || "any")]),
        ),
      ],
      { trace: "" },
    )}
    ${
      page?.data.length
        ? table("Generations", ["Request", "Agent", "Status", "Stopped by", "Started"], page.data.map(row))
        : empty(
            "No generations",
            page ? chatAdvice(query.agent_id || [...names.keys()][0]) : "You do not have permission to list them.",
          )
    }
    ${page ? pager(page) : nothing}`;
  return { title: "AI agents", view };
}

/** @param {unknown} speaker @param {unknown} about @param {unknown} body */
const turn = (speaker, about, body) =>
  html`<article class="card"><div class="change-title"><h3>${speaker}</h3><span class="quiet">${about}</span></div><div class="padded flow">${body}</div></article>`;

/** @param {Step} step @param {number} at @param {Approval[]} held The approvals of its generation. */
function stepView({ model, text, tool_calls: calls = [], tool_results: results = [], usage }, at, held) {
  const callView = (/** @type {typeof calls[0]} */ call) => {
    const result = results.find((it) => it.tool_call_id === call.id);
    const approval = held.find((it) => it.id === approvalId(result));
    const next = approval?.follow_up_generation_id;
    return html`
      <div class="call">
        <div class="badges">${badge("violet", "Tool call")}<code class="name">${clean(call.tool_name ?? "")}</code></div>
        ${facts([
          ["Arguments", value(call.args)],
          [result?.error ? "Error" : "Result", result && !approval && value(result.error ?? result.result)],
          ["Approval", approval && html`${status(approval.status)} ${next ? html`<a href=${to.generation(next)}>See what followed</a>` : nothing}`],
        ])}
      </div>`;
  };
  const about = [model, usage && plural(usage.total_tokens, "token")].filter(Boolean).join(" · ");
  return turn(`Step ${at + 1}`, clean(about), html`${text ? said(text) : nothing}${calls.map(callView)}`);
}

/** @param {Trace} trace @param {string} current @param {Map<string, string>} names @returns {unknown} */
const traceView = (trace, current, names) => html`
  <li>
    <a href=${href("agents", { trace: trace.id })} aria-current=${trace.id === current ? "true" : nothing}>${names.get(trace.agent_id) ?? trace.agent_id}</a>
    <span class="quiet">${plural(trace.step_count ?? 0, "step")}</span>
    ${trace.children?.length ? html`<ul>${trace.children.map((it) => traceView(it, current, names))}</ul>` : nothing}
  </li>`;

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function generationScreen(visit) {
  const [transcript, receipt, names] = await Promise.all([
    get(route`generations/${visit.id}/transcript`),
    ifVisible(get("usage/receipt", { generation_id: visit.id })),
    loadNames(),
  ]);
  const { agent_id, trace_id, steps, output, error } = transcript;
  const [tree, pending] = await Promise.all([
    trace_id && ifVisible(get(route`traces/${trace_id}/tree`, { limit: 1 })),
    ifVisible(get("approvals", { project_id: transcript.project_id, agent_id, status: "pending", limit: 100 })),
  ]);
  const own = (pending?.data ?? []).filter((/** @type {Approval} */ it) => it.generation_id === visit.id);
  const ids = steps.flatMap((/** @type {Step} */ step) => step.tool_results?.map(approvalId) ?? []);
  const others = ids.filter((/** @type {string} */ id) => id && own.every((/** @type {Approval} */ it) => it.id !== id));
  const decided = await Promise.all(others.map((/** @type {string} */ id) => ifVisible(get(route`approvals/${id}`))));
  // A tool could return a result of the same shape, so the approval must belong to this generation.
  const held = [...own, ...decided.filter((it) => it?.generation_id === visit.id)];
  const waiting = approvals(visit, { ...pending, data: own, total: own.length }, names);
  const input = Array.isArray(transcript.input) ? transcript.input : [];
  const title = `Generation of ${names.get(agent_id) ?? agent_id}`;
  const view = () => html`
    ${heading(title, { parent: ["AI agents", href("agents")], beside: status(transcript.status) })}
    <div class="columns">
      <div class="flow">
        ${error ? notice("red", error.code ?? "Error", said(error.message ?? error)) : nothing}
        ${waiting()}
        <h2>Transcript</h2>
        ${input.map((/** @type {Json} */ it) => turn(words(String(it?.role ?? "input")), "", said(it?.content ?? it)))}
        ${steps.map((/** @type {Step} */ step, /** @type {number} */ at) => stepView(step, at, held))}
        ${output?.content && output.content !== steps.at(-1)?.text ? turn("Answer", "", said(output.content)) : nothing}
        ${input.length + steps.length ? nothing : empty("No content was recorded")}
      </div>
      <div class="side">
        <div class="card padded">
          ${facts([
            [
              "Cost",
              receipt && (receipt.total_cost_usd === null ? "No price is set" : DOLLARS.format(receipt.total_cost_usd)),
            ],
            [
              "Tokens",
              receipt && `${number(receipt.total_input_tokens)} in, ${number(receipt.total_output_tokens)} out`,
            ],
            ["Stopped by", stopReason(transcript.stop_reason)],
            ["Started", transcript.started_at && date(transcript.started_at)],
            ["Id", html`<code>${visit.id}</code>`],
          ])}
        </div>
        ${tree?.id ? html`<div class="card padded flow"><h2>Trace</h2><ul class="tree">${traceView(tree, trace_id, names)}</ul></div>` : nothing}
      </div>
    </div>`;
  return { title, view };
}
