//! The effects of a request: everything that it reads, connects to, changes or schedules.

use super::address::Connection;
use super::owning_credential::TargetOwner;
use formwork_core_model::{
    Expr, Plan, Ref, RefTarget, Row, StackId, StoredLeaf, TARGET_STACK, references_in,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// One thing that a request does and that needs a permission. `rules.rs` says which. Stacks, targets and policies are
/// named by their labels.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// It changes a stack, or plans to.
    Stack(String),
    /// It changes no stack: at most targets and named policies.
    NoStack,
    /// It changes a formation, or plans to; `None` is a new one.
    Formation(Option<StackId>),
    /// It reads the objects of a stack that an alias names.
    Inspect(String),
    /// It reads values of another stack.
    Refer(String),
    /// It sends a secret of another stack to a provider.
    Secret { stack: String, reference: String },
    /// It schedules the destruction of a stack, or of resources in it.
    Expire(String),
    /// It connects to a shared target with the stored credentials, or compares a configuration with the stored one.
    UseTarget(String),
    /// It creates, reconfigures, readdresses, takes over or deletes a shared target.
    ChangeTarget(String),
    /// It sends the stored secrets of a shared target to another address.
    MoveSecrets(String),
    /// It reconfigures a shared target or points it at another place, also for the stacks that are guests there.
    AffectGuests(String),
    /// It gives a target an address, which may be that of somebody else's target. A plan file need not keep
    /// the addresses, since its steps give this effect again.
    Place {
        target: String,
        #[serde(skip)]
        address: Box<Connection>,
        #[serde(skip)]
        before: Option<Box<Connection>>,
    },
    /// It imports at a target whose configuration is not stored yet, so even planning connects there.
    Import(String),
    /// It creates, changes or deletes a named policy.
    Policy {
        label: String,
        /// The stacks that refer to it, apart from its guests.
        users: BTreeSet<String>,
        /// The credential that last changed it, if that is known.
        #[serde(default, rename = "keeper")]
        owning_credential: Option<TargetOwner>,
        /// Whether it will destroy its stacks.
        destroys: bool,
    },
    /// An effect that only the plan will prove. Without its permission, planning connects to no declared target.
    Perhaps(Box<Effect>),
}

impl Effect {
    pub(super) fn place(target: String, address: Connection, before: Option<Connection>) -> Self {
        Self::Place { target, address: address.into(), before: before.map(Box::new) }
    }

    /// The `reference` that stands for all secrets of a stack that is exported.
    pub fn exported_secrets(stack: &str) -> String {
        format!("{stack}/* (export)")
    }

    /// The `reference` that stands for the secrets of the objects that move out of a stack.
    pub(super) fn moved_secrets(stack: &str) -> String {
        format!("{stack}/* (move)")
    }

    /// Marks an effect as one that the plan may turn out not to have.
    pub(super) fn perhaps(self) -> Self {
        Self::Perhaps(Box::new(self))
    }
}

/// A set of effects. A plan file stores it, since whoever applies the file may not be the one who planned it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Effects(pub(super) BTreeSet<Effect>);

impl Effects {
    /// The effects of changing these stacks.
    pub fn on_stacks(labels: impl IntoIterator<Item = String>) -> Self {
        let mut effects: Self = labels.into_iter().map(Effect::Stack).collect();
        if effects.0.is_empty() {
            effects.add(Effect::NoStack);
        }
        effects
    }

    /// The effects of a plan's moves out of the stacks that these effects change. An object takes its secrets along.
    pub(super) fn of_moves(&self, plan: &Plan) -> Self {
        let mut effects = Self::default();
        for step in &plan.steps {
            let moved_from = step.move_source().and_then(|source| source.stack);
            let edited_from = step.edit_source().and_then(|source| source.stack.as_deref());
            if let Some(stack) = moved_from.or(edited_from)
                && self.0.contains(&Effect::Stack(stack.to_owned()))
            {
                effects
                    .add(Effect::Secret { stack: stack.to_owned(), reference: Effect::moved_secrets(stack) });
            }
        }
        effects
    }

    pub fn add(&mut self, effect: Effect) {
        self.0.insert(effect);
    }

    /// Adds the references in a value that is only shown, such as an output.
    pub fn add_shown(&mut self, stack: &str, value: &Expr) {
        for reference in references_in(value) {
            self.add_reference(stack, reference, || false);
        }
    }

    /// Adds the effects of sending the stored properties of a stack's rows again.
    pub fn add_stored(&mut self, stack: &str, rows: &[Row]) {
        for object in rows.iter().filter_map(|row| row.current.as_ref()) {
            self.add_use(object.target.name.as_str());
            object.sent.for_each_leaf(&mut |_, leaf| match leaf {
                StoredLeaf::Resolved { reference, .. } => self.add_reference(stack, reference, || false),
                StoredLeaf::Held { reference, .. } => self.add_reference(stack, reference, || true),
                StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) => {}
            });
        }
    }

    /// Adds the use of a target. A type without targets has the empty name.
    pub fn add_use(&mut self, target: &str) {
        if !target.is_empty() {
            self.add(Effect::UseTarget(target.to_owned()));
        }
    }

    /// Adds a reference that appears in the stack `within`. `is_secret` is called only if it leaves that stack.
    pub(super) fn add_reference(&mut self, within: &str, reference: &Ref, is_secret: impl FnOnce() -> bool) {
        let (stack, label) = match &reference.to {
            RefTarget::Resource { stack, label, .. } => {
                (stack.as_ref().map_or(within, |key| &*key.name), label)
            }
            RefTarget::Target(name) => return self.add_use(name.as_str()),
            RefTarget::Stack(_) | RefTarget::Policy(_) => return,
        };
        // Targets are rows too, and a forma in JSON can name their stack.
        if stack == TARGET_STACK {
            self.add_use(label.as_str());
            if is_secret() {
                self.add(Effect::MoveSecrets(label.to_string()));
            }
        } else if stack != within {
            self.add(Effect::Refer(stack.to_owned()));
            if is_secret() {
                self.add(Effect::Secret { stack: stack.to_owned(), reference: reference.to_string() });
            }
        }
    }
}

impl FromIterator<Effect> for Effects {
    fn from_iter<I: IntoIterator<Item = Effect>>(effects: I) -> Self {
        Self(effects.into_iter().collect())
    }
}

impl From<Effect> for Effects {
    fn from(effect: Effect) -> Self {
        Self(BTreeSet::from([effect]))
    }
}
