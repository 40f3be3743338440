//! `http` tools, and the requests of `mcp` tools.

use super::definition::{BodyMode, Definition, Kind};
use super::template::{self, Values};
use super::{Arguments, Scope, context, multipart};
use crate::cloud_auth::Auth;
use crate::egress::{self, Outbound};
use crate::redaction::add_credential;
use crate::{Code, Error, Result};
use formwork_core_model::setting_names::has_credential_word;
use formwork_http::{Method, Url};
use formwork_model::{Json, Secret};
use formwork_secret::{Redactor, for_each_text, hex, random_bytes};
use std::collections::BTreeMap;

/// The most bytes of an error's body that are passed on.
const SHOWN: usize = 4096;

/// Builds the request of a tool's `execute` or `mcp`, and reads its `auth`. The secrets are read now, and added to
/// `secrets`.
pub(super) async fn request(
    scope: &Scope<'_>,
    tool: &Definition,
    arguments: &mut Arguments,
    secrets: &mut Redactor,
) -> Result<(Outbound, Option<Auth>)> {
    let name = &tool.name;
    let (part, target) = if tool.kind == Kind::Mcp { ("mcp", &tool.mcp) } else { ("execute", &tool.execute) };
    let url = target.url.as_deref();
    let url = url.ok_or_else(|| Error::invalid(format!("The tool `{name}` has no `{part}.url`")))?;
    let headers = target.headers().collect::<Vec<_>>();
    let has_auth = !target.auth.is_null();
    // Load every secret that the URL, the headers or `auth` names in a `{{secret:…}}` token.
    let mut ids = template::secret_ids(url);
    ids.extend(headers.iter().flat_map(|(_, value)| template::secret_ids(value)));
    for_each_text(&target.auth, &mut |text| ids.extend(template::secret_ids(text)));
    let mut values = Values { secrets: BTreeMap::new(), context: &scope.caller.tool_context };
    for id in ids {
        let secret = scope.runtime.secret(scope.project, id).await?;
        secrets.add(&secret);
        crate::redaction::add_parts(secrets, secret.expose());
        values.secrets.insert(id.to_owned(), secret);
    }
    let mut sent_context = context::narrowed(values.context, tool.context_keys.as_deref());
    if tool.context_keys.is_none() {
        let named = tool.taken_context_keys();
        let taken = &scope.caller.taken_context_keys;
        sent_context.retain(|key, _| named.contains(&key.to_lowercase()) || !context::is_private(key, taken));
    }
    // If the request may carry credentials, an argument must not choose its host.
    let guarded = has_auth || !secrets.is_empty() || !headers.is_empty() || !sent_context.is_empty();
    let url = Url::parse(values.url(url, arguments, guarded)?.expose())
        .map_err(|error| Error::invalid(format!("The URL of the tool `{name}` is not valid: {error}")))?;
    if !url.username().is_empty() || url.password().is_some() {
        let message =
            format!("The URL of the tool `{name}` has a login. Send it in an `Authorization` header.");
        return Err(Error::unsupported(message));
    }
    let mut request = Outbound { timeout: scope.time_limit(), ..Outbound::new(Method::POST, url) };
    for (key, value) in &sent_context {
        request = request.header(&format!("x-soat-context-{key}"), value)?;
        if has_credential_word(key) {
            secrets.add(&Secret::new(value.clone()));
        }
    }
    if let Some(key) = &scope.idempotency_key {
        request = request.header("idempotency-key", key)?;
    }
    for (name, value) in headers {
        let value = values.fill(value)?;
        request = request.header(name, value.expose())?;
        if has_credential_word(name) {
            add_credential(secrets, value.expose());
        }
    }
    let auth = Secret::new(values.fill_json(&target.auth)?);
    Ok((request, has_auth.then(|| Auth::parse(auth.expose())).transpose()?))
}

/// Calls an `http` tool. Arguments that the URL does not use go into the body or the query, and for `DELETE` into both.
pub(super) async fn call(
    scope: &Scope<'_>,
    tool: &Definition,
    mut arguments: Arguments,
    secrets: &mut Redactor,
) -> Result<Json> {
    let name = &tool.name;
    let execute = &tool.execute;
    let method = execute.method.as_deref().unwrap_or("POST").to_ascii_uppercase();
    if !["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"].contains(&method.as_str()) {
        return Err(Error::invalid(format!("The tool `{name}` has the unknown method `{method}`")));
    }
    let (mut request, auth) = request(scope, tool, &mut arguments, secrets).await?;
    request.method = method.parse().unwrap_or(Method::POST);
    let has_query = matches!(request.method, Method::GET | Method::HEAD | Method::DELETE);
    if has_query && !arguments.is_empty() {
        // What the tool's own URL sets, the model cannot set again.
        arguments.retain(|name, _| !request.url.query_pairs().any(|(fixed, _)| fixed == *name));
        let more = template::query(&arguments);
        let parts = [request.url.query().unwrap_or_default(), &more];
        let query = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("&");
        request.url.set_query(Some(&query));
    }
    // Some servers reject a `DELETE` with a body, so it has one only if there is something to send.
    let has_body = !has_query || (request.method == Method::DELETE && !arguments.is_empty());
    if has_body && execute.body_mode == Some(BodyMode::Multipart) {
        let boundary = hex(&random_bytes::<16>());
        request = request.header("content-type", &format!("multipart/form-data; boundary={boundary}"))?;
        request.body = multipart::body(&arguments, &boundary)?.into();
    } else if has_body {
        request = request.json(&arguments.into());
    }
    // The URL as it is declared: the filled one may hold secrets.
    let about =
        |error: Error| error.with("tool_url", execute.url.clone()).with("tool_method", method.as_str());
    // Authentication comes last, because a signature covers the final request.
    if let Some(auth) = auth {
        request = Box::pin(auth.apply(scope.runtime, request, secrets)).await.map_err(about)?;
    }
    let answer = scope.runtime.egress.send(request).await.map_err(about)?;
    let text = String::from_utf8_lossy(&answer.body);
    if !answer.status.is_success() {
        return Err(about(failure(name, answer.status.as_u16(), &secrets.redact(&text))));
    }
    Ok(if text.is_empty() { Json::Null } else { egress::json_or_text(&text) })
}

/// The error for an answer that is not 2xx. Its body must be redacted already, since it is cut.
pub(super) fn failure(name: &str, status: u16, body: &str) -> Error {
    Error::new(Code::ToolHttpError, format!("The tool `{name}` answered with HTTP {status}"))
        .with("tool_status_code", status)
        .with("tool_response_body", egress::excerpt(body, SHOWN))
        .transient(matches!(status, 408 | 429 | 500..))
}
