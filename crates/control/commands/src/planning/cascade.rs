//! Cascades: changes to resources that the forma does not declare, because their target or a resource that they
//! refer to is replaced or deleted. They are re-applied from their rows, or deleted.

use super::generators::new_secret_consumers;
use super::inner_replacements::InnerReplacements;
use super::targets::TargetReplacements;
use super::{FormaPlanInput, FormaPlanner};
use crate::records::from_rows::{Rows, ordering_references, rebuild_declaration};
use crate::records::stacks::{StackDoc, StackRecord, name_of_stack, visible_name};
use formwork_core_model::{
    Action, Desired, Diagnostic, Diagnostics, ErrorCode, Matching, Mode, OnFailure, Ownership, Path, Plan,
    ProjectId, Row, RowId, RowRef, StackDesired, StackId, StackKey, TARGET_STACK, is_target_stack, stricter,
    target_stack,
};
use formwork_deploy::authorise::{AuthorisedCaller, HIDDEN_RESOURCE};
use formwork_deploy::shared::targets::replacement::{cannot_move, last_key, leaving};
use formwork_forma_model::Forma;
use formwork_planner::KnownStacks;
use formwork_services::error::ControlError;
use formwork_services::services::loaded;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The rows that a plan changes although the forma does not declare them.
#[derive(Debug, Default)]
pub struct Cascade {
    /// The rows to delete, because a resource that they refer to is deleted.
    pub(crate) going: BTreeSet<RowId>,
    /// The rows to re-apply, because a resource that they refer to is replaced, or one in their `dependsOn` is deleted.
    pub following: BTreeSet<RowId>,
    /// Additional stacks to load, which the references in the declarations may not reveal.
    pub(crate) known: KnownStacks,
}

/// A row that depends on one that the plan replaces or deletes.
struct Dependent {
    row: Row,
    /// Whether a resource that it takes a value from is deleted without replacement.
    is_deleted: bool,
}

impl Cascade {
    /// Whether a row is already part of the cascade.
    pub(crate) fn has(&self, row: &RowId) -> bool {
        self.going.contains(row) || self.following.contains(row)
    }
}

impl FormaPlanner {
    /// Rejects the inferred move of a secret that a stack outside the forma uses. That stack's next apply may give the new
    /// label to another account.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`; the store fails.
    pub(crate) async fn check_no_users_elsewhere(
        &self,
        input: &FormaPlanInput,
        moved_secrets: BTreeMap<RowId, Diagnostic>,
    ) -> Result<(), ControlError> {
        let mut doubts = Vec::new();
        for (id, doubt) in moved_secrets {
            let Some(secret) = self.services.row(&id).await? else { continue };
            let mut is_used = false;
            for (referrer, referred) in &self.services.reader.inbound(&secret.stack).await? {
                if *referred == id
                    && let Some(user) = self.services.row(referrer).await?
                {
                    let is_own = input.scope.stacks.contains(&user.stack) || is_target_stack(&user.stack);
                    is_used |= !is_own && user.takes_secret_of(&id);
                }
            }
            if is_used {
                doubts.push(doubt);
            }
        }
        if doubts.is_empty() {
            return Ok(());
        }
        Err(ControlError::validation("A new label is in doubt.").with_diagnostics(doubts))
    }

    /// Adds to `input` the dependents of the resources that a plan replaces, deletes or gives a new generated value.
    /// Returns whether there were any, in which case the caller must plan again.
    ///
    /// # Errors
    /// A dependent that cannot be changed: it belongs to a formation, or has no object to re-apply.
    pub(crate) async fn extend(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        plan: &Plan,
        on_failure: OnFailure,
    ) -> Result<bool, ControlError> {
        let mut reached = self.new_dependents(plan, input).await?;
        for row in Box::pin(new_secret_consumers(self, input, plan)).await? {
            if reached.iter().all(|dependent| dependent.row.id != row.id) {
                reached.push(Dependent { row, is_deleted: false });
            }
        }
        let known = relabelled(plan, &input.rows, &reached);
        self.add_dependents(caller, input, &reached, known, on_failure).await?;
        Ok(!reached.is_empty())
    }

    /// The input of a [narrow](FormaPlanInput::is_narrow) plan that has only these rows, as they were last applied.
    pub(crate) async fn input_from_rows(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        rows: Vec<Row>,
    ) -> Result<FormaPlanInput, ControlError> {
        let nothing = Desired { project: project.clone(), stacks: Vec::new(), source_map: Arc::default() };
        let mut input = FormaPlanInput { is_narrow: true, ..FormaPlanInput::new(nothing) };
        let dependents: Vec<Dependent> =
            rows.into_iter().map(|row| Dependent { row, is_deleted: false }).collect();
        self.add_dependents(caller, &mut input, &dependents, Rows::new(), OnFailure::Continue).await?;
        (input.rows, input.known) = self.stored_rows(&input).await?;
        Ok(input)
    }

    /// Adds each dependent to `input`: as a row to delete, or with a declaration rebuilt from its row. Fails for one
    /// that belongs to a formation (a deployed template), or that has no object to rebuild it from.
    async fn add_dependents<'r>(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        reached: &'r [Dependent],
        mut known: Rows<'r>,
        on_failure: OnFailure,
    ) -> Result<(), ControlError> {
        let FormaPlanInput { desired, cascade, rows, sources, .. } = input;
        sources.add(reached.iter().map(|dependent| &dependent.row));
        let mut found = Diagnostics::default();
        for Dependent { row, is_deleted } in reached {
            let Some(key) = self.key_of_stack(desired, &row.stack).await? else {
                found.push(if caller.sees_row(row).await? {
                    formation_dependent_error(row)
                } else {
                    hidden_error()
                });
                continue;
            };
            let resource = rebuild_declaration(&self.services, &desired.project, row, &mut known).await?;
            let is_new = desired.stacks.iter().all(|stack| stack.id != row.stack);
            let stack = find_or_add_stack(desired, &row.stack, key, on_failure);
            // `protect` and `retain` apply even if the apply that declared them has not succeeded yet.
            if is_new && let Some(record) = &*self.record_of_stack(&row.stack).await? {
                stack.gained.policy = record.doc.unconfirmed_flags().policy();
            }
            if *is_deleted {
                cascade.going.insert(row.id.clone());
                continue;
            }
            let Some(mut resource) = resource else {
                found.push(if caller.sees_row(row).await? {
                    unknown_outcome_error(row)
                } else {
                    hidden_error()
                });
                continue;
            };
            resource.deletion_policy = stricter(resource.deletion_policy, stack.gained.policy);
            stack.resources.push(resource);
            cascade.following.insert(row.id.clone());
            // The rebuilt declaration may refer to stacks that are not loaded yet.
            for reference in row.references.iter().filter(|id| rows.iter().all(|row| row.id != **id)) {
                let Some(referred) = self.services.row(reference).await? else { continue };
                if let Some(key) = self.key_of_stack(desired, &referred.stack).await? {
                    cascade.known.insert(key, referred.stack);
                }
            }
        }
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }

    /// The rows that refer to a replaced object or a deleted resource, and are not yet in the plan or the cascade.
    async fn new_dependents(
        &self,
        plan: &Plan,
        input: &FormaPlanInput,
    ) -> Result<Vec<Dependent>, ControlError> {
        let FormaPlanInput { rows, cascade, .. } = input;
        let inner = InnerReplacements::find(plan, input);
        inner.check_exclusion(&self.services, input).await?;
        // The rows whose dependents are affected: `true` if deleted, `false` if replaced or renamed.
        let mut changing = BTreeMap::new();
        let mut stacks = BTreeSet::from_iter(inner.stacks());
        let mut planned = Vec::new();
        for step in &plan.steps {
            let RowRef::Existing(row) = &step.row else { continue };
            planned.push(row);
            let is_deleted = match step.action {
                _ if step.may_replace() => false,
                Action::Update if formwork_planner::renames_object(plan, step) => false,
                Action::Delete { replacing: false } => true,
                _ => continue,
            };
            changing.insert(row, is_deleted);
            stacks.insert(&step.stack);
        }
        if stacks.is_empty() {
            return Ok(Vec::new());
        }
        let planned = BTreeSet::from_iter(planned);
        let mut reached: BTreeMap<RowId, Row> = BTreeMap::new();
        let is_new = |row: &RowId| !planned.contains(row) && !cascade.has(row);
        for row in rows.iter().filter(|row| row.is_live() && is_new(&row.id)) {
            if row.references.iter().any(|on| changing.contains_key(on) || inner.has(on)) {
                reached.insert(row.id.clone(), row.clone());
            }
        }
        // Dependents may be in stacks that are not loaded.
        for stack in stacks {
            for (referrer, on) in self.services.reader.inbound(stack).await? {
                let is_changing = changing.contains_key(&on) || inner.has(&on);
                if is_changing && is_new(&referrer) && !reached.contains_key(&referrer) {
                    let row = self.services.row(&referrer).await?.filter(Row::is_live);
                    reached.extend(row.map(|row| (referrer, row)));
                }
            }
        }
        let mut dependents = Vec::with_capacity(reached.len());
        for row in reached.into_values() {
            if !row.references.iter().any(|on| changing.contains_key(on))
                && inner.affecting(&self.services, &row).await?.is_none()
            {
                continue;
            }
            // A dependent survives a deletion if its `dependsOn` is the only link.
            let ordering = ordering_references(&self.services, &plan.project, &row).await?;
            let is_deleted =
                row.references.iter().any(|on| changing.get(on) == Some(&true) && !ordering.contains(on));
            dependents.push(Dependent { row, is_deleted });
        }
        Ok(dependents)
    }

    /// Warns of the dependents outside a plan that finishes an earlier replacement. That plan only creates an object, and
    /// so has no cascade.
    pub(super) async fn unrepaired_dependents(
        &self,
        caller: &AuthorisedCaller,
        rows: &[Row],
        plan: &Plan,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let without_object: BTreeSet<&RowId> =
            rows.iter().filter(|row| row.current.is_none()).map(|row| &row.id).collect();
        let mut created = BTreeMap::new();
        let mut stacks = BTreeSet::new();
        for step in &plan.steps {
            if let (Action::Create, RowRef::Existing(id)) = (&step.action, &step.row)
                && without_object.contains(id)
            {
                created.insert(id, &step.label);
                stacks.insert(&step.stack);
            }
        }
        let mut warnings = Vec::new();
        for stack in stacks {
            for (referrer, on) in self.services.reader.inbound(stack).await? {
                let Some(label) = created.get(&on) else { continue };
                if plan.steps.iter().any(|step| step.row.existing() == Some(&referrer)) {
                    continue;
                }
                let Some(row) = self.services.row(&referrer).await? else { continue };
                let name = visible_name(&self.services, caller, &row).await?;
                let dependent = name.as_deref().unwrap_or(HIDDEN_RESOURCE);
                let message =
                    format!("This plan does not repair {dependent}, which may have been lost with `{label}`");
                let warning = Diagnostic::warning(ErrorCode::DependentNotDeclared, Path::root(), message);
                warnings.push(warning.hint("apply its stack afterwards"));
            }
        }
        Ok(warnings)
    }

    /// Rejects the replacement of a target if any stack has a resource there that is not portable or whose state is
    /// unknown.
    ///
    /// # Errors
    /// The blocking resources, at the source location of each changed configuration key.
    pub(crate) async fn check_replacements_portable(
        &self,
        caller: &AuthorisedCaller,
        forma: &Forma,
        replacements: &TargetReplacements,
        plan: &Plan,
        rows: &[Row],
    ) -> Result<(), ControlError> {
        if replacements.is_empty() {
            return Ok(());
        }
        let targets = target_stack(&plan.project);
        let inbound = self.services.reader.inbound(&targets).await?;
        let leaving = leaving(plan);
        let mut found = Diagnostics::default();
        for target in &forma.targets {
            let Some(fixed) = replacements.get(target.label.as_str()) else { continue };
            let is_target_row =
                |row: &&Row| row.stack == targets && row.label.as_str() == target.label.as_str();
            let Some(id) = rows.iter().find(is_target_row).map(|row| &row.id) else { continue };
            let mut blockers = Vec::new();
            for (referrer, _) in inbound.iter().filter(|(_, on)| on == id) {
                let Some(row) = self.services.row(referrer).await?.filter(Row::is_live) else {
                    continue;
                };
                if let Some(why) =
                    self.pipeline.locator.why_stuck(&row, target.label.as_str(), leaving.contains(referrer))
                {
                    let stack = name_of_stack(&self.services, &row.stack).await?;
                    blockers.push(if caller.sees_row(&row).await? {
                        format!("`{stack}/{}/{}` {why}", row.type_name, row.label)
                    } else {
                        format!("{HIDDEN_RESOURCE} {why}")
                    });
                }
            }
            blockers.sort();
            if blockers.is_empty() {
                continue;
            }
            for key in fixed.iter().filter_map(last_key) {
                let path = target.path.key("Config").key(key.clone());
                let place = forma.source_map.place(&path);
                let hint = format!(
                    "if the same objects are at the new address, pass `--readdress {}`; otherwise declare another target",
                    target.label
                );
                found.push(cannot_move(target.label.as_str(), key, (path, place), &blockers).hint(hint));
            }
        }
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }

    /// The name of a stack of the desired project; `None` for a formation, which only its own template changes.
    async fn key_of_stack(
        &self,
        desired: &Desired,
        stack: &StackId,
    ) -> Result<Option<StackKey>, ControlError> {
        if is_target_stack(stack) {
            return Ok(Some(StackKey::new(desired.project.clone(), TARGET_STACK)));
        }
        let known = desired.stacks.iter().find(|known| known.id == *stack);
        if let Some(known) = known {
            return Ok(Some(known.key.clone()));
        }
        let record = self.record_of_stack(stack).await?;
        Ok((*record).as_ref().map(|record| StackKey::new(desired.project.clone(), record.doc.label.clone())))
    }

    async fn record_of_stack(&self, stack: &StackId) -> Result<Arc<Option<StackRecord>>, ControlError> {
        let load = async {
            Ok(loaded::record::<StackDoc>(&*self.services.reader, stack.as_str())
                .await?
                .map(StackRecord::from))
        };
        loaded::once(stack.as_str(), load).await
    }
}

/// The desired stack with this id. If it is missing, it is added as an empty patch.
fn find_or_add_stack<'d>(
    desired: &'d mut Desired,
    id: &StackId,
    key: StackKey,
    on_failure: OnFailure,
) -> &'d mut StackDesired {
    let at = desired.stacks.iter().position(|stack| stack.id == *id).unwrap_or_else(|| {
        let empty =
            StackDesired::nothing(id.clone(), key, Ownership::DeclaredOnly, Matching::TypeLabelTarget);
        desired.stacks.push(StackDesired { mode: Mode::Patch, on_failure, ..empty });
        desired.stacks.len() - 1
    });
    &mut desired.stacks[at]
}

fn formation_dependent_error(row: &Row) -> Diagnostic {
    let message = format!(
        "`{}` in the formation `{}` refers to a resource that is being replaced or deleted, and cannot be \
         updated without its template",
        row.label, row.stack
    );
    Diagnostic::error(ErrorCode::DependentNotDeclared, Path::root(), message)
        .hint("deploy the formation without that reference first")
}

fn hidden_error() -> Diagnostic {
    let message = format!("This change would also affect {HIDDEN_RESOURCE}");
    Diagnostic::error(ErrorCode::DependentNotDeclared, Path::root(), message)
        .hint("ask an admin to plan this change")
}

fn unknown_outcome_error(row: &Row) -> Diagnostic {
    let message = format!(
        "`{}` refers to a resource that is being replaced, and has an earlier call whose outcome is unknown",
        row.label
    );
    Diagnostic::error(ErrorCode::OutcomeUnknownDiagnostic, Path::root(), message)
        .hint("apply the forma that declares it first")
}

/// The rows that dependents refer to and that a plan gives new labels, with those labels.
fn relabelled<'r>(plan: &Plan, rows: &[Row], dependents: &'r [Dependent]) -> Rows<'r> {
    let referred: BTreeSet<&RowId> =
        dependents.iter().flat_map(|dependent| &dependent.row.references).collect();
    let mut known = Rows::new();
    for step in &plan.steps {
        if let Some(&id) = step.row.existing().and_then(|id| referred.get(id))
            && let Some(row) = rows.iter().find(|row| row.id == *id && row.label != step.label)
        {
            known.insert(id, Cow::Owned(Row { label: step.label.clone(), ..row.clone() }));
        }
    }
    known
}
