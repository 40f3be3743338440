//! Users, logins and the audit log: one request each.

use super::basics::{list_where, show};
use super::request::list_flag;
use crate::args::{AttachUserPolicies, CreateUser, Credentials, ListAuditEntries, Login};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use formwork_api::{Client, HttpMethod};
use formwork_secret::Secret;
use serde_json::{Value, json};
use std::io;

/// The size limit of a password on standard input, in bytes.
const MAX_PASSWORD: u64 = 64 << 10;

/// Creates a server's first user.
pub(crate) async fn bootstrap(session: &Session, arguments: &Credentials) -> Result<Exit, CommandError> {
    show(session, HttpMethod::Post, "/users/bootstrap", &[], Some(&body(arguments)?)).await
}

/// Logs in with a password. The request is sent without a bearer token, so a CI job's identity token is not exchanged
/// for one.
pub(crate) async fn login(session: &Session, arguments: Login) -> Result<Exit, CommandError> {
    let credentials =
        Credentials { username: arguments.username.unwrap_or_default(), password: arguments.password };
    let client = session.client().clone().with_bearer(None);
    let answer = client.request(HttpMethod::Post, "/users/login", &[], Some(&body(&credentials)?)).await?;
    crate::ui::json::print(&answer.body.unwrap_or_default())?;
    Ok(Exit::Done)
}

pub(crate) async fn create(session: &Session, arguments: &CreateUser) -> Result<Exit, CommandError> {
    let mut body = body(&arguments.credentials)?;
    body["role"] = arguments.role.as_str().into();
    show(session, HttpMethod::Post, "/users", &[], Some(&body)).await
}

/// Sets the access policies of a user.
pub(crate) async fn attach(session: &Session, arguments: &AttachUserPolicies) -> Result<Exit, CommandError> {
    let path = format!("/users/{}/policies", Client::segment(arguments.user.get()));
    let listed = arguments.as_array.as_ref().map(|ids| list_flag("--policy-ids", ids)).transpose()?;
    let body = json!({ "policy_ids": listed.unwrap_or_else(|| json!(arguments.policy_ids)) });
    show(session, HttpMethod::Put, &path, &[], Some(&body)).await
}

/// Prints a page of the audit log.
pub(crate) async fn audit(session: &Session, arguments: &ListAuditEntries) -> Result<Exit, CommandError> {
    let path = if arguments.action.is_some() { "/audit-log" } else { "/audit" };
    let filters = [("project_id", arguments.project_id.as_deref()), ("action", arguments.action.as_deref())];
    list_where(session, path, &arguments.page, &filters).await
}

/// The JSON body with a username and a password. Without a flag for it, the password is read from standard input.
fn body(arguments: &Credentials) -> Result<Value, CommandError> {
    let password = match &arguments.password {
        Some(given) => given_or_read(given, "password")?,
        None => from_stdin("password")?,
    };
    Ok(json!({ "username": arguments.username, "password": password }))
}

/// The value of a flag for a secret, or standard input if it is `-`. `noun` names the secret in errors.
pub(super) fn given_or_read(flag: &Secret<String>, noun: &str) -> Result<String, CommandError> {
    if flag.expose() == "-" { from_stdin(noun) } else { Ok(flag.expose().clone()) }
}

/// Reads a secret from standard input, without its trailing newline.
pub(super) fn from_stdin(noun: &str) -> Result<String, CommandError> {
    let text = formwork_diagnostics::text::read_from(io::stdin().lock(), MAX_PASSWORD).map_err(|error| {
        CommandError::Argument(format!("cannot read the {noun} from standard input: {error}"))
    })?;
    let secret = text.strip_suffix('\n').unwrap_or(&text);
    let secret = secret.strip_suffix('\r').unwrap_or(secret);
    if secret.is_empty() {
        return Err(CommandError::Argument(format!("there is no {noun} on standard input")));
    }
    Ok(secret.to_owned())
}
