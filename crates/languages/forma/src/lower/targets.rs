//! Reads targets in two passes, because their configurations may refer to resources.

use super::read::{exported, flag_at, text_at};
use super::values::ValueLocation;
use super::{Stop, Walk, children, node};
use crate::{Forma, Target};
use formwork_core_model::{Json, Path, Span};
use pkl_core::Handle;
use std::sync::Arc;

impl Walk<'_, '_, '_> {
    /// The first pass: reads a target with a null configuration, and queues it for the second pass.
    pub(super) fn target(&mut self, value: Handle, span: Span, index: usize) -> Result<Target, Stop> {
        let label = text_at(self.session, value, "label")?;
        let namespace = text_at(self.session, value, "namespace")?;
        let discoverable = flag_at(self.session, value, "discoverable")?;
        let reaping = self.session.property(value, "Reaping")?;
        let schema = self.session.property(value, "ConfigSchema")?;
        let target = Target {
            label: label.as_ref().into(),
            namespace,
            config: Json::Null.into(),
            config_schema: exported(self.session, schema, "ConfigSchema")?,
            secret_keys: Vec::new(),
            discoverable,
            reaping: Some(self.json(reaping)?).filter(|reaping| !reaping.is_null()),
            place: self.optional_text(value, "place")?.as_deref().map(str::to_owned),
            path: Path::of(["Targets"]).index(index),
        };
        self.nodes.targets.push(node(span));
        self.pending.push((value, span));
        Ok(target)
    }

    /// The label of the forma's only target of a namespace, if its default target belongs to another. An existing target
    /// that the forma only names has no known namespace, so nothing is chosen beside one.
    pub(super) fn only_target(&self, namespace: &str, forma: &Forma) -> Option<Arc<str>> {
        let default = self.default_target.as_deref()?;
        let default = forma.targets.iter().find(|target| target.label.as_str() == default)?;
        let fits = |target: &Target| target.namespace.eq_ignore_ascii_case(namespace);
        if fits(default) || !forma.known_targets.is_empty() {
            return None;
        }
        let mut fitting = forma.targets.iter().filter(|target| fits(target));
        let only = fitting.next()?;
        fitting.next().is_none().then(|| only.label.as_str().into())
    }

    /// The second pass: reads the configurations, now that the resources they may refer to are known.
    pub(super) fn targets(&mut self, forma: &mut Forma) -> Result<(), Stop> {
        let pending = std::mem::take(&mut self.pending);
        for (index, (value, span)) in pending.into_iter().enumerate() {
            let code = self.session.code_of_property(value, "config");
            let own = code.and_then(|code| self.sources.own(self.session, code)).unwrap_or(span);
            let config = self.session.property(value, "config")?;
            let lowered = self.value(config, ValueLocation::new(own))?;
            forma.targets[index].config = lowered.value;
            if !self.found.has_errors() {
                let keys = self.session.call_method(self.contents, "secretKeysOf", &[config])?;
                forma.targets[index].secret_keys = exported(self.session, keys, "secretKeysOf")?;
            }
            self.nodes.targets[index].children = children([("Config", lowered.node)]);
        }
        Ok(())
    }
}
