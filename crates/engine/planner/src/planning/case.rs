//! A declared resource with its row and the observation of its object.

use super::request_index::{Node, ReadResult, RequestIndex};
use super::resolve::SecretSource;
use crate::change::{ChangeDecision, ExistingObject, baseline, until_ready};
use formwork_core_model::{
    Certainty, Guard, Object, Ownership, ResourceDesired, Row, Schema, SecretKeeping, Stored,
    TypeCapabilities, TypeRules,
};

/// A declared resource with everything that is needed to plan it.
pub(crate) struct DeclaredResource<'w, 'a> {
    /// The index of its node.
    pub(crate) index: u32,
    pub(crate) node: &'w Node<'a>,
    pub(crate) schema: &'w Schema,
    pub(crate) capabilities: &'w TypeCapabilities,
    pub(crate) rules: &'w dyn TypeRules,
    pub(crate) row: Option<&'a Row>,
    pub(crate) seen: ReadResult<'a>,
    /// Whether an earlier step adopts its object.
    pub(crate) adopts: bool,
}

impl<'w, 'a> DeclaredResource<'w, 'a> {
    /// The resource with this index; `None` if its type is unknown.
    pub(crate) fn new(index: &'w RequestIndex<'a>, position: u32) -> Option<Self> {
        let node = index.node(position);
        let rules = index.kind(node.kind).rules.as_deref()?;
        Some(Self {
            index: position,
            node,
            schema: rules.schema(),
            capabilities: rules.capabilities(),
            rules,
            row: node.row.map(|row| &index.request.rows[row]),
            seen: node.row.map_or(ReadResult::NotRead, |row| index.seen[row]),
            adopts: false,
        })
    }

    pub(crate) fn resource(&self) -> &'a ResourceDesired {
        self.node.resource
    }

    pub(crate) fn object(&self) -> Option<&'a Object> {
        self.row?.current.as_ref()
    }

    /// Whether the row has an open intent that must be resolved first. The object may have changed by then.
    pub(crate) fn is_resolving(&self) -> bool {
        self.row.is_some_and(|row| row.intent.is_some())
    }

    /// Whether the row's label differs from the declared one.
    pub(crate) fn is_renamed(&self) -> bool {
        self.row.is_some_and(|row| row.label != self.resource().label)
    }

    /// Whether its object was not seen to become ready.
    pub(crate) fn is_unready(&self) -> bool {
        self.row.is_some_and(Row::is_unready)
    }

    /// The decision that makes the plan wait for an unready object. A resource that the request does not declare is
    /// left to the apply that does.
    pub(crate) fn until_ready(&self, decision: ChangeDecision, object: &Object) -> ChangeDecision {
        match decision {
            _ if !self.is_unready() => decision,
            ChangeDecision::NoOp | ChangeDecision::Record if self.resource().handling.follows.is_some() => {
                ChangeDecision::NoOp
            }
            _ => until_ready(decision, object),
        }
    }

    /// Whether the object's recorded properties can be trusted. An open intent makes it uncertain. So does not
    /// having become ready in time, even if the object is marked as tainted.
    pub(crate) fn certainty(&self) -> Certainty {
        match self.object().map_or(Certainty::Certain, |object| object.certainty) {
            _ if self.is_unready() => Certainty::Uncertain,
            Certainty::Certain if self.is_resolving() => Certainty::Uncertain,
            certainty => certainty,
        }
    }

    /// The inputs of the change rule for its object.
    pub(crate) fn existing<'e>(&'e self, object: &'e Object, ownership: Ownership) -> ExistingObject<'e> {
        ExistingObject {
            schema: self.schema,
            capabilities: self.capabilities,
            ownership,
            object,
            observed: self.observed(),
            certainty: self.certainty(),
            adopts: self.adopts,
        }
    }

    /// The observed properties, unless the type cannot be read or an open intent makes them unreliable.
    pub(crate) fn observed(&self) -> Option<&'a Stored> {
        match self.seen {
            ReadResult::Present(properties) if self.capabilities.read && !self.is_resolving() => {
                Some(properties)
            }
            _ => None,
        }
    }

    /// The guard that must hold before an object is updated, deleted or replaced. A step that follows a
    /// `Resolve` of its row has none, because resolving reads the object just before and may raise the row's
    /// generation.
    pub(crate) fn unchanged(&self, row: &Row, object: &Object) -> Guard {
        if self.is_resolving() {
            return Guard::None;
        }
        Guard::Unchanged {
            native_id: object.native_id.clone(),
            generation: row.generation,
            baseline: self.live().map(|seen| {
                baseline(self.node.abilities.plans, self.node.ignored.as_ref(), seen, &object.sent)
            }),
        }
    }

    /// The source, if any, of secrets that are stored only as digests.
    pub(crate) fn secret_source(&self) -> SecretSource {
        match self.capabilities.secrets {
            SecretKeeping::Provider => SecretSource::Provider,
            SecretKeeping::Ledger => SecretSource::Lost,
        }
    }
}
