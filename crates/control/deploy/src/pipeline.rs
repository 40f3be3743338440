//! Builds the stages in their order, each with the parts that it needs.

use crate::approval::Approvals;
use crate::assess::Assessor;
use crate::assess::locks::LockChecker;
use crate::assess::overwrite::OverwriteFinder;
use crate::assess::rules::RuleRunner;
use crate::authorise::EffectAuthoriser;
use crate::authorise::host::HostChecker;
use crate::consult::Consultant;
use crate::consult::shown_reads::ShownReads;
use crate::describe::Describer;
use crate::import::Importer;
use crate::locate::Locator;
use crate::observe::Observer;
use crate::observe::drift::DriftFinder;
use crate::prepare::Preparer;
use crate::sent_code::SentCode;
use formwork_services::services::conventions::StackConventions;
use crate::shared::handler_limits::HandlerLimits;
use crate::shared::history::confirmations::Confirmations;
use crate::shared::versions::VersionKeeper;
use crate::start::Starter;
use formwork_engine::Engine;
use formwork_services::services::Services;
use std::sync::Arc;

/// The stages that all front ends share. It has no behaviour of its own.
pub struct Pipeline {
    pub versions: Arc<VersionKeeper>,
    pub confirmations: Arc<Confirmations>,
    pub host: Arc<HostChecker>,
    pub authoriser: Arc<EffectAuthoriser>,
    pub locator: Arc<Locator>,
    pub approvals: Arc<Approvals>,
    pub sent_code: Arc<SentCode>,
    pub drift: Arc<DriftFinder>,
    pub observer: Arc<Observer>,
    pub importer: Arc<Importer>,
    pub consultant: Arc<Consultant>,
    pub preparer: Arc<Preparer>,
    pub describer: Arc<Describer>,
    pub overwrites: Arc<OverwriteFinder>,
    pub locks: Arc<LockChecker>,
    pub rules: Arc<RuleRunner>,
    pub assessor: Arc<Assessor>,
    pub starter: Arc<Starter>,
}

impl Pipeline {
    /// Builds the stages. The engine stays private to them, so [`Starter::start`] is the only way to start an
    /// operation.
    #[allow(clippy::too_many_lines, reason = "it only lists the parts of each stage")]
    pub fn new(
        services: &Services,
        engine: &Arc<Engine>,
        conventions: &'static dyn StackConventions,
    ) -> Self {
        let handler_limits = Arc::<HandlerLimits>::default();
        let versions = Arc::new(VersionKeeper { store: services.store.clone(), engine: engine.clone() });
        let confirmations = Arc::new(Confirmations { reader: services.reader.clone(), conventions });
        let host = Arc::new(HostChecker {
            store: services.store.clone(),
            clock: services.clock.clone(),
            conventions,
            key: services.key.clone(),
            catalog: services.catalog.clone(),
            host: services.host.clone(),
        });
        let authoriser = Arc::new(EffectAuthoriser {
            host: host.clone(),
            store: services.store.clone(),
            reader: services.reader.clone(),
            catalog: services.catalog.clone(),
            conventions,
            key: services.key.clone(),
            clock: services.clock.clone(),
            authenticator: services.authenticator.clone(),
        });
        let locator = Arc::new(Locator {
            store: services.store.clone(),
            reader: services.reader.clone(),
            engine: engine.clone(),
            catalog: services.catalog.clone(),
            conventions,
            key: services.key.clone(),
        });
        let approvals = Arc::new(Approvals {
            authenticator: services.authenticator.clone(),
            clock: services.clock.clone(),
            locator: locator.clone(),
            reader: services.reader.clone(),
            conventions,
        });
        let sent_code = Arc::new(SentCode {
            access: services.host.as_ref().and_then(|host| host.sent_code.clone()),
            modules: services.host.as_ref().and_then(|host| host.modules.clone()),
            approvals: approvals.clone(),
            host: host.clone(),
            registry: services.registry.clone(),
            store: services.store.clone(),
            reader: services.reader.clone(),
            clock: services.clock.clone(),
            key: services.key.clone(),
            conventions,
        });
        let drift = Arc::new(DriftFinder { catalog: services.catalog.clone() });
        let observer = Arc::new(Observer {
            sent_code: sent_code.clone(),
            host: host.clone(),
            locator: locator.clone(),
            drift: drift.clone(),
            reader: services.reader.clone(),
            engine: engine.clone(),
            catalog: services.catalog.clone(),
            conventions,
            key: services.key.clone(),
            handler_limits: handler_limits.clone(),
        });
        let importer = Arc::new(Importer {
            sent_code: sent_code.clone(),
            host: host.clone(),
            locator: locator.clone(),
            observer: observer.clone(),
            reader: services.reader.clone(),
            engine: engine.clone(),
            catalog: services.catalog.clone(),
            conventions,
            key: services.key.clone(),
            handler_limits: handler_limits.clone(),
        });
        let consultant = Arc::new(Consultant {
            locator: locator.clone(),
            reader: services.reader.clone(),
            sent_code: sent_code.clone(),
            versions: versions.clone(),
            host: host.clone(),
            engine: engine.clone(),
            registry: services.registry.clone(),
            catalog: services.catalog.clone(),
            clock: services.clock.clone(),
            handler_limits: handler_limits.clone(),
            shown_reads: ShownReads::default(),
        });
        let preparer = Arc::new(Preparer {
            observer: observer.clone(),
            drift: drift.clone(),
            reader: services.reader.clone(),
            catalog: services.catalog.clone(),
            key: services.key.clone(),
        });
        let describer = Arc::new(Describer {
            drift: drift.clone(),
            catalog: services.catalog.clone(),
            conventions,
            key: services.key.clone(),
        });
        let overwrites = Arc::new(OverwriteFinder {
            drift: drift.clone(),
            reader: services.reader.clone(),
            catalog: services.catalog.clone(),
            key: services.key.clone(),
        });
        let locks = Arc::new(LockChecker {
            reader: services.reader.clone(),
            engine: engine.clone(),
            clock: services.clock.clone(),
        });
        let rules = Arc::new(RuleRunner::new(services, conventions));
        let assessor = Arc::new(Assessor {
            overwrites: overwrites.clone(),
            confirmations: confirmations.clone(),
            sent_code: sent_code.clone(),
            clock: services.clock.clone(),
            versions: versions.clone(),
            store: services.store.clone(),
            host: host.clone(),
            handler_limits: handler_limits.clone(),
            locks: locks.clone(),
            locator: locator.clone(),
            describer: describer.clone(),
            observer: observer.clone(),
            rules: rules.clone(),
            approvals: approvals.clone(),
            reader: services.reader.clone(),
            engine: engine.clone(),
            registry: services.registry.clone(),
            deletion_rules: &formwork_platform::PlatformDeletionRules,
            catalog: services.catalog.clone(),
            conventions,
            key: services.key.clone(),
        });
        let starter = Arc::new(Starter {
            notifier: services.notifier.clone(),
            versions: versions.clone(),
            clock: services.clock.clone(),
            locks: locks.clone(),
            locator: locator.clone(),
            reader: services.reader.clone(),
            engine: engine.clone(),
            catalog: services.catalog.clone(),
            conventions,
        });
        Self {
            versions,
            confirmations,
            host,
            authoriser,
            locator,
            approvals,
            sent_code,
            drift,
            observer,
            importer,
            consultant,
            preparer,
            describer,
            overwrites,
            locks,
            rules,
            assessor,
            starter,
        }
    }
}
