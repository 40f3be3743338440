//! The server in this process: for its own command alone, for the console, or as the data directory's agent.
//!
//! [`Control`] is the application layer that the server's routes call.

use super::agents::{self, Agents};
use super::background::{purge, run_periodic_jobs};
use super::interrupted::Resumer;
use super::jobs::Jobs;
use super::lock::{DataLock, Holder, console_lock, open_console};
use super::need::Need;
use super::neighbours::{DirectoryNeighbours, StartTurn};
use super::sandbox::ServerSandbox;
use super::schema_source::InstalledSchemas;
use super::sent_code::StoredCode;
use super::{admin_token, plugins, restored, stores, telemetry};
use crate::context::{BoxFuture, Context, Notice};
use crate::error::SessionError;
use crate::settings::proxies;
use formwork_api::Client;
use formwork_config::{ConfigError, Database, Environment, Risk, Settings, name};
use formwork_control::{
    Control, ControlOptions, CustomTypes, InstalledModules, OutsideTypes, PublicUrl, RegistrationContext,
    RelyingParty,
};
use formwork_core_model::provider_work::RUNNING_OPERATIONS;
use formwork_core_model::{Catalog as _, ErrorCode, InstanceKey, OperationId, OwnerId, Secret};
use formwork_engine::{EngineOptions, SystemClock};
use formwork_platform::Platform;
use formwork_plugin_host::Plugins;
use formwork_server::{Exposure, Listeners, ServerOptions, Shutdown, Tls};
use formwork_store::Store;
use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time that work in flight gets to finish when the process is asked to stop.
const GRACE: Duration = Duration::from_secs(20);
/// The duration of a lease in a bucket, where each killed writer holds up all renewals for ten seconds.
const BUCKET_LEASE_MILLIS: u64 = 30_000;
/// How often an agent checks for interrupted operations.
const RECOVERY_INTERVAL: Duration = Duration::from_secs(5);
/// How often an exiting process checks whether its work has finished.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How long an exiting process waits before it reports that it is still running an operation.
const EXIT_NOTICE_DELAY: Duration = Duration::from_secs(1);

/// The server in this process, for the data directory or for a temporary store in memory.
pub struct Host {
    context: Context,
    control: Arc<Control>,
    agents: Agents,
    client: Client,
    /// The administrator's token.
    token: Secret<String>,
    server: Mutex<Option<Serving>>,
    plugins: Arc<Plugins>,
    resumer: Resumer,
    role: Role,
    /// The locks come last, so that they are released after everything else is dropped.
    _console_lock: Option<DataLock>,
    lock: Option<DataLock>,
}

/// The clients that a host serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// All commands of the data directory. It resumes the interrupted operations of servers, and ends the others.
    Server,
    /// Browsers. Commands run beside it, with their own variables, and it resumes nothing that they leave behind.
    /// It reads objects in the background, but changes them only on request.
    Console,
    /// Its own command.
    Command,
}

/// The sockets of a host.
struct Serving {
    shutdown: Shutdown,
    task: tokio::task::JoinHandle<()>,
    url: Option<String>,
}

impl Host {
    /// Opens the data directory for one command, beside any others. Returns `None` if a process holds its lock alone.
    ///
    /// # Errors
    /// The data directory, the store, the instance key or the plugins' settings cannot be used.
    pub(super) async fn open(
        context: &Context,
        settings: &Settings,
        need: Need,
    ) -> Result<Option<Self>, SessionError> {
        // The console has its lock before it listens.
        if need == Need::Console && open_console(settings)?.is_some() {
            return Ok(None);
        }
        if need.may_write() || need == Need::Follow {
            super::locked_plugins::require_locked(context, &settings.data_dir)?;
        }
        if !need.is_optional() {
            super::locked_plugins::note_lower_versions(context, &settings.data_dir)?;
        }
        // A command that writes nothing does not create a data directory: an empty store in memory serves it.
        let nothing_stored = !settings.data_dir.exists() && matches!(settings.database, Database::Sqlite(_));
        if need == Need::Nothing || (!need.may_write() && nothing_stored) {
            return Self::in_memory(context, settings).await.map(Some);
        }
        Self::serve(context, settings, Role::Command, need, None).await
    }

    /// Starts serving the data directory as its agent or its console. Returns `None` if another process is in the way.
    ///
    /// # Errors
    /// The data directory, the store, the instance key, the plugins' settings or a socket cannot be used.
    pub fn resident<'a>(
        context: &'a Context,
        settings: &'a Settings,
        listen: Option<(SocketAddr, Option<Tls>)>,
        role: Role,
    ) -> BoxFuture<'a, Result<Option<Self>, SessionError>> {
        Box::pin(async move {
            if role == Role::Server && matches!(settings.database, Database::Bucket(_)) {
                return Err(SessionError::ServerOnBucket);
            }
            if super::destination::names_database(context)? {
                stores::check_override_has_state(settings).await?;
            }
            let Some(host) = Self::serve(context, settings, role, Need::Write, listen).await? else {
                return Ok(None);
            };
            host.recover().await?;
            restored::announce(context, settings, &host.control).await?;
            Ok(Some(host))
        })
    }

    /// Creates a host that serves only this command, from a store in memory.
    pub(super) async fn in_memory(context: &Context, settings: &Settings) -> Result<Self, SessionError> {
        let (plugins, types) =
            outside_types(context, custom_types(settings)?, settings, Role::Command, None).await?;
        let owner = OwnerId::from(format!("{}@nowhere", std::process::id()));
        let store = stores::in_memory();
        let key = InstanceKey::generate();
        let (control, agents) = open_with(store, key, options(owner), types).await?;
        let token = admin_token::random();
        control.tokens.admin_token(&token, "nowhere").await?;
        Ok(Self::new(context, control, agents, token, plugins))
    }

    /// A host for its own command, which holds no lock and does not listen. Its client calls the routes directly, as the
    /// administrator.
    fn new(
        context: &Context,
        control: Arc<Control>,
        agents: Agents,
        token: Secret<String>,
        plugins: Arc<Plugins>,
    ) -> Self {
        let router = formwork_server::local_router(control.clone(), server_options(context, &agents));
        Self {
            context: context.clone(),
            resumer: Resumer::new(context.clone(), control.clone()),
            role: Role::Command,
            control,
            agents,
            client: Client::in_process(router).with_bearer(Some(token.clone())),
            token,
            server: Mutex::new(None),
            plugins,
            _console_lock: None,
            lock: None,
        }
    }

    /// Records an instance key in a new store, which thereby counts as a state.
    pub(super) async fn initialise(
        context: &Context,
        settings: &Settings,
        store: Arc<dyn Store>,
    ) -> Result<(), SessionError> {
        settings.data_dir.prepare()?;
        let key = stores::instance_key(settings, &*store).await?;
        let (plugins, types) =
            outside_types(context, CustomTypes::default(), settings, Role::Command, None).await?;
        let owner = Holder::command(now_millis()).owner();
        let opened = open_with(store, key, options(owner), types).await;
        if let Ok((control, _)) = &opened {
            control.instance.shutdown(GRACE).await;
        }
        plugins.stop().await;
        opened.map(drop)
    }

    /// Takes the data directory's lock, opens the plugins and the store, and listens unless the role is a command's.
    /// Returns `None` if another process is in the way.
    async fn serve(
        context: &Context,
        settings: &Settings,
        role: Role,
        need: Need,
        listen: Option<(SocketAddr, Option<Tls>)>,
    ) -> Result<Option<Self>, SessionError> {
        context.observer.start_logging(settings.log);
        let custom = custom_types(settings)?;
        let sign_on = relying_party(settings)?;
        settings.data_dir.prepare().map_err(SessionError::Config)?;
        let Some(mut lock) = take_lock(settings, role).await? else { return Ok(None) };
        // A console has a second lock, which it holds alone, so there is at most one.
        let mut console = None;
        if role == Role::Console {
            let path = console_lock(settings.data_dir.path());
            let taken = DataLock::take(&path, Holder::resident(lock.holder.since));
            let Ok(taken) = taken.map_err(|source| SessionError::Lock { path, source })? else {
                return Ok(None);
            };
            console = Some(taken);
        }
        if is_shared(settings) {
            // A copy of this data directory may use the same store, and must not be taken for this one.
            lock.bind_to_inode();
        }
        let is_confined = role == Role::Server || settings.confinement.includes_commands;
        let mut sandbox = is_confined.then(|| ServerSandbox::prepare(context, settings)).transpose()?;
        let (plugins, mut types) = outside_types(context, custom, settings, role, sandbox.as_ref()).await?;
        // Only one process at a time may set up the store, the key and the admin token.
        let turn = start_turn(settings).await?;
        let store = stores::open(context, settings).await?;
        let key = stores::instance_key(settings, &*store).await?;
        if let (Some(sandbox), Some(host)) = (&mut sandbox, &mut types.host) {
            sandbox.decide_on_sent_code(context, settings, &plugins).await?;
            host.sent_code.clone_from(&sandbox.sent_code);
        }
        let receipts = settings.data_dir.path().join("receipts");
        plugins.keep_receipts_in(&receipts, &key);
        let mut options = options(lock.holder.owner());
        options.engine.is_server = role == Role::Server;
        options.engine.running_marks = Some(receipts.join(RUNNING_OPERATIONS));
        options.engine.copies = settings.data_dir.input_copies();
        let is_remote = !matches!(settings.database, Database::Sqlite(_));
        options.engine.shares_store = is_remote;
        if matches!(settings.database, Database::Bucket(_)) {
            options.engine.lease_millis = BUCKET_LEASE_MILLIS;
        }
        let neighbours =
            DirectoryNeighbours { directory: settings.data_dir.path().to_owned(), own: lock.holder.owner() };
        options.engine.neighbours = Some(Arc::new(neighbours));
        let (control, agents) = open_with(store, key, options, types).await?;
        if let Some(sandbox) = sandbox.filter(|_| role == Role::Server) {
            plugins.supply_code(StoredCode::new(&control, settings, &sandbox)?);
            sandbox.publish_status(settings).await?;
        } else {
            let installed = InstalledModules((context.built_in)(&settings.data_dir).modules);
            plugins.supply_code(StoredCode::without_server(&control, installed));
        }
        let token = if is_remote && matches!(need, Need::Check | Need::Read | Need::SavePlan) {
            admin_token::for_reading(&control, settings).await?
        } else {
            admin_token::register(context, &control, settings).await?
        };
        let socket = settings.data_dir.agent_socket();
        // A killed server leaves its socket behind, which other commands would take for a sign of life. A console that
        // starts now listens only after this turn.
        if role == Role::Command && open_console(settings)?.is_none() {
            let _ = std::fs::remove_file(&socket);
        }
        drop(turn);
        let listens = role != Role::Command;
        prepare_users(&control, settings, listens).await?;
        // Plugins have the variables and the directory of this process, so a command serves no other (INV-34).
        let server = if listens {
            let mut listeners = Listeners::new();
            listeners.unix(&socket).await?;
            if let Some((address, tls)) = listen {
                listeners.tcp(address, exposure(&control, settings).await?, tls).await?;
            }
            let options =
                ServerOptions { sign_on, console: context.console, ..server_options(context, &agents) };
            Some(Serving::start(&control, &plugins, listeners, settings, options))
        } else {
            None
        };
        let host = Self::new(context, control, agents, token, plugins);
        Ok(Some(Self { role, server: Mutex::new(server), _console_lock: console, lock: Some(lock), ..host }))
    }

    /// Resumes, as an agent, the operations that dead processes left unfinished, and reports them.
    ///
    /// # Errors
    /// The store can't be read or written.
    async fn recover(&self) -> Result<(), SessionError> {
        if self.role == Role::Console {
            return self.resumer.resume_canceled().await;
        }
        // The engine itself knows which processes of this data directory are dead.
        for operation in self.control.instance.recover(&|_| false).await? {
            self.context.notify(Notice::Recovering(operation.as_str()));
        }
        Ok(())
    }

    /// The resumer of interrupted operations for this process's command.
    pub(super) fn resumer(&self) -> &Resumer {
        &self.resumer
    }

    /// The unfinished operations that no process runs.
    pub(super) async fn interrupted(&self) -> Result<Vec<OperationId>, SessionError> {
        let interrupted = self.control.instance.interrupted().await?;
        Ok(interrupted.into_iter().map(|operation| operation.record.id).collect())
    }

    /// The operations that it runs.
    pub(super) fn running(&self) -> Vec<OperationId> {
        self.control.operations.running()
    }

    /// Whether it runs an operation, or work of deployed agents.
    pub(super) fn is_busy(&self) -> bool {
        self.has_operations() || self.agents.is_busy()
    }

    /// Whether it runs an operation, or is about to start a restore.
    fn has_operations(&self) -> bool {
        // The order leaves no gap: a failed apply counts as attended until its restore is running.
        self.control.instance.attends_apply() || !self.running().is_empty()
    }

    /// Waits until it stores an event of an operation.
    pub(super) async fn next_event(&self) {
        let mut events = self.control.operations.event_signal();
        events.mark_unchanged();
        // It fails only if the store is closed, and this host keeps that open.
        let _ = events.changed().await;
    }

    /// Waits until none of its operations runs.
    pub(super) async fn finish_operations(&self) {
        while self.has_operations() {
            tokio::time::sleep(EXIT_POLL_INTERVAL).await;
        }
    }

    /// Whether its store is in memory only.
    pub(super) fn keeps_nothing(&self) -> bool {
        self.lock.is_none()
    }

    /// The URL of its TCP listener, if it has one besides its Unix socket.
    pub fn url(&self) -> Option<String> {
        self.server.lock().as_ref()?.url.clone()
    }

    pub(super) fn client(&self) -> &Client {
        &self.client
    }

    /// The administrator's bearer token.
    pub(super) fn token(&self) -> Secret<String> {
        self.token.clone()
    }

    /// Waits until no work is running, sends the webhook deliveries that are due, and stops.
    pub(super) fn leave(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let began = Instant::now();
            let mut notified = false;
            while self.is_busy() {
                if !notified && began.elapsed() > EXIT_NOTICE_DELAY {
                    notified = true;
                    self.context.notify(Notice::StillRunning);
                }
                tokio::time::sleep(EXIT_POLL_INTERVAL).await;
            }
            agents::send_due_deliveries(&self.agents).await;
            self.stop().await;
        })
    }

    /// Serves until `stop` completes, then gives work in flight a grace period. Meanwhile it recovers interrupted
    /// operations: those of a process that died on another machine, and its own that it abandoned while the store was
    /// unreachable.
    pub fn serve_until<'a>(
        self,
        settings: &'a Settings,
        stop: BoxFuture<'a, ()>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>> {
        Box::pin(self.run(settings, stop))
    }

    /// The body of [`serve_until`](Self::serve_until).
    async fn run(self, settings: &Settings, stop: BoxFuture<'_, ()>) {
        // The periodic jobs need leases only if another agent can use the store.
        let owner = self.lock.as_ref().filter(|_| is_shared(settings)).map(|lock| lock.holder.owner());
        let jobs = Jobs::new(&self.control, owner);
        let work = async {
            tokio::select! {
                () = self.keep_recovering() => {}
                () = Box::pin(run_periodic_jobs(&self.control, settings, &jobs, self.role)) => {}
                () = Box::pin(self.serve_agents(settings.tick)) => {}
            }
            // Only a rotated key ends the work. The server stays up, so that clients and readiness probes learn why.
            tracing::error!(
                "the instance key was rotated, so this agent has stopped all work; restart it with the new key"
            );
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = stop => {}
            () = work => {}
        }
        jobs.release().await;
        self.stop().await;
    }

    /// Does the queued work of deployed agents, and never returns. Like a command, a console only sends webhook
    /// deliveries: a schedule or a queued run can call tools.
    async fn serve_agents(&self, tick: Duration) {
        if self.role == Role::Server {
            return self.agents.serve().await;
        }
        loop {
            tokio::time::sleep(tick).await;
            agents::send_due_deliveries(&self.agents).await;
        }
    }

    /// Resumes interrupted operations at intervals. Returns only if the instance key was rotated.
    async fn keep_recovering(&self) {
        let mut was_unreachable = false;
        loop {
            tokio::time::sleep(RECOVERY_INTERVAL).await;
            if matches!(self.control.instance.probe_store().await, Ok(false)) {
                return;
            }
            // Leases expire while the database is unreachable. Their owners get one round to renew them.
            if was_unreachable {
                was_unreachable = !self.control.job_leases.reaches_store().await;
            } else if let Err(error) = self.recover().await {
                was_unreachable = true;
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "cannot look for interrupted operations"
                );
            }
        }
    }

    /// Purges content that is past its project's retention period.
    pub(super) async fn purge(&self) {
        purge(&self.control).await;
    }

    /// Stops the server, the agent runtime and the plugins. Work in flight gets a grace period.
    pub fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let server = self.server.lock().take();
            let serving = async {
                match server {
                    Some(server) => server.stop().await,
                    None => self.control.instance.shutdown(GRACE).await,
                }
            };
            tokio::join!(serving, self.agents.stop(GRACE));
            self.plugins.stop().await;
        })
    }
}

impl Serving {
    /// Starts serving the API on the listeners, in a task of its own.
    fn start(
        control: &Arc<Control>,
        plugins: &Arc<Plugins>,
        listeners: Listeners,
        settings: &Settings,
        options: ServerOptions,
    ) -> Self {
        let shutdown = Shutdown::new();
        let options = ServerOptions {
            shutdown: shutdown.clone(),
            schemas: Some(Arc::new(InstalledSchemas(Arc::clone(plugins)))),
            trusted_proxies: settings.trusted_proxies.clone(),
            has_shared_socket: settings.confinement.accepted_risks.contains(&Risk::HostSockets),
            ..options
        };
        let url = listeners.url();
        let task = tokio::spawn(formwork_server::run(control.clone(), listeners, options, GRACE));
        Self { shutdown, task, url }
    }

    /// Stops accepting connections, lets requests finish within the grace period, and shuts down `Control`.
    async fn stop(self) {
        self.shutdown.trigger();
        // A panic in it has been reported already; there is nothing left to stop then.
        let _ = self.task.await;
    }
}

/// Whether processes with other data directories can use the store: it is not the file inside this one.
fn is_shared(settings: &Settings) -> bool {
    !matches!(&settings.database, Database::Sqlite(path) if *path == settings.data_dir.database())
}

/// Applies the settings for logins, and creates the first administrator if the settings have one.
async fn prepare_users(control: &Control, settings: &Settings, resident: bool) -> Result<(), SessionError> {
    if let Some(secret) = &settings.jwt_secret {
        control.users.sign_logins_with(Secret::new(secret.expose().as_bytes().to_vec()));
    }
    if !settings.password_login {
        control.users.turn_passwords_off();
    }
    // Only the agent creates the user. A command must not create anything that it was not asked for.
    if !resident {
        return Ok(());
    }
    let Some((username, password)) = &settings.first_admin else { return Ok(()) };
    match control.users.bootstrap(username, password.clone()).await {
        Err(error) if error.code != ErrorCode::BootstrapAlreadyCompleted => Err(error.into()),
        _ => Ok(()),
    }
}

/// Takes the data directory's lock: alone for an agent, and otherwise shared. Returns `None` if another process is in
/// the way.
async fn take_lock(settings: &Settings, role: Role) -> Result<Option<DataLock>, SessionError> {
    let path = settings.data_dir.agent_lock();
    let taken = if role == Role::Server {
        DataLock::take(&path, Holder::resident(now_millis())).map(Result::ok)
    } else {
        DataLock::share(&path, Holder::command(now_millis()), &start_turn(settings).await?)
    };
    taken.map_err(|source| SessionError::Lock { path, source })
}

/// Waits for the exclusive right to set up the data directory's files.
async fn start_turn(settings: &Settings) -> Result<StartTurn, SessionError> {
    let path = settings.data_dir.path().to_owned();
    match StartTurn::take(&path).await {
        Ok(Some(turn)) => Ok(turn),
        Ok(None) => Err(SessionError::Busy { path }),
        Err(source) => Err(SessionError::Lock { path, source }),
    }
}

/// Loads the types that other processes implement: those that the operator registered, and those of plugins.
async fn outside_types(
    context: &Context,
    custom: CustomTypes,
    settings: &Settings,
    role: Role,
    sandbox: Option<&ServerSandbox>,
) -> Result<(Arc<Plugins>, OutsideTypes), SessionError> {
    let mut host = plugins::host_access(settings);
    host.modules = sandbox.map(|sandbox| sandbox.modules.clone());
    host.policy = sandbox.and_then(ServerSandbox::own_files);
    let command = (role == Role::Command).then_some(settings);
    let plugins =
        plugins::load_on_host(context, &settings.data_dir, Some(&host.paths), sandbox, command).await?;
    let rules = Arc::new(crate::plan_rules::PklRules::default());
    let types =
        OutsideTypes { custom, plugins: plugins::types(&plugins), host: Some(host), rules: Some(rules) };
    Ok((plugins, types))
}

/// The types that the operator registered.
fn custom_types(settings: &Settings) -> Result<CustomTypes, SessionError> {
    let Some(file) = &settings.resource_types else { return Ok(CustomTypes::default()) };
    let environment = Environment::from_process();
    let registration_context = RegistrationContext {
        built_in: &Platform::catalog().names(),
        variable: &|name| environment.secret(name),
    };
    Ok(CustomTypes::load(file, &registration_context)?)
}

/// Opens `Control`, and the runtime of deployed agents on top of it.
async fn open_with(
    store: Arc<dyn Store>,
    key: InstanceKey,
    options: ControlOptions,
    types: OutsideTypes,
) -> Result<(Arc<Control>, Agents), SessionError> {
    let clock = Arc::new(SystemClock);
    let owner = options.engine.owner.clone();
    let control = Control::open_with(store.clone(), key.clone(), clock, options, types).await?;
    let agents = agents::start(&control, store, key, owner);
    Ok((control, agents))
}

/// The options that the routes have both in this process and behind a listener.
fn server_options(context: &Context, agents: &Agents) -> ServerOptions {
    ServerOptions {
        monitor: telemetry::for_server(),
        exporter: context.exporter,
        plan_exporter: context.plan_exporter,
        ..agents.server_options()
    }
}

/// The options for `Control`. The concurrent calls are limited to a quarter of the limit on open files.
fn options(owner: OwnerId) -> ControlOptions {
    let defaults = EngineOptions::new(owner);
    let max_permits = defaults.max_permits.min(raise_open_files_limit() / 4);
    let engine = EngineOptions { monitor: telemetry::for_engine(), max_permits, ..defaults };
    ControlOptions { limits: formwork_formation::Limits::default(), engine }
}

fn now_millis() -> i64 {
    use formwork_engine::Clock as _;
    SystemClock.now().0
}

/// The client of identity providers, if the settings have a public URL.
fn relying_party(settings: &Settings) -> Result<Option<Arc<RelyingParty>>, SessionError> {
    let Some(text) = &settings.public_url else { return Ok(None) };
    let url = PublicUrl::parse(text).ok_or_else(|| {
        SessionError::Config(ConfigError::InvalidVariable {
            name: name::PUBLIC_URL,
            value: text.clone(),
            expected: "a URL such as `https://formwork.example.com`",
        })
    })?;
    Ok(Some(Arc::new(RelyingParty::new(url, proxies(&Environment::from_process())))))
}

/// Decides whether the server may listen beyond loopback: only if it has a user or an identity provider, so that
/// somebody could sign in from there.
async fn exposure(control: &Control, settings: &Settings) -> Result<Exposure, SessionError> {
    let has_sign_on = settings.public_url.is_some() && control.identity_providers.has_any().await?;
    Ok(if has_sign_on || control.users.has_users().await? { Exposure::Network } else { Exposure::Loopback })
}

/// Enough for several targets at their highest concurrency. macOS refuses more than 10,240.
const WANTED_OPEN_FILES: u64 = 4096;

/// Raises the soft limit as far as is useful and allowed, and returns it.
///
/// Each call in flight needs a connection or a receipt in a plugin, which inherits the limit.
fn raise_open_files_limit() -> usize {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(WANTED_OPEN_FILES).min(WANTED_OPEN_FILES);
    let mut limit = current.unwrap_or(WANTED_OPEN_FILES);
    if limit < wanted && setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }).is_ok() {
        limit = wanted;
    }
    usize::try_from(limit).unwrap_or(usize::MAX)
}
