//! Reads targets in two passes, because their configurations may refer to resources.

use super::classes::text;
use super::values::ValueLocation;
use super::{Stop, Walk, children, node};
use crate::extract::ConfigSchema;
use crate::{Forma, Target};
use formwork_core_model::{Json, Path, Span};
use pkl_core::{Handle, View, from_tree};
use std::sync::Arc;

impl Walk<'_, '_, '_> {
    /// The first pass: reads a target without its configuration.
    pub(super) fn add_pending_target(
        &mut self,
        value: Handle,
        span: Span,
        forma: &mut Forma,
    ) -> Result<(), Stop> {
        let target = self.target(value, span, forma.targets.len());
        forma.targets.extend(self.recovered(target, span)?);
        Ok(())
    }

    /// Reads a target with a null configuration, and queues it for the second pass.
    fn target(&mut self, value: Handle, span: Span, index: usize) -> Result<Target, Stop> {
        let label = self.session.property(value, "label")?;
        let label = text(self.session, label)?;
        let namespace = self.session.property(value, "namespace")?;
        let namespace = text(self.session, namespace)?;
        let discoverable = self.session.property(value, "discoverable")?;
        let reaping = self.session.property(value, "Reaping")?;
        let schema = self.session.property(value, "ConfigSchema")?;
        let config_schema: Option<ConfigSchema> =
            from_tree(&self.session.export(schema)?).map_err(Stop::shape("ConfigSchema"))?;
        let target = Target {
            label: label.as_ref().into(),
            namespace,
            config: Json::Null.into(),
            config_schema,
            secret_keys: Vec::new(),
            discoverable: matches!(self.session.view(discoverable)?, View::Bool(true)),
            reaping: Some(self.json(reaping)?).filter(|reaping| !reaping.is_null()),
            place: match self.optional(value, "place")? {
                View::String(place) => Some(place.to_string()),
                _ => None,
            },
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
                forma.targets[index].secret_keys =
                    from_tree(&self.session.export(keys)?).map_err(Stop::shape("secretKeysOf"))?;
            }
            self.nodes.targets[index].children = children([("Config", lowered.node)]);
        }
        Ok(())
    }
}
