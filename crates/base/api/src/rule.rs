//! The wire types of rules. A *rule* is a Pkl module that checks the changes of each plan, and rejects or warns of
//! them.

#![allow(unused_qualifications, reason = "the schema derive names types by their full paths")]

use crate::{Detail, Time};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The member of a request's body that has the rules of the caller's project, as texts by name. The query parameter of
/// the same name must then be `true`, which a server that would not run them rejects.
pub const PROJECT_RULES: &str = "project_rules";

/// Whether a route plans, checks or starts an operation, and so accepts [`PROJECT_RULES`] and [`PARALLELISM`](crate::PARALLELISM).
/// `path` is below `/api/v1`.
pub fn accepts_project_rules(method: &str, path: &str) -> bool {
    match path.split('/').skip(1).collect::<Vec<_>>().as_slice() {
        ["commands" | "rollback" | "rotate" | "formations" | "reviews"]
        | ["formations", "plan"]
        | ["state", "move" | "remove"]
        | ["plans", _, "check"]
        | ["plans" | "reviews", _, "apply"] => method == "POST",
        ["formations", _] => matches!(method, "PUT" | "DELETE"),
        _ => false,
    }
}

/// The extent to which rules have checked a plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RuleChecks {
    /// The number of rules: the stored ones, and those of the request's project.
    pub rules: usize,
    /// The number of changes that have the type and the action of at least one of them.
    pub changes: usize,
}

/// A rule to store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoreRule {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// Its name: up to 64 letters, digits, `-`, `_` and `.`. A stored rule of this name is replaced.
    pub name: String,
    /// A Pkl module that amends `@formae/rule.pkl`, of up to 64 KiB.
    pub source: String,
}

/// A rule that the server enforces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rule {
    /// Its name.
    pub name: String,
    /// A description of its requirement.
    pub description: String,
    /// `reject` or `warn`.
    pub level: String,
    /// Its text.
    pub source: String,
    /// The id of the user or key that stored it.
    pub stored_by: String,
    /// When.
    pub stored_at: Time,
    /// Only in the answer to storing it: the warnings of types and properties that no schema has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A rule to run over past plans.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TestRule {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// Its name, for messages.
    pub name: String,
    /// Its text.
    pub source: String,
    /// The number of operations to judge, newest first: 1 to 10,000, and 1,000 if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// The effect that a rule would have had on the operations whose plans the caller may see.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RuleTest {
    /// The rule's name.
    pub name: String,
    /// The number of operations that were judged.
    pub operations: usize,
    /// The number of their changes that have one of the rule's types and actions.
    pub changes: usize,
    /// The number of operations that it would have stopped.
    pub stopped: usize,
    /// The number of other operations that it would have warned of.
    pub warned: usize,
    /// The number of further operations whose plans are no longer stored.
    pub skipped: usize,
    /// Whether older operations were left out, because of `limit` or after a minute.
    pub more: bool,
    /// The newest 100 of the operations that it would have stopped or warned of.
    pub found: Vec<TestedOperation>,
    /// The warnings of types and properties that no schema has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// An operation that a rule would have stopped or warned of.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TestedOperation {
    /// Its id.
    pub operation_id: String,
    /// When it began.
    pub started_at: Time,
    /// Its stacks, or its formation.
    pub stacks: Vec<String>,
    /// Whether it would have been stopped.
    pub stopped: bool,
    /// The first five errors, or else warnings.
    pub details: Vec<Detail>,
}
