//! `/reviews` and `/approval-requirements`: plans that wait for approval, and the stacks that require it.

use super::formae::{self, PROJECT};
use super::{Admitted, BodyReader, Id, RouteResult, detached, history, large_answer, ok, page, state};
use crate::app::App;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::request_options::{
    FORCE, ON_FAILURE, REFRESH, REFRESH_RESOURCES, SOURCE_ENVIRONMENT, SOURCE_MOVED, SOURCE_PROJECT,
    TAKE_OVER, UNKNOWN_OUTCOMES,
};
use crate::routing::{get, post};
use crate::{request_options, views};
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode};
use formwork_api as wire;
use formwork_control as control;
use formwork_control::{Coverage, Principal, Proposal, Requirement};
use formwork_core_model::ProjectId;

const STATUS: Parameter = Parameter::string(
    "status",
    "Only those that are `pending`, `approved`, `rejected`, `applied` or `outdated`.",
);

const STACK: Parameter = Parameter::string("stack", "Only those that affect this stack or formation.");

const GUARDIAN: Parameter = Parameter::string(
    "stack",
    "Only this stack's, with the stacks that it restricts. That needs `stacks:ApprovePlan`.",
);

const SOURCE: Parameter = Parameter::string("source", "Only those of this source, which may be empty.");

const SIMULATE: Parameter = Parameter::boolean(
    "simulate",
    "Whether to start nothing, and only answer with 200 or with the error that the run would have.",
);

const COMPARE: Parameter = Parameter::boolean(
    "compare",
    "Whether to plan the body's `command` or `template` first, and apply the review only if that plan has the same \
          changes. Always send it with a body: a server that would ignore the body rejects this parameter.",
);

const APPROVE: &str = "stacks:ApprovePlan";

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let decision = |verb: &str, summary: &str, handler| {
        Endpoint::new(format!("/reviews/{{review_id}}/{verb}"), format!("{verb}Review"), summary, handler)
            .permission(APPROVE)
            .may_take::<wire::DecideReview>()
            .returns::<wire::Review>(200)
            .refuses(&[400, 401, 403, 404, 409, 413])
    };
    let requirements = "/approval-requirements";
    vec![
        Endpoint::new("/reviews", "submitReview", "Plan a change and keep it for approval", post(submit))
            .permission("stacks:PlanStack")
            .query([UNKNOWN_OUTCOMES, SOURCE_ENVIRONMENT, SOURCE_PROJECT, SOURCE_MOVED, TAKE_OVER])
            .query([REFRESH, REFRESH_RESOURCES, ON_FAILURE, FORCE])
            .takes::<wire::SubmitReview>()
            .returns::<wire::Review>(201)
            .returns::<wire::SupersededReviews>(200)
            .refuses(&[400, 401, 403, 404, 409, 413, 429])
            .patient(),
        Endpoint::new("/reviews", "listReviews", "List reviews, newest first", get(list))
            .query([PROJECT, STATUS, STACK, SOURCE])
            .returns_page::<wire::Review>()
            .refuses(&[400, 401, 403]),
        Endpoint::new("/reviews/{review_id}", "getReview", "Get a review with its plan", get(show))
            .returns::<wire::Review>(200)
            .refuses(&[401, 404]),
        decision("approve", "Approve a review", post(approve)),
        decision("reject", "Reject or withdraw a review", post(reject)),
        Endpoint::new(
            "/reviews/{review_id}/apply",
            "applyReview",
            "Start the plan of an approved review",
            post(apply),
        )
        .permission("stacks:ApplyStack")
        .query([UNKNOWN_OUTCOMES, SIMULATE, COMPARE, SOURCE_ENVIRONMENT, SOURCE_PROJECT, SOURCE_MOVED])
        .query([TAKE_OVER, REFRESH, REFRESH_RESOURCES, ON_FAILURE, FORCE])
        .may_take::<wire::SubmitReview>()
        .returns::<wire::Review>(200)
        .returns::<wire::Review>(202)
        .refuses(&[400, 401, 403, 404, 409, 413])
        .patient(),
        Endpoint::new(
            requirements,
            "listApprovalRequirements",
            "List the stacks that require approval",
            get(required),
        )
        .query([PROJECT, GUARDIAN])
        .returns_list::<wire::ApprovalRequirement>()
        .refuses(&[400, 401, 403]),
        Endpoint::new(requirements, "requireApproval", "Make a stack require approval", post(require))
            .permission(APPROVE)
            .takes::<wire::ApprovalRequirement>()
            .answers_nothing()
            .refuses(&[400, 401, 403, 404, 409, 413]),
    ]
}

/// Plans a change and stores it as a review. With `unchanged` it only outdates the open reviews of the same source.
async fn submit(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let mut body: wire::SubmitReview =
        BodyReader::open(app.options.forma_body).read(&app, &principal, request).await?;
    let plan_hash = views::plan_hash(body.plan_hash.take())?;
    let source = body.source.take().unwrap_or_default();
    let is_unchanged = body.unchanged;
    let proposal = proposal(&app, &principal, body, &query)?;
    let submission = control::Submission {
        proposal,
        plan_hash,
        environment: request_options::of_query(&query)?.environment,
        source,
    };
    let control = app.control.clone();
    if is_unchanged {
        let supersedes =
            detached(async move { control.reviews.submit_unchanged(&principal, submission).await }).await?;
        return ok(&wire::SupersededReviews { supersedes });
    }
    let review =
        detached(async move { control.reviews.submit(&principal, submission, formae::shown).await }).await?;
    answer(&app, StatusCode::CREATED, review)
}

/// The change that a submission proposes. The body must name exactly one.
fn proposal(
    app: &App,
    principal: &Principal,
    body: wire::SubmitReview,
    query: &Query,
) -> Result<Proposal, ApiFailure> {
    let options = request_options::of_query(query)?;
    request_options::check_restorable(&options, body.command.as_ref())?;
    let is_apply =
        body.command.as_ref().is_some_and(|command| command.command == wire::FormaCommandKind::Apply);
    if !is_apply && !options.decisions.is_empty() {
        return Err(ApiFailure::validation(
            "Only the review of a forma's apply can import objects with `unknown_outcomes`",
        ));
    }
    let command = |command: wire::FormaCommand| {
        let command = wire::FormaCommand { plan_hash: None, ..command };
        let options = request_options::of_forma(query, command.forma.as_ref())?;
        match command.command {
            wire::FormaCommandKind::Apply if command.forma.is_none() || command.plan.is_some() => {
                Err(ApiFailure::validation("To submit an apply, `command` must have `forma` and no `plan`"))
            }
            wire::FormaCommandKind::Apply => {
                formae::apply_request(app, principal, command, options).map(Proposal::Apply)
            }
            wire::FormaCommandKind::Destroy => {
                formae::destroy_request(app, principal, command, options).map(Proposal::Destroy)
            }
        }
    };
    // One entry for each kind of change that a body can propose.
    let changes = [
        body.command.map(command),
        body.state_move.map(|state_move| state::move_request(state_move, query).map(Proposal::Move)),
        body.state_remove.map(|removal| state::remove_request(removal, query).map(Proposal::Forget)),
        body.rollback.map(|earlier| history::rollback(earlier, query).map(Proposal::RollBack)),
        body.rotation.map(|rotation| history::rotation(rotation, query).map(Proposal::Rotate)),
        body.template.map(|template| {
            Ok(Proposal::Deploy { plan: views::plan(template, options.clone()), name: body.name })
        }),
        body.delete_formation.map(|id| Ok(Proposal::DeleteFormation { id: id.into(), options })),
        body.lift.map(|lift| {
            // A lift removes a stack's requirement of approval, or with these settings only relaxes it.
            let relaxed = requirement_of(&lift)?;
            let remaining = (relaxed != Requirement::default()).then_some(relaxed);
            Ok(Proposal::Lift {
                project_id: lift.project_id.map(ProjectId::from),
                stack: lift.stack,
                remaining,
            })
        }),
    ];
    let mut given = changes.into_iter().flatten();
    let first = given.next();
    let only = if given.next().is_none() { first } else { None };
    only.ok_or_else(|| {
        ApiFailure::validation(
            "A review needs exactly one of `command`, `state_move`, `state_remove`, `rollback`, `rotation`, \
             `template`, `delete_formation` and `lift`",
        )
    })?
}

async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let status = query.text(STATUS.name).map(|text| serde_json::from_value(text.into())).transpose();
    let status = status.map_err(|_| {
        ApiFailure::validation("`status` must be `pending`, `approved`, `rejected`, `applied` or `outdated`")
    })?;
    let project = query.project();
    let slice = query.slice()?;
    let filter = control::ReviewFilter {
        status,
        stack: query.text(STACK.name),
        source: query.text_or_empty(SOURCE.name),
    };
    let found =
        app.control.reviews.list(&principal, project.as_ref(), filter, slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, |review| view(&app, review))
}

async fn show(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    answer(&app, StatusCode::OK, app.control.reviews.get(&principal, &id).await?)
}

async fn approve(Admitted { app, principal, .. }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let body: wire::DecideReview =
        BodyReader::open(app.options.body).or_empty().read(&app, &principal, request).await?;
    let hash = views::plan_hash(body.plan_hash)?;
    answer(&app, StatusCode::OK, app.control.reviews.approve(&principal, &id, body.comment, hash).await?)
}

async fn reject(Admitted { app, principal, .. }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let body: wire::DecideReview =
        BodyReader::open(app.options.body).or_empty().read(&app, &principal, request).await?;
    answer(&app, StatusCode::OK, app.control.reviews.reject(&principal, &id, body.comment).await?)
}

/// Starts the plan of an approved review. If the body has a source, its plan must have the same changes.
async fn apply(Admitted { app, principal, query }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let has_chosen_project = Query::default_project(request.uri())?.is_some();
    let body: wire::SubmitReview =
        BodyReader::open(app.options.forma_body).or_empty().read(&app, &principal, request).await?;
    let compares = query.flag(COMPARE.name, false)? || body.command.is_some() || body.template.is_some();
    let mut source = if compares { Some(proposal(&app, &principal, body, &query)?) } else { None };
    // A source that names no project takes the query's `default_project`. Without that, the review's project is used.
    let named = match &mut source {
        Some(Proposal::Apply(apply)) => Some(&mut apply.project_id),
        Some(Proposal::Deploy { plan, .. }) => Some(&mut plan.project_id),
        _ => None,
    };
    if let Some(named) = named
        && named.is_none()
        && has_chosen_project
    {
        named.clone_from(&principal.default_project);
    }
    let dry_run = query.flag(SIMULATE.name, false)?;
    let options = control::RequestOptions { dry_run, ..request_options::of_query(&query)? };
    let control = app.control.clone();
    let review = detached(async move {
        if !dry_run && control.operations.resume_review(&principal, &id).await? {
            return control.reviews.get(&principal, &id).await;
        }
        match source {
            Some(source) => control.reviews.apply_if_same(&principal, &id, source, &options).await,
            None => control.reviews.apply(&principal, &id, &options).await,
        }
    })
    .await?;
    answer(&app, if dry_run { StatusCode::OK } else { StatusCode::ACCEPTED }, review)
}

/// Lists the stacks that require approval.
async fn required(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let project = query.project();
    let view = |(stack, requirement): (String, Requirement)| wire::ApprovalRequirement {
        stack,
        allow_self: requirement.allow_self,
        allow_own_updates: Some(requirement.allows_own_updates()),
        approvers: Some(requirement.approvers()),
        covers: Some(requirement.covers.unwrap_or(Coverage::Place).as_str().to_owned()),
        ..Default::default()
    };
    let found = app.control.reviews.requirements(&principal, project.as_ref()).await?;
    let mut views: Vec<wire::ApprovalRequirement> = found.into_iter().map(view).collect();
    if let Some(stack) = query.text(GUARDIAN.name) {
        views.retain(|view| view.stack == stack);
        if let Some(view) = views.first_mut() {
            let (known, hidden) =
                app.control.reviews.restricted_by(&principal, project.as_ref(), &view.stack).await?;
            view.restricts = Some(known);
            view.restricts_hidden = Some(hidden);
        }
    }
    ok(&views)
}

fn requirement_of(body: &wire::ApprovalRequirement) -> Result<Requirement, ApiFailure> {
    let covers = body.covers.as_deref().map(Coverage::parse).transpose()?;
    let allow_own_updates = body.allow_own_updates;
    Ok(Requirement { allow_self: body.allow_self, approvers: body.approvers, covers, allow_own_updates })
}

/// Makes a stack require approval. A warning from the use case is sent in a header.
async fn require(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let body: wire::ApprovalRequirement =
        BodyReader::open(app.options.body).read(&app, &principal, request).await?;
    let requirement = requirement_of(&body)?;
    let project = body.project_id.map(ProjectId::from);
    let warning = app.control.reviews.require(&principal, project.as_ref(), &body.stack, requirement).await?;
    let mut response = axum::response::IntoResponse::into_response(StatusCode::NO_CONTENT);
    if let Some(value) = warning.and_then(|warning| HeaderValue::try_from(in_ascii(&warning)).ok()) {
        response.headers_mut().insert(wire::WARNING, value);
    }
    Ok(response)
}

/// A text with escapes for the characters that a header cannot have.
fn in_ascii(text: &str) -> String {
    let mut ascii = String::new();
    for character in text.chars() {
        if character == ' ' || character.is_ascii_graphic() {
            ascii.push(character);
        } else {
            ascii.extend(character.escape_unicode());
        }
    }
    ascii
}

/// The response that shows a review with its plan.
fn answer(app: &App, status: StatusCode, mut review: control::Review) -> RouteResult {
    // The plan may be large, and converting would copy it.
    let mut plan = review.plan.take().unwrap_or_default();
    // A review keeps its plan as it was sent at submission, perhaps by an earlier release.
    if let Some(stored) = plan.get_mut("plan") {
        wire::stored_plans::complete(stored);
    }
    let mut answer = serde_json::json!(view(app, review));
    answer["answer"] = plan;
    large_answer::respond(status, answer)
}

fn approval_view(approval: control::Decision) -> wire::ReviewApproval {
    wire::ReviewApproval { by: approval.by.name, at: approval.at.into(), comment: approval.comment }
}

fn view(app: &App, review: control::Review) -> wire::Review {
    let mut view = wire::Review::default();
    let site = app.options.sign_on.as_ref().map(|party| party.public_url());
    view.url = site.map(|site| format!("{}{}/ui/reviews/{}", site.origin(), site.prefix(), review.id));
    view.id = review.id;
    view.project_id = review.project.to_string();
    review.status.as_str().clone_into(&mut view.status);
    view.reason = review.reason;
    view.command = review.command;
    view.plan_hash = review.plan_hash.to_string();
    view.stacks = review.stacks;
    view.changes = history::counts(review.changes);
    view.environment = review.environment;
    view.source = (!review.source.is_empty()).then_some(review.source);
    view.resubmitted_at = review.resubmitted_at.map(Into::into);
    view.supersedes = review.supersedes;
    view.outcome = review.outcome.map(|outcome| outcome.as_str().to_owned());
    view.commit_url = review.report.commit_url;
    if let Some(pull_request) = review.report.pull_request {
        view.is_for_merge = pull_request.commit.is_some();
        view.pull_request_url = Some(pull_request.url);
        view.author = pull_request.author;
    }
    view.needs_source = review.needs_source;
    view.notes = review.notes;
    view.waiting = review.waiting;
    view.submitted_by = review.submitter.name;
    view.submitted_at = review.submitted_at.into();
    view.commit = review.report.commit;
    view.dirty = review.report.dirty;
    view.message = review.report.message;
    view.triggered_by = review.triggered_by;
    view.approvals = review.approvals.into_iter().map(approval_view).collect();
    view.approvals_required = Some(review.approvals_required);
    if let Some(decision) = review.decision {
        view.decided_by = Some(decision.by.name);
        view.decided_at = Some(decision.at.into());
        view.comment = decision.comment;
    }
    view.operation_id = review.operation.map(|id| id.to_string());
    view.cannot_approve = review.cannot_approve;
    view
}
