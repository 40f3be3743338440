//! `/identity-providers` and `/sign-on-rules`. No response contains a client secret.

use crate::app::App;
use crate::endpoint::{Endpoint, PAGING};
use crate::routes::{Admitted, BodyReader, Id, RouteResult, json, ok, page};
use crate::routing::{MethodHandler, delete, get, patch, post};
use crate::schema::{page_of, reference};
use crate::views;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use formwork_api as wire;
use formwork_control::Gate;
use formwork_control::sign_on::{
    Audience, Conditions, NewProvider, NewRule, PROVIDER, Provider, ProviderChange, RULE, Rule, RuleChange,
};
use formwork_secret::Secret;

/// The five routes of a collection. `name` is that of its schema, and ends each action.
fn collection(
    module: &'static str,
    parameter: &str,
    name: &str,
    noun: &str,
    [create, list, show, update, destroy]: [MethodHandler; 5],
) -> Vec<Endpoint> {
    let all = format!("/{module}");
    let item = format!("/{module}/{{{parameter}}}");
    let route = |path: &str, verb: &str, summary: String, handler| {
        let name = if verb == "List" { format!("{name}s") } else { name.to_owned() };
        Endpoint::new(path, format!("{}{name}", verb.to_lowercase()), summary, handler)
            .tag(module)
            .permission(format!("{module}:{verb}{name}"))
            .refuses(&[401, 403])
    };
    vec![
        route(&all, "Create", format!("Create one {noun}"), create)
            .body(reference(&format!("Create{name}")))
            .answers(201, reference(name))
            .refuses(&[400, 404, 409, 413]),
        route(&all, "List", format!("List {noun}s"), list)
            .query(PAGING)
            .answers(200, page_of(name))
            .refuses(&[400]),
        route(&item, "Get", format!("Get one {noun}, by id or name"), show)
            .answers(200, reference(name))
            .refuses(&[404]),
        route(&item, "Update", format!("Change one {noun}"), update)
            .body(reference(&format!("Update{name}")))
            .answers(200, reference(name))
            .refuses(&[400, 404, 409, 413]),
        route(&item, "Delete", format!("Delete one {noun}"), destroy).answers_nothing().refuses(&[400, 404]),
    ]
}

/// The routes of identity providers.
pub(super) fn providers() -> Vec<Endpoint> {
    let handlers = [
        post(create_provider),
        get(list_providers),
        get(get_provider),
        patch(update_provider),
        delete(delete_provider),
    ];
    collection("identity-providers", "provider_id", "IdentityProvider", "identity provider", handlers)
}

/// The routes of sign-on rules.
pub(super) fn rules() -> Vec<Endpoint> {
    let handlers =
        [post(create_rule), get(list_rules), get(get_rule), patch(update_rule), delete(delete_rule)];
    collection("sign-on-rules", "rule_id", "SignOnRule", "sign-on rule", handlers)
}

/// A reader of bodies for an administrator's action.
fn reader(app: &App, action: &'static str, srn_type: &'static str) -> BodyReader {
    BodyReader::new(Gate::Admin { action, srn_type }, app.options.body)
}

async fn create_provider(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = reader(&app, "identity-providers:CreateIdentityProvider", PROVIDER);
    let wire::CreateIdentityProvider {
        name,
        issuer,
        client_id,
        client_secret,
        scopes,
        groups_claim,
        id_claim,
    } = reader.read(&app, &principal, request).await?;
    let client =
        ProviderChange { client_id, client_secret: client_secret.map(Secret::new), scopes, groups_claim };
    let new = NewProvider { name, issuer, id_claim, client };
    json(StatusCode::CREATED, &provider(app.control.identity_providers.create(&principal, new).await?))
}

async fn list_providers(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let found = app.control.identity_providers.list(&principal, slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, provider)
}

async fn get_provider(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    ok(&provider(app.control.identity_providers.get(&principal, &id).await?))
}

async fn update_provider(
    Admitted { app, principal, .. }: Admitted,
    Id(id): Id,
    request: Request,
) -> RouteResult {
    let reader = reader(&app, "identity-providers:UpdateIdentityProvider", PROVIDER);
    let wire::UpdateIdentityProvider { name, client_id, client_secret, scopes, groups_claim } =
        reader.read(&app, &principal, request).await?;
    let change =
        ProviderChange { client_id, client_secret: client_secret.map(Secret::new), scopes, groups_claim };
    ok(&provider(app.control.identity_providers.update(&principal, &id, name, change).await?))
}

async fn delete_provider(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    app.control.identity_providers.delete(&principal, &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn create_rule(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let wire::CreateSignOnRule { name, provider_id, conditions, role, policy_ids, project_id } =
        reader(&app, "sign-on-rules:CreateSignOnRule", RULE).read(&app, &principal, request).await?;
    // A new rule's settings have the form of an update, so one conversion serves both.
    let settings = wire::UpdateSignOnRule {
        name: Some(name),
        conditions: Some(conditions),
        role,
        policy_ids,
        project_id,
    };
    let new = NewRule { provider: provider_id, settings: rule_change(settings) };
    json(StatusCode::CREATED, &rule(app.control.sign_on_rules.create(&principal, new).await?))
}

async fn list_rules(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let found = app.control.sign_on_rules.list(&principal, slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, rule)
}

async fn get_rule(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    ok(&rule(app.control.sign_on_rules.get(&principal, &id).await?))
}

async fn update_rule(Admitted { app, principal, .. }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let body = reader(&app, "sign-on-rules:UpdateSignOnRule", RULE).read(&app, &principal, request).await?;
    ok(&rule(app.control.sign_on_rules.update(&principal, &id, rule_change(body)).await?))
}

async fn delete_rule(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    app.control.sign_on_rules.delete(&principal, &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn rule_change(body: wire::UpdateSignOnRule) -> RuleChange {
    RuleChange {
        name: body.name,
        conditions: body.conditions.map(Conditions),
        role: body.role.map(views::role_of),
        policy_ids: body.policy_ids,
        project: body.project_id.map(Into::into),
    }
}

/// Converts an identity provider to its form in a response, which only says whether there is a client secret.
fn provider(Provider { id, doc, created_at, updated_at, .. }: Provider) -> wire::IdentityProvider {
    let (client, id_claim) = match doc.audience {
        Audience::People(client) => (Some(client), None),
        Audience::Jobs { id_claim } => (None, id_claim),
    };
    wire::IdentityProvider {
        id,
        name: doc.name,
        issuer: doc.issuer,
        client_id: client.as_ref().map(|client| client.client_id.clone()),
        has_client_secret: client.as_ref().is_some_and(|client| client.client_secret.is_some()),
        groups_claim: client.as_ref().map(|client| client.groups_claim.clone()),
        scopes: client.map_or_default(|client| client.scopes),
        id_claim,
        created_at: created_at.into(),
        updated_at: updated_at.into(),
    }
}

fn rule(Rule { id, doc, created_at, updated_at, .. }: Rule) -> wire::SignOnRule {
    wire::SignOnRule {
        id,
        name: doc.name,
        provider_id: doc.provider,
        conditions: doc.conditions.0,
        role: views::role(doc.role),
        policy_ids: doc.policy_ids,
        project_id: doc.project.map(|project| project.to_string()),
        created_at: created_at.into(),
        updated_at: updated_at.into(),
    }
}
