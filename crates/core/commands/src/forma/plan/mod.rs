//! Plans a forma against the rows of all its stacks.
//!
//! The submodules hold the stages of planning, the options that narrow or force a plan, and the checks and warnings
//! for its result.

mod adoption;
pub mod api_versions;
pub(crate) mod cascade;
pub(crate) mod checks;
pub mod command;
mod create_options;
mod delete_first;
mod desired_state;
mod drift;
mod exclusion;
mod failed_outputs;
mod forced;
pub(super) mod former_rows;
mod inner_replacements;
mod kept_drift;
pub(super) mod left_behind;
pub(super) mod losses;
pub(super) mod misspelt_stacks;
mod moved_away;
mod moves;
mod new_roots;
mod notes;
mod partly_applied;
mod patch;
mod restorable;
pub(super) mod safeguards;
mod selection;
mod shared_targets;
mod source_rows;
mod stored_credentials;
mod targets;
mod validate;
mod whole_numbers;

use super::effects::PolicyEdits;
use super::generators::{RotationChoice, Rotations};
use super::objects::requests;
use super::stacks::settings::{self, SettingChange};
use super::stacks::{NamedStack, RecordChanges};
use super::state::reaped::ReapedTargets;
use super::{FormaPlanner, Formae};
use crate::forma::ApplyForma;
use cascade::Cascade;
use checks::CommandChecks;
use command::{Apply, Command};
use exclusion::Exclusion;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{PLAN, stack_request};
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{
    Action, Catalog as _, Desired, Diagnostic, DiagnosticCode, DiagnosticDetail, Diagnostics, ErrorCode,
    Failure, Mode, Observation, OperationKind, Plan, PlanHash, ProjectId, RefTarget, Row, RowId, StackId,
    StackKey, TARGET_STACK, is_target_stack, target_stack,
};
use formwork_deploy::assess::assessment::AffectedStacks;
use formwork_deploy::assess::{AssessRequest, AssessedPlan, ShownPlan};
use formwork_deploy::authorise::{Clearance, DeniedAction, Purpose, each_ref};
use formwork_deploy::consult::{Consultation, Consulted};
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::locate::relocations::Relocations;
use formwork_deploy::observe::drift::ResourceDrift;
use formwork_deploy::observe::relocation::RelocationReads;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::prepare::consent::RequestScope;
use formwork_deploy::prepare::unread::RefreshReport;
use formwork_deploy::shared::request::Intent;
use formwork_engine::progress::{self, Phase};
use formwork_forma_model::{DesireRequest, Forma, desired, stack_id};
use formwork_identity::Principal;
use formwork_planner::{Imports, KnownStacks, PlanOutput, PlanRequest, plan};
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use misspelt_stacks::StackLabels;
use source_rows::SourceRows;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use targets::{TargetReplacements, mark, still_replaced};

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
    /// The resources that it has not read, unless it was to read all.
    pub refresh: Option<RefreshReport>,
    /// How many rules have checked how many changes, if there are rules.
    pub rule_checks: Option<formwork_deploy::assess::rules::RuleChecks>,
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
        } = shown;
        Self {
            warnings,
            drift,
            unauthorized,
            refusals,
            is_rejected,
            stacks,
            object_marks,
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
            refresh: None,
            rule_checks: None,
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
    pub view: Option<super::restore::RowView>,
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
        }
    }

    /// Borrows these inputs as a request to the planner.
    pub(super) fn request<'a>(&'a self, planner: &'a FormaPlanner) -> PlanRequest<'a> {
        PlanRequest {
            kind: OperationKind::Update,
            desired: &self.desired,
            rows: &self.rows,
            known: &self.known,
            going: &self.cascade.going,
            moves: &self.relocations.facts,
            observations: &self.observed,
            imports: &self.imports,
            catalog: &*planner.catalog,
            hints: planner.catalog.hints(),
            key: &planner.key,
            incomplete: false,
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
            let clearance =
                &self.planner.authorise(principal, &project, Purpose::Plan, &request.forma).await?;
            let shown =
                self.assess_forma(clearance, &project, request, Intent::Preview).await?.preview().shown;
            Ok(PlannedForma { lookups: request.forma.lookups.clone(), ..shown.into() })
        })
    }

    /// Plans a forma, and assesses its plan.
    pub(super) async fn assess_forma<'a>(
        &self,
        clearance: &'a Clearance,
        project: &ProjectId,
        request: &'a ApplyForma,
        intent: Intent,
    ) -> Result<AssessedPlan<'a>, ControlError> {
        self.projects.check_project_exists(project).await?;
        let (mut prepared, checks) = self.prepare_with_rotations(clearance, project, request).await?;
        // The notes are the source lines and variables for the history. Only a run records the authors of
        // policies.
        match intent {
            Intent::Preview => prepared.notes = FormaPlanner::lines(&request.forma, &prepared.plan),
            Intent::Save | Intent::Review => {
                prepared.notes = self.planner.notes(&request.forma, &prepared.plan).saved(clearance);
                prepared.takes_decisions_later = true;
            }
            Intent::Run => {
                prepared.notes = self.planner.notes(&request.forma, &prepared.plan);
                self.stacks.sign_policies(clearance, project, &mut prepared.records).await?;
            }
        }
        if intent != Intent::Preview {
            prepared.file_changes = self.file_changes(project, request, &checks.warnings).await?;
            if prepared.plan.is_no_op() {
                prepared.confirms = super::stacks::confirmed_parts::of(request, &prepared.plan);
            }
        }
        // If the request asks for a restore after a failure, prepare what that needs.
        Box::pin(self.restorer.arm(clearance, &mut prepared, &request.options, intent)).await?;
        let request = AssessRequest { clearance, options: &request.options, intent };
        self.pipeline.assessor.assess(prepared, request, &checks).await
    }
}

impl FormaPlanner {
    /// Reads the live state and plans. The targets' stack is part of the plan only if a target changes, so that
    /// targets which a forma only declares are not locked.
    pub(super) async fn prepare_forma<'a>(
        &'a self,
        clearance: &Clearance,
        project: &ProjectId,
        request: &'a ApplyForma,
        rotations: &mut RotationChoice,
    ) -> Result<(PreparedPlan, CommandChecks<'a>), ControlError> {
        let _phase = progress::enter(Phase::Planning);
        // Taken before `--only` narrows the forma, so that changes to its other stacks are not cascades.
        let mut scope = scope_of(&request.forma, project);
        validate::check_no_repetition(&request.forma)?;
        let renames = self.stacks.renames(clearance, project, request).await?;
        scope.stacks.extend(renames.iter().map(|rename| rename.from.id.clone()));
        // From here on, `request` has only the resources of `--only`, and `whole` has all.
        let whole = request;
        let narrowed = selection::narrowed(&request.forma, &request.options.decisions)?;
        let targets = self.reader.rows(&target_stack(project)).await?;
        let selected = narrowed.as_ref().unwrap_or(&*request.forma);
        let completed = self.with_stored_credentials(clearance, project, selected, &targets).await?;
        let narrowed =
            completed.or(narrowed).map(|forma| ApplyForma { forma: Arc::new(forma), ..request.clone() });
        let request = narrowed.as_ref().unwrap_or(request);
        let ApplyForma { mode, on_failure, .. } = *request;
        let mut desired =
            desired(&request.forma, &DesireRequest { project, mode, on_failure, catalog: &*self.catalog });
        let mut warnings = Vec::from_iter(selection::apply(&request.forma, &mut desired)?);
        requests::apply(&request.forma, &request.options.decisions, &mut desired)?;
        let imports = |name: &_| self.catalog.get(name).is_some_and(|rules| rules.abilities().imports);
        let instances = adoption::prepare(&request.forma, &mut desired, imports)?;
        // Authorise and validate the declarations before any object is read.
        clearance.authorise_declared(&desired, &targets).await?;
        self.pipeline.versions.check_declared(&desired).await?;
        self.stacks.cover_policies(clearance, project, PolicyEdits::of(&request.forma, request.mode)).await?;
        warnings.extend(self.stacks.check_outputs(clearance, project, &request.forma).await?);
        let mut stacks = self.stacks.known_stacks(&desired, &request.forma).await?;
        safeguards::add_stack_flags(&whole.forma, &mut stacks);
        self.check_stacks_exist(clearance, project, request, &stacks).await?;
        warnings.extend(request.origin().check(
            request.mode,
            &NamedStack::docs(&stacks),
            Some(&request.forma),
        )?);
        // `doubtful` has the stacks without declared resources that the forma may or may not be meant to
        // empty.
        let doubtful = self.stacks.add_emptied(request, &stacks, &mut desired).await?;
        let replacements = self.prepare_targets(&request.forma, &mut desired, targets).await?;
        // Load the rows, pair them with the declarations, and read their objects.
        let mut input = FormaPlanInput { scope, ..FormaPlanInput::new(desired) };
        input.consultation = self.consultation(clearance, project, whole);
        moves::add_whole_source(whole, &mut input);
        self.allow_moves(clearance, request, &stacks, &mut input).await?;
        warnings.extend(super::stacks::stack_alias::check_origins(request, &renames)?);
        self.stacks.add_renames(&renames, &mut stacks, &mut input).await?;
        warnings.extend(self.exclude(&request.forma.selection, &mut input).await?);
        self.load_with_former_rows(clearance, &whole.forma, &stacks, &mut input).await?;
        delete_first::apply(&request.forma.selection.delete_first, &input.rows, &mut input.desired)?;
        // Complete `protect` and `retain`, and the properties that a patch omits, from the state.
        safeguards::extend_gained(request, &stacks, &mut input)?;
        let replacements = still_replaced(replacements, &input.desired);
        warnings.extend(safeguards::inherit(request, &stacks, &mut input));
        if request.mode == Mode::Patch {
            self.read_partly_declared(clearance, &mut input).await?;
            warnings.extend(self.complete_patch(&mut input).await?);
            self.load(clearance, &mut input).await?;
        }
        self.drop_spent_create_options(&mut input);
        if instances.is_empty() {
            self.drop_spent_imports(clearance, &mut input).await?;
        }
        // A patch that adopts an object takes its omitted properties from that object.
        if self.read_imports(clearance, &mut input, &instances).await? {
            self.complete_patch(&mut input).await?;
        }
        // A partial apply or an import starts no rotation of generated secrets.
        let is_whole = whole.forma.selection.only.is_empty() && whole.forma.selection.exclude.is_empty();
        if is_whole && instances.is_empty() {
            Box::pin(self.add_chosen_rotations(clearance, &mut input, rotations)).await?;
        }
        // Plan, and check the complete plan against the forma.
        let apply = Apply { request: whole, selected: Arc::clone(&request.forma), replacements };
        let mut planned = self.plan_desired(clearance, input, Command::Apply(apply)).await?;
        let input = &planned.input;
        let plan = &mut planned.output.plan;
        if !instances.is_empty() {
            adoption::check_no_writes(plan)?;
        }
        super::lookups::check_undisturbed(&request.forma, plan)?;
        super::lookups::check_no_loss_by_guess(&request.forma, plan, &input.rows)?;
        super::lookups::check_no_loss_by_sight(&request.forma, plan, &input.rows)?;
        self.stacks.check_computable_outputs(clearance, &whole.forma, plan).await?;
        requests::hand_over(&input.desired, plan, &mut planned.output.handover)?;
        let adopt_unchanged = forced::adopt_unchanged(&whole.forma, &planned.consent, &input.desired);
        // Add the changes to the records of stacks and policies, which have no steps.
        let mut changes = self.stacks.records_for(project, request, &stacks, plan).await?;
        warnings.extend(self.stacks.follow_renames(clearance, &renames, &stacks, plan, &mut changes).await?);
        let RecordChanges { writes: records, mut settings } = changes;
        warnings.extend(self.stacks.overdue_stacks(project, &request.forma, &stacks, &settings).await?);
        warnings.extend(self.stacks.earlier_versions(project, &stacks).await?);
        warnings.extend(super::stacks::paused::warnings(&request.forma, &stacks));
        // A takeover has no step, and a review needs a change.
        if self.pipeline.approvals.guards_takeover(plan, &input.relocations.places).await? {
            settings.extend(SettingChange::of_takeovers(plan, &input.relocations.places));
        }
        settings::attach(plan, settings);
        warnings.extend(self.stacks.emptied_stacks(request, &stacks, &doubtful, plan).await?);
        warnings.extend(self.stacks.left_by_apply(clearance, whole, plan).await?);
        plan.restore = request.options.restores.then_some(RestoreRole::Apply);
        let (prepared, checks) = self.prepare(clearance, planned, warnings).await?;
        let target_consent = target_consent(whole);
        Ok((PreparedPlan { records, adopt_unchanged, target_consent, ..prepared }, checks))
    }

    /// The first plan of an apply. It adopts discovered objects, and has the targets' stack only if a target changes.
    async fn plan_declared(
        &self,
        clearance: &Clearance,
        input: &mut FormaPlanInput,
        apply: &Apply<'_>,
    ) -> Result<PlanOutput, ControlError> {
        let output = self.plan_adopting_found(clearance, input).await?;
        self.check_replacements_portable(
            clearance,
            &apply.selected,
            &apply.replacements,
            &output.plan,
            &input.rows,
        )
        .await?;
        let has_targets = input.desired.stacks.iter().any(|stack| is_target_stack(&stack.id));
        if !has_targets || changes_targets(&output.plan) {
            return Ok(output);
        }
        input.desired.stacks.retain(|stack| !is_target_stack(&stack.id));
        self.load(clearance, input).await?;
        self.consulted_plan(clearance, input).await
    }

    /// Starts the consultation for a plan, with the reads that its request asks for.
    fn consultation(&self, clearance: &Clearance, project: &ProjectId, request: &ApplyForma) -> Consultation {
        let mut consultation = self.pipeline.consultant.consultation(clearance, request.options.plan_hash);
        consultation.deferred.mode = request.options.refresh;
        consultation.deferred.forced = selection::forced(&request.forma, &request.options.decisions, project);
        consultation.deferred.forces_all = request.options.force;
        consultation
    }

    /// Checks a forma against the stored targets, and leaves their stack in `desired` only if one of them may change.
    async fn prepare_targets(
        &self,
        forma: &Arc<Forma>,
        desired: &mut Desired,
        targets: Vec<Row>,
    ) -> Result<TargetReplacements, ControlError> {
        ReapedTargets::among(&targets).check_declared(forma)?;
        self.check_api_versions(forma, &targets).await?;
        let replacements = self.replacements(forma, &targets)?;
        mark(desired, &replacements);
        super::secrets::secret_settings::seal(desired, forma, &targets);
        self.check_valid(forma, desired, &targets)?;
        if self.leaves_targets_alone(desired, targets) {
            desired.stacks.retain(|stack| !is_target_stack(&stack.id));
        }
        Ok(replacements)
    }

    /// Whether planning the targets alone changes nothing, which avoids planning all resources twice. If a target
    /// refers to a resource, only the full plan can decide.
    fn leaves_targets_alone(&self, desired: &Desired, rows: Vec<Row>) -> bool {
        let stacks = desired.stacks.iter().filter(|stack| is_target_stack(&stack.id)).cloned().collect();
        let targets = Desired { project: desired.project.clone(), stacks, source_map: Arc::default() };
        let planned = self.forma_plan(&FormaPlanInput { rows, ..FormaPlanInput::new(targets) });
        planned.is_ok_and(|planning| !changes_targets(&planning.plan))
    }

    /// Plans without consulting providers. The result shows the order of steps and must not be applied.
    pub fn forma_plan(&self, input: &FormaPlanInput) -> Result<PlanOutput, ControlError> {
        plan(&input.request(self)).map_err(|found| safeguards::unplannable(&found))
    }

    /// Plans with the opinions of providers. Their responses are cached for the next plan of the same input.
    pub(in crate::forma) async fn consulted_plan(
        &self,
        clearance: &Clearance,
        input: &mut FormaPlanInput,
    ) -> Result<PlanOutput, ControlError> {
        Box::pin(self.prepare_generated(input)).await?;
        // Planning may find that it needs objects whose reads were deferred. Read those, and plan again.
        let planned = loop {
            let mut consultation = std::mem::take(&mut input.consultation);
            let consulted =
                self.pipeline.consultant.consult(clearance, &input.request(self), &mut consultation).await;
            input.consultation = consultation;
            match consulted? {
                Consulted::Done(planned) => break *planned,
                Consulted::NeedsReads(wanted) => {
                    Box::pin(self.read_deferred(clearance, input, &wanted)).await?
                }
            }
        };
        let error = match planned {
            Ok(mut planning) => {
                planning.secrets.append(&mut input.rotations.texts);
                return Ok(planning);
            }
            Err(found) => safeguards::unplannable(&found),
        };
        Err(self.with_stack_hints(clearance, input, error).await)
    }

    /// Reads the objects of some rows, if their reads were deferred.
    pub(super) async fn read_deferred(
        &self,
        clearance: &Clearance,
        input: &mut FormaPlanInput,
        wanted: &BTreeSet<RowId>,
    ) -> Result<(), ControlError> {
        let FormaPlanInput { desired, rows, observed, relocations, consultation, .. } = input;
        let to_see = consultation.take_deferred(wanted, rows);
        let observer = &self.pipeline.observer;
        let reading =
            observer.observe_as_declared(clearance, desired, relocations, to_see, rows, &consultation.fresh);
        observed.extend(reading.await?);
        Ok(())
    }

    /// The rows of the desired stacks and of the stacks that they refer to, and the names of the latter.
    ///
    /// # Errors
    /// `PLAN_OUTDATED` if a declaration was rebuilt from another revision of one; the store fails.
    pub(super) async fn stored_rows(
        &self,
        input: &FormaPlanInput,
    ) -> Result<(Vec<Row>, KnownStacks), ControlError> {
        let _phase = progress::enter(Phase::LoadingState);
        let desired = &input.desired;
        let is_own = |id: &StackId| desired.stacks.iter().any(|stack| stack.id == *id);
        let mut known = referred(desired);
        let reached = input.cascade.known.iter().filter(|(_, id)| !is_own(id));
        known.extend(reached.map(|(key, id)| (key.clone(), id.clone())));
        let mut rows = Vec::new();
        for id in desired.stacks.iter().map(|stack| &stack.id).chain(known.values()).collect::<Vec<_>>() {
            let more = self.reader.rows(id).await?;
            // Most formae have one stack, whose rows need not be moved.
            if rows.is_empty() { rows = more } else { rows.extend(more) }
        }
        input.sources.check_unchanged(&rows)?;
        input.exclusion.set_aside(&mut rows);
        if let Some(view) = &input.view {
            view.adjust(&mut rows);
        }
        Ok((rows, known))
    }

    /// Loads the rows of the desired stacks and of the stacks that they refer to, and reads each object that may
    /// change, unless it was already read or its read is deferred.
    pub fn load<'a>(
        &'a self,
        clearance: &'a Clearance,
        input: &'a mut FormaPlanInput,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let (rows, known) = self.stored_rows(input).await?;
            clearance.authorise_declared(&input.desired, &rows).await?;
            clearance.audit_secrets().await?;
            input.relocations.may_connect &= clearance.may_connect();
            input.consultation.opinions.restricted = !clearance.may_connect();
            // Find the rows that move to another stack, label or target.
            let reads = RelocationReads { observed: &mut input.observed, fresh: &input.consultation.fresh };
            self.pipeline
                .observer
                .relocate(clearance, &mut input.desired, &rows, &known, &mut input.relocations, reads)
                .await?;
            let desired = &input.desired;
            let moved: BTreeSet<&RowId> =
                input.relocations.moves.iter().map(|row_move| &row_move.row).collect();
            // The stacks that the forma itself may change, as opposed to those that only a cascade reaches.
            let declares: BTreeSet<&StackId> = (desired.stacks.iter())
                .filter(|stack| {
                    stack.mode == Mode::Reconcile
                        || stack.resources.iter().any(|resource| resource.handling.follows.is_none())
                })
                .map(|stack| &stack.id)
                .collect();
            // Objects on a reaped (abandoned) target are not read, unless the forma declares that target again.
            let reaped = ReapedTargets::among(
                rows.iter().filter(|row| row.is_reaped() && !declares_target(desired, row)),
            );
            let to_see = |row: &&Row| {
                let may_change =
                    declares.contains(&row.stack) || input.cascade.has(&row.id) || moved.contains(&row.id);
                may_change
                    && self.pipeline.locator.can_be_read(row)
                    && !reaped.hides(row)
                    && !input.exclusion.unread.contains(&row.id)
                    && !input.observed.contains_key(&row.id)
            };
            let candidates = rows.iter().filter(to_see).collect();
            let places = &input.relocations.places;
            let to_see = self
                .pipeline
                .consultant
                .defer_reads(candidates, &rows, places, &mut input.consultation)
                .await?;
            let fresh = &input.consultation.fresh;
            let seen = self
                .pipeline
                .observer
                .observe_as_declared(clearance, desired, &input.relocations, to_see, &rows, fresh)
                .await?;
            input.observed.extend(seen);
            input.rows = rows;
            input.known = known;
            Ok(())
        })
    }

    /// Rejects a forma that refers to, or patches, a stack that does not exist.
    async fn check_stacks_exist(
        &self,
        principal: &Principal,
        project: &ProjectId,
        request: &ApplyForma,
        stacks: &[NamedStack],
    ) -> Result<(), ControlError> {
        let mut found = Diagnostics::default();
        let source = &request.forma.source_map;
        for named in &request.forma.known_stacks {
            let exists = stacks.iter().any(|stack| stack.label == *named.label && stack.record.is_some());
            if !exists && stacks.iter().any(|stack| stack.label == *named.label) {
                let message = format!("The stack `{}` does not exist", named.label);
                let place = source.place(&named.path);
                let path = named.path.clone();
                let diagnostic = Diagnostic::error(DiagnosticCode::UnknownReference, path, message);
                let detail = DiagnosticDetail::MissingInStack { stack: named.label.to_string().into() };
                found.push(diagnostic.refined(ErrorCode::UnknownStack).detail(detail).at(place));
            }
        }
        if request.mode == Mode::Patch {
            for stack in stacks.iter().filter(|stack| stack.record.is_none()) {
                let declared = request.forma.stacks.iter().find(|declared| *declared.label == *stack.label);
                let path = declared.map(|stack| stack.path.clone()).unwrap_or_default();
                let place = source.place(&path);
                let message = format!("The stack `{}` does not exist, so it can't be patched", stack.label);
                let diagnostic = Diagnostic::error(DiagnosticCode::UnknownReference, path, message)
                    .refined(ErrorCode::UnknownStack)
                    .detail(DiagnosticDetail::MissingInStack { stack: stack.label.as_str().into() });
                found.push(diagnostic.at(place).hint("apply it with `--mode reconcile` first"));
            }
        }
        if !found.has_errors() {
            return Ok(());
        }
        let mut error = ControlError::invalid_template(&found);
        let referred = request.forma.known_stacks.iter().map(|stack| stack.label.to_string()).collect();
        let labels = StackLabels { declared: BTreeSet::new(), referred };
        self.stacks.suggest_stacks(principal, project, labels, &mut error.diagnostics).await?;
        Err(error)
    }
}

/// The stacks and targets that a forma names.
fn scope_of(forma: &Forma, project: &ProjectId) -> RequestScope {
    RequestScope {
        stacks: stack_labels(forma).iter().map(|label| stack_id(project, label)).collect(),
        targets: forma.targets.iter().map(|target| target.label.to_string()).collect(),
        ..RequestScope::default()
    }
}

/// The targets that a request declares, and whether it has `--take-over`.
fn target_consent(request: &ApplyForma) -> formwork_deploy::locate::displacement::TargetConsent {
    let declared = request.forma.targets.iter().map(|target| target.label.to_string()).collect();
    formwork_deploy::locate::displacement::TargetConsent { declared, takes_over: request.options.take_over }
}

/// Whether `desired` declares this target.
fn declares_target(desired: &Desired, target: &Row) -> bool {
    let stacks = desired.stacks.iter().filter(|stack| stack.id == target.stack);
    stacks.flat_map(|stack| &stack.resources).any(|declared| declared.label == target.label)
}

/// Whether a plan does anything to a target.
fn changes_targets(plan: &Plan) -> bool {
    plan.steps.iter().any(|step| is_target_stack(&step.stack) && step.action != Action::NoOp)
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
