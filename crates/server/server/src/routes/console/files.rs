//! `/ui/`: the static files of the web console, a single-page application. They hold no data, so anyone may read them.

use crate::app::App;
use crate::endpoint::Endpoint;
use crate::endpoint::Pace;
use crate::failure::ApiFailure;
use crate::routes::RouteResult;
use crate::routing::get;
use crate::site;
use axum::extract::State;
use axum::http::{Uri, header};
use axum::response::{IntoResponse, Redirect};
use formwork_control::PublicUrl;
use formwork_core_model::ErrorCode;

/// The start of every path of the console.
pub(crate) const CONSOLE: &str = "/ui/";
const INDEX: &str = "index.html";
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'self'; form-action 'self'; frame-ancestors 'none'";

pub(crate) fn endpoints() -> Vec<Endpoint> {
    // A page loads many files at once, which would exhaust the small pool for unauthenticated requests. So these
    // routes use the ordinary pool.
    [("/ui", get(redirect)), (CONSOLE, get(file)), ("/ui/{*path}", get(file))]
        .map(|(path, handler)| Endpoint { pace: Pace::Prompt, ..Endpoint::page(path, handler) })
        .into()
}

/// The console's path, as a browser sees it.
fn base(app: &App) -> String {
    format!("{}{CONSOLE}", site::public(&app.options).map_or("", PublicUrl::prefix))
}

/// Redirects `/ui` to `/ui/`, and keeps the query.
async fn redirect(State(app): State<App>, uri: Uri) -> Redirect {
    let query = uri.query().map_or_default(|query| format!("?{query}"));
    Redirect::to(&format!("{}{query}", base(&app)))
}

/// Serves a file. Any other path gets `index.html`, whose scripts draw the screen for that path.
async fn file(State(app): State<App>, uri: Uri) -> RouteResult {
    let read = |path: &str| app.options.console.and_then(|read| read(path));
    let path = uri.path().strip_prefix(CONSOLE).unwrap_or_default();
    let policies = [(header::CONTENT_SECURITY_POLICY, POLICY), (header::REFERRER_POLICY, "same-origin")];
    // The index is never served as it is, because its `{{base}}` must be filled in.
    if path != INDEX
        && let Some(content) = read(path)
    {
        return Ok((policies, [(header::CONTENT_TYPE, media_type(path))], content).into_response());
    }
    let index = read(INDEX).ok_or_else(|| {
        let message = "The console has no `index.html`. Correct or unset `FORMWORK_CONSOLE_DIR`.";
        ApiFailure::new(ErrorCode::ResourceNotFound, message)
    })?;
    // Only these two need escaping: HTML's other special characters are percent-encoded in a URL's path.
    let base = base(&app).replace('&', "&amp;").replace('\'', "&#39;");
    let page = String::from_utf8_lossy(&index).replace("{{base}}", &base);
    Ok((policies, [(header::CONTENT_TYPE, media_type(INDEX))], page).into_response())
}

fn media_type(path: &str) -> &'static str {
    match path.rsplit('.').next().unwrap_or_default() {
        "html" => "text/html; charset=utf-8",
        "js" | "mjs" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        _ => "text/plain; charset=utf-8",
    }
}
