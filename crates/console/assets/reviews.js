// The list of reviews, and one review with its decision.

import { html, nothing } from "./vendor/lit-html.js";
import { get, getInProject, post, route, session } from "./api.js";
import { confirmed } from "./dialog.js";
import { clean, words } from "./format.js";
import { here, href, navigate, offset, param, to } from "./location.js";
import {
  Action,
  PAGE,
  ago,
  changeCounts,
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
  submitted,
  table,
  tabs,
} from "./parts.js";
import { PlanView } from "./plan.js";

/** @import { Page, Review, Screen, Visit } from "./types.js" */

const STATUSES = ["", "pending", "approved", "applied", "rejected", "outdated"];

/** @param {Review} review */
const titleOf = ({ message, command, stacks }) =>
  clean(message || `${command === "review lift" ? "Relax the approval of" : words(command)} ${stacks.join(", ")}`);

const reviewRow = (/** @type {Review} */ it) => [
  html`<a class="name" href=${to.review(it.id)}>${titleOf(it)}</a><div class="quiet">${it.command} · ${clean(it.stacks.join(", "))}</div>`,
  status(it.status),
  changeCounts(it.changes),
  html`${clean(it.submitted_by)}<div class="quiet">${ago(it.submitted_at)}</div>`,
  commit(it) || none,
];

/** @returns {Promise<Screen>} */
export async function reviewsScreen() {
  const chosen = param("status");
  /** @type {Page<Review>} */
  const page = await getInProject("reviews", { status: chosen, limit: PAGE, offset: offset() });
  const view = () => html`
    ${heading("Reviews", { about: "Plans that wait for a person's approval, and those that were decided." })}
    ${tabs(
      "Status",
      STATUSES.map((it) => [words(it || "all"), here({ status: it }), it === chosen]),
    )}
    ${
      page.data.length
        ? table("Reviews", ["Review", "Status", "Changes", "Submitted", "Commit"], page.data.map(reviewRow))
        : empty(`No ${chosen} reviews`, prose("Submit a plan with `formwork plan --submit`."))
    }
    ${pager(page)}`;
  return { title: "Reviews", view };
}

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function reviewScreen(visit) {
  const path = route`reviews/${visit.id}`;
  /** @type {Review} */
  let review = await get(path);
  if (!visit.signal.aborted) session.project = review.project_id;
  // An approval covers the plan on this page, whatever later responses say.
  const hash = review.plan_hash;
  const plan = review.answer ? new PlanView(review.answer) : undefined;
  const action = new Action(visit);

  /** Sends a decision. A refusal may have changed the review's status. @param {string} verb @param {object} [body] */
  async function send(verb, body) {
    try {
      review = await post(`${path}/${verb}`, body);
    } catch (error) {
      review = await get(path).catch(() => review);
      throw error;
    }
  }

  /** @param {SubmitEvent} event */
  async function decide(event) {
    const { verb, comment } = submitted(event);
    await action.run(() =>
      send(verb, { comment: comment || undefined, plan_hash: verb === "approve" ? hash : undefined }),
    );
    document.getElementById("decision")?.focus();
  }

  async function apply() {
    if (plan?.model.destroyed.length && !(await confirmed("Apply this plan?", plan.destruction(), plan.confirmation())))
      return;
    await action.run(async () => {
      await send("apply");
      if (review.operation_id && !visit.signal.aborted) navigate(to.progress(review.operation_id));
    });
  }

  function decision() {
    const reject = html`<button name="verb" value="reject" aria-disabled=${action.busy}>Reject</button>`;
    if (review.status === "pending") {
      return html`
        <form @submit=${decide}>
          <label>Comment (optional)<textarea name="comment" rows="2" maxlength="2000"></textarea></label>
          ${review.cannot_approve ? html`<p class="quiet" id="why-not">${prose(review.cannot_approve)}</p>` : nothing}
          <div class="buttons">
            <button class="primary" name="verb" value="approve" ?disabled=${Boolean(review.cannot_approve) || !plan} aria-disabled=${action.busy}>Approve</button>
            ${reject}
          </div>
        </form>`;
    }
    if (review.status === "approved") {
      return html`
        <p>Applying runs exactly this plan, once.</p>
        <form class="buttons" @submit=${decide}>
          <button class="primary" type="button" aria-disabled=${action.busy} @click=${apply}>${action.busy ? "Working…" : "Apply"}</button>${reject}
        </form>`;
    }
    if (review.operation_id)
      return html`<p>This plan was started.</p><a class="button" href=${to.progress(review.operation_id)}>See the operation</a>`;
    return html`<p>${review.status === "applied" ? "This review was applied." : "This plan can no longer be applied."}</p>`;
  }

  const view = () => html`
    ${heading(titleOf(review), { parent: ["Reviews", href("reviews")], beside: status(review.status) })}
    <div class="columns">
      <div class="flow">
        ${review.reason ? notice("orange", "This review is outdated", prose(review.reason)) : nothing}
        ${plan ? plan.view() : empty("The plan is not available")}
      </div>
      <div class="side">
        <section class="card padded flow" aria-labelledby="decision">
          <h2 id="decision" tabindex="-1">${review.status === "pending" ? "Your decision" : words(review.status)}</h2>
          ${action.failure()}${decision()}
        </section>
        <div class="card padded">
          ${facts([
            ["Command", html`<code>${review.command}</code>`],
            ["Stacks", review.stacks.length && stackLinks(review.stacks)],
            ["Submitted", html`${ago(review.submitted_at)} by ${clean(review.submitted_by)}`],
            ["Commit", commit(review)],
            [
              review.status === "rejected" ? "Rejected" : "Approved",
              review.decided_at && html`${ago(review.decided_at)} by ${clean(review.decided_by ?? "")}`,
            ],
            ["Comment", review.comment && html`<span class="text">${clean(review.comment)}</span>`],
            ["Plan hash", html`<code title=${hash}>${hash.slice(0, 16)}</code>`],
            ["Id", html`<code>${review.id}</code>`],
          ])}
        </div>
      </div>
    </div>`;
  return { title: titleOf(review), view, filtersLocally: true };
}
