//! The commands that plan a desired state, and the choices in which they differ.

use crate::apply::ApplyForma;
use crate::rotate::Rotate;
use crate::undo::restore::Survey;
use crate::undo::rollback::RollBack;
use formwork_deploy::assess::PlannedCommand;
use formwork_forma_model::Forma;
use std::sync::Arc;

/// A command that plans a desired state.
pub enum Command<'a> {
    Apply(Apply<'a>),
    RollBack(&'a RollBack),
    /// The undoing of a failed apply.
    Restore(&'a Survey),
    Rotate(&'a Rotate),
    /// An auto-reconcile policy, or the reaping of a target.
    Policy,
}

/// The apply of a forma.
pub struct Apply<'a> {
    /// The request, with the whole forma.
    pub(crate) request: &'a ApplyForma,
    /// The part of the forma that `--only` selects, or all of it.
    pub(crate) selected: Arc<Forma>,
}

/// The stages and guards that only some commands have, apart from the guards that ask for the [`PlannedCommand`].
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "the choices are independent")]
pub(super) struct PlanChoices {
    pub(super) dependents: Dependents,
    /// Whether safeguards such as `protect` stay, although an earlier declaration lacks them. An apply lifts them as
    /// its source says, and a present declaration has them already.
    pub(super) keeps_safeguards: bool,
    /// Whether another environment's stacks and targets need `--take-over`. A restore only takes back what its apply
    /// was allowed to change, and a policy belongs to no environment.
    pub(super) checks_environments: bool,
    /// Whether drift stops the whole plan until a flag allows overwriting it. A restore leaves only the drifted
    /// resources as they are, and a policy is there to overwrite drift.
    pub(super) stops_for_drift: bool,
    /// Whether a user may approve the plan by its hash. It is then made again, with the same reads of data sources.
    pub(super) may_be_approved: bool,
    /// Whether the plan says how its objects were read. Only an apply has `--refresh`, or reads with a target's new
    /// settings and records that.
    pub(super) reports_reads: bool,
    /// Whether it runs repeatedly with no user to read its plan or its report. Plugins then review nothing, and an
    /// unreadable object does not keep the others from being planned.
    pub(super) is_unattended: bool,
}

/// The treatment of the undeclared resources that depend on a changed one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dependents {
    /// They stay as they are. A restore changes only what its apply has changed, and so draws no generated value.
    Stay,
    /// They follow. Outside the request's stacks, that needs `--on-dependents cascade`.
    NeedFlag,
    /// The same, but the users of a generated value need no flag, since their binding asks for its updates.
    NeedFlagUnlessBound,
    /// They follow in all stacks, which is the purpose of a rotation.
    Follow,
}

impl Command<'_> {
    /// The facts about it that the guards need.
    pub(super) fn for_guards(&self) -> PlannedCommand {
        match self {
            Self::Apply(_) => PlannedCommand::Apply,
            Self::RollBack(_) => PlannedCommand::Other,
            Self::Restore(survey) => PlannedCommand::Restore { keeps_drift: survey.rows_keeping_drift() },
            Self::Rotate(request) => PlannedCommand::Rotate { generator: request.generator.clone() },
            Self::Policy => PlannedCommand::Policy,
        }
    }

    pub(super) fn choices(&self) -> PlanChoices {
        let of_user = PlanChoices {
            dependents: Dependents::NeedFlag,
            keeps_safeguards: false,
            checks_environments: true,
            stops_for_drift: true,
            may_be_approved: true,
            reports_reads: false,
            is_unattended: false,
        };
        let automatic = PlanChoices {
            checks_environments: false,
            stops_for_drift: false,
            may_be_approved: false,
            ..of_user
        };
        match self {
            Self::Apply(_) => {
                PlanChoices { dependents: Dependents::NeedFlagUnlessBound, reports_reads: true, ..of_user }
            }
            Self::RollBack(_) => PlanChoices { keeps_safeguards: true, ..of_user },
            Self::Rotate(_) => PlanChoices { dependents: Dependents::Follow, ..of_user },
            Self::Restore(_) => {
                PlanChoices { dependents: Dependents::Stay, keeps_safeguards: true, ..automatic }
            }
            Self::Policy => PlanChoices { is_unattended: true, ..automatic },
        }
    }
}
