//! Decides whether two places, or two objects, are the same. Ownership, approvals, permissions, moves and discovery all
//! ask here, and differ only in what they do with a doubt.
//!
//! A place is the account, cluster, server or directory that a target leads to. Two objects are one if they have the
//! same type and name in the same place.

mod address;
mod compare;
mod place;

pub use address::{TargetAddress, usual_spelling};
pub use place::{Place, Setting};

/// The answer to "are these the same?".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sameness {
    /// They are.
    Same,
    /// They may be.
    Unknown,
    /// They are not.
    Different,
}

/// That answer, with its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Comparison {
    /// The answer.
    pub sameness: Sameness,
    /// The facts that it rests on.
    pub evidence: Evidence,
}

/// The facts that decide a comparison, the strongest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Evidence {
    /// The scopes that plugins report.
    Scope,
    /// They are parts of one place, and share some objects, as the regions of an account do.
    Part,
    /// An id that no other object anywhere has.
    Id,
    /// The objects' names, or the names that the source gives to places.
    Name,
    /// One object is inside the other.
    Container,
    /// One object is a directory or a link on the path to the other.
    Route,
    /// The addresses of the targets.
    Address,
    /// The targets have equal settings.
    Settings,
    /// No fact decides. Other credentials, for example, only suggest another account.
    Guess,
}

impl Comparison {
    /// The two are the same if `is_same`, and otherwise different.
    pub fn new(is_same: bool, evidence: Evidence) -> Self {
        Self { sameness: if is_same { Sameness::Same } else { Sameness::Different }, evidence }
    }

    /// The two may be the same.
    pub fn unknown(evidence: Evidence) -> Self {
        Self { sameness: Sameness::Unknown, evidence }
    }

    /// The answer for a decision that can lose an object, which never rests on a guess.
    pub fn proven(self) -> Sameness {
        if self.evidence == Evidence::Guess { Sameness::Unknown } else { self.sameness }
    }

    /// The answer for a permission or an approval, where a doubt counts as the same.
    pub fn may_be_same(self) -> bool {
        self.sameness != Sameness::Different
    }
}
