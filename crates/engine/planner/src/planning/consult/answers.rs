//! The answers that a plan relies on: their problems and warnings, and the data that comes with them.

use super::{ProviderRound, QuestionState};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::declaration_place;
use crate::planning::draft::PlanDraft;
use crate::{PluginFindings, ProviderValue, Report};
use formwork_core_model::reserved::ANNOUNCED_HOOKS;
use formwork_core_model::{
    Action, Diagnostic, Diagnostics, ErrorCode, Json, Patch, Path, PlanAttachments, PlannedLeaf, RowRef,
    Segment, TypeName,
};
use rustc_hash::{FxHashMap, FxHashSet};

impl<'w, 'a> ProviderRound<'w, 'a> {
    /// Records that the plan relies on an answer, so that its problems and warnings are reported.
    pub(super) fn rely_on(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        asked: QuestionState<'w>,
    ) -> QuestionState<'w> {
        let is_ignored =
            self.opinions.ignores_dry_runs && !case.node.abilities.plans && case.node.abilities.dry_runs;
        if let QuestionState::Answered(opinion) = asked
            && !is_ignored
        {
            self.relied_on.push((case.index, opinion));
        }
        asked
    }

    /// Reports the problems and warnings of the answers that the plan relies on. A message that many
    /// resources share, such as an expired credential, is reported once.
    pub(crate) fn report_opinions(&self, draft: &PlanDraft<'_, 'a>, found: &mut Diagnostics) {
        if self.relied_on.is_empty() {
            return;
        }
        let changing = draft
            .steps
            .iter()
            .filter(|step| matches!(step.action, Action::Create | Action::Update | Action::Replace));
        let changed: FxHashSet<&TypeName> = changing.map(|step| &step.type_name).collect();
        // One diagnostic for each severity and text, with the resources that it concerns.
        let mut reports: indexmap::IndexMap<(bool, &str), (Diagnostic, Vec<u32>)> = indexmap::IndexMap::new();
        for (index, opinion) in &self.relied_on {
            let node = self.index.node(*index);
            let resource = node.resource;
            let root = Path::root();
            let excused = opinion.unless_changed.iter().any(|name| changed.contains(name));
            let problems = if excused { &[][..] } else { opinion.problems.as_slice() };
            let problems = problems.iter().map(|(path, text)| (true, path, text));
            // A failed dry run is only a warning, because the generic change rule can plan the resource
            // without it.
            let failure = opinion.failure.iter().map(|text| (!node.abilities.dry_runs, &root, text));
            let warnings = opinion.warnings.iter().map(|text| (false, &root, text));
            for (is_error, path, text) in problems.chain(failure).chain(warnings) {
                let (_, nodes) = reports.entry((is_error, text)).or_insert_with(|| {
                    let label = &resource.label;
                    let full = resource.properties_path.join(path);
                    let (message, place) = if path.is_root() {
                        let lead = if opinion.failure.is_some() { "Cannot check " } else { "" };
                        (format!("{lead}`{label}`: {text}"), declaration_place(self.index, resource))
                    } else {
                        (
                            format!("`{label}.{path}`: {text}"),
                            self.index.request.desired.source_map.place(&full),
                        )
                    };
                    let is_failure = opinion.failure.is_some();
                    let code =
                        if is_failure { ErrorCode::UnreadableResource } else { ErrorCode::InvalidValue };
                    let diagnostic = if is_error {
                        Diagnostic::error(code, full, message)
                    } else {
                        Diagnostic::warning(code, full, message)
                    };
                    let refined = match (is_failure, is_error) {
                        (true, _) => diagnostic.refined(ErrorCode::CheckFailed),
                        (false, false) => diagnostic.refined(ErrorCode::PluginWarning),
                        (false, true) => diagnostic,
                    };
                    (refined.at(place), Vec::new())
                });
                if nodes.last() != Some(index) {
                    nodes.push(*index);
                }
            }
        }
        for (mut diagnostic, nodes) in reports.into_values() {
            if let [_, second, rest @ ..] = nodes.as_slice() {
                let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
                let label = &self.index.node(*second).resource.label;
                diagnostic = diagnostic.note(format!("the same holds for `{label}`{more}"));
            }
            found.push(diagnostic);
        }
    }

    /// Hands over the reads of the answers that the plan relies on.
    pub(crate) fn attachments(&self) -> PlanAttachments {
        let mut attachments = PlanAttachments::default();
        for (index, opinion) in &self.relied_on {
            let Some(reads) = &opinion.reads else { continue };
            let node = self.index.node(*index);
            let stack = &self.index.stack(node.stack).id;
            let group = (stack.clone(), node.resource.type_name.clone(), node.resource.label.clone());
            attachments.group_reads.insert(group, reads.0.clone());
        }
        attachments
    }

    /// The findings in the answers that the plan relies on.
    pub(crate) fn plugin_findings(&self) -> PluginFindings {
        let mut findings = PluginFindings::default();
        for (index, opinion) in &self.relied_on {
            for code in opinion.findings.keys() {
                findings.add(*code, self.index.node(*index).name.clone());
            }
            if let Some(change) = &opinion.code {
                findings.add_code_change(self.index.node(*index).name.clone(), change.clone());
            }
        }
        findings
    }

    /// The reports in the answers that the plan relies on, in the order of their questions.
    pub(crate) fn reports(&self) -> Vec<(RowRef, Report)> {
        let mut reports = Vec::new();
        for (index, opinion) in &self.relied_on {
            if let Some(report) = &opinion.report {
                reports.push((self.index.node(*index).name.clone(), report.clone()));
            }
        }
        reports
    }

    /// The hooks that the dry runs which the plan relies on have announced, by row.
    pub(crate) fn announced_hooks(&self) -> FxHashMap<RowRef, Json> {
        let path = Path::of([ANNOUNCED_HOOKS]);
        let mut announced = FxHashMap::default();
        for (index, opinion) in &self.relied_on {
            let change = opinion.changes.iter().find(|change| change.path == path);
            if let Some(value) = change.and_then(|change| change.after.clone()) {
                announced.insert(self.index.node(*index).name.clone(), value);
            }
        }
        announced
    }

    /// The values that providers plan beyond the declarations, for steps without a patch, in the order of their rows.
    pub(crate) fn provider_values(&self, draft: &PlanDraft<'_, 'a>) -> Vec<ProviderValue> {
        let mut values = Vec::new();
        for (index, opinion) in &self.relied_on {
            let Some(step) = draft.last_step(*index) else { continue };
            // A final patch has these values already.
            let is_write = matches!(step.action, Action::Create | Action::Replace | Action::Update);
            if !is_write || matches!(step.patch, Patch::Final(_)) || !self.index.node(*index).abilities.plans
            {
                continue;
            }
            let Some(declared) = &step.after else { continue };
            // The top-level properties that contain a secret. The provider's values for those are not shown.
            let mut secrets = Vec::new();
            declared.for_each_leaf(&mut |path, leaf| {
                if !matches!(leaf, PlannedLeaf::Unknown { secret: false, .. }) {
                    secrets.extend(path.segments().first().cloned());
                }
            });
            let schema = draft.types.get(&step.type_name).map(|pinned| &pinned.schema);
            for change in opinion.changes.iter().filter(|change| !change.secret && !change.unknown) {
                let Some(first @ Segment::Key(name)) = change.path.segments().first() else { continue };
                let Some(value) = &change.after else { continue };
                // An output may be the checksum of a secret.
                let is_output = schema.is_none_or(|schema| schema.property(name).is_none());
                let may_reveal = secrets.contains(first) || is_output && !secrets.is_empty();
                let adds = value.is_array() || declared.at(&change.path).is_none();
                if adds && !may_reveal {
                    let path = change.path.clone();
                    values.push(ProviderValue { row: step.row.clone(), path, value: value.clone() });
                }
            }
        }
        values.sort_by(|left, right| left.row.cmp(&right.row));
        values
    }
}
