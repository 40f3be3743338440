//! Decides what a command does when it finds an interrupted rollback or restore (INV-35).
//!
//! `--yes` confirms only a command's own plan, which never includes those deletes. The objects may hold data by now,
//! and the command may be meant to save them. So only a person at a terminal, or `cancel --yes`, agrees to the deletes.
//!
//! `apply --yes --on-failure restore` also agrees to an interrupted restore, since it asks for the same
//! treatment of its own failure.

use crate::args::{Command, Import, Review, State, Static};
use crate::ui::prompt::{answers_yes, is_attended};
use formwork_client::context::RollbackChoice;

/// A command's way of deciding about those deletes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RollbackPolicy {
    /// Whether it asks, if it has a terminal.
    asks: bool,
    /// Its choice if it does not ask.
    otherwise: RollbackChoice,
    /// Whether it asks for a restore of its own failure.
    pub(crate) restores: bool,
}

impl RollbackPolicy {
    /// The policy of a command that has no confirmed plan.
    pub(crate) const UNCONFIRMED: Self =
        Self { asks: true, otherwise: RollbackChoice::Postpone, restores: false };

    /// Chooses a command's policy. One that goes ahead without a prompt keeps the objects: it may need the interrupted
    /// operation's locks, and it must not report success for objects that the rollback could still delete.
    pub(crate) fn from_command(command: &Command) -> Self {
        let Command::Static(command) = command else { return Self::UNCONFIRMED };
        let is_confirmed = match command {
            Static::Cancel(cancel) if cancel.yes => {
                return Self { asks: false, otherwise: RollbackChoice::Delete, restores: false };
            }
            // A prompt would hold up its requests.
            Static::Console(_) => return Self { asks: false, ..Self::UNCONFIRMED },
            // These have no `--yes`.
            Static::CreateFormation(_)
            | Static::UpdateFormation(_)
            | Static::DeleteFormation(_)
            | Static::ApplyPlan(_)
            | Static::Review(Review::Apply { .. }) => {
                return Self { otherwise: RollbackChoice::Keep, ..Self::UNCONFIRMED };
            }
            Static::Apply(apply) => (apply.yes || apply.review.is_some()) && !apply.only_looks(),
            Static::Destroy(destroy) => destroy.yes && !destroy.submit && destroy.plan_out.is_none(),
            Static::Rollback(rollback) => rollback.approval.yes && !rollback.approval.submit,
            Static::Rotate(rotate) => rotate.approval.yes && !rotate.approval.submit,
            Static::State(State::Mv { approval, .. } | State::Rm { approval, .. }) => {
                approval.yes && !approval.submit
            }
            Static::Import(Import::Terraform(import)) => import.yes && !import.simulate,
            _ => false,
        };
        let restores = matches!(command, Static::Apply(apply) if apply.restores());
        if is_confirmed {
            Self { asks: false, otherwise: RollbackChoice::Keep, restores }
        } else {
            Self::UNCONFIRMED
        }
    }

    /// Decides about the rollback or restore that was just shown.
    pub(crate) fn decide(self) -> RollbackChoice {
        if !self.asks || !is_attended() {
            return self.otherwise;
        }
        match answers_yes("Go on with that? Otherwise the objects stay as they are.") {
            Ok(true) => RollbackChoice::Delete,
            Ok(false) => RollbackChoice::Keep,
            Err(_) => RollbackChoice::Postpone,
        }
    }
}
