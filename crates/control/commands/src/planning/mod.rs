//! Plans a forma against the rows of all its stacks.
//!
//! `phases.rs` lists the phases of an apply. `load.rs` and `desired_state.rs` serve the other commands too. The remaining
//! submodules hold the parts of phases, the options that narrow or force a plan, and the warnings for its result.

pub mod api_versions;
pub(crate) mod cascade;
pub(crate) mod checks;
pub mod command;
pub(crate) mod common;
pub(crate) mod declared_roots;
pub(super) mod desired_state;
mod drift;
mod exclusion;
pub(crate) mod forced;
pub(crate) mod generators;
mod inner_replacements;
mod kept_drift;
mod kept_objects;
pub(super) mod left_behind;
mod load;
pub(crate) mod local_files;
pub mod lookups;
pub(super) mod losses;
pub(super) mod notes;
pub(crate) mod object_requests;
pub(crate) mod only;
mod restorable;
pub(crate) mod row_view;
pub(super) mod safeguards;
pub(crate) mod secret_settings;
pub(crate) mod selection;
pub(super) mod shared_targets;
mod source_rows;
pub(crate) mod stored_variables;
pub(crate) mod takeovers;
pub(super) mod targets;
pub(super) mod validate;

use common::request_from_rows;
use crate::apply::ApplyForma;
use crate::apply::snapshot::plan_snapshot;
use crate::apply::unchanged_stacks::{Narrowed, UnchangedStacks, narrow};
use crate::formae::{FormaPlanner, Formae};
use crate::records::stacks::settings::SettingChange;
use generators::Rotations;
use local_files::LocalFiles;
use lookups::PlannedOutputs;
use cascade::Cascade;
use exclusion::Exclusion;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{PLAN, stack_request};
use formwork_core_model::{
    Desired, Diagnostic, Failure, Observation, Plan, PlanHash, ProjectId, Ref, RefTarget, Row, RowId,
    StackKey, TARGET_STACK, target_stack,
};
use formwork_deploy::assess::assessment::AffectedStacks;
use formwork_deploy::assess::{AssessRequest, AssessedPlan, ShownPlan};
use formwork_deploy::authorise::{Clearance, DeniedAction, Purpose, each_ref};
use formwork_deploy::consult::Consultation;
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::locate::relocations::Relocations;
use formwork_deploy::observe::drift::ResourceDrift;
use formwork_deploy::prepare::consent::RequestScope;
use formwork_deploy::prepare::unread::RefreshReport;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::stack_users::StackUser;
use formwork_forma_model::{Forma, stack_id};
use formwork_identity::Principal;
use formwork_planner::{Imports, KnownStacks, PlanRequest};
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use source_rows::SourceRows;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A forma's plan, with the details that are shown to the user.
#[derive(Clone, Debug)]
pub struct PlannedForma {
    /// The plan.
    pub plan: Arc<Plan>,
    /// The hash that identifies the plan for approval.
    pub hash: PlanHash,
    /// One change per resource and target, in the order of the plan.
    pub changes: Vec<PlanChange>,
    /// The policies and descriptions that it adds, changes or removes.
    pub settings: Vec<SettingChange>,
    /// The warnings.
    pub warnings: Vec<Diagnostic>,
    /// The drift that the plan would overwrite.
    pub drift: Vec<ResourceDrift>,
    /// The actions that the caller is not permitted to perform.
    pub unauthorized: Vec<DeniedAction>,
    /// Of a preview: the errors that its run would end with.
    pub refusals: Vec<Failure>,
    /// Whether one of them is about the plan itself.
    pub is_rejected: bool,
    /// The stacks that it affects. Empty for a plan that is not assessed.
    pub stacks: AffectedStacks,
    /// For a review: the state of the objects that it depends on.
    pub object_marks: formwork_deploy::assess::guards::reviewed_objects::ObjectMarks,
    /// The lookups that its forma was evaluated with.
    pub lookups: Vec<formwork_forma_model::Lookup>,
    /// The files of a merged forma, and those that it leaves out.
    pub composition: formwork_forma_model::Composition,
    /// The stacks outside it that use a value which it changes.
    pub users: Vec<StackUser>,
    /// The resources that it has not read, unless it was to read all.
    pub refresh: Option<RefreshReport>,
    /// How many rules have checked how many changes, if there are rules.
    pub rule_checks: Option<formwork_deploy::assess::rules::RuleChecks>,
    /// The input for writing it in Terraform's format, if its request has asked for that.
    pub snapshot: Option<Arc<formwork_forma_model::plan_export::PlanSnapshot>>,
}

impl From<ShownPlan> for PlannedForma {
    fn from(shown: ShownPlan) -> Self {
        let ShownPlan {
            plan,
            hash,
            changes,
            warnings,
            drift,
            unauthorized,
            refusals,
            is_rejected,
            stacks,
            object_marks,
            refresh,
            rule_checks,
            users,
        } = shown;
        Self {
            warnings,
            drift,
            unauthorized,
            refusals,
            is_rejected,
            stacks,
            object_marks,
            users,
            refresh,
            rule_checks,
            ..Self::past(plan, hash, changes)
        }
    }
}

impl PlannedForma {
    /// A plan that is only shown, without the findings of its time.
    pub fn past(plan: Arc<Plan>, hash: PlanHash, changes: Vec<PlanChange>) -> Self {
        Self {
            settings: SettingChange::of_plan(&plan),
            plan,
            hash,
            changes,
            warnings: Vec::new(),
            drift: Vec::new(),
            unauthorized: Vec::new(),
            refusals: Vec::new(),
            is_rejected: false,
            stacks: AffectedStacks::default(),
            object_marks: formwork_deploy::assess::guards::reviewed_objects::ObjectMarks::default(),
            lookups: Vec::new(),
            users: Vec::new(),
            composition: formwork_forma_model::Composition::default(),
            refresh: None,
            rule_checks: None,
            snapshot: None,
        }
    }

    /// Whether applying the plan changes a resource or a setting.
    pub fn changes_anything(&self) -> bool {
        let counts = |change: &PlanChange| !change.details.shown_action.is_unchanged();
        !self.settings.is_empty() || self.changes.iter().any(counts)
    }
}

/// Inputs for planning a forma. They grow as planning finds more stacks and rows that it needs.
pub struct FormaPlanInput {
    pub desired: Desired,
    pub rows: Vec<Row>,
    pub known: KnownStacks,
    pub observed: BTreeMap<RowId, Observation>,
    pub imports: Imports,
    pub cascade: Cascade,
    pub relocations: Relocations,
    pub consultation: Consultation,
    pub exclusion: Exclusion,
    pub rotations: Rotations,
    /// The stacks and targets that the request names.
    pub scope: RequestScope,
    pub sources: SourceRows,
    /// For a restore: the differences between the stored rows and those that it is planned from.
    pub view: Option<row_view::RowView>,
    /// For an undo: the rows that leave the state and keep their objects.
    pub released: BTreeSet<RowId>,
    /// The references whose planned values are wanted.
    pub watched: Vec<Ref>,
}

impl FormaPlanInput {
    pub fn new(desired: Desired) -> Self {
        Self {
            desired,
            rows: Vec::new(),
            known: KnownStacks::new(),
            observed: BTreeMap::new(),
            imports: Imports::new(),
            cascade: Cascade::default(),
            relocations: Relocations::default(),
            consultation: Consultation::default(),
            exclusion: Exclusion::default(),
            rotations: Rotations::default(),
            scope: RequestScope::default(),
            sources: SourceRows::default(),
            view: None,
            released: BTreeSet::new(),
            watched: Vec::new(),
        }
    }

    /// Borrows these inputs as a request to the planner.
    pub(crate) fn request<'a>(&'a self, planner: &'a FormaPlanner) -> PlanRequest<'a> {
        PlanRequest {
            known: &self.known,
            going: &self.cascade.going,
            released: &self.released,
            moves: &self.relocations.facts,
            observations: &self.observed,
            imports: &self.imports,
            watched: &self.watched,
            ..request_from_rows(&self.desired, &self.rows, &planner.catalog, &planner.key)
        }
    }
}

impl Formae {
    /// The access request for applying formae in a project, regardless of the stack.
    pub fn applying(project: &ProjectId) -> AccessRequest<'_> {
        stack_request("stacks:ApplyStack", project, "*")
    }

    /// The access request for planning formae in a project, regardless of the stack.
    pub fn planning_formae(project: &ProjectId) -> AccessRequest<'_> {
        stack_request(PLAN, project, "*")
    }

    /// Plans a forma. Nothing is changed.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn plan<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ApplyForma,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let Narrowed { request, unchanged } =
                narrow(self, principal, &project, request, Intent::Preview).await?;
            let request = &*request;
            let clearance =
                &self.planner.authorise(principal, &project, Purpose::Plan, &request.forma).await?;
            let preview =
                self.assess_forma(clearance, &project, request, unchanged, Intent::Preview).await?.preview();
            let snapshot = plan_snapshot(&self.pipeline, &self.catalog, request, &preview.prepared).await?;
            Ok(PlannedForma {
                lookups: request.forma.lookups.clone(),
                composition: request.forma.composition(),
                snapshot,
                ..preview.shown.into()
            })
        })
    }

    /// Plans a merged forma as far as is needed to know its outputs. No guard sees that plan, since the formae
    /// downstream are not part of it yet.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn plan_outputs<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ApplyForma,
    ) -> BoxFuture<'a, Result<PlannedOutputs, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let clearance =
                &self.planner.authorise(principal, &project, Purpose::Plan, &request.forma).await?;
            self.projects.check_project_exists(&project).await?;
            self.applies.planned_outputs(clearance, &project, request).await
        })
    }

    /// Plans a forma, and assesses its plan. `unchanged` has the stacks that were [left out](narrow) of it.
    pub(crate) async fn assess_forma<'a>(
        &self,
        clearance: &'a Clearance,
        project: &ProjectId,
        request: &'a ApplyForma,
        unchanged: Option<Box<UnchangedStacks>>,
        intent: Intent,
    ) -> Result<AssessedPlan<'a>, ControlError> {
        self.projects.check_project_exists(project).await?;
        let (mut prepared, mut checks) =
            self.applies.prepare_with_rotations(clearance, project, request).await?;
        prepared.declared_stacks = crate::records::upstream::declared_stacks(&request.forma, &prepared.plan);
        // The notes are the source lines and variables for the history. Only a run records the authors of
        // policies.
        match intent {
            Intent::Preview => prepared.notes = notes::lines(&request.forma, &prepared.plan),
            Intent::Save | Intent::Review => {
                prepared.notes = notes::notes(&self.catalog, &request.forma, &prepared.plan).saved(clearance);
                prepared.takes_decisions_later = true;
            }
            Intent::Run => {
                prepared.notes = notes::notes(&self.catalog, &request.forma, &prepared.plan);
                self.stacks.sign_policies(clearance, project, &mut prepared.records).await?;
            }
        }
        if intent != Intent::Preview {
            // The digests of files are no part of the plan's hash.
            let files = LocalFiles::new(&self.planner, &prepared.plan, &prepared.rows);
            Box::pin(files.record(Arc::make_mut(&mut prepared.plan))).await;
            prepared.file_changes = self.applies.file_changes(project, request, &checks.warnings).await?;
            Box::pin(crate::records::upstream::catch_up(&self.stacks, request, &mut prepared)).await?;
            if prepared.plan.is_no_op() {
                prepared.confirms = crate::apply::confirmed_parts::of(request, &prepared.plan);
            }
        }
        if let Some(unchanged) = unchanged {
            unchanged.add_to(&mut prepared, &mut checks, intent);
        }
        // If the request asks for a restore after a failure, prepare what that needs.
        Box::pin(self.restorer.arm(clearance, &mut prepared, &request.options, intent)).await?;
        let request = AssessRequest { clearance, options: &request.options, intent };
        self.pipeline.assessor.assess(prepared, request, &checks).await
    }
}

/// The stacks that a request refers to and does not declare, by name; the project's targets are one of them.
pub fn referred(desired: &Desired) -> KnownStacks {
    let declared: BTreeSet<&StackKey> = desired.stacks.iter().map(|stack| &stack.key).collect();
    let targets = StackKey::new(desired.project.clone(), TARGET_STACK);
    let mut known = KnownStacks::new();
    if !declared.contains(&targets) {
        known.insert(targets, target_stack(&desired.project));
    }
    let mut add = |to: &RefTarget| {
        if let RefTarget::Resource { stack: Some(key), .. } = to
            && !declared.contains(key)
        {
            known.insert(key.clone(), stack_id(&desired.project, &key.name));
        }
    };
    for resource in desired.stacks.iter().flat_map(|stack| &stack.resources) {
        resource.properties.for_each_leaf(&mut |_, leaf| each_ref(leaf, &mut |reference| add(&reference.to)));
        resource.dependencies().for_each(|(on, _)| add(&on));
    }
    known
}

/// The labels of the stacks that a forma declares or has resources in.
pub(crate) fn stack_labels(forma: &Forma) -> BTreeSet<String> {
    let used = forma.resources.iter().map(|resource| resource.stack.to_string());
    used.chain(forma.stacks.iter().map(|stack| stack.label.to_string())).collect()
}
