//! Completes the template of a revision, so that rolling back to it resets the properties that were declared later.
//!
//! The platform's types and custom types keep an omitted property. So each property that a later deploy has declared, and
//! that the revision omits, is declared with the value that it had then: one from a still earlier revision, or its
//! default. Secrets that cannot be read and ignored paths are safeguards, and stay. So is a limit on an object's rights,
//! but a return is refused for that, since the limit may be the very thing that its user wants to take back.
//!
//! A return deploys a revision again.

use super::Formations;
use super::history::{kept, open_revision, template_of_revision};
use super::kept_properties::rules_if_keeping;
use super::prepare::CheckedTemplate;
use crate::records::formations::declared_properties::DeclaredProperties;
use crate::records::formations::{FormationDoc, FormationRecord, FormationStatus, PendingDeploy};
use formwork_core_model::{
    Action, Diagnostic, ErrorCode, Guard, Json, Label, Path, PropertySchema, Row, RowId, Step,
};
use formwork_deploy::shared::omitted::{cleared_value, has_value, ignores_part_of};
use formwork_engine::Ending;
use formwork_platform::Platform;
use formwork_services::error::ControlError;
use formwork_services::request::input::TemplateInput;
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

/// The present rows of the resources that templates declare.
struct RowFinder<'a> {
    record: &'a FormationRecord,
    by_label: BTreeMap<&'a str, &'a Row>,
    by_id: BTreeMap<&'a RowId, &'a Row>,
}

impl<'a> RowFinder<'a> {
    fn new(record: &'a FormationRecord, rows: &'a [Row]) -> Self {
        let live = || rows.iter().filter(|row| row.current.is_some());
        let by_label = live().map(|row| (row.label.as_str(), row)).collect();
        Self { record, by_label, by_id: live().map(|row| (&row.id, row)).collect() }
    }

    /// The resources of a template that have a row of their type, each with its logical id and its declaration.
    fn resources<'t>(&self, template: &'t Json) -> Vec<(&'a Row, &'t String, &'t Json)> {
        let mut found = Vec::new();
        for (label, declaration) in template["resources"].as_object().into_iter().flatten() {
            let row = self.row(label).or_else(|| self.row(declaration["alias"].as_str()?));
            if let Some(row) = row.filter(|row| declaration["type"] == row.type_name.as_str()) {
                found.push((row, label, declaration));
            }
        }
        found
    }

    /// The row that has a logical id, or had it before a rename.
    fn row(&self, label: &str) -> Option<&'a Row> {
        let former = || self.by_id.get(self.record.doc.former_ids.row_of(label)?);
        self.by_label.get(label).or_else(former).copied()
    }
}

/// A property that a revision omits, and that a later deploy has declared.
struct LaterProperty<'a> {
    row: &'a Row,
    /// The resource's logical id in the revision.
    label: String,
    name: String,
    schema: PropertySchema,
    /// The declaration that its value came from at that revision, if any.
    inherited: Option<Json>,
}

impl Formations {
    /// The checked template for a return to a revision.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`; `VALIDATION_FAILED` with each property that cannot get its former value.
    pub(super) async fn prepare_return(
        &self,
        record: &FormationRecord,
        number: u64,
    ) -> Result<CheckedTemplate, ControlError> {
        let verbatim = template_of_revision(&self.services, record, number).await?;
        let checked = self.templates.prepare(&TemplateInput::Json(verbatim.clone())).await?;
        let rows = self.services.reader.rows(&record.id).await?;
        let finder = RowFinder::new(record, &rows);
        let declared = self.declared_after(&finder, number).await?;
        let mut later = self.later_properties(&finder, &verbatim, &declared);
        self.find_inherited(&finder, number, &mut later).await?;

        // Declare each later property with its former or default value. `stuck` has those for which that
        // fails.
        let mut completed = verbatim.clone();
        let mut stuck = Vec::new();
        for property in &later {
            let LaterProperty { row, label, name, schema, inherited } = property;
            let is_set = row.current.as_ref().is_some_and(|object| has_value(object, name, schema));
            if inherited.is_none() && !is_set {
                continue;
            }
            if inherited.is_none() && is_restricted_by(row, name) {
                stuck.push(refusal(property, "it is a safeguard, which only a template can lift"));
                continue;
            }
            match inherited.clone().or_else(|| cleared_value(schema)) {
                Some(value) => completed["resources"][label]["properties"][name] = value,
                None => stuck.push(refusal(property, "it has no default, and cannot be `null`")),
            }
        }
        if stuck.is_empty() && completed == verbatim {
            return Ok(checked);
        }
        if stuck.is_empty() {
            // An inherited declaration may not be valid in this revision, so check the result again.
            let error = match self.templates.prepare(&TemplateInput::Json(completed)).await {
                Ok(checked) => return Ok(CheckedTemplate { verbatim: Some(verbatim), ..checked }),
                Err(error) => error,
            };
            let reason = "its value came from an earlier revision, whose declaration does not fit this one";
            let inheriting = later.iter().filter(|property| property.inherited.is_some());
            stuck.extend(inheriting.map(|property| refusal(property, reason)));
            stuck.extend(error.diagnostics);
        }
        let message = format!("Cannot return to revision {number}. Nothing was changed.");
        Err(ControlError::validation(message).with_diagnostics(stuck))
    }

    /// The properties of each row that the deploys after a revision have declared, failed ones included.
    async fn declared_after(
        &self,
        finder: &RowFinder<'_>,
        number: u64,
    ) -> Result<BTreeMap<RowId, BTreeSet<String>>, ControlError> {
        let record = finder.record;
        let mut declared: BTreeMap<RowId, BTreeSet<String>> = BTreeMap::new();
        record.doc.declared_properties.add_names_to(&mut declared);
        // An earlier release kept no record of a failed deploy, but the rows have what it sent.
        if record.doc.status == FormationStatus::Failed && record.doc.failed.is_none() {
            for row in finder.by_id.values() {
                let sent = row.current.as_ref().and_then(|object| object.sent.members()).unwrap_or_default();
                declared
                    .entry(row.id.clone())
                    .or_default()
                    .extend(sent.iter().map(|(name, _)| name.to_string()));
            }
        }
        let mut has_return =
            record.doc.failed.as_ref().is_some_and(|failed| failed.origin.revision.is_some());
        for other in kept(&record.doc).rev() {
            // A later return may have set or reset the properties of any revision.
            if other <= number && !has_return {
                break;
            }
            let (template, lineage) = open_revision(&self.services, record, other).await?;
            has_return |= lineage.returned_to.is_some();
            lineage.failed.add_names_to(&mut declared);
            for (row, _, declaration) in finder.resources(&template) {
                let names = declaration["properties"].as_object().into_iter().flat_map(serde_json::Map::keys);
                declared.entry(row.id.clone()).or_default().extend(names.cloned());
            }
        }
        Ok(declared)
    }

    /// The properties in `declared` that a revision's `template` omits and that their objects would keep. Write-only
    /// and ignored ones are left out.
    fn later_properties<'a>(
        &self,
        finder: &RowFinder<'a>,
        template: &Json,
        declared: &BTreeMap<RowId, BTreeSet<String>>,
    ) -> Vec<LaterProperty<'a>> {
        let mut later = Vec::new();
        for (row, label, declaration) in finder.resources(template) {
            let Some(rules) = rules_if_keeping(row, &self.services.catalog) else { continue };
            let Some(own) = declaration["properties"].as_object() else { continue };
            for name in declared.get(&row.id).into_iter().flatten().filter(|name| !own.contains_key(*name)) {
                let Some(schema) = rules.schema().property(name) else { continue };
                if !schema.hint.write_only && !ignores_part_of(row.declared_metadata().lifecycle(), name) {
                    let label = label.clone();
                    later.push(LaterProperty {
                        row,
                        label,
                        name: name.clone(),
                        schema: schema.clone(),
                        inherited: None,
                    });
                }
            }
        }
        later
    }

    /// Goes back from a revision to the last declaration of each property, as long as its resource had the same object.
    async fn find_inherited(
        &self,
        finder: &RowFinder<'_>,
        mut number: u64,
        later: &mut [LaterProperty<'_>],
    ) -> Result<(), ControlError> {
        let record = finder.record;
        let mut open: Vec<_> = later.iter_mut().collect();
        while !open.is_empty() && kept(&record.doc).contains(&number) {
            let (template, lineage) = open_revision(&self.services, record, number).await?;
            let resources: BTreeMap<_, _> = (finder.resources(&template).into_iter())
                .map(|(row, label, declaration)| (&row.id, (label, declaration)))
                .collect();
            open.retain_mut(|property| {
                let Some((label, declaration)) = resources.get(&property.row.id) else { return false };
                property.inherited = declaration["properties"].get(&property.name).cloned();
                property.inherited.is_none() && !lineage.renewed.contains(&Label::from(label.as_str()))
            });
            // A return has the values of the revision that it returned to, so continue there.
            number = lineage.returned_to.filter(|earlier| *earlier < number).unwrap_or(number - 1);
        }
        // An inherited `null` is the same as none, and needs no declaration if the property is clear.
        for property in later {
            property.inherited.take_if(|value| value.is_null());
        }
        Ok(())
    }
}

/// Whether a property limits what a row's object may do.
fn is_restricted_by(row: &Row, name: &str) -> bool {
    let value = row.current.as_ref().and_then(|object| object.echo.at(&Path::of([name])));
    value.is_some_and(|value| Platform::is_restriction(&row.type_name, name, &value.comparable()))
}

fn refusal(property: &LaterProperty<'_>, reason: &str) -> Diagnostic {
    let LaterProperty { label, name, .. } = property;
    let message = format!("Cannot reset `{label}.{name}`, which a later deploy has declared: {reason}");
    let path = Path::of(["resources", label, "properties", name]);
    Diagnostic::error(ErrorCode::InvalidValue, path, message)
        .refined(ErrorCode::CannotRollBack)
        .hint(format!("deploy the revision's template as a file, and declare `{name}` in it with the value that it should have"))
}
