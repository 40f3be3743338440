//! The reasons for which a restore leaves a resource as the apply has left it. The apply's plan asks about each step
//! that may run, and the restore about those that did.

use formwork_core_model::generator::draws_again;
use formwork_core_model::{Action, Certainty, DeletionPolicy, Object, Step};

#[derive(Clone, Copy)]
pub(super) enum Obstacle {
    NeverComplete,
    Forgotten,
    Drawn,
    MayBeOlder,
    Protected,
    Retained,
}

impl Obstacle {
    /// The obstacle to undoing a resource's `steps`. `earlier` is its object before them, and `policy` applies after them.
    pub(super) fn find(earlier: Option<&Object>, steps: &[&Step], policy: DeletionPolicy) -> Option<Self> {
        let has = |action: Action| steps.iter().any(|step| step.action == action);
        match (earlier, policy) {
            (Some(earlier), _) if earlier.certainty == Certainty::Tainted => Some(Self::NeverComplete),
            (Some(_), _) if has(Action::Forget) => Some(Self::Forgotten),
            (Some(_), _) => steps.iter().copied().any(draws_again).then_some(Self::Drawn),
            (None, _) if has(Action::Resolve) => Some(Self::MayBeOlder),
            (None, DeletionPolicy::Protect) => Some(Self::Protected),
            (None, DeletionPolicy::Retain) => Some(Self::Retained),
            (None, DeletionPolicy::Delete) => None,
        }
    }

    /// The clause for the apply's plan.
    pub(super) fn warning(self) -> &'static str {
        match self {
            Self::NeverComplete => self.reason(),
            Self::Forgotten => "it leaves the state before the other steps have ended",
            Self::Drawn => "it keeps its new value, which its users get too",
            Self::MayBeOlder => "an earlier operation may have created the object, so a restore keeps it",
            Self::Protected => "it is protected, so a restore keeps it",
            Self::Retained => "it is retained, so a restore keeps it",
        }
    }

    /// The clause for the restore's report.
    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::NeverComplete => "its earlier object was never complete",
            Self::Forgotten => "it has left the state",
            Self::Drawn => "its earlier value is gone",
            Self::MayBeOlder => "an earlier operation may have created it",
            Self::Protected => "it is protected",
            Self::Retained => "it is retained",
        }
    }
}
