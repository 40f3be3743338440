//! Builds the history entries of an operation that is about to begin.

use super::Starter;
use super::provenance::provenance;
use crate::approval::ReviewRecord;
use crate::describe::changes::StoredSettings;
use crate::prepare::PreparedPlan;
use crate::shared::history::{
    ChangedRow, Creation, EarlierRows, HistorySubject, Line, NewSecrets, PropertyEntry, leaves, person_of,
};
use crate::shared::request::emergency::EmergencyReason;
use formwork_core_model::{Action, Metadata, Row, RowId, Step};
use formwork_identity::Principal;
use formwork_planner::PatchMark;
use formwork_services::error::ControlError;
use formwork_services::records::texts;
use formwork_store_core::HistoryEntry;
use std::collections::{BTreeMap, HashMap};

impl Starter {
    /// The entries of an operation that is about to begin. `minted` has the ids of its new rows.
    pub(super) async fn history_entries(
        &self,
        principal: &Principal,
        prepared: &PreparedPlan,
        minted: &[RowId],
        review: Option<&ReviewRecord>,
        emergency: Option<&EmergencyReason>,
    ) -> Result<Vec<HistoryEntry>, ControlError> {
        let plan = &*prepared.plan;
        let mut about =
            provenance(person_of(&*self.services.reader, principal).await?, principal, prepared, review);
        about.is_served = self.engine.is_server();
        about.emergency = emergency.map(|reason| reason.as_str().to_owned());
        // A variable may be the value of a target's setting.
        let is_private = !about.variables.is_empty();
        let mut entries =
            vec![HistoryEntry { is_private, ..HistorySubject::About(&plan.project).entry(&about) }];
        let settings = StoredSettings::new(self.services.conventions, prepared);
        if !settings.is_empty() {
            entries.push(HistorySubject::Settings(&plan.project).entry(&settings));
        }
        let touched = touched(prepared, minted);
        for stack in &plan.stacks {
            entries
                .push(HistorySubject::Earlier(&stack.id).entry(&EarlierRows::new(plan, &stack.id, &touched)));
            let mut secrets = NewSecrets::new(&stack.id, &touched);
            secrets.pasted = prepared.stack_secrets.concealed_digests(plan, &stack.id, &self.services.key);
            if !secrets.digests.is_empty() || !secrets.pasted.is_empty() {
                entries.push(HistorySubject::Secrets(&stack.id).entry(&secrets));
            }
        }
        let recreated = crate::prepare::relabelled::recreated(prepared);
        for row in &touched {
            let is_recreated = row.steps.iter().any(|step| recreated.contains(&step.id));
            add_entries(row, is_recreated, prepared, &mut entries);
            entries.extend(patch_entry(row));
            if let Some(earlier) = row.row.filter(|earlier| loses_texts(earlier, &row.steps)) {
                entries.extend(texts::history_entry(&self.services, &plan.project, earlier).await?);
            }
        }
        Ok(entries)
    }
}

/// Groups the steps that change the state by their row. `minted` has the ids of the plan's new rows.
fn touched<'a>(prepared: &'a PreparedPlan, minted: &'a [RowId]) -> Vec<ChangedRow<'a>> {
    let rows: HashMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
    let mut all: BTreeMap<&RowId, ChangedRow<'a>> = BTreeMap::new();
    for step in prepared.plan.steps.iter().filter(|step| step.changes_state()) {
        let Some(id) = step.row.id(minted) else { continue };
        let new = || ChangedRow { id, row: rows.get(id).copied(), steps: Vec::new() };
        all.entry(id).or_insert_with(new).steps.push(step);
    }
    all.into_values().collect()
}

/// Whether its steps may wipe the slot with a row's texts.
fn loses_texts(row: &Row, steps: &[&Step]) -> bool {
    let slot = row.declared_metadata().texts_slot();
    steps.iter().any(|step| step.deletes_object() || step.metadata.texts_slot() != slot)
}

/// The entry that leads from a row's new patch to its author. The mark cannot name the author, who would then be part of
/// the plan's hash.
fn patch_entry(row: &ChangedRow<'_>) -> Option<HistoryEntry> {
    let latest = |metadata: &Metadata| PatchMark::from_metadata(metadata)?.numbers().pop_last();
    let number = row.steps.iter().filter_map(|step| latest(&step.metadata)).max()?;
    let stored = row.row.filter(|row| row.current.is_some()).and_then(|row| latest(row.declared_metadata()));
    (Some(number) > stored).then(|| HistoryEntry::mark(HistorySubject::Patched(row.id, number).key()))
}

/// Adds the entries for a row. `is_recreated` means that its object was deleted outside Formwork.
fn add_entries(
    row: &ChangedRow<'_>,
    is_recreated: bool,
    prepared: &PreparedPlan,
    entries: &mut Vec<HistoryEntry>,
) {
    let (sent, echo) =
        row.row.and_then(|row| row.current.as_ref()).map(|object| (&object.sent, &object.echo)).unzip();
    let lines_of = |step: &Step| prepared.notes.lines.get(&step.id);
    let declaring = row.steps.iter().rev().find(|step| step.after.is_some());
    let creates = |step: &&&Step| {
        matches!(step.action, Action::Create | Action::Adopt { .. }) && !step.recreates_lost()
            || step.action == Action::Replace && (is_recreated || sent.is_none())
    };
    if let Some(step) = row.steps.iter().find(creates) {
        let declaring = declaring.unwrap_or(step);
        let line = declaring.place.as_ref().map(Line::from);
        let lines = lines_of(declaring).cloned().unwrap_or_default();
        entries.push(HistorySubject::Created(row.id).entry(&Creation { step: step.id, line, lines }));
        return;
    }
    entries.push(HistoryEntry::mark(HistorySubject::Changed(row.id).key()));
    // A later step of the row can be a fallback, which the first one makes unnecessary.
    let acting = row.steps.iter().find(|step| step.after.is_some() && step.action.has_effect());
    let Some(step) = acting.or(declaring) else { return };
    // Keep the old values of the properties that this step makes secret out of the history.
    let [sent, echo] = [sent, echo].map(|properties| {
        let mut value = properties?.clone();
        formwork_planner::conceal_like(step, &mut value, None);
        Some(value)
    });
    for path in step.after.iter().flat_map(leaves) {
        if let Some(mut entry) = PropertyEntry::from_step(step, [sent.as_ref(), echo.as_ref()], &path) {
            entry.line = lines_of(step).and_then(|lines| lines.get(&path.pointer()).cloned()).or(entry.line);
            prepared.stack_secrets.index.mask_change(entry.live.as_mut(), None, &path, &[]);
            let entry = HistorySubject::Property(row.id, &path).entry(&entry);
            entries.push(HistoryEntry { is_private: step.is_target(), ..entry });
        }
    }
}
