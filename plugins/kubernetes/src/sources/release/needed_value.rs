//! A looked-up value for which a chart cannot use a stand-in, and whether the chart can do without it. No I/O.

use super::lookup_warning;
use crate::helm::concealed::{hiding_command, showing_command};
use crate::helm::generated_values::Entry;
use crate::helm::generated_values::copies::Source;
use crate::helm::inspections::Inspection;
use crate::helm::situation::{Found, Outcome};
use crate::sources::error;
use formwork_core_model::Diagnostic;

/// A value that a chart inspects.
pub(super) struct NeededValue {
    pub(super) inspection: Inspection,
    pub(super) source: Source,
    /// Its object.
    pub(super) found: Found,
}

impl NeededValue {
    /// Whether a rendering that has not found the object has an entry for each of its values, and so keeps them.
    /// `unchecked` is one that has found it, and shows its copies and the objects that depend on it.
    pub(super) fn is_kept_by(&self, blind: &Outcome, unchecked: Option<&Outcome>) -> bool {
        let entry_of = |source: &Source| blind.entries.iter().find(|entry| entry.is_place_of(source));
        // A flag or a version says something about the release that the chart would not learn.
        let is_dispensable =
            entry_of(&self.source).is_some_and(|entry| !(self.inspection.is_decision && entry.is_pinned()));
        let stays = |source: &Source| {
            let Some(key) = source.key() else { return true };
            let is_edited = self.found.edited.iter().any(|edited| edited == key);
            // An apply leaves a key that someone has added, but would undo the change of one that it writes.
            entry_of(source).map_or(is_edited, |entry| !is_edited || entry.is_pinned())
        };
        let is_lost_copy = |copy: &Entry| {
            // Outside Secrets, a pinned value's copy becomes fixed text too, and a checksum holds no value.
            let needs_entry = |source: &Source| {
                copy.kind == "Secret"
                    || !(entry_of(source).is_some_and(Entry::is_pinned)
                        || copy.path.iter().any(|step| step == "annotations"))
            };
            copy.sources().iter().any(|source| source.object == self.source.object && needs_entry(source))
                && blind.entries.iter().all(|entry| entry.key != copy.key)
        };
        let is_alike = unchecked
            .is_none_or(|seeing| kinds(seeing) == kinds(blind) && !seeing.entries.iter().any(is_lost_copy));
        is_dispensable && self.found.sources.iter().all(stays) && is_alike
    }

    /// The warning that the chart is rendered without the object.
    pub(super) fn warning(&self, label: &str) -> Diagnostic {
        let predicate = format!(
            "needs the real values of {} for {}, so `lookup` does not find it. Its values are kept",
            self.source.object.shown(),
            self.inspection.purpose
        );
        lookup_warning(label, &predicate)
            .hint("check the plan: the rest of the chart is rendered as if that object did not exist")
    }

    /// The error that the chart cannot be rendered without the value.
    pub(super) fn refusal(&self, label: &str) -> Diagnostic {
        let message = format!(
            "The chart `{label}` needs {} for {}, but that value may be secret",
            self.source.shown(),
            self.inspection.purpose
        );
        let other_way = if self.found.has_more {
            "plan with the permission to apply".to_owned()
        } else {
            format!(
                "set it in `values`; if the chart still looks it up, run `{}`",
                hiding_command(&self.source.object)
            )
        };
        let hint = format!(
            "if everyone who may plan may read it, run `{}`. Otherwise {other_way}",
            showing_command(&self.found, &self.source)
        );
        error("", message).hint(hint)
    }
}

/// The kind of each object and hook, since names may be random. A chart may leave out the Secrets and ConfigMaps that it
/// finds, so those do not count.
fn kinds(outcome: &Outcome) -> Vec<&str> {
    let mut all: Vec<&str> = outcome.objects.iter().map(|object| object.kind.as_str()).collect();
    all.retain(|kind| !["ConfigMap", "Secret"].contains(kind));
    all.sort_unstable();
    all
}
