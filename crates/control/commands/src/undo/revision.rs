//! Completes the template of a revision, so that rolling back to it resets the properties that were declared later.
//!
//! The platform's types and custom types keep an omitted property. So each property that a later deploy has declared, and
//! that the revision omits, is declared with the value that it had then: one from a still earlier revision, or its
//! default. Secrets that cannot be read and ignored paths are safeguards, and stay. So is a limit on an object's rights,
//! but a return is refused for that, since the limit may be the very thing that its user wants to take back.

use super::added::is_restriction;
use crate::records::formations::declared_properties::DeclaredProperties;
use crate::records::formations::{FormationDoc, FormationRecord, FormationStatus, PendingDeploy};
use formwork_core_model::{Action, Diagnostic, ErrorCode, Guard, Json, Label, Path, Row, RowId, Step};
use formwork_deploy::shared::omitted::{cleared_value, has_value, ignores_part_of, rules_if_keeping};
use formwork_engine::Ending;
use formwork_services::types::catalog::TypeCatalog;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The facts about a revision's deploy that decide which values its omitted properties had.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Lineage {
    /// The revision that it returned to.
    returned_to: Option<u64>,
    /// The resources that got a new object, and so lost the properties that they omit.
    renewed: BTreeSet<Label>,
    /// The declarations of the deploys that had failed since the revision before it.
    failed: DeclaredProperties,
}

impl Lineage {
    /// The lineage of a deploy that is ending. `doc` is from before its end.
    pub fn new(doc: &FormationDoc, pending: &PendingDeploy, ending: &Ending<'_>) -> Self {
        let renews = |step: &&Step| match (&step.action, &step.guard) {
            (Action::Replace, Guard::Unchanged { native_id, .. }) => (ending.rows)(&step.row)
                .and_then(|row| row.current.as_ref())
                .is_some_and(|object| object.native_id != *native_id),
            (Action::Create | Action::Replace, _) => step.row.existing().is_some(),
            _ => false,
        };
        Self {
            returned_to: pending.origin.as_ref().and_then(|origin| origin.revision),
            renewed: ending.plan.steps.iter().filter(renews).map(|step| step.label.clone()).collect(),
            failed: doc.declared_properties.clone(),
        }
    }
}

/// A formation's kept revisions, with its present rows.
pub(crate) struct Revisions<'a> {
    record: &'a FormationRecord,
    /// The template and the lineage of each, by number.
    all: BTreeMap<u64, (Json, Lineage)>,
    by_label: BTreeMap<&'a str, &'a Row>,
    by_id: BTreeMap<&'a RowId, &'a Row>,
}

/// The template of a revision, with the properties that were declared later.
pub(crate) struct Completed {
    pub(crate) template: Json,
    /// The errors for those that cannot get their former values.
    pub(crate) stuck: Vec<Diagnostic>,
    /// The errors for those that have the declarations of earlier revisions, in case the template is not valid with them.
    pub(crate) unfitting: Vec<Diagnostic>,
}

impl<'a> Revisions<'a> {
    pub(crate) fn new(
        record: &'a FormationRecord,
        all: BTreeMap<u64, (Json, Lineage)>,
        rows: &'a [Row],
    ) -> Self {
        let live = || rows.iter().filter(|row| row.current.is_some());
        let by_label = live().map(|row| (row.label.as_str(), row)).collect();
        Self { record, all, by_label, by_id: live().map(|row| (&row.id, row)).collect() }
    }

    /// Declares each later property in the `template` of a revision, with its former or default value. Write-only and ignored ones
    /// are left out.
    pub(crate) fn complete(&self, number: u64, template: &Json, catalog: &TypeCatalog) -> Completed {
        let declared = self.declared_after(number);
        let earlier = self.ancestors(number);
        let mut completed =
            Completed { template: template.clone(), stuck: Vec::new(), unfitting: Vec::new() };
        for (id, (label, declaration)) in self.resources(template) {
            let row = self.by_id[id];
            let Some(rules) = rules_if_keeping(row, catalog) else { continue };
            let Some(own) = declaration["properties"].as_object() else { continue };
            for name in declared.get(id).into_iter().flatten().filter(|name| !own.contains_key(*name)) {
                let Some(schema) = rules.schema().property(name) else { continue };
                if schema.hint.write_only || ignores_part_of(row.declared_metadata().lifecycle(), name) {
                    continue;
                }
                let value = if let Some(value) = inherited(&earlier, id, name) {
                    let reason =
                        "its value came from an earlier revision, whose declaration does not fit this one";
                    completed.unfitting.push(refusal(label, name, reason));
                    Ok(value.clone())
                } else if !row.current.as_ref().is_some_and(|object| has_value(object, name, schema)) {
                    continue;
                } else if is_restriction(row, name) {
                    Err("it is a safeguard, which only a template can lift")
                } else {
                    cleared_value(schema).ok_or("it has no default, and cannot be `null`")
                };
                match value {
                    Ok(value) => completed.template["resources"][label]["properties"][name] = value,
                    Err(reason) => completed.stuck.push(refusal(label, name, reason)),
                }
            }
        }
        completed
    }

    /// The resources of a template that have a row of their type.
    fn resources<'t>(&self, template: &'t Json) -> Resources<'a, 't> {
        let mut found = Resources::new();
        for (label, declaration) in template["resources"].as_object().into_iter().flatten() {
            let row = self.row(label).or_else(|| self.row(declaration["alias"].as_str()?));
            if let Some(row) = row.filter(|row| declaration["type"] == row.type_name.as_str()) {
                found.insert(&row.id, (label.as_str(), declaration));
            }
        }
        found
    }

    /// The row that has a logical id, or had it before a rename.
    fn row(&self, label: &str) -> Option<&'a Row> {
        let former = || self.by_id.get(self.record.doc.former_ids.row_of(label)?);
        self.by_label.get(label).or_else(former).copied()
    }

    /// The properties of each row that the deploys after a revision have declared, failed ones included.
    fn declared_after(&self, number: u64) -> BTreeMap<RowId, BTreeSet<String>> {
        let record = self.record;
        let mut declared: BTreeMap<RowId, BTreeSet<String>> = BTreeMap::new();
        record.doc.declared_properties.add_names_to(&mut declared);
        // An earlier release kept no record of a failed deploy, but the rows have what it sent.
        if record.doc.status == FormationStatus::Failed && record.doc.failed.is_none() {
            for row in self.by_id.values() {
                let sent = row.current.as_ref().and_then(|object| object.sent.members()).unwrap_or_default();
                declared
                    .entry(row.id.clone())
                    .or_default()
                    .extend(sent.iter().map(|(name, _)| name.to_string()));
            }
        }
        let mut has_return =
            record.doc.failed.as_ref().is_some_and(|failed| failed.origin.revision.is_some());
        for (other, (template, lineage)) in self.all.iter().rev() {
            // A later return may have set or reset the properties of any revision.
            if *other <= number && !has_return {
                break;
            }
            has_return |= lineage.returned_to.is_some();
            lineage.failed.add_names_to(&mut declared);
            for (row, (_, declaration)) in self.resources(template) {
                let names = declaration["properties"].as_object().into_iter().flat_map(serde_json::Map::keys);
                declared.entry(row.clone()).or_default().extend(names.cloned());
            }
        }
        declared
    }

    /// A revision and those whose values it may have kept, newest first.
    fn ancestors(&self, mut number: u64) -> Vec<(Resources<'a, '_>, &Lineage)> {
        let mut ancestors = Vec::new();
        while let Some((template, lineage)) = self.all.get(&number) {
            ancestors.push((self.resources(template), lineage));
            // A return has the values of the revision that it returned to, so continue there.
            number = lineage.returned_to.filter(|earlier| *earlier < number).unwrap_or(number - 1);
        }
        ancestors
    }
}

/// The logical ids and the declarations in a template, by row.
type Resources<'r, 't> = BTreeMap<&'r RowId, (&'t str, &'t Json)>;

/// The last declaration of a property, as long as its resource had the same object. A `null` is the same as none.
fn inherited<'t>(ancestors: &[(Resources<'_, 't>, &Lineage)], row: &RowId, name: &str) -> Option<&'t Json> {
    for (resources, lineage) in ancestors {
        let (label, declaration) = *resources.get(row)?;
        let value = declaration["properties"].get(name);
        if value.is_some() || lineage.renewed.contains(&Label::from(label)) {
            return value.filter(|value| !value.is_null());
        }
    }
    None
}

fn refusal(label: &str, name: &str, reason: &str) -> Diagnostic {
    let message = format!("Cannot reset `{label}.{name}`, which a later deploy has declared: {reason}");
    let path = Path::of(["resources", label, "properties", name]);
    Diagnostic::error(ErrorCode::CannotRollBack, path, message)
        .hint(format!("deploy the revision's template as a file, and declare `{name}` in it with the value that it should have"))
}
