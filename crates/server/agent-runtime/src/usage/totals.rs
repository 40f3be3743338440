//! Running totals of the current windows, so that checking a quota reads one object however much was used.
//!
//! A window is a fixed period, such as the current hour. A subject is the id of a project, agent, end user or API key.

use super::window::{Metric, Window};
use crate::{Result, Runtime, Tx};
use formwork_model::{ProjectId, Timestamp};
use formwork_platform::records::new_id;
use formwork_store_core::{NewObject, ObjectChange, Record, StoredRecord, UniqueKey};
use indexmap::IndexMap;
use serde::{Deserialize, Serialize};

/// The usage of a project, agent, actor or key in one window.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Total {
    pub(super) requests: u64,
    pub(super) tokens: u64,
    pub(super) cost_usd: f64,
    /// How many model calls had tokens without a price.
    pub(super) unpriced: u64,
}

impl Total {
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
    pub(super) fn amount(&self, metric: Metric) -> f64 {
        match metric {
            Metric::Requests => self.requests as f64,
            Metric::Tokens => self.tokens as f64,
            Metric::CostUsd => self.cost_usd,
        }
    }
}

/// The key by which a subject's totals are found.
fn unique(subject: &str) -> UniqueKey {
    UniqueKey { key: "subject".to_owned(), value: subject.to_owned() }
}

/// A subject's totals, by the key of their window. Those of a past window are never read.
#[derive(Default, Serialize, Deserialize)]
struct Totals(IndexMap<String, Total>);

impl Record for Totals {
    const TYPE: &'static str = "usage_total";
}

/// The total of the window that contains `now`, or zero if there is none.
fn within(totals: Option<&StoredRecord<Totals>>, window: Window, now: Timestamp) -> Total {
    totals.and_then(|totals| totals.doc.0.get(&window.key(now))).cloned().unwrap_or_default()
}

/// A subject's usage in the current window.
pub(super) async fn read(
    runtime: &Runtime,
    project: &ProjectId,
    subject: &str,
    window: Window,
    now: Timestamp,
) -> Result<Total> {
    let totals = Totals::find(&*runtime.reader, Some(project), &unique(subject)).await?;
    Ok(within(totals.as_ref(), window, now))
}

/// The same, in a transaction.
pub(super) fn get(
    tx: &mut Tx<'_>,
    project: &ProjectId,
    subject: &str,
    window: Window,
    now: Timestamp,
) -> Result<Total> {
    Ok(within(Totals::find_in(tx.raw, Some(project), &unique(subject))?.as_ref(), window, now))
}

/// Adds to each of a subject's current windows.
pub(super) fn add(
    tx: &mut Tx<'_>,
    project: &ProjectId,
    subject: &str,
    now: Timestamp,
    more: &Total,
) -> Result<()> {
    let old = Totals::find_in(tx.raw, Some(project), &unique(subject))?;
    let sum = |window: Window| {
        let so_far = within(old.as_ref(), window, now);
        let total = Total {
            requests: so_far.requests.saturating_add(more.requests),
            tokens: so_far.tokens.saturating_add(more.tokens),
            cost_usd: so_far.cost_usd + more.cost_usd,
            unpriced: so_far.unpriced.saturating_add(more.unpriced),
        };
        (window.key(now), total)
    };
    // Only the current windows are written back, which drops past ones.
    let totals = Totals(Window::ALL.into_iter().map(sum).collect());
    // The subject is only a key, and no part of the document.
    let keys = vec![unique(subject)];
    match old {
        Some(old) => tx.raw.update(ObjectChange { keys, ..totals.change(&old.original) })?,
        None => tx.raw.insert(NewObject { keys, ..totals.new_object(&new_id("total"), Some(project)) })?,
    };
    Ok(())
}
