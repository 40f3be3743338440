//! Builds a step's inputs: the declaration with references bound to rows and secrets in slots.

use super::request_index::{Referent, RequestIndex};
use super::resolve::{SecretSource, marked_once, subtree};
use crate::change::Lifted;
use crate::secrecy::Secrecy;
use formwork_core_model::{
    BoundRef, Digest, Expr, ExprLeaf, InputLeaf, InputPart, Inputs, Json, Part, Path, Ref, RowRef, Secret,
    SecretSlots, Segment, SlotId, Stored, StoredLeaf, digest_of,
};
use indexmap::IndexMap;

impl Lifted for InputLeaf {
    /// A resolved reference becomes its value, and a secret with a stored plaintext keeps its slot. Any other
    /// secret is left to the provider's own copy.
    fn lift(leaf: &StoredLeaf) -> Inputs {
        match leaf {
            StoredLeaf::Resolved { sent, .. } => Inputs::Plain(sent.clone()),
            StoredLeaf::Sealed { slot, digest } => {
                Inputs::Leaf(Self::Secret { slot: slot.clone(), digest: *digest })
            }
            StoredLeaf::Digest(digest) | StoredLeaf::Held { digest, .. } => Inputs::Leaf(Self::Kept(*digest)),
        }
    }
}

/// Converts the expressions of one stack to inputs.
pub(crate) struct Binder<'r, 'a> {
    pub(crate) index: &'r RequestIndex<'a>,
    pub(crate) stack: usize,
    /// The plaintexts of the secrets in a plan's inputs, one slot for each distinct secret. Slots are named after
    /// the digest, so that they cannot collide with those that a row keeps from an earlier plan.
    pub(crate) slots: &'r mut SecretSlots,
    /// The properties that were last sent, for values that are kept.
    pub(crate) previous: Option<&'a Stored>,
    /// The source of kept values that are secret.
    pub(crate) secret_source: SecretSource,
    /// The rules for which paths are secret; `None` for outputs and metadata.
    pub(crate) secrecy: Option<Secrecy<'r>>,
}

impl Binder<'_, '_> {
    /// The inputs of a whole declaration; an empty object where everything is dropped.
    pub(crate) fn bind(&mut self, expr: &Expr) -> Inputs {
        self.value(expr, &mut Path::root()).unwrap_or_else(Inputs::empty_object)
    }

    /// Converts one value at `path`; `None` if it is dropped.
    fn value(&mut self, expr: &Expr, path: &mut Path) -> Option<Inputs> {
        match expr {
            Expr::Plain(value) => {
                // A literal can contain values that the schema makes secret.
                let split =
                    self.secrecy.and_then(|secrecy| secrecy.split(value, path, |secret| self.secret(secret)));
                split.or_else(|| Some(Inputs::Plain(value.clone())))
            }
            Expr::Array(items) => {
                let mut bound = Vec::with_capacity(items.len());
                for (index, item) in items.iter().enumerate() {
                    path.push(Segment::Index(index));
                    bound.extend(self.value(item, path));
                    path.pop();
                }
                Some(Inputs::array(bound))
            }
            Expr::Object(members) => {
                let mut bound = IndexMap::with_capacity(members.len());
                for (name, member) in members {
                    path.push(Segment::Key(name.clone()));
                    let member = self.value(member, path);
                    path.pop();
                    bound.extend(member.map(|member| (name.clone(), member)));
                }
                Some(Inputs::object(bound))
            }
            Expr::Leaf(leaf) => self.leaf(leaf, path),
        }
    }

    /// Converts a secret, a reference, a computed value, or a value that is kept from the last write.
    fn leaf(&mut self, leaf: &ExprLeaf, path: &mut Path) -> Option<Inputs> {
        match leaf {
            ExprLeaf::Secret(value) => Some(Inputs::Leaf(self.secret(value.expose()))),
            ExprLeaf::Ref(reference) => {
                self.bound(reference).map(|bound| Inputs::Leaf(InputLeaf::Ref(bound)))
            }
            ExprLeaf::Template(parts) => {
                let parts = parts.iter().filter_map(|part| self.part(part)).collect();
                Some(Inputs::Leaf(InputLeaf::Template(parts)))
            }
            ExprLeaf::Formula(formula, operands) => {
                let operands = operands.iter().filter_map(|part| self.part(part)).collect();
                Some(Inputs::Leaf(InputLeaf::Formula(formula.clone(), operands)))
            }
            ExprLeaf::KeepPrevious => self.previous_at(path).map(|previous| crate::change::lift(&previous)),
            // `setOnce` keeps the previous value, unless there is none or its plaintext is lost.
            ExprLeaf::Once(value) => match self.previous_at(path) {
                Some(previous) if !self.secret_source.is_lost(&previous) => {
                    Some(match marked_once(value, &previous) {
                        Some(plain) => Inputs::Leaf(self.secret(plain)),
                        None => crate::change::lift(&previous),
                    })
                }
                _ => self.value(value, path),
            },
        }
    }

    /// Converts one part of a template or formula; `None` for a reference that leads nowhere.
    fn part(&mut self, part: &Part) -> Option<InputPart> {
        match part {
            Part::Text(text) => Some(InputPart::Text(text.clone())),
            Part::Ref(reference) => self.bound(reference).map(InputPart::Ref),
            Part::Secret(value) => {
                let (slot, digest) = self.slot(value.expose());
                Some(InputPart::Secret { slot, digest })
            }
        }
    }

    /// The value that was last sent at a path.
    fn previous_at(&self, path: &Path) -> Option<Stored> {
        subtree(self.previous?, path.segments())
    }

    /// Stores a secret in a slot, and returns the leaf that stands for it.
    fn secret(&mut self, value: &Json) -> InputLeaf {
        let (slot, digest) = self.slot(value);
        InputLeaf::Secret { slot, digest }
    }

    /// Stores a secret, and returns its slot and digest.
    fn slot(&mut self, value: &Json) -> (SlotId, Digest) {
        let digest = digest_of(self.index.request.key, value);
        let slot = SlotId::new(digest.short());
        self.slots.entry(slot.clone()).or_insert_with(|| Secret::new(value.clone()));
        (slot, digest)
    }

    /// Binds a reference to its row. This is done even if the value is known, so that the step uses the value
    /// at run time.
    fn bound(&self, reference: &Ref) -> Option<BoundRef> {
        let row = match self.index.find(self.stack, &reference.to) {
            Referent::Node(node) => self.index.node(node).name.clone(),
            Referent::Row(row) => RowRef::Existing(self.index.request.rows[row].id.clone()),
            Referent::Nothing | Referent::Several => return None,
        };
        Some(BoundRef { row, reference: reference.clone().into() })
    }
}
