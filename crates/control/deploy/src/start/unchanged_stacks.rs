//! Records what the plan of a merged forma has learnt about the stacks that it leaves out as unchanged.
//!
//! Its caller needs no right to apply them. The records of a stack that the caller may only plan stay as they are.

use super::Starter;
use crate::authorise::{Clearance, Effect};
use crate::prepare::PreparedPlan;
use formwork_core_model::TARGET_STACK;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;
use std::sync::Arc;

impl Starter {
    /// Takes the closed stacks out of a plan's side records, and stores the notes about its other unchanged stacks.
    pub(super) async fn record_unchanged_stacks(
        &self,
        clearance: &Clearance,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        if prepared.plan.order.is_none() {
            return Ok(());
        }
        let unchanged = prepared.unchanged.take();
        let mut labels: BTreeSet<String> = prepared.confirms.keys().cloned().collect();
        for change in &prepared.file_changes {
            labels.extend(change.doc["label"].as_str().map(str::to_owned));
        }
        if let Some(whole) = &unchanged {
            labels.extend(whole.plan.stacks.iter().map(|stack| stack.key.name.to_string()));
        }
        let mut open = BTreeSet::new();
        for label in labels {
            if label == TARGET_STACK || clearance.would_allow(Effect::Stack(label.clone())).await? {
                open.insert(label);
            }
        }
        prepared.confirms.retain(|label, _| open.contains(label));
        prepared
            .file_changes
            .retain(|change| change.doc["label"].as_str().is_some_and(|label| open.contains(label)));

        let Some(mut whole) = unchanged else { return Ok(()) };
        Arc::make_mut(&mut whole.plan).stacks.retain(|stack| open.contains(&*stack.key.name));
        let notes = self.stack_notes(&whole, None).await?;
        self.commit_without_operation(&whole, notes).await
    }
}
