//! Resolves a declaration before any step is planned, as if no other resource changed.

use super::{Resolver, SecretSource};
use crate::planning::case::DeclaredResource;
use crate::planning::consult::ReferenceValues;
use crate::planning::draft::{NativeIdEffect, PlannedOutcome};
use crate::planning::request_index::RequestIndex;
use formwork_core_model::{Diagnostics, Planned, StepId};
use rustc_hash::FxHashMap;

/// No step is looked up for an unchanged resource.
const UNCHANGED: PlannedOutcome = PlannedOutcome {
    step: StepId(0),
    identity: NativeIdEffect::Stays,
    settled: true,
    replaced: false,
    goes_first: false,
    keeps_id: false,
};

/// A resource's properties, with the values of the rows that its references lead to. Errors are left to its plan.
pub(crate) fn from_state(index: &RequestIndex<'_>, node: usize) -> Option<Planned> {
    let case = DeclaredResource::new(index, u32::try_from(node).ok()?)?;
    let previous = case.object().map(|object| &object.sent);
    let mut resolver = Resolver {
        index,
        planned_outcomes: &vec![Some(UNCHANGED); index.nodes.len()],
        steps: &[],
        foreseen: &FxHashMap::default(),
        marked: &FxHashMap::default(),
        values: ReferenceValues::Present,
        sources: None,
        stack: case.node.stack,
        resource: case.resource(),
        secrecy: index.secrecy(&case, previous),
        has_private: index.kind(case.node.kind).has_private,
        previous,
        secret_source: SecretSource::MustSend,
        found: &mut Diagnostics::default(),
    };
    Some(resolver.properties().to_planned())
}
