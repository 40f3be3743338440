//! One POST to a handler, limited in time and size.
//!
//! [`formwork_http::Client::exchange`] has no pool, no retry and no redirect, so nothing is sent
//! twice, and a failure says whether anything was sent.

use crate::endpoint::Endpoint;
use crate::failure::{Effect, Reason};
use bytes::Bytes;
use formwork_http::header::{HeaderMap, HeaderName, HeaderValue, InvalidHeaderValue};
use formwork_http::{Client, Error, Limits, Method, Proxies, Request, Roots, StatusCode, with_causes};
use std::time::Duration;
use tokio::time::Instant;

/// The largest answer that is read, in bytes.
pub const LARGEST_ANSWER: usize = 1024 * 1024;

/// A request.
#[derive(Debug)]
pub(crate) struct Post<'a> {
    pub(crate) endpoint: &'a Endpoint,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: Bytes,
    pub(crate) timeout: Duration,
}

/// A response, whatever its status.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) body: Bytes,
}

/// Sends requests to handlers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Transport(Client);

impl Transport {
    /// Trusts the system's certificate authorities. A handler on this machine is reached without a proxy.
    pub(crate) fn new(proxies: Proxies) -> Self {
        Self(Client::new(proxies.except_loopback(), Roots::default()))
    }

    /// Sends a request, once.
    pub(crate) async fn post(&self, post: Post<'_>) -> Result<Reply, Reason> {
        let Post { endpoint, headers, body, timeout } = post;
        let headers = header_map(&headers)
            .map_err(|error| Reason { detail: format!("request failed: {error}"), effect: Effect::None })?;
        let request = Request { method: Method::POST, url: endpoint.url(), headers, body };
        let limits = Limits { deadline: Instant::now() + timeout, max_body: LARGEST_ANSWER };
        match self.0.exchange(request, limits).await {
            Ok(response) => Ok(Reply { status: response.status(), body: response.into_body() }),
            Err(error) => Err(no_reply(&error, endpoint, timeout)),
        }
    }
}

/// The reason for a request that got no response. It may have had an effect if it was sent.
pub(crate) fn no_reply(error: &Error, endpoint: &Endpoint, timeout: Duration) -> Reason {
    let unreachable = |cause: String| format!("request failed: cannot reach {endpoint}: {cause}");
    let detail = match error {
        Error::Timeout { .. } => format!("request timed out after {}ms", timeout.as_millis()),
        Error::TooLarge { .. } => format!("response body was larger than {LARGEST_ANSWER} bytes"),
        Error::Broken(_) => format!("request failed: {}", with_causes(error)),
        Error::Connect { proxy: None, source } => unreachable(with_causes(source)),
        Error::Connect { .. } | Error::Proxy(_) => unreachable(with_causes(error)),
    };
    Reason { detail, effect: if error.may_have_been_sent() { Effect::Unknown } else { Effect::None } }
}

/// Combines the headers that every request has with a request's `own`.
fn header_map(own: &[(&'static str, String)]) -> Result<HeaderMap, InvalidHeaderValue> {
    let fixed =
        [("content-type", "application/json"), ("accept", "application/json"), ("connection", "close")];
    let mut headers = HeaderMap::new();
    for (name, value) in fixed.into_iter().chain(own.iter().map(|(name, value)| (*name, value.as_str()))) {
        let name = name.parse::<HeaderName>().expect("the names are constants");
        headers.insert(name, HeaderValue::from_str(value)?);
    }
    Ok(headers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_test_server::{ClosedPort, Server};

    const ANSWER: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";

    /// Starts a server that sends `answer` and closes.
    fn answering(answer: &'static [u8]) -> Server {
        Server::raw(None, move |connection| {
            connection.request()?;
            connection.send(answer)
        })
    }

    async fn post_with(transport: &Transport, url: &str, timeout_millis: u64) -> Result<Reply, Reason> {
        let endpoint = Endpoint::parse(url).expect("a URL");
        let post = Post {
            endpoint: &endpoint,
            headers: vec![(crate::SIGNATURE_HEADER, "t=1,v1=00".to_owned())],
            body: Bytes::from_static(b"{}"),
            timeout: Duration::from_millis(timeout_millis),
        };
        transport.post(post).await
    }

    async fn post(url: &str, timeout_millis: u64) -> Result<Reply, Reason> {
        post_with(&Transport::default(), url, timeout_millis).await
    }

    #[tokio::test]
    async fn nobody_listening_means_nothing_was_sent() {
        let closed = ClosedPort::reserve();
        let url = format!("{}/", closed.url());
        let failure = post(&format!("{url}?key=canary"), 60_000).await.expect_err("nobody is there");
        let Reason { detail: message, effect: Effect::None } = failure else { panic!("{failure:?}") };
        assert!(
            message.starts_with(&format!("request failed: cannot reach {url}: Connection refused")),
            "{message}"
        );
    }

    #[tokio::test]
    async fn only_a_handler_on_another_machine_is_reached_through_the_proxy() {
        let proxy = answering(b"HTTP/1.1 202 Accepted\r\ncontent-length: 0\r\n\r\n");
        let transport = Transport::new(Proxies::fixed(proxy.url(), &[]).expect("a proxy"));
        let far = post_with(&transport, "http://handler.invalid/", 60_000).await.expect("the proxy answers");
        let near = post_with(&transport, answering(ANSWER).url(), 60_000).await.expect("the handler answers");
        assert_eq!((far.status, near.status), (StatusCode::ACCEPTED, StatusCode::OK));
    }

    #[tokio::test]
    async fn an_answer_that_does_not_come_is_waited_for_until_the_timeout() {
        let mut millis = 1_000;
        loop {
            match post(Server::silent().url(), millis).await.expect_err("no answer") {
                Reason { detail, effect: Effect::Unknown } if detail.starts_with("request timed out") => {
                    break;
                }
                // A slow machine may need longer to connect.
                Reason { effect: Effect::None, .. } if millis < 60_000 => millis *= 4,
                failure => panic!("{failure:?}"),
            }
        }
    }

    #[tokio::test]
    async fn an_answer_that_breaks_off_or_makes_no_sense_is_none() {
        for answer in [
            &b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n{"[..],
            b"what?\r\n\r\n",
            b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n",
        ] {
            let failure = post(answering(answer).url(), 60_000).await.expect_err("no answer");
            assert!(failure.detail.starts_with("request failed: "), "{failure:?}");
            assert_eq!(failure.effect, Effect::Unknown);
        }
    }

    #[tokio::test]
    async fn more_than_the_bound_is_not_read() {
        let server = answering(b"HTTP/1.1 200 OK\r\ncontent-length: 99999999\r\n\r\n");
        let failure = post(server.url(), 60_000).await.expect_err("too much");
        assert!(failure.detail.starts_with("response body was larger"), "{failure:?}");
        assert_eq!(failure.effect, Effect::Unknown);
    }
}
