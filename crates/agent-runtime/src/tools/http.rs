//! `http` tools, and the requests of `mcp` tools.

use super::template::{self, Values};
use super::{Arguments, Scope, context};
use crate::egress::{self, Outbound};
use crate::{Error, Result};
use formwork_http::{Method, Url};
use formwork_model::{Json, Secret};
use formwork_secret::Redactor;
use std::collections::BTreeMap;

/// The most bytes of an error's body that are passed on.
const SHOWN: usize = 4096;

/// Builds the request of a tool's `execute` or `mcp`. The secrets are read now, and added to `secrets`.
pub(super) async fn request(
    scope: &Scope<'_>,
    tool: &Json,
    part: &str,
    arguments: &mut Arguments,
    secrets: &mut Redactor,
) -> Result<Outbound> {
    let name = tool["name"].as_str().unwrap_or_default();
    let url = tool[part]["url"].as_str();
    let url = url.ok_or_else(|| Error::invalid(format!("The tool `{name}` has no `{part}.url`")))?;
    let headers = tool[part]["headers"].as_object().into_iter().flatten();
    let headers: Vec<(&String, &str)> =
        headers.filter_map(|(name, value)| Some((name, value.as_str()?))).collect();
    let mut ids = template::secret_ids(url);
    ids.extend(headers.iter().flat_map(|(_, value)| template::secret_ids(value)));
    let mut values = Values { secrets: BTreeMap::new(), context: &scope.caller.tool_context };
    for id in ids {
        let secret = scope.runtime.secret(scope.project, id).await?;
        secrets.add(&secret);
        values.secrets.insert(id.to_owned(), secret);
    }
    let sent_context = context::narrowed(values.context, &tool["context_keys"]);
    let guarded = !secrets.is_empty() || !headers.is_empty() || !sent_context.is_empty();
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
        if is_credential(key) {
            secrets.add(&Secret::new(value.clone()));
        }
    }
    if let Some(key) = &scope.idempotency_key {
        request = request.header("idempotency-key", key)?;
    }
    for (name, value) in headers {
        let value = values.fill(value)?;
        request = request.header(name, value.expose())?;
        if is_credential(name) {
            super::add_credential(secrets, value.expose());
        }
    }
    Ok(request)
}

/// Whether the name of a header or of a context key suggests a credential.
fn is_credential(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["auth", "cookie", "key", "password", "secret", "token"].iter().any(|word| name.contains(word))
}

pub(super) async fn call(
    scope: &Scope<'_>,
    tool: &Json,
    mut arguments: Arguments,
    secrets: &mut Redactor,
) -> Result<Json> {
    let (name, execute) = (tool["name"].as_str().unwrap_or_default(), &tool["execute"]);
    if !execute["auth"].is_null() || execute["body_mode"] == "multipart" {
        let setting = if execute["auth"].is_null() { "body_mode: multipart" } else { "auth" };
        let message = format!("The tool `{name}` uses `execute.{setting}`, which Formwork cannot send");
        return Err(Error::unsupported(message));
    }
    let method = execute["method"].as_str().unwrap_or("POST").to_ascii_uppercase();
    if !["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"].contains(&method.as_str()) {
        return Err(Error::invalid(format!("The tool `{name}` has the unknown method `{method}`")));
    }
    let mut request = request(scope, tool, "execute", &mut arguments, secrets).await?;
    request.method = method.parse().unwrap_or(Method::POST);
    if !matches!(request.method, Method::GET | Method::HEAD | Method::DELETE) {
        request = request.json(&arguments.into());
    } else if !arguments.is_empty() {
        // What the tool's own URL sets, the model cannot set again.
        arguments.retain(|name, _| !request.url.query_pairs().any(|(fixed, _)| fixed == *name));
        let more = template::query(&arguments);
        let parts = [request.url.query().unwrap_or_default(), &more];
        let query = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("&");
        request.url.set_query(Some(&query));
    }
    // The URL as it is declared: the filled one may hold secrets.
    let about =
        |error: Error| error.with("tool_url", execute["url"].clone()).with("tool_method", method.as_str());
    let answer = scope.runtime.egress.send(request).await.map_err(about)?;
    let text = String::from_utf8_lossy(&answer.body);
    if !answer.status.is_success() {
        return Err(about(failure(name, answer.status.as_u16(), &secrets.redact(&text))));
    }
    Ok(if text.is_empty() { Json::Null } else { egress::json_or_text(&text) })
}

/// The error for an answer that is not 2xx. Its body must be redacted already, since it is cut.
pub(super) fn failure(name: &str, status: u16, body: &str) -> Error {
    Error::new(502, "TOOL_HTTP_ERROR", format!("The tool `{name}` answered with HTTP {status}"))
        .with("tool_status_code", status)
        .with("tool_response_body", egress::excerpt(body, SHOWN))
        .transient(matches!(status, 408 | 429 | 500..))
}
