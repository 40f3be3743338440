//! Running totals of the current windows, so that checking a quota reads one object however much was used.

use super::window::{Metric, Window};
use crate::{Result, Runtime, Tx};
use formwork_model::{ProjectId, Timestamp};
use formwork_platform::records::new_id;
use formwork_store_core::{NewObject, ObjectChange, StoredObject, UniqueKey};
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};

const TYPE: &str = "usage_total";

/// What a project, agent, actor or key has used in one window.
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

fn unique(subject: &str) -> UniqueKey {
    UniqueKey { key: "subject".to_owned(), value: subject.to_owned() }
}

/// Totals are stored under their window's key, so those of a past window are never read.
fn within(object: Option<&StoredObject>, window: Window, now: Timestamp) -> Total {
    object.and_then(|it| Total::deserialize(&it.doc[window.key(now)]).ok()).unwrap_or_default()
}

/// What a subject has used in the current window.
pub(super) async fn read(
    runtime: &Runtime,
    project: &ProjectId,
    subject: &str,
    window: Window,
    now: Timestamp,
) -> Result<Total> {
    let object = runtime.reader.find_object(Some(project), TYPE, &unique(subject)).await?;
    Ok(within(object.as_ref(), window, now))
}

/// The same, in a transaction.
pub(super) fn get(
    tx: &mut Tx<'_>,
    project: &ProjectId,
    subject: &str,
    window: Window,
    now: Timestamp,
) -> Result<Total> {
    Ok(within(tx.raw.find(Some(project), TYPE, &unique(subject))?.as_ref(), window, now))
}

/// Adds to each of a subject's current windows.
pub(super) fn add(
    tx: &mut Tx<'_>,
    project: &ProjectId,
    subject: &str,
    now: Timestamp,
    more: &Total,
) -> Result<()> {
    let old = tx.raw.find(Some(project), TYPE, &unique(subject))?;
    let sum = |window: Window| {
        let so_far = within(old.as_ref(), window, now);
        let total = Total {
            requests: so_far.requests.saturating_add(more.requests),
            tokens: so_far.tokens.saturating_add(more.tokens),
            cost_usd: so_far.cost_usd + more.cost_usd,
            unpriced: so_far.unpriced.saturating_add(more.unpriced),
        };
        (window.key(now), json!(total))
    };
    let doc = Window::ALL.into_iter().map(sum).collect::<Map<_, _>>().into();
    let (keys, links) = (vec![unique(subject)], Vec::new());
    if let Some(StoredObject { id, version, .. }) = old {
        tx.raw.update(ObjectChange { id, expected_version: Some(version), doc, keys, links })?;
    } else {
        let (id, type_name, project) = (new_id("total"), TYPE.to_owned(), Some(project.clone()));
        tx.raw.insert(NewObject { id, type_name, project, doc, keys, links })?;
    }
    Ok(())
}
