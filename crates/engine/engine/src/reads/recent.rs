//! Lets an operation reuse a read that its plan has only just made.
//!
//! The reads belong to one request. A prompt or a wait for a lock ends in a new request, or in a plan that reads again.
//! Any write of this engine outdates them all, since two targets may lead to one place.

use crate::calls::answer::RawResponse;
use formwork_core_model::NativeId;
use formwork_plugin::{Private, ReadRequest, ReadResult, ResourcePlugin, WithPrivate};
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The age from which an answer is no longer reused.
const MAX_AGE: Duration = Duration::from_secs(1);
/// The most reads that are kept. Only an operation's first steps come before any write.
const MAX_KEPT: usize = 16;

/// Counts an engine's writes and their polls.
#[derive(Debug, Default)]
pub(crate) struct WriteCounter {
    begun: AtomicU64,
    ended: AtomicU64,
}

/// A write that is in flight until this is dropped.
pub(crate) struct CountedWrite<'a>(&'a WriteCounter);

/// Identifies the time between two writes.
#[derive(Clone, Copy, PartialEq, Eq)]
struct QuietPeriod(u64);

impl WriteCounter {
    pub(crate) fn begin(&self) -> CountedWrite<'_> {
        self.begun.fetch_add(1, Ordering::SeqCst);
        CountedWrite(self)
    }

    /// The current period; `None` while a write is in flight.
    fn quiet_period(&self) -> Option<QuietPeriod> {
        let ended = self.ended.load(Ordering::SeqCst);
        (self.begun.load(Ordering::SeqCst) == ended).then_some(QuietPeriod(ended))
    }
}

impl Drop for CountedWrite<'_> {
    fn drop(&mut self) {
        self.0.ended.fetch_add(1, Ordering::SeqCst);
    }
}

/// All that two reads must have in common for one to stand for the other.
#[derive(Clone)]
pub(crate) struct ReadInputs {
    provider_version: String,
    period: QuietPeriod,
    request: ReadRequest,
    private: Option<Private>,
}

impl ReadInputs {
    /// The inputs of a read that is about to be sent. `None` during a write, for a read of secrets, and for a plugin
    /// that runs no provider: such a plugin's answer may depend on the call's context too.
    pub(crate) fn new(
        plugin: &dyn ResourcePlugin,
        writes: &WriteCounter,
        request: &ReadRequest,
        private: Option<&Private>,
    ) -> Option<Self> {
        if !request.redact_sensitive {
            return None;
        }
        Some(Self {
            provider_version: plugin.provider_version()?,
            period: writes.quiet_period()?,
            request: request.clone(),
            private: private.cloned(),
        })
    }
}

impl PartialEq for ReadInputs {
    fn eq(&self, other: &Self) -> bool {
        let ReadRequest { resource_type, native_id, target_config, redact_sensitive, prior_properties } =
            &self.request;
        *native_id == other.request.native_id
            && *resource_type == other.request.resource_type
            && target_config.expose() == other.request.target_config.expose()
            && *redact_sensitive == other.request.redact_sensitive
            && *prior_properties == other.request.prior_properties
            && self.private.as_ref().map(Private::expose) == other.private.as_ref().map(Private::expose)
            && self.provider_version == other.provider_version
            && self.period == other.period
    }
}

struct RecentRead {
    inputs: ReadInputs,
    answer: WithPrivate<ReadResult>,
    answered_at: Instant,
}

/// The latest reads of one request that have found their objects, oldest first.
#[derive(Default)]
pub(crate) struct RecentReads(Mutex<VecDeque<RecentRead>>);

impl RecentReads {
    /// Notes the response to a read, in place of any earlier one about that object.
    pub(crate) fn note(&self, inputs: ReadInputs, response: &RawResponse<WithPrivate<ReadResult>>) {
        let mut reads = self.fresh();
        reads.retain(|read| read.inputs.request.native_id != inputs.request.native_id);
        if let RawResponse::Answer(Ok(answer)) = response
            && answer.result.error_code.is_none()
        {
            if reads.len() == MAX_KEPT {
                reads.pop_front();
            }
            reads.push_back(RecentRead { inputs, answer: answer.clone(), answered_at: Instant::now() });
        }
    }

    /// Whether a read of an object with this id may be answered from here.
    pub(crate) fn has(&self, native_id: &NativeId) -> bool {
        self.fresh().iter().any(|read| read.inputs.request.native_id == *native_id)
    }

    /// Removes and returns the answer to an equal read.
    pub(crate) fn take(&self, inputs: &ReadInputs) -> Option<WithPrivate<ReadResult>> {
        let mut reads = self.fresh();
        let index = reads.iter().position(|read| read.inputs == *inputs)?;
        reads.remove(index).map(|read| read.answer)
    }

    /// Locks the reads, and drops those that are too old.
    fn fresh(&self) -> MutexGuard<'_, VecDeque<RecentRead>> {
        let mut reads = self.0.lock();
        reads.retain(|read| read.answered_at.elapsed() < MAX_AGE);
        reads
    }
}

/// The answers are not redacted, so none is shown.
impl fmt::Debug for RecentReads {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("RecentReads").finish_non_exhaustive()
    }
}
