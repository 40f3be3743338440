//! The stages of the deploy pipeline, each with the parts that it needs. A stage uses only those above it.

use super::consult::shown_reads::ShownReads;
use super::handler_limits::HandlerLimits;
use super::rules::RuleRunner;
use super::{StackConventions, VersionKeeper};
use crate::services::Services;
use crate::{HostAccess, Notifier, TypeCatalog};
use formwork_core_model::InstanceKey;
use formwork_engine::{Clock, Engine, Registry};
use formwork_identity::Authenticator;
use formwork_store_core::{DeletionRules, Reader, Store};
use std::sync::Arc;

/// Keeps targets away from the files, sockets and credentials of the server's own machine.
pub(crate) struct HostChecker {
    pub(super) store: Arc<dyn Store>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) conventions: &'static dyn StackConventions,
    pub(super) key: InstanceKey,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) host: Option<Arc<HostAccess>>,
}

/// Finds the operation that holds a lock, and describes it.
pub(crate) struct LockChecker {
    pub(super) reader: Arc<dyn Reader>,
    pub(super) engine: Arc<Engine>,
    pub(super) clock: Arc<dyn Clock>,
}

/// Authorises the effects of a request, and gives it the [`Clearance`](super::Clearance) that the other stages need.
pub(crate) struct EffectAuthoriser {
    pub(super) host: Arc<HostChecker>,
    pub(super) store: Arc<dyn Store>,
    pub(super) reader: Arc<dyn Reader>,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) conventions: &'static dyn StackConventions,
    pub(super) key: InstanceKey,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) authenticator: Arc<Authenticator>,
}

/// Finds the rows of an object or a target, and the cluster, server or account that a target leads to.
pub(crate) struct Locator {
    pub(super) store: Arc<dyn Store>,
    pub(super) reader: Arc<dyn Reader>,
    pub(super) engine: Arc<Engine>,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) conventions: &'static dyn StackConventions,
    pub(super) key: InstanceKey,
}

/// Turns a plan and its observations into the changes and the drift that users see. It does no I/O.
pub(crate) struct Describer {
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) conventions: &'static dyn StackConventions,
    pub(super) key: InstanceKey,
}

/// Reads the live state of objects from their providers.
pub(crate) struct Observer {
    pub(super) host: Arc<HostChecker>,
    pub(super) locator: Arc<Locator>,
    pub(super) describer: Arc<Describer>,
    pub(super) reader: Arc<dyn Reader>,
    pub(super) engine: Arc<Engine>,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) conventions: &'static dyn StackConventions,
    pub(super) key: InstanceKey,
    pub(super) handler_limits: Arc<HandlerLimits>,
}

/// Reads the existing objects that a request imports.
pub(crate) struct Importer {
    pub(super) host: Arc<HostChecker>,
    pub(super) locator: Arc<Locator>,
    pub(super) observer: Arc<Observer>,
    pub(super) reader: Arc<dyn Reader>,
    pub(super) engine: Arc<Engine>,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) conventions: &'static dyn StackConventions,
    pub(super) key: InstanceKey,
    pub(super) handler_limits: Arc<HandlerLimits>,
}

/// Asks plugins to validate declarations and to take part in planning.
pub(crate) struct Consultant {
    pub(super) versions: Arc<VersionKeeper>,
    pub(super) host: Arc<HostChecker>,
    pub(super) engine: Arc<Engine>,
    pub(super) registry: Arc<Registry>,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) handler_limits: Arc<HandlerLimits>,
    pub(super) shown_reads: ShownReads,
}

/// Finds the stacks that a change affects, and the approvals that they require.
pub(crate) struct Approvals {
    pub(super) authenticator: Arc<Authenticator>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) locator: Arc<Locator>,
    pub(super) reader: Arc<dyn Reader>,
    pub(super) conventions: &'static dyn StackConventions,
}

/// Judges prepared plans, with the guards of `guards/`.
pub(crate) struct Assessor {
    pub(super) clock: Arc<dyn Clock>,
    pub(super) versions: Arc<VersionKeeper>,
    pub(super) store: Arc<dyn Store>,
    pub(super) host: Arc<HostChecker>,
    pub(super) handler_limits: Arc<HandlerLimits>,
    pub(super) locks: Arc<LockChecker>,
    pub(super) locator: Arc<Locator>,
    pub(super) describer: Arc<Describer>,
    pub(super) observer: Arc<Observer>,
    pub(super) rules: Arc<RuleRunner>,
    pub(super) approvals: Arc<Approvals>,
    pub(super) reader: Arc<dyn Reader>,
    pub(super) engine: Arc<Engine>,
    pub(super) registry: Arc<Registry>,
    pub(super) deletion_rules: &'static dyn DeletionRules,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) conventions: &'static dyn StackConventions,
    pub(super) key: InstanceKey,
}

/// Starts the operation of an assessed plan.
pub(crate) struct Starter {
    pub(super) notifier: Arc<Notifier>,
    pub(super) versions: Arc<VersionKeeper>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) locks: Arc<LockChecker>,
    pub(super) locator: Arc<Locator>,
    pub(super) reader: Arc<dyn Reader>,
    pub(super) engine: Arc<Engine>,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) conventions: &'static dyn StackConventions,
}

/// The stages that all front ends share. It has no behaviour of its own.
pub(crate) struct Pipeline {
    pub(crate) versions: Arc<VersionKeeper>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) locks: Arc<LockChecker>,
    pub(crate) authoriser: Arc<EffectAuthoriser>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) describer: Arc<Describer>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) importer: Arc<Importer>,
    pub(crate) consultant: Arc<Consultant>,
    pub(crate) rules: Arc<RuleRunner>,
    pub(crate) approvals: Arc<Approvals>,
    pub(crate) assessor: Arc<Assessor>,
    pub(crate) starter: Arc<Starter>,
}

impl Pipeline {
    /// Builds the stages. The engine stays private to them, so [`Starter::start`] is the only way to start an
    /// operation.
    #[allow(clippy::too_many_lines, reason = "it only lists the parts of each stage")]
    pub(crate) fn new(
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
        let importer = Arc::new(Importer {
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
        let approvals = Arc::new(Approvals {
            authenticator: services.authenticator.clone(),
            clock: services.clock.clone(),
            locator: locator.clone(),
            reader: services.reader.clone(),
            conventions,
        });
        let assessor = Arc::new(Assessor {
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
            importer,
            consultant,
            rules,
            approvals,
            assessor,
            starter,
        }
    }
}
