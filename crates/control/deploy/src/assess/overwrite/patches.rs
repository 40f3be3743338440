//! Finds the patches that a stack's source lacks, and those of them that its plan would undo.

use super::{Overwrite, final_patch};
use crate::observe::drift::patches::add_patches;
use crate::observe::drift::{DriftFound, ResourceDrift, describe_drift};
use crate::prepare::PreparedPlan;
use formwork_core_model::{
    Action, Amend, Amendment, DeletionPolicy, DriftedProperty, Object, Path, Plan, Row, RowId, Step,
    Unabsorbed,
};
use formwork_planner::{IgnoredChanges, PatchMark, PatchedProperty};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::BTreeMap;

/// The patches of one resource that the source lacks.
pub struct MissingPatch<'a> {
    pub row: &'a Row,
    pub step: &'a Step,
    pub mark: PatchMark,
    /// The edits that would add them to the resource's declaration.
    pub edits: Vec<DriftedProperty>,
    /// The properties that the step would change back.
    undone: Vec<PatchedProperty>,
}

/// The patches that the source of a reconcile's plan lacks, by row.
pub fn missing_patches<'a>(plan: &'a Plan, rows: &'a [Row]) -> BTreeMap<&'a RowId, MissingPatch<'a>> {
    let marked: BTreeMap<&RowId, (&Row, PatchMark)> = rows
        .iter()
        .filter_map(|row| Some((&row.id, (row, PatchMark::from_metadata(row.declared_metadata())?))))
        .collect();
    let mut found: BTreeMap<&RowId, MissingPatch<'a>> = BTreeMap::new();
    for step in &plan.steps {
        let Some((row, mark)) = step.row.existing().and_then(|id| marked.get(id)).cloned() else { continue };
        let mut missing = MissingPatch { row, step, mark, edits: Vec::new(), undone: Vec::new() };
        match &row.current {
            Some(object) if missing.is_deleted() => missing.undone = missing.mark.properties(&object.sent),
            Some(object) if PatchMark::from_metadata(&step.metadata).is_none() => {
                missing.compare(plan, object);
            }
            None if row.intent.is_none() => continue,
            _ => {}
        }
        // A later step of the row is only a fallback.
        let is_first = !found.get(&row.id).is_some_and(MissingPatch::is_undone);
        if is_first && (missing.is_undone() || !missing.edits.is_empty()) {
            found.insert(&row.id, missing);
        }
    }
    found
}

/// Like [`missing_patches`], for any command. Only a reconcile has some: a rollback or a destroy is meant to undo patches.
pub(crate) fn missing_in(prepared: &PreparedPlan) -> BTreeMap<&RowId, MissingPatch<'_>> {
    if prepared.overwrite_consent.as_ref().is_some_and(|consent| consent.is_reconcile) {
        missing_patches(&prepared.plan, &prepared.rows)
    } else {
        BTreeMap::new()
    }
}

/// The patches that a reconcile's plan keeps in the source's stead. Their steps still have marks.
pub(crate) fn kept_in(prepared: &PreparedPlan) -> Vec<MissingPatch<'_>> {
    if !prepared.overwrite_consent.as_ref().is_some_and(|consent| consent.is_reconcile) {
        return Vec::new();
    }
    prepared.plan.steps.iter().filter_map(|step| kept_by(step, &prepared.rows)).collect()
}

fn kept_by<'a>(step: &'a Step, rows: &'a [Row]) -> Option<MissingPatch<'a>> {
    let mark = PatchMark::from_metadata(&step.metadata)?;
    let row = step.row_in(rows)?;
    let sent = &row.current.as_ref()?.sent;
    let edit = |property: PatchedProperty| {
        let path = Path::of([&property.name]);
        let op = Amend::Add(sent.at(&path)?.into_plain()?);
        Some(DriftedProperty {
            name: property.name,
            conflict: false,
            amendments: vec![Amendment { path, op }],
        })
    };
    let edits = mark.properties(sent).into_iter().filter_map(edit).collect();
    Some(MissingPatch { row, step, mark, edits, undone: Vec::new() })
}

impl MissingPatch<'_> {
    /// Whether the plan deletes the object.
    pub fn is_deleted(&self) -> bool {
        matches!(self.step.action, Action::Delete { replacing: false })
    }

    /// Whether the plan would undo any of it.
    pub fn is_undone(&self) -> bool {
        !self.undone.is_empty() || self.is_deleted() && self.mark.is_created
    }

    /// Adds the patched properties that the step's declaration lacks.
    fn compare(&mut self, plan: &Plan, object: &Object) {
        let Some(declared) = &self.step.after else { return };
        let ignored = IgnoredChanges::from_metadata(&self.step.metadata);
        let managed = ignored.map(|ignored| ignored.removed_from(&object.sent));
        for (property, mut edit) in self.mark.missing_from(declared, &object.sent) {
            if let Some(managed) = &managed {
                edit.amendments.retain(|Amendment { path, .. }| {
                    managed.at(path).is_some() || object.sent.at(path).is_none()
                });
            }
            let is_undone =
                edit.amendments.iter().any(|amendment| may_change(plan, self.step, &amendment.path));
            // Any other value that stays is one that the source only spells differently.
            let is_omitted = !self.mark.is_created && declared.at(&Path::of([&edit.name])).is_none();
            if is_undone {
                self.undone.push(property);
            }
            if is_undone || is_omitted && !edit.amendments.is_empty() {
                self.edits.push(edit);
            }
        }
    }

    /// Adds the edits to the other drift that the resource's declaration lacks.
    pub(crate) fn add_edits(&self, drift: &mut Option<Unabsorbed>, rows: &[Row]) {
        let edits = if self.is_deleted() && self.mark.is_created {
            vec![self.declaration(rows)]
        } else {
            self.edits.clone()
        };
        for edit in edits {
            let Unabsorbed::Changed(all) = drift.get_or_insert_with(|| Unabsorbed::Changed(Vec::new()))
            else {
                return;
            };
            match all.iter_mut().find(|other| other.name == edit.name) {
                // The live value is newer than the patch, which is no edit of the declaration.
                Some(other) => other.conflict = edit.conflict,
                None => all.push(edit),
            }
        }
    }

    /// The edit that adds the whole resource. It has no name, and no amendment unless literals can declare the resource.
    fn declaration(&self, rows: &[Row]) -> DriftedProperty {
        let is_target = |id: &RowId| rows.iter().any(|row| row.id == *id && row.is_target());
        let mut options = self.row.declared_metadata().clone();
        PatchMark::default().write_to(&mut options);
        let mut amendments = Vec::new();
        if let Some(object) = &self.row.current
            && let Some(properties) = object.sent.as_plain()
            && object.deletion_policy == DeletionPolicy::Delete
            && options.is_empty()
            && self.row.references.iter().all(is_target)
        {
            let resource = serde_json::json!({ "target": object.target.name, "properties": properties });
            amendments.push(Amendment { path: Path::root(), op: Amend::Add(resource) });
        }
        DriftedProperty { name: "".into(), conflict: false, amendments }
    }
}

/// Whether a step may change the live value at a path.
fn may_change(plan: &Plan, step: &Step, path: &Path) -> bool {
    // The elements of a list may have other indices in the step's changes.
    let keys: Path =
        path.segments().iter().take_while(|segment| segment.position().is_none()).cloned().collect();
    match (&step.action, final_patch(step)) {
        (Action::Update, Some(changes)) if !changes.is_empty() && !plan.is_group(&step.type_name) => {
            changes.iter().any(|change| change.path.contains(&keys) || keys.contains(&change.path))
        }
        (action, _) => matches!(action, Action::Create | Action::Update | Action::Replace),
    }
}

/// An empty report for the object that an interrupted create may have left.
fn interrupted_create(row: &Row) -> Option<ResourceDrift> {
    let intent = row.intent.as_ref()?;
    Some(ResourceDrift {
        row: row.id.clone(),
        logical_id: row.label.to_string(),
        resource_type: intent.type_name.clone(),
        physical_resource_id: intent.native_id.clone().unwrap_or_else(|| "".into()),
        found: DriftFound::Changed(Vec::new()),
        changed_after: None,
        first_seen: None,
        place: None,
        patch: None,
    })
}

/// Adds the patches that a plan would undo. The state shows them, so they are found without a read.
pub(super) async fn add_undone_patches(
    services: &Services,
    prepared: &PreparedPlan,
    found: &mut Vec<Overwrite>,
) -> Result<(), ControlError> {
    let mut all = missing_in(prepared);
    all.retain(|_, missing| missing.is_undone());
    let all: Vec<MissingPatch<'_>> = all.into_values().collect();
    for MissingPatch { row, step, mark, edits, undone } in all {
        if found.iter().all(|overwrite| overwrite.drift.row != row.id)
            && let Some(drift) = describe_drift(services, row, DriftFound::Changed(Vec::new()))
                .or_else(|| interrupted_create(row))
        {
            found.push(Overwrite::new(step, drift, edits.iter().any(|edit| edit.conflict)));
        }
        let Some(at) = found.iter().position(|overwrite| overwrite.drift.row == row.id) else { continue };
        let drift = &mut found[at].drift;
        add_patches(&*services.reader, row, &mark, undone, drift).await?;
        prepared.stack_secrets.conceal_drift(drift);
    }
    Ok(())
}
