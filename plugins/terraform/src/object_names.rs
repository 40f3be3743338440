//! The provider types whose objects are known by a declared name, and those that manage the same objects as another type.
//! The protocol has neither fact, so `type_facts` has them for a few types. Types have their provider's names.

use crate::type_facts::FACTS;
use formwork_model::Json;
use std::borrow::Cow;

/// The attribute with the path of a file.
pub(crate) const FILENAME: &str = "filename";

/// A name of an object.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ObjectName<'a> {
    /// The type, in the spelling of [`usual_type`].
    pub(crate) kind: String,
    /// The attributes that make up the name, with their values.
    pub(crate) parts: Vec<(&'static str, &'a str)>,
}

/// The one spelling of all types that manage the same objects.
pub(crate) fn usual_type(provider_type: &str) -> Cow<'_, str> {
    if let Some(synonym) = FACTS.synonyms.for_type(provider_type) {
        return Cow::Borrowed(&synonym.usual);
    }
    for entry in FACTS.renamed_prefixes.entries() {
        let mut prefixes = entry.types.iter().map(|pattern| pattern.trim_end_matches('*'));
        if let Some(rest) = prefixes.find_map(|prefix| provider_type.strip_prefix(prefix)) {
            return Cow::Owned(format!("{}{rest}", entry.fact.usual));
        }
    }
    match provider_type.rsplit_once("_v") {
        Some((kind, version))
            if FACTS.versioned.has(kind)
                && version.starts_with(|first: char| first.is_ascii_digit())
                && !version.contains('_') =>
        {
            Cow::Borrowed(kind)
        }
        _ => Cow::Borrowed(provider_type),
    }
}

/// The names of the objects that a resource with these attributes has. A name with an unknown part is left out.
pub(crate) fn names<'a>(provider_type: &str, attributes: &'a Json) -> Vec<ObjectName<'a>> {
    let text = |name: &str| attributes[name].as_str().filter(|text| !text.is_empty());
    if let Some(links) = FACTS.link_lists.for_type(provider_type) {
        let mut all = Vec::new();
        let Some(shared) = text(&links.shared) else { return all };
        for list in &links.lists {
            for name in attributes[&list.list].as_array().into_iter().flatten().filter_map(Json::as_str) {
                let parts = vec![(links.shared.as_str(), shared), (list.attribute.as_str(), name)];
                all.push(ObjectName { kind: list.link_type.clone(), parts });
            }
        }
        return all;
    }
    let kind = usual_type(provider_type);
    let Some(naming) = FACTS.names.for_type(&kind) else { return Vec::new() };
    let parts: Option<Vec<_>> =
        naming.attributes.iter().map(|name| Some((name.as_str(), text(name)?))).collect();
    Vec::from_iter(parts.map(|parts| ObjectName { kind: kind.into_owned(), parts }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_types_of_one_object_give_it_one_name() {
        let attributes = json!({
            "id": "a/b", "filename": "f", "bucket": "site", "key": "k", "policy_arn": "p", "role": "r", "roles": ["r"],
        });
        for (one, other) in [
            ("local_file", "local_sensitive_file"),
            ("aws_s3_object", "aws_s3_bucket_object"),
            ("aws_iam_role_policy_attachment", "aws_iam_policy_attachment"),
            ("aws_lb_listener", "aws_alb_listener"),
            ("kubernetes_config_map", "kubernetes_config_map_v1"),
            ("kubernetes_daemonset", "kubernetes_daemon_set_v1"),
        ] {
            assert_eq!(names(one, &attributes).len(), 1, "{one}");
            assert_eq!(names(one, &attributes), names(other, &attributes), "{one}");
        }
        for (one, other) in [
            ("aws_s3_object", "aws_s3_bucket"),
            ("kubernetes_config_map_v1", "kubernetes_config_map_v1_data"),
            ("kubernetes_persistent_volume", "kubernetes_persistent_volume_claim"),
        ] {
            assert_ne!(names(one, &attributes), names(other, &attributes), "{one}");
        }
    }

    #[test]
    fn a_name_with_an_unknown_part_is_no_name() {
        assert_eq!(names("aws_s3_object", &json!({ "bucket": null, "key": "k" })), []);
        let attached = json!({ "policy_arn": "p", "roles": ["a", null], "users": ["b"] });
        assert_eq!(names("aws_iam_policy_attachment", &attached).len(), 2);
    }
}
