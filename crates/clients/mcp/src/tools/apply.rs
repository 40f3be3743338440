//! The MCP tool `apply`: starts a plan that `plan` has kept, once the person who uses the assistant has agreed, or
//! submits it for review.

use super::{Call, ToolOutcome, operations};
use crate::consent::ConsentAnswer;
use crate::plans::{self, KeptPlan, Stage};
use crate::{Failure, Get, Job, limit};
use formwork_api::view::FormaResult;
use formwork_api::{Client, Review};
use formwork_model::ErrorCode;
use serde::Deserialize;
use serde_json::{Value, json};

/// How many seconds a call waits for its operation. Clients give up after a minute.
const WAIT: u64 = 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Apply {
    plan_id: String,
}

/// Moves a plan on if it has not started, and reports its operation or its review. Repeating the call starts nothing
/// new.
pub(super) async fn run(call: &Call<'_>, Apply { plan_id }: Apply) -> Result<ToolOutcome, Failure> {
    let plan = call.state.plans.get(&plan_id)?;
    let mut stage = plan.stage.lock().await;
    if matches!(*stage, Stage::Planned | Stage::Asked(_))
        && let Some(outcome) = advance(call, &plan, &mut stage).await?
    {
        return Ok(outcome);
    }
    let document = match &*stage {
        Stage::Started(Some(operation)) => started(call, operation).await,
        Stage::Submitted(review, url) => submitted(call, review, url.as_deref()).await,
        Stage::Started(None) | Stage::Planned | Stage::Asked(_) => json!({ "status": "no_changes" }),
    };
    let has_failed = matches!(document["status"].as_str(), Some("failed" | "canceled" | "rejected"));
    Ok(if has_failed { ToolOutcome::Failed(document) } else { ToolOutcome::Document(document) })
}

/// Submits a plan for review if a stack requires that, and otherwise asks for consent and starts it. Returns an outcome
/// if the call ends here, with a question or without consent, and `None` if `stage` has the result.
async fn advance(
    call: &Call<'_>,
    plan: &KeptPlan,
    stage: &mut Stage,
) -> Result<Option<ToolOutcome>, Failure> {
    let Some(text) = &plan.text else {
        return Err(Failure::invalid("This plan cannot be applied.")
            .hint("fix its `refusals`, and call `plan` again"));
    };
    if !plans::has_work(&plan.result) {
        return Ok(None);
    }
    let allowed = &call.state.options.stacks;
    if !allowed.is_empty()
        && let Some(what) = plans::change_outside_stacks(&plan.result, allowed)
    {
        let message =
            format!("The plan changes {what}. This server may change only `{}`.", allowed.join("`, `"));
        let hint = plan.command.as_ref().map(|command| format!("the person can run `{command}`"));
        return Err(Failure::new(ErrorCode::Forbidden, message).hint_for_person(hint));
    }
    if let Some(submission) = &plan.submission {
        let review: Review = call.job(Job::Submit(submission.expose().clone())).await?.decode()?;
        *stage = Stage::Submitted(review.id, review.url);
        return Ok(None);
    }
    let consent = &call.state.consent;
    // The call either repeats an earlier one with the person's answer, or must ask first.
    let answer = if let Some(answer) = consent.answer_from_call(call.request, plan, stage)? {
        answer
    } else {
        ensure_applicable(call, text).await?;
        consent.ask(call.context, plan, stage).await?
    };
    let document = match answer {
        ConsentAnswer::Yes => {
            let result: FormaResult = call.job(Job::Start(text.clone())).await?.decode()?;
            *stage = Stage::Started(result.command_id);
            return Ok(None);
        }
        ConsentAnswer::Pending(question) => return Ok(Some(ToolOutcome::Question(question))),
        ConsentAnswer::No(reason) => json!({
            "status": "declined",
            "next": format!("{reason} Nothing was applied. Do not try another way; ask the person what they want."),
        }),
        ConsentAnswer::Unasked => json!({
            "status": "not_applied",
            "command": plan.command,
            "next": "This client cannot ask the person, so nothing was applied. Give them `command` to run in the project. \
                     Do not run it yourself.",
        }),
    };
    Ok(Some(ToolOutcome::Document(limit::without_empty(document))))
}

/// Fails if the plan would be refused now, so that the person is not asked in vain.
async fn ensure_applicable(call: &Call<'_>, text: &str) -> Result<(), Failure> {
    let FormaResult { plan, .. } = call.job(Job::Preview(text.to_owned())).await?.decode()?;
    if let Some(refusal) = plan.refusals.into_iter().next() {
        let meta = refusal.known_meta();
        return Err(Failure {
            code: refusal.code,
            message: refusal.message,
            errors: meta.details,
            refusal: meta.refusal,
            ..Failure::default()
        });
    }
    if plan.warnings.iter().any(|warning| warning.precise_code() == Some(ErrorCode::NeedsApproval.as_str())) {
        return Err(Failure::new(ErrorCode::PlanOutdated, "A stack of this plan now requires approval."));
    }
    Ok(())
}

/// Waits briefly for a started operation, and returns its status. A failure to follow it is reported as "running", so
/// that it does not look like a failure to apply.
async fn started(call: &Call<'_>, operation: &str) -> Value {
    operations::wait(call, operation, WAIT, 0).await.unwrap_or_else(|failure| {
        let next = format!(
            "The operation was started. Call `get_operation`. Its state is unknown: {}",
            failure.message
        );
        json!({ "status": "running", "operation_id": operation, "next": next })
    })
}

/// The result for a plan that was submitted: the review's current status, and the next step.
async fn submitted(call: &Call<'_>, id: &str, url: Option<&str>) -> Value {
    let request = Get { is_in_project: false, ..Get::new(format!("/reviews/{}", Client::segment(id)), &[]) };
    let review: Review = call.get(request).await.unwrap_or_default();
    let next = match review.status.as_str() {
        "approved" => format!("The person can apply it with `formwork review apply {id}`."),
        "applied" => "It was approved and applied.".to_owned(),
        "rejected" | "outdated" => "Nothing was applied. Tell the person.".to_owned(),
        _ => format!(
            "Nothing was applied: a person must approve it, {} or with `formwork review approve {id}`. Do not \
             approve it yourself.",
            if url.is_some() { "at `url`" } else { "in `formwork console`" }
        ),
    };
    limit::without_empty(json!({
        "status": "submitted",
        "review_id": id,
        "review_status": review.status,
        "operation_id": review.operation_id,
        "url": url,
        "next": next,
    }))
}
