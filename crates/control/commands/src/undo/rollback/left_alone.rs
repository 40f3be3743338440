//! The resources that a rollback leaves alone: those whose earlier inputs are not at hand, and those that they still need.

use super::past::Undone;
use super::secrets::{missing_values, opened};
use crate::planning::FormaPlanner;
use crate::planning::local_files::{LocalFiles, NamedFile, Resend};
use crate::planning::takeovers::{can_put_back, record_of};
use crate::records::from_rows::by_id;
use crate::undo::shared_secrets::{may_take_secret, shared_sources};
use formwork_core_model::{
    Action, Catalog as _, Diagnostic, ErrorCode, FindingCode, InstanceKey, Path, Row, RowId, Step, Stored,
    Subject,
};
use formwork_deploy::shared::secrets::kept_secrecy::sent;
use formwork_engine_core::names;
use formwork_planner::PlanOutput;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;
use std::collections::{BTreeMap, BTreeSet};

/// The resources that stay as they are, by the rows that [name](Undone::row) them.
#[derive(Default)]
pub(super) struct LeftAlone {
    /// The warning for each.
    warnings: BTreeMap<RowId, Diagnostic>,
    /// Those that stay for the sake of another.
    needed: BTreeSet<RowId>,
    /// The data sources, which stay without a warning.
    data_sources: BTreeSet<RowId>,
    /// The present properties with the plaintexts of their secrets; `None` if a text in them cannot be read.
    opened: BTreeMap<RowId, Option<Stored>>,
    /// The properties that have changed since.
    changed: BTreeMap<RowId, BTreeSet<Path>>,
    /// The warnings of plugins that say more about them.
    details: Vec<Diagnostic>,
}

impl LeftAlone {
    pub(super) fn has(&self, row: &RowId) -> bool {
        self.warnings.contains_key(row)
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = RowId> {
        self.warnings.keys().cloned()
    }

    /// The warnings, in the order of their labels. `way_back` is the hint for each resource that lacks an input.
    pub(super) fn into_warnings(self, way_back: &str) -> Vec<Diagnostic> {
        let mut warnings = Vec::new();
        for (row, warning) in self
            .warnings
            .into_iter()
            .filter(|(row, _)| !self.needed.contains(row) || !self.data_sources.contains(row))
        {
            let lacks_input = !self.needed.contains(&row) && warning.hint.is_none();
            warnings.push(if lacks_input { warning.hint(way_back) } else { warning });
        }
        warnings.sort_by_key(|warning| (warning.hint.is_none(), warning.path.clone()));
        warnings.extend(self.details);
        warnings
    }

    fn add(&mut self, row: &Row, message: String) {
        let warning = Diagnostic::warning(
            ErrorCode::InvalidValue,
            Path::of(["resources", row.label.as_str()]),
            message,
        );
        self.warnings.entry(row.id.clone()).or_insert(warning.refined(ErrorCode::CannotRollBack));
    }

    fn add_lacking(&mut self, row: &Row, path: &Path, reason: &str) {
        let changed = self.changed.get(&row.id).into_iter().flatten();
        let others: Vec<String> =
            changed.filter(|other| !other.contains(path)).map(|other| format!("`{other}`")).collect();
        let mut message =
            format!("`{0}.{path}` is not rolled back: {reason}. No change to `{0}` is undone", row.label);
        if !others.is_empty() {
            message = format!("{message}, not even to {}", others.join(", "));
        }
        self.add(row, message);
    }

    fn add_changed(&mut self, row: &Row, file: &NamedFile) {
        self.add_lacking(row, &file.property, &format!("`{}` has changed since, or is missing", file.name));
    }

    fn add_overwritten(&mut self, row: &Row, file: &NamedFile) {
        let reason = format!(
            "`{}` was sent with another content since, and an apply may need `--replace {}` to send the earlier one",
            file.name,
            shell_word(row.label.as_str())
        );
        self.add_lacking(row, &file.property, &reason);
    }

    fn add_needed(&mut self, row: &Row, reason: &str) {
        if !self.has(&row.id) {
            self.needed.insert(row.id.clone());
            self.add(row, format!("`{}` is not rolled back: {reason}", row.label));
        }
    }

    /// Adds the resources that go with those which stay, directly or through others.
    fn add_related(&mut self, undone: &[Undone]) {
        let mut open: Vec<&Undone> = undone.iter().filter(|resource| self.has(&resource.row().id)).collect();
        while let Some(staying) = open.pop() {
            for other in undone {
                if !self.has(&other.row().id)
                    && let Some(reason) = self.tie(staying, other)
                {
                    self.add_needed(other.row(), &reason);
                    open.push(other);
                }
            }
        }
    }

    /// Why a resource cannot return while another stays.
    fn tie(&self, staying: &Undone, other: &Undone) -> Option<String> {
        let Row { id, label, .. } = staying.row();
        let Some(user) = &staying.now else {
            let refers = other.then.as_ref()?.references.contains(id);
            return refers.then(|| format!("it would need `{label}`, which is not created again"));
        };
        if let (Some(then), Some(now)) = (&other.then, &other.now)
            && shared_sources(user, now).iter().any(|source| !may_take_secret(then, source))
        {
            return Some(format!("it shares a secret with `{label}`, which stays"));
        }
        let row = other.now.as_ref().filter(|_| loses_object(other))?;
        let is_unreadable = matches!(self.opened.get(id), Some(None));
        if is_unreadable || self.uses(user, row) {
            return Some(format!("`{label}` may still need it"));
        }
        // A role that stays is of no use without its grants.
        let is_part = self.needed.contains(id) && loses_object(staying) && self.uses(row, user);
        is_part.then(|| format!("it belongs to `{label}`, which stays"))
    }

    /// Whether a row refers to another, or names its object.
    fn uses(&self, user: &Row, used: &Row) -> bool {
        let properties = self.opened.get(&user.id).and_then(Option::as_ref).or(sent(user));
        user.references.contains(&used.id)
            || properties
                .zip(used.current.as_ref())
                .is_some_and(|(properties, object)| names(properties, object))
    }
}

/// Whether a rollback would delete, replace or rename the present object of a resource.
fn loses_object(resource: &Undone) -> bool {
    let [earlier, present] = [&resource.then, &resource.now].map(|row| {
        let object = row.as_ref()?.current.as_ref()?;
        Some((&object.native_id, object.sent.at(&Path::of(["name"])).map(|name| name.comparable())))
    });
    earlier != present
}

/// The properties that were sent with different values in two rows.
fn changed_properties(then: &Row, now: &Row) -> BTreeSet<Path> {
    let members = [then, now].into_iter().filter_map(|row| sent(row)?.members()).flatten();
    let value = |row: &Row, path: &Path| Some(sent(row)?.at(path)?.comparable());
    members.map(|(name, _)| Path::of([&name])).filter(|path| value(then, path) != value(now, path)).collect()
}

/// Finds the earlier inputs that are not at hand.
pub(super) struct InputChecker<'a> {
    pub(super) reader: &'a dyn Reader,
    pub(super) catalog: &'a TypeCatalog,
    pub(super) key: &'a InstanceKey,
    pub(super) planner: &'a FormaPlanner,
}

impl InputChecker<'_> {
    /// Finds the resources that lack an earlier value. Those with a warning in `kept` stay in any case.
    pub(super) async fn lacking_values(
        &self,
        undone: &[Undone],
        kept: BTreeMap<RowId, Diagnostic>,
    ) -> Result<LeftAlone, ControlError> {
        let mut left = LeftAlone { warnings: kept, ..LeftAlone::default() };
        for resource in undone {
            if self.catalog.abilities_of(&resource.row().type_name).data_source {
                left.data_sources.insert(resource.row().id.clone());
            }
            let Some(then) = &resource.then else { continue };
            let mut plain = Stored::empty_object();
            if let Some(now) = &resource.now {
                let (properties, is_complete) = opened(self.reader, self.key, now).await?;
                left.opened.insert(now.id.clone(), is_complete.then(|| properties.clone()));
                left.changed.insert(now.id.clone(), changed_properties(then, now));
                plain = properties;
            }
            if let Some((path, reason)) =
                missing_values(then, resource.now.as_ref(), &plain, self.catalog, self.key).first()
            {
                left.add_lacking(resource.row(), path, reason);
            }
        }
        left.add_related(undone);
        Ok(left)
    }

    /// Adds the resources for which a plan would send a file that has changed, and those that make it write one which stays. `rows`
    /// are those of the plan. Returns whether there were any, so that the rollback must be planned again.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if the plan sends such a file although its resource stays.
    pub(super) async fn leave_more(
        &self,
        left: &mut LeftAlone,
        undone: &[Undone],
        output: &PlanOutput,
        rows: &[Row],
    ) -> Result<bool, ControlError> {
        let count = left.warnings.len();
        let present = by_id(rows);
        let returning = undone.iter().filter(|resource| !left.has(&resource.row().id));
        let earlier: BTreeMap<_, &Undone> = returning
            .filter_map(|resource| {
                resource.then.as_ref().map(|then| ((&then.stack, &then.type_name, &then.label), resource))
            })
            .collect();
        let undone_by = |step: &Step| earlier.get(&(&step.stack, &step.type_name, &step.label)).copied();
        let files = LocalFiles::new(self.planner, &output.plan, rows);
        let mut resends = Vec::new();
        for step in &output.plan.steps {
            let now = step.row.existing().and_then(|id| present.get(id)).map(|row| &**row);
            if let Some(root) = undone_by(step).map(Undone::row)
                && output.findings.has(step, FindingCode::CheckoutDiffers)
                && !left.has(&root.id)
            {
                let label = &root.label;
                left.add(root, format!("`{label}` runs in a checkout, so the files that it reads are not rolled back. It stays as it is"));
                let subject = Subject::Row(root.id.clone());
                left.details.extend(
                    output
                        .warnings
                        .iter()
                        .filter(|warning| warning.subject.as_deref() == Some(&subject))
                        .cloned(),
                );
            }
            if let Some(resource @ Undone { then: Some(then), .. }) = undone_by(step)
                && (step.after.is_some() || step.action == Action::NoOp)
                && let Some(file) = files.unreturned(then, step, now.and_then(sent))
            {
                left.add_changed(resource.row(), &file);
            }
            if let Some(Undone { then: Some(then), now: Some(row), .. }) = undone_by(step)
                && let Some(file) = files.overwritten(then, row, step)
            {
                left.add_overwritten(row, &file);
            }
            if let Some(Undone { then: Some(then), now: Some(row), .. }) = undone_by(step)
                && matches!(step.action, Action::NoOp | Action::Record)
                && let (Some(before), Some(object)) = (&then.current, &row.current)
                && can_put_back(object)
                && record_of(object) != record_of(before)
            {
                let label = &row.label;
                left.add(row, format!("`{label}` has its earlier properties, but a change in between has replaced something, such as privileges. That is not put back"));
            }
            if matches!(step.action, Action::Create | Action::Update | Action::Replace)
                && let Some(earlier) = undone_by(step).and_then(|resource| resource.then.as_ref()).or(now)
            {
                resends.push(Resend { step, earlier, later: now.and_then(sent).map(Stored::masked) });
            }
        }
        // A resource that stays is written only to follow a value of another.
        for Resend { earlier: user, .. } in &resends {
            if left.has(&user.id) {
                let written: BTreeSet<&RowId> =
                    resends.iter().filter_map(|resend| resend.step.row.existing()).collect();
                let used = undone.iter().map(Undone::row).filter(|row| user.references.contains(&row.id));
                for row in used.filter(|row| written.contains(&row.id)) {
                    left.add_needed(row, &format!("`{}` would have to change with it", user.label));
                }
            }
        }
        let changed = files.changed(&resends).await;
        for (resend, file) in &changed {
            let row = undone_by(resend.step).map_or(resend.earlier, Undone::row);
            left.add_changed(row, file);
        }
        left.add_related(undone);
        match changed.first() {
            Some((resend, file)) if left.warnings.len() == count => Err(ControlError::validation(format!(
                "Cannot roll back: `{}` would be written with `{}`, which has changed since. Apply the source of that operation instead.",
                resend.step.label, file.name
            ))),
            _ => Ok(left.warnings.len() > count),
        }
    }
}
