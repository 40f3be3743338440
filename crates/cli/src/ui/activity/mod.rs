//! Shows where a command spends its time: a status line while it plans, and the table of `--timings` when it has ended.
//!
//! Both are views of one timeline of [`Phase`]s, and of the server's records of the command's requests.
//!
//! **Architecture invariant:** this process's output calls [`clear_stderr`] first, so the line is never mixed with it. Only an
//! external reader of Pkl, which inherits stderr, can write over the line.

mod line;
mod phase;
mod requests;
mod state;
mod terminal;
mod timings;

pub(crate) use phase::Phase;
pub(crate) use requests::observer;
pub(crate) use terminal::clear_stderr;

use crate::args::{Global, Progress};
use crate::ui::{machine, say};
use std::time::Instant;

/// A phase, which ends when this is dropped.
#[must_use]
pub(crate) struct OpenPhase(Phase);

/// Begins a phase. The first call starts the command's clock.
pub(crate) fn enter(phase: Phase) -> OpenPhase {
    state::lock().timeline.enter(phase, Instant::now());
    OpenPhase(phase)
}

impl Drop for OpenPhase {
    fn drop(&mut self) {
        let mut state = state::lock();
        let now = Instant::now();
        state.timeline.leave(self.0, now);
        // These phases use the terminal themselves, so the delay before the line appears starts again.
        if matches!(self.0, Phase::WaitingForUser | Phase::WaitingForLock | Phase::Applying) {
            state.silent_since = now;
        }
    }
}

/// Runs a function in a phase.
pub(crate) fn during<T>(phase: Phase, work: impl FnOnce() -> T) -> T {
    let _phase = enter(phase);
    work()
}

/// Decides what the command shows. Call it after [`machine::choose`].
pub(crate) fn choose(global: &Global) {
    let has_line =
        global.plans && matches!(global.progress, Progress::Auto | Progress::Plain) && !machine::is_chosen();
    let is_plain = global.progress == Progress::Plain || !terminal::is_capable();
    let mut state = state::lock();
    state.has_line = has_line;
    state.next_plain_line = is_plain.then(terminal::next_plain_line);
    state.timings = global.timings.then(timings::ServerTimes::default);
    drop(state);
    if has_line || global.timings {
        terminal::start(finish);
    }
}

/// Erases the line for good, and prints the timings if they were asked for.
pub(crate) fn finish() {
    let mut state = state::lock();
    state.has_line = false;
    let mut server = state.timings.take();
    // An interrupted request has no final record.
    if let Some(server) = &mut server
        && let Some(progress) = state.request.as_ref().and_then(|request| request.status.latest())
    {
        server.add(progress);
    }
    let table = server.map(|server| timings::render(state.timeline.spent(Instant::now()), &server));
    let is_drawn = state.drawn.is_some();
    drop(state);
    if let Some(table) = table {
        say(format_args!("\n{table}"));
    } else if is_drawn {
        drop(clear_stderr());
    }
}
