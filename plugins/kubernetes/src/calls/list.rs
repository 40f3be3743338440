//! Lists, for discovery and for reading many objects at once.

use super::{api_of, collection};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::generated_values::SECRET_TYPE;
use crate::kinds::Kind;
use crate::object::{Identity, Secrets, Type, is_system, items, note_additions, observed, text};
use formwork_core_model::reserved::NATIVE_IDS;
use formwork_core_model::{Json, NativeId};
use formwork_plugin::{ListRequest, ListResult};
use kube::core::params::ListParams;
use std::collections::BTreeSet;

const DEFAULT_PAGE: u32 = 100;
/// The properties in one page, in bytes. Objects beyond that are listed by id only, and read singly.
const MAX_PAGE_BYTES: usize = 3 << 20;

/// A page of the objects that can be discovered, or of those that the request names.
pub(crate) async fn list(session: &Session, of: Type, request: &ListRequest) -> Result<ListResult, Failure> {
    let Type::BuiltIn(kind) = of else { return Ok(ListResult::default()) };
    let wanted: Option<BTreeSet<&str>> =
        request.list_parameters.get(NATIVE_IDS).map(|ids| items(ids).iter().map(text).collect());
    // Naming the namespaces needs fewer permissions, and skips the objects of all others.
    let namespace_of =
        |id: &&'_ str| id.split_once('/').map_or(String::new(), |(namespace, _)| namespace.to_owned());
    let namespaces: BTreeSet<String> =
        wanted.as_ref().map_or_else(|| [String::new()].into(), |ids| ids.iter().map(namespace_of).collect());
    // A page token is `NAMESPACE/CONTINUE_TOKEN`, since the namespaces are listed one after another.
    let first = namespaces.first().map_or("", String::as_str);
    let (namespace, rest) =
        request.page_token.as_deref().and_then(|token| token.split_once('/')).unwrap_or((first, ""));

    let size = if request.page_size == 0 { DEFAULT_PAGE } else { request.page_size };
    let mut parameters = ListParams::default().limit(size);
    parameters.continue_token = Some(rest.to_owned()).filter(|token| !token.is_empty());
    let mut page = match session.send(collection(&api_of(kind), namespace).list(&parameters)).await {
        // The plugin has the kinds of all Kubernetes versions, so this cluster may lack one. If the core API responds,
        // the kind simply has no objects.
        Err(failure) if failure.cause == Cause::NoKind => {
            return session.get("/api/v1").await.map(|_| ListResult::default());
        }
        other => other?.body,
    };
    // At the end of one namespace, continue with the next.
    let next = match text(&page["metadata"]["continue"]) {
        "" => namespaces.iter().find(|other| other.as_str() > namespace).map(|next| format!("{next}/")),
        token => Some(format!("{namespace}/{token}")),
    };

    let mut result = ListResult::page(Vec::new(), next);
    let mut bytes = 0;
    for live in page["items"].as_array_mut().into_iter().flatten().filter(|item| item.is_object()) {
        let id = complete(kind, live);
        // Discovery skips the objects that belong to the cluster or to a controller.
        let is_wanted = wanted.as_ref().map_or_else(|| !is_system(live), |ids| ids.contains(id.as_str()));
        if !is_wanted {
            continue;
        }
        let mut shown = observed(of, live, None, Secrets::Omit);
        if wanted.is_some() {
            note_additions(of, live, &Json::Null, &mut shown);
        }
        bytes += shown.to_string().len();
        // Only a read compares a release's generated values with the objects that they were copied from.
        if bytes <= MAX_PAGE_BYTES && (wanted.is_none() || live["type"] != SECRET_TYPE) {
            result.resource_properties.insert(id.clone(), shown);
        }
        result.native_ids.push(id);
    }
    Ok(result)
}

/// Adds the kind, which the items of a list lack, and returns the id.
fn complete(kind: &'static Kind, item: &mut Json) -> NativeId {
    item["apiVersion"] = kind.api_version.into();
    item["kind"] = kind.kind.into();
    Identity::built_in(kind, text(&item["metadata"]["namespace"]), text(&item["metadata"]["name"]))
        .native_id()
}
