//! Converts between the types of `formwork-control` and the API's request and response types (`wire`). Each function
//! only renames and omits fields. A row is a resource's record in the state.

use crate::failure::{ApiFailure, detail};
use formwork_api as wire;
use formwork_control as control;
use formwork_core_model::{
    Cause, Condition, Event, EventAction, EventStatus, Guard, Json, NativeId, OnFailure, Plan, PlanHash, Row,
    Step, Timestamp,
};
use formwork_engine_core::{Waiting, WaitsFor};
use formwork_platform::TraceContentMode;
use std::sync::Arc;

/// The file name that messages give a template that was sent as text.
const TEMPLATE_NAME: &str = "template";

/// Converts a body's template. One that is sent as text stays text, so that diagnostics have line numbers.
pub(crate) fn template(value: Json) -> control::TemplateInput {
    match value {
        Json::String(text) => control::TemplateInput::Text { name: TEMPLATE_NAME.to_owned(), text },
        value => control::TemplateInput::Json(value),
    }
}

/// Parses a request's optional `plan_hash`.
pub(crate) fn plan_hash(text: Option<String>) -> Result<Option<PlanHash>, ApiFailure> {
    let malformed = |_| ApiFailure::validation("`plan_hash` must be 64 hexadecimal digits");
    text.map(|text| text.parse().map_err(malformed)).transpose()
}

fn on_failure(asked: Option<wire::OnFailure>) -> OnFailure {
    match asked.unwrap_or_default() {
        wire::OnFailure::Rollback => OnFailure::RollBack,
        wire::OnFailure::Keep => OnFailure::Continue,
    }
}

/// Converts the body of a validation to the request of its use case.
pub(crate) fn validate(body: wire::ValidateFormation) -> control::ValidateFormation {
    control::ValidateFormation {
        template: template(body.template),
        parameters: body.parameters.map(control::Parameters),
    }
}

/// Converts the body of a plan to the request of its use case.
pub(crate) fn plan(body: wire::PlanFormation, options: control::RequestOptions) -> control::PlanFormation {
    control::PlanFormation {
        project_id: body.project_id.map(Into::into),
        formation_id: body.formation_id.map(Into::into),
        template: body.template.map(template),
        revision: body.revision,
        parameters: body.parameters.map(control::Parameters),
        observe: body.observe.unwrap_or_default(),
        on_failure: on_failure(body.on_failure),
        options,
    }
}

/// Converts the body that creates a formation to the request of its use case.
pub(crate) fn create(
    body: wire::CreateFormation,
    options: control::RequestOptions,
) -> Result<control::CreateFormation, ApiFailure> {
    Ok(control::CreateFormation {
        project_id: body.project_id.map(Into::into),
        name: body.name,
        template: template(body.template),
        metadata: body.metadata,
        parameters: body.parameters.map(control::Parameters),
        on_failure: on_failure(body.on_failure),
        options: control::RequestOptions { plan_hash: plan_hash(body.plan_hash)?, ..options },
    })
}

/// Converts the body that updates a formation to the request of its use case.
pub(crate) fn update(
    body: wire::UpdateFormation,
    options: control::RequestOptions,
) -> Result<control::UpdateFormation, ApiFailure> {
    Ok(control::UpdateFormation {
        template: body.template.map(template),
        revision: body.revision,
        metadata: body.metadata,
        parameters: body.parameters.map(control::Parameters),
        on_failure: on_failure(body.on_failure),
        options: control::RequestOptions {
            plan_hash: plan_hash(body.plan_hash)?,
            decisions: decisions(body.unknown_outcomes.unwrap_or_default()),
            ..options
        },
    })
}

/// The user's decisions on unknown outcomes, by logical id: the object to adopt, if any.
pub(crate) fn decisions(named: impl IntoIterator<Item = (String, Option<String>)>) -> control::Decisions {
    named.into_iter().map(|(label, adopt)| (label, adopt.map(NativeId::new))).collect()
}

pub(crate) fn validation(found: &control::Validation) -> wire::Validation {
    wire::Validation {
        valid: found.valid,
        errors: found.found.errors().map(detail).collect(),
        warnings: found.found.warnings().map(detail).collect(),
        left_out: u64::try_from(found.found.left_out()).ok().filter(|count| *count > 0),
    }
}

/// Converts the status of a command, with that of each resource if it was loaded.
pub(crate) fn command(
    view: &control::CommandView,
    provenance: Option<wire::Provenance>,
) -> wire::CommandStatus {
    let record = &view.record;
    wire::CommandStatus {
        command_id: record.id.to_string(),
        command: view.command().to_owned(),
        source: view.source().to_owned(),
        subject: record.actor.to_string(),
        state: view.state.as_str().to_owned(),
        start_ts: record.started_at.into(),
        end_ts: record.finished_at.map(Into::into),
        stacks: view.stacks.keys().cloned().collect(),
        error: record.failure.clone().map(Into::into),
        resource_updates: view
            .updates
            .as_ref()
            .map(|updates| updates.iter().filter(|update| update.is_listed).map(command_update).collect()),
        name: Some(view.name.to_owned()),
        stack_states: view
            .stacks
            .iter()
            .map(|(stack, state)| (stack.clone(), state.as_str().to_owned()))
            .collect(),
        resource_counts: view.resource_counts(),
        state_edit: view.state_edit.map(str::to_owned),
        provenance,
    }
}

fn command_update(update: &control::ResourceUpdate) -> wire::CommandUpdate {
    let took = update.started_at.zip(update.changed_at).map(|(began, changed)| changed.since(began));
    wire::CommandUpdate {
        stack_name: update.stack.clone(),
        resource_type: update.type_name.clone(),
        resource_label: update.label.clone(),
        address: update.address.clone(),
        operation: update.operation.to_owned(),
        state: update.state.as_str().to_owned(),
        native_id: update.native_id.as_ref().map(ToString::to_string),
        error_message: update.error.clone(),
        state_message: update.message.clone(),
        current_attempt: update.attempt,
        started_at: update.started_at.map(Into::into),
        duration: took,
    }
}

pub(crate) fn cause(cause: &Cause) -> Vec<wire::CauseLink> {
    let link = |link: &formwork_core_model::CauseLink| wire::CauseLink {
        text: link.text.clone(),
        place: link.place.as_ref().map(Into::into),
        kind: None,
    };
    cause.0.iter().map(link).collect()
}

pub(crate) fn formation(view: control::FormationView) -> wire::Formation {
    wire::Formation {
        id: view.id.to_string(),
        project_id: view.project_id.to_string(),
        name: view.name,
        template: Arc::unwrap_or_clone(view.template),
        outputs: view.outputs,
        status: formation_status(view.status),
        metadata: view.metadata,
        resolved_metadata: view.resolved_metadata,
        resolved_parameters: view.resolved_parameters,
        error: view.error.map(Into::into),
        resources: view.resources.map(|rows| rows.iter().map(resource).collect()),
        operation_id: view.operation.map(|id| id.to_string()),
        created_at: view.created_at.into(),
        updated_at: view.updated_at.into(),
    }
}

fn formation_status(status: control::FormationStatus) -> wire::FormationStatus {
    match status {
        control::FormationStatus::Creating => wire::FormationStatus::Creating,
        control::FormationStatus::Active => wire::FormationStatus::Active,
        control::FormationStatus::Updating => wire::FormationStatus::Updating,
        control::FormationStatus::Failed => wire::FormationStatus::Failed,
        control::FormationStatus::Deleting => wire::FormationStatus::Deleting,
        control::FormationStatus::Deleted => wire::FormationStatus::Deleted,
        control::FormationStatus::DeleteFailed => wire::FormationStatus::DeleteFailed,
    }
}

fn resource(row: &Row) -> wire::FormationResource {
    wire::FormationResource {
        id: row.id.to_string(),
        logical_id: row.label.to_string(),
        resource_type: row.type_name.to_string(),
        physical_resource_id: row.current.as_ref().map(|object| object.native_id.to_string()),
        status: row.status.into(),
        metadata: row.declared_metadata().annotations().cloned(),
    }
}

pub(crate) fn formation_operation(view: &control::OperationView) -> wire::FormationOperation {
    let record = &view.record;
    wire::FormationOperation {
        id: record.id.to_string(),
        operation_type: record.kind,
        status: record.status,
        plan: view.plan.as_ref().map(|plan| operation_plan(plan, record.plan_hash)),
        events: Some(view.events.iter().filter_map(formation_event).collect()),
        error: record.failure.clone().map(Into::into),
        created_at: record.started_at.into(),
        updated_at: record.updated_at.into(),
    }
}

pub(crate) fn operation(view: &control::OperationView) -> wire::Operation {
    wire::Operation {
        operation: formation_operation(view),
        formation_id: view.formation.to_string(),
        project_id: view.record.project.to_string(),
        actor: view.record.actor.to_string(),
        finished_at: view.record.finished_at.map(Into::into),
    }
}

pub(crate) fn operation_plan(plan: &Plan, hash: PlanHash) -> wire::OperationPlan {
    wire::OperationPlan { hash: hash.to_string(), steps: plan.steps.iter().map(planned_step).collect() }
}

fn planned_step(step: &Step) -> wire::PlannedStep {
    wire::PlannedStep {
        id: step.id.0,
        logical_id: step.label.to_string(),
        resource_type: step.type_name.to_string(),
        action: step.action.name().to_owned(),
        physical_resource_id: match &step.guard {
            Guard::Unchanged { native_id, .. } => Some(native_id.to_string()),
            Guard::None | Guard::Absent { .. } => None,
        },
        conditional: step.when != Condition::Always,
        after_steps: step.after_steps.iter().map(|id| id.0).collect(),
        cause: cause(&step.cause),
        place: step.place.as_ref().map(Into::into),
    }
}

/// An event as a formation's history lists it: an action on a resource, and whether it succeeded.
fn formation_event(event: &Event) -> Option<wire::FormationEvent> {
    let subject = event.subject.as_ref()?;
    // A rollback that had to leave an object is listed as succeeded, with a note that says why.
    let kept = event.action == EventAction::RollbackSkipped;
    let status = if kept { EventStatus::Succeeded } else { event.status };
    matches!(status, EventStatus::Succeeded | EventStatus::Failed).then(|| wire::FormationEvent {
        timestamp: event.at.into(),
        logical_id: subject.label.to_string(),
        resource_type: subject.type_name.to_string(),
        action: event.action,
        status,
        physical_resource_id: event.native_id.as_ref().map(ToString::to_string),
        error: event.failure.as_ref().map(|failure| failure.message.clone()),
        note: if kept || event.action == EventAction::Decide { event.note.clone() } else { None },
    })
}

pub(crate) fn operation_event(event: Event) -> wire::OperationEvent {
    let subject = event.subject;
    wire::OperationEvent {
        sequence: event.sequence,
        timestamp: event.at.into(),
        operation_id: event.operation.to_string(),
        formation_id: event.stack.to_string(),
        logical_id: subject.as_ref().map(|subject| subject.label.to_string()),
        resource_type: subject.as_ref().map(|subject| subject.type_name.to_string()),
        action: event.action,
        status: event.status,
        physical_resource_id: event.native_id.map(|id| id.to_string()),
        error: event.failure.map(Into::into),
        attempt: event.attempt,
        note: event.note,
    }
}

/// Converts a step that is waiting, with what it waits for and until when.
pub(crate) fn waiting(waiting: &Waiting) -> wire::WaitingFor {
    let (on, until): (&str, Option<Timestamp>) = match waiting.on {
        WaitsFor::Permit => ("permit", None),
        WaitsFor::Read => ("read", None),
        WaitsFor::Answer(until) => ("answer", Some(until)),
        WaitsFor::Provider(until) => ("provider", Some(until)),
        WaitsFor::Retry(until) => ("retry", Some(until)),
        WaitsFor::Resolution(until) => ("resolution", Some(until)),
    };
    wire::WaitingFor {
        logical_id: waiting.label.to_string(),
        resource_type: waiting.type_name.to_string(),
        action: waiting.action.name().to_owned(),
        undo: waiting.undo,
        attempt: waiting.attempt,
        since: waiting.since.into(),
        on: on.to_owned(),
        until: until.map(Into::into),
    }
}

pub(crate) fn project(project: control::Project) -> wire::Project {
    let settings = project.settings;
    wire::Project {
        id: project.id.to_string(),
        name: project.name,
        guardrail_ids: settings.guardrail_ids,
        max_concurrent_runs: settings.max_concurrent_runs,
        default_model_route_id: settings.default_model_route_id,
        audit_reads_enabled: settings.audit_reads_enabled,
        trace_content_retention_days: settings.trace_content_retention_days,
        trace_content_mode: match settings.trace_content_mode {
            TraceContentMode::Full => wire::TraceContentMode::Full,
            TraceContentMode::None => wire::TraceContentMode::None,
        },
        created_at: project.created_at.into(),
        updated_at: project.updated_at.into(),
    }
}

pub(crate) fn login(login: control::Login) -> wire::Login {
    wire::Login {
        id: login.user.id.to_string(),
        username: login.user.username,
        role: role(login.user.role),
        token: login.token.into_exposed(),
    }
}

pub(crate) fn role(role: control::Role) -> wire::UserRole {
    match role {
        control::Role::Admin => wire::UserRole::Admin,
        control::Role::User => wire::UserRole::User,
    }
}

/// Converts a role from a request.
pub(crate) fn role_of(role: wire::UserRole) -> control::Role {
    match role {
        wire::UserRole::Admin => control::Role::Admin,
        wire::UserRole::User => control::Role::User,
    }
}

pub(crate) fn audit_entry(entry: control::AuditRecord) -> wire::AuditEntry {
    wire::AuditEntry {
        at: entry.at.into(),
        actor: entry.actor,
        project_id: entry.project.map(|id| id.to_string()),
        action: entry.action,
        subject: entry.subject,
        allowed: entry.allowed,
        detail: entry.detail,
    }
}
