//! The routes that a browser opens. Every failure is a page that says how to go on.

use super::pages::{self, Pages};
use super::{form, party};
use crate::app::App;
use crate::cookies::{self, ACTIVATION, LOGIN, SIGN_IN};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::peer::Source;
use crate::query::Query;
use crate::routes::RouteResult;
use crate::routes::console::files::CONSOLE;
use crate::routing::{get, post};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use formwork_api::Client;
use formwork_control::sign_on::{Callback, Destination, Finished, Start};
use formwork_control::{PublicUrl, RelyingParty};
use formwork_core_model::ErrorCode;
use formwork_secret::{Secret, hex, random_bytes};

pub(super) const START: &str = "/auth/start";
pub(super) const ACTIVATE: &str = "/auth/activate";
pub(super) const SIGN_OUT: &str = "/auth/sign-out";
const SIGNED_IN: &str = "/auth/signed-in";
const MOST_PATH_BYTES: usize = 2_048;

pub(super) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::page(START, get(start)),
        Endpoint::page("/auth/callback", get(callback)),
        Endpoint::page(SIGNED_IN, get(signed_in)),
        Endpoint::page(SIGN_OUT, post(sign_out)),
        Endpoint::page(ACTIVATE, get(ask_for_code)),
        Endpoint::page(ACTIVATE, post(activate)),
    ]
}

/// The page that begins a sign-in at a provider, which returns to a path of the console.
pub(crate) fn start_url(site: &PublicUrl, provider: &str, return_to: &str) -> String {
    site.join(&format!(
        "{START}?provider={}&return_to={}",
        Client::segment(provider),
        Client::segment(return_to)
    ))
}

/// Shows a failure as a page, with a link to the path at which to try again.
fn or_page(app: &App, again: &str, answer: RouteResult) -> Response {
    let site = app.options.sign_on.as_deref().map(RelyingParty::public_url);
    answer.unwrap_or_else(|failure| pages::failure(failure, site.map(|site| site.join(again)).as_deref()))
}

fn redirect(site: &PublicUrl, path: &str) -> Response {
    Redirect::to(&site.join(path)).into_response()
}

/// The destination that `return_to` names. A sign-in returns only to the console, so a link cannot send a person
/// elsewhere, nor to a route of the API.
fn destination(return_to: Option<&str>) -> Result<Destination, ApiFailure> {
    let Some(target) = return_to else { return Ok(Destination::Page(SIGNED_IN.to_owned())) };
    if target == ACTIVATE {
        return Ok(Destination::Device);
    }
    let path = target.split(['?', '#']).next().unwrap_or_default().to_ascii_lowercase();
    // A browser resolves `..`, even percent-encoded, and reads `\` as `/`. Either could lead out of the console.
    let leaves = path.split('/').any(|segment| segment.replace("%2e", ".") == "..");
    let is_plain = target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if target.starts_with(CONSOLE) && target.len() <= MOST_PATH_BYTES && is_plain && !leaves {
        return Ok(Destination::Page(target.to_owned()));
    }
    Err(ApiFailure::validation(format!(
        "`return_to` must be a path of the console, which begins with `{CONSOLE}`."
    )))
}

/// Begins a sign-in: redirects to the identity provider, or shows a page on which to choose one.
async fn start(State(app): State<App>, Source(source): Source, query: Query, headers: HeaderMap) -> Response {
    let answer: RouteResult = async {
        let party = party(&app)?;
        let site = party.public_url();
        let return_to = query.text("return_to");
        // Several tabs may sign in at once, so they share the secret.
        let browser = SIGN_IN.read(site, &headers).unwrap_or_else(|| Secret::new(hex(&random_bytes::<32>())));
        let destination = destination(return_to)?;
        match app.control.sign_in.start(party, query.text("provider"), destination, &browser, &source).await?
        {
            Start::Redirect(url) => Ok(SIGN_IN.set(site, Some(&browser), Redirect::to(&url).into_response())),
            Start::Choose(providers) => Ok(Pages(site).choose(&providers, return_to)),
        }
    }
    .await;
    let again = if query.text("return_to") == Some(ACTIVATE) { ACTIVATE } else { START };
    or_page(&app, again, answer)
}

/// Finishes a sign-in when the identity provider sends the browser back.
async fn callback(
    State(app): State<App>,
    Source(source): Source,
    query: Query,
    headers: HeaderMap,
) -> Response {
    let answer: RouteResult = async {
        let party = party(&app)?;
        let site = party.public_url();
        // The cookie binds the sign-in to the browser that began it.
        let browser = SIGN_IN.read(site, &headers).ok_or_else(|| {
            let message =
                "This sign-in has expired, or began in another browser or at another address. Start again.";
            ApiFailure::new(ErrorCode::Unauthorized, message)
        })?;
        let error = query.text("error_description").or(query.text("error"));
        let code = match error {
            Some(error) => Err(error),
            None => query.text("code").ok_or("it sent no code"),
        };
        let callback =
            Callback { state: query.text("state").unwrap_or_default(), code, issuer: query.text("iss") };
        Ok(match app.control.sign_in.finish(party, callback, &browser, &source).await? {
            Finished::SignedIn(login, page) => LOGIN.set(site, Some(&login.token), redirect(site, &page)),
            Finished::Activating(secret) => ACTIVATION.set(site, Some(&secret), redirect(site, ACTIVATE)),
        })
    }
    .await;
    or_page(&app, START, answer)
}

/// Shows who is signed in, or that nobody is.
async fn signed_in(State(app): State<App>, headers: HeaderMap) -> Response {
    let answer: RouteResult = async {
        let site = party(&app)?.public_url();
        match cookies::person(&app.control, site, &Method::GET, &headers).await {
            Ok(Some(person)) => {
                let user = app.control.users.current(&person).await?;
                Ok(Pages(site).signed_in(&user.username, &person.via.rules))
            }
            Err(failure) if failure.status() != StatusCode::UNAUTHORIZED => Err(failure),
            _ => Ok(Pages(site).signed_out()),
        }
    }
    .await;
    or_page(&app, START, answer)
}

/// Ends the login in the cookie, and deletes the cookie.
async fn sign_out(State(app): State<App>, headers: HeaderMap) -> Response {
    let answer: RouteResult = async {
        let site = party(&app)?.public_url();
        cookies::end_login(&app.control, site, &headers).await?;
        Ok(LOGIN.set(site, None, redirect(site, SIGNED_IN)))
    }
    .await;
    or_page(&app, SIGNED_IN, answer)
}

/// Shows the form for a terminal's code, after a sign-in if necessary. The code is never taken from the address: the
/// person must copy it from a terminal of their own (RFC 8628 §5.4).
async fn ask_for_code(State(app): State<App>, headers: HeaderMap) -> Response {
    let answer: RouteResult = async {
        let site = party(&app)?.public_url();
        if let Some(secret) = ACTIVATION.read(site, &headers)
            && let Some(name) = app.control.sign_in.activating(&secret).await?
        {
            return Ok(Pages(site).ask_for_code(&name));
        }
        Ok(redirect(site, &format!("{START}?return_to={ACTIVATE}")))
    }
    .await;
    or_page(&app, ACTIVATE, answer)
}

/// Handles the form with a terminal's code. Without a decision it asks for confirmation, and with one it records it.
async fn activate(State(app): State<App>, Source(source): Source, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let answer: RouteResult = async {
        let site = party(&app)?.public_url();
        cookies::check_same_origin(site, &head.headers)?;
        let secret = ACTIVATION.read(site, &head.headers).unwrap_or_else(|| Secret::new(String::new()));
        let form = form(&app, body).await?;
        let code = form.text("user_code").unwrap_or_default();
        let decision = form.text("decision");
        let decision = decision.map(|decision| decision == "confirm");
        let asked = app.control.sign_in.activate(&secret, code, decision, &source).await?;
        Ok(match decision {
            None => Pages(site).confirm(&asked, &source),
            Some(confirmed) => ACTIVATION.set(site, None, pages::decided(confirmed)),
        })
    }
    .await;
    or_page(&app, ACTIVATE, answer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sign_in_returns_only_to_the_console() {
        for path in ["/ui/", "/ui/stacks/web?filter=../a#b"] {
            assert_eq!(destination(Some(path)).ok(), Some(Destination::Page(path.to_owned())));
        }
        for path in [
            "https://other.example/ui/",
            "//other.example/ui/",
            "/api/v1/tokens",
            "/uix",
            "/ui/../api/v1/drift",
            "/ui/%2E./api",
            "/ui/\\..\\api",
            "/ui/.\t./api",
            "/ui/a\r\nb",
        ] {
            assert!(destination(Some(path)).is_err(), "{path}");
        }
    }
}
