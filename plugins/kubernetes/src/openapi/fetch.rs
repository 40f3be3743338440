//! Reads the version and the OpenAPI documents of a cluster, with the user's own kubeconfig.

use super::{OpenApi, members};
use crate::calls::live_minor;
use crate::connection::{self, Session};
use crate::failure::{Cause, Failure};
use crate::kinds;
use crate::object::group_of;
use formwork_core_model::Json;
use formwork_secret::Redactor;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// The time limit of all requests together.
const TIME_LIMIT: Duration = Duration::from_secs(300);
/// The most documents that are read, and how many at once.
const MAX_DOCUMENTS: usize = 2_000;
const PARALLEL: usize = 4;
/// The most mebibytes of all documents together.
const MAX_MEBIBYTES: usize = 512;

/// A cluster's description of its API.
#[derive(Debug)]
pub struct Fetched {
    /// The server's host and port.
    pub host: String,
    /// Its minor version.
    pub minor: u32,
    /// Its kinds and their schemas.
    pub api: OpenApi,
    /// The API versions and the kinds that could not be read, each with the reason.
    pub unread: Vec<(String, String)>,
}

/// Reads the built-in API groups of a context's cluster, and the other groups that `is_wanted` accepts. It only reads,
/// and needs no permission beyond those of every authenticated user.
///
/// # Errors
/// A message if the cluster cannot be reached, or does not give its version or its built-in groups.
pub fn fetch<'a>(
    kubeconfig: Option<&'a Path>,
    context: Option<&'a str>,
    is_wanted: &'a (dyn Fn(&str) -> bool + Sync),
) -> BoxFuture<'a, Result<Fetched, String>> {
    Box::pin(async move {
        let fetched = async {
            let session = connection::of_user(kubeconfig, context, Instant::now() + TIME_LIMIT).await?;
            read(&session, is_wanted).await
        };
        fetched.await.map_err(|failure| failure.shown(&Redactor::new()).message)
    })
}

/// Reads the cluster's version, and the OpenAPI document of each built-in or wanted API version.
async fn read(session: &Session, is_wanted: &(dyn Fn(&str) -> bool + Sync)) -> Result<Fetched, Failure> {
    let host = session.host().to_owned();
    let minor = live_minor(session).await?;
    let mut fetched = Fetched { host, minor, api: OpenApi::default(), unread: Vec::new() };
    let index = match session.get("/openapi/v3").await {
        // Servers before 1.24 have only version 2, and may deny a path that they do not know.
        Err(failure) if matches!(failure.cause, Cause::NoKind | Cause::Missing | Cause::Denied) => {
            fetched.api.add(session.get("/openapi/v2").await?);
            return Ok(fetched);
        }
        index => index?,
    };
    let mut wanted: Vec<String> =
        members(&index["paths"]).filter_map(|(path, _)| api_version(path)).collect();
    wanted.retain(|api_version| kinds::has_version(api_version) || is_wanted(group_of(api_version)));
    if wanted.len() > MAX_DOCUMENTS {
        let message =
            format!("the cluster has over {MAX_DOCUMENTS} API versions: choose some with `--groups`");
        return Err(Failure::new(Cause::Invalid, message));
    }
    // Built-in APIs come first, since the first schema of a name stays. An aggregated API may repeat Kubernetes'
    // schemas, from another release.
    wanted.sort_by_key(|api_version| !kinds::has_version(api_version));
    let get = |api_version: String| async move {
        let root = if group_of(&api_version).is_empty() { "api" } else { "apis" };
        let document = session.get(&format!("/openapi/v3/{root}/{api_version}")).await;
        // For an extension, discovery reveals the kinds that its OpenAPI document lacks.
        let discovery = if document.is_ok() && !kinds::has_version(&api_version) {
            session.get(&format!("/{root}/{api_version}")).await.unwrap_or_default()
        } else {
            Json::Null
        };
        (api_version, document, discovery)
    };
    let mut documents = stream::iter(wanted).map(get).buffered(PARALLEL);
    let mut bytes = 0;
    while let Some((api_version, document, discovery)) = documents.next().await {
        match document {
            Ok(document) => {
                bytes += document.to_string().len();
                if bytes > MAX_MEBIBYTES << 20 {
                    let message = format!(
                        "the cluster's OpenAPI is over {MAX_MEBIBYTES} MiB: choose some of it with `--groups`"
                    );
                    return Err(Failure::new(Cause::Invalid, message));
                }
                fetched.api.add(document);
                for kind in fetched.api.undescribed(&api_version, &discovery) {
                    let reason = "the server has the kind, but its OpenAPI does not. Pass its CRD to \
                                  `formwork schema from-crd`";
                    fetched.unread.push((format!("{api_version}/{kind}"), reason.to_owned()));
                }
            }
            // A failing extension is only reported, but a built-in API is required.
            Err(failure) if kinds::has_version(&api_version) || Instant::now() >= session.deadline => {
                return Err(failure);
            }
            Err(failure) => fetched.unread.push((api_version, failure.shown(&Redactor::new()).message)),
        }
    }
    Ok(fetched)
}

/// `apps/v1` for the index's entry `apis/apps/v1`; `None` for an entry that is not a group's version.
fn api_version(path: &str) -> Option<String> {
    match path.split('/').collect::<Vec<_>>()[..] {
        ["api", version] if kinds::is_word(version) => Some(version.to_owned()),
        ["apis", group, version] if kinds::is_word(group) && kinds::is_word(version) => {
            Some(format!("{group}/{version}"))
        }
        _ => None,
    }
}
