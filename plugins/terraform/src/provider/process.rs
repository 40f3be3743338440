//! One running provider. Dropping it ends the process.

use super::connection::{Connection, Handshake, parse_handshake};
use super::orphans::{Record, SOCKET_PREFIX};
use super::output::Output;
use super::run_limits::RunLimits;
use super::tls::ClientIdentity;
use super::writers::WriteTurns;
use super::{Launch, ProviderError, ProviderLog, printable};
use crate::confinement;
use crate::secrets::Secrets;
use crate::wire::messages::{Diagnostic, DiagnosticsResponse, Empty};
use crate::wire::{Method, Protocol, STDIO_PATH};
use formwork_model::OperationId;
use formwork_plugin::Scope;
use formwork_sandbox::{Revision, Sandbox};
use futures_util::future::BoxFuture;
use prost::Message;
use prost::bytes::Bytes;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::process::{Child, ChildStdout, Command};
use tokio::sync::{RwLock, Semaphore, SemaphorePermit, watch};
use tokio::time::{Instant, timeout};
use tonic::{Code, Status};

/// Providers refuse to run without it. It is a public constant, not a secret.
const MAGIC_COOKIE: &str = "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2";
/// The longest directory whose sockets still have a valid path, in bytes.
const LONGEST_SOCKET_PARENT: usize = 50;
/// How long a provider may take to exit before it is killed.
pub(super) const SHUTDOWN_GRACE: Duration = Duration::from_millis(300);
/// How long to wait for the exit of a provider whose connection broke.
const EXIT_GRACE: Duration = Duration::from_secs(2);

/// A provider's process, with the gRPC connection to it.
pub(crate) struct Process {
    name: String,
    protocol: Protocol,
    connection: Connection,
    child: SupervisedChild,
    output: Output,
    /// Applies have their own permits, so that slow ones do not starve reads.
    applies: Semaphore,
    calls: Semaphore,
    pub(crate) write_turns: WriteTurns,
    pub(crate) run_limits: RunLimits,
    /// Behind a proxy, calls that need no configuration hold it for reading: providers do not expect one while they are being
    /// configured.
    pub(crate) login: RwLock<Login>,
    /// The scope of its target, once that was read, if its credentials are fixed.
    pub(crate) scope: OnceLock<Scope>,
    /// Its working directory, with the inode that the path had at its start.
    directory: Option<(PathBuf, Option<u64>)>,
    retired: AtomicBool,
    /// The revision of its sandbox.
    revision: Option<Revision>,
    /// Whether an attempt to replace it has failed.
    is_kept: AtomicBool,
    /// The operation of each change that runs in the process and was not canceled.
    changes: watch::Sender<Vec<Option<OperationId>>>,
}

/// The state of a process's one configuration.
#[derive(Default)]
pub(crate) enum Login {
    #[default]
    Unsent,
    /// The run that sent it ended first, or the provider did.
    Unanswered,
    Answered {
        request: Bytes,
        response: Bytes,
    },
}

/// A change that runs in a process and was not canceled.
pub(crate) struct ChangeRegistration(watch::Sender<Vec<Option<OperationId>>>, Option<OperationId>);

impl Drop for ChangeRegistration {
    fn drop(&mut self) {
        self.0.send_modify(|changes| {
            if let Some(at) = changes.iter().position(|operation| *operation == self.1) {
                changes.swap_remove(at);
            }
        });
    }
}

impl Process {
    /// Starts the provider, reads its handshake and connects to it. The provider is not configured yet.
    pub(crate) async fn start(launch: &Launch) -> Result<Self, ProviderError> {
        let began = Instant::now();
        let failed = |reason: String| {
            let reason = printable(&Secrets::of_environment(&launch.environment).redact(&reason));
            ProviderError::Start { name: launch.name.clone(), reason }
        };
        let sockets = SocketDirectory::create(launch.records.as_deref())
            .map_err(|error| failed(format!("no directory for its socket: {error}")))?;
        let revision = launch.sandbox.as_ref().map(|sandbox| sandbox.revision(launch.directory.as_deref()));
        let identity = ClientIdentity::generate()
            .map_err(|error| failed(format!("cannot create a certificate for it: {error}")))?;
        let mut spawned = spawn(launch, &sockets, &identity).map_err(failed)?;
        let stdout = spawned.stdout.take();
        let output = Output::default();
        let child = SupervisedChild::new(spawned, &launch.name, &output, sockets);
        let connecting = Box::pin(connect(stdout, &identity, launch.sandbox.is_some()));
        let greeted = timeout(launch.start_timeout, connecting).await.unwrap_or_else(|_| {
            Err(Some(format!("it printed no handshake within {} s", launch.start_timeout.as_secs())))
        });
        let (protocol, connection) = match greeted {
            Ok(greeted) => greeted,
            Err(reason) => {
                let exit = if reason.is_none() { child.exit_within(EXIT_GRACE).await } else { None };
                child.kill().await;
                let ended =
                    exit.map_or_else(|| "closed its output".to_owned(), |how| format!("ended ({how})"));
                let words = output.first_lines();
                let words = if words.trim().is_empty() { words } else { format!(": {words}") };
                return Err(failed(
                    reason.unwrap_or_else(|| format!("it {ended} before its handshake{words}")),
                ));
            }
        };
        tokio::spawn(drain_stdio(launch.name.clone(), connection.clone()));
        tracing::debug!(
            target: "formwork::process",
            provider = launch.name.as_str(),
            elapsed_ms = began.elapsed().as_millis(),
            "started a provider"
        );
        Ok(Self {
            name: launch.name.clone(),
            protocol,
            connection,
            child,
            output,
            applies: Semaphore::new(launch.parallelism),
            calls: Semaphore::new(launch.parallelism),
            write_turns: WriteTurns::default(),
            run_limits: RunLimits::new(&launch.name),
            login: RwLock::default(),
            scope: OnceLock::new(),
            directory: launch.directory.as_ref().map(|path| (path.clone(), inode(path))),
            retired: AtomicBool::new(false),
            revision,
            is_kept: AtomicBool::new(false),
            changes: watch::Sender::default(),
        })
    }

    pub(crate) fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// The connection, for calls that wait for no turn and have no limit.
    pub(crate) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// The provider's response to a configuration, which is sent only once; `None` if the process has another.
    pub(crate) async fn configure(&self, wanted: &Bytes) -> Result<Option<Bytes>, Status> {
        let mut login = self.login.write().await;
        match &*login {
            Login::Unsent => {}
            Login::Unanswered => {
                self.retire();
                return Err(Status::unavailable("the provider did not answer its configuration"));
            }
            Login::Answered { request, response } => return Ok((request == wanted).then(|| response.clone())),
        }
        *login = Login::Unanswered;
        let path = Method::Configure.path(self.protocol);
        let exchanged = self.connection.exchange(&path, wanted.clone()).await;
        let response = exchanged.inspect_err(|_| self.retire())?;
        let decoded = DiagnosticsResponse::decode(response.clone());
        let is_accepted = decoded.is_ok_and(|decoded| !decoded.diagnostics.iter().any(Diagnostic::is_error));
        if !is_accepted {
            // The next run logs in again.
            self.retire();
        }
        *login = Login::Answered { request: wanted.clone(), response: response.clone() };
        Ok(Some(response))
    }

    /// Whether new work may go to this process.
    pub(crate) fn is_usable(&self) -> bool {
        !self.retired.load(Ordering::Relaxed) && !self.has_exited()
    }

    /// Whether its sandbox makes it due for renewal, or another directory has taken the path of its own, as a fresh
    /// checkout does.
    pub(super) fn is_outdated(&self) -> bool {
        if self.is_kept.load(Ordering::Relaxed) {
            return self.revision.as_ref().is_some_and(|revision| !revision.has_current_list());
        }
        self.revision.as_ref().is_some_and(|revision| !revision.is_current())
            || self.directory.as_ref().is_some_and(|(path, at_start)| inode(path) != *at_start)
    }

    /// Notes that its renewal has failed, and returns whether it may stay. It may not if a file has become private.
    pub(super) fn try_keep(&self) -> bool {
        self.is_kept.store(true, Ordering::Relaxed);
        self.is_usable() && !self.is_outdated()
    }

    pub(crate) fn has_exited(&self) -> bool {
        self.child.exit.borrow().is_some()
    }

    pub(super) async fn wait_for_exit(&self, limit: Duration) {
        self.child.exit_within(limit).await;
    }

    /// Makes a call. An apply needs an [`apply_permit`](Self::apply_permit) and has no limit. Any other call first waits for its
    /// turn, which does not count against its `limit`. The error's text is the provider's, and must be redacted.
    pub(crate) async fn call<Q, A>(
        &self,
        method: Method,
        request: Q,
        limit: Option<Duration>,
    ) -> Result<A, ProviderError>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        self.run_call(method, limit, self.connection.unary(&method.path(self.protocol), request)).await
    }

    /// Makes a call that answers with a stream, and collects at most `most` messages. Those before an error are kept.
    pub(crate) async fn collect<Q, A>(
        &self,
        method: Method,
        request: Q,
        most: usize,
        limit: Duration,
        messages: &mut Vec<A>,
    ) -> Result<(), ProviderError>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let collecting = async {
            let mut stream = self.connection.stream::<Q, A>(&method.path(self.protocol), request).await?;
            let mut bytes = 0;
            while let Some(message) = stream.message().await? {
                bytes += message.encoded_len();
                if messages.len() == most || bytes > super::LARGEST_MESSAGE {
                    return Err(Status::unknown(format!("the stream has more than {most} items or 64 MiB")));
                }
                messages.push(message);
            }
            Ok(())
        };
        self.run_call(method, Some(limit), collecting).await
    }

    /// Waits for a turn, and then for the call within its limit. A timeout retires the process.
    async fn run_call<A>(
        &self,
        method: Method,
        limit: Option<Duration>,
        call: impl Future<Output = Result<A, Status>>,
    ) -> Result<A, ProviderError> {
        let began = Instant::now();
        let is_queued = !matches!(method, Method::Apply | Method::Stop);
        let permit = if is_queued { self.calls.acquire().await.ok() } else { None };
        let queued = began.elapsed();
        let answer = match limit {
            Some(limit) => timeout(limit, call).await.map_err(|_| limit),
            None => Ok(call.await),
        };
        drop(permit);
        self.log_call(method, queued, began.elapsed());
        match answer {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(status)) => Err(self.explain(method, &status).await),
            Err(limit) => {
                self.retire();
                let name = self.name.clone();
                let call = method.name(self.protocol);
                Err(ProviderError::Timeout { name, call, seconds: limit.as_secs() })
            }
        }
    }

    fn log_call(&self, method: Method, queued: Duration, elapsed: Duration) {
        tracing::debug!(
            target: "formwork::process",
            provider = self.name.as_str(),
            call = method.name(self.protocol),
            wait_ms = queued.as_millis(),
            elapsed_ms = elapsed.as_millis(),
            "called a provider"
        );
    }

    /// Converts a gRPC status into an error, and finds out whether the process has crashed.
    async fn explain(&self, method: Method, status: &Status) -> ProviderError {
        let name = self.name.clone();
        let call = method.name(self.protocol);
        match status.code() {
            Code::Unimplemented => return ProviderError::Unsupported { name, call },
            Code::OutOfRange | Code::ResourceExhausted if status.message().contains("large") => {
                let problem =
                    format!("cannot be used for {call}: a message is larger than the limit of 64 MiB");
                return ProviderError::Failed { name, problem };
            }
            _ => {}
        }
        // A status that the provider sent has no source; one that the transport made has.
        let is_broken = std::error::Error::source(status).is_some() || status.code() == Code::Unavailable;
        if is_broken {
            self.retire();
        }
        match self.child.exit_within(if is_broken { EXIT_GRACE } else { Duration::from_millis(100) }).await {
            Some(exit) => {
                let panic = self.output.panic();
                let how = if panic.is_empty() { exit } else { format!("{exit}; {}", panic.trim_end()) };
                ProviderError::Failed { name, problem: format!("crashed during {call} ({how})") }
            }
            None => self.invalid(method, status.message()),
        }
    }

    /// The error for a response to `method` that breaks the protocol.
    pub(crate) fn invalid(&self, method: Method, reason: impl Into<String>) -> ProviderError {
        let problem = format!("gave an invalid answer to {}: {}", method.name(self.protocol), reason.into());
        ProviderError::Failed { name: self.name.clone(), problem }
    }

    /// Waits for a turn to apply a change.
    pub(crate) async fn apply_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.applies.acquire().await.ok()
    }

    /// Registers a change that must not be interrupted until the guard is dropped; `None` if the process is retired.
    pub(crate) fn register_change(&self, operation: Option<&OperationId>) -> Option<ChangeRegistration> {
        // A stop retires the process before it looks at the count, so one of the two sees the other.
        self.changes.send_modify(|changes| changes.push(operation.cloned()));
        let registration = ChangeRegistration(self.changes.clone(), operation.cloned());
        (!self.retired.load(Ordering::SeqCst)).then_some(registration)
    }

    /// Whether a change of this operation runs in the process or waits for its turn, and was not canceled.
    pub(crate) fn is_changing(&self, operation: Option<&OperationId>) -> bool {
        self.changes.borrow().iter().any(|running| running.as_ref() == operation)
    }

    /// Interrupts everything in the process once no registered change is left, and kills it if that is not enough
    /// within `grace`. The caller drops this future when its own apply has answered.
    pub(crate) async fn stop_when_all_canceled(&self, grace: Duration) {
        self.retire();
        let _ = self.changes.subscribe().wait_for(Vec::is_empty).await;
        let deadline = Instant::now() + grace;
        let _: Result<Empty, _> = self.call(Method::Stop, Empty {}, Some(grace)).await;
        tokio::time::sleep_until(deadline).await;
        self.child.kill().await;
    }

    /// Kills the process once no registered change is left.
    pub(super) async fn kill_when_all_canceled(&self) {
        self.retire();
        let _ = self.changes.subscribe().wait_for(Vec::is_empty).await;
        self.child.kill().await;
    }

    /// Keeps new work away from the process.
    pub(crate) fn retire(&self) {
        self.retired.store(true, Ordering::SeqCst);
    }

    /// Ends the process, and waits until it is gone.
    pub(crate) async fn shut_down(&self) {
        self.retire();
        let polite = async {
            self.connection.request_shutdown().await;
            self.child.exit_within(SHUTDOWN_GRACE).await
        };
        let _ = timeout(SHUTDOWN_GRACE, polite).await;
        self.child.kill().await;
    }
}

fn inode(path: &Path) -> Option<u64> {
    Some(path.metadata().ok()?.ino())
}

/// A child that a task waits for, and kills when told to or when this is dropped.
struct SupervisedChild {
    kill: watch::Sender<bool>,
    exit: watch::Receiver<Option<String>>,
}

impl SupervisedChild {
    /// `belongings` are dropped once the process is gone.
    fn new(mut child: Child, name: &str, output: &Output, belongings: impl Send + 'static) -> Self {
        let (kill, mut killed) = watch::channel(false);
        let (exited, exit) = watch::channel(None);
        let draining =
            child.stderr.take().map(|stderr| tokio::spawn(output.clone().drain(name.to_owned(), stderr)));
        tokio::spawn(async move {
            tokio::select! {
                _ = child.wait() => {}
                _ = killed.changed() => drop(child.start_kill()),
            }
            let status = child.wait().await;
            if let Some(draining) = draining {
                // The provider's own children may hold the pipe open.
                let _ = timeout(Duration::from_millis(200), draining).await;
            }
            drop(belongings);
            exited.send_replace(Some(
                status.map_or_else(|error| error.to_string(), |status| status.to_string()),
            ));
        });
        Self { kill, exit }
    }

    /// The exit status as text, if the process has ended or ends within `time`.
    fn exit_within(&self, time: Duration) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move {
            let mut exit = self.exit.clone();
            let how = timeout(time, exit.wait_for(Option::is_some)).await.ok()?.ok()?;
            how.clone()
        })
    }

    async fn kill(&self) {
        self.kill.send_replace(true);
        self.exit_within(Duration::from_secs(10)).await;
    }
}

/// A private directory for sockets, with its record. Both are removed when it is dropped.
pub(crate) struct SocketDirectory {
    directory: TempDir,
    _record: Option<Record>,
}

impl SocketDirectory {
    /// Creates the directory. With `records`, it is recorded there so that a later bridge can end its provider.
    pub(crate) fn create(records: Option<&Path>) -> std::io::Result<Self> {
        let usual = std::env::temp_dir();
        let parent = match confinement::policy() {
            Some(policy) => policy.runs.clone(),
            None if usual.as_os_str().len() > LONGEST_SOCKET_PARENT => "/tmp".into(),
            None => usual,
        };
        let private = std::fs::Permissions::from_mode(0o700);
        let directory =
            tempfile::Builder::new().prefix(SOCKET_PREFIX).permissions(private).tempdir_in(parent)?;
        let record = records.and_then(|records| Record::create(records, directory.path()).ok());
        Ok(Self { directory, _record: record })
    }

    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Gives the directory to a confined program, also for its temporary files. Returns the sandbox that includes it.
    pub(crate) fn give_to(&self, command: &mut Command, sandbox: Sandbox) -> Sandbox {
        command.env("TMPDIR", self.path());
        let home = sandbox.is_strict().then(|| self.path().to_owned());
        for (variable, path) in [("HOME", home), ("XDG_CACHE_HOME", sandbox.cache_home(self.path()))] {
            if let Some(path) = path
                && command.as_std().get_envs().all(|(name, _)| name != variable)
            {
                command.env(variable, path);
            }
        }
        sandbox.writing(self.path())
    }
}

/// Starts the provider's program, with the protocol's variables and its log level. It is in the launch's process
/// group or in this process's, so killing the group kills it too.
fn spawn(launch: &Launch, sockets: &SocketDirectory, identity: &ClientIdentity) -> Result<Child, String> {
    let binary = std::path::absolute(&launch.binary).unwrap_or_else(|_| launch.binary.clone());
    let mut command = Command::new(&binary);
    if let Some(directory) = &launch.directory {
        if !directory.is_dir() {
            return Err(format!("its working directory `{}` does not exist", directory.display()));
        }
        command.current_dir(directory);
    }
    if let Some(group) = launch.process_group {
        command.process_group(group);
    }
    // These would make the provider write its log to a file, or change its handshake.
    let passed = launch.environment.iter().filter(|(name, _)| {
        let name = name.as_encoded_bytes();
        !(name.starts_with(b"TF_LOG") || name.starts_with(b"PLUGIN_") || name == b"PWD")
    });
    let log = ProviderLog::current();
    let level = log.map_or("off", ProviderLog::level);
    command
        .env_clear()
        .envs(collector_settings(&binary).iter().copied())
        .envs(passed.map(|(name, value)| (name, value)))
        .envs(log.map(|log| ("TF_LOG", log.level())))
        .env("TF_PLUGIN_MAGIC_COOKIE", MAGIC_COOKIE)
        .env("PLUGIN_PROTOCOL_VERSIONS", "5,6")
        .env("PLUGIN_CLIENT_CERT", identity.certificate_pem())
        .env("PLUGIN_UNIX_SOCKET_DIR", sockets.path())
        .envs(
            ["", "_PROTO", "_FRAMEWORK", "_HELPER_SCHEMA", "_MUX"]
                .map(|part| (format!("TF_LOG_SDK{part}"), level)),
        )
        .env(format!("TF_LOG_PROVIDER_{}", launch.name.to_ascii_uppercase().replace('-', "_")), level)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let sandbox =
        launch.sandbox.clone().map(|sandbox| sockets.give_to(&mut command, sandbox).reading(&binary));
    confinement::spawn(&mut command, sandbox.as_ref(), &[]).map_err(|error| {
        format!("cannot run `{}`: {error}; install it again with `formwork provider add`", binary.display())
    })
}

/// Settings for Go's garbage collector, which the provider's environment can override. By default a small provider spends
/// half its time collecting a heap of a few megabytes. A large provider has a large heap, which must not grow as much.
fn collector_settings(binary: &Path) -> &'static [(&'static str, &'static str)] {
    if binary.metadata().is_ok_and(|metadata| metadata.len() < 64 * 1024 * 1024) {
        &[("GOGC", "1600"), ("GOMEMLIMIT", "1GiB")]
    } else {
        &[("GOGC", "200")]
    }
}

/// Reads the handshake and connects. The error is `None` if the output ended first.
async fn connect(
    stdout: Option<ChildStdout>,
    identity: &ClientIdentity,
    is_confined: bool,
) -> Result<(Protocol, Connection), Option<String>> {
    let handshake = read_handshake(stdout).await?;
    // Without confinement, the user's other programs can read the provider's credentials anyway.
    if is_confined && handshake.certificate.is_none() {
        return Err(Some(
            "it does not offer TLS, so other code on this server could use its credentials; install a version that \
             works with Terraform or OpenTofu, or make its wrapper script pass `PLUGIN_CLIENT_CERT` on"
                .to_owned(),
        ));
    }
    let protocol = handshake.protocol;
    match Connection::open(handshake, identity).await {
        Ok(connection) => Ok((protocol, connection)),
        Err(error) => Err(Some(format!("cannot connect to its socket: {error}"))),
    }
}

/// Reads the first line of the output, and discards the rest. The error is `None` if there is no line.
async fn read_handshake(stdout: Option<ChildStdout>) -> Result<Handshake, Option<String>> {
    let mut stdout = BufReader::new(stdout.ok_or(None)?);
    let mut line = Vec::new();
    if !(&mut stdout).take(8192).read_until(b'\n', &mut line).await.is_ok_and(|count| count > 0) {
        return Err(None);
    }
    let handshake = parse_handshake(&String::from_utf8_lossy(&line))?;
    tokio::spawn(async move { tokio::io::copy(&mut stdout, &mut tokio::io::sink()).await });
    Ok(handshake)
}

/// A piece of the output that a provider prints after its handshake.
#[derive(Clone, PartialEq, Message)]
struct StdioData {
    #[prost(bytes = "vec", tag = "2")]
    data: Vec<u8>,
}

/// Reads the provider's output stream, which would otherwise fill up and block it.
async fn drain_stdio(name: String, connection: Connection) {
    let Ok(mut stream) = connection.stream::<Empty, StdioData>(STDIO_PATH, Empty {}).await else { return };
    while let Ok(Some(piece)) = stream.message().await {
        if let Some(log) = ProviderLog::current() {
            log.append(&name, &piece.data);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_rig::{Program, Terraform, or_skip};

    async fn is_served(handshake: Handshake, identity: &ClientIdentity) -> bool {
        let path = Method::GetSchema.path(handshake.protocol);
        let Ok(connection) = Connection::open(handshake, identity).await else { return false };
        connection.unary::<Empty, Empty>(&path, Empty {}).await.is_ok()
    }

    #[tokio::test]
    async fn a_call_to_a_real_provider_needs_both_certificates() {
        let Some(terraform) = or_skip(Terraform::preferring(Program::OpenTofu)) else { return };
        let Some(binary) = or_skip(terraform.provider("random")) else { return };
        let sockets = SocketDirectory::create(None).unwrap();
        let ours = ClientIdentity::generate().unwrap();
        let mut child = spawn(&Launch::new(binary, "random"), &sockets, &ours).unwrap();
        let handshake = read_handshake(child.stdout.take()).await.unwrap();

        let stranger = ClientIdentity::generate().unwrap();
        assert!(!is_served(handshake.clone(), &stranger).await);
        for certificate in [None, Some(b"another".to_vec())] {
            assert!(!is_served(Handshake { certificate, ..handshake.clone() }, &ours).await);
        }
        assert!(is_served(handshake, &ours).await);
        child.kill().await.unwrap();
    }

    #[tokio::test]
    async fn a_confined_provider_must_offer_tls() {
        let sockets = SocketDirectory::create(None).unwrap();
        let line = format!("1|6|unix|{}/socket|grpc|", sockets.path().display());
        let mut child = Command::new("echo").arg(line).stdout(Stdio::piped()).spawn().unwrap();
        let identity = ClientIdentity::generate().unwrap();
        let reason = connect(child.stdout.take(), &identity, true).await.err().flatten().unwrap();
        assert!(reason.starts_with("it does not offer TLS"), "{reason}");
        child.wait().await.unwrap();
    }
}
