//! The interface to the evaluator of rules, which judge the changes of a plan.

use formwork_core_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Evaluates rules, without access to files, the network or the environment, and with limits of time and memory.
pub trait RuleEngine: Send + Sync {
    /// Loads a rule from its text.
    ///
    /// # Errors
    /// A message if the text is not a rule.
    fn load(&self, source: &str) -> Result<Box<dyn LoadedRule>, String>;

    /// The types that objects in groups can have without any provider.
    fn built_in_types(&self) -> &'static [BuiltInType] {
        &[]
    }
}

/// A type of objects in groups that no plugin describes.
#[derive(Debug)]
pub struct BuiltInType {
    /// Its name.
    pub name: &'static str,
    /// The names of its attributes; `None` if it can have any.
    pub attributes: Option<&'static [&'static str]>,
}

/// A rule that can judge many plans.
pub trait LoadedRule: Send + Sync {
    /// Its settings.
    fn settings(&self) -> &RuleSettings;

    /// Judges the changes of one plan that its settings select.
    fn judge(&self, changes: &[&RuleChange]) -> Vec<Finding>;

    /// The names in its text, and the computed ones for which it has found no value so far.
    fn mentions(&self) -> Mentions {
        Mentions::default()
    }
}

/// The names of properties that a rule uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mentions {
    /// The keys of each path that it reads.
    pub paths: BTreeSet<Vec<String>>,
    /// The words that it may use as keys.
    pub words: BTreeSet<String>,
}

/// The properties of `@formae/rule.pkl`, other than its checks.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RuleSettings {
    /// The rule's requirement.
    pub description: String,
    /// Whether a problem stops the plan.
    pub rejects: bool,
    /// Whether reading an unknown or secret value stops the plan.
    pub rejects_unknown: bool,
    /// The patterns of the types that it judges.
    pub types: Vec<String>,
    /// Those of them whose plugins need not be installed.
    pub optional_types: Vec<String>,
    /// The actions that it judges.
    pub actions: Vec<String>,
}

/// A change as a rule gets it.
///
/// `after` and `before` are trees of nodes: `{"p": PLAIN}`, `{"o": {KEY: NODE}}`, `{"a": [NODE]}`, `{"h": "secret"}` and
/// `{"h": "unknown"}`. No data can be mistaken for a hidden value.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RuleChange {
    /// The number by which findings refer to it.
    pub index: usize,
    /// One of the actions of `@formae/rule.pkl`.
    pub action: &'static str,
    /// Its type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// Its label.
    pub label: String,
    /// Its stack; `None` for a formation that has no name yet.
    pub stack: Option<String>,
    /// The other stack that it is moved from.
    pub former_stack: Option<String>,
    /// The environment of its stack.
    pub environment: Option<String>,
    /// Whether its stack requires approval.
    pub is_guarded: bool,
    /// Whether its plan skips an approval, with the permission to do so.
    pub is_emergency: bool,
    /// Its target.
    pub target: Option<String>,
    /// The declared properties.
    pub after: Json,
    /// The properties before the change.
    pub before: Json,
}

/// A result of a rule, other than a pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The [`index`](RuleChange::index) of its change; `None` if it is about the whole plan. It comes from the rule, so it
    /// may be out of range.
    pub change: Option<usize>,
    /// The dotted path of its declared property.
    pub path: Option<String>,
    /// The kind of finding.
    pub kind: FindingKind,
}

/// The kinds of findings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FindingKind {
    /// The rule reports a problem, with this message.
    Problem(String),
    /// The rule reads this value, which is not known until the apply.
    Unknown(String),
    /// The rule reads this value, which is secret.
    Secret(String),
    /// The rule reads the name of a formation that has none yet.
    Unnamed,
    /// The rule might judge an object of this group, whose objects a past plan does not have.
    Unrecorded,
    /// The evaluation fails, with this message.
    Failed(String),
}
