//! The provider types whose objects are known by a declared name, and those that manage the same objects as another type.
//! The protocol has neither fact, so they are listed here for a few types. Types have their provider's names.

use formwork_model::Json;
use std::borrow::Cow;

/// The attribute with the path of a file.
pub(crate) const FILENAME: &str = "filename";

/// Each type that manages the objects of another, with that other one.
pub(crate) const SYNONYMS: [(&str, &str); 4] = [
    ("local_sensitive_file", "local_file"),
    ("aws_s3_bucket_object", "aws_s3_object"),
    ("aws_s3_object_copy", "aws_s3_object"),
    ("kubernetes_daemonset", "kubernetes_daemon_set"),
];

/// The starts of the types that have synonyms, and whose `id` is the same in all of those.
const SHARE_IDS: [&str; 2] = ["kubernetes_", "aws_lb"];

/// The types whose create takes over an object of the same name, with the attributes that make up the name.
const NAMES: [(&str, &[&str]); 7] = [
    ("local_file", &[FILENAME]),
    ("aws_s3_object", &["bucket", "key"]),
    ("aws_sns_topic", &["name"]),
    ("aws_sqs_queue", &["name"]),
    ("aws_iam_role_policy_attachment", &["policy_arn", "role"]),
    ("aws_iam_user_policy_attachment", &["policy_arn", "user"]),
    ("aws_iam_group_policy_attachment", &["policy_arn", "group"]),
];

/// The type that attaches one policy to lists of roles, users and groups.
const ATTACHMENTS: &str = "aws_iam_policy_attachment";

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
    if let Some((_, usual)) = SYNONYMS.iter().find(|(synonym, _)| *synonym == provider_type) {
        return Cow::Borrowed(usual);
    }
    if let Some(rest) = provider_type.strip_prefix("aws_alb") {
        return Cow::Owned(format!("aws_lb{rest}"));
    }
    match provider_type.rsplit_once("_v") {
        Some((kind, version))
            if kind.starts_with("kubernetes_")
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
    if provider_type == ATTACHMENTS {
        let mut all = Vec::new();
        let Some(policy) = text("policy_arn") else { return all };
        for (list, holder) in [("roles", "role"), ("users", "user"), ("groups", "group")] {
            for name in attributes[list].as_array().into_iter().flatten().filter_map(Json::as_str) {
                let kind = format!("aws_iam_{holder}_policy_attachment");
                all.push(ObjectName { kind, parts: vec![("policy_arn", policy), (holder, name)] });
            }
        }
        return all;
    }
    let kind = usual_type(provider_type);
    let naming: &[&'static str] = match NAMES.iter().find(|(named, _)| *named == kind) {
        Some((_, naming)) => naming,
        None if SHARE_IDS.iter().any(|start| kind.starts_with(start)) => &["id"],
        None => return Vec::new(),
    };
    let parts: Option<Vec<_>> = naming.iter().map(|name| Some((*name, text(name)?))).collect();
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
