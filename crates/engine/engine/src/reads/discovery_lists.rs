//! Lists and reads the objects of one type, for discovery.

use crate::calls::answer::{LiveProperties, QueryError};
use crate::calls::rate::Share;
use crate::progress::{self, CallKind};
use crate::reads::discover::{DiscoverRequest, Reachability};
use crate::reads::observe::Observer;
use crate::reads::{Listing, QueryClient, list_request, read_request};
use crate::targets::Config;
use formwork_core_model::provider_work::DISCOVERY_ACTOR;
use formwork_core_model::{Failure, Json, NativeId, TargetName, Timestamp, TypeName};
use formwork_plugin::{CallContext, ResourcePlugin};
use futures_util::{StreamExt as _, stream};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The maximum number of objects listed for one type.
const MAX_OBJECTS: usize = 100_000;
/// How long listing one type may take, in milliseconds.
const LISTING_MILLIS: u64 = 30 * 60 * 1000;
/// The number of failed lists or reads after which the rest of a type is skipped.
const MAX_FAILURES: usize = 32;
/// The number of reads under way, which is the most that background work gets at any target.
const PARALLEL: usize = 32;
/// The same for paced reads. More could pile up during a stall, and then exceed the limit together.
const PARALLEL_IF_PACED: usize = 2;
/// The percentage of an account-wide rate limit that a scan uses if someone waits for it.
const REQUESTED_PERCENT: u64 = 80;
/// The percentage that a server's regular scan uses.
const REGULAR_PERCENT: u64 = 20;
/// A list is paced like this many reads.
const READS_PER_LIST: u64 = 2;

/// The lists and reads for one type.
pub(super) struct TypeScan<'a> {
    pub(super) observer: &'a Observer,
    pub(super) request: &'a DiscoverRequest,
    pub(super) config: &'a Config,
    pub(super) target: &'a TargetName,
    pub(super) plugin: &'a dyn ResourcePlugin,
    pub(super) type_name: &'a TypeName,
    pub(super) timeout_millis: u64,
    pub(super) reachability: Reachability,
}

/// One list to fetch. The default is that of a type without a parent.
#[derive(Default)]
pub(super) struct ListScope {
    /// The parent's position among the objects of its type.
    pub(super) parent: Option<usize>,
    pub(super) parameters: BTreeMap<String, Json>,
}

/// An object whose properties have been fetched.
pub(super) struct ReadObject {
    pub(super) native_id: NativeId,
    pub(super) properties: Json,
    /// The position of the parent under which it was listed.
    pub(super) parent: Option<usize>,
}

/// An object returned by a list.
pub(super) struct ListedObject {
    pub(super) native_id: NativeId,
    /// Its properties, if the list has them.
    pub(super) properties: Option<Json>,
    parent: Option<usize>,
}

impl TypeScan<'_> {
    /// The pause before each read, in milliseconds, that keeps the scan to its share of an account-wide rate limit.
    fn read_pause(&self) -> u64 {
        let is_regular = self.request.actor.as_str() == DISCOVERY_ACTOR;
        let percent = if is_regular { REGULAR_PERCENT } else { REQUESTED_PERCENT };
        let read_millis = self.observer.shared.registry.hints().discovery().read_millis.get(self.type_name);
        read_millis.map_or(0, |millis| millis * 100 / percent)
    }

    /// Fetches the lists, and also returns the first error. A list that fails keeps its earlier pages, and does not hide the
    /// children of other parents.
    pub(super) async fn list_all(
        &mut self,
        scopes: Vec<ListScope>,
    ) -> (Vec<ListedObject>, Option<QueryError>) {
        let list_pause = self.read_pause() * READS_PER_LIST;
        let until = self.observer.shared.clock.now().plus(LISTING_MILLIS + list_pause * scopes.len() as u64);
        let target = self.target;
        let _batch = progress::batch(CallKind::Read, std::iter::repeat_n(target, scopes.len()));
        let mut listed = Vec::new();
        let mut known = BTreeSet::new();
        let mut errors = Vec::new();
        for ListScope { parent, parameters } in scopes {
            let _call = progress::call(CallKind::Read, target);
            pause(list_pause).await;
            let mut listing = Listing::default();
            let ended =
                self.list(parameters, MAX_OBJECTS.saturating_sub(listed.len()), until, &mut listing).await;
            for native_id in listing.ids {
                // A plugin that ignores the list parameters returns the same objects for every parent.
                if known.insert(native_id.clone()) {
                    listed.push(ListedObject {
                        properties: listing.properties.remove(&native_id),
                        native_id,
                        parent,
                    });
                }
            }
            if let Err(error) = ended {
                let concerns_one_parent = error.code().is_some() && !error.is_unreachable();
                errors.push(error);
                if !concerns_one_parent || errors.len() == MAX_FAILURES {
                    break;
                }
            }
        }
        (listed, errors.into_iter().next())
    }

    /// Adds the expected objects that the list lacks, so that a read decides whether they are gone.
    pub(super) fn add_unlisted(&self, listed: &mut Vec<ListedObject>) {
        let ids: BTreeSet<NativeId> = listed.iter().map(|item| item.native_id.clone()).collect();
        for (type_name, native_id) in &self.request.expected {
            if type_name == self.type_name && !ids.contains(native_id) {
                listed.push(ListedObject { native_id: native_id.clone(), properties: None, parent: None });
            }
        }
    }

    /// Fetches all pages of one list, and notes whether the target was reachable.
    async fn list(
        &mut self,
        list_parameters: BTreeMap<String, Json>,
        most: usize,
        until: Timestamp,
        listing: &mut Listing,
    ) -> Result<(), QueryError> {
        let request = list_request(self.type_name, self.config.for_plugin(self.plugin), list_parameters);
        let listed = self.client().list(request, most, until, listing).await;
        self.reachability = self.reachability.max(match &listed {
            Ok(()) => Reachability::Reachable,
            Err(error) if error.is_unreachable() => Reachability::Unreachable,
            Err(_) => Reachability::Unknown,
        });
        listed
    }

    /// Reads the objects that were listed without properties, skipping those deleted since. Also returns the first
    /// failure.
    pub(super) async fn read_all(&self, listed: Vec<ListedObject>) -> (Vec<ReadObject>, Option<Failure>) {
        let _batch = progress::batch(CallKind::Read, std::iter::repeat_n(self.target, listed.len()));
        let read_pause = self.read_pause();
        let paced = stream::iter(listed).then(move |item| async move {
            pause(read_pause).await;
            item
        });
        let reads = paced.boxed().map(|ListedObject { native_id, properties, parent }| async move {
            let _call = progress::call(CallKind::Read, self.target);
            if let Some(properties) = properties {
                return Ok(Some(ReadObject { native_id, properties, parent }));
            }
            let shown = self.read(&native_id).await?;
            Ok::<_, Failure>(shown.map(|LiveProperties { native_id, properties, .. }| ReadObject {
                native_id,
                properties,
                parent,
            }))
        });
        let mut reads = reads.buffered(if read_pause > 0 { PARALLEL_IF_PACED } else { PARALLEL });
        let mut known = BTreeSet::new();
        let mut seen = Vec::new();
        let mut failed = None;
        let mut failures = 0;
        while let Some(read) = reads.next().await {
            match read {
                // Reads show whether two ids are spellings of one.
                Ok(item) => seen.extend(item.filter(|item| known.insert(item.native_id.clone()))),
                Err(failure) => {
                    failures += 1;
                    _ = failed.get_or_insert(failure);
                }
            }
            if failures == MAX_FAILURES {
                break;
            }
        }
        (seen, failed)
    }

    async fn read(&self, native_id: &NativeId) -> Result<Option<LiveProperties>, Failure> {
        let request = read_request(self.type_name, native_id, self.config.for_plugin(self.plugin), None);
        self.client().read(&request).await.map_err(|error| error.failure(&self.config.redactor))
    }

    fn client(&self) -> QueryClient<'_> {
        let context = CallContext { trace: self.request.trace.clone(), ..self.observer.context(0) };
        // Discovery must not slow down a deploy that uses the same provider.
        self.observer.client(self.plugin, self.target, context, self.timeout_millis, Share::Spare)
    }
}

async fn pause(millis: u64) {
    if millis > 0 {
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }
}
