//! The commands for logins, passwords, service accounts, identity providers and sign-on rules. Each sends one request.

use super::basics::{delete, get, list, list_where, show, show_at};
use super::request::{Body, json_flag};
use super::users::{from_stdin, given_or_read};
use crate::args::{Access, ProviderClient, Role, RuleGrant};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use formwork_api::{Client, HttpMethod};
use serde_json::json;

const IDENTITY_PROVIDERS: &str = "/identity-providers";
const SIGN_ON_RULES: &str = "/sign-on-rules";

pub(super) async fn run(session: &Session, command: &Access) -> Result<Exit, CommandError> {
    match command {
        Access::Logout => super::sign_in::logout(session).await,
        Access::Whoami => show_at(session, "/whoami").await,
        Access::ChangePassword => change_password(session).await,
        Access::UpdateUser(arguments) => {
            let password = arguments.password.as_ref().map(|flag| given_or_read(flag, "password"));
            let accounts: Vec<_> =
                arguments.ci_accounts.iter().filter(|account| !account.is_empty()).cloned().collect();
            let body = Body::default()
                .with("role", arguments.role.map(Role::as_str))
                .with("ci_accounts", (!arguments.ci_accounts.is_empty()).then_some(accounts))
                .with("password", password.transpose()?);
            update(session, "/users", arguments.user.get(), body).await
        }
        Access::CreateServiceAccount(arguments) => {
            let body = Body::default()
                .with("name", Some(arguments.name.as_str()))
                .with("role", Some(arguments.role.as_str()));
            create(session, "/service-accounts", body).await
        }
        Access::ListLogins(arguments) => {
            let mut actor = arguments.actor.clone();
            if let Some(actor) = &mut actor {
                super::names::USERS.resolve(session, actor).await?;
            }
            list_where(session, "/logins", &arguments.page, &[("actor", actor.as_deref())]).await
        }
        Access::DeleteLogin(login) => delete(session, "/logins", login.get()).await,
        Access::ListIdentityProviders(page) => list(session, IDENTITY_PROVIDERS, page).await,
        Access::CreateIdentityProvider(arguments) => {
            let body = Body::default()
                .with("name", Some(arguments.name.as_str()))
                .with("issuer", Some(arguments.issuer.as_str()))
                .with("id_claim", arguments.id_claim.as_deref());
            create(session, IDENTITY_PROVIDERS, with_client(body, &arguments.client)?).await
        }
        Access::GetIdentityProvider(provider) => get(session, IDENTITY_PROVIDERS, provider.get()).await,
        Access::UpdateIdentityProvider(arguments) => {
            let body =
                with_client(Body::default().with("name", arguments.name.as_deref()), &arguments.client)?;
            update(session, IDENTITY_PROVIDERS, arguments.provider.get(), body).await
        }
        Access::DeleteIdentityProvider(provider) => delete(session, IDENTITY_PROVIDERS, provider.get()).await,
        Access::ListSignOnRules(page) => list(session, SIGN_ON_RULES, page).await,
        Access::CreateSignOnRule(arguments) => {
            let body = Body::default()
                .with("name", Some(arguments.name.as_str()))
                .with("provider_id", Some(arguments.provider_id.as_str()))
                .with("conditions", Some(json_flag("--conditions", &arguments.conditions)?));
            create(session, SIGN_ON_RULES, with_grant(body, &arguments.grant)).await
        }
        Access::GetSignOnRule(rule) => get(session, SIGN_ON_RULES, rule.get()).await,
        Access::UpdateSignOnRule(arguments) => {
            let conditions = arguments.conditions.as_ref().map(|text| json_flag("--conditions", text));
            let body = Body::default()
                .with("name", arguments.name.as_deref())
                .with("conditions", conditions.transpose()?);
            update(session, SIGN_ON_RULES, arguments.rule.get(), with_grant(body, &arguments.grant)).await
        }
        Access::DeleteSignOnRule(rule) => delete(session, SIGN_ON_RULES, rule.get()).await,
    }
}

async fn change_password(session: &Session) -> Result<Exit, CommandError> {
    let text = from_stdin("password")?;
    let [current, new] = text.lines().collect::<Vec<_>>()[..] else {
        let message = "standard input must have two lines: the current password, then the new one";
        return Err(CommandError::Argument(message.to_owned()));
    };
    let body = json!({ "current_password": current, "password": new });
    let exit = show(session, HttpMethod::Put, "/users/me/password", &[], Some(&body)).await?;
    crate::ui::say(format_args!("All your logins have ended. Log in again with the new password."));
    Ok(exit)
}

async fn create(session: &Session, path: &str, body: Body) -> Result<Exit, CommandError> {
    show(session, HttpMethod::Post, path, &[], Some(&body.build())).await
}

async fn update(session: &Session, path: &str, id: &str, body: Body) -> Result<Exit, CommandError> {
    let path = format!("{path}/{}", Client::segment(id));
    show(session, HttpMethod::Patch, &path, &[], Some(&body.build())).await
}

/// Adds an identity provider's OpenID client settings to a request body.
fn with_client(body: Body, client: &ProviderClient) -> Result<Body, CommandError> {
    let secret = client.client_secret.as_ref().map(|flag| given_or_read(flag, "client secret"));
    Ok(body
        .with("client_id", client.client_id.as_deref())
        .with("client_secret", secret.transpose()?)
        .with("scopes", (!client.scopes.is_empty()).then(|| client.scopes.clone()))
        .with("groups_claim", client.groups_claim.as_deref()))
}

/// Adds a sign-on rule's grant to a request body. A rule grants either policies or the admin role, so naming one of
/// them removes the other.
fn with_grant(body: Body, grant: &RuleGrant) -> Body {
    let has_policies = !grant.policy_ids.is_empty();
    let role = grant.role.or(has_policies.then_some(Role::User));
    body.with("role", role.map(Role::as_str))
        .with("policy_ids", (has_policies || role == Some(Role::Admin)).then(|| grant.policy_ids.clone()))
        .with("project_id", grant.project_id.as_deref())
}
