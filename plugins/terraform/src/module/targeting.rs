//! The outputs and warnings of a run that is limited to some objects. Nothing here does I/O.

use super::root::VALUE;
use super::stored::Output;
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The program's warning about `-target` and `-exclude`. The host has its own.
pub(super) const WARNING: &str = "Resource targeting is in effect";

/// The outputs that such a run leaves as they are. It does not evaluate those that need other objects.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct SkippedOutputs(BTreeSet<String>);

impl SkippedOutputs {
    /// Those of a module's outputs that a plan, in the form of `show -json`, gives no new value.
    pub(super) fn from_plan(plan: &Json, outputs: &BTreeMap<String, Output>) -> Self {
        let is_skipped = |name: &&String| {
            let action = &plan["output_changes"][format!("{VALUE}{name}")]["actions"][0];
            !matches!(action.as_str(), Some("create" | "update" | "delete"))
        };
        Self(outputs.keys().filter(is_skipped).cloned().collect())
    }

    /// Gives them their earlier values. One that had none is left out.
    pub(super) fn keep(&self, before: &BTreeMap<String, Output>, after: &mut BTreeMap<String, Output>) {
        after.retain(|name, _| !self.0.contains(name));
        for (name, output) in before {
            after.entry(name.clone()).or_insert_with(|| output.clone());
        }
    }
}
