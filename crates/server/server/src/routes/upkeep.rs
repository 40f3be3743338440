//! `/admin/{synchronize,check-ttl,reap}` and `/stacks/{stack}/reconcile`: run the server's background jobs on demand.

use super::formae::PROJECT;
use super::{Admitted, BodyReader, Id, RouteResult, detached, drift, json, ok};
use crate::endpoint::Endpoint;
use crate::routing::post;
use axum::extract::Request;
use axum::http::StatusCode;
use formwork_api as wire;
use formwork_control as control;
use formwork_control::Gate;
use formwork_core_model::ProjectId;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new(
            "/admin/synchronize",
            "synchronizeResources",
            "Refresh the state from the live objects",
            post(synchronize),
        )
        .permission("stacks:PlanStack")
        .may_take::<wire::Synchronize>()
        .returns::<wire::Synchronized>(200)
        .refuses(&[400, 401, 403])
        .patient(),
        Endpoint::new("/admin/check-ttl", "checkTtl", "End the stacks whose time is up", post(check_ttl))
            .permission("stacks:DestroyStack")
            .query([PROJECT])
            .returns_list::<wire::PolicyActed>()
            .refuses(&[400, 401, 403])
            .patient(),
        Endpoint::new(
            "/stacks/{stack}/reconcile",
            "reconcileStack",
            "Reconcile a stack that has an auto-reconcile policy",
            post(reconcile),
        )
        .permission("stacks:ApplyStack")
        .query([PROJECT])
        .returns::<wire::StackReconciled>(200)
        .returns::<wire::StackReconciled>(202)
        .refuses(&[400, 401, 403, 404, 409])
        .patient(),
        Endpoint::new(
            "/admin/reap",
            "reapTargets",
            "Give up the targets that were out of reach for too long",
            post(reap),
        )
        .permission("stacks:DestroyStack")
        .query([PROJECT])
        .returns::<wire::TargetsReaped>(200)
        .refuses(&[400, 401, 403, 409])
        .patient(),
    ]
}

/// Reads the live objects, refreshes the state from them, and reports the drift.
async fn synchronize(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::PlanForma, app.options.forma_body).or_empty();
    let body: wire::Synchronize = reader.read(&app, &principal, request).await?;
    let wanted = control::Synchronize { project_id: body.project_id.map(ProjectId::from), query: body.query };
    // Not detached: a sync that is cancelled leaves nothing half done.
    let seen = app.control.sync.synchronize(&principal, &wanted).await?;
    ok(&view(seen))
}

fn view(seen: control::Synchronized) -> wire::Synchronized {
    let of_stack = |(stack, found)| wire::StackResourceDrift { stack, drift: drift::resource(found) };
    wire::Synchronized {
        drifted: seen.changed + seen.gone > 0 || seen.has_failed_reads(),
        incomplete: seen.is_incomplete(),
        checked: seen.checked as u64,
        as_left: seen.as_left as u64,
        changed: seen.changed as u64,
        gone: seen.gone as u64,
        failed: seen.failed as u64,
        skipped: seen.skipped as u64,
        resources: seen.drifted.into_iter().map(of_stack).collect(),
        resources_not_listed: seen.not_listed as u64,
        unseen: seen.unseen.into_iter().map(unseen).collect(),
    }
}

/// Converts a group of objects that the sync skipped, with the reason.
fn unseen(unseen: control::SkippedObjects) -> wire::Unseen {
    let (what, name) = match unseen.place {
        control::SkipScope::Stack(name) => ("stack", name),
        control::SkipScope::Namespace(name) => ("namespace", name),
        control::SkipScope::Type(name) => ("type", name),
        // Objects without a target are reported by their namespace.
        control::SkipScope::Target(name, namespace) if name.is_empty() => ("namespace", namespace),
        control::SkipScope::Target(name, _) => ("target", name),
    };
    wire::Unseen { what: what.to_owned(), name, resources: unseen.resources as u64, reason: unseen.reason }
}

/// Starts the destroy of each stack whose time to live is up, and lists the command or the error for each.
async fn check_ttl(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let project = query.project();
    let acted =
        detached(async move { app.control.stack_policies.check_ttl(&principal, project.as_ref()).await })
            .await?;
    let view = |action: control::PolicyAction| {
        let (command_id, reason) = match action.outcome {
            Ok(operation) => (Some(operation.to_string()), None),
            Err(error) => (None, Some(error.message)),
        };
        wire::PolicyActed { stack: action.stack, command_id, reason }
    };
    ok(&acted.into_iter().map(view).collect::<Vec<_>>())
}

/// Reconciles a stack by its policy. The status is 202 if that starts an operation, and otherwise 200.
async fn reconcile(Admitted { app, principal, query }: Admitted, Id(stack): Id) -> RouteResult {
    let project = query.project();
    let begun =
        detached(
            async move { app.control.stack_policies.reconcile(&principal, project.as_ref(), &stack).await },
        )
        .await?;
    let status = if begun.is_some() { StatusCode::ACCEPTED } else { StatusCode::OK };
    json(status, &wire::StackReconciled { command_id: begun.map(|id| id.to_string()) })
}

/// Gives up the targets that have been unreachable for too long.
async fn reap(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let project = query.project();
    let reaping =
        detached(async move { app.control.reaper.reap(&principal, project.as_ref()).await }).await?;
    let view = |report: control::ReapReport| wire::TargetsReaped {
        targets: report.targets,
        command_id: Some(report.operation.to_string()),
    };
    ok(&reaping.map_or_default(view))
}
