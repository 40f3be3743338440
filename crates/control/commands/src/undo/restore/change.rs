//! One resource that a failed apply has changed, and the action that the restore intends for it.

use crate::planning::generators::is_secret_only;
use crate::planning::takeovers::can_put_back;
use formwork_core_model::restore::Reinstatement;
use formwork_core_model::{Object, Path, Row, StepId, TargetName};
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeMap;

/// The action that a restore intends for a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RestoreAction {
    /// It gets its earlier values.
    Return,
    /// It is deleted.
    Delete,
    /// It leaves the state, and its object stays.
    Release,
    /// It stays as the apply has left it, for this reason.
    Stay(String),
}

/// A resource that the apply has changed.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct ChangedResource {
    /// Its row before the apply, if it had an object.
    pub(super) then: Option<Row>,
    pub(super) now: Row,
    /// The objects that the apply has made to replace the earlier one.
    pub(super) replacements: Vec<Reinstatement>,
    /// The target to which the apply has moved its earlier object.
    pub(super) moved_to: Option<TargetName>,
    /// The apply's last step that has, or may have, written its object.
    pub(super) write: Option<StepId>,
    /// Whether that step has failed, and so may have left any of its values behind.
    pub(super) has_failed: bool,
    /// The jobs that the apply has run for it, as clauses.
    pub(super) runs: Vec<String>,
    /// The data that the apply has deleted in its object, as clauses.
    pub(super) losses: Vec<String>,
    pub(super) intended: RestoreAction,
    /// Why its replacement is not deleted although its earlier object returns. The next plan has that delete.
    pub(super) keeps_replacement: Option<String>,
    /// Whether it keeps the stack, label and target that it has now.
    pub(super) stays_put: bool,
    /// Whether its object is updated even if nothing differs.
    pub(super) rewrites: bool,
    /// Whether a create of the apply has overwritten its earlier object.
    pub(super) is_overwritten: bool,
    /// Whether its create has, or may have, overwritten an object that no resource had.
    pub(super) is_taken_over: bool,
    /// The properties whose return its plugin has refused, each with the reason.
    pub(super) refused: BTreeMap<Path, String>,
}

impl ChangedResource {
    pub(super) fn is_staying(&self) -> bool {
        matches!(self.intended, RestoreAction::Stay(_))
    }

    /// Whether a later apply must not simply delete or overwrite its object.
    pub(super) fn needs_mark(&self) -> bool {
        self.is_taken_over || self.write.is_some() && self.now.current.as_ref().is_some_and(can_put_back)
    }

    pub(super) fn is_target(&self) -> bool {
        self.now.is_target()
    }

    /// Whether its object holds only a secret, so that a replacement loses nothing.
    pub(super) fn is_secret_only(&self, catalog: &TypeCatalog) -> bool {
        is_secret_only(&self.now.type_name, self.now.declared_metadata(), catalog)
    }

    /// Whether its current object is a replacement.
    pub(super) fn is_replaced(&self) -> bool {
        let is_new = |object: &Object| self.replacements.iter().any(|new| new.is_of(object));
        self.then.is_some() && self.now.current.as_ref().is_some_and(is_new)
    }

    /// The return to its earlier object, if a replacement has only deposed that.
    pub(super) fn reinstatement(&self) -> Option<Reinstatement> {
        let mut earlier = Reinstatement::from_object(&self.now.id, self.then.as_ref()?.current.as_ref()?);
        if let Some(target) = &self.moved_to {
            earlier.target = target.clone();
        }
        (self.is_replaced() && self.now.deposed.iter().any(|object| earlier.is_of(object))).then_some(earlier)
    }

    /// Whether the apply has changed a secret whose earlier mark does not follow from its earlier declaration.
    pub(super) fn has_lost_marks(&self) -> bool {
        let earlier = self.then.as_ref().and_then(|then| then.current.as_ref());
        earlier.zip(self.now.current.as_ref()).is_some_and(|(earlier, present)| {
            earlier.kept_marks.keys().any(|path| !present.kept_marks.contains_key(path))
        })
    }

    /// Whether its earlier object is gone.
    pub(super) fn has_lost_object(&self) -> bool {
        self.then.is_some()
            && (self.now.current.is_none() || self.is_replaced() && self.reinstatement().is_none())
    }

    /// Whether the apply has given it another stack or label, or moved its object to another target.
    pub(super) fn has_moved(&self) -> bool {
        self.then.as_ref().is_some_and(|then| {
            (&then.stack, &then.label) != (&self.now.stack, &self.now.label) || self.has_other_target(then)
        })
    }

    /// Whether its object is on another target than `then` because it was moved, not because it was replaced.
    fn has_other_target(&self, then: &Row) -> bool {
        let is_by_move = self.moved_to.is_some() || !self.is_replaced();
        self.now.current.is_some() && is_by_move && then.target() != self.now.target()
    }

    /// Its earlier row, at the place that it returns to; `None` unless it returns.
    pub(super) fn destination(&self) -> Option<Row> {
        if self.intended != RestoreAction::Return {
            return None;
        }
        let mut row = self.then.clone()?;
        if self.stays_put {
            row.stack = self.now.stack.clone();
            row.label = self.now.label.clone();
            if self.has_other_target(&row)
                && let (Some(earlier), Some(present)) = (&mut row.current, &self.now.current)
            {
                earlier.target = present.target.clone();
            }
        }
        Some(row)
    }

    /// Whether the restore would delete one of its objects.
    pub(super) fn is_losing_object(&self) -> bool {
        match self.intended {
            RestoreAction::Delete => true,
            RestoreAction::Return => !self.replacements.is_empty() && self.keeps_replacement.is_none(),
            RestoreAction::Release | RestoreAction::Stay(_) => false,
        }
    }

    /// Keeps the object that the apply has made. An earlier one that still exists returns all the same.
    pub(super) fn keep(&mut self, reason: &str) {
        if self.intended == RestoreAction::Return && !self.has_lost_object() {
            self.keeps_replacement = Some(reason.to_owned());
        } else {
            self.intended = RestoreAction::Stay(reason.to_owned());
        }
    }

    /// Drops the smallest part of its restore that may satisfy a refusal: a delete, else the undoing of a move, else all.
    pub(super) fn reduce_restore(&mut self, reason: &str) {
        if self.is_losing_object() {
            self.keep(reason);
        } else if self.intended == RestoreAction::Return && self.has_moved() && !self.stays_put {
            self.stays_put = true;
        } else {
            self.intended = RestoreAction::Stay(reason.to_owned());
        }
    }
}
