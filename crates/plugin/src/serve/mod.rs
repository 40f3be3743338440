//! Runs a plugin as a process that serves gRPC calls on a Unix socket. A plugin's `main` calls [`run`].
//!
//! ```no_run
//! # use formwork_plugin::{
//! #     CallContext, CreateRequest, DeleteRequest, Operation, OperationErrorCode, PluginError, ProgressResult, ReadRequest,
//! #     ReadResult, ResourcePlugin, UpdateRequest,
//! # };
//! # struct MyPlugin;
//! # fn full(operation: Operation) -> Result<ProgressResult, PluginError> {
//! #     Ok(ProgressResult::failure(operation, OperationErrorCode::InvalidRequest, "there is no room for anything"))
//! # }
//! # #[async_trait::async_trait]
//! # impl ResourcePlugin for MyPlugin {
//! #     fn namespace(&self) -> &str { "MINE" }
//! #     async fn create(&self, _: &CallContext, _: CreateRequest) -> Result<ProgressResult, PluginError> {
//! #         full(Operation::Create)
//! #     }
//! #     async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
//! #         Ok(ReadResult::absent(request.resource_type, request.native_id))
//! #     }
//! #     async fn update(&self, _: &CallContext, _: UpdateRequest) -> Result<ProgressResult, PluginError> {
//! #         full(Operation::Update)
//! #     }
//! #     async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
//! #         Ok(ProgressResult::deleted(request.native_id))
//! #     }
//! # }
//! fn main() -> std::process::ExitCode {
//!     formwork_plugin::run(formwork_plugin::about!(), MyPlugin)
//! }
//! ```

mod key;
mod service;
mod settings;
mod stop;
mod terminal;

pub use settings::{SettingsError, settings};

use crate::ResourcePlugin;
use crate::wire::pb::plugin_server::PluginServer;
use crate::wire::{LARGEST_MESSAGE, PROTOCOL, variable};
use formwork_model::Secret;
use futures_util::future::BoxFuture;
use key::RequireKey;
use service::Service;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UnixListener;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Server;

/// How long calls may go on once the process was told to stop.
const GRACE: Duration = Duration::from_secs(30);

/// The HTTP/2 flow-control window of one call, in bytes.
const STREAM_WINDOW: u32 = 1024 * 1024;
/// The HTTP/2 flow-control window of the whole connection, in bytes.
const CONNECTION_WINDOW: u32 = 8 * 1024 * 1024;

/// A plugin's name and version, which must match its manifest. [`about!`](crate::about) takes them from `Cargo.toml`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct About {
    /// Its name.
    pub name: &'static str,
    /// Its version.
    pub version: &'static str,
}

/// Builds an [`About`] from the name of the calling binary and the version of its package. Outside a binary, it uses
/// the name of the package.
#[macro_export]
macro_rules! about {
    () => {
        $crate::About {
            name: match option_env!("CARGO_BIN_NAME") {
                Some(program) => program,
                None => env!("CARGO_PKG_NAME"),
            },
            version: env!("CARGO_PKG_VERSION"),
        }
    };
}

/// How a plugin's process behaves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ServeOptions {
    /// How long [`ResourcePlugin::shut_down`] may take after Formwork has died, beyond the usual few seconds. The process
    /// group is killed afterwards. A call's future is dropped with its connection, so work that must finish needs a task
    /// of its own.
    pub finish_within: Duration,
}

impl ServeOptions {
    /// Sets [`finish_within`](Self::finish_within).
    #[must_use]
    pub fn with_finish_within(mut self, limit: Duration) -> Self {
        self.finish_within = limit;
        self
    }
}

/// Why a process can't be a plugin.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// Formwork did not start the process as a plugin.
    #[error("`{variable}` is not set: this is a plugin, which Formwork starts by itself")]
    NotLaunched {
        /// The missing environment variable.
        variable: &'static str,
    },
    /// It was started by a Formwork that speaks another version of the protocol.
    #[error(
        "this plugin speaks version {ours} of the plugin protocol, and the `formwork` that started it {theirs}"
    )]
    Protocol {
        /// The version of that Formwork.
        theirs: String,
        /// The plugin's.
        ours: u32,
    },
    /// It can't listen.
    #[error("cannot listen on `{}`", path.display())]
    Listen {
        /// Where.
        path: PathBuf,
        /// Why.
        source: std::io::Error,
    },
    /// A system call failed.
    #[error("cannot {action}")]
    System {
        /// The action that failed.
        action: &'static str,
        /// Why.
        source: std::io::Error,
    },
    /// It can't serve.
    #[error("cannot serve calls")]
    Serve(#[source] tonic::transport::Error),
}

/// Serves a plugin until Formwork ends the process or is gone.
///
/// # Errors
/// [`ServeError`], if Formwork did not start this process or it can't listen.
pub async fn serve(plugin: impl ResourcePlugin) -> Result<(), ServeError> {
    serve_as(About::default(), plugin).await
}

/// Like [`serve`], but also announces the plugin's name and version. If Formwork dies without asking the plugin to
/// stop, this does not return: the process kills its whole process group.
///
/// # Errors
/// [`ServeError`], if Formwork did not start this process or it can't listen.
pub async fn serve_as(about: About, plugin: impl ResourcePlugin) -> Result<(), ServeError> {
    serve_with(about, ServeOptions::default(), plugin).await
}

/// [`serve_as`] with options.
///
/// # Errors
/// [`ServeError`], if Formwork did not start this process or it can't listen.
pub async fn serve_with(
    about: About,
    options: ServeOptions,
    plugin: impl ResourcePlugin,
) -> Result<(), ServeError> {
    serve_shared(about, options, Arc::new(plugin)).await
}

/// Serves a plugin until it is told to stop, and then shuts it down. Neither generic nor `async`, so that the gRPC
/// server is compiled once, here, and not in each plugin.
#[inline(never)]
fn serve_shared(
    about: About,
    options: ServeOptions,
    plugin: Arc<dyn ResourcePlugin>,
) -> BoxFuture<'static, Result<(), ServeError>> {
    Box::pin(async move {
        let Launch { socket, token, key } = Launch::from_environment()?;
        terminal::detach();
        let (stop, orphaned) = stop::stop_signal(options.finish_within)?;
        let served = serve_until(stop, &socket, key, Service::new(Arc::clone(&plugin), about, token)).await;
        plugin.shut_down().await;
        // If Formwork has died, this kills the process group and does not return.
        orphaned.end();
        served
    })
}

/// Answers calls until `stop` resolves, and then waits up to [`GRACE`] for the calls in progress.
async fn serve_until(
    stop: impl Future<Output = ()>,
    socket: &Path,
    key: RequireKey,
    service: Service,
) -> Result<(), ServeError> {
    let listener = UnixListener::bind(socket)
        .map_err(|source| ServeError::Listen { path: socket.to_owned(), source })?;
    let service = PluginServer::new(service)
        .max_decoding_message_size(LARGEST_MESSAGE)
        .max_encoding_message_size(LARGEST_MESSAGE);
    let (stopping, stopped) = tokio::sync::oneshot::channel();
    let told = async move {
        stop.await;
        // Start the grace period. The receiver is gone only if serving has already ended.
        let _ = stopping.send(());
    };
    let serving = Server::builder()
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .add_service(InterceptedService::new(service, key))
        .serve_with_incoming_shutdown(UnixListenerStream::new(listener), told);
    let overdue = async {
        let _ = stopped.await;
        tokio::time::sleep(GRACE).await;
    };
    tokio::select! {
        served = serving => served.map_err(ServeError::Serve),
        () = overdue => Ok(()),
    }
}

/// The whole `main` of a plugin: starts a runtime, serves the plugin, and prints any error to standard error. `tracing`
/// events go there too, each on a line that begins with its level, unless the plugin has installed a subscriber.
pub fn run(about: About, plugin: impl ResourcePlugin) -> ExitCode {
    run_with(about, ServeOptions::default(), plugin)
}

/// [`run`] with options.
pub fn run_with(about: About, options: ServeOptions, plugin: impl ResourcePlugin) -> ExitCode {
    run_shared(about, options, Arc::new(plugin))
}

/// The non-generic body of [`run_with`].
fn run_shared(about: About, options: ServeOptions, plugin: Arc<dyn ResourcePlugin>) -> ExitCode {
    let lines = tracing_subscriber::fmt().without_time().with_ansi(false).with_writer(std::io::stderr);
    // Standard error is closed once the host is gone, and reporting that on standard error would panic.
    let lines = lines.log_internal_errors(false);
    // This fails if the author has installed a subscriber, which then stays.
    let _ = lines.try_init();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let served = match runtime {
        Ok(runtime) => {
            let served = runtime.block_on(serve_shared(about, options, plugin));
            // Any remaining tasks were told to stop, and their grace period is over.
            runtime.shutdown_background();
            served
        }
        Err(source) => Err(ServeError::System { action: "start threads", source }),
    };
    match served {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let causes = std::iter::successors(std::error::Error::source(&error), |cause| cause.source());
            let said: Vec<String> =
                std::iter::once(error.to_string()).chain(causes.map(ToString::to_string)).collect();
            eprintln!("ERROR {}", said.join(": "));
            ExitCode::FAILURE
        }
    }
}

/// The socket path, the handshake token and the key that the host passes in the environment.
struct Launch {
    socket: PathBuf,
    token: Secret<String>,
    key: RequireKey,
}

impl Launch {
    fn from_environment() -> Result<Self, ServeError> {
        let read = |variable| std::env::var_os(variable).ok_or(ServeError::NotLaunched { variable });
        let theirs = read(variable::PROTOCOL)?.to_string_lossy().into_owned();
        if theirs.parse() != Ok(PROTOCOL) {
            return Err(ServeError::Protocol { theirs, ours: PROTOCOL });
        }
        let socket = read(variable::SOCKET)?.into();
        let token = read(variable::TOKEN)?.into_string();
        let token = token.map_err(|_| ServeError::NotLaunched { variable: variable::TOKEN })?;
        let key = Secret::new(read(variable::KEY)?.to_string_lossy().into_owned());
        Ok(Self { socket, token: Secret::new(token), key: RequireKey::new(key) })
    }
}
