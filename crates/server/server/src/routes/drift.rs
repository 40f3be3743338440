//! `/drift`, `/formations/{formation_id}/drift` and `/stacks/{stack}/drift`: report the objects that were changed
//! outside Formwork.

use super::formae::{PROJECT, forma};
use super::{Admitted, BodyReader, Id, RouteResult, ok};
use crate::endpoint::Endpoint;
use crate::routing::{get, post};
use axum::extract::Request;
use formwork_api as wire;
use formwork_control as control;
use formwork_core_model::ProjectId;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/formations/{formation_id}/drift", "getFormationDrift", "Show drift", get(show))
            .tag("formations")
            .permission("formations:PlanFormation")
            .returns::<wire::FormationDrift>(200)
            .refuses(&[401, 403, 404, 409])
            // Objects are looked at while the caller waits.
            .patient(),
        of_stack("/stacks/{stack}/drift", "getStackDrift", "Show the drift of a stack"),
        Endpoint::new(
            "/stacks/{stack}/drift",
            "getDeclaredStackDrift",
            "Show the drift of a stack, whose root modules are read with a forma's code",
            post(show_declared),
        )
        .permission("stacks:PlanStack")
        .takes::<wire::CheckDrift>()
        .returns::<wire::StackDrift>(200)
        .refuses(&[400, 401, 403, 404, 409, 413])
        .patient(),
        // The same response is served under two paths.
        of_stack(
            "/stacks/{stack}/changes-since-last-reconcile",
            "getStackChanges",
            "Show a stack's drift, by its other name",
        ),
        Endpoint::new("/drift", "getProjectDrift", "Show the drift of a project", get(show_project))
            .permission("stacks:PlanStack")
            .query([PROJECT])
            .returns::<wire::ProjectDrift>(200)
            .refuses(&[400, 401, 403, 404])
            .patient(),
    ]
}

/// A route that reports one stack's drift.
fn of_stack(path: &'static str, id: &'static str, summary: &'static str) -> Endpoint {
    Endpoint::new(path, id, summary, get(show_stack))
        .permission("stacks:PlanStack")
        .query([PROJECT])
        .returns::<wire::StackDrift>(200)
        .refuses(&[400, 401, 403, 404, 409])
        .patient()
}

/// Reports a formation's drift.
async fn show(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    let drift = app.control.drift_reports.formation(&principal, &id.into()).await?;
    ok(&view(drift))
}

async fn show_stack(Admitted { app, principal, query }: Admitted, Id(stack): Id) -> RouteResult {
    let drift = app.control.drift_reports.stack(&principal, query.project().as_ref(), &stack).await?;
    ok(&stack_view(drift))
}

async fn show_declared(
    Admitted { app, principal, .. }: Admitted,
    Id(stack): Id,
    request: Request,
) -> RouteResult {
    let reader = BodyReader::in_project(control::Gate::PlanForma, app.options.forma_body);
    let body: wire::CheckDrift = reader.read(&app, &principal, request).await?;
    let named = body.project_id.map(ProjectId::from);
    let project = app.control.projects.named(&principal, named.as_ref())?;
    let forma = body.forma.map(|source| forma(source, None, &project)).transpose()?;
    let drift = app
        .control
        .drift_reports
        .declared_stack(&principal, named.as_ref(), &stack, forma.as_deref())
        .await?;
    ok(&stack_view(drift))
}

async fn show_project(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let drift = app.control.drift_reports.project(&principal, query.project().as_ref()).await?;
    let is_unread = drift.stacks.iter().any(control::StackDrift::is_incomplete);
    let is_incomplete = is_unread || !drift.busy.is_empty();
    // A stack that could not be read completely counts as drifted. A busy one only makes the report incomplete.
    let drifted = is_unread || drift.stacks.iter().any(control::StackDrift::has_drifted);
    let stacks = drift.stacks.into_iter().map(stack_view).collect();
    ok(&wire::ProjectDrift { drifted, stacks, busy: drift.busy, incomplete: is_incomplete })
}

fn stack_view(drift: control::StackDrift) -> wire::StackDrift {
    let with_patch = |found| wire::ResourceDrift { patch: patch_origin(&found), ..resource(found) };
    wire::StackDrift {
        drifted: drift.is_incomplete() || drift.has_drifted(),
        incomplete: drift.is_incomplete(),
        stack: drift.stack,
        formation_id: drift.formation.map(|id| id.to_string()),
        checked: drift.checked as u64,
        resources: drift.resources.into_iter().map(with_patch).collect(),
        computed: drift.computed.into_iter().map(resource).collect(),
        behind: drift.behind.iter().map(control::ChangedUpstream::shown).collect(),
        unapplied: drift.is_unapplied,
        source_file: drift.source_file,
    }
}

fn patch_origin(drift: &control::ResourceDrift) -> Option<wire::PatchOrigin> {
    let found = drift.patch.as_ref()?;
    let applied = found.applied.iter().map(|patch| wire::AppliedPatch {
        operation_id: patch.operation.to_string(),
        author: patch.author.clone(),
        at: patch.at.into(),
    });
    Some(wire::PatchOrigin {
        created: found.is_created,
        properties: found.properties.iter().map(ToString::to_string).collect(),
        applied: applied.collect(),
    })
}

fn view(drift: control::StackDrift) -> wire::FormationDrift {
    wire::FormationDrift {
        formation_id: drift.formation.as_ref().map_or_default(ToString::to_string),
        drifted: drift.is_incomplete() || drift.has_drifted(),
        incomplete: drift.is_incomplete(),
        checked: drift.checked as u64,
        resources: drift.resources.into_iter().map(resource).collect(),
        computed: drift.computed.into_iter().map(resource).collect(),
    }
}

/// Converts one resource's drift to its form in a response.
pub(super) fn resource(resource: control::ResourceDrift) -> wire::ResourceDrift {
    let (status, changes, reason) = match resource.found {
        control::DriftFound::Changed(changes) => (wire::DriftStatus::Changed, changes, None),
        control::DriftFound::Gone => (wire::DriftStatus::Gone, Vec::new(), None),
        control::DriftFound::Unreadable(reason) => (wire::DriftStatus::Unreadable, Vec::new(), Some(reason)),
    };
    wire::ResourceDrift {
        logical_id: resource.logical_id,
        resource_type: resource.resource_type.to_string(),
        physical_resource_id: resource.physical_resource_id.to_string(),
        status,
        changes: changes.into_iter().map(change).collect(),
        reason,
        changed_after: resource.changed_after.map(Into::into),
        first_seen_at: resource.first_seen.map(Into::into),
        place: resource.place.as_ref().map(Into::into),
        patch: None,
    }
}

fn change(change: control::DriftChange) -> wire::DriftChange {
    wire::DriftChange { path: change.path.pointer(), was: change.was, is: change.is }
}
