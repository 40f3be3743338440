//! Builds endpoints for connecting to a target as it is declared, before that declaration is stored.

use super::adjustment::only_adjusts;
use super::replacement::changed_keys;
use super::visible_target;
use crate::shared::provisional_rows::provisional_target_row;
use formwork_core_model::reserved::CONFINED;
use formwork_core_model::target::CONFIG;
use formwork_core_model::{
    Desired, Expr, ExprLeaf, InstanceKey, Json, Operand, Path, Ref, RefTarget, ResourceDesired, Row,
    SecretSlots, SlotId, StackId, Stored, StoredLeaf, Visibility, digest_of, is_target_stack,
};
use formwork_engine::Endpoint;
use formwork_planner::{Move, referred_operand, referred_value};
use formwork_services::services::Services;
use formwork_services::services::conventions::StackConventions;

/// The targets of a request, declared and stored.
#[derive(Clone, Copy)]
pub(crate) struct Endpoints<'a> {
    pub(crate) desired: &'a Desired,
    pub(crate) rows: &'a [Row],
    /// Needed where a configuration refers to a resource that moves.
    pub(crate) moves: &'a [Move],
    pub(crate) key: &'a InstanceKey,
    pub(crate) conventions: &'a dyn StackConventions,
    /// The labels of the targets whose new settings the caller may use only as code that it sends would.
    pub(crate) confined: &'a [String],
}

/// A target as it will be after the plan.
pub(crate) enum NewEndpoint {
    /// It is already stored with this configuration.
    Stored(Endpoint),
    /// It is only declared. Connecting to it sends secrets to an address that the caller chose.
    Declared(Endpoint),
    /// Its configuration depends on resources that do not exist yet.
    Unknown,
}

impl<'a> Endpoints<'a> {
    /// The targets of a request that moves nothing, and confines none of them.
    pub(crate) fn new(services: &'a Services, desired: &'a Desired, rows: &'a [Row]) -> Self {
        Self {
            desired,
            rows,
            moves: &[],
            key: &services.key,
            conventions: services.conventions,
            confined: &[],
        }
    }

    /// The stored target that a name resolves to in a stack.
    pub(crate) fn stored(&self, stack: &StackId, name: &str) -> Option<&'a Row> {
        visible_target(self.rows, stack, name)
    }

    /// The declared target that a name resolves to in a stack, and the stack that declares it.
    pub(crate) fn declaration(
        &self,
        stack: &StackId,
        name: &str,
    ) -> Option<(&'a StackId, &'a ResourceDesired)> {
        let stacks = self
            .desired
            .stacks
            .iter()
            .filter(|declared| declared.id == *stack || is_target_stack(&declared.id));
        let mut resources = stacks
            .flat_map(|declared| declared.resources.iter().map(move |resource| (&declared.id, resource)));
        resources.find(|(_, resource)| resource.is_target() && resource.label.as_str() == name)
    }

    /// The target that a name will resolve to in a stack once the plan is applied.
    pub(crate) fn after_plan(&self, stack: &StackId, name: &str) -> NewEndpoint {
        let stored = self.stored(stack, name);
        let sent = stored.and_then(|row| row.current.as_ref()).map(|object| &object.sent);
        let changes = |declared: &ResourceDesired| {
            sent.is_none_or(|sent| {
                changed_keys(&declared.properties, sent, self.key).iter().any(|key| key == CONFIG)
            })
        };
        let Some((stack, declared)) = self.declaration(stack, name).filter(|(_, declared)| changes(declared))
        else {
            return stored.map_or(NewEndpoint::Unknown, |row| NewEndpoint::Stored(row.clone().into()));
        };
        let mut builder =
            StoredConfigBuilder { endpoints: *self, stack, previous: sent, secrets: SecretSlots::new() };
        let Some(mut sent) = builder.value(&declared.properties, &Path::root()) else {
            return NewEndpoint::Unknown;
        };
        if self.is_confined(name) {
            let mark = (CONFINED.into(), Stored::Plain(Json::Bool(true)));
            sent = Stored::object(sent.members().unwrap_or_default().into_iter().chain([mark]).collect());
        }
        // Reuse the stored row's id, so that its stored secrets can be decrypted.
        let id = stored.map_or_else(|| "".into(), |row| row.id.clone());
        let row = Row { id, ..provisional_target_row(stack, &declared.label, sent) };
        NewEndpoint::Declared(Endpoint { row, secrets: builder.secrets })
    }

    /// A target's new configuration, if the calls for its existing objects will use it and the caller may connect to it.
    pub(crate) fn declared_in_place(
        &self,
        stack: &StackId,
        name: &str,
        may_connect: bool,
    ) -> Option<Endpoint> {
        let (_, declaration) = self.declaration(stack, name)?;
        // The objects of a target that is replaced are read and deleted with the stored configuration.
        if !declaration.handling.fixed.is_empty() {
            return None;
        }
        let NewEndpoint::Declared(endpoint) = self.after_plan(stack, name) else { return None };
        (may_connect || self.is_open_to_planners(&endpoint)).then_some(endpoint)
    }

    /// Whether a caller who may only plan may connect to a declared endpoint.
    pub(crate) fn is_open_to_planners(&self, declared: &Endpoint) -> bool {
        let Row { stack, label, .. } = &declared.row;
        self.is_confined(label.as_str())
            || self.stored(stack, label.as_str()).is_some_and(|stored| only_adjusts(stored, &declared.row))
    }

    fn is_confined(&self, name: &str) -> bool {
        self.confined.iter().any(|label| label == name)
    }

    /// The row that a reference in a stack will resolve to, if that row already has an object.
    fn referred(&self, within: &StackId, reference: &Ref) -> Option<&'a Row> {
        let RefTarget::Resource { stack, type_name, label } = &reference.to else { return None };
        let id = stack
            .as_ref()
            .map_or_else(|| within.clone(), |key| self.conventions.stack_id(&key.project, &key.name));
        let arrives = |row: &Row| {
            self.moves.iter().any(|moved| {
                moved.row == row.id && moved.label == *label && Some(&moved.stack) == stack.as_ref()
            })
        };
        let fits = |row: &&Row| {
            row.current.is_some() && type_name.as_ref().is_none_or(|name| *name == row.type_name)
        };
        self.rows.iter().filter(fits).find(|row| row.stack == id && row.label == *label || arrives(row))
    }
}

/// Converts a declared configuration to its stored form.
struct StoredConfigBuilder<'a> {
    endpoints: Endpoints<'a>,
    stack: &'a StackId,
    previous: Option<&'a Stored>,
    secrets: SecretSlots,
}

impl StoredConfigBuilder<'_> {
    /// Converts the value at the path `base`; `None` if any part of it is not known yet.
    fn value(&mut self, value: &Expr, base: &Path) -> Option<Stored> {
        value.try_map(&mut |path, leaf| self.leaf(leaf, &base.join(path)).map(Some).ok_or(())).ok()?
    }

    /// Converts one secret, reference or computed value, and collects the plaintext of a secret. `None` if the value is
    /// not known yet.
    fn leaf(&mut self, leaf: &ExprLeaf, path: &Path) -> Option<Stored> {
        let key = self.endpoints.key;
        let previous = self.previous;
        let previous = || previous?.at(path);
        match leaf {
            ExprLeaf::Secret(secret) => {
                let digest = digest_of(key, secret.expose());
                let slot = SlotId::new(digest.short());
                self.secrets.insert(slot.clone(), secret.clone());
                Some(Stored::Leaf(StoredLeaf::Sealed { slot, digest }))
            }
            ExprLeaf::Ref(reference) if reference.visibility == Visibility::Opaque => {
                let row = self.endpoints.referred(self.stack, reference)?.id.clone();
                // Nothing compares this configuration, so the digest has no meaning.
                let digest = digest_of(key, &Json::Null);
                Some(Stored::Leaf(StoredLeaf::Held { reference: reference.clone().into(), row, digest }))
            }
            ExprLeaf::Ref(reference) => {
                let sent = self.plain_value(reference)?;
                Some(Stored::Leaf(StoredLeaf::Resolved { reference: reference.clone().into(), sent }))
            }
            ExprLeaf::Template(_) | ExprLeaf::Formula(..) => {
                let operand = |reference: &Ref| {
                    let row = self.endpoints.referred(self.stack, reference);
                    row.map_or(Operand::Pending, |row| referred_operand(row, reference))
                };
                leaf.computed(&operand).map(Stored::Plain)
            }
            ExprLeaf::KeepPrevious => previous(),
            ExprLeaf::Once(value) => previous().or_else(|| self.value(value, path)),
        }
    }

    /// The current value of a reference, if it is known and not secret.
    fn plain_value(&self, reference: &Ref) -> Option<Json> {
        referred_value(self.endpoints.referred(self.stack, reference)?, reference)
    }
}
