//! Turns the unchanged stacks of a merged forma into merely known ones.
//!
//! The whole forma is previewed first, which needs only the right to plan. The request then goes on with the stacks that
//! this plan changes, as if it declared no others. So an unchanged stack is not locked, gets no history entry, needs no
//! approval and no right to apply, and outdates the plan only through the values that it uses.

use super::phases::ApplyPlanner;
use super::{ApplyForma, confirmed_parts};
use crate::formae::Formae;
use crate::planning::checks::CommandChecks;
use crate::planning::{notes, selection};
use crate::records::stacks::settings::SettingChange;
use crate::records::stacks::{known_stack, stack_labels};
use crate::records::upstream::{catch_up, declared_stacks};
use formwork_core_model::{Action, Diagnostic, Patch, ProjectId, RowRef, StackId, Step, is_target_stack};
use formwork_deploy::assess::{AssessRequest, Preview};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::outdated::expected_version;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_forma_model::{Forma, Part, stack_id};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::loaded;
use futures_util::future::BoxFuture;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A request without its unchanged stacks.
pub(crate) struct Narrowed<'r> {
    pub(crate) request: Cow<'r, ApplyForma>,
    /// `None` if no stack was left out.
    pub(crate) unchanged: Option<Box<UnchangedStacks>>,
}

/// The findings of the whole plan that the narrowed one would lack.
pub(crate) struct UnchangedStacks {
    /// The whole plan. Unless it is only shown, its stacks, file changes and confirmations are only those of the unchanged stacks.
    whole: PreparedPlan,
    /// The warnings of its planning.
    warnings: Vec<Diagnostic>,
}

impl UnchangedStacks {
    /// Adds the findings to the plan of the changed stacks. A review gets no further warning, since its readers may not see the
    /// unchanged ones.
    pub(crate) fn add_to(self, prepared: &mut PreparedPlan, checks: &mut CommandChecks<'_>, intent: Intent) {
        let Self { mut whole, mut warnings } = self;
        if intent == Intent::Review {
            warnings.retain(|warning| checks.warnings.iter().any(|own| own.message == warning.message));
            whole.warnings.clear();
        }
        checks.warnings = warnings;
        let known: BTreeSet<String> = prepared.warnings.iter().map(|own| own.message.clone()).collect();
        let of_whole = std::mem::take(&mut whole.warnings);
        prepared.warnings.extend(of_whole.into_iter().filter(|other| !known.contains(&other.message)));
        prepared.notes.variables = std::mem::take(&mut whole.notes.variables);
        prepared.refresh.clone_from(&whole.refresh);
        prepared.file_changes.append(&mut whole.file_changes);
        prepared.confirms = std::mem::take(&mut whole.confirms);
        prepared.unchanged = Some(Box::new(whole));
    }
}

/// Leaves the unchanged stacks out of a merged forma. Any other request stays as it is.
///
/// # Errors
/// Those of the whole forma's preview.
pub(crate) fn narrow<'a, 'r: 'a>(
    formae: &'a Formae,
    principal: &'a Principal,
    project: &'a ProjectId,
    request: &'r ApplyForma,
    intent: Intent,
) -> BoxFuture<'a, Result<Narrowed<'r>, ControlError>> {
    Box::pin(async move {
        let forma = &*request.forma;
        // A partial apply names the resources that it is about.
        let is_partial = !forma.selection.only.is_empty() || !forma.selection.exclude.is_empty();
        if !forma.is_merged() || is_partial || !has_existing_stack(formae, project, forma).await? {
            return Ok(Narrowed { request: Cow::Borrowed(request), unchanged: None });
        }
        let (preview, warnings) = Box::pin(preview_whole(formae, principal, project, request)).await?;
        let changed = Changed::new(request, &preview);

        let mut whole = preview.prepared;
        if intent != Intent::Preview {
            add_side_records(formae, request, &changed, &warnings, &mut whole).await?;
            // A variable may reach a secret of a stack that is left out.
            let is_applied = |part: &Part| {
                part.stacks.iter().any(|label| changed.stacks.contains(&stack_id(project, label)))
            };
            whole.notes.variables = notes::variables(&formae.services.catalog, forma, project, is_applied);
        }
        Ok(Narrowed {
            request: Cow::Owned(ApplyForma { forma: Arc::new(changed.part_of(forma)), ..request.clone() }),
            unchanged: Some(Box::new(UnchangedStacks { whole, warnings })),
        })
    })
}

/// Gives a whole plan the side records that an apply of its unchanged stacks alone would have.
async fn add_side_records(
    formae: &Formae,
    request: &ApplyForma,
    changed: &Changed,
    warnings: &[Diagnostic],
    whole: &mut PreparedPlan,
) -> Result<(), ControlError> {
    let plan = Arc::make_mut(&mut whole.plan);
    plan.stacks.retain(|stack| !changed.stacks.contains(&stack.id));
    // No operation follows in those stacks.
    for step in plan.steps.iter_mut().filter(|step| step.action == Action::Read) {
        step.action = Action::NoOp;
    }
    whole.file_changes = ApplyPlanner::new(formae).file_changes(&changed.project, request, warnings).await?;
    Box::pin(catch_up(&formae.services, &request.forma, request.mode, whole)).await?;
    whole.file_changes.retain(|change| !changed.stacks.contains(&StackId::from(change.id.as_str())));
    // The change of one stack must not outdate the saved plans of all others.
    if changed.is_empty() {
        whole.confirms = confirmed_parts::by_stack(request, &whole.plan);
    }
    Ok(())
}

/// Whether one of a forma's stacks exists. Otherwise all of them change.
async fn has_existing_stack(
    formae: &Formae,
    project: &ProjectId,
    forma: &Forma,
) -> Result<bool, ControlError> {
    for label in stack_labels(forma) {
        if known_stack(&formae.services, project, &label).await?.record.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The preview of a whole forma, and the warnings of its planning. Its guards reject a plan that only seems unchanged, as
/// after a failed read.
async fn preview_whole(
    formae: &Formae,
    principal: &Principal,
    project: &ProjectId,
    request: &ApplyForma,
) -> Result<(Preview, Vec<Diagnostic>), ControlError> {
    let caller = &formae.planner.authorise(principal, project, Purpose::Plan, &request.forma).await?;
    let applies = ApplyPlanner::new(formae);
    let (mut prepared, mut checks) =
        loaded::afresh(applies.prepare_with_rotations(caller, project, request)).await?;
    prepared.declared_stacks = declared_stacks(&request.forma, &prepared.plan);
    let warnings = std::mem::take(&mut checks.warnings);
    // These are about the narrowed plan.
    let options =
        RequestOptions { plan_hash: None, review_id: None, emergency: None, ..request.options.clone() };
    let assessing = AssessRequest { caller, options: &options, intent: Intent::Preview };
    let assessed = formae.pipeline.assessor.assess(prepared, assessing, &checks).await?;
    Ok((assessed.preview(), warnings))
}

/// The stacks and targets that stay in a request.
struct Changed {
    project: ProjectId,
    stacks: BTreeSet<StackId>,
    /// The targets that change, by label.
    targets: BTreeSet<String>,
}

impl Changed {
    fn new(request: &ApplyForma, preview: &Preview) -> Self {
        let forma = &*request.forma;
        let prepared = &preview.prepared;
        let plan = &*prepared.plan;
        let id_of = |label: &str| stack_id(&plan.project, label);
        let changing: Vec<&Step> = plan.steps.iter().filter(|step| step.changes_state()).collect();
        let of_targets = changing.iter().filter(|step| is_target_stack(&step.stack));
        let mut targets: BTreeSet<String> = of_targets.map(|step| step.label.to_string()).collect();
        targets.extend(preview.places.takeovers().map(|(target, _)| target.to_owned()));
        targets.extend(forma.selection.readdress.iter().cloned());

        let referred: BTreeSet<&RowRef> = changing.iter().flat_map(|step| &step.references).collect();
        let stays = |step: &&Step| {
            let stores_read =
                step.action == Action::Read && (step.patch != Patch::None || referred.contains(&step.row));
            // Its provider may be asked once the closed stacks are left out, and then find a change.
            let is_unasked = prepared.unasked.values().any(|labels| labels.contains(&step.label));
            step.changes_state() || stores_read || is_unasked || targets.contains(step.target.name.as_str())
        };
        let mut stacks: BTreeSet<StackId> =
            plan.steps.iter().filter(stays).map(|step| step.stack.clone()).collect();
        stacks.extend(changing.iter().filter_map(|step| step.move_source()?.stack).map(id_of));
        let settings = SettingChange::of_plan(plan);
        stacks.extend(settings.iter().filter_map(|change| change.stack.as_deref()).map(id_of));
        stacks.extend(prepared.records.iter().filter_map(expected_version).map(|(id, _)| StackId::from(id)));
        let named = selection::forced(forma, &request.options.decisions, &plan.project);
        stacks.extend(named.into_iter().map(|(stack, _)| stack));

        // Whether a stack without resources is to be emptied depends on the other stacks of its file.
        let filled: BTreeSet<&str> = forma.resources.iter().map(|resource| &*resource.stack).collect();
        for part in &forma.parts {
            if part.stacks.iter().any(|label| !filled.contains(&**label) && stacks.contains(&id_of(label))) {
                stacks.extend(part.stacks.iter().map(|label| id_of(label)));
            }
        }
        Self { project: plan.project.clone(), stacks, targets }
    }

    fn is_empty(&self) -> bool {
        self.stacks.is_empty() && self.targets.is_empty()
    }

    /// The declarations of these stacks and targets. All files stay listed, since they order the stacks.
    fn part_of(&self, whole: &Forma) -> Forma {
        let mut unchanged = whole.composition().stacks();
        unchanged.retain(|label| !self.stacks.contains(&stack_id(&self.project, label)));
        let mut forma = whole.clone();
        forma.stacks.retain(|stack| !unchanged.contains(&*stack.label));
        forma.resources.retain(|resource| !unchanged.contains(&*resource.stack));
        let used: BTreeSet<_> = forma.resources.iter().map(|resource| &resource.target).collect();
        forma
            .targets
            .retain(|target| used.contains(&target.label) || self.targets.contains(target.label.as_str()));
        for part in &mut forma.parts {
            if part.output_stack.as_deref().is_some_and(|stack| unchanged.contains(stack)) {
                part.outputs.clear();
            }
        }

        let is_changed = |part: &&Part| {
            part.stacks.iter().any(|label| !unchanged.contains(&**label))
                || part.targets.iter().any(|target| self.targets.contains(target.as_str()))
        };
        let asked: Vec<_> = whole.parts.iter().filter(is_changed).flat_map(|part| &part.lookups).collect();
        forma.lookups.clear();
        forma.lookup_questions.clear();
        for (at, lookup) in whole.lookups.iter().enumerate() {
            if asked.iter().any(|own| own.asks_as(lookup)) {
                forma.lookups.push(lookup.clone());
                forma.lookup_questions.extend(whole.lookup_questions.get(at).cloned());
            }
        }
        forma
    }
}
