//! Hooks: the jobs that a step runs besides its own change, as a package manager does around an upgrade.

use crate::{Json, Plan, Row, Step, Stored};
use serde::{Deserialize, Serialize};

/// A job that a step runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    /// The occasion, such as `pre-upgrade`.
    pub event: String,
    /// The kind of its object.
    pub kind: String,
    /// The name of its object.
    pub name: String,
}

/// The hooks of a step whose resource exists to run them. The dependencies of such a resource only give it its place in the
/// order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepHooks {
    /// The hooks that the step runs, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub run: Vec<Hook>,
    /// Those of them that only write an object, which its restore returns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undoable: Vec<Hook>,
    /// The hooks that its undo or its restore would run, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub on_failure: Vec<Hook>,
    /// Whether its delete or its undo must run no hooks, because objects that they would act on stay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub leaves_objects: bool,
    /// The warning that those hooks are not run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The facts from which a type finds the hooks of a step.
#[derive(Clone, Copy, Debug)]
pub struct HookQuery<'a> {
    /// The plan, whose steps are final.
    pub plan: &'a Plan,
    /// The rows that it was made from.
    pub rows: &'a [Row],
    /// The step.
    pub step: &'a Step,
    /// The object of the step's row, as it was read.
    pub observed: Option<&'a Stored>,
    /// The value that the step's dry run has [announced](crate::reserved::ANNOUNCED_HOOKS).
    pub announced: Option<&'a Json>,
}
