//! Replaces the digests of secrets in a write's response with those that later reads will produce, to avoid false drift.
//!
//! A plugin hides its back end's normalisation by answering in the caller's spelling: a write in that of the request, and a
//! read in that of the prior properties. Those have no secrets, so a read returns a secret's normal form, whose digest would
//! be drift for ever. The object is therefore read once as later reads will be, and the response takes those digests.
//!
//! A value can have several equivalent forms, such as JSON with or without spaces.

use crate::calls::Calls;
use crate::calls::answer::read_result;
use crate::reads::TimeLimit;
use crate::secrets::inject::without_secrets;
use crate::secrets::to_digests::{Secrecy, SecretPlaces, digest_places};
use formwork_core_model::{Action, Path, PlannedLeaf, Row, Step, Stored, StoredLeaf, TargetRev, digest_of};
use formwork_planner::with_values;
use formwork_plugin::{CallContext, ReadRequest, ResourcePlugin};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The time for the read after a write, in milliseconds. It is short, because the write is not recorded until it ends.
const TIMEOUT_MILLIS: u64 = 20_000;

/// The secrets of a write whose spelling a read may change.
#[derive(Default)]
pub(crate) struct WrittenSecrets {
    /// Their paths. A path that had a secret before the write is concealed in its response too.
    places: SecretPlaces,
    /// The former digests of those that the write changes. A read that still has one lags behind.
    replaced: BTreeMap<Path, Stored>,
}

impl WrittenSecrets {
    /// The secrets of a row's open intent. The types without a target answer a write with a read, so they have none.
    pub(crate) fn from_row(row: &Row) -> Self {
        let Some(intent) = row.intent.as_ref().filter(|intent| intent.target != TargetRev::default()) else {
            return Self::default();
        };
        let mut secrets = Self { places: digest_places(&intent.sent), replaced: BTreeMap::new() };
        let Some(before) = &row.current else { return secrets };
        for path in digest_places(&before.sent) {
            if before.sent.at(&path) != intent.sent.at(&path) {
                secrets.replaced.extend(before.echo.at(&path).map(|digest| (path.clone(), digest)));
            }
            secrets.places.insert(path);
        }
        secrets
    }

    /// Whether a response repeats one of them.
    pub(crate) fn are_in(&self, response: &Stored) -> bool {
        !self.places.is_empty() && !self.places.is_disjoint(&digest_places(response))
    }
}

/// A read of an object as later plans will make it.
pub(crate) struct SpellingRead<'a> {
    pub(crate) calls: &'a Calls,
    pub(crate) plugin: &'a dyn ResourcePlugin,
    pub(crate) context: CallContext,
    /// The request, whose prior properties are replaced.
    pub(crate) request: ReadRequest,
    pub(crate) secrecy: Secrecy<'a>,
}

impl SpellingRead<'_> {
    /// Replaces the digests of the written secrets in a write's response with those that a read gives. If the read
    /// fails, the response stays as it is.
    pub(crate) async fn after_write(self, response: &mut Stored, secrets: &WrittenSecrets) {
        let Some(read) = self.following(response).await else { return };
        let mut spellings = other_spellings(response, &read, &secrets.places);
        spellings.retain(|(path, spelling)| secrets.replaced.get(path) != Some(spelling));
        *response = with_values(response, &spellings);
    }

    /// Gives the response to a write the values that a read has in these properties.
    pub(crate) async fn complete(self, response: &mut Stored, names: &[Arc<str>]) {
        let Some(read) = self.following(response).await else { return };
        let paths = names.iter().map(|name| Path::root().key(Arc::clone(name)));
        let values: Vec<_> = paths.filter_map(|path| read.at(&path).map(|value| (path, value))).collect();
        *response = with_values(response, &values);
    }

    /// Reads the object with a write's response as the prior properties; `None` if that fails, or could be stale.
    async fn following(mut self, response: &Stored) -> Option<Stored> {
        let pinned = self.calls.plan.types.get(&self.request.resource_type);
        // A read before the settle time may be stale, and the write's record must not wait that long.
        if pinned.is_none_or(|pinned| pinned.capabilities.settle_millis > 0) {
            return None;
        }
        self.request.prior_properties = Some(without_secrets(response));
        let time_limit = TimeLimit::Overall(self.calls.shared.clock.now().plus(TIMEOUT_MILLIS));
        let client = self.calls.client(self.plugin, self.context, time_limit);
        Some(client.read(&self.request).await.ok()??.concealed(self.secrecy))
    }

    /// For a step that makes values secret without a write: gives the values at its [`marked_places`] the digests that
    /// later reads will produce.
    pub(crate) async fn before_record(mut self, recorded: &mut Stored, marked: &SecretPlaces) {
        let mut concealed = recorded.clone();
        for path in marked {
            concealed.replace_plain(path, |value| StoredLeaf::Digest(digest_of(self.secrecy.key, &value)));
        }
        self.request.prior_properties = Some(without_secrets(&concealed));
        let (raw, _) = self.calls.read_raw(self.plugin, &self.context, self.request, None).await;
        let Ok(Some(shown)) = read_result(raw) else { return };
        let read = shown.concealed(Secrecy { places: marked, ..self.secrecy });
        *recorded = with_values(recorded, &other_spellings(&concealed, &read, marked));
    }
}

/// The paths that a step makes secret without a write. `echo` is the response to the last one.
pub(crate) fn marked_places(step: &Step, echo: &Stored) -> SecretPlaces {
    let mut places = SecretPlaces::new();
    if let (Action::Record, Some(after)) = (&step.action, &step.after)
        && step.target != TargetRev::default()
    {
        after.for_each_leaf(&mut |path, leaf| {
            let is_secret = matches!(leaf, PlannedLeaf::Secret(_));
            if is_secret && matches!(echo.at(path), Some(Stored::Plain(value)) if !value.is_null()) {
                places.insert(path.clone());
            }
        });
    }
    places
}

/// The digests that a read has in place of those which a response has at some paths.
fn other_spellings(response: &Stored, read: &Stored, paths: &SecretPlaces) -> Vec<(Path, Stored)> {
    let read_places = digest_places(read);
    let mut spellings = Vec::new();
    for path in paths.intersection(&read_places) {
        let (Some(answered @ Stored::Leaf(_)), Some(spelling)) = (response.at(path), read.at(path)) else {
            continue;
        };
        if spelling == answered {
            continue;
        }
        // If a list is in another order, the path has another element.
        let has_moved = read_places
            .iter()
            .any(|other| read.at(other).as_ref() == Some(&answered) && response.at(other) != read.at(other));
        if !has_moved {
            spellings.push((path.clone(), spelling));
        }
    }
    spellings
}
