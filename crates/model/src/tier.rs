//! An order among the objects of one target that do not refer to each other.

use crate::{Action, Path, PinnedType, Plan, Step};

/// Returns the string at a path of a resource's properties, if it is written out and not secret.
pub type TextAt<'a> = &'a dyn Fn(&Path) -> Option<String>;

/// An object's place in its target's order. It is sent after the awaited objects of lower ranks, and an awaited one after
/// all of them. It is deleted before all objects of lower ranks. References and `dependsOn` take precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tier {
    /// The rank.
    pub rank: u8,
    /// Whether other steps may wait for this object to become ready. They may not if its readiness can depend
    /// on an object of a higher rank.
    pub is_awaited: bool,
}

impl Tier {
    /// A tier whose objects are ready without any of a higher rank.
    pub const fn awaited(rank: u8) -> Self {
        Self { rank, is_awaited: true }
    }

    /// A tier whose objects may need one of a higher rank to become ready.
    pub const fn not_awaited(rank: u8) -> Self {
        Self { rank, is_awaited: false }
    }
}

impl Plan {
    /// Whether `step` waits for `on`, one of its [`after_steps`](Step::after_steps), only because both are
    /// writes that their types order by tier.
    ///
    /// Such a step does not depend on `on`: it starts once the provider has accepted `on`, or `on` has ended in
    /// any way.
    pub fn only_follows(&self, step: &Step, on: &Step) -> bool {
        let is_tiered_write = |step: &Step| {
            matches!(step.action, Action::Create | Action::Update | Action::Replace)
                && self.types.get(&step.type_name).is_some_and(PinnedType::has_tiers)
        };
        is_tiered_write(step)
            && is_tiered_write(on)
            && step.stack == on.stack
            && step.row != on.row
            && !step.references.contains(&on.row)
    }
}
