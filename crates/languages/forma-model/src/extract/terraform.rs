//! The facts about an instance in a Terraform state that its provider does not report.

use formwork_core_model::{DeletionPolicy, Json, Path, ReplaceOrder, Secret, Segment};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The key under which an instance that is sent for its declaration lists its [`TerraformInstance::public_words`].
pub const PUBLIC_WORDS_KEY: &str = "public_words";

/// One element of `resources[].instances[]` of a state file of version 4. It holds secrets in the clear.
#[derive(Clone, Debug)]
pub struct TerraformInstance(Arc<Secret<Json>>);

impl TerraformInstance {
    /// Wraps the element.
    pub fn new(json: Json) -> Self {
        Self(Arc::new(Secret::new(json)))
    }

    /// The element, verbatim.
    pub fn expose(&self) -> &Json {
        self.0.expose()
    }

    /// Whether Terraform would replace the object at the next apply.
    pub fn is_tainted(&self) -> bool {
        self.expose()["status"] == "tainted"
    }

    /// The order of a replacement, if it is not the default.
    pub fn replace_order(&self) -> Option<ReplaceOrder> {
        (self.expose()["create_before_destroy"] == true).then_some(ReplaceOrder::CreateFirst)
    }

    /// Whether the object outlives its resource, as with OpenTofu's `destroy = false`.
    pub fn deletion_policy(&self) -> DeletionPolicy {
        if self.expose()["skip_destroy"] == true { DeletionPolicy::Retain } else { DeletionPolicy::Delete }
    }

    /// The places in `properties` that the state marks as sensitive, such as those set from a sensitive variable.
    /// Where a path cannot be followed exactly, all below its last certain step counts.
    pub fn sensitive_paths(&self, properties: &Json) -> Vec<Path> {
        self.marks().filter_map(|steps| followed(steps, properties)).collect()
    }

    /// The top-level strings that the state marks as sensitive, or that the provider leaves out of `properties`.
    pub fn secrets(&self, properties: &Json) -> Vec<(String, Secret<String>)> {
        let is_secret = |key: &str| {
            properties.get(key).is_none()
                || self.marks().any(|steps| matches!(steps, [only] if only["value"] == key))
        };
        let attributes = self.expose()["attributes"].as_object().into_iter().flatten();
        let texts = attributes.filter_map(|(key, value)| Some((key, value.as_str()?)));
        let secrets = texts.filter(|(key, text)| !text.is_empty() && is_secret(key));
        secrets.map(|(key, text)| (key.clone(), Secret::new(text.to_owned()))).collect()
    }

    /// The words of its attributes that its configuration has in the clear. A state marks only whole strings, so the
    /// client adds these.
    pub fn public_words(&self) -> BTreeSet<String> {
        let listed = self.expose()[PUBLIC_WORDS_KEY].as_array().into_iter().flatten();
        listed.filter_map(Json::as_str).map(str::to_owned).collect()
    }

    /// The paths that the state marks as sensitive, each as a list of Terraform's steps.
    fn marks(&self) -> impl Iterator<Item = &[Json]> {
        let marks = self.expose()["sensitive_attributes"].as_array().into_iter().flatten();
        marks.filter_map(|steps| Some(steps.as_array()?.as_slice()))
    }
}

/// Converts a path of the state to one in the properties `value`; `None` if nothing is there.
fn followed(steps: &[Json], mut value: &Json) -> Option<Path> {
    let mut path = Path::root();
    for step in steps {
        let selector = if step["type"] == "index" { &step["value"]["value"] } else { &step["value"] };
        match (selector, value) {
            (Json::String(key), Json::Object(members)) => {
                value = members.get(key)?;
                path.push(Segment::Key(key.as_str().into()));
            }
            // A block of at most one element is a list in the state, but an object in the properties.
            (Json::Number(_), Json::Object(_)) => {}
            (Json::Number(index), Json::Array(items)) => {
                let index = usize::try_from(index.as_u64()?).ok()?;
                value = items.get(index)?;
                path.push(Segment::Index(index));
            }
            _ => break,
        }
    }
    (!path.is_root() && !value.is_null()).then_some(path)
}

impl PartialEq for TerraformInstance {
    fn eq(&self, other: &Self) -> bool {
        self.expose() == other.expose()
    }
}

impl Eq for TerraformInstance {}

impl Serialize for TerraformInstance {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.expose().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for TerraformInstance {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Json::deserialize(deserializer).map(Self::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_object_that_is_never_destroyed_is_retained() {
        let policy = |instance| TerraformInstance::new(instance).deletion_policy();
        assert_eq!(policy(json!({"skip_destroy": true})), DeletionPolicy::Retain);
        assert_eq!(policy(json!({})), DeletionPolicy::Delete);
    }

    #[test]
    fn sensitive_paths_lead_through_single_blocks_maps_and_lists() {
        let name = |name: &str| json!({"type": "get_attr", "value": name});
        let index = |index: Json| json!({"type": "index", "value": {"value": index}});
        let instance = TerraformInstance::new(json!({"sensitive_attributes": [
            [name("environment"), index(json!(0)), name("variables"), index(json!("KEY"))],
            [name("users"), index(json!(1))],
            [name("rules"), index(json!({"port": 1})), name("token")],
            [name("absent")],
        ]}));
        let properties =
            json!({"environment": {"variables": {"KEY": "x"}}, "users": ["a", "b"], "rules": [{}]});
        let paths: Vec<String> = instance.sensitive_paths(&properties).iter().map(Path::to_string).collect();
        assert_eq!(paths, ["environment.variables.KEY", "users[1]", "rules"]);
    }
}
