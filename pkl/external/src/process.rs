//! Runs an external reader: a program that supplies modules or resources to the Pkl evaluator over its standard input
//! and output. The process starts on first use, gets one request at a time, and ends when dropped.

use crate::message::{self, Kind, MessageError, Request, Response, Spec};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

/// How long a process may take to end by itself once it was told to.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(2);

/// How many messages may wait in each direction. There is one request at a time, so any further responses
/// are unsolicited.
const CHANNEL_CAPACITY: usize = 4;

/// How a reader's process is started.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Command {
    /// The program, by its path or by a name on the search path.
    pub executable: String,
    /// Its arguments.
    pub arguments: Vec<String>,
    /// Where it runs, if not where this process does.
    pub directory: Option<std::path::PathBuf>,
}

impl std::fmt::Display for Command {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.executable)?;
        self.arguments.iter().try_for_each(|argument| write!(formatter, " {argument}"))
    }
}

/// Why a process can't answer.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProcessError {
    /// It can't be started.
    #[error("The external reader `{command}` cannot be started: {source}.")]
    Start {
        /// The reader's command.
        command: Command,
        /// The operating system's error.
        source: Arc<std::io::Error>,
    },
    /// It has ended.
    #[error("The external reader `{command}` ended without an answer{}.", status.as_ref().map_or_default(|status| format!(" ({status})")))]
    Ended {
        /// The reader's command.
        command: Command,
        /// Its exit status, if known.
        status: Option<ExitStatus>,
    },
    /// It doesn't answer in time.
    #[error("The external reader `{command}` did not answer within {} s.", timeout.as_secs_f64())]
    Timeout {
        /// The reader's command.
        command: Command,
        /// The time limit.
        timeout: Duration,
    },
    /// It sent something other than a response to the request.
    #[error("The external reader `{command}` does not keep to the protocol: {source}.")]
    Protocol {
        /// The reader's command.
        command: Command,
        /// The breach of the protocol.
        source: Arc<MessageError>,
    },
}

/// A process that reads modules and resources.
///
/// After it has once failed it is not started again: each read fails for the same reason.
pub struct Process {
    command: Command,
    environment: BTreeMap<OsString, OsString>,
    timeout: Duration,
    state: Mutex<State>,
}

enum State {
    NotStarted,
    Running(Box<Running>),
    Failed(ProcessError),
}

/// A started process, with the channels to the threads that write its input and read its output.
struct Running {
    child: Child,
    requests: SyncSender<Vec<u8>>,
    answers: Receiver<Received>,
    next_id: i64,
    /// The cached capabilities, by kind and scheme.
    specs: Vec<(Kind, String, Option<Spec>)>,
}

/// A response from the process with its request's id; `None` when the output has ended.
type Received = Result<Option<(i64, Response)>, MessageError>;

impl Process {
    /// A process that gets this environment and nothing else of ours, and that must answer each request
    /// within `timeout`.
    pub fn new(
        command: Command,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
        timeout: Duration,
    ) -> Self {
        let environment = environment.into_iter().collect();
        Self { command, environment, timeout, state: Mutex::new(State::NotStarted) }
    }

    /// The capabilities of a scheme's reader; `None` if it doesn't know the scheme.
    pub(crate) fn spec(&self, kind: Kind, scheme: &str) -> Result<Option<Spec>, ProcessError> {
        self.with_running(|running| {
            let known = running.specs.iter().find(|(known, name, _)| *known == kind && name == scheme);
            if let Some((_, _, spec)) = known {
                return Ok(spec.clone());
            }
            let request = Request::Describe { kind, scheme: scheme.to_owned() };
            match running.ask(&request, self.timeout)? {
                Response::Described { kind: answered, spec } if answered == kind => {
                    // The cache stays small: it has one entry for each scheme that the host has configured.
                    running.specs.push((kind, scheme.to_owned(), spec.clone()));
                    Ok(spec)
                }
                _ => Err(ConnectionError::mismatched_response()),
            }
        })
    }

    /// Sends a request and waits for its response.
    pub(crate) fn ask(&self, request: &Request) -> Result<Response, ProcessError> {
        self.with_running(|running| running.ask(request, self.timeout))
    }

    /// Runs `work` on the process, starting it if need be. A failure kills the process and is returned ever after.
    fn with_running<T>(
        &self,
        work: impl FnOnce(&mut Running) -> Result<T, ConnectionError>,
    ) -> Result<T, ProcessError> {
        let mut state = self.state.lock();
        if matches!(*state, State::NotStarted) {
            *state = match self.start() {
                Ok(running) => State::Running(Box::new(running)),
                Err(error) => State::Failed(error),
            };
        }
        let error = match &mut *state {
            State::Failed(error) => return Err(error.clone()),
            State::NotStarted => unreachable!("it was started just now"),
            State::Running(running) => match work(running) {
                Ok(answer) => return Ok(answer),
                Err(failure) => self.error(failure, running.kill()),
            },
        };
        *state = State::Failed(error.clone());
        Err(error)
    }

    /// Adds the command, and the exit status or the time limit, to a failure of the connection.
    fn error(&self, failure: ConnectionError, status: Option<ExitStatus>) -> ProcessError {
        let command = self.command.clone();
        match failure {
            ConnectionError::Ended => ProcessError::Ended { command, status },
            ConnectionError::Timeout => ProcessError::Timeout { command, timeout: self.timeout },
            ConnectionError::Protocol(source) => ProcessError::Protocol { command, source: Arc::new(source) },
        }
    }

    /// Spawns the process, and a thread for each of its two pipes.
    fn start(&self) -> Result<Running, ProcessError> {
        let failed = |source| {
            let command = self.command.clone();
            ProcessError::Start { command, source: Arc::new(source) }
        };
        let mut command = std::process::Command::new(&self.command.executable);
        if let Some(directory) = &self.command.directory {
            command.current_dir(directory);
        }
        let mut child = command
            .args(&self.command.arguments)
            .env_clear()
            .envs(&self.environment)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .map_err(failed)?;
        let (Some(input), Some(output)) = (child.stdin.take(), child.stdout.take()) else {
            unreachable!("both are pipes");
        };
        // Pipes block without a time limit, so threads use them, and the caller waits on a channel.
        let (sender, answers) = sync_channel(CHANNEL_CAPACITY);
        let (requests, pending) = sync_channel(CHANNEL_CAPACITY);
        let thread = |name: &str| thread::Builder::new().name(name.to_owned());
        let started = thread("reader-answers")
            .spawn(move || read_responses(output, &sender))
            .and_then(|_| thread("reader-requests").spawn(move || write_requests(input, &pending)));
        if let Err(source) = started {
            kill_and_wait(&mut child);
            return Err(failed(source));
        }
        Ok(Running { child, requests, answers, next_id: 1, specs: Vec::new() })
    }
}

/// Why a conversation can't go on.
enum ConnectionError {
    Ended,
    Timeout,
    Protocol(MessageError),
}

impl ConnectionError {
    fn mismatched_response() -> Self {
        Self::Protocol(MessageError::NoMessage("it answers another request"))
    }
}

impl Running {
    /// Sends a request with a new id, and waits up to `timeout` for the response with that id.
    fn ask(&mut self, request: &Request, timeout: Duration) -> Result<Response, ConnectionError> {
        let id = self.next_id;
        self.next_id += 1;
        let mut message = Vec::new();
        request.write(id, &mut message).expect("memory takes everything");
        // A thread does the writing, so the timeout also applies to a process that does not read its input.
        if self.requests.try_send(message).is_err() {
            return Err(ConnectionError::Ended);
        }
        match self.answers.recv_timeout(timeout) {
            Ok(Ok(Some((answered, response)))) if answered == id => Ok(response),
            Ok(Ok(Some(_))) => Err(ConnectionError::mismatched_response()),
            Ok(Err(MessageError::Io(_)) | Ok(None)) | Err(RecvTimeoutError::Disconnected) => {
                Err(ConnectionError::Ended)
            }
            Ok(Err(error)) => Err(ConnectionError::Protocol(error)),
            Err(RecvTimeoutError::Timeout) => Err(ConnectionError::Timeout),
        }
    }

    /// Ends the process at once. Returns its exit status if it had ended by itself.
    fn kill(&mut self) -> Option<ExitStatus> {
        // An exiting process closes its output a moment before its exit status is available.
        let own = wait_for_exit(&mut self.child, Duration::from_millis(100));
        if own.is_none() {
            kill_and_wait(&mut self.child);
        }
        own
    }
}

impl Drop for Process {
    /// Asks a running process to close, and kills it if it has not exited after `SHUTDOWN_GRACE`.
    fn drop(&mut self) {
        let state = self.state.get_mut();
        if let State::Running(running) = std::mem::replace(state, State::NotStarted) {
            let Running { mut child, requests, .. } = *running;
            let mut message = Vec::new();
            message::write_close(&mut message).expect("memory takes everything");
            // Sending fails harmlessly if the process has ended. Dropping the sender closes its input.
            let _ = requests.try_send(message);
            drop(requests);
            if wait_for_exit(&mut child, SHUTDOWN_GRACE).is_none() {
                kill_and_wait(&mut child);
            }
        }
    }
}

/// Waits for a process to exit, and returns its status if it does so in time.
fn wait_for_exit(child: &mut Child, timeout: Duration) -> Option<ExitStatus> {
    let deadline = Instant::now() + timeout;
    loop {
        match child.try_wait() {
            Ok(None) if Instant::now() < deadline => thread::sleep(Duration::from_millis(1)),
            Ok(status) => return status,
            Err(_) => return None,
        }
    }
}

fn kill_and_wait(child: &mut Child) {
    // It fails only for a process that has ended.
    let _ = child.kill();
    let _ = child.wait();
}

/// Writes messages to a process until there are no more, or it takes no more.
fn write_requests(mut input: ChildStdin, pending: &Receiver<Vec<u8>>) {
    for message in pending {
        if input.write_all(&message).and_then(|()| input.flush()).is_err() {
            return;
        }
    }
}

/// Forwards a process's responses until it ends, sends an invalid message, or sends more than was requested.
fn read_responses(output: ChildStdout, answers: &SyncSender<Received>) {
    let mut output = BufReader::new(output);
    loop {
        let answer = message::read_response(&mut output);
        let is_last = !matches!(answer, Ok(Some(_)));
        match answers.try_send(answer) {
            Ok(()) if !is_last => {}
            Ok(()) | Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => return,
        }
    }
}
