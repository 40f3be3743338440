//! Outbound requests. A URL from a deployed resource must resolve to public addresses, unless the operator allows it.

mod rule;

use crate::{Code, Error, Result};
use bytes::Bytes;
use formwork_control::Control;
use formwork_http::header::{self, HeaderMap};
use formwork_http::{Body, Client, Method, Request, StatusCode, Url};
use formwork_model::{ErrorCode, Json};
use formwork_secret::Redactor;
use http_body_util::BodyExt as _;
use rule::AllowList;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

/// The environment variable that lists the non-public hosts that may be reached.
pub const ALLOWED_HOSTS: &str = "TOOL_EGRESS_ALLOWED_HOSTS";

const MOST_REDIRECTS: usize = 5;
const MAX_JSON_DEPTH: usize = 64;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);

/// A request to send.
pub struct Outbound {
    /// The method.
    pub method: Method,
    /// The URL.
    pub url: Url,
    /// The headers.
    pub headers: HeaderMap,
    /// The body.
    pub body: Bytes,
    /// The limit for the whole exchange, redirects included.
    pub timeout: Duration,
    /// The largest answer to read, in bytes.
    pub max_body: usize,
    /// Whether the operator set the URL in the environment, which exempts its origin from the rule.
    pub trusted: bool,
    /// Whether a redirect is followed, or is the answer.
    pub follows_redirects: bool,
}

impl Outbound {
    /// A request without headers or a body, which may take 30 s and be answered with 4 MiB.
    pub fn new(method: Method, url: Url) -> Self {
        let headers = HeaderMap::new();
        let body = Bytes::new();
        let timeout = Duration::from_secs(30);
        Self {
            method,
            url,
            headers,
            body,
            timeout,
            max_body: 4 << 20,
            trusted: false,
            follows_redirects: true,
        }
    }

    /// Sets a JSON body, and its content type unless one is set.
    #[must_use]
    pub fn json(mut self, body: &Json) -> Self {
        self.headers
            .entry(header::CONTENT_TYPE)
            .or_insert(header::HeaderValue::from_static("application/json"));
        self.body = body.to_string().into();
        self
    }

    /// Sets a header. The error does not quote the value, which may be a secret.
    pub fn header(mut self, name: &str, value: &str) -> Result<Self> {
        let invalid =
            || Error::invalid(format!("The header `{name}` has a character that HTTP does not allow"));
        let name = header::HeaderName::try_from(name).map_err(|_| invalid())?;
        let mut value = header::HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
        value.set_sensitive(true);
        self.headers.insert(name, value);
        Ok(self)
    }

    /// Turns the request into the one that a redirect asks for. Another origin gets no header that may be a credential.
    fn redirect(&mut self, status: StatusCode, to: Url) {
        if to.origin() != self.url.origin() {
            let kept = [header::ACCEPT, header::CONTENT_TYPE].into_iter();
            let kept = kept.filter_map(|name| Some((name.clone(), self.headers.get(name)?.clone())));
            self.headers = kept.collect();
            self.trusted = false;
        }
        let becomes_get = match status.as_u16() {
            303 => self.method != Method::HEAD,
            301 | 302 => self.method == Method::POST,
            _ => false,
        };
        if becomes_get {
            self.method = Method::GET;
            self.body = Bytes::new();
            self.headers.remove(header::CONTENT_TYPE);
        }
        self.url = to;
    }
}

/// A whole answer, whatever its status.
pub struct HttpResponse {
    /// The status.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
    /// The body.
    pub body: Bytes,
}

/// An answer whose body is still arriving, within the request's limits.
pub struct Arriving {
    /// The status.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
    body: Body,
    deadline: tokio::time::Instant,
    timeout: Duration,
    read: usize,
    max_body: usize,
}

impl Arriving {
    /// Whether the body is a stream of server-sent events.
    pub fn is_event_stream(&self) -> bool {
        self.headers
            .get(header::CONTENT_TYPE)
            .is_some_and(|kind| kind.as_bytes().starts_with(b"text/event-stream"))
    }

    /// The next piece of the body; `None` at its end.
    pub async fn next(&mut self) -> Result<Option<Bytes>> {
        loop {
            let frame = tokio::time::timeout_at(self.deadline, self.body.frame()).await;
            let Some(frame) = frame.map_err(|_| timed_out(self.timeout))? else { return Ok(None) };
            // Trailers are skipped.
            let Ok(data) = frame.map_err(|error| unreachable(&error))?.into_data() else { continue };
            self.read = self.read.saturating_add(data.len());
            if self.read > self.max_body {
                let message = format!("The response is larger than {} bytes", self.max_body);
                return Err(Error::new(Code::UpstreamResponseTooLarge, message));
            }
            return Ok(Some(data));
        }
    }

    /// Reads the rest of the body into memory.
    pub async fn whole(mut self) -> Result<HttpResponse> {
        let mut body = Vec::new();
        while let Some(piece) = self.next().await? {
            body.extend_from_slice(&piece);
        }
        Ok(HttpResponse { status: self.status, headers: self.headers, body: body.into() })
    }
}

/// Sends requests. Unless one is `trusted`, it may reach only public addresses and those on the operator's allow list.
#[derive(Clone)]
pub struct Egress {
    client: Client,
    rule: Arc<AllowList>,
    control: Arc<Control>,
}

impl Egress {
    pub(crate) fn new(client: Client, allowed: &str, control: Arc<Control>) -> Self {
        Self { client, rule: AllowList::parse(allowed).into(), control }
    }

    /// Sends a request once and reads the whole answer.
    ///
    /// # Errors
    /// [`Code::ToolEgressBlocked`]; [`Code::UpstreamTimeout`] and [`Code::UpstreamUnreachable`], which are transient;
    /// an answer that is too large.
    pub async fn send(&self, request: Outbound) -> Result<HttpResponse> {
        self.open(request).await?.whole().await
    }

    /// Sends a request once and returns when the headers of the answer arrive.
    pub async fn open(&self, request: Outbound) -> Result<Arriving> {
        // After a rotation of the instance key, this process cannot store results and its successor repeats the work.
        // Sending the request would duplicate its effect.
        if matches!(self.control.instance.probe_store().await, Ok(false)) {
            return Err(Error::wire(
                ErrorCode::ShuttingDown,
                "The instance key was rotated, so the request was not sent.",
            ));
        }
        let timeout = request.timeout;
        let deadline = tokio::time::Instant::now() + request.timeout;
        let followed = Box::pin(self.follow(request, deadline));
        tokio::time::timeout_at(deadline, followed).await.map_err(|_| timed_out(timeout))?
    }

    /// Sends a request and follows its redirects, checking the address of each hop.
    async fn follow(&self, mut request: Outbound, deadline: tokio::time::Instant) -> Result<Arriving> {
        for _ in 0..=MOST_REDIRECTS {
            let client =
                if request.trusted { self.client.clone() } else { self.checked_client(&request.url).await? };
            let sent = Request {
                method: request.method.clone(),
                url: request.url.clone(),
                headers: request.headers.clone(),
                body: request.body.clone(),
            };
            let answer = client.stream(sent, CONNECT_TIMEOUT).await.map_err(|error| unreachable(&error))?;
            let (head, body) = answer.into_parts();
            let location = head.headers.get(header::LOCATION).and_then(|value| value.to_str().ok());
            let is_redirect =
                request.follows_redirects && matches!(head.status.as_u16(), 301..=303 | 307 | 308);
            let target = if is_redirect { location.and_then(|to| request.url.join(to).ok()) } else { None };
            // Anything but a redirect with a valid location is the response.
            let Some(to) = target else {
                let Outbound { timeout, max_body, .. } = request;
                let status = head.status;
                let headers = head.headers;
                return Ok(Arriving { status, headers, body, deadline, timeout, read: 0, max_body });
            };
            request.redirect(head.status, to);
        }
        Err(Error::new(
            Code::UpstreamUnreachable,
            format!("The request was redirected more than {MOST_REDIRECTS} times"),
        ))
    }

    /// A client that reaches the URL's host only at addresses that the rule allows.
    async fn checked_client(&self, url: &Url) -> Result<Client> {
        let (Some(host), Some(port), "http" | "https") =
            (url.host_str(), url.port_or_known_default(), url.scheme())
        else {
            return Err(Error::new(Code::ToolEgressBlocked, "Only http and https URLs can be called"));
        };
        if self.rule.names(host, port) {
            return Ok(self.client.clone());
        }
        let addresses: Vec<SocketAddr> = match host.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(address) => vec![(address, port).into()],
            Err(_) => {
                tokio::net::lookup_host((host, port)).await.map_err(|error| unreachable(&error))?.collect()
            }
        };
        // The client is pinned to the checked addresses, so a second DNS lookup cannot lead elsewhere.
        if addresses.iter().all(|address| self.rule.allows(*address)) {
            return Ok(self.client.pinned(host, addresses));
        }
        let message = format!(
            "`{host}` is not a public address, so the request was not sent. To allow it, add \
             {host}:{port} to {ALLOWED_HOSTS} in the environment of the server."
        );
        Err(Error::new(Code::ToolEgressBlocked, message).with("host", host))
    }
}

fn timed_out(timeout: Duration) -> Error {
    Error::new(Code::UpstreamTimeout, format!("There was no complete response within {timeout:?}"))
        .transient(true)
}

/// The transient error for a network failure.
fn unreachable(error: &(dyn std::error::Error + 'static)) -> Error {
    let message = format!("The request failed: {}", formwork_http::with_causes(error));
    Error::new(Code::UpstreamUnreachable, message).transient(true)
}

/// Parses external text as JSON. Invalid JSON, and JSON that is nested too deeply to store, becomes a JSON string.
pub fn json_or_text(text: &str) -> Json {
    let parsed =
        serde_json::from_str(text).ok().filter(|value| formwork_model::depth(value) <= MAX_JSON_DEPTH);
    let mut value = parsed.unwrap_or_else(|| text.into());
    // With no secrets to redact, this only replaces U+0000.
    redact(&Redactor::new(), &mut value);
    value
}

/// At most the first `most` bytes of a text.
pub fn excerpt(text: &str, most: usize) -> &str {
    let end = (0..=most.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

/// Redacts known secrets from external text, and replaces U+0000, for which the API's clients reject a whole response.
pub fn cleaned(secrets: &Redactor, text: &str) -> String {
    secrets.redact(text).replace('\0', "\u{fffd}")
}

/// Makes all texts and keys of a value [`cleaned`].
pub fn redact(secrets: &Redactor, value: &mut Json) {
    match value {
        Json::String(text) => *text = cleaned(secrets, text),
        Json::Array(items) => items.iter_mut().for_each(|item| redact(secrets, item)),
        Json::Object(members) => {
            for (name, mut member) in std::mem::take(members) {
                redact(secrets, &mut member);
                members.insert(cleaned(secrets, &name), member);
            }
        }
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}
