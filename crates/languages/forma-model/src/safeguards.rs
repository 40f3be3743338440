//! `protect` and `retain`, as a forma sets them on a resource or a stack.

use formwork_core_model::DeletionPolicy;
use serde::{Deserialize, Serialize};

/// The flags that keep an object from being deleted. `None` means that the flag is not set and is inherited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Safeguards {
    /// Whether a plan that would delete or replace it is rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protect: Option<bool>,
    /// Whether it is left at its provider when it is removed from the state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retain: Option<bool>,
}

impl Safeguards {
    /// Whether neither flag is set.
    pub fn is_unset(&self) -> bool {
        *self == Self::default()
    }

    /// These flags, with those that are not set taken from `inherited`.
    #[must_use]
    pub fn or(self, inherited: Self) -> Self {
        Self { protect: self.protect.or(inherited.protect), retain: self.retain.or(inherited.retain) }
    }

    /// Those of these flags that are true, and were not `before`.
    #[must_use]
    pub fn added_to(self, before: Self) -> Self {
        let added = |now: Option<bool>, before: Option<bool>| now.filter(|now| *now && before != Some(true));
        Self { protect: added(self.protect, before.protect), retain: added(self.retain, before.retain) }
    }

    /// The fewest flags that give a resource this policy in a stack with the flags `inherited`.
    pub fn giving(policy: DeletionPolicy, inherited: Self) -> Self {
        let flag =
            |wanted: bool, inherited: Option<bool>| (wanted != (inherited == Some(true))).then_some(wanted);
        let is_protected = policy == DeletionPolicy::Protect;
        Self {
            protect: flag(is_protected, inherited.protect),
            retain: if is_protected {
                None
            } else {
                flag(policy == DeletionPolicy::Retain, inherited.retain)
            },
        }
    }

    /// The deletion policy that they amount to. Protection comes first.
    pub fn policy(self) -> DeletionPolicy {
        match (self.protect, self.retain) {
            (Some(true), _) => DeletionPolicy::Protect,
            (_, Some(true)) => DeletionPolicy::Retain,
            _ => DeletionPolicy::Delete,
        }
    }
}

impl From<DeletionPolicy> for Safeguards {
    fn from(policy: DeletionPolicy) -> Self {
        let flag = |wanted| (policy == wanted).then_some(true);
        Self { protect: flag(DeletionPolicy::Protect), retain: flag(DeletionPolicy::Retain) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_policy_can_be_had_in_any_stack_and_an_inherited_one_needs_no_flag() {
        let flags = [None, Some(false), Some(true)];
        for stack in flags.into_iter().flat_map(|protect| flags.map(|retain| Safeguards { protect, retain }))
        {
            for policy in [DeletionPolicy::Delete, DeletionPolicy::Retain, DeletionPolicy::Protect] {
                let own = Safeguards::giving(policy, stack);
                assert_eq!((own.or(stack).policy(), own.is_unset()), (policy, stack.policy() == policy));
            }
        }
    }
}
