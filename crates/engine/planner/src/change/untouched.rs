//! Keeps the baseline of the values that a step leaves alone, so that their drift outlasts it.

use super::baseline::{
    baseline_in, baseline_marks, is_attempted, is_equivalent, own_note, with_baseline, without_baseline,
    without_member,
};
use super::content::keep_applied_content;
use super::shared::without_parts_of;
use super::undeclared::{DriftRules, differences, is_declared};
use super::with_values;
use crate::opinion::overlap;
use formwork_core_model::group::{GroupChanges, RESOURCES, inner_path};
use formwork_core_model::reserved::{
    ADDED, ATTEMPTED, BASELINE, CHANGED_SOURCES, DECLARED_ATTRIBUTES, UNWATCHED,
};
use formwork_core_model::{Action, Certainty, Json, OMITTED_SECRETS, Object, Path, Segment, Step, Stored};

/// Keeps the baseline of the values that a step has left alone. `has_written` is whether it has called the provider.
pub fn keep_baseline(
    rules: &DriftRules<'_>,
    step: &Step,
    earlier: Option<&Object>,
    result: &mut Object,
    has_written: bool,
) {
    let declared = result.echo.at(&Path::of([DECLARED_ATTRIBUTES])).unwrap_or_default().masked();
    // A read that equals the response counts as unchanged, so the response must not have these.
    for report in [DECLARED_ATTRIBUTES, ADDED, CHANGED_SOURCES] {
        if result.echo.at(&Path::of([report])).is_some() {
            result.echo = without_member(&result.echo, report);
        }
    }
    let is_in_place = matches!(step.action, Action::Update | Action::Record | Action::Rename { .. });
    let Some(earlier) = earlier.filter(|_| is_in_place && step.edit_role().is_none()) else { return };
    let recorded = step.recorded.as_deref();
    if recorded.is_none() && result.echo == earlier.echo && result.sent == earlier.sent {
        return;
    }
    result.echo = without_member(&result.echo, BASELINE);
    keep_applied_content(rules.hints, step, earlier, result);
    let comparison = StepResult { rules, step, earlier, result, declared, has_written };
    let mut kept = comparison.untouched_values();
    // A write may have reset a value that its plan expected to stay.
    let staying = recorded.into_iter().flat_map(|recorded| &recorded.baseline);
    kept.extend(staying.filter(|(path, _)| !has_written || comparison.was_there(path)).cloned());
    // The marks of a read and of an unfinished run say nothing about later ones.
    if result.certainty == Certainty::Certain {
        result.echo = without_member(&without_member(&result.echo, UNWATCHED), ATTEMPTED);
    }
    result.echo = with_baseline(&result.echo, &kept);
    if let Some(recorded) = recorded {
        result.echo = without_baseline(&result.echo, |path| {
            recorded.accepted.iter().any(|accepted| accepted.contains(path))
        });
    }
    note_own_values(step, &earlier.echo, &mut result.echo);
}

/// Notes the marked values that a source has dropped, in this step or before it, and that nobody has changed since.
fn note_own_values(step: &Step, earlier: &Stored, response: &mut Stored) {
    for (path, _) in baseline_marks(response) {
        let note = own_note(&path);
        let mut dropped = step.recorded.iter().flat_map(|recorded| &recorded.baseline);
        let is_own = dropped.any(|(other, _)| *other == path) || earlier.at(&note).is_some();
        let [old, new] = [earlier, &*response].map(|state| state.at(&path).unwrap_or_default().comparable());
        if is_own && is_equivalent(&old, &new) {
            *response = with_values(response, &[(note, Stored::Plain(true.into()))]);
        }
    }
}

/// An object before and after a step.
struct StepResult<'a> {
    rules: &'a DriftRules<'a>,
    step: &'a Step,
    earlier: &'a Object,
    result: &'a Object,
    /// The names of the attributes that a group's code sets, by address.
    declared: Json,
    has_written: bool,
}

impl StepResult<'_> {
    /// The earlier baseline of each value that differs from it although the step has not changed it.
    fn untouched_values(&self) -> Vec<(Path, Stored)> {
        let Self { rules, step, earlier, result, .. } = *self;
        let changes = GroupChanges::decode(step).objects;
        let before = Object { sent: result.sent.clone(), echo: self.readdressed(), ..earlier.clone() };
        // Only a read says which attributes do not count, and which objects an unfinished run has created.
        let reported = |name: &str| {
            let path = Path::of([name]);
            let report = step.before.as_ref()?.at(&path)?;
            Some((path, report))
        };
        let reports: Vec<_> = [UNWATCHED, ATTEMPTED].into_iter().filter_map(reported).collect();
        let after = with_values(&result.echo, &reports);
        let mut kept = Vec::new();
        for change in differences(rules, &before, &after) {
            let is_written = match inner_path(&change.path).filter(|_| rules.is_group) {
                Some((_, [])) => continue,
                Some((address, _)) => changes.iter().any(|object| object.address == address),
                None => self.has_written,
            };
            if !self.is_set_by_step(&change.path) && (!is_written || self.was_there(&change.path)) {
                kept.push((change.path, change.was.into()));
            }
        }
        if rules.is_group {
            let written = changes.iter().map(|object| object.moved_from.unwrap_or(object.address));
            let baseline = with_values(&result.echo, &kept);
            kept.extend(without_parts_of(&earlier.echo, &written.collect::<Vec<_>>(), &baseline));
        }
        kept
    }

    /// The earlier response, with the objects that the step moves, and their marks, at their new addresses.
    fn readdressed(&self) -> Stored {
        let mut response = self.earlier.echo.clone();
        let baseline = baseline_in(&self.earlier.echo);
        for object in GroupChanges::decode(self.step).objects {
            let old = object.moved_from.and_then(|from| baseline.at(&Path::of([RESOURCES, from])));
            if let Some(old) = old {
                let path = Path::of([RESOURCES, object.address]);
                response = without_baseline(&response, |mark| path.contains(mark));
                response = with_values(&response, &[(path, old)]);
            }
        }
        response
    }

    /// Whether the declaration, the step's patch or an unfinished earlier write is responsible for the value at a path.
    fn is_set_by_step(&self, path: &Path) -> bool {
        let Self { rules, step, earlier, result, .. } = *self;
        let is_patched = step.patch_operations().iter().any(|change| overlap(&change.path, path));
        let is_certain = earlier.certainty == Certainty::Certain;
        let Some((address, [Segment::Key(name), ..])) = inner_path(path).filter(|_| rules.is_group) else {
            let [old, new] =
                [earlier, result].map(|object| object.sent.at(path).map(|sent| sent.comparable()));
            let is_marked = baseline_marks(&earlier.echo).iter().any(|(mark, _)| overlap(mark, path));
            return is_patched || old != new || !is_certain && !is_marked;
        };
        let is_applied = self.has_written || earlier.sent != result.sent;
        let is_secret = result.echo.at(&Path::of([OMITTED_SECRETS]).join(path)).is_some();
        is_patched
            || is_secret
            || is_applied && is_declared(&self.declared, address, name)
            || !is_certain && step.before.as_ref().is_none_or(|read| is_attempted(&earlier.echo, read, path))
    }

    /// Whether the value in the response is one that the object had before the write.
    fn was_there(&self, path: &Path) -> bool {
        let value_in = |state: &Stored| state.at(path).unwrap_or_default().comparable();
        let answered = value_in(&self.result.echo);
        self.step
            .before
            .iter()
            .chain([&self.earlier.echo])
            .any(|state| is_equivalent(&value_in(state), &answered))
    }
}
