//! `review`, and the last step of a command with `--submit`.

use super::answer::{exit_code, print_decoded, print_output, send_request};
use super::deploy::{follow, unknown_outcomes};
use crate::args::{self, FormaDecisions, FormaOutput, PlanFormat, ReviewId, StateScope, Verdict};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::{Session, lock_wait};
use crate::ui::progress::Next;
use crate::ui::text::{lines, shell_word};
use crate::ui::{error, hint, inventory, json, plan, plan_report, review as shown, say, table};
use formwork_api::view::{FormaResult, decode};
use formwork_api::{ApprovalRequirement, Client, HttpMethod, Review};
use formwork_model::{OperationStatus, Severity, SourceMap};
use serde_json::{Value, json};
use std::sync::Arc;

const REQUIREMENTS: &str = "/approval-requirements";

pub(super) async fn run(session: &Session, command: &args::Review) -> Result<Exit, CommandError> {
    match command {
        args::Review::List { status, page, scope } => {
            let paging = super::basics::page_query(page);
            let mut query = [super::basics::borrowed(&paging), in_project(scope)].concat();
            query.extend(status.as_deref().map(|status| ("status", status)));
            let found = get(session, "/reviews", &query).await?;
            print_decoded(&scope.output, &found, |page| json::print_text(&shown::list(page)))?;
        }
        args::Review::Show { review, all_properties } => {
            show(&review.output, &get(session, &path(review, ""), &[]).await?, *all_properties)?;
        }
        args::Review::Approve(verdict) => decide(session, verdict, "/approve").await?,
        args::Review::Reject(verdict) => decide(session, verdict, "/reject").await?,
        args::Review::Apply { review, decisions } => return apply(session, review, decisions).await,
        args::Review::Require { stack, scope, .. } if stack.given().is_none() => {
            let found = get(session, REQUIREMENTS, &in_project(scope)).await?;
            let row = |it: ApprovalRequirement| [it.stack, approver(it.allow_self).to_owned()];
            print_decoded(&scope.output, &found, |all: Vec<ApprovalRequirement>| {
                json::print_text(&table::of(
                    ["Stack", "Approved by"],
                    all.into_iter().map(row),
                    "no stack requires approval",
                ))
            })?;
        }
        args::Review::Require { stack, allow_self, scope } => {
            let stack = stack.get();
            let body = json!({ "project_id": scope.project_id, "stack": stack, "allow_self": allow_self });
            send_request(session, HttpMethod::Post, REQUIREMENTS, &[], Some(&body), &Arc::default()).await?;
            print_output(&scope.output, &body, || {
                let name = lines(&shell_word(stack));
                json::print_text(&format!(
                    "Changes to {name} need the approval of {}.\n",
                    approver(*allow_self)
                ))
            })?;
        }
        args::Review::Lift { stack, allow_self, scope, .. } => {
            let stack = stack.get();
            let lift = json!({ "project_id": scope.project_id, "stack": stack, "allow_self": allow_self });
            submit(session, &json!({ "lift": lift }), &[], (&scope.output, &Arc::default())).await?;
        }
    }
    Ok(Exit::Done)
}

fn approver(allow_self: bool) -> &'static str {
    if allow_self { "a person" } else { "a person other than the submitter" }
}

fn in_project(scope: &StateScope) -> Vec<(&'static str, &str)> {
    Vec::from_iter(scope.project_id.as_deref().map(|id| ("project_id", id)))
}

fn path(review: &ReviewId, rest: &str) -> String {
    format!("/reviews/{}{rest}", Client::segment(&review.id))
}

async fn get(session: &Session, path: &str, query: &[(&str, &str)]) -> Result<Value, CommandError> {
    send_request(session, HttpMethod::Get, path, query, None, &Arc::default()).await
}

/// Submits a change. Returns the review, with its link if there is one.
pub(super) async fn send(
    session: &Session,
    body: &Value,
    query: &[(&str, &str)],
    drawn: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    let mut response = send_request(session, HttpMethod::Post, "/reviews", query, Some(body), drawn).await?;
    let review: Review = decode(&response)?;
    let server = session.address().filter(|address| address.starts_with("http"));
    let url =
        review.url.or_else(|| Some(format!("{}/ui/reviews/{}", server?.trim_end_matches('/'), review.id)));
    if let Some(url) = url {
        response["url"] = url.into();
    }
    Ok(response)
}

/// Submits a change, and prints how to review it.
pub(super) async fn submit(
    session: &Session,
    body: &Value,
    query: &[(&str, &str)],
    (output, drawn): (&FormaOutput, &Arc<SourceMap>),
) -> Result<(), CommandError> {
    let response = send(session, body, query, drawn).await?;
    let review: Review = decode(&response)?;
    let (id, url) = (lines(&review.id), review.url.as_deref().map(lines));
    print_output(output, &response, || {
        json::print_text(&match (output.plan_format, url) {
            (Some(PlanFormat::Markdown), Some(url)) => {
                format!("\n[Review and approve this plan](<{url}>): `{id}`\n")
            }
            (Some(PlanFormat::Markdown), None) => {
                format!("\nTo approve this plan: `formwork review approve {id}`\n")
            }
            (_, url) => format!("Submitted {id}{}\n", url.map(|url| format!(": {url}")).unwrap_or_default()),
        })
    })?;
    say(format_args!(
        "to approve it, run `{0} review approve {id}`; to apply it then, `{0} review apply {id}`",
        hint::program()
    ));
    Ok(())
}

fn show(output: &FormaOutput, response: &Value, all_properties: bool) -> Result<(), CommandError> {
    let review: Review = decode(response)?;
    let planned = review.answer.as_ref().map(decode::<FormaResult>).transpose()?;
    print_output(output, response, || {
        json::print_text(&(shown::heading(&review) + "\n"))?;
        if let Some(planned) = &planned {
            error::print_details_in(&planned.plan.warnings, Severity::Warning, &Arc::default());
            plan_report::print(planned, plan::Options { source: None, all_properties }, PlanFormat::Text)?;
            inventory::print_drift(&planned.drift);
        }
        Ok(())
    })
}

async fn decide(session: &Session, verdict: &Verdict, verb: &str) -> Result<(), CommandError> {
    let (path, body) = (path(&verdict.review, verb), json!({ "comment": verdict.comment }));
    let response = send_request(session, HttpMethod::Post, &path, &[], Some(&body), &Arc::default()).await?;
    print_decoded(&verdict.review.output, &response, |review| json::print_text(&shown::heading(&review)))
}

async fn apply(session: &Session, id: &ReviewId, decisions: &FormaDecisions) -> Result<Exit, CommandError> {
    let outcomes =
        unknown_outcomes(&decisions.adopt, &decisions.discard, "LABEL=ID")?.map(|it| it.to_string());
    let query = Vec::from_iter(outcomes.as_deref().map(|outcomes| ("unknown_outcomes", outcomes)));
    let path = path(id, "/apply");
    let send = async || send_request(session, HttpMethod::Post, &path, &query, None, &Arc::default()).await;
    let response = lock_wait::retry(session, lock_wait::NEVER, send).await?;
    let review: Review = decode(&response)?;
    let Some(operation) = &review.operation_id else {
        print_output(&id.output, &response, || json::print_text(&shown::heading(&review)))?;
        return Ok(Exit::Done);
    };
    let again = format!("{} plan --submit", hint::program());
    if let Some(exit) = follow(session, operation, Some(Next::Replan(&again))).await? {
        return Ok(exit);
    }
    let operation = session.client().get_operation(operation).await?.operation;
    print_output(&id.output, &json!(operation), || Ok(()))?;
    let failure = operation.error.as_ref().map(|error| error.code.as_str());
    Ok(exit_code(session, operation.status == OperationStatus::Succeeded, failure))
}
