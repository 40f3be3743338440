//! Parses a PDF or HTML in a process of its own. A small file can make either library fill all memory, and only a
//! process can be stopped in the middle of that.

use super::{Format, Pages, decode, pdf, text};
use crate::{Code, Error, Result};
use std::io::{self, BufRead as _, Read as _, Write as _};
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::sync::OnceLock;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// The argument that makes the program a parser.
const ARGUMENT: &str = "__extract-text";
/// How long a file may be parsed.
const TIME_LIMIT: Duration = Duration::from_secs(60);
/// How much memory the process may use, in KiB.
const MOST_MEMORY: u64 = 1 << 20;
/// How often both are checked.
const INTERVAL: Duration = Duration::from_millis(10);
/// The parsers recurse into nested structures. Only the part that is used takes memory.
const STACK: usize = 256 << 20;

/// The program to start as a parser. Without one, files are parsed in this process.
static PROGRAM: OnceLock<PathBuf> = OnceLock::new();

pub(super) fn failed(why: &str) -> Error {
    Error::new(Code::FileParseFailed, format!("The file cannot be read: {why}."))
}

/// Parses the file on standard input, if this process was started for that. A program that calls this first in its
/// `main` is started again for each PDF and HTML file that it ingests.
pub fn extract_text_if_asked() -> Option<ExitCode> {
    if std::env::args_os().nth(1).is_some_and(|first| first == ARGUMENT) {
        return Some(if serve().is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE });
    }
    // This link still works after an upgrade has replaced the file.
    let own = Some(PathBuf::from("/proc/self/exe")).filter(|link| link.exists());
    if let Some(program) = own.or_else(|| std::env::current_exe().ok()) {
        PROGRAM.get_or_init(|| program);
    }
    None
}

/// The child process's side: reads a JSON line with the format and content type, then the file, from standard input,
/// and writes the result as JSON to standard output.
fn serve() -> io::Result<()> {
    let mut input = io::stdin().lock();
    let mut line = String::new();
    let mut bytes = Vec::new();
    input.read_line(&mut line)?;
    input.read_to_end(&mut bytes)?;
    let (format, content_type): (Format, String) = serde_json::from_str(&line)?;
    let pages = run_with_limits(MOST_MEMORY, move || parse(format, &content_type, &bytes));
    let mut output = io::stdout().lock();
    output.write_all(&serde_json::to_vec(&pages)?)?;
    output.flush()
}

/// Extracts the text of a file, in a child process unless it is plain text or no program is registered. This blocks.
pub(super) fn pages(format: Format, content_type: String, bytes: Vec<u8>) -> Result<Pages> {
    let program = if format == Format::Text { None } else { PROGRAM.get() };
    let Some(program) = program else {
        // No memory limit, since it would measure this whole process.
        return run_with_limits(u64::MAX, move || parse(format, &content_type, &bytes));
    };
    let mut command = Command::new(program);
    command.arg(ARGUMENT).env_clear().stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn().map_err(|error| not_started(&error))?;
    if let Some(mut input) = child.stdin.take() {
        // A parser that stops reading gives no result.
        let _ = writeln!(input, "{}", serde_json::json!([format, content_type]))
            .and_then(|()| input.write_all(&bytes));
    }
    let result = child.wait_with_output().ok().and_then(|output| serde_json::from_slice(&output.stdout).ok());
    result.unwrap_or_else(|| Err(failed("the parser failed on it")))
}

pub(super) fn not_started(error: &io::Error) -> Error {
    Error::internal(format!("cannot start a parser: {error}")).transient(true)
}

/// Extracts the text of a file on this thread, with the parser for its format.
fn parse(format: Format, content_type: &str, bytes: &[u8]) -> Result<Pages> {
    let deadline = Instant::now() + TIME_LIMIT;
    match format {
        Format::Text => decode(bytes, content_type).and_then(|text| Pages::of_text(&text)),
        Format::Html => text::of_html(bytes, content_type, deadline),
        Format::Pdf => pdf::pages(bytes, deadline),
    }
}

/// Runs a parser on a thread, and stops waiting when it takes too long or the process uses too much memory.
fn run_with_limits(
    most_memory: u64,
    parse: impl FnOnce() -> Result<Pages> + Send + 'static,
) -> Result<Pages> {
    let (sender, receiver) = mpsc::channel();
    let began = Instant::now();
    let thread = std::thread::Builder::new().name("ingestion".to_owned()).stack_size(STACK);
    thread.spawn(move || drop(sender.send(parse()))).map_err(|error| not_started(&error))?;
    loop {
        match receiver.recv_timeout(INTERVAL) {
            Ok(pages) => return pages,
            Err(RecvTimeoutError::Disconnected) => return Err(failed("the parser failed on it")),
            // The parsers check `TIME_LIMIT` themselves. This catches one that is stuck between checks.
            _ if began.elapsed() > 2 * TIME_LIMIT => {
                return Err(failed("parsing it takes too long. Split it"));
            }
            _ if memory().is_some_and(|used| used > most_memory) => {
                return Err(failed("parsing it takes too much memory. Split it"));
            }
            _ => {}
        }
    }
}

/// The resident memory of this process, in KiB.
fn memory() -> Option<u64> {
    u64::try_from(memory_stats::memory_stats()?.physical_mem / 1024).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parser_is_given_up_when_the_process_uses_too_much_memory() {
        let (_open, never) = mpsc::channel::<()>();
        let result =
            run_with_limits(1, move || never.recv().map_or(Ok(Pages::default()), |()| Pages::of_text("a")));
        assert!(result.is_err_and(|error| error.message.contains("too much memory")));
    }
}
