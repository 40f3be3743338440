//! Collects the hints that plugins declare in their schemas and manifests: facts that the core needs about a plugin,
//! such as its host settings.

mod constant_defaults;
mod defaults;
mod postgres_extracts;

pub(crate) use constant_defaults::constant_default;

use crate::Plugin;
use crate::installed::Installed;
use crate::manifest::Manifest;
use crate::pkl;
use formwork_core_model::{HostSetting, PluginHints, TypeRules as _};

/// The host settings in a manifest, with the namespace that they are for.
#[derive(Debug, Default)]
pub(crate) struct ManifestSettings {
    namespace: String,
    settings: Vec<HostSetting>,
}

impl ManifestSettings {
    pub(crate) fn from_manifest(manifest: &Manifest) -> Self {
        Self {
            namespace: manifest.namespace.clone().unwrap_or_default(),
            settings: manifest.host_settings.clone().unwrap_or_default(),
        }
    }

    /// The settings of a plugin that is broken or disabled; none if its manifest cannot be evaluated. A target that is
    /// stored meanwhile stays allowed once the plugin works, so the target must be checked all the same.
    pub(crate) async fn of_unusable(installed: &Installed) -> Self {
        let path = installed.manifest();
        match tokio::task::spawn_blocking(move || pkl::manifest(&path)).await {
            Ok(Ok(manifest)) => Self::from_manifest(&manifest),
            _ => Self::default(),
        }
    }
}

/// The hints of these plugins, and the defaults.
pub(crate) fn collect(plugins: &[Plugin]) -> PluginHints {
    let mut hints = PluginHints::default();
    // An installed plugin may add to the defaults of its namespace. Only Formwork's own build may replace them.
    let is_built_in = |namespace: &str| {
        plugins
            .iter()
            .any(|plugin| plugin.built_in && plugin.manifest.is_some() && plugin.namespace == namespace)
    };
    defaults::add(&mut hints, is_built_in);
    for plugin in plugins {
        let ManifestSettings { namespace, settings } = &plugin.host_settings;
        for setting in settings {
            hints.add_host_setting(namespace, setting.clone());
        }
        if let Some(setting) = plugin.manifest.as_ref().and_then(|manifest| manifest.clone_setting.as_ref()) {
            hints.add_clone_setting(namespace, setting);
        }
        for rules in &plugin.types {
            // A group, such as a Terraform module, is one resource with many objects. Its plugin configures the
            // providers that its target names, so each of those must be allowed too.
            if rules.abilities().groups_objects {
                hints.add_nested_targets(&plugin.namespace);
            }
            if rules.descriptor().is_some_and(|descriptor| descriptor.holds_only_secret == Some(true)) {
                hints.add_secret_only_store(rules.schema().type_name.as_str(), None);
            }
            for content in rules.descriptor().into_iter().flat_map(|descriptor| &descriptor.contents) {
                hints.add_content(rules.schema().type_name.clone(), content.clone());
            }
        }
    }
    hints
}
