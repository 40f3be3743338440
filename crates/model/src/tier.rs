//! An order among the objects of one target that do not refer to each other.

use crate::Path;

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
