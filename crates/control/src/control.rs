//! The use cases' common ground: what they are made of, how they start and stop.

use crate::access::PlatformDirectory;
use crate::blocking::BlockingPool;
use crate::conventions::FrontEndConventions;
use crate::deploy::{Deployer, DeployerParts};
use crate::finish::Finisher;
use crate::formation::MaskedTemplates;
use crate::tally::Tally;
use crate::target_type::TargetPlugin;
use crate::{ControlError, InstalledPlugin, OutsideTypes, PluginTypes, TypeCatalog, instance};
use formwork_engine::{Clock, Engine, EngineOptions, Registry};
use formwork_forma_model::Schemas;
use formwork_forma_model::extract::ExtractWriter;
use formwork_formation::Limits;
use formwork_handler::CustomTypes;
use formwork_identity::Authenticator;
use formwork_model::{Catalog, InstanceKey, OperationId, OwnerId, ProjectId, TARGET_TYPE, TypeName};
use formwork_platform::Platform;
use formwork_plugin::ResourcePlugin;
use formwork_store_core::{Reader, Store};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// How [`Control`] behaves.
#[derive(Clone, Debug)]
pub struct ControlOptions {
    /// Bounds of templates.
    pub limits: Limits,
    /// How the engine behaves, with the owner that holds its leases.
    pub engine: EngineOptions,
}

/// All use cases, over one store.
pub struct Control {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) platform: Arc<Platform>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) schemas: Option<Arc<dyn Schemas>>,
    pub(crate) writer: Option<Arc<dyn ExtractWriter>>,
    installed: Vec<InstalledPlugin>,
    pub(crate) key: InstanceKey,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) limits: Limits,
    pub(crate) default_project: DefaultProject,
    pub(crate) authenticator: Authenticator,
    pub(crate) masked_templates: MaskedTemplates,
    pub(crate) deployer: Deployer,
    pub(crate) blocking: BlockingPool,
    pub(crate) tally: Tally,
}

/// The project that is meant where nothing names one; known once the store is open.
#[derive(Debug, Default)]
pub(crate) struct DefaultProject(OnceLock<ProjectId>);

impl DefaultProject {
    pub(crate) fn get(&self) -> Option<&ProjectId> {
        self.0.get()
    }
}

impl Control {
    /// Opens the use cases over a store: makes the project `default` if there is none. Nothing is
    /// recovered yet: see [`recover`](Self::recover).
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE` where the store belongs to another instance key; faults of the store.
    pub async fn open(
        store: Arc<dyn Store>,
        key: InstanceKey,
        clock: Arc<dyn Clock>,
        options: ControlOptions,
    ) -> Result<Arc<Self>, ControlError> {
        Self::open_with(store, key, clock, options, OutsideTypes::default()).await
    }

    /// Opens the use cases with types beside those of the platform.
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE` where the store belongs to another instance key; faults of the store.
    pub async fn open_with(
        store: Arc<dyn Store>,
        key: InstanceKey,
        clock: Arc<dyn Clock>,
        options: ControlOptions,
        outside: impl Into<OutsideTypes>,
    ) -> Result<Arc<Self>, ControlError> {
        let OutsideTypes { custom, plugins } = outside.into();
        instance::claim(&*store, &key).await?;
        let key = instance::with_inheritance(&*store.reader(), key).await?;
        let platform = Platform::new(store.clone(), key.clone());
        let PluginTypes { catalog: declared, served, namespaces, schemas, writer, installed } = plugins;
        let registry = Arc::new(registry(&platform, &custom, served, &clock, &options.engine)?);
        for plugin in &namespaces {
            registry.register_namespace(plugin.clone());
        }
        let catalog = Arc::new(TypeCatalog::new(Platform::catalog(), custom, declared, namespaces));
        let reader = store.reader();
        let hooks = Arc::new(Finisher { reader: reader.clone(), engine: OnceLock::new() });
        let engine = Engine::new(
            store.clone(),
            registry.clone(),
            key.clone(),
            clock.clone(),
            hooks.clone(),
            options.engine,
        );
        let _ = hooks.engine.set(Arc::downgrade(&engine));
        let deployer = Deployer::new(DeployerParts {
            store: store.clone(),
            engine: engine.clone(),
            registry: registry.clone(),
            platform: platform.clone(),
            catalog: catalog.clone(),
            key: key.clone(),
            clock: clock.clone(),
            conventions: &FrontEndConventions,
        });
        let control = Self {
            store,
            authenticator: Authenticator::new(
                reader.clone(),
                key.clone(),
                Arc::new(PlatformDirectory(platform.clone())),
            ),
            reader,
            engine,
            registry,
            platform,
            catalog,
            schemas,
            writer,
            installed,
            key,
            clock,
            limits: options.limits,
            default_project: DefaultProject::default(),
            masked_templates: MaskedTemplates::default(),
            deployer,
            blocking: BlockingPool::default(),
            tally: Tally::default(),
        };
        let project = control.default_project().await?;
        let _ = control.default_project.0.set(project.id);
        Ok(Arc::new(control))
    }

    /// Takes over what unfinished operations a dead process left, and names them.
    ///
    /// # Errors
    /// Faults of the store. An operation that can't be read is reported and left alone.
    pub async fn recover(
        &self,
        is_dead: &(dyn Fn(&OwnerId) -> bool + Send + Sync),
    ) -> Result<Vec<OperationId>, ControlError> {
        // A server that outlived a rotation of the key could not decrypt what it takes over.
        instance::claim(&*self.store, &self.key).await?;
        let handles = self.engine.recover(is_dead).await?;
        Ok(handles.iter().map(|handle| handle.id().clone()).collect())
    }

    /// The operations that run in this process.
    pub fn running(&self) -> Vec<OperationId> {
        self.engine.running().iter().map(|handle| handle.id().clone()).collect()
    }

    /// Stops: nothing new starts, what is in flight may end within `grace`, the rest is left to be
    /// recovered.
    pub async fn shutdown(&self, grace: Duration) {
        self.engine.shutdown(grace).await;
    }

    /// The plugins that are installed. Like the types that exist, that is no secret from whoever is signed in.
    pub fn plugins(&self) -> Vec<InstalledPlugin> {
        self.installed.iter().map(|plugin| self.with_types(plugin)).collect()
    }

    /// A plugin that serves a whole namespace lists its types only now.
    fn with_types(&self, plugin: &InstalledPlugin) -> InstalledPlugin {
        let mut plugin = plugin.clone();
        let served = self.catalog.served_in(&plugin.namespace).filter(|_| plugin.types.is_empty());
        plugin.types.extend(served.into_iter().flatten().map(|served| served.name));
        plugin
    }

    /// One of the [plugins](Self::plugins).
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`.
    pub fn plugin(&self, name: &str) -> Result<InstalledPlugin, ControlError> {
        self.installed
            .iter()
            .find(|plugin| plugin.name == name)
            .map(|plugin| self.with_types(plugin))
            .ok_or_else(|| ControlError::not_found("Plugin", name))
    }

    /// The types that exist.
    pub fn catalog(&self) -> Arc<dyn Catalog> {
        self.catalog.clone()
    }
}

/// Which plugin serves which type. That no custom type is one of the platform's was checked when
/// the custom types were read.
fn registry(
    platform: &Arc<Platform>,
    custom: &CustomTypes,
    plugins: Vec<(Arc<dyn ResourcePlugin>, Vec<TypeName>)>,
    clock: &Arc<dyn Clock>,
    options: &EngineOptions,
) -> Result<Registry, ControlError> {
    let clash = |clash: formwork_engine::Clash| {
        ControlError::new(formwork_model::WireCode::InternalError, clash.to_string())
    };
    let registry = Registry::monitored(options.monitor.clone());
    registry.register(platform.clone(), Platform::catalog().names()).map_err(clash)?;
    registry.register(Arc::new(TargetPlugin), [TARGET_TYPE.into()]).map_err(clash)?;
    let clock = clock.clone();
    let now: formwork_handler::Now = Arc::new(move || clock.now());
    for (type_name, plugin) in custom.plugins(&now) {
        registry.register(plugin, [type_name]).map_err(clash)?;
    }
    for (plugin, types) in plugins {
        for type_name in types {
            // Whatever is wrong with a plugin is no reason not to start: the type stays with who has it.
            if let Err(clash) = registry.register(plugin.clone(), [type_name]) {
                tracing::warn!("{clash}; keeping the first");
            }
        }
    }
    Ok(registry)
}
