//! Patch mode. A patch declares only what it changes, but a provider is sent the whole object. Omitted properties are
//! therefore filled in from the live state, so that nothing is removed.

use super::adoption::by_name;
use super::patch_references::{Referents, is_required, lost_references, restore_repeated};
use super::phases::ApplyPlanner;
use crate::planning::FormaPlanInput;
use crate::records::from_rows::{Rows, expression, lifecycle_of, properties_of};
use formwork_core_model::{
    Catalog as _, Diagnostic, ErrorCode, Expr, FieldHint, Json, Metadata, NestedHints, Observation,
    Ownership, Path, RefTarget, ResourceDesired, Row, Schema, Segment, Stored, UpdateMethod,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::observe::drift::{without_ignored_changes, without_shared_values};
use formwork_forma_model::{Annotations, ClassDefaults};
use formwork_planner::{IgnoredChanges, Import, ImportKey, appeared, matched_rows, without_defaults};
use formwork_services::error::ControlError;
use indexmap::IndexMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl ApplyPlanner {
    /// Makes the deferred reads of the resources that omit a property, since they are completed before they are planned.
    pub(crate) async fn read_partly_declared(
        &self,
        caller: &AuthorisedCaller,
        defaults: &ClassDefaults,
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        if !input.provider_plan_cache.may_read_more() {
            return Ok(());
        }
        let mut wanted = BTreeSet::new();
        for (resource, at) in input.desired.resources().zip(matched_rows(&input.request(&self.planner))) {
            let Some(row) = at.map(|at| &input.rows[at]) else { continue };
            let sent = row.current.as_ref().and_then(|object| object.sent.members()).unwrap_or_default();
            if defaults.contains_key(&resource.path)
                || sent.into_iter().any(|(name, _)| resource.properties.child(&Segment::Key(name)).is_none())
            {
                wanted.insert(row.id.clone());
            }
        }
        Box::pin(self.planner.read_deferred(caller, input, &wanted)).await
    }

    /// Fills in the omitted properties of patched resources that have an object or, once imports have been read, of
    /// those that adopt one. The added values may refer to stacks that are not loaded yet. Returns a warning for each
    /// drifted property that is kept.
    pub(crate) async fn complete_patch(
        &self,
        defaults: &ClassDefaults,
        input: &mut FormaPlanInput,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let FormaPlanInput { desired, rows, observed, imports, relocations, sources, .. } = input;
        let mut known = Rows::new();
        let mut warnings = Vec::new();
        // The row of each resource, also under the label and stack that it moves to.
        // Once imports have been read, only the resources that adopt an object are completed.
        let own = if imports.is_empty() {
            by_name(&desired.project, rows, &relocations.moves)
        } else {
            BTreeMap::new()
        };
        let patched: BTreeSet<_> = desired.resources().map(|resource| resource.label.clone()).collect();
        for stack in desired.stacks.iter_mut().filter(|stack| stack.ownership == Ownership::Additive) {
            for resource in &mut stack.resources {
                let type_name = resource.type_name.clone();
                let row = match ImportKey::from_resource(resource).and_then(|key| imports.get(&key)) {
                    Some(Import::Free(row)) => Some(&**row),
                    _ => (std::iter::once(&resource.label).chain(&resource.alias)).find_map(|label| {
                        own.get(&(stack.id.clone(), type_name.clone(), label.clone())).map(|(row, _)| *row)
                    }),
                };
                let Some(row) = row else { continue };
                // The row of an import is not stored yet.
                if imports.is_empty() {
                    sources.add([row]);
                }
                let before =
                    expression(&properties_of(&self.services, &desired.project, row, &mut known).await?);
                // A patch adds to the options, as it does to every list.
                let mut lifecycle = lifecycle_of(&self.services, &desired.project, row, &mut known).await?;
                let own = resource.metadata.lifecycle().clone();
                lifecycle.depends_on.extend(own.depends_on);
                lifecycle.ignore_changes.extend(own.ignore_changes);
                let ignored = IgnoredChanges::from_metadata(&Metadata::new(None, lifecycle.clone()));
                // Changes that are ignored are not drift, and so are not taken over.
                let seen = observed
                    .get(&row.id)
                    .map(|seen| without_ignored_changes(&self.services, ignored.as_ref(), row, seen));
                let unshared =
                    seen.as_ref().map(|seen| without_shared_values(&self.services, row, seen, rows));
                if let Some(paths) = defaults.get(&resource.path) {
                    self.drop_defaults(resource, paths, row, seen.as_deref());
                }
                for name in
                    self.fill_in(resource, unshared.as_deref().unwrap_or(row), &before, seen.as_deref())
                {
                    warnings.push(
                        kept_drift_warning(resource, &name).at(desired.source_map.place(&resource.path)),
                    );
                }
                let referents = Referents::new(row, &known, &patched);
                lifecycle.depends_on.extend(self.keep_references(resource, row, &before, &referents));
                resource.set_lifecycle(lifecycle, None);
            }
        }
        Ok(warnings)
    }

    /// Restores the references of the required properties that a patch only repeats. Returns the other resources whose
    /// values stay in the object, and on which it therefore still depends.
    fn keep_references(
        &self,
        patch: &mut ResourceDesired,
        row: &Row,
        before: &Expr,
        referents: &Referents<'_>,
    ) -> Vec<RefTarget> {
        let (Some(rules), Some(object)) = (self.services.catalog.get(&patch.type_name), &row.current) else {
            return Vec::new();
        };
        restore_repeated(&mut patch.properties, before, |name, reference| {
            referents.settled_value(reference).filter(|_| is_required(rules.schema(), name))
        });
        let lost = lost_references(&patch.properties, before, &object.sent);
        lost.into_iter().filter(|reference| referents.has(reference)).map(|reference| reference.to).collect()
    }

    /// Removes the values that the patch has only from its classes, so that they count as omitted.
    fn drop_defaults(
        &self,
        patch: &mut ResourceDesired,
        paths: &[Path],
        row: &Row,
        seen: Option<&Observation>,
    ) {
        let (Some(rules), Some(object)) = (self.services.catalog.get(&patch.type_name), &row.current) else {
            return;
        };
        let live = seen.and_then(Observation::properties);
        patch.properties = without_defaults(rules.schema(), &patch.properties, paths, &object.sent, live);
    }

    /// Adds the properties that a patch omits: the value declared `before`, or the live value if it has drifted.
    /// Returns the names of the drifted ones.
    fn fill_in(
        &self,
        patch: &mut ResourceDesired,
        row: &Row,
        before: &Expr,
        seen: Option<&Observation>,
    ) -> Vec<Arc<str>> {
        let mut drifted = Vec::new();
        let (Some(rules), Some(named)) =
            (self.services.catalog.get(&patch.type_name), patch.properties.members())
        else {
            return drifted;
        };
        Annotations::of_row(row).patch(patch);
        let mut members: IndexMap<_, _> = named.into_iter().collect();
        let declarable = seen.and_then(Observation::properties).map(|properties| match &row.current {
            Some(object) if rules.abilities().plans => {
                formwork_planner::observed_as_declared(object, properties)
            }
            _ => properties.clone(),
        });
        // Nested write-only members cannot be read back, so they come from the previous declaration.
        let follows_hints = !rules.abilities().plans && rules.tier(&|_| None).is_none();
        for (name, property) in &rules.schema().properties {
            let key = Segment::Key(name.clone());
            if let (Some(within), Some(own)) = (property.within.as_deref(), members.get_mut(name))
                && follows_hints
                && let Some(before) = before.child(&key)
            {
                keep_write_only(own, &before, &property.hint, within, false);
            }
            if members.contains_key(name) {
                continue;
            }
            let Some(declared) = before.child(&key) else { continue };
            // References are preserved. A secret is never taken from a read, which hides it.
            let is_literal = declared.as_plain().is_some() && !property.hint.write_only;
            let live =
                if is_literal { changed(rules.schema(), row, declarable.as_ref(), &key) } else { None };
            match live {
                None => drop(members.insert(name.clone(), declared)),
                Some(now) => {
                    if !now.is_null() {
                        members.insert(name.clone(), Expr::Plain(now));
                    }
                    drifted.push(name.clone());
                }
            }
        }
        // Keep the values that have appeared outside Formwork in properties that were unset.
        if let (Some(object), Some(Observation::Present { properties, .. })) = (&row.current, seen) {
            for name in appeared(rules.schema(), object, properties) {
                let live = properties.child(&Segment::Key(name.clone())).and_then(Stored::into_plain);
                if let Some(live) = live
                    && !members.contains_key(name)
                {
                    members.insert(name.clone(), Expr::Plain(live));
                    drifted.push(name.clone());
                }
            }
        }
        patch.properties = Expr::object(members);
        drifted
    }
}

/// Adds the write-only members that an object had `before`, and that a patch omits. The planner adds the other members from a
/// read.
fn keep_write_only(own: &mut Expr, before: &Expr, hint: &FieldHint, within: &NestedHints, is_inside: bool) {
    let is_unread = is_inside || hint.write_only;
    let has_unread = is_unread || within.has(&|hint| hint.write_only);
    if !has_unread || hint.opaque || hint.update_method == UpdateMethod::Atomic {
        return;
    }
    let (Some(members), Some(earlier)) = (own.members(), before.members()) else { return };
    let mut members: IndexMap<_, _> = members.into_iter().collect();
    for (name, value) in earlier {
        let key = within.key(&name);
        if let Some(member) = members.get_mut(&name) {
            keep_write_only(member, &value, &key.hint, &key.within, is_unread);
        } else if is_unread || key.hint.write_only {
            members.insert(name, value);
        } else {
            let mut part = Expr::empty_object();
            keep_write_only(&mut part, &value, &key.hint, &key.within, false);
            if part.members().is_some_and(|members| !members.is_empty()) {
                members.insert(name, part);
            }
        }
    }
    *own = Expr::object(members);
}

/// The live value of a property, if it differs from the provider's last response; null if it was removed.
fn changed(schema: &Schema, row: &Row, live: Option<&Stored>, key: &Segment) -> Option<Json> {
    let object = row.current.as_ref()?;
    let own = |properties: &Stored| {
        formwork_planner::without_foreign(schema, properties, &[&object.sent]).child(key)
    };
    let now = own(live?);
    if now == own(&object.echo) {
        return None;
    }
    now.map_or(Some(Json::Null), Stored::into_plain)
}

fn kept_drift_warning(resource: &ResourceDesired, name: &str) -> Diagnostic {
    let message = format!(
        "`{}.{name}` was changed out of band; this patch keeps the change, which stays drift until the source has it",
        resource.label
    );
    Diagnostic::warning(ErrorCode::DriftedDiagnostic, resource.path.clone(), message)
        .hint("to revert it, set it in the patch")
}
