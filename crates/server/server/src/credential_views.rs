//! Users, tokens and logins as the wire shows them, and the warnings about credentials that a change affects.

use crate::plan_views::merge;
use crate::views;
use axum::http::{HeaderName, HeaderValue};
use axum::response::Response;
use formwork_api as wire;
use formwork_control::{self as control, Principal, Proof, Standing, UserKind};
use formwork_core_model::Json;
use serde_json::json;

/// The most ids that a warning lists. It is a header, and proxies limit their size.
const MAX_NAMED: usize = 20;

/// A user as JSON: the published fields, with the details of its kind merged in.
pub(crate) fn user(view: control::UserView) -> Json {
    let mut details = wire::UserDetails::default();
    match view.kind.clone() {
        UserKind::Password => {}
        UserKind::ServiceAccount => details.service_account = true,
        UserKind::External { issuer, subject, signed_in_at } => {
            details.issuer = Some(issuer);
            details.subject = Some(subject);
            details.signed_in_at = Some(signed_in_at.into());
        }
    }
    details.ci_accounts =
        view.ci_accounts.iter().map(|stated| format!("{}:{}", stated.provider, stated.account)).collect();
    let mut shown = json!(views::user(view));
    merge(&mut shown, &details);
    shown
}

/// A token as JSON: the published fields, with its status, expiry and origin merged in. It has no secret.
pub(crate) fn token(record: control::TokenRecord, standing: Standing) -> Json {
    let details = wire::TokenDetails {
        status: standing.as_str().to_owned(),
        expires_at: record.expires_at.map(Into::into),
        owner_id: record.made_by.as_ref().map(ToString::to_string),
        host: record.host.clone(),
        directory: record.directory.clone(),
    };
    let mut shown = json!(views::token(record));
    merge(&mut shown, &details);
    shown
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
        user: identity.user.map(views::user),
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
    let (named, others) = ids.split_at(ids.len().min(MAX_NAMED));
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    // Ids are letters and digits, so this is always a header value.
    if let Ok(value) = HeaderValue::try_from(format!("{fact}: {}{more}. {advice}", named.join(", "))) {
        response.headers_mut().insert(HeaderName::from_static(wire::WARNING), value);
    }
    response
}
