//! Starts a child process for each job of the MCP server. It gets one line of JSON, and answers with one.

use formwork_core_model::ErrorCode;
use formwork_mcp::{Backend, Failure, Job, Reply};
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::thread::JoinHandle;
use std::time::Duration;

/// How often a server that is stopping checks whether its processes have ended.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The MCP server's child processes, which run in the project's directory `root`.
pub(super) struct Workers {
    root: PathBuf,
    /// The processes. One that runs an operation stays after it has answered.
    running: Mutex<Vec<Worker>>,
}

struct Worker {
    pid: Pid,
    /// The thread that waits for the process.
    waiting: JoinHandle<()>,
}

impl Workers {
    pub(super) fn new(root: PathBuf) -> Self {
        Self { root, running: Mutex::default() }
    }

    /// Waits until every process has ended, and so every operation that they run.
    pub(super) async fn wait(&self) {
        while !self.pids().is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Makes every process cancel its operation, or exit if it has none.
    pub(super) fn cancel(&self) {
        for pid in self.pids() {
            // It may have just ended.
            let _ = kill_process(pid, Signal::TERM);
        }
    }

    fn pids(&self) -> Vec<Pid> {
        let running = self.running.lock();
        running.iter().filter(|worker| !worker.waiting.is_finished()).map(|worker| worker.pid).collect()
    }

    /// Starts a worker, sends it the request, and returns its line of output.
    fn ask(&self, request: &[u8]) -> io::Result<String> {
        // The worker gets this process's own command line, with `--worker` added before any `--`.
        let mut words: Vec<_> = std::env::args_os().collect();
        words.insert(words.iter().position(|word| word == "--").unwrap_or(words.len()), "--worker".into());
        let mut command = Command::new(crate::built_in::program());
        command.arg0(words.remove(0)).args(words).current_dir(&self.root);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let pid = Pid::from_child(&child);
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (mut input, output) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        let sent = input.write_all(request).and_then(|()| input.write_all(b"\n"));
        let waiting = std::thread::spawn(move || {
            // A worker ends when its input does, so that none outlives the server.
            let _open = input;
            let _ = child.wait();
        });
        {
            let mut running = self.running.lock();
            running.retain(|worker| !worker.waiting.is_finished());
            running.push(Worker { pid, waiting });
        }
        sent?;
        let mut line = String::new();
        BufReader::new(output).read_line(&mut line)?;
        Ok(line)
    }
}

impl Backend for Workers {
    /// Runs a job in a new worker process, and blocks until it replies.
    fn run(&self, client: &str, job: Job) -> Result<Reply, Failure> {
        let request = serde_json::to_vec(&(client, job)).map_err(io::Error::from);
        let line = request.and_then(|request| self.ask(&request)).map_err(|error| {
            Failure::new(ErrorCode::InternalError, format!("Cannot run the tool's process: {error}."))
        })?;
        formwork_core_model::read_stored(&line).unwrap_or_else(|_| {
            Err(Failure::new(ErrorCode::InternalError, "The tool's process ended without a result.")
                .hint("the server's log may say why. After `apply`, `get_operation` shows whether an operation began"))
        })
    }
}
