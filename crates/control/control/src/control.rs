//! The composition root: builds the engine, the deploy pipeline and every use case, and hands the use cases out.

use crate::finish::Finisher;
use crate::gate::Gatekeeper;
use crate::history::History;
use crate::inventory::{DriftReports, Extractor, FormaGraphs, Inventory, Lookups, Monitoring};
use crate::objects::{Projects, Resources, default_project};
use crate::overview::Overview;
use crate::rules::Rules;
use formwork_access::Authoriser;
use formwork_access::audit_log::AuditLog;
use formwork_access::authenticate::{Authentication, PlatformDirectory};
use formwork_access::logins::Logins;
use formwork_access::sign_on::{IdentityProviders, SignIn, SignOnRules};
use formwork_access::tokens::Tokens;
use formwork_access::users::Users;
use formwork_background::discovery::Discovery;
use formwork_background::health::HealthMonitor;
use formwork_background::instance::{self, Instance};
use formwork_background::job_leases::JobLeases;
use formwork_background::reap::Reaper;
use formwork_background::restored::{RestoredWork, pause_restored};
use formwork_background::rotations::RotationSchedules;
use formwork_background::stack_policies::StackPolicies;
use formwork_background::sync::Syncer;
use formwork_commands::conventions::FrontEndConventions;
use formwork_commands::formae::{Formae, State};
use formwork_commands::operations::Operations;
use formwork_commands::planning::FormaPlanner;
use formwork_commands::template::{FormationViews, Formations, Templates};
use formwork_commands::undo::restore::Restorer;
use formwork_core_model::{Catalog, InstanceKey, TARGET_TYPE, TypeName};
use formwork_deploy::authorise::host::HostGuard;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::sent_code::SentCode;
use formwork_engine::{Clock, Engine, EngineOptions, Registry};
use formwork_formation::Limits;
use formwork_handler::CustomTypes;
use formwork_identity::Authenticator;
use formwork_platform::Platform;
use formwork_plugin::ResourcePlugin;
use formwork_reviews::Reviews;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::services::engine::{ProviderReads, RunningOperations};
use formwork_services::services::notifier::Notifier;
use formwork_services::services::pending_restores::PendingRestores;
use formwork_services::types::catalog::{OutsideTypes, PluginTypes, ResourceTypes, TypeCatalog};
use formwork_services::types::generator_type::{self, GeneratorPlugin};
use formwork_services::types::target_type::TargetPlugin;
use formwork_store_core::Store;
use futures_util::future::{BoxFuture, try_join};
use std::sync::Arc;

/// The options of [`Control`].
#[derive(Clone, Debug)]
pub struct ControlOptions {
    /// The limits on templates.
    pub limits: Limits,
    /// The options of the engine, including the owner of its leases.
    pub engine: EngineOptions,
}

/// The use cases of one store, with a field for each. It has no behaviour of its own.
pub struct Control {
    /// Identifies the caller of a request from its bearer token.
    pub authentication: Authentication,
    /// Lists the entries of the audit log.
    pub audit_log: AuditLog,
    /// Manages users, their policies and their logins.
    pub users: Arc<Users>,
    /// Creates, lists and deletes access tokens.
    pub tokens: Arc<Tokens>,
    /// Lists and ends logins, and describes the caller.
    pub logins: Arc<Logins>,
    /// Manages identity providers.
    pub identity_providers: IdentityProviders,
    /// Manages sign-on rules.
    pub sign_on_rules: SignOnRules,
    /// Signs in people and CI jobs through identity providers.
    pub sign_in: SignIn,
    /// Checks the store's instance key, recovers unfinished operations and shuts the engine down.
    pub instance: Arc<Instance>,
    /// Lists the resource types and the installed plugins.
    pub types: ResourceTypes,
    /// Lists, follows and cancels operations.
    pub operations: Arc<Operations>,
    /// Shows who changed what, and when.
    pub history: History,
    /// Summarises the stacks, the resources and the references of a project.
    pub overview: Overview,
    /// Prepares the webhook deliveries of the events about stacks.
    pub notifier: Arc<Notifier>,
    /// Submits, decides and applies reviews, and sets the stacks that require them.
    pub reviews: Arc<Reviews>,
    /// Runs the schedules of generators.
    pub rotation_schedules: RotationSchedules,
    /// Stores and tests the rules that judge plans.
    pub rules: Rules,
    /// Stores, reads and prunes the code that callers send.
    pub sent_code: Arc<SentCode>,
    /// Checks and lowers templates, independently of any formation.
    pub templates: Arc<Templates>,
    /// Shows formations with their revisions and operations.
    pub formation_views: Arc<FormationViews>,
    /// Plans, creates, updates and deletes formations, and applies saved plans.
    pub formations: Arc<Formations>,
    /// Checks, plans, applies and destroys formae.
    pub formae: Arc<Formae>,
    /// Shows and edits the state of forma stacks, and resolves their outputs.
    pub state: Arc<State>,
    /// Reads managed objects from their providers and records drift.
    pub sync: Syncer,
    /// Finds unmanaged resources on targets and records them.
    pub discovery: Discovery,
    /// Enforces the TTL and auto-reconcile policies of stacks.
    pub stack_policies: StackPolicies,
    /// Reaps targets that have been unreachable for too long.
    pub reaper: Reaper,
    /// Assigns each background job to one of the agents that share a store.
    pub job_leases: JobLeases,
    /// Lists, resumes and discards the work that a restore has paused.
    pub restored_work: RestoredWork,
    /// Lists and counts the stacks, resources, targets and policies of a project.
    pub inventory: Inventory,
    /// Reads objects from their providers and reports their drift.
    pub drift_reports: DriftReports,
    /// Builds the dependency graph of a forma.
    pub forma_graphs: FormaGraphs,
    /// Reads data sources and outputs for a forma that is being evaluated.
    pub lookups: Lookups,
    /// Generates formae and templates from the state, from discovered resources and from Terraform state.
    pub extractor: Extractor,
    /// Collects the figures for the metrics endpoint.
    pub monitoring: Monitoring,
    /// Creates, lists, updates and deletes projects.
    pub projects: Projects,
    /// Reads and writes platform resources directly, outside any deploy.
    pub resources: Arc<Resources>,
    /// Runs the first permission check of a use case for a request whose body is invalid.
    pub gatekeeper: Gatekeeper,
}

impl Control {
    /// Opens the use cases over a store, and creates the project `default` if there is none. Unfinished operations
    /// wait for [`Instance::recover`].
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE` if the store belongs to another instance key; store failures.
    pub fn open(
        store: Arc<dyn Store>,
        key: InstanceKey,
        clock: Arc<dyn Clock>,
        options: ControlOptions,
    ) -> BoxFuture<'static, Result<Arc<Self>, ControlError>> {
        Self::open_with(store, key, clock, options, OutsideTypes::default())
    }

    /// Opens the use cases with custom and plugin types in addition to the platform's.
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE` if the store belongs to another instance key; store failures.
    pub fn open_with(
        store: Arc<dyn Store>,
        key: InstanceKey,
        clock: Arc<dyn Clock>,
        options: ControlOptions,
        outside: OutsideTypes,
    ) -> BoxFuture<'static, Result<Arc<Self>, ControlError>> {
        Box::pin(async move {
            let OutsideTypes { custom, plugins, host, rules } = outside;
            let host = host.map(Arc::new);
            // Refuse a store that belongs to another instance key before anything is read or written.
            let key = instance::claim(&*store, key).await?;
            store.bind_to_key(&key);
            let reader = store.reader();
            // The work in a restored backup must be paused before any use case can act on it.
            let (_, default_project) =
                try_join(pause_restored(&*store, &key), default_project(&*store)).await?;
            let platform = Platform::new(store.clone(), key.clone());
            let PluginTypes {
                catalog: declared,
                hints,
                served,
                namespaces,
                providers,
                schemas,
                writer,
                installed,
            } = plugins;
            let guard = host.clone().map(|host| HostGuard {
                host,
                hints: hints.clone(),
                reader: reader.clone(),
                key: key.clone(),
            });
            let registry = Arc::new(
                registry(
                    &platform,
                    TargetPlugin(guard.map(|guard| Box::new(guard) as _)),
                    &custom,
                    served,
                    &clock,
                    &options.engine,
                )?
                .with_hints(hints.clone())
                .with_providers(providers.clone()),
            );
            for plugin in &namespaces {
                registry.register_namespace(plugin.clone());
            }
            let directory = Arc::new(PlatformDirectory(platform.clone()));
            let authenticator = Arc::new(Authenticator::new(reader.clone(), key.clone(), directory));
            let notifier = Arc::new(Notifier::new(reader.clone(), key.clone(), authenticator.clone()));
            let pending_restores = Arc::new(PendingRestores::new(options.engine.owner.clone()));
            let hooks = Arc::new(Finisher {
                reader: reader.clone(),
                notifier: notifier.clone(),
                pending_restores: pending_restores.clone(),
            });
            let engine = Engine::new(
                store.clone(),
                registry.clone(),
                key.clone(),
                clock.clone(),
                hooks,
                options.engine,
            );
            let catalog = TypeCatalog::new(Platform::catalog(), custom, declared, hints, namespaces);
            let services = Arc::new(Services {
                conventions: &FrontEndConventions,
                pending_restores,
                authenticator,
                notifier,
                catalog: Arc::new(catalog.with_providers(providers)),
                runs: RunningOperations::new(engine.clone()),
                providers: ProviderReads::new(engine.clone()),
                limits: options.limits,
                tally: Arc::default(),
                reader,
                registry,
                schemas,
                writer,
                installed,
                host,
                rules,
                key,
                clock,
                default_project: default_project.id,
            });
            let pipeline = Arc::new(Pipeline::new(&services, &store, &engine));
            Ok(Arc::new(Self::assemble(&services, &store, &platform, &pipeline)))
        })
    }

    /// Builds each part after the parts that it uses. Only a part that is given `store` or `platform` writes by itself.
    fn assemble(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        platform: &Arc<Platform>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        let authoriser = Arc::new(Authoriser::new(services, store));
        let users = Arc::new(Users::new(services, store, &authoriser));
        let tokens = Arc::new(Tokens::new(services, store, &authoriser));
        let logins = Arc::new(Logins::new(services, store, &authoriser));
        let templates = Arc::new(Templates::new(services, &authoriser, pipeline));
        let formation_views = Arc::new(FormationViews::new(services, &authoriser, &templates));
        let formations =
            Arc::new(Formations::new(services, store, platform, &authoriser, &templates, pipeline));
        let planner = Arc::new(FormaPlanner::new(services, pipeline));
        let restorer = Arc::new(Restorer::new(services, store, &planner, pipeline));
        let formae = Arc::new(Formae::new(services, restorer.clone(), &authoriser, &planner, pipeline));
        let instance = Arc::new(Instance::new(services, store, &restorer));
        let health = Arc::new(HealthMonitor::new(services, store, pipeline));
        let resources = Arc::new(Resources::new(services, store, platform, &authoriser, pipeline));
        let operations = Arc::new(Operations::new(services, store, &authoriser, pipeline, restorer.clone()));
        let state = Arc::new(State::new(services, &authoriser, &planner, pipeline));
        let reviews =
            Arc::new(Reviews::new(services, store, &authoriser, &formae, &state, &formations, pipeline));
        Self {
            authentication: Authentication::new(services),
            audit_log: AuditLog::new(services, &authoriser),
            identity_providers: IdentityProviders::new(services, store, &authoriser),
            sign_on_rules: SignOnRules::new(services, store, &authoriser),
            sign_in: SignIn::new(services, store, &logins),
            types: ResourceTypes::new(services),
            history: History::new(services, &operations, pipeline),
            notifier: services.notifier.clone(),
            overview: Overview::new(services, &operations, pipeline),
            rotation_schedules: RotationSchedules::new(services, &formae, &reviews),
            reviews,
            sent_code: pipeline.sent_code.clone(),
            rules: Rules::new(services, store, &authoriser, pipeline),
            sync: Syncer::new(services, store, &authoriser, &health, pipeline),
            discovery: Discovery::new(services, store, &authoriser, &health, pipeline),
            stack_policies: StackPolicies::new(services, &authoriser, &formae, &planner, pipeline),
            reaper: Reaper::new(services, &authoriser, &health, &planner, pipeline),
            job_leases: JobLeases::new(services, store, &instance),
            restored_work: RestoredWork::new(services, store, &authoriser),
            inventory: Inventory::new(services, &formation_views, &health, pipeline),
            drift_reports: DriftReports::new(services, &formae, &planner, pipeline),
            forma_graphs: FormaGraphs::new(services, &planner),
            lookups: Lookups::new(services, &formation_views, &planner, pipeline),
            extractor: Extractor::new(services, &authoriser, &formation_views, pipeline),
            monitoring: Monitoring::new(services),
            projects: Projects::new(services, store, platform, &authoriser),
            gatekeeper: Gatekeeper::new(services, &authoriser, &users, &tokens, &formations, &resources),
            operations,
            state,
            users,
            tokens,
            logins,
            instance,
            templates,
            formation_views,
            formations,
            formae,
            resources,
        }
    }
}

/// Builds the registry that maps each type to its plugin. Custom types were checked for clashes with the
/// platform's when they were loaded.
fn registry(
    platform: &Arc<Platform>,
    targets: TargetPlugin,
    custom: &CustomTypes,
    plugins: Vec<(Arc<dyn ResourcePlugin>, Vec<TypeName>)>,
    clock: &Arc<dyn Clock>,
    options: &EngineOptions,
) -> Result<Registry, ControlError> {
    let clash = |clash: formwork_engine::Clash| {
        ControlError::new(formwork_core_model::ErrorCode::InternalError, clash.to_string())
    };
    let registry = Registry::monitored(options.monitor.clone());
    registry.register(platform.clone(), Platform::catalog().names()).map_err(clash)?;
    registry.register(Arc::new(targets), [TARGET_TYPE.into()]).map_err(clash)?;
    let generators = generator_type::TYPES.map(TypeName::from);
    registry.register(Arc::new(GeneratorPlugin(clock.clone())), generators).map_err(clash)?;
    let clock = clock.clone();
    let now: formwork_handler::Now = Arc::new(move || clock.now());
    for (type_name, plugin) in custom.plugins(&now) {
        registry.register(plugin, [type_name]).map_err(clash)?;
    }
    for (plugin, types) in plugins {
        for type_name in types {
            // A faulty plugin must not prevent startup, so the first registration of a type wins.
            if let Err(clash) = registry.register(plugin.clone(), [type_name]) {
                tracing::warn!("{clash}; keeping the first");
            }
        }
    }
    Ok(registry)
}
