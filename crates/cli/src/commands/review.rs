//! `review`, and the last step of a command with `--submit`.
//!
//! A requirement makes a stack's changes need a review.

use super::answer::{get, get_as, post, print_decoded, print_output, project_query, send_request};
use super::applied_outputs;
use super::apply_report::{ApplyReport, PlannedStacks, shortfall};
use super::deploy::{follow_to_end, unknown_outcomes};
use super::request::Body;
use crate::args::{self, FormaDecisions, FormaOutput, PlanFormat, ReviewId, StateScope, Verdict};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::{Session, lock_wait};
use crate::ui::progress::NextStep;
use crate::ui::prompt::{answers_yes, is_attended};
use crate::ui::text::{lines, shell_word};
use crate::ui::{error, hint, inventory, json, plan, plan_report, review as shown, say, table};
use formwork_api::view::{FormaResult, decode};
use formwork_api::{ApprovalRequirement, Client, HttpMethod, Operation, Review, SupersededReviews};
use formwork_core_model::{OperationStatus, Severity, SourceMap, StackId};
use serde_json::{Value, json};
use std::sync::Arc;

const REQUIREMENTS: &str = "/approval-requirements";
const SOURCE: &str = "source";
const UNCHANGED: &str = "unchanged";

pub(super) async fn run(session: &Session, command: &args::Review) -> Result<Exit, CommandError> {
    match command {
        args::Review::List { status, stack, source, page, scope } => {
            let paging = super::basics::page_query(page);
            let mut query =
                [super::basics::borrowed(&paging), project_query(scope.project_id.as_deref())].concat();
            query.extend(status.as_deref().map(|status| ("status", status)));
            query.extend(stack.as_deref().map(|stack| ("stack", stack)));
            query.extend(source.as_deref().map(|source| (SOURCE, source)));
            let found = get(session, "/reviews", &query).await?;
            if let Some(stack) = stack
                && found["total"] == 0
            {
                if context().environment().is_some() {
                    // This fails for another environment's stack, whose reviews were left out.
                    super::stacks::exists(session, stack, scope.project_id.as_deref()).await?;
                }
                super::stacks::note_unknown(session, stack, scope.project_id.as_deref()).await;
            }
            print_decoded(&scope.output, &found, |page| json::print_text(&shown::list(page)))?;
        }
        args::Review::Show { review, all_properties } => {
            let response = get(session, &path(review, ""), &[]).await?;
            let stored: Review = decode(&response)?;
            if stored.environment.is_some() {
                check_environment(&stored, "show")?;
            }
            show(&review.output, &response, *all_properties)?;
        }
        args::Review::Approve(verdict) => decide(session, verdict, "approve").await?,
        args::Review::Reject(verdict) => decide(session, verdict, "reject").await?,
        args::Review::Apply { review, simulate: true, decisions } => {
            return preview(session, review, decisions).await;
        }
        args::Review::Apply { review, decisions, .. } => {
            return Box::pin(apply(session, review, decisions)).await;
        }
        args::Review::Require { stack: None, scope, .. } => {
            let found = get(session, REQUIREMENTS, &project_query(scope.project_id.as_deref())).await?;
            let row = |required: ApprovalRequirement| {
                let approvers = approvers_in_words(&required);
                let mut covers = required.covers.unwrap_or_else(|| "place".to_owned());
                if required.allow_own_updates == Some(false) {
                    covers.push_str(", with other guarded stacks' updates");
                }
                [required.stack, approvers, covers]
            };
            print_decoded(&scope.output, &found, |all: Vec<ApprovalRequirement>| {
                table::print(
                    ["Stack", "Approved by", "Covers"],
                    all.into_iter().map(row),
                    "no stack requires approval",
                )
            })?;
        }
        args::Review::Require {
            stack: Some(stack),
            allow_self,
            approvers,
            covers,
            forbid_own_updates,
            scope,
        } => {
            let mut body = requirement(scope, stack, *allow_self, *approvers, covers.as_deref());
            if *forbid_own_updates {
                body["allow_own_updates"] = false.into();
            }
            require(session, scope, &body).await?;
        }
        args::Review::Lift { stack, allow_self, approvers, covers, allow_own_updates, scope, .. } => {
            let mut lift = requirement(scope, stack, *allow_self, *approvers, covers.as_deref());
            if *allow_own_updates {
                lift["allow_own_updates"] = true.into();
            }
            let query = session.in_environment(&[]);
            submit(session, &json!({ "lift": lift }), &query, &scope.output, &Arc::default()).await?;
        }
    }
    Ok(Exit::Done)
}

/// The body of a requirement. Without `approvers` or `covers`, the stored value stays.
fn requirement(
    scope: &StateScope,
    stack: &str,
    allow_self: bool,
    approvers: Option<u32>,
    covers: Option<&str>,
) -> Value {
    Body::default()
        .with("project_id", Some(json!(scope.project_id)))
        .with("stack", Some(stack))
        .with("allow_self", Some(allow_self))
        .with("approvers", approvers)
        .with("covers", covers)
        .build()
}

/// Fetches a stack's requirement for approval, if it has one.
async fn stored_requirement(
    session: &Session,
    scope: &StateScope,
    stack: &str,
) -> Result<Option<ApprovalRequirement>, CommandError> {
    let all: Vec<ApprovalRequirement> =
        get_as(session, REQUIREMENTS, &project_query(scope.project_id.as_deref())).await?;
    Ok(all.into_iter().find(|required| required.stack == stack))
}

/// Sets a requirement, and prints it as it is afterwards, with the stacks that it restricts.
async fn require(session: &Session, scope: &StateScope, body: &Value) -> Result<(), CommandError> {
    let client = session.client().clone().with_timeout(None);
    let answer = client.request(HttpMethod::Post, REQUIREMENTS, &[], Some(body)).await;
    if let Some(warning) =
        answer.map_err(|error| super::answer::request_error(error, &Arc::default()))?.warning
    {
        crate::ui::notice::warn(&warning);
    }
    let asked: ApprovalRequirement = decode(body)?;
    let stored = stored_requirement(session, scope, &asked.stack).await?.unwrap_or(asked);
    let mut document =
        requirement(scope, &stored.stack, stored.allow_self, stored.approvers, stored.covers.as_deref());
    let name = lines(&shell_word(&stored.stack));
    let extent = if stored.covers.as_deref() == Some("objects") {
        "So do changes to its objects, and inside them, from other stacks. To guard its whole account, cluster or server, \
         add `--covers place`.\n"
            .to_owned()
    } else {
        format!(
            "So do other stacks' changes in its account, cluster, server or directory. To guard only its own objects and \
             their contents, run `{} review lift --stack {name} --covers objects`.\n",
            hint::program()
        )
    };
    // The requirement is stored, so the command has succeeded in any case.
    match report_restricted(session, scope, &stored.stack).await {
        Ok(names) => document["restricts"] = names.into(),
        Err(error) => {
            crate::ui::notice::warn(&format!("cannot tell which other stacks this restricts: {error}"));
        }
    }
    print_output(&scope.output, &document, || {
        let approvers = approvers_in_words(&stored);
        json::print_text(&format!("Changes to {name} need the approval of {approvers}.\n{extent}"))
    })
}

/// Warns of the other stacks whose changes need a stack's approval, and returns their names.
async fn report_restricted(
    session: &Session,
    scope: &StateScope,
    stack: &str,
) -> Result<Vec<String>, CommandError> {
    let mut query: Vec<(&str, &str)> = project_query(scope.project_id.as_deref());
    query.push(("stack", stack));
    let mut found: Vec<ApprovalRequirement> = get_as(session, REQUIREMENTS, &query).await?;
    let required = found.pop().unwrap_or_default();
    let names = required.restricts.unwrap_or_default();
    let mut listed: Vec<String> = names.iter().map(|name| format!("`{}`", lines(name))).collect();
    if let Some(hidden @ 1..) = required.restricts_hidden {
        listed.push(format!("{hidden} that you may not list"));
    }
    if !listed.is_empty() {
        crate::ui::notice::warn(&format!("this also restricts other stacks: {}", listed.join(", ")));
    }
    Ok(names)
}

fn approvers_in_words(required: &ApprovalRequirement) -> String {
    let people = match required.approvers {
        Some(approvers @ 2..) => format!("{approvers} people"),
        _ => "a person".to_owned(),
    };
    if required.allow_self { people } else { format!("{people} other than the submitter") }
}

/// The API path of a review, followed by `rest`.
fn path(review: &ReviewId, rest: &str) -> String {
    format!("/reviews/{}{rest}", Client::segment(&review.id))
}

/// Submits a change. Returns the review, with its link if there is one.
pub(super) async fn send(
    session: &Session,
    body: &Value,
    query: &[(&str, &str)],
    sources: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    let mut response = post_review(session, body.clone(), query, sources).await?;
    let review: Review = decode(&response)?;
    let server = session.address().filter(|address| address.starts_with("http"));
    let url =
        review.url.or_else(|| Some(format!("{}/ui/reviews/{}", server?.trim_end_matches('/'), review.id)));
    if let Some(url) = url {
        response["url"] = url.into();
    }
    Ok(response)
}

/// Posts a review, with the value of `--review-source` added to its body.
async fn post_review(
    session: &Session,
    mut body: Value,
    query: &[(&str, &str)],
    sources: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    if let Some(source) = session.review_source() {
        body[SOURCE] = source.into();
    }
    let client = session.submitting_client().with_timeout(None);
    let answer = client.request(HttpMethod::Post, "/reviews", query, Some(&body)).await;
    super::answer::response_body(answer, sources)
}

/// Outdates the earlier reviews of a source whose plan has no changes.
pub(super) async fn submit_unchanged(
    session: &Session,
    mut body: Value,
    query: &[(&str, &str)],
    sources: &Arc<SourceMap>,
) -> Result<(), CommandError> {
    body[UNCHANGED] = true.into();
    let response = post_review(session, body, query, sources).await?;
    report_superseded(&decode::<SupersededReviews>(&response)?.supersedes);
    Ok(())
}

fn report_superseded(ids: &[String]) {
    for id in ids {
        say(format_args!("this plan outdates your earlier review {}", lines(id)));
    }
}

/// Submits a change, and prints how to review it.
pub(super) async fn submit(
    session: &Session,
    body: &Value,
    query: &[(&str, &str)],
    output: &FormaOutput,
    sources: &Arc<SourceMap>,
) -> Result<(), CommandError> {
    let response = send(session, body, query, sources).await?;
    let review: Review = decode(&response)?;
    let id = lines(&review.id);
    let url = review.url.as_deref().map(lines);
    print_output(output, &response, || {
        for note in &review.notes {
            let note = lines(&note.replace('\n', " "));
            if matches!(output.plan_format, Some(PlanFormat::Markdown)) {
                // In a code block, a label cannot mention anyone.
                json::print_text(&format!("\n```text\nNote: {note}\n```\n"))?;
            } else {
                crate::ui::notice::warn(&note);
            }
        }
        json::print_text(&match (output.plan_format, url) {
            (Some(PlanFormat::Markdown), Some(url)) => {
                format!("\n[Review and approve this plan](<{url}>): `{id}`\n")
            }
            (Some(PlanFormat::Markdown), None) => {
                format!("\nTo approve this plan: `{} review approve {id}`\n", hint::program_for_another())
            }
            (_, url) => format!("Submitted {id}{}\n", url.map_or_default(|url| format!(": {url}"))),
        })
    })?;
    report_superseded(&review.supersedes);
    if review.resubmitted_at.is_some() {
        say(format_args!("the open review has an equal plan, so it stays"));
    }
    if review.status == "approved" {
        say(format_args!("it is approved; to apply it, run `{} review apply {id}`", hint::program()));
        return Ok(());
    }
    say(format_args!(
        "{}; to apply it then, run `{} review apply {id}`",
        how_to_approve(&review),
        hint::program()
    ));
    Ok(())
}

/// The advice for a pending review, which the caller may not be allowed to approve.
fn how_to_approve(review: &Review) -> String {
    let id = lines(&review.id);
    if review.cannot_approve.is_some() {
        format!("ask an approver to run `{} review approve {id}`", hint::program_for_another())
    } else {
        format!("to approve it, run `{} review approve {id}`", hint::program())
    }
}

/// Fails if the command selects another environment than the review's. If it selects none, the review's own holds, as
/// for a plan file.
fn check_environment(review: &Review, verb: &str) -> Result<(), CommandError> {
    let context = context();
    let Some(selected) = context.environment() else { return Ok(()) };
    let (made, advice) = match review.environment.as_deref() {
        Some(made) if made == selected => return Ok(()),
        // A requirement belongs to a stack's name, so it can be lifted from any environment.
        None if review.command == "review lift" => return Ok(()),
        Some(made) => (format!("the environment `{made}`"), format!("pass `--environment {made}`")),
        None => {
            ("no environment".to_owned(), "leave out `--environment` and `FORMWORK_ENVIRONMENT`".to_owned())
        }
    };
    Err(CommandError::Argument(format!(
        "the review was submitted for {made}, and this command uses the environment `{selected}`. To {verb} it, {advice}"
    )))
}

/// Like [`check_environment`], but fetches the review if an environment is selected.
async fn fetch_and_check_environment(
    session: &Session,
    id: &ReviewId,
    verb: &str,
) -> Result<(), CommandError> {
    if context().environment().is_none() {
        return Ok(());
    }
    check_environment(&get_as(session, &path(id, ""), &[]).await?, verb)
}

/// `review apply --dry-run`. It exits as the apply would.
async fn preview(session: &Session, id: &ReviewId, decisions: &FormaDecisions) -> Result<Exit, CommandError> {
    let response = get(session, &path(id, ""), &[]).await?;
    let review: Review = decode(&response)?;
    check_environment(&review, "apply")?;
    show(&id.output, &response, false)?;
    let (exit, cause) = match review.status.as_str() {
        "approved" => {
            let exit = check_approved(session, id, decisions).await?;
            if exit != Exit::Done || review.waiting.is_empty() {
                return Ok(exit);
            }
            let waiting = lines(&review.waiting.join(", "));
            say(format_args!(
                "review apply: would not finish, because these wait and need a review of their own afterwards: {waiting}"
            ));
            return Ok(Exit::Failed);
        }
        "pending" => (Exit::Unauthorised, format!("is not approved yet; {}", how_to_approve(&review))),
        "applied" => (Exit::Drifted, format!("was already {}", lines(&shown::status(&review)))),
        "outdated" => (Exit::Drifted, "is outdated; submit the plan again".to_owned()),
        other => (Exit::Failed, format!("was {}; submit a new plan", lines(other))),
    };
    say(format_args!("review apply: would fail, because the review {cause}"));
    Ok(exit)
}

/// Asks the server whether an approved review could be applied, without applying it.
async fn check_approved(
    session: &Session,
    id: &ReviewId,
    decisions: &FormaDecisions,
) -> Result<Exit, CommandError> {
    match post_apply(session, id, decisions, &[("simulate", "true")]).await {
        Ok(_) => {
            say(format_args!("review apply: the review is approved, and its plan can be applied"));
            Ok(Exit::Done)
        }
        // Not returned, because the review is the command's one document on stdout.
        Err(failure) => {
            error::print(&failure);
            Ok(failure.exit())
        }
    }
}

/// Asks the server to apply a review, with the `--adopt` and `--discard` decisions. `flags` are more query parameters.
async fn post_apply(
    session: &Session,
    id: &ReviewId,
    decisions: &FormaDecisions,
    flags: &[(&str, &str)],
) -> Result<Value, CommandError> {
    let outcomes = unknown_outcomes(&decisions.adopt, &decisions.discard, "LABEL=ID")?
        .map(|outcomes| outcomes.to_string());
    let mut query = flags.to_vec();
    query.extend(outcomes.as_deref().map(|outcomes| ("unknown_outcomes", outcomes)));
    send_request(session, HttpMethod::Post, &path(id, "/apply"), &query, None, &Arc::default()).await
}

/// Prints a review with its plan, warnings and drift.
fn show(output: &FormaOutput, response: &Value, all_properties: bool) -> Result<(), CommandError> {
    let review: Review = decode(response)?;
    let mut planned = review.answer.as_ref().map(decode::<FormaResult>).transpose()?;
    if let Some(planned) = &mut planned {
        crate::ui::declared_values::fill_in(&mut planned.plan);
    }
    print_output(output, response, || {
        json::print_text(&shown::heading(&review))?;
        json::print_text(&(planned.as_ref().map_or_default(shown::plan_facts) + "\n"))?;
        if let Some(planned) = &planned {
            error::print_details_in(&planned.plan.warnings, Severity::Warning, &Arc::default());
            plan_report::print(planned, plan::Options { source: None, all_properties }, PlanFormat::Text)?;
            inventory::print_drift(&planned.drift);
        }
        Ok(())
    })
}

/// Approves or rejects a review, as `verb` says.
async fn decide(session: &Session, verdict: &Verdict, verb: &str) -> Result<(), CommandError> {
    fetch_and_check_environment(session, &verdict.review, verb).await?;
    let path = path(&verdict.review, &format!("/{verb}"));
    let body = json!({ "comment": verdict.comment });
    let response = post(session, &path, &body).await?;
    print_decoded(&verdict.review.output, &response, |review| json::print_text(&shown::heading(&review)))
}

/// `review apply`: starts an approved review's plan, waiting for its locks, and follows the operation.
async fn apply(session: &Session, id: &ReviewId, decisions: &FormaDecisions) -> Result<Exit, CommandError> {
    let review: Review = get_as(session, &path(id, ""), &[]).await?;
    check_environment(&review, "apply")?;
    if let Some(exit) = resume(session, id).await? {
        return Ok(exit);
    }
    #[cfg(feature = "terraform")]
    Box::pin(super::root::check_checkout_of_review(session, &review)).await?;
    if !confirm_before_merge(&review)? {
        return Err(CommandError::Argument("the review was not applied".to_owned()));
    }
    let planned = review.answer.as_ref().and_then(|answer| decode::<FormaResult>(answer).ok());
    let warnings =
        planned.filter(|planned| shortfall(&planned.plan).is_some()).map(|planned| planned.plan.warnings);
    let send = async || session.start(Box::pin(post_apply(session, id, decisions, &[]))).await;
    let response = lock_wait::retry(session, lock_wait::NEVER, send).await?;
    if let Some(warnings) = &warnings {
        error::print_details_in(warnings, Severity::Warning, &Arc::default());
    }
    Box::pin(follow_applied(session, id, &response)).await
}

/// Finishes the operation of a review, if its command was killed. Returns `None` if there is no such operation.
pub(super) async fn resume(session: &Session, id: &ReviewId) -> Result<Option<Exit>, CommandError> {
    if session.repeatable(&id.id).await?.is_none() {
        return Ok(None);
    }
    let review = get(session, &path(id, ""), &[]).await?;
    Box::pin(follow_applied(session, id, &review)).await.map(Some)
}

/// Warns that a pull request's merge is to apply this review. At a terminal, also asks whether to go on.
fn confirm_before_merge(review: &Review) -> Result<bool, CommandError> {
    let Some(url) = &review.pull_request_url else { return Ok(true) };
    if !review.is_for_merge || review.status != "approved" || review.needs_source {
        return Ok(true);
    }
    crate::ui::notice::warn(&format!(
        "the merge of {} applies this review. Until it is merged, every other pull request will plan to undo these changes. If it was reverted, reject the review instead",
        lines(url)
    ));
    Ok(!is_attended() || answers_yes("Apply it now?")?)
}

/// Follows the operation of a review that was just applied, and prints its result.
pub(super) async fn follow_applied(
    session: &Session,
    id: &ReviewId,
    response: &Value,
) -> Result<Exit, CommandError> {
    let review: Review = decode(response)?;
    let planned = review.answer.as_ref().map(decode::<FormaResult>).transpose()?;
    let stacks = planned.map_or_default(|planned| PlannedStacks::from_plan(&planned.plan));
    let stacks = stacks.with_waiting(&review.waiting);
    let command = match (stacks.is_empty(), review.command.as_str()) {
        (true, _) => "plan",
        (false, "destroy") => "destroy --all",
        (false, _) => "plan --all",
    };
    let again = format!("{} {command} --submit", hint::program());
    let advice = format!("to have their plan reviewed, run `{again}` with the same options");
    let mut report = ApplyReport::default();
    report.begin(stacks, review.operation_id.as_deref());
    let Some(operation) = &review.operation_id else {
        if id.output.output_consumer == args::Consumer::Human {
            json::print_text(&shown::heading(&review))?;
        }
        report.set_document(response.clone());
        let exit = report.settle_without_operation();
        return report.conclude(exit, &id.output, &advice);
    };
    let followed =
        follow_to_end(session, operation, Some(NextStep::Replan(&again)), &report.labels()).await?;
    let Some(mut outcomes) = followed else { return Ok(Exit::Interrupted) };
    let is_machine = id.output.output_consumer == args::Consumer::Machine;
    let ended =
        super::restore::fetch_ended(session, operation, &mut outcomes, is_machine, &mut report).await?;
    let Some(Operation { operation, formation_id, .. }) = &ended else { return Ok(Exit::Interrupted) };
    if operation.status == OperationStatus::Succeeded
        && !is_machine
        && matches!(review.command.as_str(), "apply" | "rollback")
    {
        let outputs = if formwork_forma::is_forma_stack(&StackId::from(formation_id.as_str())) {
            let stacks = review.stacks.iter().cloned().collect();
            Box::pin(applied_outputs::of_stacks(session, Some(&review.project_id), &stacks)).await
        } else {
            Box::pin(applied_outputs::of_formation(session, formation_id)).await
        };
        applied_outputs::print(&outputs, false);
    }
    let exit = report.settle(session, &outcomes);
    report.conclude(exit, &id.output, &advice)
}
