//! Combines a provider's two answers about a generated value that is yet to be drawn: for an unknown value, and for a dummy value.
//!
//! Some providers plan an update for an unknown value, and a replacement for any known one.
//!
//! **Architecture invariant:** no value that was planned with a dummy value enters a plan, since it may be computed from it.

use crate::opinion::{Opinion, ProviderChange, SecretOutputs, is_within};
use formwork_core_model::group::{InnerAction, is_action};
use formwork_core_model::{Secret, Segment};
use serde_json::json;

impl Opinion {
    /// Adds the findings of the answer for dummy values. `plans` is whether the changes are a plan, and not those of a dry run.
    pub fn add_dummy_value(&mut self, tried: Self, plans: bool) {
        for (path, problem) in tried.problems {
            self.problems
                .push((path, format!("{problem} (checked with a stand-in for the generated value)")));
        }
        self.unless_changed.extend(tried.unless_changed);
        self.replaces_for_dummy_value = !tried.replace_paths.is_empty();
        for path in tried.replace_paths {
            if !self.replace_paths.contains(&path) {
                self.replace_paths.push(path);
            }
        }
        if !plans {
            return;
        }
        for change in tried.changes {
            self.add_change(change);
        }
        self.dummy_value_outputs = tried.secret_outputs;
        self.keep_agreed_outputs();
    }

    /// Adds a change that a dummy value causes, with an unknown value.
    fn add_change(&mut self, tried: ProviderChange) {
        let covers = |own: &ProviderChange| *own == tried || own.unknown && is_within(&tried.path, &own.path);
        if self.changes.iter().any(covers) {
            return;
        }
        let position = self.changes.iter().position(|own| own.path == tried.path);
        // A reserved key describes the change of a group's object, and has none of its values.
        let is_reserved =
            matches!(tried.path.segments().last(), Some(Segment::Key(key)) if key.starts_with('$'));
        let is_replacement = is_action(&tried.path) && tried.after == Some(json!(InnerAction::Replace));
        let change = if is_reserved { tried } else { ProviderChange { after: None, unknown: true, ..tried } };
        match position {
            None => self.changes.push(change),
            Some(position) if is_replacement || !is_reserved => self.changes[position] = change,
            Some(_) => {}
        }
    }

    /// A secret output is known only if both answers give it the same value.
    fn keep_agreed_outputs(&mut self) {
        let Some(own) = self.secret_outputs.take() else { return };
        let Some(tried) = &self.dummy_value_outputs else { return };
        let mut outputs = own.0.into_exposed();
        if let Some(outputs) = outputs.as_object_mut() {
            outputs.retain(|name, output| tried.0.expose()[name]["value"] == output["value"]);
        }
        self.secret_outputs = Some(SecretOutputs(Secret::new(outputs)));
    }
}
