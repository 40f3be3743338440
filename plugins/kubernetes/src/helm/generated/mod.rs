//! The values that a chart draws at random, such as passwords and certificates.
//!
//! The client finds them by rendering the chart several times, and replaces each with a reference into one Secret of the
//! release. The plugin fills that Secret once, from the live objects or else from one rendering, so the values fit together
//! even if the first apply is interrupted, and every clone of the project gets the same ones.

pub(crate) mod find;
pub(crate) mod settle;
mod skeleton;

use crate::object::items;
use formwork_core_model::Json;
use serde::{Deserialize, Serialize};

/// The `type` of the Secret.
pub(crate) const SECRET_TYPE: &str = "formwork/helm-generated";
/// Its key that holds the list of [`Entry`].
pub(crate) const INDEX: &str = "index";
/// The start of its key that brings the values of one rendering. The rest changes when new ones are needed.
pub(crate) const DRAWN: &str = "drawn-";

/// A field with a generated value.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Entry {
    /// The value's key in the Secret.
    pub(crate) key: String,
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) namespace: String,
    /// Empty for a hook whose name is generated too.
    pub(crate) name: String,
    /// The steps to the field. An item of a list goes by its `name`, or else by its position.
    pub(crate) path: Vec<String>,
    pub(crate) nature: Nature,
    /// A digest of the things that the value should follow, which depend on its nature.
    pub(crate) inputs: String,
    /// The same for all entries whose values are equal.
    pub(crate) twins: usize,
    /// The same for all entries whose values only work together.
    pub(crate) group: usize,
    /// The requests to regenerate its group. Each is honoured once.
    pub(crate) requests: Vec<String>,
}

/// The treatment of a generated value whose inputs have changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Nature {
    /// Its inputs are the text around its random parts. That cannot change without them, so the change is rejected.
    Text,
    /// A salted hash, whose inputs are the text around it and the chart's values. New values leave it, with a warning.
    Hash,
    /// An annotation that is there to restart pods. It changes with the release's ConfigMaps and Secrets.
    Restart,
}

impl Entry {
    /// The field, as messages name it.
    pub(crate) fn shown(&self) -> String {
        format!("`{}` of {} `{}`", self.path.join("."), self.kind, self.name)
    }

    /// The value at a path of this kind.
    pub(crate) fn at<'o>(path: &[String], object: &'o Json) -> Option<&'o str> {
        let step = |value: &'o Json, step: &String| {
            let named = items(value).iter().find(|item| item["name"] == **step);
            named.or_else(|| value.get(step)).or_else(|| value.get(step.parse::<usize>().ok()?))
        };
        path.iter().try_fold(object, step)?.as_str()
    }
}
