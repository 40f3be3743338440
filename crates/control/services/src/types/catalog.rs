//! The catalog of resource types: platform types, custom types, plugin types, generators and `target`.

use crate::error::ControlError;
use crate::services::Services;
use crate::types::generator_type::{self, GeneratorRules};
use crate::types::target_type::TargetRules;
use formwork_core_model::target::is_target;
use formwork_core_model::{
    Catalog, ConfigShape, Object, PluginHints, ResourceKind, Row, RowObject, TARGET_TYPE, TypeName, TypeRules,
};
use formwork_engine::versions::{Provider, VersionChoice};
use formwork_forma_model::Schemas;
use formwork_forma_model::extract::ExtractWriter;
use formwork_handler::CustomTypes;
use formwork_platform::PlatformCatalog;
use formwork_plugin::{PluginType, ResourcePlugin};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The types served outside this process, in addition to the platform's. The default is none.
#[derive(Default)]
pub struct OutsideTypes {
    /// The custom types that the operator registered.
    pub custom: CustomTypes,
    /// The types of plugins.
    pub plugins: PluginTypes,
    /// The parts of this machine that their targets may reach; `None` checks nothing, which suits only plugins that
    /// cannot reach it.
    pub host: Option<crate::host::host_access::HostAccess>,
    /// The evaluator of rules. Without one, a rule stops every plan.
    pub rules: Option<Arc<dyn crate::services::rule_engine::RuleEngine>>,
}

impl From<CustomTypes> for OutsideTypes {
    fn from(custom: CustomTypes) -> Self {
        Self { custom, ..Self::default() }
    }
}

/// The types of plugins, and the plugins that serve them. The default is none.
#[derive(Default)]
pub struct PluginTypes {
    /// The types that can be declared.
    pub catalog: Option<Arc<dyn Catalog>>,
    /// The hints of the plugins, including those that are broken, disabled or missing.
    pub hints: Arc<PluginHints>,
    /// Each plugin with its types. A type that is in the catalog but is not served has a broken plugin.
    pub served: Vec<(Arc<dyn ResourcePlugin>, Vec<TypeName>)>,
    /// The plugins that serve every type of their namespace. Their types are listed only when they are needed.
    pub namespaces: Vec<Arc<dyn ResourcePlugin>>,
    /// The installed versions of those plugins. The catalog and the schemas must follow the [`VersionChoice`] of the task.
    pub providers: Vec<Provider>,
    /// The schemas of the types, for extracting code from existing resources.
    pub schemas: Option<Arc<dyn Schemas>>,
    /// The writer of extracts, which can import those schemas. Without one, extracting fails.
    pub writer: Option<Arc<dyn ExtractWriter>>,
    /// The plugins themselves, by name.
    pub installed: Vec<InstalledPlugin>,
}

/// The public description of a plugin. It reveals nothing about the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstalledPlugin {
    /// Its name.
    pub name: String,
    /// The version that is used.
    pub version: String,
    /// The first segment of its types.
    pub namespace: String,
    /// Its usable types: none if it is broken or disabled.
    pub types: Vec<TypeName>,
    /// The SHA-256 of the archive that its files are from, if any.
    pub archive_checksum: Option<String>,
    /// The digest of its schema, unless it is built in or a provider's.
    pub schema_digest: Option<String>,
}

/// The resource types of a target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TargetTypes {
    /// Those that discovery lists.
    pub listed: Vec<TypeName>,
    /// Those that it lists only if a request names them.
    pub on_request: Vec<TypeName>,
    /// Those that it cannot list.
    pub unlistable: Vec<TypeName>,
}

/// All types of an instance, with those of providers in the versions that the task has chosen. They are fixed for the life
/// of the process, so a deploy never sees two different sets.
pub struct TypeCatalog {
    platform: Arc<PlatformCatalog>,
    custom: CustomTypes,
    plugins: Option<Arc<dyn Catalog>>,
    hints: Arc<PluginHints>,
    namespaces: Vec<Arc<dyn ResourcePlugin>>,
    providers: Vec<Provider>,
    target: Arc<TargetRules>,
    generators: [Arc<GeneratorRules>; 2],
}

impl TypeCatalog {
    pub fn new(
        platform: Arc<PlatformCatalog>,
        custom: CustomTypes,
        plugins: Option<Arc<dyn Catalog>>,
        hints: Arc<PluginHints>,
        namespaces: Vec<Arc<dyn ResourcePlugin>>,
    ) -> Self {
        let target = Arc::new(TargetRules::new());
        let generators = generator_type::TYPES.map(|name| Arc::new(GeneratorRules::new(name)));
        Self { platform, custom, plugins, hints, namespaces, providers: Vec::new(), target, generators }
    }

    /// The same catalog with the installed versions of providers.
    #[must_use]
    pub fn with_providers(self, providers: Vec<Provider>) -> Self {
        Self { providers, ..self }
    }

    /// The hints of the plugins.
    pub fn hints(&self) -> &PluginHints {
        &self.hints
    }

    /// The plugin that serves a whole namespace, as that of a Terraform provider does.
    pub fn provider_of(&self, namespace: &str) -> Option<&Arc<dyn ResourcePlugin>> {
        let provider =
            self.providers.iter().find(|provider| provider.namespace.eq_ignore_ascii_case(namespace));
        let chosen =
            provider.and_then(|provider| provider.plugin(&VersionChoice::version_of(&provider.name)?));
        chosen.or_else(|| {
            self.namespaces.iter().find(|plugin| plugin.namespace().eq_ignore_ascii_case(namespace))
        })
    }

    /// The installed providers.
    pub fn providers(&self) -> &[Provider] {
        &self.providers
    }

    /// The builds of all providers, as one text.
    pub fn provider_versions(&self) -> String {
        let plugins = self.namespaces.iter().filter_map(|plugin| self.provider_of(plugin.namespace()));
        let versions: BTreeSet<String> = plugins.filter_map(|plugin| plugin.provider_version()).collect();
        Vec::from_iter(versions).join(", ")
    }

    /// The types of the plugin that serves a whole namespace, if one does.
    pub(crate) fn served_in(&self, namespace: &str) -> Option<Vec<PluginType>> {
        self.provider_of(namespace).map(|plugin| plugin.types())
    }

    /// Whether a type is served outside of this process: by a handler or a plugin.
    pub fn is_outside(&self, name: &TypeName) -> bool {
        self.platform.get(name).is_none() && self.outside(name).is_some()
    }

    /// The objects inside a row's own, as they were last applied.
    pub fn inner_objects<'a>(&self, object: &'a Object) -> Vec<RowObject<'a>> {
        let mut all = self.kind_of(&object.type_name).objects_in(object, &object.echo);
        all.retain(RowObject::is_inner);
        all
    }

    /// Whether the resources of a type are groups of inner objects.
    pub fn is_group(&self, name: &TypeName) -> bool {
        self.kind_of(name) == ResourceKind::Group
    }

    /// Whether no plugin has a type in a target's namespace.
    pub fn lacks_plugin_for(&self, target: &Row) -> bool {
        let Some(namespace) = target.as_target().namespace() else { return false };
        self.served_in(namespace).is_none()
            && !self.names().iter().any(|name| is_in_namespace(name, namespace))
    }

    /// The types that discovery lists on a target unless it is asked for others.
    pub fn discovered_at(&self, target: &Row) -> Vec<TypeName> {
        self.types_at(target).listed
    }

    /// The resource types of a target, by whether discovery can list them.
    pub fn types_at(&self, target: &Row) -> TargetTypes {
        let mut types = TargetTypes::default();
        let Some(namespace) = target.as_target().namespace() else { return types };
        if let Some(provider) = self.provider_of(namespace) {
            let hints = self.hints.discovery();
            for PluginType { name, capabilities, .. } in provider.types() {
                let is_listable = hints.also_listed.contains(&name)
                    || (capabilities.list
                        && self.get(&name).is_some_and(|rules| rules.discovery().is_some()));
                if is_listable && hints.on_request.contains(&name) {
                    types.on_request.push(name);
                } else if is_listable {
                    types.listed.push(name);
                } else if !provider.abilities(&name).data_source {
                    types.unlistable.push(name);
                }
            }
            return types;
        }
        // The rules of a large type are built on first use, so filter by name first.
        for name in self.names().into_iter().filter(|name| is_in_namespace(name, namespace)) {
            let Some(rules) = self.get(&name) else { continue };
            if !rules.target_namespace().is_some_and(|own| own.eq_ignore_ascii_case(namespace)) {
                continue;
            }
            if rules.discovery().is_some() {
                types.listed.push(name);
            } else if !rules.abilities().data_source {
                types.unlistable.push(name);
            }
        }
        types
    }

    /// The rules of a custom type, or else of a plugin's type.
    fn outside(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        self.custom.get(name).or_else(|| self.plugins.as_ref()?.get(name))
    }
}

impl Catalog for TypeCatalog {
    /// Looks a type up in order: `target`, generators, platform types, custom types, plugin types.
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        if is_target(name) {
            return Some(self.target.clone());
        }
        if let Some(rules) = self.generators.iter().find(|rules| rules.schema().type_name == *name) {
            return Some(rules.clone());
        }
        self.platform.get(name).or_else(|| self.outside(name))
    }

    /// The names of the platform, custom and plugin types. Generators are not listed.
    fn names(&self) -> Vec<TypeName> {
        let mut names = self.platform.names();
        names.extend(self.custom.names());
        let taken: BTreeSet<TypeName> = names.iter().cloned().collect();
        let plugins: Vec<TypeName> = self.plugins.iter().flat_map(|plugins| plugins.names()).collect();
        // Only the types of plugins use targets.
        let has_plugins = !plugins.is_empty();
        names.extend(plugins.into_iter().filter(|name| !taken.contains(name)));
        if has_plugins {
            names.push(TARGET_TYPE.into());
        }
        names
    }

    /// Asks the plugins whether a key of a target's configuration may change.
    fn config_may_change(&self, namespace: &str, key: &str) -> bool {
        self.plugins.as_ref().is_some_and(|plugins| plugins.config_may_change(namespace, key))
    }

    /// The shapes of configuration that the targets of a namespace accept.
    fn configs(&self, namespace: &str) -> Vec<ConfigShape> {
        self.plugins.as_ref().map_or_default(|plugins| plugins.configs(namespace))
    }
}

/// Lists the resource types and the installed plugins.
pub struct ResourceTypes {
    services: Arc<Services>,
}

impl ResourceTypes {
    pub fn new(services: &Arc<Services>) -> Self {
        Self { services: services.clone() }
    }

    /// The installed plugins. Like the list of types, this is visible to every authenticated caller.
    pub fn plugins(&self) -> Vec<InstalledPlugin> {
        self.services.installed.iter().map(|plugin| self.with_types(plugin)).collect()
    }

    /// Fills in the types of a plugin that serves a whole namespace, which are listed on demand.
    fn with_types(&self, plugin: &InstalledPlugin) -> InstalledPlugin {
        let mut plugin = plugin.clone();
        if let Some(served) = self.services.catalog.served_in(&plugin.namespace)
            && plugin.types.is_empty()
        {
            plugin.types.extend(served.into_iter().map(|plugin_type| plugin_type.name));
        }
        plugin
    }

    /// One of the [plugins](Self::plugins).
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`.
    pub fn plugin(&self, name: &str) -> Result<InstalledPlugin, ControlError> {
        let installed = &self.services.installed;
        installed
            .iter()
            .find(|plugin| plugin.name == name)
            .map(|plugin| self.with_types(plugin))
            .ok_or_else(|| ControlError::not_found("Plugin", name))
    }

    /// The types that exist.
    pub fn catalog(&self) -> Arc<dyn Catalog> {
        self.services.catalog.clone()
    }
}

fn is_in_namespace(name: &TypeName, namespace: &str) -> bool {
    name.as_str().split("::").next().is_some_and(|prefix| prefix.eq_ignore_ascii_case(namespace))
}
