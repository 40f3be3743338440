//! `/console`: signing a browser in and out. Everything else that the console does goes through the public API.

pub(crate) mod files;

use super::sign_on::start_url;
use super::{Admitted, BodyReader, RouteResult, json, ok};
use crate::app::App;
use crate::cookies::{self, LOGIN};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::peer::{Peer, Source};
use crate::routing::{get, post};
use crate::site;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::IntoResponse;
use files::CONSOLE;
use formwork_api as wire;
use formwork_control::sign_on::LINK_SECONDS;
use formwork_secret::Secret;

/// The most bytes of a sign-in.
const LOGIN_BODY: usize = 8 << 10;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let route = |path: &str, id: &str, summary: &str, handler| {
        Endpoint::new(format!("/console/{path}"), id, summary, handler)
    };
    vec![
        route("options", "getConsoleOptions", "List the ways to sign in", get(options))
            .open()
            .returns::<wire::ConsoleOptions>(200),
        route("links", "createConsoleLink", "Create a link that signs a browser in", post(link))
            .returns::<wire::ConsoleLink>(201)
            .refuses(&[400, 401, 403, 429]),
        route("login", "consoleLogin", "Sign a browser in, with a cookie", post(login))
            .open()
            .takes::<wire::ConsoleLogin>()
            .answers_nothing()
            .refuses(&[400, 401, 403, 429]),
        route("logout", "consoleLogout", "End the login in a browser's cookie", post(logout))
            .open()
            .answers_nothing()
            .refuses(&[400, 403]),
    ]
}

/// Lists the ways to sign in: by password, and through each identity provider.
async fn options(State(app): State<App>) -> RouteResult {
    let mut options = wire::ConsoleOptions {
        password: app.control.sign_in.accepts_passwords() && app.control.users.has_users().await?,
        ..Default::default()
    };
    if let Some(site) = site::public(&app.options) {
        for name in app.control.sign_in.provider_names().await? {
            options.providers.push(wire::ConsoleProvider { url: start_url(site, &name, CONSOLE), name });
        }
    }
    ok(&options)
}

/// Creates a code that signs a browser in as the caller, with a link if the server knows its own address.
async fn link(
    Admitted { app, principal, .. }: Admitted,
    (peer, Source(source)): (Peer, Source),
    headers: HeaderMap,
) -> RouteResult {
    let server = match site::public(&app.options) {
        Some(site) => Some(site.join("")),
        None if peer.is_owner() => Some(app.options.listening.ok_or_else(site::not_listening)?.local_url()),
        // A proxy may have changed `Host`, so it is only checked.
        None => site::public_url(&app.options, &headers).map(|_| None)?,
    };
    let code = app.control.sign_in.create_link(&principal, &source).await?.into_exposed();
    // A browser does not send the fragment, so the code is in no proxy's log.
    let url = server.map(|server| format!("{server}{CONSOLE}#code={code}"));
    json(StatusCode::CREATED, &wire::ConsoleLink { code, url, expires_in: LINK_SECONDS })
}

/// Signs a browser in with a password or a link's code, and sets the login cookie.
async fn login(State(app): State<App>, Source(source): Source, request: Request) -> RouteResult {
    let headers = request.headers().clone();
    let body: wire::ConsoleLogin = BodyReader::open(LOGIN_BODY).read_open(&app, request).await?;
    let (username, secret) = match (body.username, body.password, body.code) {
        (username @ Some(_), Some(secret), None) | (username @ None, None, Some(secret)) => {
            (username, Secret::new(secret))
        }
        (username, password, code) => {
            let absent = [("username", username), ("password", password)].into_iter();
            let missing: Vec<_> = absent.filter(|(_, value)| value.is_none()).map(|(name, _)| name).collect();
            let failure = if code.is_none() { ApiFailure::of_fields(&[], &missing) } else { None };
            return Err(failure.unwrap_or_else(|| {
                ApiFailure::validation("Send either `username` and `password`, or `code`")
            }));
        }
    };
    // Another site must not sign the browser in to an account of its choice.
    let site = site::public_url(&app.options, &headers)?;
    cookies::check_same_origin(&site, &headers)?;
    let token = match username {
        Some(username) => app.control.users.login(&username, secret, &source).await?.token,
        None => app.control.sign_in.redeem_link(&secret, &source).await?.token,
    };
    Ok(LOGIN.set(&site, Some(&token), StatusCode::NO_CONTENT.into_response()))
}

/// Ends the login in the cookie, and deletes the cookie.
async fn logout(State(app): State<App>, headers: HeaderMap) -> RouteResult {
    let site = site::public_url(&app.options, &headers)?;
    cookies::end_login(&app.control, &site, &headers).await?;
    Ok(LOGIN.set(&site, None, StatusCode::NO_CONTENT.into_response()))
}
