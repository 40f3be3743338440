//! Drift of content that no read returns, such as a function's code. A [`ContentAttribute`] stands for it.
//!
//! A provider plans nothing for such a change, so it lasts until a step writes the content for another reason.

use super::declared::{is_empty, without_ignored};
use super::{IgnoredChanges, with_values};
use crate::opinion::overlap;
use formwork_core_model::reserved::BASELINE;
use formwork_core_model::{
    Action, Certainty, ContentAttribute, Json, Metadata, Object, Patch, Path, Planned, PluginHints, Step,
    Stored, same,
};

/// A content that differs from the one that Formwork wrote.
#[derive(Debug)]
pub struct ContentChange<'a> {
    /// The path of the attribute that stands for it.
    pub path: Path,
    /// The attribute's value after that write.
    pub applied: Json,
    /// Its live value.
    pub live: Json,
    /// The path of a group's object, or else the root.
    owner: Path,
    hint: &'a ContentAttribute,
    object: &'a Object,
}

impl<'a> ContentChange<'a> {
    /// The changed contents of an object, or of the objects of a group.
    pub fn find(hints: &'a PluginHints, object: &'a Object, observed: &Stored) -> Vec<Self> {
        let change = |type_name: &str, owner: Path| {
            let hint = hints.content_attribute(type_name)?;
            let path = owner.key(hint.attribute.as_str());
            let applied = object.echo.at(&mark_of(&path)).or_else(|| object.echo.at(&path))?.masked();
            let live = observed.at(&path).unwrap_or_default().masked();
            // A declared attribute drifts as any property does.
            let is_changed = object.sent.at(&path).is_none() && !is_empty(&applied) && !same(&applied, &live);
            is_changed.then_some(Self { path, applied, live, owner, hint, object })
        };
        let objects = object.objects_in(observed);
        objects.iter().filter_map(|owner| change(owner.type_name, owner.path())).collect()
    }

    /// Whether a write of another object of its type may be the cause.
    pub fn is_shared(&self) -> bool {
        self.hint.shared_by.is_some()
    }

    /// Whether a declaration ignores the attribute, or the source that changes with each new content. Ignoring a later
    /// source, such as the name of a file that also has a checksum, does not leave the content to others.
    pub fn is_ignored(&self, metadata: &Metadata, declared: &Json) -> bool {
        let ignored = IgnoredChanges::from_metadata(metadata);
        for path in self.sources() {
            let probe = with_values(&Stored::empty_object(), &[(path.clone(), Stored::Plain(true.into()))]);
            let left = ignored.as_ref().map(|ignored| ignored.removed_from(&probe)).unwrap_or(probe);
            if path.get(&without_ignored(left.masked(), declared)).is_none() {
                return true;
            }
            if path.get(declared).is_some() {
                break;
            }
        }
        false
    }

    /// Whether a step would lose the live content. It does not if it declares the live checksum.
    pub fn is_lost_by(&self, step: &Step) -> bool {
        let declared = step.after.as_ref().map_or_else(|| self.object.sent.masked(), Planned::masked);
        let patch = step.patch_operations();
        let is_live = |path: Path| {
            let planned = patch.iter().find(|change| change.path == path);
            let value = planned.and_then(|change| change.after.as_ref()?.as_plain());
            !is_empty(&self.live) && value.or(path.get(&declared)) == Some(&self.live)
        };
        if !self.is_written_by(step) || self.sources().any(is_live) {
            return false;
        }
        // Ignoring the content asks to keep the live one, but the update of such a property sends the old one again.
        let rewrites = |name: &String| {
            let path = self.owner.key(name.as_str());
            step.action == Action::Update && patch.iter().any(|change| overlap(&change.path, &path))
        };
        !self.is_ignored(&step.metadata, &declared) || self.hint.rewritten_by.iter().any(rewrites)
    }

    /// Whether a step writes or deletes the content.
    fn is_written_by(&self, step: &Step) -> bool {
        if matches!(step.action, Action::Create | Action::Replace | Action::Delete { .. }) {
            return true;
        }
        let others = self.hint.rewritten_by.iter().map(|name| self.owner.key(name.as_str()));
        let is_edited = |path: &Path| {
            let sent = self.object.sent.at(path).map(|value| value.comparable());
            step.after
                .as_ref()
                .is_some_and(|after| after.at(path).and_then(|value| value.comparable()) != sent)
        };
        // An update with an unknown outcome may have made the edit already, so that no patch has it.
        let is_uncertain = self.object.certainty != Certainty::Certain;
        self.sources().chain(others).any(|path| match &step.patch {
            Patch::Final(patch) if patch.iter().any(|change| overlap(&change.path, &path)) => true,
            Patch::AtRuntime => is_edited(&path),
            _ => is_uncertain && is_edited(&path),
        })
    }

    /// Whether a step has written the content, given the object that it has left.
    fn was_written_by(&self, step: &Step, result: &Object) -> bool {
        let differs = |name: &String, states: [&Stored; 2]| {
            let path = self.owner.key(name.as_str());
            let [old, new] = states.map(|state| state.at(&path).unwrap_or_default().comparable());
            !same(&old, &new)
        };
        let mut names = self.hint.sources.iter().chain(&self.hint.rewritten_by);
        let is_open = step.patch == Patch::AtRuntime;
        if self.owner == Path::root() {
            // A value that the plan did not know may have stayed the same.
            let sent = [&self.object.sent, &result.sent];
            let is_edited = differs(&self.hint.attribute, sent) || names.any(|name| differs(name, sent));
            return self.is_written_by(step) && (is_edited || !is_open);
        }
        // Only the responses of a group have the properties of its objects.
        let may_be_unplanned = is_open || self.object.certainty != Certainty::Certain;
        self.is_written_by(step)
            || may_be_unplanned && names.any(|name| differs(name, [&self.object.echo, &result.echo]))
    }

    /// The paths of the attribute and of the properties that declare the content.
    fn sources(&self) -> impl Iterator<Item = Path> {
        let names = std::iter::once(&self.hint.attribute).chain(&self.hint.sources);
        names.map(|name| self.owner.key(name.as_str()))
    }
}

/// Notes the drifted contents that a step has left alone in its response, which would otherwise become their baseline.
pub(super) fn keep_applied_content(hints: &PluginHints, step: &Step, earlier: &Object, result: &mut Object) {
    for change in ContentChange::find(hints, earlier, &result.echo) {
        if !change.was_written_by(step, result) {
            result.echo = with_values(&result.echo, &[(mark_of(&change.path), change.applied.into())]);
        }
    }
}

fn mark_of(attribute: &Path) -> Path {
    Path::of([BASELINE, attribute.pointer().as_str()])
}
