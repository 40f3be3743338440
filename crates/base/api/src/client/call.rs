//! Builds one request to the API, sends it, and decodes its response.

use super::{AnswerBody, ApiError, Client, ClientError, TransportError, encode};
use crate::{ErrorBody, LargeAnswer, PROGRESS_HEADER, PROJECT_RULES, RequestProgress, WARNING, json};
use bytes::{Bytes, BytesMut};
use formwork_model::Json;
use formwork_secret::Secret;
use http_body_util::{BodyExt, Full};
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, HeaderName, USER_AGENT};
use hyper::{Method, Request, Response};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tower::ServiceExt;

/// The path prefix of all routes except `/health`.
pub(super) const BASE: &str = "/api/v1";

/// The methods that the API uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum HttpMethod {
    /// Reads.
    Get,
    /// Creates, or asks for something to be done.
    Post,
    /// Replaces.
    Put,
    /// Changes in part.
    Patch,
    /// Deletes.
    Delete,
}

impl From<HttpMethod> for Method {
    fn from(method: HttpMethod) -> Self {
        match method {
            HttpMethod::Get => Self::GET,
            HttpMethod::Post => Self::POST,
            HttpMethod::Put => Self::PUT,
            HttpMethod::Patch => Self::PATCH,
            HttpMethod::Delete => Self::DELETE,
        }
    }
}

/// A successful answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    /// The HTTP status, 200 to 299.
    pub status: u16,
    /// The body; `None` if it is empty.
    pub body: Option<Json>,
    /// The warning of the server, such as that a formation owns the changed object.
    pub warning: Option<String>,
}

/// A request, as the client's methods build it.
pub(super) struct Call<'a> {
    method: HttpMethod,
    path: String,
    query: String,
    body: Option<Result<Vec<u8>, serde_json::Error>>,
    headers: Vec<(HeaderName, String)>,
    client: &'a Client,
}

impl Client {
    /// Sends any request: `path` is below `/api/v1`, each of its segments already encoded
    /// ([`segment`](Self::segment)).
    ///
    /// # Errors
    /// [`ClientError::Api`] for any status that is not a success.
    pub async fn request(
        &self,
        method: HttpMethod,
        path: &str,
        query: &[(&str, &str)],
        body: Option<&Json>,
    ) -> Result<Answer, ClientError> {
        let mut call = self.call(method, path).query(query.iter().copied());
        if let Some(body) = body {
            call = call.body(body);
        }
        call.answer().await
    }

    /// Plans, applies or destroys a forma: the evaluated declarations of stacks, targets and resources.
    ///
    /// # Errors
    /// As of [`request`](Self::request).
    pub async fn submit_command(&self, command: &crate::FormaCommand) -> Result<Answer, ClientError> {
        self.call(HttpMethod::Post, "/commands").body(command).answer().await
    }

    /// [`submit_command`](Self::submit_command), with query parameters such as `unknown_outcomes`.
    ///
    /// # Errors
    /// As of [`request`](Self::request).
    pub async fn submit_command_with_query(
        &self,
        command: &crate::FormaCommand,
        query: &[(&str, &str)],
    ) -> Result<Answer, ClientError> {
        self.call(HttpMethod::Post, "/commands").query(query.iter().copied()).body(command).answer().await
    }

    /// [`submit_command_with_query`](Self::submit_command_with_query) for a large command, which is freed before the
    /// answer is awaited.
    ///
    /// # Errors
    /// As of [`request`](Self::request).
    pub async fn submit_owned_command(
        &self,
        command: crate::FormaCommand,
        query: &[(&str, &str)],
    ) -> Result<Answer, ClientError> {
        let call = self.call(HttpMethod::Post, "/commands").query(query.iter().copied()).body(&command);
        drop(command);
        call.answer().await
    }

    /// Percent-encodes a text, so that it is one segment of a path.
    pub fn segment(text: &str) -> String {
        encode::component(text)
    }

    /// Starts building a request to a path below `/api/v1`, with the client's time limit.
    pub(super) fn call(&self, method: HttpMethod, path: impl Into<String>) -> Call<'_> {
        Call {
            method,
            path: path.into(),
            query: String::new(),
            body: None,
            headers: Vec::new(),
            client: self,
        }
    }
}

impl Call<'_> {
    pub(super) fn query<'q>(mut self, pairs: impl IntoIterator<Item = (&'q str, &'q str)>) -> Self {
        self.query = encode::query(pairs);
        self
    }

    pub(super) fn body(mut self, body: &impl Serialize) -> Self {
        self.body = Some(serde_json::to_vec(body));
        self
    }

    pub(super) fn header(mut self, name: HeaderName, value: String) -> Self {
        self.headers.push((name, value));
        self
    }

    /// Sends the request and reads the whole response. A read-only request is sent once more if the connection breaks,
    /// so that a server that stops or a proxy that closes the connection does not fail it.
    pub(super) async fn answer(self) -> Result<Answer, ClientError> {
        let timeout = self.client.timeout;
        let again = self.copy_for_retry();
        let exchange = async {
            match (self.exchange().await, again) {
                (Err(ClientError::Transport(TransportError::Broken { .. })), Some(again)) => {
                    again.exchange().await
                }
                (answered, _) => answered,
            }
        };
        with_time_limit(timeout, exchange).await
    }

    /// A copy of the request if it is safe to send twice, which only a `GET` without a body is.
    fn copy_for_retry(&self) -> Option<Self> {
        let reads = self.method == HttpMethod::Get && self.body.is_none();
        reads.then(|| Self {
            method: self.method,
            path: self.path.clone(),
            query: self.query.clone(),
            body: None,
            headers: self.headers.clone(),
            client: self.client,
        })
    }

    /// Sends the request once, and reads its response. The client's observer is told of both.
    async fn exchange(mut self) -> Result<Answer, ClientError> {
        let limit = self.client.max_answer;
        let endpoint = self.client.authority.clone();
        let mut observed = self.client.observer.as_ref().and_then(|observer| observer.begin());
        if let Some(observed) = &observed {
            self.headers.push((HeaderName::from_static(PROGRESS_HEADER), observed.id().to_owned()));
        }
        let response = self.send().await?;
        if let Some(observed) = &mut observed
            && let Some(value) = response.headers().get(PROGRESS_HEADER)
            && let Some(progress) = RequestProgress::from_header(value.as_bytes())
        {
            observed.answered(progress);
        }
        let status = response.status().as_u16();
        let warning = response.headers().get(WARNING).and_then(|value| value.to_str().ok());
        let warning = warning.map(str::to_owned);
        // A server in this process hands over a large value directly, without encoding it.
        if let Some(large) = response.extensions().get::<LargeAnswer>() {
            return Ok(Answer { status, body: Some(large.take()), warning });
        }
        let bytes = collect(response.into_body(), limit, &endpoint).await?;
        Ok(Answer { warning, ..parse_response(status, &bytes)? })
    }

    /// Sends the request, and deserialises the response's body.
    pub(super) async fn decoded<T: DeserializeOwned>(self) -> Result<T, ClientError> {
        let Answer { status, body, .. } = self.answer().await?;
        let unexpected = |source| TransportError::Unexpected { status, source: Some(source) };
        Ok(serde_json::from_value(body.unwrap_or_default()).map_err(unexpected)?)
    }

    /// Sends the request, and returns the response with its body still unread.
    pub(super) async fn send(self) -> Result<Response<AnswerBody>, ClientError> {
        let client = self.client;
        let ephemeral = match &client.ephemeral {
            Some(supply) if may_run_root(self.method, &self.path) => supply()?,
            _ => None,
        };
        let request =
            self.into_request(ephemeral.as_ref()).map_err(|source| TransportError::Unsendable { source })?;
        match &client.renewing {
            Some(bearer) => super::bearer::send(&client.transport, &**bearer, request).await,
            None => Ok(client.transport.clone().oneshot(request).await?),
        }
    }

    /// Adds the project's plan rules to the JSON body, and their flag to the query, if the route runs rules.
    fn add_project_rules(&mut self) {
        let Some(rules) = &self.client.project_rules else { return };
        if !crate::accepts_project_rules(Method::from(self.method).as_str(), &self.path) {
            return;
        }
        self.query.push(if self.query.is_empty() { '?' } else { '&' });
        self.query.extend([PROJECT_RULES, "=true"]);
        // The body may be large, so it is not parsed again. The server rejects one that is not an object.
        if let Ok(body) = self.body.get_or_insert_with(|| Ok(b"{}".to_vec()))
            && body.pop_if(|last| *last == b'}').is_some()
        {
            let comma = if body.len() > 1 { "," } else { "" };
            body.extend(format!("{comma}\"{PROJECT_RULES}\":{rules}}}").bytes());
        }
    }

    /// Adds the limit on concurrent plugin calls and the reason for skipping approvals to the query, if the route accepts
    /// them, and the default project, if the request has a credential.
    fn add_settings(&mut self) {
        let client = &self.client;
        let method = Method::from(self.method);
        let parallelism = client.parallelism.map(|calls| calls.to_string());
        let mut pairs = Vec::new();
        // The routes that run rules are those that accept the limit.
        if crate::accepts_project_rules(method.as_str(), &self.path) {
            pairs.extend(parallelism.as_deref().map(|calls| (crate::PARALLELISM, calls)));
        }
        if crate::accepts_emergency(method.as_str(), &self.path) {
            pairs.extend(client.emergency.as_deref().map(|reason| (crate::EMERGENCY, reason)));
        }
        if self.path != "/health" && (client.bearer.is_some() || client.renewing.is_some()) {
            pairs.extend(client.default_project.as_deref().map(|project| (crate::DEFAULT_PROJECT, project)));
        }
        let added = encode::query(pairs);
        if let Some(added) = added.strip_prefix('?') {
            self.query.push(if self.query.is_empty() { '?' } else { '&' });
            self.query.push_str(added);
        }
    }

    /// Builds the HTTP request, with the query parameters and headers for the client's settings.
    fn into_request(
        mut self,
        ephemeral: Option<&Secret<String>>,
    ) -> Result<Request<Full<Bytes>>, hyper::http::Error> {
        self.add_project_rules();
        self.add_settings();
        let base = if self.path == "/health" { "" } else { BASE };
        let uri = format!("{}{base}{}{}", self.client.prefix, self.path, self.query);
        let mut request = Request::builder()
            .method(Method::from(self.method))
            .uri(uri)
            .header(HOST, &self.client.authority)
            .header(USER_AGENT, concat!("formwork/", env!("CARGO_PKG_VERSION")));
        if let Some(token) = &self.client.bearer {
            request = request.header(AUTHORIZATION, super::bearer::header(token)?);
        }
        if let Some(traceparent) = &self.client.traceparent {
            request = request.header("traceparent", traceparent);
        }
        if self.method != HttpMethod::Get
            && let Some(source) = &self.client.source
        {
            request = request.header(crate::SOURCE_HEADER, source);
        }
        if let Some(versions) = &self.client.provider_versions {
            request = request.header(crate::PROVIDERS_HEADER, versions);
        }
        if let Some(values) = ephemeral {
            let mut header = hyper::header::HeaderValue::from_str(values.expose())?;
            header.set_sensitive(true);
            request = request.header(crate::EPHEMERAL_HEADER, header);
        }
        if let Some(environment) = &self.client.environment {
            request = request.header(crate::ENVIRONMENT_HEADER, environment);
        }
        if !self.headers.iter().any(|(name, _)| *name == ACCEPT) {
            request = request.header(ACCEPT, "application/json");
        }
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        let body = match self.body {
            Some(body) => {
                request = request.header(CONTENT_TYPE, "application/json");
                // A body of ours has string keys only and always serialises.
                Bytes::from(body.unwrap_or_default())
            }
            None => Bytes::new(),
        };
        request.body(Full::new(body))
    }
}

/// Whether a route plans, applies or reads the resources of stacks, and so may run a Terraform root module.
fn may_run_root(method: HttpMethod, path: &str) -> bool {
    match path.split('/').skip(1).collect::<Vec<_>>().as_slice() {
        ["drift"] | ["stacks", _, "drift" | "changes-since-last-reconcile"] => true,
        ["commands" | "reviews" | "rollback" | "rotate"]
        | ["reviews", _, "apply"]
        | ["state", "move" | "remove"]
        | ["stacks", _, "reconcile"]
        | ["admin", "synchronize" | "check-ttl"] => method == HttpMethod::Post,
        _ => false,
    }
}

/// Runs an exchange, and fails it with a timeout error if it takes longer than `timeout`.
pub(super) async fn with_time_limit<T>(
    timeout: Option<Duration>,
    exchange: impl Future<Output = Result<T, ClientError>>,
) -> Result<T, ClientError> {
    let Some(after) = timeout else { return exchange.await };
    tokio::time::timeout(after, exchange)
        .await
        .unwrap_or_else(|_| Err(TransportError::Timeout { after }.into()))
}

/// Reads a body of at most `limit` bytes.
pub(super) async fn collect(
    mut body: AnswerBody,
    limit: usize,
    endpoint: &str,
) -> Result<Bytes, TransportError> {
    let mut bytes = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame =
            frame.map_err(|source| TransportError::Broken { endpoint: endpoint.to_owned(), source })?;
        let Ok(data) = frame.into_data() else { continue };
        if bytes.len() + data.len() > limit {
            return Err(TransportError::TooLarge { limit });
        }
        if bytes.is_empty() {
            // Takes the buffer over if it is not shared, as that of a server in this process.
            bytes = data.into();
        } else {
            bytes.extend_from_slice(&data);
        }
    }
    Ok(bytes.freeze())
}

/// Parses a response: a success becomes an [`Answer`], and any other status the server's error.
pub(super) fn parse_response(status: u16, bytes: &[u8]) -> Result<Answer, ClientError> {
    let succeeded = (200..300).contains(&status);
    if bytes.is_empty() && succeeded {
        return Ok(Answer { status, body: None, warning: None });
    }
    let body = json::parse(bytes, json::ANSWER_DEPTH)
        .map_err(|source| TransportError::NotJson { status, source })?;
    if succeeded {
        return Ok(Answer { status, body: Some(body), warning: None });
    }
    match serde_json::from_value::<ErrorBody>(body) {
        Ok(body) if status >= 400 => Err(ApiError { status, body: body.error }.into()),
        Ok(_) => Err(TransportError::Unexpected { status, source: None }.into()),
        Err(source) => Err(TransportError::Unexpected { status, source: Some(source) }.into()),
    }
}
