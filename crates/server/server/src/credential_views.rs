//! Users, tokens and logins as the wire shows them, and the warnings about credentials that a change affects.

use crate::views;
use axum::http::{HeaderName, HeaderValue};
use axum::response::Response;
use formwork_api as wire;
use formwork_control::{self as control, Principal, Proof, Standing, UserKind};
use formwork_core_model::wording::name_few;

/// The most ids that a warning lists. It is a header, and proxies limit their size.
const MAX_NAMED: usize = 20;

/// A user, with the details of its kind and its accounts at CI platforms.
pub(crate) fn user(view: control::UserView) -> wire::User {
    let ci_accounts =
        view.ci_accounts.iter().map(|stated| format!("{}:{}", stated.provider, stated.account)).collect();
    let user = wire::User { ci_accounts, ..brief_user(&view) };
    match view.kind {
        UserKind::Password => user,
        UserKind::ServiceAccount => wire::User { service_account: true, ..user },
        UserKind::External { issuer, subject, signed_in_at } => wire::User {
            issuer: Some(issuer),
            subject: Some(subject),
            signed_in_at: Some(signed_in_at.into()),
            ..user
        },
    }
}

/// A user without those details, as `/whoami` shows it.
fn brief_user(view: &control::UserView) -> wire::User {
    wire::User {
        id: view.id.to_string(),
        username: view.username.clone(),
        role: views::role(view.role),
        created_at: view.created_at.into(),
        updated_at: view.updated_at.into(),
        policy_ids: view.policy_ids.clone(),
        service_account: false,
        issuer: None,
        subject: None,
        signed_in_at: None,
        ci_accounts: Vec::new(),
    }
}

/// A token with its status, expiry and origin. It has no secret.
pub(crate) fn token(record: control::TokenRecord, standing: Standing) -> wire::Token {
    wire::Token {
        id: record.id,
        name: record.name,
        project_id: record.project_id.map(|id| id.to_string()),
        created_at: record.created_at.into(),
        status: standing.as_str().to_owned(),
        expires_at: record.expires_at.map(Into::into),
        owner_id: record.made_by.as_ref().map(ToString::to_string),
        host: record.host,
        directory: record.directory,
    }
}

/// A login as a list entry, which says whether it is the caller's current one.
pub(crate) fn login(login: control::LoginRecord, caller: &Principal) -> wire::LoginEntry {
    let method = match login.proof {
        Proof::Password => "password",
        Proof::Person(_) => "identity_provider",
        Proof::Job(_) => "job",
        Proof::Link { .. } => "link",
    };
    wire::LoginEntry {
        current: caller.via.login_id.as_ref() == Some(&login.id),
        id: login.id,
        actor: login.actor.to_string(),
        method: method.to_owned(),
        source: login.source,
        created_at: login.created_at.into(),
        expires_at: login.expires_at.into(),
    }
}

/// The response of `/whoami`.
pub(crate) fn identity(caller: Principal, identity: control::Identity) -> wire::Identity {
    wire::Identity {
        actor: caller.actor.to_string(),
        credential: identity.credential.to_owned(),
        login_id: caller.via.login_id,
        user: identity.user.as_ref().map(brief_user),
        role: views::role(caller.role),
        project_id: caller.scope.map(|project| project.to_string()),
        groups: identity.groups,
        rules: caller.via.rules,
        expires_at: caller.via.expires_at.map(Into::into),
    }
}

/// Adds a warning that names the keys and tokens that a delete has ended, if there are any.
pub(crate) fn warn_of_ended(response: Response, ids: &[String]) -> Response {
    let advice = "If a program needs one, create a new one for a service account.";
    warn(response, "These keys and tokens have stopped working too", ids, advice)
}

/// Adds a warning that names the keys and tokens that outlive a password, if there are any.
pub(crate) fn warn_of_kept(response: Response, ids: &[String]) -> Response {
    let advice = "If the old password has leaked, delete those that the user did not create.";
    warn(response, "These keys and tokens of the user still work", ids, advice)
}

/// Adds a warning that names some of these ids to a response. Without ids it adds nothing.
fn warn(mut response: Response, fact: &str, ids: &[String], advice: &str) -> Response {
    if ids.is_empty() {
        return response;
    }
    let named = name_few(ids, MAX_NAMED);
    // Ids are letters and digits, so this is always a header value.
    if let Ok(value) = HeaderValue::try_from(format!("{fact}: {named}. {advice}")) {
        response.headers_mut().insert(HeaderName::from_static(wire::WARNING), value);
    }
    response
}
