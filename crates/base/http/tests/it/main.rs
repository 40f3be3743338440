//! The client against servers and proxies that each test starts on loopback.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod certificates;
mod downloads;
mod proxies;
mod requests;
mod servers;

use formwork_http::header::HeaderMap;
use formwork_http::{Client, DownloadError, Error, Limits, Method, Request, parse_url};
use std::time::Duration;
use tokio::time::Instant;

/// Long enough for a busy machine. Only a hang reaches it.
const PATIENCE: Duration = Duration::from_secs(60);
const MAX_BODY: usize = 1000;

fn limits(time: Duration) -> Limits {
    Limits { deadline: Instant::now() + time, max_body: MAX_BODY }
}

/// Posts `{}`, and returns the status and the body.
async fn post(client: &Client, url: &str, time: Duration) -> Result<(u16, String), Error> {
    let request = Request { body: "{}".into(), ..Request::new(Method::POST, parse_url(url).unwrap()) };
    let response = client.exchange(request, limits(time)).await?;
    Ok((response.status().as_u16(), String::from_utf8_lossy(response.body()).into_owned()))
}

async fn download(client: &Client, url: &str) -> Result<String, DownloadError> {
    let body =
        client.download(parse_url(url).unwrap(), limits(PATIENCE), |_| HeaderMap::new(), |_| None).await?;
    Ok(String::from_utf8_lossy(&body).into_owned())
}
