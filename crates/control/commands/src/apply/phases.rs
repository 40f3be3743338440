//! The phases that turn a forma into a plan which the guards can assess. Each takes the result of the one before.

use super::emptying::{add_emptied, emptied_stacks, left_by_apply};
use super::stack_alias::{self, StackRename, add_renames, follow_renames, stack_renames};
use super::{ApplyForma, adoption, create_options, delete_first, kept_patches, moves, patch_marks, resets};
use crate::formae::Formae;
use crate::planning::api_versions::check_api_versions;
use crate::planning::checks::CommandChecks;
use crate::planning::common::admit_declarations;
use crate::planning::desired_state::{OpenPlan, PlannedState};
use crate::planning::generators::due::RotationChoice;
use crate::planning::kept_reads::KeptReads;
use crate::planning::lookups::{self, OutputForecast, PlannedOutputs};
use crate::planning::options::{Dependents, PlanOptions};
use crate::planning::stored_credentials::with_stored_credentials;
use crate::planning::targets::{TargetReplacements, mark, still_replaced, target_replacements};
use crate::planning::validate::{self, check_valid};
use crate::planning::{FormaPlanInput, FormaPlanner, forced, object_requests, secret_settings, selection};
use crate::records::effects::{PolicyEdits, cover_policies};
use crate::records::misspelt_stacks::StackLabels;
use crate::records::reaped::ReapedTargets;
use crate::records::stacks::guests::earlier_versions;
use crate::records::stacks::outputs::check_outputs;
use crate::records::stacks::policies::records_for;
use crate::records::stacks::settings::{self, SettingChange};
use crate::records::stacks::{NamedStack, RecordChanges, known_stacks, paused, stack_labels, upstreams};
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{
    Action, Catalog as _, Desired, Diagnostic, DiagnosticDetail, Diagnostics, ErrorCode, Mode, Plan,
    ProjectId, Row, StackId, is_target_stack,
};
use formwork_deploy::assess::PlannedCommand;
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::consult::ProviderPlanCache;
use formwork_deploy::import::import_calls::Instances;
use formwork_deploy::locate::displacement::TargetConsent;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::prepare::consent::RequestScope;
use formwork_engine::progress;
use formwork_engine::progress::Phase;
use formwork_forma_model::{DesireRequest, Forma, desired, stack_id};
use formwork_identity::Principal;
use formwork_planner::PlanOutput;
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::services::Services;
use formwork_store_core::ObjectWrite;
use futures_util::future::BoxFuture;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The part of a request that is planned.
struct Selected<'a> {
    project: ProjectId,
    /// The request as it was sent.
    whole: &'a ApplyForma,
    /// The request with only the resources of `--only`, and with placeholders for stored credentials.
    request: Cow<'a, ApplyForma>,
    renames: Vec<StackRename>,
}

/// The findings about a forma that travel with its declarations from phase to phase.
struct Findings {
    stacks: Vec<NamedStack>,
    /// The stacks without declared resources that the forma may or may not be meant to empty.
    doubtful: Vec<StackId>,
    replacements: TargetReplacements,
    /// The instances of a Terraform state, if the request only imports.
    instances: Instances,
    warnings: Vec<Diagnostic>,
}

/// Declarations that are authorised and valid. No object has been read.
struct Declared {
    desired: Desired,
    findings: Findings,
}

/// Declarations that are paired with their rows and objects.
struct Loaded {
    input: FormaPlanInput,
    findings: Findings,
}

/// Declarations with all that they take from the state.
struct Completed {
    input: FormaPlanInput,
    findings: Findings,
}

/// A plan whose steps are final.
struct Planned {
    state: PlannedState,
    findings: Findings,
}

/// A plan with its changes to the records of stacks and policies.
struct Recorded {
    state: PlannedState,
    records: Vec<ObjectWrite>,
    warnings: Vec<Diagnostic>,
}

/// Plans the apply of a forma, for one request.
pub(crate) struct ApplyPlanner {
    pub(crate) services: Arc<Services>,
    pub(crate) planner: Arc<FormaPlanner>,
    pub(crate) pipeline: Arc<Pipeline>,
    kept_reads: Arc<KeptReads>,
}

impl ApplyPlanner {
    pub(super) fn new(formae: &Formae) -> Self {
        let Formae { services, planner, pipeline, .. } = formae;
        Self {
            services: services.clone(),
            planner: planner.clone(),
            pipeline: pipeline.clone(),
            kept_reads: Arc::default(),
        }
    }

    /// Reads the live state and plans.
    pub(crate) fn prepare_forma<'a: 'call, 'call>(
        &'a self,
        caller: &'call AuthorisedCaller,
        project: &'call ProjectId,
        request: &'a ApplyForma,
        rotations: &'call mut RotationChoice,
    ) -> BoxFuture<'call, Result<(PreparedPlan, CommandChecks<'a>), ControlError>> {
        Box::pin(async move {
            let _phase = progress::enter(Phase::Planning);
            let (selected, targets) = Box::pin(self.select(caller, project, request)).await?;
            let declared = Box::pin(self.declare(caller, &selected, targets)).await?;
            let loaded = Box::pin(self.load(caller, &selected, declared)).await?;
            let completed = Box::pin(self.complete(caller, &selected, loaded, rotations)).await?;
            let planned = Box::pin(self.plan(caller, &selected, completed)).await?;
            let recorded = Box::pin(self.record(caller, &selected, planned)).await?;
            Box::pin(self.prepare(caller, request, recorded)).await
        })
    }

    /// Plans a forma without its dependents in other stacks, and resolves its outputs against that plan.
    pub(crate) async fn planned_outputs(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &ApplyForma,
    ) -> Result<PlannedOutputs, ControlError> {
        let _phase = progress::enter(Phase::Planning);
        let rotations = &mut RotationChoice::default();
        let (selected, targets) = Box::pin(self.select(caller, project, request)).await?;
        let declared = Box::pin(self.declare(caller, &selected, targets)).await?;
        let loaded = Box::pin(self.load(caller, &selected, declared)).await?;
        let Completed { input, mut findings } =
            Box::pin(self.complete(caller, &selected, loaded, rotations)).await?;
        let (open, first) = Box::pin(self.first_plan(caller, &selected, input, &mut findings)).await?;
        let forecast = OutputForecast {
            forma: &request.forma,
            planned: &first,
            rows: &open.input.rows,
            services: &self.services,
        };
        forecast.of_all_stacks().await
    }

    /// Narrows the request to what its flags select. Also returns the rows of the project's targets.
    async fn select<'a>(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        whole: &'a ApplyForma,
    ) -> Result<(Selected<'a>, Vec<Row>), ControlError> {
        let _stage = Stage::for_names("select", || stack_labels(&whole.forma));
        validate::check_no_repetition(&whole.forma)?;
        let renames = stack_renames(&self.services, caller, project, whole).await?;
        let narrowed = selection::narrowed(&whole.forma, &whole.options.decisions)?;
        let targets = self.services.targets(project).await?.rows.clone();
        let selected = narrowed.as_ref().unwrap_or(&*whole.forma);
        let completed = with_stored_credentials(&self.services, caller, project, selected, &targets).await?;
        let request = match completed.or(narrowed) {
            Some(forma) => Cow::Owned(ApplyForma { forma: Arc::new(forma), ..whole.clone() }),
            None => Cow::Borrowed(whole),
        };
        Ok((Selected { project: project.clone(), whole, request, renames }, targets))
    }

    /// Builds the desired state, and authorises and validates it before any object is read.
    async fn declare(
        &self,
        caller: &AuthorisedCaller,
        selected: &Selected<'_>,
        targets: Vec<Row>,
    ) -> Result<Declared, ControlError> {
        let Selected { project, whole, request, .. } = selected;
        let _stage = Stage::for_names("declare", || stack_labels(&request.forma));
        let ApplyForma { mode, on_failure, .. } = **request;
        let mut desired = desired(
            &request.forma,
            &DesireRequest { project, mode, on_failure, catalog: &*self.services.catalog },
        );
        let mut warnings = Vec::from_iter(selection::apply(&request.forma, &mut desired)?);
        object_requests::apply(&request.forma, &request.options.decisions, &mut desired)?;
        let imports = |name: &_| self.services.catalog.get(name).map(|rules| rules.abilities().imports);
        let instances = adoption::prepare(&request.forma, &mut desired, imports)?;

        admit_declarations(&self.pipeline, caller, &desired, &targets).await?;
        cover_policies(
            &self.services,
            caller,
            project,
            PolicyEdits::from_forma(&request.forma, request.mode),
        )
        .await?;
        warnings.extend(check_outputs(&self.services, caller, project, &request.forma).await?);

        let mut stacks = known_stacks(&self.services, &desired, &request.forma, mode).await?;
        super::safeguards::add_stack_flags(&whole.forma, &mut stacks);
        self.check_stacks_exist(caller, project, request, &stacks).await?;
        warnings.extend(request.origin().check(
            request.mode,
            &NamedStack::docs(&stacks),
            Some(&request.forma),
        )?);
        let doubtful = add_emptied(&self.services, request, &stacks, &mut desired).await?;
        let replacements = self.prepare_targets(&request.forma, &mut desired, targets).await?;
        Ok(Declared { desired, findings: Findings { stacks, doubtful, replacements, instances, warnings } })
    }

    /// Loads the rows, pairs them with the declarations, and reads their objects.
    async fn load(
        &self,
        caller: &AuthorisedCaller,
        selected: &Selected<'_>,
        declared: Declared,
    ) -> Result<Loaded, ControlError> {
        let Selected { project, whole, request, renames } = selected;
        let Declared { desired, mut findings } = declared;
        let Findings { stacks, warnings, .. } = &mut findings;
        let _stage = Stage::for_desired("load", &desired);
        // The scope is that of the whole forma, so that changes to the stacks outside `--only` are not cascades.
        let mut scope = scope_of(&whole.forma, project);
        scope.stacks.extend(renames.iter().map(|rename| rename.from.id.clone()));
        let mut input =
            FormaPlanInput { scope, kept_reads: self.kept_reads.clone(), ..FormaPlanInput::new(desired) };
        input.provider_plan_cache = self.provider_plan_cache(caller, project, whole);

        moves::add_whole_source(whole, &mut input);
        self.allow_moves(caller, request, stacks, &mut input).await?;
        warnings.extend(stack_alias::check_origins(request, renames)?);
        add_renames(&self.services, renames, stacks, &mut input).await?;
        warnings.extend(self.planner.exclude(&request.forma, &mut input).await?);
        self.load_with_former_rows(caller, &whole.forma, stacks, &mut input).await?;
        delete_first::apply(&request.forma.selection.delete_first, &input.rows, &mut input.desired)?;
        findings.replacements = still_replaced(findings.replacements, &input.desired);
        Ok(Loaded { input, findings })
    }

    /// Adds `protect` and `retain`, the properties that a patch omits, the stored variables of root modules, the objects to
    /// import, and pending rotations.
    async fn complete(
        &self,
        caller: &AuthorisedCaller,
        selected: &Selected<'_>,
        loaded: Loaded,
        rotations: &mut RotationChoice,
    ) -> Result<Completed, ControlError> {
        let Selected { whole, request, .. } = selected;
        let Loaded { mut input, mut findings } = loaded;
        let Findings { stacks, instances, warnings, .. } = &mut findings;
        let _stage = Stage::for_desired("complete", &input.desired);
        super::safeguards::extend_gained(request, stacks, &mut input)?;
        warnings.extend(super::safeguards::inherit(request, stacks, &mut input));
        warnings.extend(
            Box::pin(self.planner.complete_variables(caller, &whole.forma, whole.mode, &mut input)).await?,
        );
        if request.mode == Mode::Patch {
            self.read_partly_declared(caller, &whole.forma.defaults, &mut input).await?;
            warnings.extend(self.complete_patch(&whole.forma.defaults, &mut input).await?);
            self.planner.load(caller, &mut input).await?;
        }
        create_options::drop_spent(&self.services.catalog, &mut input);
        if instances.is_empty() {
            self.drop_spent_imports(caller, &mut input).await?;
        }
        // A patch that adopts an object takes its omitted properties from that object.
        if self.read_imports(caller, &mut input, instances).await? {
            self.complete_patch(&whole.forma.defaults, &mut input).await?;
        }
        // A partial apply or an import starts no rotation of generated secrets.
        let is_whole = whole.forma.selection.only.is_empty() && whole.forma.selection.exclude.is_empty();
        if is_whole && instances.is_empty() {
            Box::pin(self.planner.add_chosen_rotations(caller, &mut input, rotations)).await?;
        }
        Ok(Completed { input, findings })
    }

    /// Plans the steps of the declared resources.
    async fn first_plan(
        &self,
        caller: &AuthorisedCaller,
        selected: &Selected<'_>,
        mut input: FormaPlanInput,
        findings: &mut Findings,
    ) -> Result<(OpenPlan, PlanOutput), ControlError> {
        let Selected { whole, request, .. } = selected;
        input.watched = lookups::watched_references(&whole.forma);
        if whole.mode == Mode::Reconcile && !whole.options.force {
            let keeping = kept_patches::keep(&self.planner, caller, &whole.forma, &mut input);
            findings.warnings.extend(Box::pin(keeping).await);
        }
        if whole.mode == Mode::Reconcile {
            let ending = resets::end_forced_drift(&self.planner, caller, &whole.forma, &mut input);
            findings.warnings.extend(Box::pin(ending).await?);
        }
        let mut open = self.planner.begin_plan(caller, input, plan_options(whole, &request.forma)).await?;
        let first =
            Box::pin(self.plan_declared(caller, &mut open.input, &request.forma, &findings.replacements))
                .await?;
        Ok((open, first))
    }

    /// Plans the steps, and rejects a plan that contradicts the forma's imports, lookups or outputs.
    async fn plan(
        &self,
        caller: &AuthorisedCaller,
        selected: &Selected<'_>,
        completed: Completed,
    ) -> Result<Planned, ControlError> {
        let Selected { whole, request, .. } = selected;
        let Completed { input, mut findings } = completed;
        let (open, first) = Box::pin(self.first_plan(caller, selected, input, &mut findings)).await?;
        let mut state = self.planner.finish_plan(caller, open, first).await?;
        let input = &state.input;
        let forecast = OutputForecast {
            forma: &whole.forma,
            planned: &state.output,
            rows: &input.rows,
            services: &self.services,
        };
        forecast.check_lookups_agree().await?;
        let plan = &mut state.output.plan;
        if !findings.instances.is_empty() {
            adoption::check_no_writes(plan)?;
        }
        if plan.steps.iter().any(|step| matches!(step.action, Action::Rename { .. })) {
            let secrets = formwork_planner::decide_new_labels(&input.request(&self.planner)).moved_secrets;
            self.planner.check_no_users_elsewhere(input, secrets).await?;
        }
        lookups::checks::check_undisturbed(&request.forma, plan)?;
        lookups::check_no_loss_by_guess(&request.forma, plan, &input.rows)?;
        lookups::check_no_loss_by_sight(&request.forma, plan, &input.rows)?;
        self.check_computable_outputs(caller, &whole.forma, plan).await?;
        if request.mode == Mode::Patch {
            patch_marks::mark(input, plan);
        }
        object_requests::hand_over(&input.desired, plan, &mut state.output.attachments)?;
        upstreams::order_as_declared(&request.forma, plan, &mut state.output.attachments);
        Ok(Planned { state, findings })
    }

    /// Adds the changes to the records of stacks and policies, which have no steps, and the warnings about stacks.
    async fn record(
        &self,
        caller: &AuthorisedCaller,
        selected: &Selected<'_>,
        planned: Planned,
    ) -> Result<Recorded, ControlError> {
        let Selected { project, whole, request, renames } = selected;
        let Planned { mut state, findings } = planned;
        let Findings { stacks, doubtful, mut warnings, .. } = findings;
        let input = &state.input;
        let plan = &mut state.output.plan;
        let _stage = Stage::for_desired("record", &input.desired);
        let mut changes =
            records_for(&self.services, &request.forma, request.mode, &request.origin(), &stacks, plan)
                .await?;
        warnings.extend(follow_renames(&self.services, caller, renames, &stacks, plan, &mut changes).await?);
        let RecordChanges { writes: records, mut settings } = changes;
        warnings.extend(self.overdue_stacks(project, &request.forma, &stacks, &settings).await?);
        warnings.extend(earlier_versions(&self.services, project, &stacks).await?);
        warnings.extend(paused::warnings(&request.forma, &stacks));
        warnings.extend(crate::planning::terraform::declared_roots::policy_warnings(&request.forma, &stacks));
        if request.mode == Mode::Patch {
            warnings.extend(patch_marks::policy_warnings(&self.services, &stacks, plan).await?);
        }
        // A takeover has no step, and a review needs a change.
        if self.pipeline.approvals.guards_takeover(plan, &input.relocations.places).await? {
            settings.extend(SettingChange::of_takeovers(&request.forma, plan, &input.relocations.places));
        }
        settings::attach_declared(&request.forma, plan, settings);
        warnings.extend(emptied_stacks(&self.services, request, &stacks, &doubtful, plan).await?);
        warnings.extend(left_by_apply(&self.services, caller, whole, plan).await?);
        plan.restore = request.options.restores.then_some(RestoreRole::Apply);
        Ok(Recorded { state, records, warnings })
    }

    /// Fixes the plan's hash, and gives it the inputs of the guards.
    async fn prepare(
        &self,
        caller: &AuthorisedCaller,
        whole: &ApplyForma,
        recorded: Recorded,
    ) -> Result<(PreparedPlan, CommandChecks<'_>), ControlError> {
        let Recorded { state, records, warnings } = recorded;
        let adopt_unchanged = forced::adopt_unchanged(&whole.forma, &state.consent, &state.input.desired);
        let (prepared, checks) = self.planner.prepare(caller, state, warnings).await?;
        let target_consent = target_consent(whole);
        Ok((PreparedPlan { records, adopt_unchanged, target_consent, ..prepared }, checks))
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
                let diagnostic = Diagnostic::error(ErrorCode::UnknownReference, path, message);
                let detail = DiagnosticDetail::MissingInStack { stack: named.label.to_string().into() };
                found.push(diagnostic.refined(ErrorCode::UnknownStack).detail(detail).at(place));
            }
        }
        if request.mode == Mode::Patch {
            for stack in stacks.iter().filter(|stack| stack.record.is_none()) {
                let declared = request.forma.stacks.iter().find(|declared| *declared.label == *stack.label);
                let path = declared.map_or_default(|stack| stack.path.clone());
                let place = source.place(&path);
                let message = format!("The stack `{}` does not exist, so it can't be patched", stack.label);
                let diagnostic = Diagnostic::error(ErrorCode::UnknownReference, path, message)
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
        labels.suggest(&self.services, principal, project, &mut error.diagnostics).await?;
        Err(error)
    }

    /// Checks a forma against the stored targets, and leaves their stack in `desired` only if one of them may change.
    async fn prepare_targets(
        &self,
        forma: &Arc<Forma>,
        desired: &mut Desired,
        targets: Vec<Row>,
    ) -> Result<TargetReplacements, ControlError> {
        ReapedTargets::among(&targets).check_declared(forma)?;
        check_api_versions(&self.services, forma, &targets).await?;
        let replacements = target_replacements(&self.services, forma, &targets)?;
        mark(desired, &replacements);
        secret_settings::seal(desired, forma, &targets);
        check_valid(&self.services, forma, desired, &targets)?;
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
        let planned = self.planner.forma_plan(&FormaPlanInput { rows, ..FormaPlanInput::new(targets) });
        planned.is_ok_and(|planning| !changes_targets(&planning.plan))
    }

    /// Creates the cache of provider plans for a request, with the reads that its request asks for.
    fn provider_plan_cache(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &ApplyForma,
    ) -> ProviderPlanCache {
        let mut provider_plan_cache =
            self.pipeline.provider_planner.provider_plan_cache(caller, request.options.plan_hash);
        provider_plan_cache.wants_reports = request.options.wants_reports;
        provider_plan_cache.repeatable.clone_from(&request.options.repeatable_questions);
        provider_plan_cache.postpone_roots();
        provider_plan_cache.deferred.mode = request.options.refresh;
        provider_plan_cache.deferred.forced =
            selection::forced(&request.forma, &request.options.decisions, project);
        provider_plan_cache.deferred.forces_all = request.options.force;
        provider_plan_cache
    }

    /// The first plan of an apply. It adopts discovered objects, and has the targets' stack only if a target changes,
    /// so that targets which a forma only declares are not locked.
    async fn plan_declared(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        forma: &Forma,
        replacements: &TargetReplacements,
    ) -> Result<PlanOutput, ControlError> {
        let output = self.plan_adopting_found(caller, &forma.defaults, input).await?;
        self.planner
            .check_replacements_portable(caller, forma, replacements, &output.plan, &input.rows)
            .await?;
        let has_targets = input.desired.stacks.iter().any(|stack| is_target_stack(&stack.id));
        if !has_targets || changes_targets(&output.plan) {
            return Ok(output);
        }
        input.desired.stacks.retain(|stack| !is_target_stack(&stack.id));
        self.planner.load(caller, input).await?;
        self.planner.consulted_plan(caller, input).await
    }
}

/// The options with which an apply is planned. `selected` is the part of its forma that `--only` selects, or all of it.
fn plan_options(whole: &ApplyForma, selected: &Forma) -> PlanOptions {
    let forma = &whole.forma;
    let keeps_drift = forma.selection.keep_drift && !whole.options.force;
    let path_at = |at: usize| forma.resources[at].path.clone();
    PlanOptions {
        for_guards: PlannedCommand::Apply,
        forma: Arc::clone(forma),
        uploads: whole.options.uploads.clone(),
        mode: Some(whole.mode),
        reconciled: if whole.mode == Mode::Reconcile { stack_labels(selected) } else { BTreeSet::new() },
        dependents: Dependents::NeedFlagUnlessBound,
        on_failure: whole.on_failure,
        confirms_kept_deletes: true,
        keeps_drift_except: keeps_drift
            .then(|| selection::forced_by_name(forma).into_iter().map(path_at).collect()),
        reports_reads: true,
        ..PlanOptions::default()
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
fn target_consent(request: &ApplyForma) -> TargetConsent {
    let declared = request.forma.targets.iter().map(|target| target.label.to_string()).collect();
    TargetConsent { declared, takes_over: request.options.take_over }
}

/// Whether a plan does anything to a target.
fn changes_targets(plan: &Plan) -> bool {
    plan.steps.iter().any(|step| is_target_stack(&step.stack) && step.action != Action::NoOp)
}
