//! A client with a cookie jar. It reaches the server through its router, and the provider on loopback.

use super::SITE;
use crate::world::{Reply, World};
use axum::body::Body;
use axum::http::{HeaderMap, Method, Request, header};
use formwork_http::{Limits, Url};
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) const LOGIN_COOKIE: &str = "__Host-formwork_login";

pub(super) struct Browser {
    /// The server that the next request reaches.
    pub(super) server: World,
    /// The `Origin` of its forms.
    pub(super) origin: &'static str,
    cookies: BTreeMap<String, String>,
}

impl Browser {
    pub(super) fn at(server: &World) -> Self {
        Self { server: server.bearing(""), origin: SITE, cookies: BTreeMap::new() }
    }

    pub(super) fn login(&self) -> Option<&str> {
        self.cookies.get(LOGIN_COOKIE).map(String::as_str)
    }

    /// Sends one request to a URL or to a path of the server. With a form, it is a `POST`.
    pub(super) async fn send(&mut self, url: &str, form: Option<&str>) -> Reply {
        let cookies: Vec<_> = self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let mut headers = HeaderMap::new();
        headers.insert(header::COOKIE, cookies.join("; ").parse().expect("a header"));
        if form.is_some() {
            headers
                .insert(header::CONTENT_TYPE, "application/x-www-form-urlencoded".parse().expect("a header"));
            headers.insert(header::ORIGIN, self.origin.parse().expect("a header"));
        }
        let (method, body) =
            form.map_or((Method::GET, String::new()), |form| (Method::POST, form.to_owned()));
        let url = url.strip_prefix(SITE).unwrap_or(url);
        let reply = if url.starts_with('/') {
            let mut request =
                Request::builder().method(method).uri(url).body(Body::from(body)).expect("a request");
            *request.headers_mut() = headers;
            self.server.answer(request).await
        } else {
            fetch(method, url, headers, body).await
        };
        for cookie in reply.headers.get_all(header::SET_COOKIE) {
            let pair = cookie.to_str().expect("text").split(';').next().and_then(|pair| pair.split_once('='));
            match pair.expect("a name and a value") {
                (name, "") => self.cookies.remove(name),
                (name, value) => self.cookies.insert(name.to_owned(), value.to_owned()),
            };
        }
        reply
    }

    /// Follows redirects and fills in the provider's forms, until the provider sends it back. Returns that URL.
    pub(super) async fn until_callback(&mut self, url: &str, subject: &str) -> String {
        let mut url = Url::parse(SITE).and_then(|site| site.join(url)).expect("a URL");
        for _ in 0..20 {
            if url.path() == "/auth/callback" {
                return url.into();
            }
            let mut reply = self.send(url.as_str(), None).await;
            if reply.status == 200 {
                let prompt = if reply.text.contains("name=\"password\"") { "login" } else { "consent" };
                reply = self
                    .send(url.as_str(), Some(&format!("prompt={prompt}&login={subject}&password=any")))
                    .await;
            }
            url = url.join(location(&reply)).expect("a URL");
        }
        panic!("no callback after twenty requests");
    }

    /// Opens a page of the server, or the one that it redirects to.
    pub(super) async fn open(&mut self, url: &str) -> Reply {
        let reply = self.send(url, None).await;
        if reply.status == 303 { self.send(location(&reply), None).await } else { reply }
    }

    /// Signs in, and returns the page at the end.
    pub(super) async fn sign_in(&mut self, url: &str, subject: &str) -> Reply {
        let callback = self.until_callback(url, subject).await;
        self.open(&callback).await
    }
}

pub(super) fn location(reply: &Reply) -> &str {
    let location = reply.headers.get(header::LOCATION).and_then(|location| location.to_str().ok());
    location.unwrap_or_else(|| panic!("no redirect: {} {}", reply.status, reply.text))
}

/// Sends a request to the provider.
pub(super) async fn fetch(method: Method, url: &str, headers: HeaderMap, body: String) -> Reply {
    assert!(url.starts_with("http://127.0.0.1:"), "{url}");
    let request =
        formwork_http::Request { method, url: url.parse().expect("a URL"), headers, body: body.into() };
    let limits =
        Limits { deadline: tokio::time::Instant::now() + Duration::from_secs(120), max_body: 1 << 20 };
    let (head, body) =
        formwork_http::Client::default().exchange(request, limits).await.expect("an answer").into_parts();
    let text = String::from_utf8_lossy(&body).into_owned();
    Reply {
        status: head.status.as_u16(),
        headers: head.headers,
        body: serde_json::from_str(&text).unwrap_or_default(),
        text,
    }
}
