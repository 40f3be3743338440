//! One resource that an undo is about, and the action that it intends for it.

use super::before::Before;
use crate::planning::generators::is_secret_only;
use crate::planning::takeovers::can_put_back;
use formwork_core_model::restore::Reinstatement;
use formwork_core_model::{
    Action, Diagnostic, Label, Object, OperationId, Path, Plan, Planned, Row, RowId, Step, Stored, TargetName,
};
use formwork_deploy::shared::secrets::kept_secrecy::sent;
use formwork_planner::key_of_row;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet};

/// The resources of an undo, by their present rows.
pub(super) type Changes = BTreeMap<RowId, Change>;

/// A resource that the undone operations have changed, or that is planned with those.
#[derive(Clone)]
pub(super) struct Change {
    /// Its row before them, if it had an object.
    pub(super) then: Option<Row>,
    /// Its present row, which has no object if it was deleted.
    pub(super) now: Row,
    pub(super) applied: Applied,
    pub(super) intended: UndoAction,
    pub(super) kept: KeptParts,
    /// Its present properties, with the plaintexts of their secrets as far as those are stored.
    pub(super) opened: Stored,
    /// Whether a text in them is stored only as a digest, and so may name any object.
    pub(super) has_unreadable_text: bool,
    /// Whether `--force=LABEL` lets the undo delete its data, or an object that may be older than its create.
    pub(super) is_forced: bool,
    /// Whether it is a generator that gets its earlier settings, or a user of one.
    pub(super) follows_generator: bool,
}

/// The action that an undo intends for a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum UndoAction {
    /// It gets its earlier values.
    Return,
    /// It is deleted.
    Delete,
    /// It leaves the state, and its object stays.
    Release,
    /// It has nothing to take back, but may follow a resource that it refers to.
    Unchanged,
    /// It stays as it is.
    Stay(Reason),
}

/// Why a resource or an object stays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reason {
    pub(super) cause: StayCause,
    /// The reason as a clause.
    pub(super) text: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum StayCause {
    /// The request excludes it.
    Excluded,
    /// The earlier input of this property is not at hand. The root stands for no single one.
    Input(Path),
    /// A resource that keeps its later version needs it.
    InUse,
    /// It has or may have gained data, or an object that has needs it. Keeping a new object for that leaves an undo complete.
    Data,
    /// A safeguard, a guard or anything else.
    Other,
}

/// The known effects of the undone operations on a resource. A journal has other facts than the history.
#[derive(Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct Applied {
    /// Its object as the apply has found it.
    pub(super) before: Option<Before>,
    /// The apply's last step that has, or may have, written its object.
    pub(super) write: Option<Step>,
    /// Whether that step has failed, and so may have left any of its values behind.
    pub(super) has_failed: bool,
    /// The objects that the apply has made to replace the earlier one.
    pub(super) replacements: Vec<Reinstatement>,
    /// The target to which the apply has moved its earlier object.
    pub(super) moved_to: Option<TargetName>,
    /// The jobs that the apply has run for it, as clauses.
    pub(super) runs: Vec<String>,
    /// The data that the apply has deleted in its object, as clauses.
    pub(super) losses: Vec<String>,
    /// Whether its object is updated even if nothing differs.
    pub(super) rewrites: bool,
    /// The generator whose new value it has, or is to get.
    pub(super) generator: Option<Label>,
    /// For a generator whose new value has reached no user, the users in the apply's plan.
    pub(super) unreached: BTreeSet<Label>,
    /// Its sent properties as each operation of the history found them, newest first.
    pub(super) versions: Vec<(OperationId, Stored)>,
    /// The provider's defaults that those have overridden, each with the value to return to, or why that cannot be sent.
    pub(super) defaults: BTreeMap<Path, Result<Stored, &'static str>>,
    /// Whether the create of another resource has overwritten its earlier object.
    pub(super) is_overwritten: bool,
    /// Whether its create has, or may have, overwritten an object that no resource had.
    pub(super) is_taken_over: bool,
}

/// The parts of a resource that do not return with the rest.
#[derive(Clone, Default)]
pub(super) struct KeptParts {
    /// Why its replacement is not deleted although its earlier object returns. The next plan has that delete.
    pub(super) replacement: Option<Reason>,
    /// Whether it stays only for the sake of another resource, so that no flag for itself helps.
    pub(super) is_needed: bool,
    /// Whether it keeps its stack, label and target.
    pub(super) place: bool,
    /// The properties whose return its plugin has refused, each with the reason.
    pub(super) refused: BTreeMap<Path, String>,
    /// The secrets that keep their present values.
    pub(super) secrets: Vec<Path>,
    /// Whether it is a generator that keeps its present settings.
    pub(super) settings: bool,
    /// The values that somebody else has set since.
    pub(super) changed_since: Vec<Path>,
    /// The warnings of its plugin about the files that stay.
    pub(super) details: Vec<Diagnostic>,
}

impl Reason {
    pub(super) fn new(cause: StayCause, text: &str) -> Self {
        Self { cause, text: text.to_owned() }
    }
}

impl UndoAction {
    /// Staying, for a reason of no special kind.
    pub(super) fn stay(reason: &str) -> Self {
        Self::Stay(Reason::new(StayCause::Other, reason))
    }
}

impl Change {
    /// A change that is undone in full.
    pub(super) fn new(then: Option<Row>, now: Row, applied: Applied) -> Self {
        Self {
            intended: if then.is_some() { UndoAction::Return } else { UndoAction::Delete },
            opened: sent(&now).cloned().unwrap_or_default(),
            then,
            now,
            applied,
            kept: KeptParts::default(),
            has_unreadable_text: false,
            is_forced: false,
            follows_generator: false,
        }
    }

    /// The record of its earlier object.
    pub(super) fn earlier(&self) -> Option<&Object> {
        self.then.as_ref()?.current.as_ref()
    }

    /// The properties that the apply has sent it.
    pub(super) fn attempted(&self) -> Option<&Planned> {
        self.applied.write.as_ref()?.after.as_ref()
    }

    /// Why it stays, if it does.
    pub(super) fn stay_cause(&self) -> Option<&StayCause> {
        if let UndoAction::Stay(reason) = &self.intended { Some(&reason.cause) } else { None }
    }

    pub(super) fn is_staying(&self) -> bool {
        self.stay_cause().is_some()
    }

    /// Whether the undo takes anything of it back.
    pub(super) fn is_undone(&self) -> bool {
        !self.is_staying() && self.intended != UndoAction::Unchanged
    }

    /// Whether a later apply must not simply delete or overwrite its object.
    pub(super) fn needs_mark(&self) -> bool {
        let is_written = self.may_be_written() || self.then.is_none();
        let has_record = is_written && self.now.current.as_ref().is_some_and(can_put_back);
        self.stay_cause() != Some(&StayCause::Excluded) && (self.applied.is_taken_over || has_record)
    }

    /// Whether the undone operations may have written its earlier object.
    pub(super) fn may_be_written(&self) -> bool {
        self.applied.write.is_some() || !self.applied.versions.is_empty()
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
        let is_new = |object: &Object| self.applied.replacements.iter().any(|new| new.is_of(object));
        self.then.is_some() && self.now.current.as_ref().is_some_and(is_new)
    }

    /// The return to its earlier object, if a replacement has only deposed that.
    pub(super) fn reinstatement(&self) -> Option<Reinstatement> {
        let mut earlier = Reinstatement::from_object(&self.now.id, self.earlier()?);
        if let Some(target) = &self.applied.moved_to {
            earlier.target = target.clone();
        }
        (self.is_replaced() && self.now.deposed.iter().any(|object| earlier.is_of(object))).then_some(earlier)
    }

    /// Whether the apply has changed a secret whose earlier mark does not follow from its earlier declaration.
    pub(super) fn has_lost_marks(&self) -> bool {
        self.earlier().zip(self.now.current.as_ref()).is_some_and(|(earlier, present)| {
            earlier.kept_marks.keys().any(|path| !present.kept_marks.contains_key(path))
        })
    }

    /// Whether its earlier object is gone.
    pub(super) fn has_lost_object(&self) -> bool {
        self.then.is_some()
            && (self.now.current.is_none() || self.is_replaced() && self.reinstatement().is_none())
    }

    /// Whether it has got another stack or label, or its object has moved to another target.
    pub(super) fn has_moved(&self) -> bool {
        self.then.as_ref().is_some_and(|then| {
            (&then.stack, &then.label) != (&self.now.stack, &self.now.label) || self.has_other_target(then)
        })
    }

    /// Whether its object is on another target than `then` because it was moved, not because it was replaced.
    fn has_other_target(&self, then: &Row) -> bool {
        let is_by_move = self.applied.moved_to.is_some() || !self.is_replaced();
        self.now.current.is_some() && is_by_move && then.target() != self.now.target()
    }

    /// Its earlier row, at the place that it returns to; `None` unless it returns.
    pub(super) fn destination(&self) -> Option<Row> {
        if self.intended != UndoAction::Return {
            return None;
        }
        let mut row = self.then.clone()?;
        if self.kept.place {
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

    /// Whether the undo would delete one of its objects.
    pub(super) fn is_losing_object(&self) -> bool {
        match self.intended {
            UndoAction::Delete => true,
            UndoAction::Return => !self.applied.replacements.is_empty() && self.kept.replacement.is_none(),
            UndoAction::Release | UndoAction::Unchanged | UndoAction::Stay(_) => false,
        }
    }

    /// Leaves it as it is. Returns false if it stays already.
    pub(super) fn leave(&mut self, reason: Reason) -> bool {
        if self.is_staying() {
            return false;
        }
        self.intended = UndoAction::Stay(reason);
        true
    }

    /// Keeps its present object. An earlier one that still exists returns all the same. Returns false if it stays already.
    pub(super) fn keep_object(&mut self, reason: Reason) -> bool {
        if self.intended == UndoAction::Return && self.is_losing_object() && !self.has_lost_object() {
            self.kept.replacement = Some(reason);
            return true;
        }
        self.leave(reason)
    }
}

/// The steps of an undo's plan, by resource. One that is declared again may get another row, and is known by its declaration.
pub(super) fn steps_by_change<'p>(changes: &Changes, plan: &'p Plan) -> BTreeMap<RowId, Vec<&'p Step>> {
    let declared: BTreeMap<_, &RowId> =
        changes.iter().filter_map(|(id, change)| Some((key_of_row(&change.destination()?), id))).collect();
    let mut steps: BTreeMap<RowId, Vec<&Step>> = BTreeMap::new();
    for step in &plan.steps {
        let declares = !step.deletes_object() && !matches!(step.action, Action::Forget | Action::Resolve);
        let row = declared.get(&step.key()).copied().filter(|_| declares).or(step.row.existing());
        if let Some(row) = row {
            steps.entry(row.clone()).or_default().push(step);
        }
    }
    steps
}

/// Whether a step sends properties to an object.
pub(super) fn sends(step: &Step) -> bool {
    matches!(step.action, Action::Create | Action::Update | Action::Replace)
}
