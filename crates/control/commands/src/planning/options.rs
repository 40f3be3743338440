//! The options with which a verb has its desired state planned.

use formwork_core_model::{FileContent, Mode, OnFailure, Path};
use formwork_deploy::assess::overwrite::Overwrite;
use formwork_deploy::assess::{GuardContext, PlannedCommand};
use formwork_forma_model::Forma;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

/// Words the error for the drift that a plan may not overwrite.
pub type DriftError = Box<dyn Fn(&GuardContext<'_>, &[&Overwrite]) -> ControlError + Send + Sync>;

/// The stages and guards that only some plans have. The default suits a user's request that has no source.
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub struct PlanOptions {
    /// The facts for the guards that apply only to some commands. Planning passes them on unread.
    pub for_guards: PlannedCommand,
    /// The whole source, with the names that its flags give. Without a source it has only those names.
    pub forma: Arc<Forma>,
    /// The files that came with that source, which are uploaded in place of this machine's.
    pub uploads: BTreeMap<PathBuf, FileContent>,
    /// The way in which that source is applied, if there is one.
    pub mode: Option<Mode>,
    /// The labels of the stacks that the source reconciles. Their owners are checked already.
    pub reconciled: BTreeSet<String>,
    pub dependents: Dependents,
    /// The effect of a failed step in the stacks that a cascade adds.
    pub on_failure: OnFailure,
    /// Whether safeguards such as `protect` stay, although an earlier declaration lacks them. An apply lifts them as
    /// its source says, and a present declaration has them already.
    pub keeps_safeguards: bool,
    /// Whether plugins validate the declarations that the plan sends. A template has all of its own validated first.
    pub validates: bool,
    /// Whether every write asks its plugin to put back what it has replaced, and not only those of marked rows. Such a
    /// plan is an undo, and also sends the stored files of its declarations.
    pub puts_back: bool,
    /// Whether it needs `--force` to delete an older object that an undo has kept, or to undo a rollback.
    pub confirms_kept_deletes: bool,
    /// Whether another environment's stacks and targets need `--take-over`. A restore only takes back what its apply
    /// was allowed to change, and a policy belongs to no environment.
    pub checks_environments: bool,
    /// The hint for such a refusal, in place of the one that leads to the other environment.
    pub environment_hint: Option<&'static str>,
    /// Whether drift stops the whole plan until a flag allows overwriting it. A restore leaves only the drifted
    /// resources as they are, and a policy is there to overwrite drift.
    pub stops_for_drift: bool,
    /// The error for that, in place of the one that points at the source.
    pub drift_error: Option<DriftError>,
    /// For `--on-drift keep`: the paths of the declarations whose drift is overwritten all the same.
    pub keeps_drift_except: Option<BTreeSet<Path>>,
    /// Whether a user may approve the plan by its hash. It is then made again, with the same reads of data sources.
    pub may_be_approved: bool,
    /// Whether the plan says how its objects were read. Only an apply has `--refresh`, or reads with a target's new
    /// settings and records that.
    pub reports_reads: bool,
    /// Whether it runs repeatedly with no user to read its plan or its report. Plugins then review nothing, and an
    /// unreadable object does not keep the others from being planned.
    pub is_unattended: bool,
}

/// The treatment of the undeclared resources that depend on a changed one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dependents {
    /// They stay as they are. A restore changes only what its apply has changed.
    Stay,
    /// They follow. Outside the request's stacks, that needs `--on-dependents cascade`.
    NeedFlag,
    /// The same, but the users of a generated value need no flag, since their binding asks for its updates.
    NeedFlagUnlessBound,
    /// They follow in all stacks, which is the purpose of a rotation.
    Follow,
}

impl Default for PlanOptions {
    fn default() -> Self {
        Self {
            for_guards: PlannedCommand::Other,
            forma: Arc::default(),
            uploads: BTreeMap::new(),
            mode: None,
            reconciled: BTreeSet::new(),
            dependents: Dependents::NeedFlag,
            on_failure: OnFailure::Continue,
            keeps_safeguards: false,
            validates: true,
            puts_back: false,
            confirms_kept_deletes: false,
            checks_environments: true,
            environment_hint: None,
            stops_for_drift: true,
            drift_error: None,
            keeps_drift_except: None,
            may_be_approved: true,
            reports_reads: false,
            is_unattended: false,
        }
    }
}

impl PlanOptions {
    /// The options of a plan that no user has asked for, and so no flag can allow.
    pub fn automatic() -> Self {
        Self { checks_environments: false, stops_for_drift: false, may_be_approved: false, ..Self::default() }
    }
}
