//! Formats reviews.

use super::history::{commit, counts, fields, full_commit};
use super::{table, text};
use formwork_api::view::FormaResult;
use formwork_api::{Page, Review};
use std::collections::BTreeSet;

/// The most columns of a message in a list.
const MESSAGE_WIDTH: usize = 50;

/// A page of reviews as a table, with a hint if there are more.
pub(crate) fn list(page: Page<Review>) -> String {
    let columns = ["Id", "Status", "Command", "Stacks", "Changes", "Submitted", "By", "Commit", "Message"];
    let next = page.offset + page.data.len() as u64;
    let row = |review: Review| {
        [
            review.id.clone(),
            status(&review),
            review.command,
            review.stacks.join(", "),
            counts(&review.changes),
            review.submitted_at.to_string(),
            match review.author {
                Some(author) => format!("{author} via {}", review.submitted_by),
                None => review.submitted_by,
            },
            commit(review.commit.as_deref(), review.dirty),
            text::fitted(&review.message.unwrap_or_default(), MESSAGE_WIDTH),
        ]
    };
    let more =
        if next < page.total { format!("there are more: add `--offset {next}`\n") } else { String::new() };
    table::uncut(
        columns,
        page.data.into_iter().map(row),
        &[],
        "no reviews of the stacks that you may plan or approve",
    ) + &more
}

/// The approvals of a review that needs several: `1 of 2: ada (Checked the deletes)`.
fn approvals(review: &Review) -> Option<String> {
    let required =
        review.approvals_required.filter(|required| *required > 1 || review.approvals.len() > 1)?;
    let mut shown = format!("{} of {required}", review.approvals.len());
    for (index, approval) in review.approvals.iter().enumerate() {
        shown.push_str(if index == 0 { ": " } else { ", " });
        shown.push_str(&approval.by);
        if let Some(comment) = &approval.comment {
            shown.extend([" (", comment.as_str(), ")"]);
        }
    }
    Some(shown)
}

/// The status, with the outcome of an apply.
pub(crate) fn status(review: &Review) -> String {
    match &review.outcome {
        Some(outcome) => format!("{} ({outcome})", review.status),
        None => review.status.clone(),
    }
}

/// The lines of a heading that come from the plan: where it makes its changes, and what a failure does.
pub(crate) fn plan_facts(planned: &FormaResult) -> String {
    let changes = planned.plan.changes.iter().filter(|change| !change.effect.shown_action.is_unchanged());
    let names = changes.flat_map(|change| change.details.target.iter().chain(&change.details.new_target));
    let targets = Vec::from_iter(names.map(String::as_str).collect::<BTreeSet<_>>());
    let failure = "deletes the objects that this apply created (--on-failure rollback)";
    fields(&[
        ("targets", (!targets.is_empty()).then(|| targets.join(", "))),
        ("failure", planned.plan.rolls_back.then(|| failure.to_owned())),
    ])
}

/// The facts about one review.
pub(crate) fn heading(review: &Review) -> String {
    let decision =
        review.decided_by.as_ref().zip(review.decided_at).map(|(person, at)| format!("{at} by {person}"));
    fields(&[
        ("review", Some(format!("{}  {}, {}", review.id, review.command, status(review)))),
        ("reason", review.reason.clone()),
        ("message", review.message.clone()),
        ("author", review.author.clone()),
        ("request", review.pull_request_url.clone()),
        ("note", (!review.notes.is_empty()).then(|| review.notes.join(" "))),
        (
            "apply",
            review
                .needs_source
                .then(|| format!("only from its updated source, with `apply --review {}`", review.id)),
        ),
        ("stacks", (!review.stacks.is_empty()).then(|| review.stacks.join(", "))),
        (
            "waiting",
            (!review.waiting.is_empty()).then(|| {
                format!("{}; submit another plan once this one is applied", review.waiting.join(", "))
            }),
        ),
        ("for", review.environment.as_ref().map(|name| format!("the environment {name}"))),
        ("submitted", Some(format!("{} by {}", review.submitted_at, review.submitted_by))),
        (
            "again",
            review
                .resubmitted_at
                .map(|at| format!("{at}, with an equal plan; the commit and message are from then")),
        ),
        ("source", review.source.clone()),
        ("commit", full_commit(review.commit.as_deref(), review.dirty)),
        ("link", review.commit_url.clone()),
        (
            "triggered",
            (!review.triggered_by.is_empty()).then(|| format!("by {}", review.triggered_by.join(", "))),
        ),
        ("approvals", approvals(review)),
        (if review.status == "rejected" { "rejected" } else { "approved" }, decision),
        ("comment", review.comment.clone()),
        ("operation", review.operation_id.clone()),
    ])
}
