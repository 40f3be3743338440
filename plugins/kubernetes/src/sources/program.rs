//! Runs one of the user's programs, such as `kubectl`, with limits on its time and output.

use std::io::{self, Read, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// How long a program may run.
const TIME_LIMIT: Duration = Duration::from_secs(300);
/// How much it may print on each stream.
const MAX_BYTES: u64 = 256 << 20;
/// How often its end is looked for, once it has closed its streams.
const POLL: Duration = Duration::from_millis(2);

/// Why a program gave no output. Each message continues a sentence whose subject is the program.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// There is no such program.
    #[error("is not on the `PATH`")]
    Missing,
    /// It ended with an error.
    #[error("failed")]
    Failed {
        /// Its standard error, which may quote secrets.
        stderr: String,
    },
    /// It was stopped at the time limit.
    #[error("did not finish in {} minutes", TIME_LIMIT.as_secs() / 60)]
    TimedOut,
    /// It was stopped at the limit of its output.
    #[error("printed more than {} MiB", MAX_BYTES >> 20)]
    TooLarge,
    /// It could not be started or read.
    #[error("could not be run: {0}")]
    Io(String),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::NotFound { Self::Missing } else { Self::Io(error.to_string()) }
    }
}

/// Runs a program to its end, with `input` on its standard input, and returns its standard output.
///
/// # Errors
/// [`Failure`].
pub fn run(mut command: Command, input: Option<&[u8]>) -> Result<String, Failure> {
    let stdin = if input.is_some() { Stdio::piped() } else { Stdio::null() };
    let mut child = command.stdin(stdin).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    if let Some((mut stdin, input)) = child.stdin.take().zip(input.map(<[u8]>::to_vec)) {
        // A write error is ignored: a program that does not read its input reports the reason itself.
        thread::spawn(move || stdin.write_all(&input));
    }
    let output = finish(&mut child);
    if output.is_err() {
        // It may have ended already.
        _ = child.kill();
        _ = child.wait();
    }
    output
}

fn boxed(stream: impl Read + Send + 'static) -> Box<dyn Read + Send> {
    Box::new(stream)
}

/// Collects a program's output and waits for its exit, within the limits on time and size.
fn finish(child: &mut Child) -> Result<String, Failure> {
    let end = Instant::now() + TIME_LIMIT;
    let (sender, receiver) = mpsc::channel();
    let streams = [child.stdout.take().map(boxed), child.stderr.take().map(boxed)];
    for (number, stream) in streams.into_iter().flatten().enumerate() {
        let sender = sender.clone();
        // The thread is never joined, because the program's own children may keep the stream open.
        thread::spawn(move || {
            let mut bytes = Vec::new();
            let read = stream.take(MAX_BYTES + 1).read_to_end(&mut bytes);
            _ = sender.send((number, read.map(|_| bytes)));
        });
    }
    let mut printed = [Vec::new(), Vec::new()];
    for _ in 0..printed.len() {
        let left = end.saturating_duration_since(Instant::now());
        let (number, bytes) = receiver.recv_timeout(left).map_err(|_| Failure::TimedOut)?;
        printed[number] = bytes?;
        if printed[number].len() as u64 > MAX_BYTES {
            return Err(Failure::TooLarge);
        }
    }
    let status = loop {
        match child.try_wait()? {
            Some(status) => break status,
            None if Instant::now() > end => return Err(Failure::TimedOut),
            None => thread::sleep(POLL),
        }
    };
    let [stdout, stderr] = printed;
    if !status.success() {
        return Err(Failure::Failed { stderr: String::from_utf8_lossy(&stderr).into_owned() });
    }
    String::from_utf8(stdout).map_err(|_| Failure::Io("its output is not UTF-8".to_owned()))
}
