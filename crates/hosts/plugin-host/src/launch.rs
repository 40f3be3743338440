//! Starts a plugin's process and performs the handshake: the process proves that it is the one that was
//! started, the protocol versions are compared, and it announces its types.

use crate::error::LaunchError;
use crate::options::{HostLimits, OutputObserver};
use crate::output::{self, StderrTail, Stream, Writer};
use crate::process::{Ended, ProcessHandle, Running};
use crate::redact::LogRedactor;
use formwork_core_model::TypeName;
use formwork_plugin::PluginType;
use formwork_plugin::wire::pb::plugin_client::PluginClient;
use formwork_plugin::wire::{
    Announcement, CHECKS_KEY, Description, KEY, LARGEST_MESSAGE, PROTOCOL, pb, variable,
};
use formwork_rules::Backoff;
use formwork_secret::{Secret, hex, random_bytes};
use hyper::http::uri::PathAndQuery;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio::net::UnixStream;
use tokio::process::Command;
use tokio::sync::watch;
use tonic::metadata::AsciiMetadataValue;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Response, Status};

/// The longest path of a Unix socket, in bytes. macOS allows fewer than Linux.
const MAX_SOCKET_PATH: usize = if cfg!(target_os = "linux") { 107 } else { 103 };
/// The pauses between attempts to connect to a new process.
const CONNECT_BACKOFF: Backoff = Backoff::from_millis(1, 25);
/// The HTTP/2 keep-alive interval, and the time that a process has to acknowledge a ping.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(20);
/// The HTTP/2 flow-control windows of one call and of the whole connection, in bytes.
const STREAM_WINDOW: u32 = 1024 * 1024;
const CONNECTION_WINDOW: u32 = 8 * 1024 * 1024;

/// How a plugin's process is started.
#[derive(Clone, Debug)]
pub(crate) struct Launch {
    /// The plugin's name.
    pub(crate) name: Arc<str>,
    pub(crate) program: PathBuf,
    /// The subcommand of the host's program that serves a built-in plugin.
    pub(crate) subcommand: Option<&'static str>,
    /// The server that the subcommand runs for an indexed plugin.
    pub(crate) server: Option<&'static str>,
    /// Its working directory.
    pub(crate) directory: PathBuf,
    /// The version that its manifest names.
    pub(crate) version: Arc<str>,
    /// The namespace in its manifest.
    pub(crate) namespace: Arc<str>,
    /// The types that its schema declares.
    pub(crate) declared: Vec<String>,
    /// The types from its first handshake. Plans and calls rely on them, so later processes must serve the
    /// same.
    pub(crate) served: Arc<OnceLock<Vec<PluginType>>>,
    /// Its whole environment, except for the handshake variables.
    pub(crate) environment: BTreeMap<String, Secret<String>>,
    /// The parent of the private directory that holds its socket.
    pub(crate) sockets: PathBuf,
    pub(crate) limits: HostLimits,
    /// Removes from its output the secrets that were exchanged with it.
    pub(crate) log_redactor: LogRedactor,
    /// An observer of its raw output.
    pub(crate) output_observer: Option<OutputObserver>,
}

/// A client for the single connection to a process.
pub(crate) type Client = PluginClient<KeyedChannel>;

impl Launch {
    /// Starts a process and completes the handshake, unless `stopping` is set first.
    ///
    /// # Errors
    /// [`LaunchError`]. The process has exited by then.
    pub(crate) async fn start(&self, mut stopping: watch::Receiver<bool>) -> Result<Running, LaunchError> {
        let began = Instant::now();
        let place = self.private_directory()?;
        let socket = place.path().join("s");
        // The process gets the token in its environment, and proves its identity by returning it in the handshake.
        let token = Secret::new(hex(&random_bytes::<32>()));
        let key = CallKey::generate();
        let stderr_tail = StderrTail::default();
        let handle = self.spawn(&socket, &token, &key, place, &stderr_tail)?;
        let millis = u64::try_from(self.limits.start.as_millis()).unwrap_or(u64::MAX);
        // Wait for whichever comes first: the handshake or its timeout, the process's exit, or shutdown.
        let started = tokio::select! {
            greeted = tokio::time::timeout(self.limits.start, self.handshake(&socket, &token, key)) => greeted
                .unwrap_or_else(|_| Err(HandshakeFailure::Failed(LaunchError::Silent { millis, stderr_tail: stderr_tail.quoted() }))),
            how = handle.ended() => Err(HandshakeFailure::Ended(how)),
            _ = stopping.wait_for(|stopping| *stopping) => Err(HandshakeFailure::Failed(LaunchError::Stopping)),
        };
        tracing::debug!(
            target: "formwork::process",
            plugin = &*self.name,
            is_ready = started.is_ok(),
            elapsed_ms = began.elapsed().as_millis(),
            "started a plugin"
        );
        match started {
            Ok((client, announcement, description)) => {
                Ok(Running::new(client, announcement, description, handle, stderr_tail))
            }
            Err(failure) => Err(self.failed(failure, &handle, &stderr_tail).await),
        }
    }

    /// Kills a process whose handshake failed, if it is still running, and returns the error to report.
    async fn failed(
        &self,
        failure: HandshakeFailure,
        handle: &ProcessHandle,
        stderr_tail: &StderrTail,
    ) -> LaunchError {
        let ended =
            |how: Ended| LaunchError::Ended { how: how.to_string(), stderr_tail: stderr_tail.quoted() };
        let error = match failure {
            HandshakeFailure::Ended(how) => {
                // Its last output may not have been read yet.
                tokio::time::sleep(CONNECT_BACKOFF.max).await;
                return ended(how);
            }
            // If the process has just exited, report that as the cause.
            HandshakeFailure::Broken(reason) => {
                if let Some(how) = handle.ended_within(CONNECT_BACKOFF.max * 8).await {
                    return ended(how);
                }
                LaunchError::Nonsense { reason }
            }
            HandshakeFailure::Failed(error) => error,
        };
        handle.kill();
        handle.ended().await;
        error
    }

    /// Creates the temporary directory for the socket, and checks that the socket's path will not be too long.
    fn private_directory(&self) -> Result<TempDir, LaunchError> {
        let made = tempfile::Builder::new().prefix("formwork-plugin-").tempdir_in(&self.sockets);
        let place = made.map_err(|error| LaunchError::Socket { reason: error.to_string() })?;
        let longest = place.path().as_os_str().len() + "/s".len();
        if longest > MAX_SOCKET_PATH {
            let path = place.path().display();
            let reason =
                format!("`{path}` is too long for a socket path: set `TMPDIR` to a shorter directory");
            return Err(LaunchError::Socket { reason });
        }
        Ok(place)
    }

    /// Spawns the process and the tasks that log its output. `place` is the socket's directory, which the handle keeps;
    /// `stderr_tail` collects the end of its standard error.
    fn spawn(
        &self,
        socket: &Path,
        token: &Secret<String>,
        key: &CallKey,
        place: TempDir,
        stderr_tail: &StderrTail,
    ) -> Result<ProcessHandle, LaunchError> {
        let mut command = Command::new(&self.program);
        // A built-in or indexed plugin is served by the host's own program.
        if let Some(subcommand) = self.subcommand {
            command.arg0("formwork").args([subcommand, self.server.unwrap_or(&self.name)]);
        }
        command
            .current_dir(&self.directory)
            .env_clear()
            .envs(self.environment.iter().map(|(name, value)| (name, value.expose())))
            .env(variable::PROTOCOL, PROTOCOL.to_string())
            .env(variable::SOCKET, socket)
            .env(variable::TOKEN, token.expose())
            .env(variable::KEY, key.expose())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // Use a separate process group, so that Ctrl-C in a terminal reaches only the host, which then
            // stops the plugin gracefully.
            .process_group(0)
            .kill_on_drop(true);
        if self.subcommand.is_some() && tracing::enabled!(tracing::Level::DEBUG) {
            command.env("FORMWORK_LOG", "debug");
        }
        let spawned = command.spawn();
        let failed =
            |source: io::Error| LaunchError::Spawn { path: self.program.clone(), source: Arc::new(source) };
        let mut child = spawned.map_err(failed)?;
        let writer = Writer {
            plugin: self.name.clone(),
            last: stderr_tail.clone(),
            log_redactor: self.log_redactor.clone(),
            output_observer: self.output_observer.clone(),
        };
        if let Some(stdout) = child.stdout.take() {
            tokio::spawn(output::log(writer.clone(), Stream::Output, stdout));
        }
        if let Some(stderr) = child.stderr.take() {
            tokio::spawn(output::log(writer, Stream::Error, stderr));
        }
        tracing::debug!(target: "formwork::process", plugin = &*self.name, process = child.id(), "starting a plugin");
        Ok(ProcessHandle::new(child, place, self.limits.stop))
    }

    /// Connects to the process and performs the handshake.
    async fn handshake(
        &self,
        socket: &Path,
        token: &Secret<String>,
        key: CallKey,
    ) -> Result<(Client, Announcement, Description), HandshakeFailure> {
        let stream = connect(socket).await.map_err(|error| HandshakeFailure::Broken(error.to_string()))?;
        let channel = channel(stream).await.map_err(|error| HandshakeFailure::Broken(chain(&error)))?;
        let channel = KeyedChannel::new(channel, key);
        let question = AnnounceRequest {
            protocol: PROTOCOL,
            host_version: env!("CARGO_PKG_VERSION").to_owned(),
            name: self.name.to_string(),
            version: self.version.to_string(),
            namespace: self.namespace.to_string(),
            types: self.declared.clone(),
        };
        let answer = question
            .send(channel.clone())
            .await
            .map_err(|status| HandshakeFailure::Broken(chain(&status)))?;
        // No second connection is needed. A plugin that ignores the key is thus exposed only while it starts.
        let _ = std::fs::remove_file(socket);
        let checks_key = answer.metadata().contains_key(CHECKS_KEY);
        let announcement = self.validate(answer.into_inner(), token).map_err(HandshakeFailure::Failed)?;
        // The process is verified. Ask it which optional calls it implements.
        let mut client = PluginClient::new(channel)
            .max_decoding_message_size(LARGEST_MESSAGE)
            .max_encoding_message_size(LARGEST_MESSAGE);
        let mut description = match client.describe(pb::DescribeRequest { protocol: PROTOCOL }).await {
            Ok(response) => Description::from_response(response),
            // The call is optional. Not every server answers a call that it does not know with `UNIMPLEMENTED`.
            Err(status) if std::error::Error::source(&status).is_none() => Description::default(),
            Err(status) => return Err(HandshakeFailure::Broken(chain(&status))),
        };
        description.checks_key = checks_key;
        if !checks_key {
            tracing::debug!(target: "formwork::process", plugin = &*self.name, "the plugin does not authenticate calls");
        }
        Ok((client, announcement, description))
    }

    /// Validates an announcement against the token, the manifest and the first handshake.
    fn validate(
        &self,
        mut message: pb::Announcement,
        token: &Secret<String>,
    ) -> Result<Announcement, LaunchError> {
        if message.protocol != PROTOCOL {
            return Err(LaunchError::Protocol { theirs: message.protocol, ours: PROTOCOL });
        }
        if !Secret::new(std::mem::take(&mut message.token)).same_as(token) {
            return Err(LaunchError::Token);
        }
        let announcement = Announcement::try_from(message)
            .map_err(|error| LaunchError::Nonsense { reason: error.to_string() })?;
        if announcement.namespace != *self.namespace {
            let announced = crate::escape::shown(&announcement.namespace, 80);
            return Err(LaunchError::Namespace { announced, declared: self.namespace.to_string() });
        }
        for (what, announced, declared) in
            [("name", &announcement.name, &self.name), ("version", &announcement.version, &self.version)]
        {
            // A process need not announce its name or version.
            if !announced.is_empty() && **announced != **declared {
                let announced = crate::escape::shown(announced, 80);
                let declared = declared.to_string();
                return Err(LaunchError::Identity { what, announced, declared });
            }
        }
        // Every type must be in the plugin's namespace, and be announced once.
        let mut seen = BTreeSet::new();
        for served in &announcement.types {
            let type_name = || crate::escape::shown(served.name.as_str(), 120);
            if !is_in_namespace(served.name.as_str(), &self.namespace) {
                let namespace = self.namespace.to_string();
                return Err(LaunchError::ForeignType { type_name: type_name(), namespace });
            }
            if !seen.insert(&served.name) {
                return Err(LaunchError::Twice { type_name: type_name() });
            }
        }
        // The first handshake records the types, and a restarted process must announce the same.
        match first_difference(self.served.get_or_init(|| announcement.types.clone()), &announcement.types) {
            None => Ok(announcement),
            Some(name) => Err(LaunchError::Changed { type_name: crate::escape::shown(name.as_str(), 120) }),
        }
    }
}

/// The first type that is in only one of the lists, or that differs between them.
fn first_difference<'a>(before: &'a [PluginType], now: &'a [PluginType]) -> Option<&'a TypeName> {
    let missing = |some: &'a [PluginType], others: &[PluginType]| {
        some.iter().find(|one| !others.contains(one)).map(|one| &one.name)
    };
    if before == now {
        return None;
    }
    missing(before, now).or_else(|| missing(now, before))
}

/// Whether a type belongs to a namespace. Namespaces are compared case-insensitively.
pub(crate) fn is_in_namespace(type_name: &str, namespace: &str) -> bool {
    // Each lookup of a type asks this of every plugin, so the name is not searched.
    let Some((first, rest)) = type_name.split_at_checked(namespace.len()) else { return false };
    rest.starts_with("::") && first.eq_ignore_ascii_case(namespace) && !first.contains(':')
}

/// The reason why a handshake failed.
enum HandshakeFailure {
    /// The process ended.
    Ended(Ended),
    /// The connection failed, possibly because the process exited.
    Broken(String),
    /// The handshake was rejected, timed out or was interrupted by shutdown.
    Failed(LaunchError),
}

/// Connects to the socket, retrying until the process is listening.
async fn connect(socket: &Path) -> io::Result<UnixStream> {
    let mut retries = 0;
    loop {
        match UnixStream::connect(socket).await {
            Err(error)
                if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) =>
            {
                tokio::time::sleep(CONNECT_BACKOFF.delay(retries)).await;
                retries += 1;
            }
            connected => return connected,
        }
    }
}

/// Creates a channel that never reconnects. Requests already sent would not be resent, and a new peer would
/// have to be verified by a new handshake.
async fn channel(stream: UnixStream) -> Result<Channel, tonic::transport::Error> {
    let only = Arc::new(Mutex::new(Some(stream)));
    let connector = tower::service_fn(move |_| {
        let stream = only.lock().take();
        let gone = || io::Error::new(io::ErrorKind::NotConnected, "the connection to the process is closed");
        std::future::ready(stream.map(TokioIo::new).ok_or_else(gone))
    });
    Endpoint::from_static("http://plugin.invalid")
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .connect_with_connector(connector)
        .await
}

/// Formats an error and its causes as one line that is safe to display.
pub(crate) fn chain(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text = match error.downcast_ref::<Status>() {
        Some(status) if status.message().is_empty() => status.code().description().to_owned(),
        Some(status) => status.message().to_owned(),
        None => error.to_string(),
    };
    let causes = std::iter::successors(error.source(), |cause| cause.source());
    for cause in causes.map(ToString::to_string) {
        // Many errors already include their cause in their message.
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    crate::escape::shown(&text, 500)
}

/// The protocol's `AnnounceRequest` with all its fields. The generated [`pb::AnnounceRequest`] has only the first two,
/// because a new public field would break Rust code that builds one.
///
/// The request carries the name, version, namespace and types that the host expects.
#[derive(prost::Message)]
pub(crate) struct AnnounceRequest {
    #[prost(uint32, tag = "1")]
    pub(crate) protocol: u32,
    #[prost(string, tag = "2")]
    pub(crate) host_version: String,
    #[prost(string, tag = "3")]
    pub(crate) name: String,
    #[prost(string, tag = "4")]
    pub(crate) version: String,
    #[prost(string, tag = "5")]
    pub(crate) namespace: String,
    #[prost(string, repeated, tag = "6")]
    pub(crate) types: Vec<String>,
}

impl AnnounceRequest {
    /// Sends the request, and returns the process's description of itself.
    pub(crate) async fn send(self, channel: KeyedChannel) -> Result<Response<pb::Announcement>, Status> {
        let mut client = tonic::client::Grpc::new(channel).max_decoding_message_size(LARGEST_MESSAGE);
        client.ready().await.map_err(|error| Status::from_error(error.into()))?;
        let path = PathAndQuery::from_static("/formwork.plugin.v1.Plugin/Announce");
        let codec = tonic_prost::ProstCodec::<Self, pb::Announcement>::default();
        client.unary(Request::new(self), path, codec).await
    }
}

/// A channel that sends the key with every call.
pub(crate) type KeyedChannel = InterceptedService<Channel, CallKey>;

/// The key of one process.
#[derive(Clone)]
pub(crate) struct CallKey(Arc<Secret<String>>);

impl CallKey {
    pub(crate) fn generate() -> Self {
        Self(Arc::new(Secret::new(hex(&random_bytes::<16>()))))
    }

    pub(crate) fn expose(&self) -> &str {
        self.0.expose()
    }
}

impl Interceptor for CallKey {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let mut value: AsciiMetadataValue = self.expose().parse().expect("hexadecimal digits are ASCII");
        value.set_sensitive(true);
        request.metadata_mut().insert(KEY, value);
        Ok(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_is_the_whole_first_part_of_a_name_in_any_case() {
        assert!(is_in_namespace("AWS::S3::Bucket", "aws"));
        for other in ["", "AW", "AWS:", "AWS::S3", "AWS::S3::Bucket::Policy"] {
            assert!(!is_in_namespace("AWS::S3::Bucket", other), "{other}");
        }
    }
}
