//! Compares an existing object with its declaration, and chooses between nothing, a record, an update and a replacement.
//!
//! A `Record` step changes only the resource's row, and calls no provider.

use super::{PendingChange, ResourcePlanner, dropped, kept_paths};
use crate::change::{
    ChangeDecision, CompareRules, DeclaredProperties, ExistingObject, Member, as_configured, merge,
    merge_base, merged_into_existing, removing,
};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::setting_links;
use crate::planning::coverage::gains_coverage;
use crate::planning::draft::NativeIdEffect;
use crate::planning::resolve::SecretSource;
use formwork_core_model::{
    Action, Cause, Condition, Inputs, Object, Ownership, Path, Planned, Row, RowId, RowRef, Tree, with_value,
};
use std::borrow::Cow;

impl<'a> ResourcePlanner<'_, '_, 'a> {
    /// Compares an existing object with its declaration, and adds the resulting steps.
    pub(super) fn compare(&mut self, case: &DeclaredResource<'_, 'a>, row: &'a Row, object: &'a Object) {
        self.checks().warn_of_failed_read(case);
        let rows = self.index.request.rows;
        // A value that another resource of the stack manages must not be removed as undeclared.
        let hints = self.index.request.hints;
        let unshared =
            case.observed().and_then(|seen| crate::without_shared(case.schema, hints, row, seen, rows));
        let ownership =
            case.resource().handling.ownership.unwrap_or(self.index.stack(case.node.stack).ownership);
        let existing = case.existing(unshared.as_ref().unwrap_or(object), ownership);
        let is_provider_patch = existing.ownership == Ownership::Additive && case.node.abilities.plans;
        let configured =
            existing.observed.filter(|_| is_provider_patch).map(|seen| as_configured(object, seen));
        let patched = ExistingObject { observed: configured.as_ref().or(existing.observed), ..existing };
        let errors = self.found.error_count();
        let resolved = self.resolve_properties(case, Some(&object.sent), case.secret_source());
        let defaults = self.restored_defaults(case, row, &existing, &resolved);
        // With additive ownership, compare the declaration merged into the existing values, and keep the unmerged
        // one for the inputs.
        let owned = |mut declared: DeclaredProperties<'a>| {
            if existing.ownership == Ownership::Additive {
                return (merged_into_existing(&patched, declared.clone()), Some(declared));
            }
            for (name, default) in &defaults {
                let default = Member::Planned(Cow::Owned(Planned::Plain(default.clone())));
                declared.0.push((name.to_string().into(), default));
            }
            (declared, None)
        };
        let (mut properties, mut plain) = owned(resolved);
        let mut decision = case.decide(&existing, &properties);
        // A write-once secret whose plaintext is lost cannot be sent again, so use the newly declared value.
        let lacks = || case.secret_source() == SecretSource::Lost && !kept_paths(&properties).is_empty();
        if decision != ChangeDecision::NoOp && lacks() && self.found.error_count() == errors {
            (properties, plain) =
                owned(self.resolve_properties(case, Some(&object.sent), SecretSource::MustSend));
            decision = case.decide(&existing, &properties);
        }
        // An ignored value that becomes secret is only recorded so: an update could overwrite the live one.
        let marked = self.with_ignored_secrets(case, &properties, existing.object);
        let existing = ExistingObject { object: marked.as_ref().unwrap_or(existing.object), ..existing };
        if marked.is_some() {
            decision = case.decide(&existing, &properties);
        }
        // A value that only becomes secret, or ceases to be, must not cause a replacement.
        let decision = self.without_secrecy_changes(case, &existing, &properties, decision);
        // From here on, `properties` has the last sent values at ignored paths, and `declared` has the original, if any.
        let declared = case
            .as_sent(&properties, existing.object)
            .map(|compared| std::mem::replace(&mut properties, compared));
        let mut decision = case.until_ready(
            self.provider_round.consult(self.draft, case, &existing, &properties, decision),
            object,
        );
        let is_new_login = case.resource().is_target()
            && matches!(decision, ChangeDecision::Update { .. } | ChangeDecision::Undetermined { .. })
            && self.draft.only_logs_in_again(case, object, &properties.to_planned());
        let has_record = marked.is_some() || case.resource().handling.recorded.is_some();
        if is_new_login || decision == ChangeDecision::NoOp && (has_record || case.covers_more(object)) {
            decision = ChangeDecision::Record;
        }
        // Some objects are written although nothing differs, such as a grant that must cover a new table.
        if matches!(decision, ChangeDecision::NoOp | ChangeDecision::Record)
            && (case.resource().handling.rewrites
                || gains_coverage(hints, &self.draft.steps, case, object)
                || self.obstacles.overlap(self.index, object))
        {
            decision = ChangeDecision::Update { patch: Vec::new() };
        }
        if let Some((recorded, seen)) = case.resource().handling.recorded.as_ref().zip(case.observed()) {
            decision = removing(decision, seen, &recorded.removed);
        }
        self.checks().warn_taken_as_given(case, &existing, &properties, &decision);
        let recorded = dropped::record(case, &existing, &properties, &defaults, &decision);
        if recorded.is_some() && decision == ChangeDecision::NoOp {
            decision = ChangeDecision::Record;
        }
        let decision = self.with_repair(case, decision);
        let amendments = if case.adopts { Vec::new() } else { self.draft.amendments(case, row, object) };
        if decision == ChangeDecision::NoOp && amendments.is_empty() && !case.adopts {
            // A rename waits for the resource's dependencies, as this step would. A move does not.
            if case.is_renamed() && !case.node.row.is_some_and(|at| self.index.moved.contains(&at)) {
                return;
            }
            let step = self.draft.step(case, Action::NoOp);
            self.draft.push_with_outcome(case, step, NativeIdEffect::Stays, true);
            return;
        }
        // An ignored value may be from a reference that is no longer declared, and only a record with inputs drops that.
        if decision == ChangeDecision::NoOp
            && !case.adopts
            && (declared.is_none() || self.draft.keeps_references(case, row))
        {
            return self.amend(case, amendments, &[]);
        }
        let mut inputs = self.bind(case, Some(&object.sent), case.secret_source());
        if let Some(plain) = plain {
            inputs = merged_inputs(&patched, &plain, inputs);
        }
        for (name, default) in defaults {
            inputs = with_value(&inputs, &Path::of([&name]), Some(Inputs::Plain(default)));
        }
        let change = PendingChange { row, object, properties, declared, inputs, recorded };
        if !case.resource().handling.fixed.is_empty() {
            return self.replace_for_fixed_paths(case, change, decision);
        }
        match decision {
            // An adopted object that matches its declaration still needs that declaration recorded as sent.
            ChangeDecision::NoOp | ChangeDecision::Record => self.record(case, change, amendments),
            ChangeDecision::Update { patch }
            | ChangeDecision::Replace { patch, .. }
            | ChangeDecision::Undetermined { patch, .. }
                if case.adopts && patch.iter().any(|change| change.immutable) =>
            {
                self.reject_replacing(case, &patch);
            }
            ChangeDecision::Update { patch } => self.update(case, change, patch),
            ChangeDecision::Replace { patch, .. } => {
                self.replace(case, change, patch, Condition::Always, None);
            }
            ChangeDecision::Undetermined { patch, waits_for, may_replace } => {
                if !amendments.is_empty() && !case.adopts {
                    // Until the object is updated it keeps its old references, so those rows must not be
                    // deleted before it.
                    self.amend(case, amendments, &row.references);
                }
                self.change_conditionally(case, change, patch, &waits_for, may_replace);
            }
        }
    }

    /// Adds a step that records changes other than properties. `besides` lists the rows that the object still
    /// refers to.
    fn amend(&mut self, case: &DeclaredResource<'_, 'a>, amendments: Vec<String>, besides: &[RowId]) {
        let mut step = self.draft.step(case, Action::Record);
        step.unchanged = self.provider_round.unchanged_outputs(case);
        for row in besides.iter().cloned().map(RowRef::Existing) {
            if !step.references.contains(&row) {
                step.references.push(row);
            }
        }
        step.cause = Cause(setting_links(amendments, step.place.as_ref()));
        self.draft.push_with_outcome(case, step, NativeIdEffect::Stays, true);
    }

    /// Adds a step that stores the observed state (`before`) of an object that already matches its
    /// declaration.
    fn record(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        amendments: Vec<String>,
    ) {
        let mut step = self.draft.step(case, Action::Record);
        step.unchanged = self.provider_round.unchanged_outputs(case);
        let text = format!("`{}` is already as declared", case.resource().label);
        step.cause = Cause::new(text, step.place.clone());
        step.cause.0.extend(setting_links(amendments, step.place.as_ref()));
        step.guard = case.unchanged(change.row, change.object);
        change.fill(case, &mut step);
        self.draft.push_with_outcome(case, step, NativeIdEffect::Stays, true);
    }
}

/// Merges the inputs into the existing values, as [`merged_into_existing`] does for the compared properties.
fn merged_inputs(existing: &ExistingObject<'_>, declared: &DeclaredProperties<'_>, inputs: Inputs) -> Inputs {
    let Some(members) = inputs.members() else { return inputs };
    let merged = members.into_iter().map(|(name, value)| {
        let desired = declared.0.iter().find(|(declared, _)| **declared == *name);
        let merged = desired.zip(merge_base(existing, &name)).map(|((_, member), base)| {
            merge(&base, &member.to_planned(), &value, CompareRules::from_schema(existing.schema, &name))
        });
        (name, merged.unwrap_or(value))
    });
    Tree::object(merged.collect())
}
