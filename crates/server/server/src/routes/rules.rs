//! `/rules` and `/rule-tests`: the stored rules that every plan must pass, and trying a rule on past plans.

use super::formae::PROJECT;
use super::{Admitted, BodyReader, Id, RouteResult, ok};
use crate::endpoint::Endpoint;
use crate::routing::{delete, get, post};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse as _;
use formwork_api as wire;
use formwork_control::{Gate, StoredRule};
use formwork_core_model::ProjectId;

const STORE: &str = "rules:StoreRule";

/// The number of operations that a test judges by default.
const TESTED: usize = 1_000;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/rules", "listRules", "List the rules that every plan must pass", get(list))
            .permission("rules:ListRules")
            .query([PROJECT])
            .returns_list::<wire::Rule>()
            .refuses(&[400, 401, 403]),
        Endpoint::new("/rules", "storeRule", "Store or replace a rule", post(store))
            .permission(STORE)
            .takes::<wire::StoreRule>()
            .returns::<wire::Rule>(200)
            .refuses(&[400, 401, 403, 404, 409, 413]),
        Endpoint::new("/rules/{name}", "deleteRule", "Remove a stored rule", delete(remove))
            .permission("rules:DeleteRule")
            .query([PROJECT])
            .answers_nothing()
            .refuses(&[400, 401, 403, 404, 409]),
        Endpoint::new("/rule-tests", "testRule", "Run a rule over past plans", post(test))
            .permission("rules:TestRule")
            .takes::<wire::TestRule>()
            .returns::<wire::RuleTest>(200)
            .refuses(&[400, 401, 403, 413])
            .patient(),
    ]
}

async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let found = app.control.rules.list(&principal, query.project().as_ref()).await?;
    ok(&found.into_iter().map(|(name, rule)| view(name, rule)).collect::<Vec<_>>())
}

/// Stores or replaces a rule, and returns it with its warnings.
async fn store(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::new(Gate::Admin { action: STORE, srn_type: "rule" }, app.options.body);
    let body: wire::StoreRule = reader.read(&app, &principal, request).await?;
    let project = body.project_id.map(ProjectId::from);
    let (rule, warnings) =
        app.control.rules.store(&principal, project.as_ref(), &body.name, body.source).await?;
    ok(&wire::Rule { warnings, ..view(body.name, rule) })
}

async fn remove(Admitted { app, principal, query }: Admitted, Id(name): Id) -> RouteResult {
    app.control.rules.remove(&principal, query.project().as_ref(), &name).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Runs a rule over the plans of past operations, and reports those that it would have stopped or warned about.
async fn test(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let body: wire::TestRule = BodyReader::open(app.options.body).read(&app, &principal, request).await?;
    let project = body.project_id.map(ProjectId::from);
    let limit = body.limit.unwrap_or(TESTED);
    ok(&app.control.rules.replay(&principal, project.as_ref(), &body.name, &body.source, limit).await?)
}

fn view(name: String, rule: StoredRule) -> wire::Rule {
    wire::Rule {
        name,
        description: rule.description,
        source: rule.source,
        stored_by: rule.stored_by,
        stored_at: rule.stored_at.into(),
        level: String::from(if rule.rejects { "reject" } else { "warn" }),
        ..Default::default()
    }
}
