//! The bridge: a Formwork plugin that answers each of Formwork's calls with a few calls to a Terraform provider.
//!
//! Each distinct target has a provider process of its own.

mod change;
mod contents;
mod declaration;
mod existing;
pub(crate) mod expiry;
mod identity;
mod import;
mod jobs;
mod listing;
mod new_parents;
mod opinion;
mod plugin;
pub(crate) mod private_files;
mod read_back;
mod reading;
mod recent_plans;
mod report;
pub(crate) mod scope;
mod validation;

use crate::calls::{Copies, ProviderSession, Target};
use crate::declared::CheckedDeclaration;
use crate::failure::Failure;
use crate::installed::{Installed, InstalledError, Settings};
use crate::kinds::{LoadedType, LoadedTypes};
use crate::module::confined_launch;
use crate::options::{Options, duration};
use crate::provider::caller::{Caller, CommonDirectory};
use crate::provider::loans::{Lender, LoanRequest};
use crate::provider::pool::{Pool, PoolLimits};
use crate::provider::usage::Usage;
use crate::provider::{Launch, Process};
use crate::receipts::Receipts;
use crate::schema::Block;
use crate::secrets::Secrets;
use formwork_core_model::reserved::{CODE, CONFINED};
use formwork_model::{Json, Secret, TypeName};
use formwork_plugin::{CallContext, HostPaths};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// How many targets' parsed configurations are remembered.
const RECENT_TARGETS: usize = 16;

/// A plugin that serves the types of one installed provider.
#[derive(Clone)]
pub struct Bridge(Arc<Shared>);

struct Shared {
    installed: Arc<Installed>,
    options: Options,
    host: HostPaths,
    kinds: LoadedTypes,
    provider_block: OnceLock<Result<Arc<Block>, Failure>>,
    targets: Mutex<Vec<(Secret<Json>, Arc<Target>)>>,
    pool: Pool,
    /// Set once the host has given a directory for receipts.
    common: OnceLock<CommonDirectory>,
    lender: Mutex<Option<Lender>>,
    receipts: OnceLock<Arc<Receipts>>,
    jobs: jobs::Jobs,
    listings: listing::Listings,
    recent_plans: recent_plans::RecentPlans,
}

impl Bridge {
    /// The bridge of the provider in a plugin directory. The provider starts with the first call that needs it.
    pub fn open(directory: &Path, options: Options) -> Result<Self, InstalledError> {
        Ok(Self(Arc::new(Shared {
            installed: Arc::new(Installed::open(directory)?),
            kinds: LoadedTypes::default(),
            provider_block: OnceLock::new(),
            targets: Mutex::default(),
            pool: Pool::new(PoolLimits {
                idle: duration(options.limits.idle_seconds),
                renew_after: duration(options.limits.renew_seconds),
                max_processes: options.limits.process_cap(),
            }),
            common: OnceLock::new(),
            lender: Mutex::default(),
            receipts: OnceLock::new(),
            jobs: jobs::Jobs::default(),
            listings: listing::Listings::default(),
            recent_plans: recent_plans::RecentPlans::default(),
            host: HostPaths::of_this_process(),
            options,
        })))
    }

    /// The address and version of the provider that it serves.
    pub fn settings(&self) -> &Settings {
        &self.0.installed.settings
    }

    /// The schema of one of the provider's types, which is loaded on its first use.
    fn kind(&self, type_name: &TypeName) -> Result<Arc<LoadedType>, Failure> {
        self.0.kinds.get(&self.0.installed, type_name)
    }

    /// The schema of the provider's own configuration, which is read once.
    fn provider_block(&self) -> Result<Arc<Block>, Failure> {
        let read = || Ok(Arc::new(self.0.installed.provider_block()?));
        self.0.provider_block.get_or_init(read).clone()
    }

    /// Parses and checks a target's configuration, or finds it among the recent ones.
    fn target(&self, config: &Secret<Json>) -> Result<Arc<Target>, Failure> {
        let mut recent = self.0.targets.lock();
        if let Some((_, target)) = recent.iter().find(|(known, _)| known.expose() == config.expose()) {
            return Ok(Arc::clone(target));
        }
        let secrets = Secrets::of_environment(&self.0.options.environment);
        let mut settings = config.expose().clone();
        let delivery = settings.as_object_mut().and_then(|members| {
            let is_confined = members.shift_remove(CONFINED).is_some();
            // Without a delivery, such a provider cannot start.
            is_confined.then(|| members.shift_remove(CODE).unwrap_or_default())
        });
        let mut target = Target::new(self.provider_block()?, &settings, secrets)?;
        if let Some(delivery) = delivery {
            target = target.confined(delivery);
        }
        let target = Arc::new(target);
        private_files::check(&self.0.host, &self.directory(&target), &settings)?;
        recent.truncate(RECENT_TARGETS - 1);
        recent.insert(0, (config.clone(), Arc::clone(&target)));
        Ok(target)
    }

    /// The directory from which a target's relative paths start.
    fn directory(&self, target: &Target) -> PathBuf {
        self.0.options.directory.iter().chain(&target.directory).collect()
    }

    /// Checks declared properties, which must name none of Formwork's own files, and opens a [session](Self::session) that
    /// knows their secrets.
    async fn session_for(
        &self,
        type_name: &TypeName,
        target_config: &Secret<Json>,
        properties: &Json,
        unknown_paths: &[formwork_model::Path],
        secret_paths: &[formwork_model::Path],
    ) -> Result<(ProviderSession, CheckedDeclaration), Failure> {
        let kind = self.kind(type_name)?;
        let declared = CheckedDeclaration::new(&kind, properties, unknown_paths, secret_paths)?;
        private_files::check(&self.0.host, &self.directory(&*self.target(target_config)?), properties)?;
        let mut session = self.session(kind, target_config).await?;
        session.remember_secrets(properties, secret_paths);
        Ok((session, declared))
    }

    /// A session with the provider of a target, which is started if necessary.
    async fn session(
        &self,
        kind: Arc<LoadedType>,
        target_config: &Secret<Json>,
    ) -> Result<ProviderSession, Failure> {
        let target = self.target(target_config)?;
        let process = self.process(&target).await?;
        Ok(self.session_with(kind, process, self.directory(&target), target.secrets.clone()))
    }

    fn session_with(
        &self,
        kind: Arc<LoadedType>,
        process: Arc<Process>,
        directory: PathBuf,
        secrets: Secrets,
    ) -> ProviderSession {
        ProviderSession {
            installed: Arc::clone(&self.0.installed),
            kind,
            process,
            directory,
            address: self.address_in_variables(),
            limit: self.0.options.limits.call(),
            secrets,
            copies: Copies::default(),
            warnings: Vec::new(),
        }
    }

    /// The caller's process for a target, which is started and configured if necessary.
    async fn process(&self, target: &Arc<Target>) -> Result<Arc<Process>, Failure> {
        let start = || {
            let launch = self.launch(target.directory.as_ref());
            let installed = Arc::clone(&self.0.installed);
            let withheld = self.0.options.withheld.clone();
            let limit = self.0.options.limits.call();
            let target = Arc::clone(target);
            async move {
                let launch = match &target.confinement {
                    Some(delivery) => confined_launch(launch, delivery.expose(), target.directory.is_some())?,
                    None => launch,
                };
                target.start(launch, installed, withheld, limit).await
            }
        };
        self.0.pool.get(target.key, start).await
    }

    fn caller(&self, context: &CallContext) -> Caller {
        Caller::from_context(context, self.0.common.get().cloned())
    }

    /// How to start the provider. `own` is a target's working directory.
    fn launch(&self, own: Option<&PathBuf>) -> Launch {
        let Options { environment, directory, sandbox, limits, .. } = &self.0.options;
        Launch {
            sandbox: sandbox.clone().or_else(crate::confinement::sandbox),
            environment: environment.clone(),
            directory: directory.iter().chain(own).cloned().reduce(|base, relative| base.join(relative)),
            start_timeout: duration(limits.start_timeout_seconds),
            parallelism: limits.parallelism.get().into(),
            records: self.0.receipts.get().map(|receipts| process_records(receipts)),
            ..Launch::new(self.0.installed.binary(), self.settings().provider_name())
        }
    }

    /// The host's receipts, or temporary ones if it gave none.
    fn receipts(&self) -> std::io::Result<Arc<Receipts>> {
        if let Some(receipts) = self.0.receipts.get() {
            return Ok(Arc::clone(receipts));
        }
        let temporary = Arc::new(Receipts::temporary()?);
        Ok(Arc::clone(self.0.receipts.get_or_init(|| temporary)))
    }
}

/// The directory that records the running provider processes, so that a later bridge can end those left behind.
fn process_records(receipts: &Receipts) -> PathBuf {
    receipts.directory().join("processes")
}

/// Starts to lend a bridge's processes. If that fails, modules start their own.
fn start_lending(bridge: &Bridge, common: &CommonDirectory) {
    let shared = Arc::downgrade(&bridge.0);
    let supply = move |request: LoanRequest| -> BoxFuture<'static, Option<Usage>> {
        let bridge = shared.upgrade().map(Bridge);
        Box::pin(async move { usage_for(bridge?, request).await })
    };
    match Lender::start(common, bridge.settings(), Arc::new(supply)) {
        Ok(lender) => *bridge.0.lender.lock() = Some(lender),
        Err(error) => tracing::warn!("cannot share the provider's processes with modules: {error}"),
    }
}

/// The use of the operation's process; `None` if it runs in another directory or cannot log in. The run then starts its
/// own, and reports that one's error.
async fn usage_for(bridge: Bridge, request: LoanRequest) -> Option<Usage> {
    let operation = bridge.0.common.get()?.operation(request.operation);
    let target = bridge.target(&Secret::new(request.config)).ok()?;
    if target.confinement.is_some() || bridge.directory(&target) != request.directory {
        return None;
    }
    let process = Caller::of_operation(operation.clone()).scope(bridge.process(&target)).await.ok()?;
    let write_lock = target.write_lock(&operation, &bridge.settings().address);
    Some(Usage::new(process, Some(&operation.id), write_lock, request.parallelism))
}
