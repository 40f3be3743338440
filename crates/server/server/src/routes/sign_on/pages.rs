//! The HTML of the sign-in pages. They have no scripts, load nothing, and cannot be framed.

use super::browser::{ACTIVATE, SIGN_OUT, START};
use crate::failure::ApiFailure;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use formwork_api::Client;
use formwork_control::PublicUrl;
use formwork_control::sign_on::DeviceRequest;
use formwork_secret::{hex, random_bytes};
use std::fmt::{self, Write as _};

const STYLE: &str = include_str!("pages.css");

/// Displays a text with HTML escapes, for an element or a quoted attribute.
struct Text<'a>(&'a str);

impl fmt::Display for Text<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|character| match character {
            '&' | '<' | '>' | '"' | '\'' => write!(formatter, "&#{};", u32::from(character)),
            other => formatter.write_char(other),
        })
    }
}

/// The pages that link to others, at the server's public address.
#[derive(Clone, Copy)]
pub(super) struct Pages<'a>(pub(super) &'a PublicUrl);

impl Pages<'_> {
    /// The public URL of a path, escaped for HTML.
    fn address(self, path: &str) -> String {
        Text(&self.0.join(path)).to_string()
    }

    /// The page that lists the identity providers.
    pub(super) fn choose(self, providers: &[String], return_to: Option<&str>) -> Response {
        let back = return_to.map_or_default(|path| format!("&return_to={}", Client::segment(path)));
        let link = |name: &String| {
            let address = self.address(&format!("{START}?provider={}{back}", Client::segment(name)));
            format!("<li><a href=\"{address}\">{}</a></li>", Text(name))
        };
        let links: Vec<_> = providers.iter().map(link).collect();
        page("Sign in", &format!("<p>Choose your identity provider.</p>\n<ul>\n{}\n</ul>", links.join("\n")))
    }

    /// The page that shows the user and the matching sign-on rules.
    pub(super) fn signed_in(self, name: &str, rules: &[String]) -> Response {
        let rules = if rules.is_empty() { "none".to_owned() } else { rules.join(", ") };
        let body = format!(
            "<dl>\n<dt>User</dt><dd>{}</dd>\n<dt>Matching rules</dt><dd>{}</dd>\n</dl>\n\
             <form method=\"post\" action=\"{}\"><button>Sign out</button></form>",
            Text(name),
            Text(&rules),
            self.address(SIGN_OUT),
        );
        page("You are signed in", &body)
    }

    pub(super) fn signed_out(self) -> Response {
        page("You are signed out", &format!("<p><a href=\"{}\">Sign in</a></p>", self.address(START)))
    }

    /// The page with the form for a terminal's code.
    pub(super) fn ask_for_code(self, name: &str) -> Response {
        let body = format!(
            "<p>You are {}.</p>\n<form method=\"post\" action=\"{}\">\n\
             <label for=\"code\">The code that <code>formwork login</code> shows in your terminal</label>\n\
             <input id=\"code\" name=\"user_code\" required autofocus autocomplete=\"off\" spellcheck=\"false\" \
             maxlength=\"20\">\n<button>Continue</button>\n</form>",
            Text(name),
            self.address(ACTIVATE),
        );
        page("Sign in a terminal", &body)
    }

    /// The page on which a person confirms or declines a terminal's sign-in. `browser` is this browser's address.
    pub(super) fn confirm(self, asked: &DeviceRequest, browser: &str) -> Response {
        let code = Text(&asked.user_code);
        let name = Text(&asked.name);
        let source = Text(&asked.source);
        let body = format!(
            "<dl>\n<dt>Code</dt><dd>{code}</dd>\n<dt>Requested from</dt><dd>{source}</dd>\n\
             <dt>This browser</dt><dd>{}</dd>\n</dl>\n\
             <p>The terminal will act as {name} for twelve hours. Confirm only if you ran <code>formwork login</code> \
             yourself. If someone sent you this code, decline.</p>\n\
             <form method=\"post\" action=\"{}\">\n<input type=\"hidden\" name=\"user_code\" value=\"{code}\">\n\
             <button name=\"decision\" value=\"confirm\">Confirm</button>\n\
             <button name=\"decision\" value=\"decline\">Decline</button>\n</form>",
            Text(browser),
            self.address(ACTIVATE),
        );
        page("Is this your terminal?", &body)
    }
}

/// The page shown after a person confirms or declines a terminal's sign-in.
pub(super) fn decided(confirmed: bool) -> Response {
    if confirmed {
        page("The terminal is signed in", "<p>You can close this page.</p>")
    } else {
        page("You declined the sign-in", "<p>The code no longer works.</p>")
    }
}

/// A failure, with a link to the address at which to try again.
pub(super) fn failure(failure: ApiFailure, again: Option<&str>) -> Response {
    let (status, error) = failure.into_public();
    let link = again.map(|address| format!("\n<p><a href=\"{}\">Try again</a></p>", Text(address)));
    let body = format!("<p>{}</p>{}", Text(&error.message), link.unwrap_or_default());
    // A 401 would have to name a scheme of authentication, and these pages have none.
    let status = if status == StatusCode::UNAUTHORIZED { StatusCode::FORBIDDEN } else { status };
    (status, page("Sign-in failed", &body)).into_response()
}

/// A whole HTML page, with a content security policy that allows only its own style. `body` must be escaped already.
fn page(title: &'static str, body: &str) -> Response {
    let nonce = hex(&random_bytes::<16>());
    let html = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<title>{title} - Formwork</title>\n\
         <style nonce=\"{nonce}\">\n{STYLE}</style>\n<main>\n<h1>{title}</h1>\n{body}\n</main>\n</html>\n"
    );
    let mut response = Html(html).into_response();
    let policy = format!(
        "default-src 'none'; style-src 'nonce-{nonce}'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    );
    if let Ok(policy) = HeaderValue::try_from(policy) {
        response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    // With `no-referrer`, a browser sends its forms with `Origin: null`.
    response.headers_mut().insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    response
}
