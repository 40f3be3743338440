//! The objects of modules and of plain resources in one form, and the evidence that two of them are one. No I/O.

use formwork_core_model::module_call::{
    self, InnerAction, RESOURCES, inner_path, is_module, is_state_only, type_in,
};
use formwork_core_model::{
    Action, Json, Observation, Planned, Row, RowRef, Segment, StackId, Step, Stored, TargetName, TypeName,
};
use serde_json::Map;
use std::collections::BTreeMap;

/// The attributes that name an object, beside those that end with `_name`.
const NAMES: [&str; 4] = ["name", "bucket", "filename", "identifier"];
/// The attributes that identify an object that exists.
const IDS: [&str; 2] = ["id", "arn"];
/// The attributes that say what a name is unique in, beside those that end with `_id` or `_arn`.
const PARENTS: [&str; 9] =
    ["key", "role", "user", "group", "namespace", "region", "database", "type", "set_identifier"];
/// The attributes with the values of the `random` provider's objects.
const DRAWN: [&str; 4] = ["id", "hex", "dec", "b64_url"];
/// The endings of the types whose objects only link their parents, and are identified by them.
const LINKS: [&str; 3] = ["attachment", "association", "membership"];

/// The types of the PostgreSQL provider whose objects are inside a database.
const IN_DATABASE: [&str; 4] = ["schema", "extension", "function", "publication"];

/// An object at a provider: that of a resource, or one of a module's.
pub(super) struct Thing<'a> {
    pub(super) row: RowRef,
    pub(super) stack: &'a StackId,
    pub(super) label: &'a str,
    /// Its address, if it is in a module.
    pub(super) address: Option<String>,
    pub(super) target: &'a TargetName,
    /// Whether the plan creates it.
    pub(super) is_new: bool,
    /// Its provider's name and the rest of its type, in spellings that are the same inside and outside a module.
    pub(super) kind: (String, String),
    /// A value that is not known yet is null.
    attributes: Map<String, Json>,
    /// Whether its name has a random value of its module in it.
    is_drawn: bool,
}

impl Thing<'_> {
    fn is_link(&self) -> bool {
        LINKS.iter().any(|ending| self.kind.1.ends_with(ending))
    }

    /// The attributes of which another record of the same object has at least one.
    pub(super) fn keys(&self) -> impl Iterator<Item = (&str, &str)> {
        let is_key = move |key: &str| is_name(key) || IDS.contains(&key) || self.is_link() && is_parent(key);
        let keys = self.attributes.iter().filter(move |(key, _)| is_key(key));
        keys.filter_map(|(key, value)| Some((key.as_str(), value.as_str().filter(|text| !text.is_empty())?)))
    }

    /// The names of the object itself. Another attribute that ends with `_name` may name one that it uses.
    fn own_names(&self) -> impl Iterator<Item = (&String, &Json)> {
        self.attributes.iter().filter(|(key, _)| {
            NAMES.contains(&key.as_str())
                || key.strip_suffix("_name").is_some_and(|it| self.kind.1.ends_with(&it.replace('_', "")))
        })
    }

    /// Whether both have the same name of their own, or link objects. Siblings share many other attributes.
    pub(super) fn is_namesake_of(&self, other: &Self) -> bool {
        self.is_link()
            || self.own_names().any(|(key, name)| name.is_string() && other.attributes.get(key) == Some(name))
    }

    /// Whether its name is known only during the apply, and may be that of another object. One that is generated from a
    /// prefix cannot. The `bucket` of a bucket's policy or setting names that bucket, which is checked itself.
    pub(super) fn has_unknown_name(&self) -> bool {
        self.own_names().any(|(key, name)| {
            name.is_null()
                && (key != "bucket" || self.kind.1 == "s3bucket")
                && self.text(&format!("{key}_prefix")).is_none_or(str::is_empty)
        })
    }

    /// Whether its name was generated, so that no other object will get it.
    pub(super) fn has_generated_name(&self) -> bool {
        self.is_drawn
            || self.own_names().any(|(key, name)| {
                let prefix = self.text(&format!("{key}_prefix")).unwrap_or("terraform-");
                name.as_str()
                    .and_then(|it| it.strip_prefix(prefix))
                    .is_some_and(|rest| rest.len() >= 16 && rest.bytes().all(|it| it.is_ascii_hexdigit()))
            })
    }

    /// Whether no name, id or parent that both have tells the two apart.
    pub(super) fn agrees_with(&self, other: &Self) -> bool {
        self.attributes.iter().all(|(key, own)| {
            let Some(theirs) = other.attributes.get(key) else { return true };
            let is_unknown = own.is_null() || theirs.is_null();
            if is_name(key) {
                is_unknown || own == theirs
            } else if self.is_link() {
                // Each attachment of a policy to a role has an id of its own. An unknown parent is a new one.
                !is_parent(key) || own == theirs
            } else {
                // A file's id follows its content.
                let counts = is_parent(key) || IDS.contains(&key.as_str());
                !counts || is_unknown || own == theirs || self.attributes.contains_key("filename")
            }
        })
    }

    /// Its name, if it is a bucket, a namespace or a database. The bridge knows the same containers for plain resources.
    pub(super) fn container_name(&self) -> Option<&str> {
        match (self.kind.0.as_str(), self.kind.1.as_str()) {
            ("aws", "s3bucket") => self.text("bucket"),
            ("kubernetes", "namespace" | "namespacev1") => self.metadata("name"),
            ("postgresql", "database") => self.text("name"),
            _ => None,
        }
    }

    /// The name of the container that it would be deleted with.
    pub(super) fn container(&self) -> Option<&str> {
        match (self.kind.0.as_str(), self.kind.1.as_str()) {
            ("aws", "s3bucket") => None,
            ("aws", kind) if kind.starts_with("s3bucket") || kind.starts_with("s3object") => {
                self.text("bucket")
            }
            ("kubernetes", kind) if !kind.starts_with("data") => self.metadata("namespace"),
            ("postgresql", kind) if IN_DATABASE.contains(&kind) => self.text("database"),
            _ => None,
        }
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.attributes.get(name)?.as_str()
    }

    /// A member of Kubernetes' `metadata` block, which a module's state has as a list of one.
    fn metadata(&self, name: &str) -> Option<&str> {
        let block = self.attributes.get("metadata")?;
        block.get(0).unwrap_or(block)[name].as_str()
    }

    /// Whether both have the same ARN, which is unique across accounts and regions.
    pub(super) fn has_arn_of(&self, other: &Self) -> bool {
        self.attributes.get("arn").is_some_and(|it| it.is_string() && other.attributes.get("arn") == Some(it))
    }

    /// Whether it is a file whose place depends on the target's working directory.
    pub(super) fn has_relative_path(&self) -> bool {
        self.attributes.get("filename").and_then(Json::as_str).is_some_and(|it| !it.starts_with('/'))
    }

    pub(super) fn described(&self) -> String {
        let label = self.label;
        self.address
            .as_ref()
            .map_or_else(|| format!("`{label}`"), |address| format!("`{address}` in `{label}`"))
    }
}

fn is_name(key: &str) -> bool {
    NAMES.contains(&key) || key.ends_with("_name")
}

fn is_parent(key: &str) -> bool {
    PARENTS.contains(&key) || key.ends_with("_id") || key.ends_with("_arn")
}

/// `aws` and `s3bucket` for `module.logs.aws_s3_bucket.this[0]`.
fn kind_of_address(address: &str) -> (String, String) {
    let (provider, rest) = type_in(address).split_once('_').unwrap_or_default();
    (provider.to_owned(), rest.replace('_', ""))
}

/// `aws` and `s3bucket` for `TFAWS::S3::Bucket`, and `aws` and `vpc` for `TFAWS::Vpc::Vpc`.
fn kind_of_type(type_name: &TypeName) -> (String, String) {
    let name = type_name.as_str().to_ascii_lowercase();
    let (namespace, rest) = name.split_once("::").unwrap_or_default();
    let mut words: Vec<&str> = rest.split("::").collect();
    words.dedup();
    (namespace.strip_prefix("tf").unwrap_or(namespace).to_owned(), words.concat())
}

/// The objects that a row has. The echo of a module whose run failed lacks some, so its observation is preferred.
pub(super) fn existing<'a>(row: &'a Row, seen: Option<&Observation>) -> Vec<Thing<'a>> {
    let Some(object) = &row.current else { return Vec::new() };
    let thing = |address: Option<&String>, attributes: &Json| Thing {
        row: RowRef::Existing(row.id.clone()),
        stack: &row.stack,
        label: row.label.as_str(),
        address: address.cloned(),
        target: &object.target.name,
        is_new: false,
        kind: address.map_or_else(|| kind_of_type(&object.type_name), |it| kind_of_address(it)),
        attributes: (attributes.as_object().into_iter().flatten())
            .filter(|(_, value)| !value.is_null() && **value != "")
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect(),
        is_drawn: false,
    };
    let properties = match seen {
        Some(Observation::Gone { .. }) => return Vec::new(),
        Some(Observation::Present { properties, .. }) => properties.comparable(),
        _ => object.echo.comparable(),
    };
    if !is_module(&object.type_name) {
        return vec![thing(None, &properties)];
    }
    let objects = properties[RESOURCES].as_object().into_iter().flatten();
    let random = objects.clone().filter(|(address, _)| type_in(address).starts_with("random_"));
    let drawn = random.flat_map(|(_, it)| DRAWN.iter().filter_map(move |name| it[name].as_str()));
    // The id of a password is `none`.
    let drawn: Vec<&str> = drawn.filter(|it| it.len() >= 4 && *it != "none").collect();
    let inner = |(address, attributes)| {
        let own = thing(Some(address), attributes);
        let has_drawn = |name: &str| drawn.iter().any(|it| name.contains(it));
        let is_drawn = own.own_names().any(|(_, name)| name.as_str().is_some_and(has_drawn));
        Thing { is_drawn, ..own }
    };
    objects.filter(|(address, _)| !is_state_only(address)).map(inner).collect()
}

/// The objects that a step creates.
pub(super) fn created(step: &Step) -> Vec<Thing<'_>> {
    let thing = |address: Option<&str>, attributes| Thing {
        row: step.row.clone(),
        stack: &step.stack,
        label: step.label.as_str(),
        address: address.map(str::to_owned),
        target: &step.target.name,
        is_new: true,
        kind: address.map_or_else(|| kind_of_type(&step.type_name), kind_of_address),
        attributes,
        is_drawn: false,
    };
    if !is_module(&step.type_name) {
        let after = step.after.as_ref().filter(|_| matches!(step.action, Action::Create | Action::Replace));
        let attributes = |all: Vec<(std::sync::Arc<str>, Planned)>| -> Map<String, Json> {
            all.into_iter()
                .map(|(name, it)| (name.to_string(), it.into_plain().unwrap_or_default()))
                .collect()
        };
        return after
            .and_then(Planned::members)
            .map(|all| thing(None, attributes(all)))
            .into_iter()
            .collect();
    }
    let before = step.before.as_ref().filter(|_| step.action == Action::Update).map(Stored::comparable);
    // The patch of a replacement has only the attributes that change.
    let kept = |address: &str| before.as_ref()?[RESOURCES][address].as_object().cloned();
    let mut new: BTreeMap<&str, Map<String, Json>> = module_call::inner_actions(step)
        .filter(|(address, action)| {
            matches!(action, InnerAction::Create | InnerAction::Replace) && !is_state_only(address)
        })
        .map(|(address, _)| (address, kept(address).unwrap_or_default()))
        .collect();
    for change in module_call::changes(step) {
        if let Some((address, [Segment::Key(name)])) = inner_path(&change.path)
            && let Some(attributes) = new.get_mut(address)
        {
            let value = change.after.as_ref().and_then(Planned::as_plain);
            attributes.insert(name.to_string(), value.cloned().unwrap_or_default());
        }
    }
    new.into_iter().map(|(address, attributes)| thing(Some(address), attributes)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_type_has_one_spelling_inside_and_outside_a_module() {
        for (address, type_name) in [
            (r#"module.a["x.y"].module.b.aws_s3_bucket.this[0]"#, "TFAWS::S3::Bucket"),
            ("local_file.page", "TFLOCAL::File::File"),
            ("aws_iam_role_policy.inline", "TFAWS::Iam::RolePolicy"),
        ] {
            assert_eq!(kind_of_address(address), kind_of_type(&type_name.into()));
        }
    }

    #[test]
    fn buckets_namespaces_and_databases_contain_the_objects_that_name_them() {
        let (stack, target) = (StackId::from("s"), TargetName::from("t"));
        for (kind, attributes, name, container) in [
            ("aws_s3_bucket", json!({ "bucket": "a" }), Some("a"), None),
            ("aws_s3_object", json!({ "bucket": "a" }), None, Some("a")),
            ("aws_s3_bucket_policy", json!({ "bucket": "a" }), None, Some("a")),
            ("kubernetes_namespace_v1", json!({ "metadata": [{ "name": "a" }] }), Some("a"), None),
            ("kubernetes_secret", json!({ "metadata": { "name": "b", "namespace": "a" } }), None, Some("a")),
            ("postgresql_database", json!({ "name": "a" }), Some("a"), None),
            ("postgresql_schema", json!({ "name": "b", "database": "a" }), None, Some("a")),
            ("postgresql_role", json!({ "name": "a" }), None, None),
        ] {
            let thing = Thing {
                row: RowRef::New(0),
                stack: &stack,
                label: "it",
                address: None,
                target: &target,
                is_new: false,
                kind: kind_of_address(kind),
                attributes: attributes.as_object().cloned().unwrap_or_default(),
                is_drawn: false,
            };
            assert_eq!((thing.container_name(), thing.container()), (name, container), "{kind}");
        }
    }

    #[test]
    fn only_an_objects_own_name_counts_as_unknown_or_generated() {
        let (stack, target) = (StackId::from("s"), TargetName::from("t"));
        let thing = |kind: &str, attributes: Json| Thing {
            row: RowRef::New(0),
            stack: &stack,
            label: "it",
            address: None,
            target: &target,
            is_new: false,
            kind: kind_of_address(kind),
            attributes: attributes.as_object().cloned().unwrap_or_default(),
            is_drawn: false,
        };
        assert!(thing("aws_lambda_function", json!({ "function_name": null })).has_unknown_name());
        assert!(!thing("aws_instance", json!({ "key_name": null })).has_unknown_name());
        let instance = || thing("aws_instance", json!({ "key_name": "ops" }));
        assert!(!instance().is_namesake_of(&instance()));
        let role = |name: &str| thing("aws_iam_role", json!({ "name": name, "name_prefix": "web-" }));
        assert!(
            role("web-20260101120000000000000001").has_generated_name()
                && !role("web-a").has_generated_name()
        );
    }

    #[test]
    fn objects_are_the_same_by_name_id_or_the_parents_that_they_link() {
        let (stack, target) = (StackId::from("s"), TargetName::from("t"));
        let thing = |kind: &str, attributes: &Json| Thing {
            row: RowRef::New(0),
            stack: &stack,
            label: "it",
            address: None,
            target: &target,
            is_new: false,
            kind: kind_of_address(kind),
            attributes: attributes.as_object().cloned().unwrap_or_default(),
            is_drawn: false,
        };
        let link = "aws_iam_role_policy_attachment";
        let attached = json!({ "id": "1", "role": "r", "policy_arn": "p" });
        for (kind, one, other, expected) in [
            ("aws_vpc", json!({ "id": "vpc-1" }), json!({ "id": "vpc-1" }), true),
            ("aws_subnet", json!({ "id": "1", "vpc_id": "v" }), json!({ "id": null, "vpc_id": "v" }), false),
            (
                "aws_security_group",
                json!({ "id": "1", "name": "a" }),
                json!({ "id": "2", "name": "a" }),
                false,
            ),
            ("aws_iam_role", json!({ "id": "a", "name": "a" }), json!({ "id": null, "name": "a" }), true),
            (
                "local_file",
                json!({ "id": "1", "filename": "a" }),
                json!({ "id": "1", "filename": "b" }),
                false,
            ),
            (
                "local_file",
                json!({ "id": "1", "filename": "a" }),
                json!({ "id": "2", "filename": "a" }),
                true,
            ),
            (link, attached.clone(), json!({ "id": "2", "role": "r", "policy_arn": "p" }), true),
            (link, attached.clone(), json!({ "id": null, "role": null, "policy_arn": "p" }), false),
        ] {
            let (first, second) = (thing(kind, &one), thing(kind, &other));
            let shares_key = first.keys().any(|key| second.keys().any(|it| it == key));
            assert_eq!(shares_key && first.agrees_with(&second), expected, "{one} {other}");
        }
    }
}
