//! Builds the stages in their order, each with the parts that it needs.

use crate::approval::Approvals;
use crate::assess::Assessor;
use crate::assess::locks::LockChecker;
use crate::assess::rules::RuleRunner;
use crate::authorise::EffectAuthoriser;
use crate::authorise::host::HostChecker;
use crate::consult::ProviderPlanner;
use crate::consult::shown_reads::ShownReads;
use crate::import::Importer;
use crate::locate::Locator;
use crate::observe::Observer;
use crate::prepare::Preparer;
use crate::sent_code::SentCode;
use crate::shared::handler_limits::HandlerLimits;
use crate::shared::versions::VersionKeeper;
use crate::start::Starter;
use formwork_engine::Engine;
use formwork_services::services::Services;
use formwork_store_core::Store;
use std::sync::Arc;

/// The stages that all front ends share. It has no behaviour of its own.
pub struct Pipeline {
    pub versions: Arc<VersionKeeper>,
    pub host: Arc<HostChecker>,
    pub authoriser: Arc<EffectAuthoriser>,
    pub locator: Arc<Locator>,
    pub approvals: Arc<Approvals>,
    pub sent_code: Arc<SentCode>,
    pub observer: Arc<Observer>,
    pub importer: Arc<Importer>,
    pub provider_planner: Arc<ProviderPlanner>,
    pub preparer: Arc<Preparer>,
    pub locks: Arc<LockChecker>,
    pub rules: Arc<RuleRunner>,
    pub assessor: Arc<Assessor>,
    pub starter: Arc<Starter>,
}

impl Pipeline {
    /// Builds the stages. The engine stays private to them, so [`Starter::start`] is the only way to start an
    /// operation.
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, engine: &Arc<Engine>) -> Self {
        let handler_limits = Arc::<HandlerLimits>::default();
        let versions = Arc::new(VersionKeeper { store: store.clone(), engine: engine.clone() });
        let host = Arc::new(HostChecker { services: services.clone(), store: store.clone() });
        let authoriser = Arc::new(EffectAuthoriser {
            services: services.clone(),
            host: host.clone(),
            store: store.clone(),
        });
        let locator =
            Arc::new(Locator { services: services.clone(), store: store.clone(), engine: engine.clone() });
        let approvals = Arc::new(Approvals { services: services.clone(), locator: locator.clone() });
        let sent_code = Arc::new(SentCode {
            services: services.clone(),
            access: services.host.as_ref().and_then(|host| host.sent_code.clone()),
            modules: services.host.as_ref().and_then(|host| host.modules.clone()),
            approvals: approvals.clone(),
            store: store.clone(),
        });
        let observer = Arc::new(Observer {
            services: services.clone(),
            sent_code: sent_code.clone(),
            host: host.clone(),
            locator: locator.clone(),
            engine: engine.clone(),
            handler_limits: handler_limits.clone(),
        });
        let importer = Arc::new(Importer {
            services: services.clone(),
            sent_code: sent_code.clone(),
            host: host.clone(),
            locator: locator.clone(),
            observer: observer.clone(),
            engine: engine.clone(),
            handler_limits: handler_limits.clone(),
        });
        let provider_planner = Arc::new(ProviderPlanner {
            services: services.clone(),
            locator: locator.clone(),
            sent_code: sent_code.clone(),
            versions: versions.clone(),
            host: host.clone(),
            engine: engine.clone(),
            handler_limits: handler_limits.clone(),
            shown_reads: ShownReads::default(),
        });
        let preparer = Arc::new(Preparer { services: services.clone(), observer: observer.clone() });
        let locks = Arc::new(LockChecker { services: services.clone(), engine: engine.clone() });
        let rules = Arc::new(RuleRunner::new(services));
        let assessor = Arc::new(Assessor {
            services: services.clone(),
            sent_code: sent_code.clone(),
            versions: versions.clone(),
            store: store.clone(),
            host: host.clone(),
            handler_limits: handler_limits.clone(),
            locks: locks.clone(),
            locator: locator.clone(),
            observer: observer.clone(),
            rules: rules.clone(),
            approvals: approvals.clone(),
            engine: engine.clone(),
            deletion_rules: &formwork_platform::PlatformDeletionRules,
        });
        let starter = Arc::new(Starter {
            services: services.clone(),
            versions: versions.clone(),
            locks: locks.clone(),
            locator: locator.clone(),
            engine: engine.clone(),
        });
        Self {
            versions,
            host,
            authoriser,
            locator,
            approvals,
            sent_code,
            observer,
            importer,
            provider_planner,
            preparer,
            locks,
            rules,
            assessor,
            starter,
        }
    }
}
