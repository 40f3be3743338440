//! The refusals, warnings and facts that the guards collect about a plan.
//!
//! Unless a refusal stops the request, a preview prints them and a review stores them.

use crate::approval::AppliedReview;
use crate::assess::comparison::ResourceChanges;
use crate::assess::emergency::Emergency;
use crate::authorise::DeniedAction;
use crate::authorise::host::UncheckedTargets;
use crate::describe::changes::PlanChange;
use crate::describe::contents::DeletedContents;
use crate::locate::displacement::Displacements;
use crate::locate::places::Places;
use crate::observe::drift::ResourceDrift;
use crate::shared::request::Intent;
use formwork_core_model::group::Decided;
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Failure, NativeId, Overwrites, RowId, StepId};
use formwork_engine::ClosedScopes;
use formwork_services::error::ControlError;
use formwork_services::records::stack_users::StackUser;
use std::collections::{BTreeMap, BTreeSet};

/// The member of a listed refusal's `meta` that has its diagnostics.
pub const REFUSAL_DIAGNOSTICS: &str = "diagnostics";

/// Classifies a refusal by what must change for the plan to run. The kind decides which requests it stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalKind {
    /// The plan itself, which breaks a safety law or cannot work. It stops every request, so the plan is not shown.
    Invalid,
    /// The plan itself. It stops a run and a review, and a preview lists it.
    Rejected,
    /// Something outside the plan, such as unfinished work. It stops only a run, and a preview lists it.
    Blocked,
    /// A flag of the request, such as `--force`. A saved plan cannot gain one, so it stops all but a preview. The
    /// preview is how users decide about the flag, so it does not list the refusal.
    NeedsFlag,
    /// An approval. It stops only a run. A preview has a warning in its place.
    NeedsApproval,
    /// A failure that the engine will run into, when it begins or at one step. It stops nothing, since the engine
    /// decides with newer facts and can finish the other steps. A preview lists it.
    Foreseen,
}

impl RefusalKind {
    /// Whether a refusal of this kind makes a request with this intent fail.
    fn stops(self, intent: Intent) -> bool {
        match self {
            Self::Invalid => true,
            Self::Rejected => matches!(intent, Intent::Review | Intent::Run),
            Self::Blocked | Self::NeedsApproval => intent == Intent::Run,
            Self::NeedsFlag => intent != Intent::Preview,
            Self::Foreseen => false,
        }
    }

    /// Whether a preview lists a refusal of this kind.
    fn is_listed(self) -> bool {
        matches!(self, Self::Rejected | Self::Blocked | Self::Foreseen)
    }
}

#[derive(Debug)]
struct PlanRefusal {
    kind: RefusalKind,
    error: ControlError,
}

#[derive(Debug)]
struct PlanWarning {
    diagnostic: Diagnostic,
    /// Whether it is advice about starting the plan, which is of no use once the plan has started.
    is_about_start: bool,
}

/// The stacks and formations that a plan affects, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AffectedStacks {
    /// Those whose resources or settings it changes.
    pub changed: BTreeSet<String>,
    /// Those that require approval, and that it changes or whose targets or policies it changes.
    pub guarded: BTreeSet<String>,
    /// For each of those that it reaches only through their places or objects, the sentences that say how.
    pub reasons: BTreeMap<String, String>,
    /// Those whose places or objects it reaches from other stacks, whether it also changes them or not.
    pub reached: BTreeSet<String>,
    /// The targets at other stacks' guarded places through which it only updates its stacks' own objects.
    pub targets_of_own_updates: BTreeSet<String>,
}

/// The findings of the guards about one plan, in the order of the guards.
#[derive(Default)]
pub struct Assessment {
    refusals: Vec<PlanRefusal>,
    warnings: Vec<PlanWarning>,
    pub(crate) stacks: AffectedStacks,
    /// One change for each resource, with the warnings of its plugin. Empty for a plan that is not shown.
    pub changes: Vec<PlanChange>,
    /// The drift that the plan would overwrite.
    pub(crate) drift: Vec<ResourceDrift>,
    /// The actions that the caller of a preview is not permitted to perform.
    pub(crate) unauthorized: Vec<DeniedAction>,
    /// For a review: the changes that its approval covers.
    pub(crate) reviewed: ResourceChanges,
    /// How many rules have checked how many changes, if there are rules.
    pub(crate) rule_checks: Option<crate::assess::rules::RuleChecks>,
    /// The stacks outside the plan that use a value which it changes.
    pub(crate) users: Vec<StackUser>,
    pub(crate) facts: GuardFacts,
}

/// The findings of guards, for later guards and for the start.
#[derive(Default)]
pub(crate) struct GuardFacts {
    /// Where the plan's targets lead.
    pub(crate) places: Places,
    /// The changed records of the resources that targets have left behind, by target.
    pub(crate) displacements: BTreeMap<RowId, Displacements>,
    /// The answers of plugins about the objects that the plan deletes.
    pub(crate) contents: DeletedContents,
    /// Whether another operation holds a lock that the plan needs.
    pub(crate) is_locked: bool,
    /// How often the plan requires each action, for the audit log.
    pub(crate) required_actions: BTreeMap<String, usize>,
    /// For each `resolve` step that the user has decided: the object to adopt, or `None` to discard.
    pub(crate) decided_steps: BTreeMap<StepId, Option<NativeId>>,
    /// The user's decisions about the objects inside a resource, by its row.
    pub(crate) decided_objects: BTreeMap<RowId, Decided>,
    /// The existing objects that the creates of providers may overwrite.
    pub(crate) overwrites: BTreeMap<StepId, Overwrites>,
    /// The labels for [`AffectedStacks::targets_of_own_updates`].
    pub(crate) targets_of_own_updates: BTreeSet<String>,
    /// The approved review that the plan applies.
    pub(crate) review: Option<AppliedReview>,
    /// The accepted emergency that skips the plan's approvals.
    pub(crate) emergency: Option<Emergency>,
    /// The targets that can be checked against the server's machine only during the run.
    pub(crate) unchecked_targets: UncheckedTargets,
    /// The guarded places that only the run can compare with the plan's targets.
    pub(crate) closed_scopes: ClosedScopes,
}

impl Assessment {
    /// Adds a reason why the plan cannot run.
    pub fn refuse(&mut self, kind: RefusalKind, error: ControlError) {
        self.refusals.push(PlanRefusal { kind, error });
    }

    /// Refuses the plan as [invalid](RefusalKind::Invalid) for the errors among some findings, or else adds the warnings.
    pub(crate) fn report(&mut self, found: &Diagnostics) {
        if found.has_errors() {
            self.refuse(RefusalKind::Invalid, ControlError::invalid_template(found));
        } else {
            self.warn(found.iter().cloned());
        }
    }

    /// Adds warnings that a preview and a run both show.
    pub fn warn(&mut self, warnings: impl IntoIterator<Item = Diagnostic>) {
        for diagnostic in warnings {
            self.warnings.push(PlanWarning { diagnostic, is_about_start: false });
        }
    }

    /// Adds a warning that is shown only while the plan has not started.
    pub fn warn_before_start(&mut self, diagnostic: Diagnostic) {
        self.warnings.push(PlanWarning { diagnostic, is_about_start: true });
    }

    /// The codes of the refusals so far, in order.
    pub(crate) fn refusal_codes(&self) -> impl Iterator<Item = ErrorCode> {
        self.refusals.iter().map(|refusal| refusal.error.code)
    }

    /// Whether an earlier guard has refused the plan with this code.
    pub(crate) fn has_refusal(&self, code: ErrorCode) -> bool {
        self.refusals.iter().any(|refusal| refusal.error.code == code)
    }

    /// Whether an earlier guard has found an obstacle that a dry run may run into again.
    pub(crate) fn has_failing_step(&self) -> bool {
        self.refusals.iter().any(|refusal| match refusal.kind {
            RefusalKind::Invalid | RefusalKind::Blocked => true,
            // A dry run calls no plugin.
            RefusalKind::Foreseen => refusal.error.code != ErrorCode::PluginUnavailable,
            RefusalKind::Rejected | RefusalKind::NeedsFlag | RefusalKind::NeedsApproval => false,
        })
    }

    /// Whether the plan itself must change before it may run.
    pub(super) fn is_rejected(&self) -> bool {
        self.refusals.iter().any(|refusal| refusal.kind == RefusalKind::Rejected)
    }

    /// Whether a refusal stops a request with this intent.
    pub(crate) fn stops(&self, intent: Intent) -> bool {
        self.refusals.iter().any(|refusal| refusal.kind.stops(intent))
    }

    /// Fails with the first refusal that stops a request with this intent. The error of a request that only plans lists
    /// the others.
    pub(crate) fn enforce(mut self, intent: Intent) -> Result<Self, ControlError> {
        let Some(first) = self.refusals.iter().position(|refusal| refusal.kind.stops(intent)) else {
            return Ok(self);
        };
        let mut error = self.refusals.remove(first).error;
        if intent.lists_all_obstacles() {
            // Nobody should be sent for an approval of a plan that is refused.
            error.other_refusals = self.into_obstacles().into_iter().map(with_diagnostics).collect();
        }
        Err(error)
    }

    /// Fails with the first failure that the engine is foreseen to run into.
    pub(crate) fn check_no_failure_foreseen(self) -> Result<(), ControlError> {
        let first = self.refusals.into_iter().find(|refusal| refusal.kind == RefusalKind::Foreseen);
        first.map_or(Ok(()), |refusal| Err(refusal.error))
    }

    /// The warnings that the answer to a request with this intent has.
    pub fn warnings(&self, intent: Intent) -> impl Iterator<Item = &Diagnostic> {
        let is_shown = move |warning: &&PlanWarning| intent != Intent::Run || !warning.is_about_start;
        self.warnings.iter().filter(is_shown).map(|warning| &warning.diagnostic)
    }

    /// The refusals that a run would meet, apart from a missing approval.
    pub(super) fn into_obstacles(self) -> Vec<ControlError> {
        let obstacles =
            self.refusals.into_iter().filter(|refusal| refusal.kind != RefusalKind::NeedsApproval);
        obstacles.map(|refusal| refusal.error).collect()
    }

    /// Removes the refusals, and returns those that a preview lists.
    pub(super) fn take_listed_refusals(&mut self) -> Vec<Failure> {
        let listed = self.refusals.drain(..).filter(|refusal| refusal.kind.is_listed());
        listed.map(|refusal| with_diagnostics(refusal.error)).collect()
    }
}

/// Converts an error to a `Failure`, and moves its diagnostics into `meta`.
fn with_diagnostics(mut error: ControlError) -> Failure {
    let diagnostics = std::mem::take(&mut error.diagnostics);
    let mut failure = Failure::from(error);
    if !diagnostics.is_empty() {
        failure.meta.get_or_insert_default()[REFUSAL_DIAGNOSTICS] = serde_json::json!(diagnostics);
    }
    failure
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{ErrorCode, Path};

    fn refused_for(kinds: &[RefusalKind]) -> Assessment {
        let mut assessment = Assessment::default();
        for kind in kinds {
            assessment.refuse(*kind, ControlError::validation(format!("{kind:?}")));
        }
        assessment
    }

    #[test]
    fn each_intent_fails_with_the_first_refusal_that_stops_it() {
        use RefusalKind::{Blocked, Foreseen, NeedsApproval, NeedsFlag, Rejected};
        let error = |intent| {
            let assessment = refused_for(&[Foreseen, NeedsApproval, Blocked, Rejected, NeedsFlag]);
            assessment.enforce(intent).err().map(|error| error.message)
        };
        assert_eq!(error(Intent::Preview), None);
        assert_eq!(error(Intent::Save).as_deref(), Some("NeedsFlag"));
        assert_eq!(error(Intent::Review).as_deref(), Some("Rejected"));
        assert_eq!(error(Intent::Run).as_deref(), Some("NeedsApproval"));

        let listed =
            refused_for(&[Foreseen, NeedsApproval, Blocked, Rejected, NeedsFlag]).take_listed_refusals();
        let messages: Vec<_> = listed.iter().map(|failure| failure.message.as_str()).collect();
        assert_eq!(messages, ["Foreseen", "Blocked", "Rejected"]);
    }

    #[test]
    fn a_run_leaves_out_the_advice_about_starting_it() {
        let warning = |message| Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message);
        let mut assessment = Assessment::default();
        assessment.warn_before_start(warning("before"));
        assessment.warn([warning("always")]);
        let shown =
            |intent| assessment.warnings(intent).map(|found| found.message.as_str()).collect::<Vec<_>>();
        assert_eq!(shown(Intent::Preview), ["before", "always"]);
        assert_eq!(shown(Intent::Run), ["always"]);
    }
}
