//! Loads the rows that a plan needs, and reads their objects.

use super::cascade::Cascade;
use super::selection::referred_by;
use super::{FormaPlanInput, FormaPlanner, referred};
use crate::records::reaped::ReapedTargets;
use crate::records::stacks::stack_labels;
use formwork_core_model::{
    DeletionPolicy, Desired, Label, Mode, Ownership, ProjectId, Row, RowId, StackId, is_target_stack,
};
use formwork_deploy::authorise::{AuthorisedCaller, Effects, Purpose};
use formwork_deploy::observe::relocation::RelocationReads;
use formwork_engine::progress;
use formwork_engine::progress::Phase;
use formwork_forma_model::{Forma, stack_id};
use formwork_identity::Principal;
use formwork_planner::KnownStacks;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;

impl FormaPlanner {
    /// Loads the rows of the desired stacks and of the stacks that they refer to, and reads each object that may
    /// change, unless it was already read or its read is deferred.
    pub fn load<'a>(
        &'a self,
        caller: &'a AuthorisedCaller,
        input: &'a mut FormaPlanInput,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            (input.rows, input.known) = self.stored_rows(input).await?;
            caller.authorise_declared(&input.desired, &input.rows).await?;
            caller.audit_secrets().await?;
            input.relocations.may_connect &= caller.may_connect();
            input.provider_plan_cache.opinions.restricted = !caller.may_connect();
            self.relocate(caller, input).await?;
            let desired = &input.desired;
            let rows = &input.rows;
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
            let unpatched = unpatched_rows(desired, rows);
            let to_see = |row: &&Row| {
                let may_change = declares.contains(&row.stack) && !unpatched.contains(&row.id)
                    || input.cascade.has(&row.id)
                    || moved.contains(&row.id);
                may_change
                    && self.pipeline.locator.can_be_read(row)
                    && !reaped.hides(row)
                    && !input.skips.rows.contains_key(&row.id)
            };
            let wanted: BTreeSet<RowId> = rows.iter().filter(to_see).map(|row| row.id.clone()).collect();
            self.read_or_defer(caller, input, &wanted).await
        })
    }

    /// Finds the rows that move to another stack, label or target, and the targets that only change their address.
    pub(crate) async fn relocate(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        let FormaPlanInput { desired, rows, known, observed, relocations, provider_plan_cache, .. } = input;
        let reads = RelocationReads { observed, fresh: &provider_plan_cache.fresh };
        self.pipeline.observer.relocate(caller, desired, rows, known, relocations, reads).await
    }

    /// Reads the objects of some rows, apart from those that were read already or whose reads `--refresh` defers.
    pub(crate) async fn read_or_defer(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        wanted: &BTreeSet<RowId>,
    ) -> Result<(), ControlError> {
        let FormaPlanInput { rows, observed, relocations, provider_plan_cache, .. } = &mut *input;
        let unread =
            rows.iter().filter(|row| wanted.contains(&row.id) && !observed.contains_key(&row.id)).collect();
        let to_read = self
            .pipeline
            .provider_planner
            .defer_reads(unread, rows, &relocations.places, provider_plan_cache)
            .await?;
        self.read(caller, input, to_read).await
    }

    /// The rows of the desired stacks and of the stacks that they refer to, and the names of the latter.
    ///
    /// # Errors
    /// `PLAN_OUTDATED` if a declaration was rebuilt from another revision of one; the store fails.
    pub(crate) async fn stored_rows(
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
            let more = if input.is_narrow && !is_target_stack(id) {
                self.related_rows(&input.cascade, id).await?
            } else {
                self.services.rows(id).await?
            };
            // Most formae have one stack, whose rows need not be moved.
            if rows.is_empty() { rows = more } else { rows.extend(more) }
        }
        input.sources.check_unchanged(&rows)?;
        input.skips.remove_hidden(&mut rows);
        if let Some(view) = &input.view {
            view.adjust(&mut rows);
        }
        let released = rows.iter_mut().filter(|row| input.released.contains(&row.id));
        for object in released.filter_map(|row| row.current.as_mut()) {
            object.deletion_policy = DeletionPolicy::Retain;
        }
        Ok((rows, known))
    }

    /// The rows of a stack that are in a cascade, have a reference from it or to it, or are not settled.
    async fn related_rows(&self, cascade: &Cascade, stack: &StackId) -> Result<Vec<Row>, ControlError> {
        let all = self.services.shared_rows(stack).await?;
        let mut related = &cascade.following | &cascade.going;
        for id in &cascade.following {
            related.extend(self.services.row(id).await?.into_iter().flat_map(|row| row.references));
        }
        let is_related = |row: &&Row| {
            related.contains(&row.id) || row.references.iter().any(|on| cascade.has(on)) || !is_settled(row)
        };
        Ok(all.rows.iter().filter(is_related).cloned().collect())
    }

    /// Reads the objects of some rows, if their reads were deferred.
    pub(crate) async fn read_deferred(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        wanted: &BTreeSet<RowId>,
    ) -> Result<(), ControlError> {
        let to_read = input.provider_plan_cache.take_deferred(wanted, &input.rows);
        self.read(caller, input, to_read).await
    }

    /// Reads objects, each at the address that its target is declared with.
    async fn read(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        mut to_read: Vec<Row>,
    ) -> Result<(), ControlError> {
        let FormaPlanInput { desired, rows, observed, relocations, provider_plan_cache, kept_reads, .. } =
            input;
        let fresh = &provider_plan_cache.fresh;
        to_read.retain(|row| {
            let Some(observation) = kept_reads.reuse(row, fresh) else { return true };
            observed.insert(row.id.clone(), observation);
            false
        });
        let seen = self
            .pipeline
            .observer
            .observe_as_declared(caller, desired, relocations, to_read, rows, fresh)
            .await?;
        kept_reads.keep(rows, &seen, fresh);
        observed.extend(seen);
        Ok(())
    }
}

/// The rows of patched stacks that the patch neither declares nor refers to, and so need not read.
fn unpatched_rows(desired: &Desired, rows: &[Row]) -> BTreeSet<RowId> {
    let stacks = desired.stacks.iter().filter(|stack| stack.ownership == Ownership::Additive);
    let patched: BTreeSet<&StackId> = stacks.map(|stack| &stack.id).collect();
    // A change of a target concerns all of its objects.
    if patched.is_empty() || desired.stacks.iter().any(|stack| is_target_stack(&stack.id)) {
        return BTreeSet::new();
    }
    let mut labels: BTreeSet<Label> = BTreeSet::new();
    for resource in desired.resources() {
        labels.insert(resource.label.clone());
        labels.extend(resource.alias.clone());
        referred_by(&resource.properties, &mut |_, _, label| {
            labels.insert(label.clone());
        });
    }
    let is_unpatched =
        |row: &&Row| patched.contains(&row.stack) && is_settled(row) && !labels.contains(&row.label);
    rows.iter().filter(is_unpatched).map(|row| row.id.clone()).collect()
}

fn is_settled(row: &Row) -> bool {
    row.intent.is_none() && row.deposed.is_empty()
}

/// Whether `desired` declares this target.
fn declares_target(desired: &Desired, target: &Row) -> bool {
    let stacks = desired.stacks.iter().filter(|stack| stack.id == target.stack);
    stacks.flat_map(|stack| &stack.resources).any(|declared| declared.label == target.label)
}

impl FormaPlanner {
    /// Gives a forma's stacks the versions of providers that their own lock files have.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if they cannot be in one plan.
    pub fn pin_versions(&self, project: &ProjectId, forma: &Forma) -> Result<(), ControlError> {
        let pinned = forma.stack_providers.iter().map(|(stack, own)| (stack_id(project, stack), own.clone()));
        let declared = forma.resources.iter().filter(|own| forma.stack_providers.contains_key(&*own.stack));
        let declared = declared.map(|own| (stack_id(project, &own.stack), &own.type_name));
        self.pipeline.versions.pin(pinned.collect(), declared)
    }

    /// Authorises a request on the stacks with these labels.
    pub(crate) async fn authorise_stacks(
        &self,
        principal: &Principal,
        project: &ProjectId,
        purpose: Purpose,
        labels: impl IntoIterator<Item = String>,
    ) -> Result<AuthorisedCaller, ControlError> {
        self.pipeline.authoriser.authorise(principal, project, purpose, Effects::on_stacks(labels)).await
    }

    /// Authorises a forma's stacks and outputs. Planning adds the rest.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn authorise<'a>(
        &'a self,
        principal: &'a Principal,
        project: &'a ProjectId,
        purpose: Purpose,
        forma: &'a Forma,
    ) -> BoxFuture<'a, Result<AuthorisedCaller, ControlError>> {
        Box::pin(async move {
            let mut stacks = stack_labels(forma);
            stacks.extend(forma.all_outputs().filter_map(|output| output.stack).map(str::to_owned));
            let ids = stacks.iter().map(|label| stack_id(project, label)).collect();
            let caller = self.authorise_stacks(principal, project, purpose, stacks).await?;
            self.pin_versions(project, forma)?;
            self.pipeline.versions.adopt_to_apply(ids).await?;
            let outputs: Vec<_> =
                forma.all_outputs().map(|output| (output.stack.unwrap_or_default(), output.value)).collect();
            caller.authorise_outputs(&outputs).await?;
            super::lookups::checks::cover(&caller, forma).await?;
            Ok(caller)
        })
    }
}
