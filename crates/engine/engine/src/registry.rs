//! Maps resource types to the plugins that serve them.

use crate::Monitor;
use crate::monitor::Monitored;
use crate::versions::{Provider, VersionChoice};
use formwork_core_model::{ErrorCode, Failure, PluginHints, TypeAbilities, TypeName, group};
use formwork_plugin::ResourcePlugin;
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Maps resource types to plugins. Plugins may be added while operations run: a step whose plugin is not registered
/// yet waits for up to [`EngineOptions::missing_plugin_millis`](crate::EngineOptions).
#[derive(Default)]
pub struct Registry {
    plugins: RwLock<BTreeMap<TypeName, Arc<dyn ResourcePlugin>>>,
    /// The plugins that serve every type of their namespace, apart from those in `plugins`.
    namespaces: RwLock<Vec<Arc<dyn ResourcePlugin>>>,
    /// The installed versions of those plugins, among which each task chooses.
    providers: Vec<Provider>,
    /// The lowest rate limit among each namespace's plugins, in calls per second.
    limits: RwLock<BTreeMap<String, u32>>,
    hints: Arc<PluginHints>,
    /// Signals that a plugin was registered.
    grown: watch::Sender<()>,
    monitor: Option<Arc<dyn Monitor>>,
    wrappers: RwLock<Vec<Wrapped>>,
}

/// A plugin and the wrapper that records its calls.
struct Wrapped {
    plugin: Arc<dyn ResourcePlugin>,
    wrapper: Arc<dyn ResourcePlugin>,
}

/// Two plugins claim one type.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("both `{first}` and `{second}` serve the type `{type_name}`")]
pub struct Clash {
    /// The type.
    pub type_name: TypeName,
    /// The namespace of the plugin that already serves it.
    pub first: String,
    /// The namespace of the plugin that was being registered.
    pub second: String,
}

impl Registry {
    /// A registry without plugins.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty registry that reports its plugins' calls to the monitor.
    pub fn monitored(monitor: Option<Arc<dyn Monitor>>) -> Self {
        Self { monitor, ..Self::default() }
    }

    /// The same registry with the plugins' hints. They hold whether or not a plugin is registered.
    #[must_use]
    pub fn with_hints(self, hints: Arc<PluginHints>) -> Self {
        Self { hints, ..self }
    }

    /// The same registry with the installed versions of providers. The default version of each is
    /// [registered](Self::register_namespace) as well.
    #[must_use]
    pub fn with_providers(self, mut providers: Vec<Provider>) -> Self {
        for installed in providers.iter_mut().flat_map(|provider| &mut provider.versions) {
            installed.plugin = self.wrapped(Arc::clone(&installed.plugin));
        }
        Self { providers, ..self }
    }

    pub(crate) fn providers(&self) -> &[Provider] {
        &self.providers
    }

    pub(crate) fn hints(&self) -> &Arc<PluginHints> {
        &self.hints
    }

    /// Wraps a plugin if there is a monitor or a debug log. Each is wrapped once, however often it is registered:
    /// callers tell plugins apart by their addresses.
    fn wrapped(&self, plugin: Arc<dyn ResourcePlugin>) -> Arc<dyn ResourcePlugin> {
        if self.monitor.is_none() && !crate::log::is_on() {
            return plugin;
        }
        let mut wrappers = self.wrappers.write();
        if let Some(known) = wrappers.iter().find(|known| Arc::ptr_eq(&known.plugin, &plugin)) {
            return known.wrapper.clone();
        }
        let wrapper: Arc<dyn ResourcePlugin> = Arc::new(Monitored::new(plugin.clone(), self.monitor.clone()));
        wrappers.push(Wrapped { plugin, wrapper: wrapper.clone() });
        wrapper
    }

    /// Registers a plugin for these types.
    ///
    /// # Errors
    /// [`Clash`] if another plugin serves one of them. Nothing is registered in that case.
    pub fn register(
        &self,
        plugin: Arc<dyn ResourcePlugin>,
        types: impl IntoIterator<Item = TypeName>,
    ) -> Result<(), Clash> {
        let types: Vec<TypeName> = types.into_iter().collect();
        {
            let mut plugins = self.plugins.write();
            for type_name in &types {
                if let Some(other) = plugins.get(type_name) {
                    return Err(Clash {
                        type_name: type_name.clone(),
                        first: other.namespace().to_owned(),
                        second: plugin.namespace().to_owned(),
                    });
                }
            }
            self.limit(&*plugin);
            let count = types.len();
            plugins.extend(types.into_iter().zip(std::iter::repeat_n(self.wrapped(plugin), count)));
        }
        self.grown.send_replace(());
        Ok(())
    }

    /// Registers a plugin for its whole namespace. It is not queried until the namespace is used, because it may
    /// have thousands of types.
    pub fn register_namespace(&self, plugin: Arc<dyn ResourcePlugin>) {
        self.namespaces.write().push(self.wrapped(plugin));
        self.grown.send_replace(());
    }

    /// The plugin that serves a whole namespace, in the version that this task has chosen.
    fn namespace_plugin(&self, namespace: &str) -> Option<Arc<dyn ResourcePlugin>> {
        let provider =
            self.providers.iter().find(|provider| provider.namespace.eq_ignore_ascii_case(namespace));
        if let Some(provider) = provider
            && let Some(version) = VersionChoice::version_of(&provider.name)
        {
            return provider.plugin(&version).cloned();
        }
        let plugins = self.namespaces.read();
        plugins.iter().find(|plugin| plugin.namespace().eq_ignore_ascii_case(namespace)).cloned()
    }

    /// Lowers the rate limit of a plugin's namespace to the one that the plugin declares.
    fn limit(&self, plugin: &dyn ResourcePlugin) {
        let limit = plugin.rate_limit().max_requests_per_second_for_namespace;
        if limit == 0 {
            return;
        }
        let mut limits = self.limits.write();
        let smallest = limits.entry(plugin.namespace().to_owned()).or_insert(limit);
        *smallest = limit.min(*smallest);
    }

    /// A namespace's rate limit in calls per second: the lowest that its plugins declare, or `None` if none does.
    pub(crate) fn rate_limit(&self, namespace: &str) -> Option<u32> {
        let known = self.limits.read().get(namespace).copied();
        let own = self
            .namespace_plugin(namespace)
            .map(|plugin| plugin.rate_limit().max_requests_per_second_for_namespace);
        known.into_iter().chain(own.filter(|limit| *limit > 0)).min()
    }

    /// The plugin that serves a type, in the version that this task has chosen. All types of one plugin give the same
    /// pointer.
    pub fn plugin(&self, type_name: &TypeName) -> Option<Arc<dyn ResourcePlugin>> {
        let own = self.plugins.read().get(type_name).cloned();
        own.or_else(|| self.namespace_plugin(type_name.as_str().split_once("::")?.0))
    }

    /// Why no plugin serves a type, if other versions of its provider are installed than the chosen one.
    pub fn missing_version(&self, type_name: &TypeName) -> Option<String> {
        let provider = self.providers.iter().find(|provider| provider.serves(type_name))?;
        Some(provider.not_installed(&provider.chosen_version()))
    }

    /// The plugin that serves a type, or a failure that names the type (INV-17).
    pub(crate) fn require(&self, type_name: &TypeName) -> Result<Arc<dyn ResourcePlugin>, Failure> {
        self.plugin(type_name).ok_or_else(|| self.missing(type_name))
    }

    /// The failure for a type that no plugin serves.
    pub(crate) fn missing(&self, type_name: &TypeName) -> Failure {
        let message = self
            .missing_version(type_name)
            .unwrap_or_else(|| format!("no plugin serves the type `{type_name}`"));
        Failure::new(ErrorCode::PluginUnavailable, message)
            .meta(serde_json::json!({ "resource_type": type_name.as_str() }))
    }

    /// The abilities of a type, whichever version of its provider has it. `None` if no plugin serves it.
    pub(crate) fn abilities(&self, type_name: &TypeName) -> Option<TypeAbilities> {
        let chosen = self.plugin(type_name).map(|plugin| plugin.abilities(type_name));
        let providers = self.providers.iter().filter(|provider| provider.serves(type_name));
        let others =
            providers.flat_map(|provider| &provider.versions).map(|other| other.plugin.abilities(type_name));
        chosen.into_iter().chain(others).find(|abilities| *abilities != TypeAbilities::default()).or(chosen)
    }

    /// Whether a secret that a write returned and a read lacks has been removed. Other plugins may just leave it out.
    pub(crate) fn has_complete_reads(&self, type_name: &TypeName) -> bool {
        // The responses of platform and custom types are made from reads.
        let Some((namespace, _)) = type_name.as_str().split_once("::") else { return true };
        self.hints.has_complete_reads(namespace)
            || self.plugin(type_name).is_some_and(|plugin| plugin.abilities(type_name).plans)
    }

    /// Whether the resources of a type are [groups](group).
    pub fn is_group(&self, type_name: &TypeName) -> bool {
        let abilities = self.plugin(type_name).map(|plugin| plugin.abilities(type_name));
        group::is_group(type_name, abilities.unwrap_or_default())
    }

    /// Whether a type's plugin can be asked for a [report](formwork_core_model::report). The plugin protocol has no such
    /// request, so only the plugins that run modules and providers can.
    pub fn gives_reports(&self, type_name: &TypeName) -> bool {
        let has_own_plugin = self.plugins.read().contains_key(type_name);
        group::is_module_call(type_name)
            || !has_own_plugin && self.providers.iter().any(|provider| provider.serves(type_name))
    }

    /// The plugin that serves the first type of a namespace.
    pub(crate) fn plugin_of_namespace(&self, namespace: &str) -> Option<Arc<dyn ResourcePlugin>> {
        let plugins = self.plugins.read();
        let first = plugins.values().find(|plugin| plugin.namespace().eq_ignore_ascii_case(namespace));
        first.cloned().or_else(|| self.namespace_plugin(namespace))
    }

    /// Whether a server can confine the calls at a namespace's targets as it does code that was sent.
    pub fn can_confine(&self, namespace: &str) -> bool {
        self.plugin_of_namespace(namespace)
            .is_some_and(|plugin| crate::terraform::config::is_confinable(&*plugin))
    }

    /// Waits until a type has a plugin, or the timeout elapses.
    pub(crate) async fn wait_for_plugin(&self, type_name: &TypeName, within: Duration) {
        let mut grown = self.grown.subscribe();
        let served = grown.wait_for(|()| self.plugin(type_name).is_some());
        // The caller checks the registry to learn whether the plugin arrived.
        let _ = tokio::time::timeout(within, served).await;
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plugins = self.plugins.read();
        formatter
            .debug_map()
            .entries(plugins.iter().map(|(type_name, plugin)| (type_name.as_str(), plugin.namespace())))
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_modules_and_providers_are_asked_for_reports() {
        let registry = Registry::new().with_providers(vec![Provider {
            name: "aws".to_owned(),
            namespace: "AWS".to_owned(),
            address: "hashicorp/aws".to_owned(),
            versions: Vec::new(),
            written_by: |_, _| None,
            presumed_writer: None,
        }]);
        assert!(registry.gives_reports(&group::module_call_type()));
        assert!(registry.gives_reports(&"AWS::S3::Bucket".into()));
        assert!(!registry.gives_reports(&"ACME::Store::Blob".into()));
    }
}
