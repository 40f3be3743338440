//! Lists and reads the objects of one type, for discovery.

use crate::calls::answer::QueryError;
use crate::calls::rate::Share;
use crate::progress::{self, CallKind};
use crate::reads::discover::{DiscoverRequest, Reachability};
use crate::reads::observe::Observer;
use crate::reads::{Listing, PAGE_SIZE, QueryClient};
use crate::targets::Config;
use formwork_core_model::{Failure, Json, NativeId, TargetName, Timestamp, TypeName};
use formwork_plugin::{CallContext, ListRequest, ReadRequest, ResourcePlugin};
use futures_util::StreamExt as _;
use futures_util::stream;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of objects listed for one type.
const MAX_OBJECTS: usize = 100_000;
/// How long listing one type may take, in milliseconds.
const LISTING_MILLIS: u64 = 30 * 60 * 1000;
/// The number of failed lists or reads after which the rest of a type is skipped.
const MAX_FAILURES: usize = 32;
/// The number of reads under way, which is the most that background work gets at any target.
const PARALLEL: usize = 32;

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
    /// Fetches the lists, and also returns the first error. A parent whose list fails does not hide the children of
    /// the others.
    pub(super) async fn list_all(
        &mut self,
        scopes: Vec<ListScope>,
    ) -> (Vec<ListedObject>, Option<QueryError>) {
        let until = self.observer.clock.now().plus(LISTING_MILLIS);
        let target = self.target;
        let _batch = progress::batch(CallKind::Read, std::iter::repeat_n(target, scopes.len()));
        let mut listed = Vec::new();
        let mut known = BTreeSet::new();
        let mut errors = Vec::new();
        for ListScope { parent, parameters } in scopes {
            let _call = progress::call(CallKind::Read, target);
            match self.list(parameters, MAX_OBJECTS.saturating_sub(listed.len()), until).await {
                Ok(Listing { ids, mut properties, .. }) => {
                    for native_id in ids {
                        // A plugin that ignores the list parameters returns the same objects for every parent.
                        if known.insert(native_id.clone()) {
                            listed.push(ListedObject {
                                properties: properties.remove(&native_id),
                                native_id,
                                parent,
                            });
                        }
                    }
                }
                Err(error) => {
                    let concerns_one_parent = error.code().is_some() && !error.is_unreachable();
                    errors.push(error);
                    if !concerns_one_parent || errors.len() == MAX_FAILURES {
                        break;
                    }
                }
            }
        }
        (listed, errors.into_iter().next())
    }

    /// Fetches all pages of one list, and notes whether the target was reachable.
    async fn list(
        &mut self,
        list_parameters: BTreeMap<String, Json>,
        most: usize,
        until: Timestamp,
    ) -> Result<Listing, QueryError> {
        let request = ListRequest {
            resource_type: self.type_name.clone(),
            target_config: self.config.for_plugin(self.plugin),
            page_token: None,
            page_size: PAGE_SIZE,
            list_parameters,
        };
        let listed = self.client().list(request, most, until).await;
        self.reachability = self.reachability.max(match &listed {
            Ok(_) => Reachability::Reachable,
            Err(error) if error.is_unreachable() => Reachability::Unreachable,
            Err(_) => Reachability::Unknown,
        });
        listed
    }

    /// Reads the objects that were listed without properties, skipping those deleted since. Also returns the first
    /// failure.
    pub(super) async fn read_all(&self, listed: Vec<ListedObject>) -> (Vec<ReadObject>, Option<Failure>) {
        let _batch = progress::batch(CallKind::Read, std::iter::repeat_n(self.target, listed.len()));
        let reads = listed.into_iter().map(|ListedObject { native_id, properties, parent }| async move {
            let _call = progress::call(CallKind::Read, self.target);
            let properties = match properties {
                None => self.read(&native_id).await?,
                listed => listed,
            };
            Ok::<_, Failure>(properties.map(|properties| ReadObject { native_id, properties, parent }))
        });
        let mut reads = stream::iter(reads).buffered(PARALLEL);
        let mut seen = Vec::new();
        let mut failed = None;
        let mut failures = 0;
        while let Some(read) = reads.next().await {
            match read {
                Ok(item) => seen.extend(item),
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

    async fn read(&self, native_id: &NativeId) -> Result<Option<Json>, Failure> {
        let request = ReadRequest {
            resource_type: self.type_name.clone(),
            native_id: native_id.clone(),
            target_config: self.config.for_plugin(self.plugin),
            redact_sensitive: true,
            prior_properties: None,
        };
        let shown = self.client().read(&request).await;
        let shown = shown.map_err(|error| error.failure(&self.config.redactor))?;
        Ok(shown.map(|shown| shown.properties))
    }

    fn client(&self) -> QueryClient<'_> {
        let Self { observer, request, .. } = self;
        let now = observer.clock.now();
        let context = CallContext {
            trace: request.trace.clone(),
            ..CallContext::observing(request.project.clone(), request.actor.clone(), now)
        };
        // Discovery must not slow down a deploy that uses the same provider.
        observer.client(self.plugin, self.target, context, self.timeout_millis, Share::Spare)
    }
}
