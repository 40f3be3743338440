//! Starts a process for each job. It gets one line of JSON, and answers with one.

use formwork_core_model::WireCode;
use formwork_mcp::{Backend, Failure, Job, Reply};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::thread::JoinHandle;

pub(super) struct Workers {
    root: PathBuf,
    /// The threads that wait for the processes. One that runs an operation stays after it has answered.
    running: Mutex<Vec<JoinHandle<()>>>,
}

impl Workers {
    pub(super) fn new(root: PathBuf) -> Self {
        Self { root, running: Mutex::default() }
    }

    /// Waits until every process has ended, and so every operation that they run.
    pub(super) fn wait(&self) {
        let running = std::mem::take(&mut *self.running.lock().unwrap_or_else(PoisonError::into_inner));
        for thread in running {
            // It only waits, so it cannot have panicked.
            let _ = thread.join();
        }
    }

    fn ask(&self, request: &[u8]) -> io::Result<String> {
        let mut words: Vec<_> = std::env::args_os().collect();
        words.insert(words.iter().position(|it| it == "--").unwrap_or(words.len()), "--worker".into());
        let mut command = Command::new(crate::built_in::program());
        command.arg0(words.remove(0)).args(words).current_dir(&self.root);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (mut input, output) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        let sent = input.write_all(request).and_then(|()| input.write_all(b"\n"));
        let waiting = std::thread::spawn(move || {
            // A worker ends when its input does, so that none outlives the server.
            let _open = input;
            let _ = child.wait();
        });
        {
            let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
            running.retain(|it| !it.is_finished());
            running.push(waiting);
        }
        sent?;
        let mut line = String::new();
        BufReader::new(output).read_line(&mut line)?;
        Ok(line)
    }
}

impl Backend for Workers {
    fn run(&self, client: &str, job: Job) -> Result<Reply, Failure> {
        let request = serde_json::to_vec(&(client, job)).map_err(io::Error::from);
        let line = request.and_then(|request| self.ask(&request)).map_err(|error| {
            Failure::new(WireCode::InternalError, format!("Cannot run the tool's process: {error}."))
        })?;
        formwork_core_model::read_stored(&line).unwrap_or_else(|_| {
            Err(Failure::new(WireCode::InternalError, "The tool's process ended without a result.")
                .hint("the server's log may say why. After `apply`, `get_operation` shows whether an operation began"))
        })
    }
}
