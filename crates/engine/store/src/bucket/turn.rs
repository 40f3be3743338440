//! The queue of writers.
//!
//! A writer reserves a free number by creating that turn's object, and waits until the log has all entries
//! before it. So writers are served in order, and a busy one cannot starve the others. Turns only avoid wasted work:
//! the create of an entry alone decides who commits.

use super::error::{BucketError, BucketResult};
use super::log::Log;
use super::object::{Content, Kind, Name, Stored};
use super::service::RUNTIME;
use blake3::Hash;
use formwork_rules::Backoff;
use futures_util::future::try_join;
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

/// How long a writer waits for the live ones before it.
const MAX_WAIT: Duration = Duration::from_mins(5);
/// How many turns it tries one by one before it skips some.
const SINGLE_STEPS: u32 = 4;
/// The pauses between its looks at the log.
const POLLING: Backoff = Backoff::from_millis(2, 250);

/// A reserved number. Until it is dropped, a task rewrites its object to show that the writer is alive.
pub(super) struct Turn {
    pub(super) number: u64,
    heartbeat: JoinHandle<()>,
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.heartbeat.abort();
    }
}

/// One connection's part in the queue.
pub(super) struct Writer {
    id: Hash,
    max_silence: Duration,
}

impl Writer {
    pub(super) fn new(max_silence: Duration) -> Self {
        Self { id: formwork_secret::random_bytes().into(), max_silence }
    }

    /// Waits for the turn to write the next entry. The copy then has all earlier ones.
    pub(super) fn take_turn(&self, log: &mut Log) -> BucketResult<Turn> {
        let deadline = Instant::now() + MAX_WAIT;
        loop {
            let turn = self.reserve(log)?;
            while log.last + 1 < turn.number {
                self.await_entry(log, deadline)?;
            }
            // Otherwise this process was suspended, and has lost its place.
            if log.last + 1 == turn.number {
                return Ok(turn);
            }
        }
    }

    fn sign(&self, log: &Log) -> Content {
        Content { kind: Kind::Turn, hash: self.id, body: log.last.to_be_bytes().into() }
    }

    /// Creates the object of a turn, unless it is taken.
    fn claim(&self, log: &Log, number: u64) -> BucketResult<bool> {
        RUNTIME.block_on(log.service.create(&self.sign(log).encrypt(&log.key, Name::Turn(number))?))
    }

    fn reserve(&self, log: &mut Log) -> BucketResult<Turn> {
        let mut number = log.last + 1;
        let mut refusals = 0_u32;
        while !self.claim(log, number)? {
            if refusals == 0 {
                log.catch_up()?;
            }
            // A writer that is nearer to the bucket takes turns faster than this one can try them, so the steps grow.
            number = number.max(log.last) + (1 << refusals.saturating_sub(SINGLE_STEPS).min(8));
            refusals += 1;
        }
        // All else relies on this refusal, so it is tried before a log gets its first entry.
        if log.last == 0 && self.claim(log, number)? {
            return Err(BucketError::NoConditionalWrites);
        }
        let mark = self.sign(log);
        let service = log.service.clone();
        let key = log.key.clone();
        let pause = self.max_silence / 4;
        let heartbeat = RUNTIME.spawn(async move {
            loop {
                tokio::time::sleep(pause).await;
                // After a failure the turn may be ended, which its commit then reports.
                if let Ok(sign) = mark.encrypt(&key, Name::Turn(number)) {
                    drop(service.put_stored(sign).await);
                }
            }
        });
        Ok(Turn { number, heartbeat })
    }

    /// Waits until the log has its next entry. It ends that entry's turn if the writer is silent, or is this one, which
    /// has then given it up or never learnt that it had it. A turn that was skipped is first claimed.
    fn await_entry(&self, log: &mut Log, deadline: Instant) -> BucketResult<()> {
        let number = log.last + 1;
        let mut last_sign: Option<Stored> = None;
        let mut silent_since = Instant::now();
        let mut polls = 0;
        while log.last < number {
            let service = &log.service;
            let reads =
                try_join(service.get_stored(Name::Entry(number)), service.get_stored(Name::Turn(number)));
            let (entry, sign) = RUNTIME.block_on(reads)?;
            if let Some(entry) = entry {
                return log.apply(vec![entry]);
            }
            let owner = sign.as_ref().and_then(|sign| sign.decrypt(&log.key).ok()).map(|mark| mark.hash);
            let is_own = owner == Some(self.id) || sign.is_none() && self.claim(log, number)?;
            if sign != last_sign {
                last_sign = sign;
                silent_since = Instant::now();
            }
            if Instant::now() > deadline {
                return Err(BucketError::Locked);
            } else if is_own || silent_since.elapsed() > self.max_silence {
                log.fence()?;
            } else {
                std::thread::sleep(POLLING.delay(polls));
                polls += 1;
            }
        }
        Ok(())
    }
}
