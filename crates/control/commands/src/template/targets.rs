//! A template's targets: checks their configuration, finds those that it replaces, and checks that their resources can
//! follow.

use super::{Formations, Templates};
use formwork_core_model::target::{TargetView, config_path};
use formwork_core_model::{Catalog as _, Desired, Diagnostics, Plan, ResourceDesired, Row};
use formwork_deploy::shared::targets::replacement::{cannot_move, changed_keys, last_key, leaving};
use formwork_formation::Template;
use formwork_services::error::ControlError;
use formwork_services::types::target_config::{TargetConfig, misconfigured};

impl Templates {
    /// The errors in the configurations of targets, by their plugins' schemas.
    pub(super) fn misconfigured_targets<'d>(
        &self,
        desired: &Desired,
        resources: impl Iterator<Item = &'d ResourceDesired>,
    ) -> Diagnostics {
        let mut found = Diagnostics::default();
        for target in resources.filter(|resource| resource.is_target()) {
            let Some(namespace) = target.as_target().namespace() else { continue };
            let Some(config) = target.as_target().config() else { continue };
            let path = target.properties_path.join(&config_path());
            let declared = TargetConfig { label: target.label.as_str(), namespace, config: &config, path };
            found.extend(misconfigured(&declared, &self.services.catalog.configs(namespace)));
        }
        found.locate(|diagnostic| desired.source_map.place(&diagnostic.path));
        found
    }
}

impl Formations {
    /// Rejects a target whose configuration does not match its plugin's schema, unless the plugin has already created
    /// objects with exactly that configuration: a plugin may accept more than its schema describes.
    pub(super) fn check_target_configs(&self, desired: &Desired, rows: &[Row]) -> Result<(), ControlError> {
        let is_proven = |target: &ResourceDesired| {
            let row = rows.iter().find(|row| row.label == target.label && row.type_name == target.type_name);
            let before = row.and_then(|row| row.as_target().config());
            let mut objects = rows.iter().filter_map(|row| row.current.as_ref());
            (target.as_target().config().zip(before))
                .is_some_and(|(config, before)| changed_keys(&config, &before, &self.services.key).is_empty())
                && objects.any(|object| object.target.name.as_str() == target.label.as_str())
        };
        let unproven = desired.resources().filter(|resource| resource.is_target() && !is_proven(resource));
        let found = self.templates.misconfigured_targets(desired, unproven);
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }

    /// Marks the configuration keys whose change replaces each declared target: every changed key that the plugin does
    /// not declare as updatable.
    pub(super) fn mark_target_replacements(&self, desired: &mut Desired, rows: &[Row]) {
        for target in desired.resources_mut().filter(|resource| resource.is_target()) {
            let row = rows.iter().find(|row| row.label == target.label && row.type_name == target.type_name);
            let Some(object) = row.and_then(|row| row.current.as_ref()) else { continue };
            let Some(config) = target.as_target().config() else { continue };
            let Some(namespace) = target.as_target().namespace() else { continue };
            let before = TargetView::new(&object.sent).config().unwrap_or_default();
            let mut changed = changed_keys(&config, &before, &self.services.key);
            changed.retain(|key| !self.services.catalog.config_may_change(namespace, key));
            target.handling.fixed = changed.into_iter().map(|key| config_path().key(key)).collect();
        }
    }

    /// Rejects the replacement of a target that has a resource which cannot be recreated elsewhere.
    ///
    /// # Errors
    /// The blocking resources, at the source location of each changed configuration key.
    pub(super) fn check_portable(
        &self,
        template: &Template,
        desired: &Desired,
        plan: &Plan,
        rows: &[Row],
    ) -> Result<(), ControlError> {
        let leaving = leaving(plan);
        let mut found = Diagnostics::default();
        for target in desired.resources() {
            if target.handling.fixed.is_empty() || !target.is_target() {
                continue;
            }
            let blockers = rows.iter().filter_map(|row| {
                let why =
                    self.pipeline.locator.why_stuck(row, target.label.as_str(), leaving.contains(&row.id))?;
                Some(format!("`{}` ({}) {why}", row.label, row.type_name))
            });
            let mut blockers: Vec<String> = blockers.collect();
            blockers.sort();
            if blockers.is_empty() {
                continue;
            }
            for key in target.handling.fixed.iter().filter_map(last_key) {
                let path = target.properties_path.key("config").key(key.clone());
                let place = template.source().place(&path);
                found.push(cannot_move(target.label.as_str(), key, (path, place), &blockers));
            }
        }
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }
}
