//! Tracks the calls of plugins that keep receipts, to report which are over: those whose outcomes are stored, and
//! those that are abandoned.
//!
//! A *receipt* is a plugin's local record of a call, from which the call's outcome is recovered after a crash.

use crate::Registry;
use formwork_core_model::group::is_module_call;
use formwork_core_model::{
    ClientToken, Entry, IntentKind, JournalEntry, OpenIntent, Outcome, Row, RowId, StepId, TargetRev,
    TypeName,
};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio::task::JoinSet;

/// The number of closed tokens that triggers a release while the operation runs.
const BATCH: usize = 256;

/// A call that has a receipt.
#[derive(Clone, Debug)]
pub(crate) struct OpenCall {
    pub(crate) step: StepId,
    pub(crate) type_name: TypeName,
    pub(crate) target: TargetRev,
    pub(crate) request_id: Option<String>,
    token: ClientToken,
    is_undo: bool,
}

/// The way in which a plugin is asked to stop a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopMode {
    /// The call is still polled. It begins no further change, and may take its time.
    Graceful,
    /// Nobody waits for it any longer.
    Abandoned,
}

/// The receipts of one operation.
pub(crate) struct Receipts {
    registry: Arc<Registry>,
    open: HashMap<RowId, OpenCall>,
    /// The tokens that no intent will name once the current turn is committed.
    closed: Vec<(TypeName, ClientToken)>,
    tasks: JoinSet<()>,
}

impl Receipts {
    /// Finds the open calls of rows as they are in the store.
    pub(crate) fn from_rows<'r>(rows: impl Iterator<Item = &'r Row>, registry: Arc<Registry>) -> Self {
        let mut receipts = Self { registry, open: HashMap::new(), closed: Vec::new(), tasks: JoinSet::new() };
        for row in rows {
            receipts.note(row);
        }
        receipts
    }

    /// Applies the records of a turn, and returns the unfinished calls that it abandons.
    pub(crate) fn follow(&mut self, entries: &[JournalEntry], rows: &[Row]) -> Vec<OpenCall> {
        let given_up = entries.iter().filter_map(|entry| match &entry.entry {
            Entry::Settled {
                step,
                row,
                outcome: Outcome::Unknown { .. } | Outcome::Uncertain { .. },
                ..
            } => Some(OpenCall { step: *step, ..self.open.get(row)?.clone() }),
            _ => None,
        });
        let given_up = given_up.filter(|call| call.request_id.is_some()).collect();
        for row in rows {
            self.note(row);
        }
        given_up
    }

    /// The running calls that a cancel interrupts: those of module calls, which would go on to change other objects. Undos are a part
    /// of the cancel, and go on.
    pub(crate) fn interruptible(&self) -> Vec<OpenCall> {
        let goes_on =
            |call: &&OpenCall| is_module_call(&call.type_name) && call.request_id.is_some() && !call.is_undo;
        self.open.values().filter(goes_on).cloned().collect()
    }

    /// Tracks a row's open call, and closes the token of the call that it replaces.
    fn note(&mut self, row: &Row) {
        let has_receipt = |intent: &&OpenIntent| {
            self.registry.abilities(&intent.type_name).is_some_and(|abilities| abilities.receipts)
        };
        let now = row.intent.as_ref().filter(has_receipt).map(|intent| OpenCall {
            step: intent.step,
            type_name: intent.type_name.clone(),
            target: intent.target.clone(),
            request_id: intent.request_id.clone(),
            token: intent.token,
            is_undo: intent.kind == IntentKind::Undo,
        });
        let before = self
            .open
            .remove(&row.id)
            .filter(|before| now.as_ref().is_none_or(|now| now.token != before.token));
        self.closed.extend(before.map(|before| (before.type_name, before.token)));
        self.open.extend(now.map(|now| (row.id.clone(), now)));
    }

    /// Runs a task that the end of the operation waits for.
    pub(crate) fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(task);
    }

    /// Releases the closed tokens if a batch is full. The turn that closed them must already be committed.
    pub(crate) fn committed(&mut self) {
        if self.closed.len() >= BATCH {
            self.release();
        }
    }

    /// Releases the remaining tokens, and waits for all pending plugin calls.
    pub(crate) async fn finish(&mut self) {
        while self.tasks.join_next().await.is_some() {}
        self.release();
        while self.tasks.join_next().await.is_some() {}
    }

    /// Tells each plugin, in the background, to delete the receipts of the closed tokens.
    fn release(&mut self) {
        let mut by_type: BTreeMap<TypeName, Vec<ClientToken>> = BTreeMap::new();
        for (type_name, token) in self.closed.drain(..) {
            by_type.entry(type_name).or_default().push(token);
        }
        for (type_name, tokens) in by_type {
            if let Some(plugin) = self.registry.plugin(&type_name) {
                self.tasks.spawn(async move { plugin.release_receipts(&tokens).await });
            }
        }
    }
}
