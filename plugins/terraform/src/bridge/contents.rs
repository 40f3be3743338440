//! Finds the managed objects that are lost when their container, such as a bucket or a namespace, is deleted.
//!
//! The bridge compares names in native ids and planned properties, and calls no provider. Unmanaged contents are therefore
//! not listed.

use super::Bridge;
use crate::type_facts::{ContainerKind, Entry, FACTS, Patterns};
use formwork_model::Json;
use formwork_plugin::{Contents, Fate, ManagedObject};
use formwork_rules::without_id_suffix;

impl Bridge {
    /// The contents of the deleted objects that are known containers.
    pub(super) fn contents_of(&self, objects: &[ManagedObject]) -> Vec<Contents> {
        let kind = |object: &ManagedObject| {
            let entry = self.0.installed.entry(object.resource_type.as_str());
            entry.map_or("", |entry| entry.names.provider_type.as_str())
        };
        contents(&objects.iter().map(|object| (kind(object), object)).collect::<Vec<_>>())
    }
}

/// The remaining objects inside each deleted container. Each object comes with its provider's name for its type.
fn contents(objects: &[(&str, &ManagedObject)]) -> Vec<Contents> {
    let with_fate = |fate: Fate, types: &'static Patterns| {
        objects
            .iter()
            .enumerate()
            .filter(move |(_, (kind, object))| object.fate == fate && types.matches(kind))
    };
    let mut all = Vec::new();
    for Entry { types, reason, fact: container } in FACTS.containers.entries() {
        // The remaining objects with the names of their containers, computed once and only if a container is deleted.
        let mut inside = None;
        for (index, (_, deleted)) in with_fate(Fate::Deleted, types) {
            let Some(name) = in_native_id(deleted, &container.name, |id| Some(id)) else { continue };
            let inside: &Vec<(usize, String)> = inside.get_or_insert_with(|| {
                with_fate(Fate::Remains, &container.contents)
                    .filter_map(|(at, (kind, object))| Some((at, container.container_of(kind, object)?)))
                    .collect()
            });
            let mut contents = Contents::of(index);
            let name = container.plain_name(&name);
            let held = inside.iter().filter(|(_, holder)| container.plain_name(holder) == name);
            contents.managed = held.map(|(at, _)| *at).collect();
            tracing::debug!(
                target: "formwork::inference",
                container = deleted.resource_type.as_str(), count = contents.managed.len(), %reason,
                "the objects that name a deleted container go with it"
            );
            all.push(contents);
        }
    }
    all
}

impl ContainerKind {
    /// The name of the container that an object is planned to be in, or else is in.
    fn container_of(&self, kind: &str, object: &ManagedObject) -> Option<String> {
        match object.desired_properties.pointer(&self.property).and_then(Json::as_str) {
            Some(planned) => Some(planned.to_owned()),
            None => in_native_id(object, &self.member, |id| self.in_id(kind, id)),
        }
    }
}

/// A member of an object's identity or, if it has none, a part of its `id`.
fn in_native_id(object: &ManagedObject, member: &str, part: impl Fn(&str) -> Option<&str>) -> Option<String> {
    let id = object.native_id.as_ref()?.as_str();
    match serde_json::from_str(id) {
        Ok(Json::Object(identity)) => identity.get(member)?.as_str().map(str::to_owned),
        _ => part(without_id_suffix(id).unwrap_or(id)).map(str::to_owned),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The indices of the objects that go with the first. One without an id is planned with the properties `planned`.
    fn inside(objects: &[(&str, &str)], planned: &Json) -> Vec<usize> {
        let object = |(index, (_, id)): (usize, &(&str, &str))| {
            let fate = if index == 0 { Fate::Deleted } else { Fate::Remains };
            let mut object = ManagedObject::new("T".into(), (!id.is_empty()).then(|| (*id).into()), fate);
            if id.is_empty() {
                object.desired_properties = planned.clone();
            }
            object
        };
        let managed: Vec<ManagedObject> = objects.iter().enumerate().map(object).collect();
        let typed: Vec<_> = objects.iter().map(|(kind, _)| *kind).zip(&managed).collect();
        contents(&typed).into_iter().flat_map(|found| found.managed).collect()
    }

    #[test]
    fn a_bucket_contains_the_objects_and_settings_that_name_it() {
        let objects = [
            ("aws_s3_bucket", r#"{"account_id":"1","bucket":"site","region":"eu"}"#),
            ("aws_s3_object", r#"{"account_id":"1","bucket":"site","key":"a","region":"eu"}"#),
            ("aws_s3_bucket_metric", "site:all~0123abcd"),
            ("aws_s3_object", ""),
            ("aws_s3_object", r#"{"account_id":"1","bucket":"logs","key":"site","region":"eu"}"#),
            ("aws_s3_object", "site~0123abcd"),
            ("aws_s3_bucket", ""),
        ];
        assert_eq!(inside(&objects, &json!({ "bucket": "site" })), [1, 2, 3]);
    }

    #[test]
    fn a_mount_contains_its_secrets() {
        let objects = [
            ("vault_mount", "apps"),
            ("vault_kv_secret_v2", "apps/data/api"),
            ("vault_kv_secret_v2", "team/data/apps"),
        ];
        assert_eq!(inside(&objects, &Json::Null), [1]);
    }

    #[test]
    fn a_table_contains_its_items_and_a_secret_its_versions() {
        let objects = [
            ("aws_dynamodb_table", r#"{"account_id":"1","name":"orders","region":"eu"}"#),
            ("aws_dynamodb_table_item", "orders|id|7~0123abcd"),
            ("aws_dynamodb_table_item", "orders-old|id|7~0123abcd"),
        ];
        assert_eq!(inside(&objects, &Json::Null), [1]);
        let objects = [
            ("aws_secretsmanager_secret", r#"{"arn":"arn:aws:secretsmanager:eu:1:secret:db-key-AbCdEf"}"#),
            ("aws_secretsmanager_secret_version", r#"{"secret_id":"db-key","version_id":"1"}"#),
            (
                "aws_secretsmanager_secret_version",
                "arn:aws:secretsmanager:eu:1:secret:db-key-AbCdEf|2~0123abcd",
            ),
            ("aws_secretsmanager_secret_version", r#"{"secret_id":"db","version_id":"1"}"#),
        ];
        assert_eq!(inside(&objects, &Json::Null), [1, 2]);
    }

    #[test]
    fn a_namespace_and_a_database_contain_the_objects_whose_ids_start_with_them() {
        let objects = [
            ("kubernetes_namespace_v1", "shop~0123abcd"),
            ("kubernetes_secret", "shop/key~0123abcd"),
            ("kubernetes_secret", ""),
            ("kubernetes_cluster_role", "shop~0123abcd"),
        ];
        assert_eq!(inside(&objects, &json!({ "metadata": { "namespace": "shop" } })), [1, 2]);
        let objects = [
            ("postgresql_database", "shop~0123abcd"),
            ("postgresql_schema", "shop.sales~0123abcd"),
            ("postgresql_schema", "shops.sales~0123abcd"),
            ("postgresql_role", "shop.app~0123abcd"),
        ];
        assert_eq!(inside(&objects, &Json::Null), [1]);
    }
}
