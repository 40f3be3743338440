//! `/lookups`: reads a data source or a stack's outputs for a forma that is being evaluated.

use super::{Admitted, BodyReader, RouteResult, detached, ok};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::plan_views::lookup_view;
use crate::routing::post;
use axum::extract::Request;
use formwork_api as wire;
use formwork_control::{Gate, LookUp};
use formwork_core_model::{ProjectId, Secret};
use formwork_forma_model::{Lookup, LookupKind, StateQuestion};

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/lookups", "lookUp", "Read a data source or outputs", post(look_up))
            .permission("stacks:PlanStack")
            .takes::<wire::LookupRequest>()
            .returns::<wire::LookupAnswer>(200)
            .refuses(&[400, 401, 403, 404, 413])
            .patient(),
    ]
}

/// Reads the value. With `recorded` it returns the values that the lookup had when stacks were last applied.
async fn look_up(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::PlanForma, Lookup::MAX_BYTES);
    let body: wire::LookupRequest = reader.read(&app, &principal, request).await?;
    if body.kind == StateQuestion::KIND {
        let question: StateQuestion = serde_json::from_value(body.arguments.unwrap_or_default())
            .map_err(|_| ApiFailure::validation("`arguments` must describe a Terraform state"))?;
        let project = body.project_id.map(ProjectId::from);
        let lookups = &app.control.lookups;
        let roots = lookups.imported_roots(&principal, project.as_ref(), &question, body.recorded).await?;
        let roots = roots.iter().map(|root| serde_json::json!(root)).collect();
        return ok(&wire::LookupAnswer { roots, ..Default::default() });
    }
    let kind = LookupKind::parse(&body.kind)
        .ok_or_else(|| ApiFailure::validation("`kind` must be one of `data`, `stack`, `formation`"))?;
    let recorded = body.recorded;
    let request = LookUp {
        project_id: body.project_id.map(Into::into),
        kind,
        name: body.name,
        // A target's configuration and the arguments may hold credentials.
        target: Secret::new(body.target.unwrap_or_default()),
        arguments: Secret::new(body.arguments.unwrap_or_default()),
        take_over: body.take_over,
    };
    let control = app.control.clone();
    let answer = detached(async move {
        let mut answer = wire::LookupAnswer::default();
        if recorded {
            for (stack, lookup) in control.lookups.recorded(&principal, &request).await? {
                answer.recorded.push(wire::RecordedLookup { stack, lookup: lookup_view(&lookup) });
            }
        } else {
            answer.lookup = Some(lookup_view(&control.lookups.read(&principal, &request).await?));
        }
        Ok(answer)
    });
    ok(&answer.await?)
}
