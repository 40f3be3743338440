//! The outputs and changes of the formae that have been planned so far.

use crate::error::{AllError, LoadError};
use crate::lookups::StackSource;
use formwork_api::view::decode;
use formwork_api::{ClientError, PlannedOutputs};
use formwork_core_model::Json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Default)]
pub(super) struct Planned {
    /// The positions of the formae.
    pub(super) formae: BTreeSet<usize>,
    /// The names of the inputs of roots that a plan was asked about, and of those that it does not know.
    pub(super) asked_inputs: BTreeSet<String>,
    pub(super) unknown_inputs: BTreeSet<String>,
    outputs: BTreeMap<String, Arc<Json>>,
    changed_resources: BTreeMap<String, Vec<String>>,
    changed_targets: BTreeSet<String>,
}

impl Planned {
    /// Adds the server's response to a request for planned outputs.
    pub(super) fn add(&mut self, response: &Json) -> Result<(), AllError> {
        let planned: PlannedOutputs = decode(&response[super::OUTPUTS_QUERY.0])
            .map_err(|error| AllError::Whole(Box::new(LoadError::Lookup(ClientError::from(error)))))?;
        self.outputs.extend(planned.outputs.into_iter().map(|(stack, values)| (stack, Arc::new(values))));
        self.changed_resources.extend(planned.changed_resources);
        self.changed_targets.extend(planned.changed_targets);
        self.unknown_inputs.extend(planned.unknown_inputs);
        Ok(())
    }

    /// The outputs of a planned forma's stack. One that the plan lacks has none.
    pub(super) fn source(&self, stack: &str) -> StackSource {
        StackSource::Plan(self.outputs.get(stack).cloned().unwrap_or_else(|| Arc::new(serde_json::json!({}))))
    }

    pub(super) fn changes_stack(&self, stack: &str) -> bool {
        self.changed_resources.contains_key(stack)
    }

    pub(super) fn changes_resource(&self, stack: &str, label: &str) -> bool {
        self.changed_resources.get(stack).is_some_and(|labels| labels.iter().any(|own| own == label))
    }

    pub(super) fn changes_target(&self, label: &str) -> bool {
        self.changed_targets.contains(label)
    }
}
