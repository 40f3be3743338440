//! Targets. What is sent of a configuration is computed from its properties, so that these are found by where each key
//! comes from; a configuration for which that can't be done is written as it is sent.

use super::index::Class;
use super::objects::{Members, value_of};
use super::tree::{Code, Member, What};
use super::values::{At, Lack, Values, Written};
use super::{FoundTarget, Loss, Observed};
use crate::extract::{Alternative, Kind, SourceShape};
use formwork_model::{Json, same};

impl Values<'_, '_> {
    /// A target.
    pub(super) fn target_of(&mut self, target: &FoundTarget) -> Result<Code, Lack> {
        let mut members = vec![Member::property("label", Code::text(target.label.as_str()))];
        let config: Members = target.config.members().unwrap_or_default();
        let config = config.into_iter().filter(|(_, value)| !matches!(value, Observed::Plain(Json::Null)));
        let config: Members = config.collect();
        let classes = if self.doubts.is_empty() { self.index.configs(&target.namespace) } else { &[] };
        let typed = classes.iter().copied().find_map(|class| {
            let mark = self.mark();
            let written = self.typed_config(&config, class);
            if written.is_none() {
                self.give_up(mark);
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
        if let Some(reaping) = &target.reaping {
            if let Some(code) = self.reaping(reaping) {
                members.push(Member::property("reap", code));
            } else {
                let message = "its `reap` setting is not recognised".to_owned();
                self.lost(&["Reaping".to_owned()], Loss::PropertyLeftOut, message);
            }
        }
        Ok(self.of_formae("Target", members))
    }

    /// A configuration as it is sent.
    fn plain_config(&mut self, target: &FoundTarget, config: &Members) -> Result<Vec<Member>, Lack> {
        let says = config.iter().find(|(key, _)| matches!(&**key, "type" | "Type"));
        let says = says.and_then(|(_, value)| value.as_plain()?.as_str()).map(str::to_uppercase);
        let mut members = Vec::new();
        if says.as_deref() != Some(&*target.namespace) {
            members.push(Member::property("namespace", Code::text(&*target.namespace)));
        }
        let open = Alternative { kind: Kind::Dynamic, class: None, literal: None, element: None };
        let Written { code, mut notes } =
            self.within("Config", |values| values.entries(config, &open, false, At::default()))?;
        notes.push("This is the raw configuration: no known class produces the same values.".to_owned());
        self.lost(
            &["Config".to_owned()],
            Loss::Untyped,
            "its configuration cannot be expressed with its class".to_owned(),
        );
        members.push(Member { notes, what: What::Property("config".into(), code) });
        Ok(members)
    }

    /// A configuration by its class; `None` if its class can't say it.
    fn typed_config(&mut self, config: &Members, class: Class<'_>) -> Option<Code> {
        let shape = class.shape;
        let is_said = |source: &SourceShape| {
            // A key that depends on the inputs follows from them, as the check of the output confirms.
            !source.members.is_empty()
                || value_of(config, &source.key).map_or(source.bare.is_null(), |value| {
                    value.as_plain().is_some_and(|plain| same(plain, &source.bare))
                })
        };
        let knows = |key: &str| shape.members.iter().any(|member| member.key == key);
        if !shape.sources.iter().all(is_said) || !config.iter().all(|(key, _)| knows(key)) {
            return None;
        }
        let before = self.found.losses.len();
        let body = self.within("Config", |values| values.body(config, class, At::default())).ok()?;
        let is_whole = self.found.losses[before..].iter().all(|(_, loss, _)| *loss != Loss::PropertyLeftOut);
        Some(Code::New(self.class_name(class).ok().filter(|_| is_whole)?, body))
    }
}
