//! When a plugin's process ends: when it is told to, and when whoever started it is gone.

use super::{GRACE, ServeError};
use crate::wire::FAREWELL;
use rustix::process::{Signal, getpgrp, getpid, kill_process_group};
use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

/// How long the process may take beyond [`GRACE`] to end by itself once its host is gone.
const EXIT_MARGIN: Duration = Duration::from_secs(5);

/// Whether the host is gone, as far as it is known.
#[derive(Clone, Default)]
pub(super) struct Orphaned(Arc<AtomicBool>);

impl Orphaned {
    /// If the host is gone, kills this process's group, since the host cannot.
    pub(super) fn end(&self) {
        if self.0.load(Ordering::SeqCst) {
            end_group();
        }
    }
}

/// Waits for SIGTERM, or for the end of standard input: its other end is held by the host, so that it ends with it,
/// however it ends.
pub(super) fn stop_signal(
    finish_within: Duration,
) -> Result<(impl Future<Output = ()>, Orphaned), ServeError> {
    let system = |action| move |source| ServeError::System { action, source };
    let mut terminate = signal(SignalKind::terminate()).map_err(system("listen to signals"))?;
    let (gone, mut left) = oneshot::channel();
    let orphaned = Orphaned::default();
    let known = orphaned.clone();
    // A thread of its own: it may wait for as long as the process lives, and nothing waits for it.
    let watch = move || {
        if is_farewell(std::io::stdin().lock()) {
            let _ = gone.send(());
            return;
        }
        known.0.store(true, Ordering::SeqCst);
        let _ = gone.send(());
        std::thread::sleep((GRACE + EXIT_MARGIN).saturating_add(finish_within));
        end_group();
    };
    std::thread::Builder::new()
        .name("host-watch".to_owned())
        .spawn(watch)
        .map_err(system("watch standard input"))?;
    let told = async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = &mut left => {}
        }
    };
    Ok((told, orphaned))
}

/// Waits for the end of the input, and tells whether the host said that it ends it. A host that is there waits for
/// the process, and ends what the process left behind.
fn is_farewell(mut input: impl Read) -> bool {
    let mut last = Vec::new();
    let mut bytes = [0; 64];
    loop {
        match input.read(&mut bytes) {
            Ok(0) | Err(_) => return last.ends_with(FAREWELL),
            Ok(count) => {
                last.extend_from_slice(&bytes[..count]);
                let surplus = last.len().saturating_sub(FAREWELL.len());
                last.drain(..surplus);
            }
        }
    }
}

/// Ends the process's group, itself included. A process that was not started as the first of a group shares one with
/// others, which it leaves alone.
fn end_group() {
    if getpgrp() == getpid() {
        let _ = kill_process_group(getpgrp(), Signal::KILL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_that_says_nothing_is_gone() {
        let said = [FAREWELL, &[b"x".repeat(200).as_slice(), FAREWELL].concat()].map(is_farewell);
        assert_eq!(said, [true, true]);
        let unsaid = [&b""[..], b"x", &FAREWELL[1..], &[FAREWELL, b"x"].concat()].map(is_farewell);
        assert_eq!(unsaid, [false; 4]);
    }
}
