// The list of reviews, and one review with its decision.

import { html, nothing } from "./vendor/lit-html.js";
import { get, getInProject, ifVisible, post, route, session } from "./api.js";
import { command, loadSources } from "./commands.js";
import { confirmationOf, destructionView, lossSummary } from "./destruction.js";
import { confirmed } from "./dialog.js";
import { clean, number, plural, words } from "./format.js";
import { here, href, navigate, offset, param, to } from "./location.js";
import {
  Action,
  PAGE,
  ago,
  changeCounts,
  commit,
  empty,
  facts,
  filters,
  heading,
  none,
  notice,
  pager,
  prose,
  stackChoice,
  stackLinks,
  status,
  submitted,
  table,
  tabs,
} from "./parts.js";
import { PlanView } from "./plan.js";
import { loadStackNames } from "./stacks.js";
import { pauseTaps } from "./taps.js";

/** @import { Page, Review, Screen, StackName, Visit } from "./types.js" */

const STATUSES = ["", "pending", "approved", "applied", "rejected", "outdated"];
/** The most reviews of one status on a stack's page. */
const WAITING = 10;
/** The shortest time between two reads of an open review. */
const POLL_MILLISECONDS = 2000;
/** The state of an applied review, by the outcome of its operation. @type {Record<string, string>} */
const OUTCOMES = { running: "applying", succeeded: "applied", failed: "apply failed", cancelled: "apply canceled" };

/** The status, which for a review with an operation is that one's outcome. @param {Review} review */
const stateOf = (review) =>
  review.status === "applied" && review.operation_id ? (OUTCOMES[review.outcome ?? ""] ?? "outcome unknown") : review.status;

/** Such as "1 of 2 approvals", while a review that needs several waits for them. @param {Review} review */
const approvalCount = ({ status: state, approvals = [], approvals_required: required = 1 }) =>
  state === "pending" && required > 1 ? `${number(approvals.length)} of ${plural(required, "approval")}` : "";

/** @param {Review} review */
const titleOf = ({ message, command: verb, stacks }) =>
  clean(message || `${verb === "review lift" ? "Relax the approval of" : words(verb)} ${stacks.join(", ")}`);

/** The key of its source, unless its pull request says that better. @param {Review} review */
const sourceOf = (review) => (review.pull_request_url ? "" : (review.source ?? ""));

/** The author is only the submitter's claim, so both are named. @param {Review} review */
const authorOf = ({ author, submitted_by: submitter }) => clean(author ? `${author} via ${submitter}` : submitter);

/** @param {Review} review */
function pullRequestLink({ pull_request_url: address = "" }) {
  if (!/^https?:\/\//.test(address) || !URL.canParse(address)) return "";
  const url = new URL(address);
  return html`<a href=${url.href} target="_blank" rel="noreferrer">${url.host}${url.pathname}</a>`;
}

/** @param {Review} review */
const reviewRow = (review) => [
  html`<a class="name" href=${to.review(review.id)}>${titleOf(review)}</a>
    <div class="quiet">${clean([review.command, review.stacks.join(", "), review.environment, sourceOf(review)].filter(Boolean).join(" · "))}</div>`,
  html`${status(stateOf(review))}<div class="quiet unbroken">${approvalCount(review)}</div>`,
  changeCounts(review.changes),
  html`${authorOf(review)}<div class="quiet">${ago(review.submitted_at)}</div>`,
  commit(review) || none,
];

/** @param {Review[]} reviews */
const reviewTable = (reviews) =>
  table("Reviews", ["Review", "Status", "Changes", "Submitted", "Commit"], reviews.map(reviewRow));

/** The section of a stack's page with the reviews that wait for approval, or to be applied. @param {string} stack */
export async function waitingReviews(stack) {
  /** @type {(Page<Review> | undefined)[]} */
  const pages = await Promise.all(
    ["pending", "approved"].map((state) => ifVisible(getInProject("reviews", { stack, status: state, limit: WAITING }))),
  );
  const reviews = pages.flatMap((page) => page?.data ?? []);
  if (reviews.length === 0) return nothing;
  const more = pages.reduce((sum, page) => sum + (page?.total ?? 0), 0) - reviews.length;
  return html`<h2>Waiting reviews</h2>${reviewTable(reviews)}
    ${more ? html`<p><a href=${href("reviews", { stack })}>${number(more)} more</a></p>` : nothing}`;
}

/** @returns {Promise<Screen>} */
export async function reviewsScreen() {
  const chosen = param("status");
  const query = { status: chosen, stack: param("stack"), limit: PAGE, offset: offset() };
  /** @type {[Page<Review>, StackName[]]} */
  const [page, stacks] = await Promise.all([getInProject("reviews", query), loadStackNames()]);
  const view = () => html`
    ${heading("Reviews", { about: "Plans that wait for a person's approval, and those that were decided." })}
    ${tabs(
      "Status",
      STATUSES.map((it) => [words(it || "all"), here({ status: it }), it === chosen]),
    )}
    ${filters(stackChoice(stacks))}
    ${
      page.data.length
        ? reviewTable(page.data)
        : empty(`No ${chosen} reviews`, html`Submit a plan with ${command(["plan", "--submit"])}.`)
    }
    ${pager(page)}`;
  return { title: "Reviews", view };
}

/** @param {{by: string, at: string, comment?: string}} decision */
const decisionView = ({ by, at, comment }) =>
  html`<div>${ago(at)} by ${clean(by)}${comment ? html`<div class="text quiet">${clean(comment)}</div>` : nothing}</div>`;

/** @param {Review} review */
function factsOf(review) {
  const { approvals = [], decided_at: at, decided_by: by = "", comment } = review;
  return facts([
    ["Stacks", review.stacks.length && stackLinks(review.stacks)],
    ["Environment", clean(review.environment ?? "")],
    ["Submitted", html`${ago(review.submitted_at)} by ${clean(review.submitted_by)}`],
    ["Submitted again", review.resubmitted_at && ago(review.resubmitted_at)],
    ["Triggered by", clean(review.triggered_by?.join(", ") ?? "")],
    ["Source", sourceOf(review) && html`<code>${clean(sourceOf(review))}</code>`],
    ["Commit", commit(review)],
    ["Approved", approvals.length && approvals.map(decisionView)],
    [by === review.submitted_by ? "Withdrawn" : "Rejected", review.status === "rejected" && at && decisionView({ by, at, comment })],
    ["Command", html`<code>${review.command}</code>`],
    ["Plan hash", html`<code title=${review.plan_hash}>${review.plan_hash.slice(0, 16)}</code>`],
    ["Id", html`<code>${review.id}</code>`],
  ]);
}

/** The notice of a review whose plan was not applied whole. @param {Review} review */
function problemOf(review) {
  if (review.reason) return notice("orange", "This review is outdated", prose(review.reason));
  const advice = "Some of its changes may have been made. See the operation, and submit a new plan for the rest.";
  if (review.outcome === "failed") return notice("red", "The apply failed", advice);
  return review.outcome === "cancelled" ? notice("orange", "The apply was canceled", advice) : nothing;
}

/** The notice of a review whose plan leaves formae out. @param {Review} review @param {string} [source] */
function waitingOf({ waiting = [], answer, status: state, environment }, source) {
  if (waiting.length === 0) return nothing;
  /** @param {string} file */
  const line = (file) => {
    const awaited = answer?.plan.waiting?.find((it) => it.source === file)?.waits_for ?? [];
    const names = awaited.map(({ stack, output, resource }) =>
      output ? `\`${output}\` of \`${stack}\`` : `\`${resource ?? stack}\``,
    );
    return html`<div>${prose(`\`${file}\` waits${names.length ? ` for ${names.join(", ")}` : ""}.`)}</div>`;
  };
  const advice = html`${state === "applied" ? "Run" : "Once it is applied, run"} ${command(["plan", source, "--submit"], environment)} for the rest.`;
  return notice("orange", "This review does not cover every stack", html`${waiting.map(line)}<div>${advice}</div>`);
}

/** The argument that names a review's source in a command, if its page suggests one. @param {Review} review */
async function loadSource({ answer, stacks, needs_source: needsSource, waiting }) {
  if (!needsSource && !waiting?.length) return undefined;
  if (answer?.plan.parts?.length || answer?.plan.waiting?.some((it) => !it.chart)) return "--all";
  const sources = await loadSources();
  return stacks.map((stack) => sources.get(stack)?.source_file).find(Boolean);
}

/** Whether a review may still change. @param {Review} review */
const isOpen = (review) => ["pending", "approved", "applying"].includes(stateOf(review));

/** The facts that decide which buttons a review has, and where. @param {Review} review */
const stageOf = (review) => [stateOf(review), review.needs_source, review.approvals?.length].join();

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function reviewScreen(visit) {
  const path = route`reviews/${visit.id}`;
  /** @type {Review} */
  let review = await get(path);
  if (!visit.signal.aborted) session.project = review.project_id;
  // An approval covers the plan on this page, whatever later responses say.
  const hash = review.plan_hash;
  const plan = review.answer && (await PlanView.load(review.answer));
  const losses = plan?.model.destroyed ?? [];
  const action = new Action(visit);
  let source = await loadSource(review);

  /** Follows what others do to the review, at a pace that leaves the server time for its work. */
  async function poll() {
    if (visit.signal.aborted || !isOpen(review)) return;
    const [started, shown] = [performance.now(), review];
    try {
      const latest = document.hidden ? shown : await get(path);
      source ??= await loadSource(latest);
      // The response to a decision is newer than a read that began before it.
      if (review === shown && !action.busy && !visit.signal.aborted) {
        if (latest.plan_hash !== hash) return location.reload();
        if (stageOf(latest) !== stageOf(shown)) pauseTaps();
        review = latest;
        visit.redraw();
      }
    } catch {
      // The next read tries again.
    }
    setTimeout(poll, Math.max(POLL_MILLISECONDS, 10 * (performance.now() - started)));
  }
  setTimeout(poll, POLL_MILLISECONDS);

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
    const early = html`<p>The merge of ${pullRequestLink(review)} applies this review. Until it is merged, every other pull request will plan to undo these changes. If it was reverted, reject the review instead.</p>`;
    if (review.is_for_merge && !(await confirmed("Apply before the merge?", early, "Apply now"))) return;
    if (losses.length && !(await confirmed("Apply this plan?", destructionView(losses), confirmationOf(losses)))) return;
    await action.run(async () => {
      await send("apply");
      // The page of the operation would not say that stacks still wait.
      if (review.operation_id && !review.waiting?.length && !visit.signal.aborted) navigate(to.progress(review.operation_id));
    });
  }

  function decision() {
    const isOwn = session.identity?.user?.username === review.submitted_by;
    const reject = html`<button name="verb" value="reject" aria-disabled=${action.busy}>${isOwn ? "Withdraw" : "Reject"}</button>`;
    // On a phone the buttons are in sight while the red box is not.
    const warns = losses.length > 0 && !review.cannot_approve;
    const warning = warns ? html`<p class="losses" id="losses">${lossSummary(losses)}.</p>` : nothing;
    const described = warns ? "losses" : nothing;
    if (review.status === "pending") {
      return html`
        <form @submit=${decide}>
          <label class="comment"><span>Comment (optional)</span><textarea name="comment" rows="2" maxlength="2000" placeholder="Comment (optional)"></textarea></label>
          ${review.cannot_approve ? html`<p class="quiet" id="why-not">${prose(review.cannot_approve)}</p>` : nothing}
          ${warning}
          <div class="buttons">
            <button class="primary" name="verb" value="approve" ?disabled=${Boolean(review.cannot_approve) || !plan} aria-disabled=${action.busy} aria-describedby=${described}>Approve</button>
            ${reject}
          </div>
        </form>`;
    }
    if (review.status === "approved" && review.needs_source) {
      const line = command(["apply", source, "--review", review.id], review.environment);
      const how = review.is_for_merge ? "The merge applies them." : html`Update the source, and run ${line}.`;
      return html`
        <p>The stack was applied since, and the approval holds for the same changes. ${how}</p>
        <form class="buttons" @submit=${decide}>${reject}</form>`;
    }
    if (review.status === "approved") {
      return html`
        <p>${review.is_for_merge ? "The merge of its pull request applies these changes." : "Applying runs exactly this plan, once."}</p>
        ${warning}
        <form class="buttons" @submit=${decide}>
          <button class=${review.is_for_merge ? "" : "primary"} type="button" aria-disabled=${action.busy} aria-describedby=${described} @click=${apply}>${action.busy ? "Working…" : "Apply"}</button>${reject}
        </form>`;
    }
    if (review.operation_id) return html`<a class="button" href=${to.progress(review.operation_id)}>See the operation</a>`;
    return html`<p>${review.status === "applied" ? "This review was applied." : "This plan can no longer be applied."}</p>`;
  }

  const view = () => html`
    ${heading(titleOf(review), { parent: ["Reviews", href("reviews")], beside: status(stateOf(review)) })}
    <p class="text quiet">By ${authorOf(review)}${review.pull_request_url ? html` in ${pullRequestLink(review)}` : nothing}</p>
    ${problemOf(review)}${waitingOf(review, source)}
    ${review.notes?.map((note) => notice("orange", "Note for approvers", prose(note)))}
    <div class="columns review">
      <div class="flow">${plan ? plan.view() : empty("The plan is not available")}</div>
      <div class="side">
        <section class="card padded flow decision ${["pending", "approved"].includes(review.status) ? "open" : ""}" aria-labelledby="decision">
          <div class="section-title">
            <h2 id="decision" tabindex="-1">${review.status === "pending" ? "Your decision" : words(stateOf(review))}</h2>
            <span class="quiet">${approvalCount(review)}</span>
          </div>
          ${action.failure()}${decision()}
        </section>
        <div class="card padded about">${factsOf(review)}</div>
      </div>
    </div>`;
  return { title: titleOf(review), view, filtersLocally: true };
}
