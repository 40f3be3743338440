//! Writes targets. A configuration's keys are computed from its properties, so the properties are recovered
//! from each key's source. If that fails, the configuration is written in the raw form in which it is sent.

use super::index::Class;
use super::objects::{Members, is_null, value_of};
use super::tree::{Code, Member, MemberKind};
use super::values::{Unwritable, ValueContext, ValueWriter, WrittenValue};
use super::{FoundTarget, Loss};
use crate::extract::{Alternative, Kind, SourceShape};
use formwork_core_model::same;

impl ValueWriter<'_, '_> {
    /// Writes a target.
    pub(super) fn target_of(&mut self, target: &FoundTarget) -> Result<Code, Unwritable> {
        let mut members = vec![Member::property("label", Code::text(target.label.as_str()))];
        let mut config: Members = target.config.members().unwrap_or_default();
        config.retain(|(_, value)| !is_null(value));
        // If an earlier attempt evaluated to other values, skip the classes and write the raw form.
        let classes =
            if self.mismatched_paths.is_empty() { self.index.configs(&target.namespace) } else { &[] };
        let typed = classes.iter().copied().find_map(|class| {
            let mark = self.mark();
            let written = self.typed_config(&config, class);
            if written.is_none() {
                self.roll_back(mark);
            }
            written
        });
        match typed {
            Some(code) => members.push(Member::property("config", code)),
            None => members.extend(self.plain_config(target, &config)?),
        }
        if !target.discoverable {
            members.push(Member::property("discoverable", Code::Bool(false)));
        }
        members.extend(target.place.as_deref().map(|place| Member::property("place", Code::text(place))));
        if let Some(reaping) = &target.reaping {
            if let Some(code) = super::policies::reaping(reaping) {
                members.push(Member::property("reap", code));
            } else {
                let message = "its `reap` setting is not recognised".to_owned();
                self.record_loss(&["Reaping".to_owned()], Loss::PropertyLeftOut, message);
            }
        }
        Ok(Code::of_formae("Target", members))
    }

    /// Writes a configuration in the raw form in which it is sent.
    fn plain_config(&mut self, target: &FoundTarget, config: &Members) -> Result<Vec<Member>, Unwritable> {
        let declared_type = config.iter().find(|(key, _)| matches!(&**key, "type" | "Type"));
        let declared_type =
            declared_type.and_then(|(_, value)| value.as_plain()?.as_str()).map(str::to_uppercase);
        let mut members = Vec::new();
        // The namespace can be omitted if the configuration's `type` implies it.
        if declared_type.as_deref() != Some(&*target.namespace) {
            members.push(Member::property("namespace", Code::text(&*target.namespace)));
        }
        let open = Alternative { kind: Kind::Dynamic, class: None, literal: None, element: None };
        let WrittenValue { code, mut notes } =
            self.within("Config", |values| values.entries(config, &open, false, ValueContext::default()))?;
        notes.push("This is the raw configuration: no known class produces the same values.".to_owned());
        let message = "its configuration cannot be expressed with its class".to_owned();
        self.record_loss(&["Config".to_owned()], Loss::Untyped, message);
        members.push(Member { notes, what: MemberKind::Property("config".into(), code) });
        Ok(members)
    }

    /// Writes a configuration as an instance of `class`; `None` if that class cannot express it.
    fn typed_config(&mut self, config: &Members, class: Class<'_>) -> Option<Code> {
        let shape = class.shape;
        let is_consistent = |source: &SourceShape| {
            // A key that depends on the inputs follows from them, as the check of the output confirms.
            !source.members.is_empty()
                || value_of(config, &source.key).map_or(source.bare.is_null(), |value| {
                    value.as_plain().is_some_and(|plain| same(plain, &source.bare))
                })
        };
        let knows = |key: &str| shape.members.iter().any(|member| member.key == key);
        if !shape.sources.iter().all(is_consistent) || !config.iter().all(|(key, _)| knows(key)) {
            return None;
        }
        let before = self.found.losses.len();
        let body =
            self.within("Config", |values| values.body(config, class, ValueContext::default())).ok()?;
        // A class that would lose a setting is rejected, so that the raw form is used.
        let is_whole = self.found.losses[before..].iter().all(|(_, loss, _)| *loss != Loss::PropertyLeftOut);
        let name = self.class_name(class).ok()?;
        is_whole.then_some(Code::New(name, body))
    }
}
