//! The stages of the deploy pipeline, each with the parts that it needs. A stage uses only those above it.

use crate::consult::shown_reads::ShownReads;
use crate::conventions::StackConventions;
use crate::handler_limits::HandlerLimits;
use crate::rules::RuleRunner;
use crate::versions::VersionKeeper;
use formwork_core_model::InstanceKey;
use formwork_engine::{Clock, Engine, Registry};
use formwork_identity::Authenticator;
use formwork_services::host::host_access::{HostAccess, InstalledModules, SentCodeAccess};
use formwork_services::services::Services;
use formwork_services::services::notifier::Notifier;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{DeletionRules, Reader, Store};
use std::sync::Arc;

/// Keeps targets away from the files, sockets and credentials of the server's own machine.
pub struct HostChecker {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) conventions: &'static dyn StackConventions,
    pub(crate) key: InstanceKey,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) host: Option<Arc<HostAccess>>,
}

/// Finds the operation that holds a lock, and describes it.
pub struct LockChecker {
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) clock: Arc<dyn Clock>,
}

/// Authorises the effects of a request, and gives it the [`Clearance`](crate::effects::Clearance) that the other stages need.
pub struct EffectAuthoriser {
    pub(crate) host: Arc<HostChecker>,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) conventions: &'static dyn StackConventions,
    pub(crate) key: InstanceKey,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) authenticator: Arc<Authenticator>,
}

/// Finds the rows of an object or a target, and the cluster, server or account that a target leads to.
pub struct Locator {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) conventions: &'static dyn StackConventions,
    pub(crate) key: InstanceKey,
}

/// Turns a plan and its observations into the changes and the drift that users see. It does no I/O.
pub struct Describer {
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) conventions: &'static dyn StackConventions,
    pub(crate) key: InstanceKey,
}

/// Reads the live state of objects from their providers.
pub struct Observer {
    pub(crate) host: Arc<HostChecker>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) describer: Arc<Describer>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) conventions: &'static dyn StackConventions,
    pub(crate) key: InstanceKey,
    pub(crate) handler_limits: Arc<HandlerLimits>,
}

/// Finds the stacks that a change affects, and the approvals that they require.
pub struct Approvals {
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) conventions: &'static dyn StackConventions,
}

/// Stores the code that callers send, and decides who may run it.
pub struct SentCode {
    pub(crate) access: Option<SentCodeAccess>,
    pub(crate) modules: Option<InstalledModules>,
    pub(crate) approvals: Arc<Approvals>,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) key: InstanceKey,
    pub(crate) conventions: &'static dyn StackConventions,
}

/// Reads the existing objects that a request imports.
pub struct Importer {
    pub(crate) sent_code: Arc<SentCode>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) conventions: &'static dyn StackConventions,
    pub(crate) key: InstanceKey,
    pub(crate) handler_limits: Arc<HandlerLimits>,
}

/// Asks plugins to validate declarations and to take part in planning.
pub struct Consultant {
    pub(crate) sent_code: Arc<SentCode>,
    pub(crate) versions: Arc<VersionKeeper>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) handler_limits: Arc<HandlerLimits>,
    pub(crate) shown_reads: ShownReads,
}

/// Judges prepared plans, with the guards of `guards/`.
pub struct Assessor {
    pub(crate) sent_code: Arc<SentCode>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) versions: Arc<VersionKeeper>,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) handler_limits: Arc<HandlerLimits>,
    pub(crate) locks: Arc<LockChecker>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) describer: Arc<Describer>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) rules: Arc<RuleRunner>,
    pub(crate) approvals: Arc<Approvals>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) deletion_rules: &'static dyn DeletionRules,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) conventions: &'static dyn StackConventions,
    pub(crate) key: InstanceKey,
}

/// Starts the operation of an assessed plan.
pub struct Starter {
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) versions: Arc<VersionKeeper>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) locks: Arc<LockChecker>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) conventions: &'static dyn StackConventions,
}

/// The stages that all front ends share. It has no behaviour of its own.
pub struct Pipeline {
    pub versions: Arc<VersionKeeper>,
    pub host: Arc<HostChecker>,
    pub locks: Arc<LockChecker>,
    pub authoriser: Arc<EffectAuthoriser>,
    pub locator: Arc<Locator>,
    pub describer: Arc<Describer>,
    pub observer: Arc<Observer>,
    pub sent_code: Arc<SentCode>,
    pub importer: Arc<Importer>,
    pub consultant: Arc<Consultant>,
    pub rules: Arc<RuleRunner>,
    pub approvals: Arc<Approvals>,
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
        let host = Arc::new(HostChecker {
            store: services.store.clone(),
            clock: services.clock.clone(),
            conventions,
            key: services.key.clone(),
            catalog: services.catalog.clone(),
            host: services.host.clone(),
        });
        let locks = Arc::new(LockChecker {
            reader: services.reader.clone(),
            engine: engine.clone(),
            clock: services.clock.clone(),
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
        let describer =
            Arc::new(Describer { catalog: services.catalog.clone(), conventions, key: services.key.clone() });
        let observer = Arc::new(Observer {
            host: host.clone(),
            locator: locator.clone(),
            describer: describer.clone(),
            reader: services.reader.clone(),
            engine: engine.clone(),
            catalog: services.catalog.clone(),
            conventions,
            key: services.key.clone(),
            handler_limits: handler_limits.clone(),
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
            store: services.store.clone(),
            reader: services.reader.clone(),
            clock: services.clock.clone(),
            key: services.key.clone(),
            conventions,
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
        let rules = Arc::new(RuleRunner::new(services, conventions));
        let assessor = Arc::new(Assessor {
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
            host,
            locks,
            authoriser,
            locator,
            describer,
            observer,
            sent_code,
            importer,
            consultant,
            rules,
            approvals,
            assessor,
            starter,
        }
    }
}
