//! Refuses to delete an object that someone has marked with Helm's `keep` in the cluster. A declared mark is not checked here:
//! it retains the resource, unless a rule overrides that.

use super::owners::read_group;
use super::{Delete, Deletes, Key};
use crate::connection::Session;
use crate::helm::annotations::{RESOURCE_POLICY, is_kept};
use crate::helm::phase;
use crate::object::{Identity, is_our_annotation, is_terminating};
use formwork_plugin::Contents;
use futures_util::future::join_all;
use std::collections::BTreeMap;

/// Adds a refusal to the delete of each such object. One that cannot be read is left to its delete, which reads it too.
pub(super) async fn add(session: &Session, deletes: &Deletes, all: &mut BTreeMap<usize, Contents>) {
    let mut groups: BTreeMap<_, Vec<Identity>> = BTreeMap::new();
    for (key, Delete { identity, .. }) in &deletes.by_key {
        if identity.api_version != phase::API_VERSION {
            groups.entry((&key.group, &key.kind, &key.namespace)).or_default().push(identity.clone());
        }
    }
    let mut reads = Vec::new();
    for group in groups.into_values() {
        reads.push(read_group(session, group));
    }
    for (identity, live) in join_all(reads).await.into_iter().flatten().flatten() {
        let key = Key::of(&identity);
        if live.is_some_and(|it| {
            is_kept(&it) && !is_our_annotation(&it, RESOURCE_POLICY) && !is_terminating(&it)
        }) && let Some(contents) = deletes.by_key.get(&key).and_then(|it| all.get_mut(&it.index))
        {
            contents.refusal = Some(refusal(&key));
        }
    }
}

fn refusal(Key { group, kind, namespace, name }: &Key) -> String {
    let group = if group.is_empty() { String::new() } else { format!(".{group}") };
    let namespace = if namespace.is_empty() { String::new() } else { format!(" -n {namespace}") };
    format!(
        "it has the annotation `{RESOURCE_POLICY}: keep` in the cluster. To leave it there, first apply it with \
         `retain = true`, which a source takes in a rule. To delete it, first run \
         `kubectl annotate {kind}{group} {name}{namespace} {RESOURCE_POLICY}-`"
    )
}
