//! Draws the status line, and erases it. Where that is not possible, it is printed from time to time.
//!
//! It has a thread of its own, because evaluating and planning keep the command's threads busy. Nothing waits for that
//! thread: it ends with the process.

use super::line;
use super::requests::start_polling;
use super::state::{self, State};
use crate::interrupt;
use crate::ui::text::{fitted, terminal_width};
use formwork_config::{Environment, name};
use std::io::{self, IsTerminal as _, StderrLock, Write as _};
use std::time::{Duration, Instant};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// How long a command is silent before the line appears.
const DELAY: Duration = Duration::from_millis(500);
/// How long a request runs before the server is asked for its progress.
const POLL_DELAY: Duration = Duration::from_millis(200);
const REDRAW: Duration = Duration::from_millis(100);
/// The time between two lines that are printed on a terminal, where a person is waiting.
const TERMINAL_INTERVAL: Duration = Duration::from_secs(2);
/// The same for a log, which only needs a sign of life.
const LOG_INTERVAL: Duration = Duration::from_secs(15);
/// The width to assume if the terminal does not report one.
const WIDTH: usize = 80;
/// Erases from the cursor's row down, which includes the rows that a narrower terminal has wrapped the line into.
const ERASE: &str = "\r\u{1b}[J";

/// Whether stderr is a terminal that can erase a line.
pub(super) fn is_capable() -> bool {
    io::stderr().is_terminal()
        && Environment::from_process().path(name::TERM).is_some_and(|kind| kind.as_os_str() != "dumb")
}

/// The earliest time of the next line that is printed instead of drawn.
pub(super) fn next_plain_line() -> Instant {
    Instant::now() + if io::stderr().is_terminal() { TERMINAL_INTERVAL } else { LOG_INTERVAL }
}

/// Erases the line, and locks stderr so that it is not drawn again during a write.
pub(crate) fn clear_stderr() -> StderrLock<'static> {
    let mut stderr = io::stderr().lock();
    let mut state = state::lock();
    state.silent_since = Instant::now();
    erase(&mut stderr, &mut state);
    stderr
}

/// Starts the thread. The command does without the line if that fails. `finish` runs before Ctrl-C ends the process.
pub(super) fn start(finish: fn()) {
    let _ = std::thread::Builder::new().name("status line".to_owned()).spawn(move || {
        // Most commands have ended by then, and so pay for no runtime.
        std::thread::sleep(POLL_DELAY);
        if let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() {
            runtime.block_on(redraw_forever(finish));
        }
    });
}

/// Redraws the line at intervals. On Ctrl-C it erases the line, and ends the process unless the command handles that.
async fn redraw_forever(finish: fn()) {
    let mut ctrl_c = None;
    loop {
        redraw(&mut ctrl_c);
        tokio::select! {
            () = tokio::time::sleep(REDRAW) => {}
            () = interrupt::received(ctrl_c.as_mut()) => {
                let _stderr = clear_stderr();
                // Without this listener, the signal would have ended the process.
                if !interrupt::is_listening() {
                    finish();
                    interrupt::die_of_ctrl_c();
                }
            }
        }
    }
}

/// Draws the line or erases it. Ctrl-C is caught once there is a line to erase, or there are timings to print.
fn redraw(ctrl_c: &mut Option<Signal>) {
    let mut stderr = io::stderr().lock();
    let mut state = state::lock();
    // The server is not asked long before its report can be shown.
    let is_wanted =
        state.timings.is_some() || state.next_plain_line.is_none_or(|next| next <= Instant::now() + DELAY);
    if is_wanted
        && let Some(request) = state.request.as_mut().filter(|request| request.since.elapsed() >= POLL_DELAY)
    {
        start_polling(request);
    }
    if state.timings.is_some() {
        catch_ctrl_c(ctrl_c);
    }
    // Where a line cannot be erased, print one from time to time.
    if let Some(next) = state.next_plain_line {
        if next <= Instant::now()
            && let Some(text) = current_line(&state)
        {
            let _ = stderr.write_all(format!("{text}\n").as_bytes());
            state.next_plain_line = Some(next_plain_line());
        }
        return;
    }
    if !is_in_foreground() {
        // The shell has the terminal, and has written below the line.
        state.drawn = None;
        return;
    }
    let Some(text) = current_line(&state) else {
        erase(&mut stderr, &mut state);
        return;
    };
    catch_ctrl_c(ctrl_c);
    // Some terminals wrap as soon as the last column is filled.
    let room = terminal_width(io::stderr()).unwrap_or(WIDTH).saturating_sub(1);
    let text = fitted(&text, room);
    // Do not redraw the same text: a CI job may have a terminal, and logs each write.
    if state.drawn.as_ref() == Some(&text) {
        return;
    }
    // The cursor rests in the first column, so that the echo of a key cannot wrap the line.
    let _ = stderr.write_all(format!("\r{text}\u{1b}[J\r").as_bytes());
    state.drawn = Some(text);
}

/// Starts listening for Ctrl-C, unless that has begun or the process was started with the signal ignored.
fn catch_ctrl_c(ctrl_c: &mut Option<Signal>) {
    if ctrl_c.is_none() && !interrupt::was_ctrl_c_ignored() {
        *ctrl_c = signal(SignalKind::interrupt()).ok();
    }
}

/// The text of the status line; `None` if there was output recently, or if the current phase has no line.
fn current_line(state: &State) -> Option<String> {
    let silence = state.silent_since.elapsed();
    if !state.has_line || silence < DELAY {
        return None;
    }
    let status = state.timeline.current().status()?;
    let reported = state.request.as_ref().and_then(|request| request.status.text());
    Some(line::render(reported.as_deref().unwrap_or(status), silence))
}

fn erase(stderr: &mut StderrLock<'_>, state: &mut State) {
    if state.drawn.take().is_some() {
        // If this write fails, there is nowhere to report it.
        let _ = stderr.write_all(ERASE.as_bytes());
    }
}

/// Whether this process is in the terminal's foreground. True also if the terminal is not its controlling one.
fn is_in_foreground() -> bool {
    let foreground = rustix::termios::tcgetpgrp(io::stderr()).ok();
    foreground.is_none_or(|group| group == rustix::process::getpgrp())
}
