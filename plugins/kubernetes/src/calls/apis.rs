//! The APIs that a cluster serves: their discovery, and the rejection of an object of one that it lacks.

use super::{resolve, resources_of};
use crate::capabilities::Discovery;
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::kinds;
use crate::object::{Identity, items, join_version, text};
use formwork_core_model::Json;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;

/// The aggregated document, which has all kinds, or else the list of groups.
const FORMATS: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
                       application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json";
/// How long the server of one API version may take to list its kinds.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);
/// The built-in groups of which the schema has no kind.
const UNTYPED_GROUPS: [&str; 2] = ["events.k8s.io", "extensions"];

/// Asks a cluster for its version and its APIs. Any user may do that.
pub(crate) async fn discover(session: &Session) -> Result<Discovery, Failure> {
    let version = session.get("/version").await?;
    let core = index(session, "/api").await?;
    let groups = index(session, "/apis").await?;
    let mut discovery = Discovery {
        version: text(&version["gitVersion"]).to_owned(),
        minor: text(&version["minor"]).to_owned(),
        ..Discovery::default()
    };
    // The API versions whose kinds need a request of their own, because the server does not aggregate discovery.
    let mut unlisted = Vec::new();
    for document in [&core, &groups] {
        let count = discovery.apis.len() + unlisted.len();
        add_aggregated(&mut discovery, document);
        unlisted.extend(api_versions(document));
        // Every cluster has APIs in both documents. If an empty one were accepted, a chart would be rendered as if
        // those APIs did not exist.
        if discovery.apis.len() + unlisted.len() == count {
            return Err(Failure::new(
                Cause::Target,
                format!("the server at {} lists no APIs", session.host()),
            ));
        }
    }
    let lists = join_all(unlisted.iter().map(|api_version| kinds_of(session, api_version))).await;
    for (api_version, kinds) in unlisted.into_iter().zip(lists) {
        if kinds.is_none() {
            discovery.unavailable.insert(api_version.to_owned());
        }
        discovery.apis.insert(api_version.to_owned(), kinds.unwrap_or_default());
    }
    Ok(discovery)
}

/// The document of `/api` or `/apis`, aggregated if the server can do that.
pub(super) async fn index(session: &Session, path: &str) -> Result<Json, Failure> {
    let request = hyper::Request::get(path).header(hyper::header::ACCEPT, FORMATS).body(Vec::new());
    Ok(session.send(request.map_err(kube::core::request::Error::BuildRequest)).await?.body)
}

/// Adds the API versions of an aggregated document. As for Helm, the kinds of subresources count.
fn add_aggregated(discovery: &mut Discovery, document: &Json) {
    for group in items(&document["items"]) {
        for version in items(&group["versions"]) {
            let api_version = join_version(text(&group["metadata"]["name"]), text(&version["version"]));
            let resources = items(&version["resources"]);
            let subresources = resources.iter().flat_map(|resource| items(&resource["subresources"]));
            let kinds =
                resources.iter().chain(subresources).map(|resource| text(&resource["responseKind"]["kind"]));
            if version["freshness"] == "Stale" {
                discovery.unavailable.insert(api_version.clone());
            }
            discovery
                .apis
                .insert(api_version, kinds.filter(|kind| !kind.is_empty()).map(str::to_owned).collect());
        }
    }
}

/// The API versions of a document that is not aggregated.
fn api_versions(document: &Json) -> Vec<&str> {
    let of_groups = items(&document["groups"]).iter().flat_map(|group| items(&group["versions"]));
    items(&document["versions"])
        .iter()
        .chain(of_groups.map(|version| &version["groupVersion"]))
        .map(text)
        .collect()
}

/// Lists the kinds of one API version; `None` if its server fails or does not respond in time.
async fn kinds_of(session: &Session, api_version: &str) -> Option<BTreeSet<String>> {
    let list = tokio::time::timeout(LIST_TIMEOUT, resources_of(session, api_version)).await.ok()?.ok()?;
    Some(items(&list["resources"]).iter().map(|resource| text(&resource["kind"]).to_owned()).collect())
}

/// Rejects an object of an alpha or beta version of a built-in group that the cluster does not serve. Any other kind
/// may be defined by the time that it is written.
pub(crate) async fn check_not_removed(session: &Session, object: &Json) -> Result<(), Failure> {
    let api_version = text(&object["apiVersion"]);
    let Some((group, version)) = api_version.split_once('/') else { return Ok(()) };
    let is_built_in = UNTYPED_GROUPS.contains(&group) || kinds::all().iter().any(|kind| kind.group == group);
    if !(is_built_in && (version.contains("alpha") || version.contains("beta"))) {
        return Ok(());
    }
    let kind = text(&object["kind"]);
    // Only the kind is looked up, so the identity needs no name.
    let identity = Identity::new(api_version, kind, "", "");
    if !resolve(session, &identity).await.is_err_and(|failure| failure.cause == Cause::NoKind) {
        return Ok(());
    }
    // If the schema has the kind in another version, suggest that version.
    let way_out = match crate::manifests::in_any_version(group, kind) {
        Some(successor) => format!(
            "Use `{0}`. In a chart or another source, add a rule with `set {{ [\"apiVersion\"] = \"{0}\" }}`, or with `omit = true`",
            successor.api_version
        ),
        None => "In a chart or another source, leave it out with a rule that has `omit = true`".to_owned(),
    };
    let message = format!(
        "the cluster has no `{kind}` in `{api_version}`, which was removed or is turned off. {way_out}"
    );
    Err(Failure::invalid("apiVersion", message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_api_whose_server_does_not_answer_is_listed_and_marked() {
        let resource = json!({"responseKind": {"kind": "Cart"}, "subresources": [{"responseKind": {"kind": "Scale"}}, {}]});
        let document = json!({"items": [
            {"metadata": {}, "versions": [{"version": "v1", "resources": [resource]}]},
            {"metadata": {"name": "metrics.k8s.io"}, "versions": [{"version": "v1beta1", "freshness": "Stale"}]},
        ]});
        let mut discovery = Discovery::default();
        add_aggregated(&mut discovery, &document);
        assert_eq!(json!(discovery.apis), json!({"metrics.k8s.io/v1beta1": [], "v1": ["Cart", "Scale"]}));
        assert_eq!(json!(discovery.unavailable), json!(["metrics.k8s.io/v1beta1"]));
        assert_eq!(api_versions(&document), [""; 0]);
        assert_eq!(api_versions(&json!({"versions": ["v1"]})), ["v1"]);
        assert_eq!(
            api_versions(&json!({"groups": [{"versions": [{"groupVersion": "apps/v1"}]}]})),
            ["apps/v1"]
        );
    }
}
