//! Discovers unmanaged objects by listing and reading at one target, parents before children.
//!
//! Nothing is stored or changed. If a type cannot be listed, it and its child types are reported as left out, with
//! the reason. The other types are still scanned.

use crate::calls::rate::Share;
use crate::reads::discovery_filters::{Labels, Queries, excludes_all};
use crate::reads::observe::Observer;
use crate::reads::{Listing, PAGE_SIZE, QueryClient};
use crate::secrets::inject::without_secrets;
use crate::secrets::moved::DigestsByKeys;
use crate::secrets::to_digests::{Secrecy, SecretPlaces, conceal};
use crate::targets::Config;
use formwork_core_model::{
    ActorId, Catalog, Digest, Failure, InstanceKey, Json, NativeId, Observation, Parent, Path, ProjectId,
    Row, Stored, TargetName, Timestamp, TypeName, TypeRules, WireCode, as_text,
};
use formwork_plugin::{CallContext, ListRequest, ReadRequest, ResourcePlugin};
use formwork_secret::MIN_SECRET_BYTES;
use futures_util::StreamExt as _;
use futures_util::stream;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of objects listed for one type.
const MAX_OBJECTS: usize = 100_000;
/// How long listing one type may take, in milliseconds.
const LISTING_MILLIS: u64 = 30 * 60 * 1000;
/// The number of failed reads after which the rest of a type is skipped.
const MAX_FAILED_READS: usize = 32;
/// The number of reads under way, which is the most that background work gets at any target.
const PARALLEL: usize = 32;

/// The target and types to scan for unmanaged objects.
#[derive(Clone)]
pub struct DiscoverRequest {
    /// The project.
    pub project: ProjectId,
    /// The caller.
    pub actor: ActorId,
    /// The caller's W3C trace context (`traceparent`), which is passed to providers.
    pub trace: Option<String>,
    /// The target's row; `None` for types that have no targets.
    pub target: Option<Row>,
    /// The types to discover. Their parent types are listed too, because children are listed by parent.
    pub types: Vec<TypeName>,
    /// The types' schemas and capabilities.
    pub catalog: Arc<dyn Catalog>,
    /// The objects that are already managed.
    pub managed: BTreeSet<(TypeName, NativeId)>,
    /// The labels of managed and previously discovered objects. Each object keeps its label.
    pub labels: BTreeMap<(TypeName, NativeId), String>,
    /// The values that were secret while their objects were managed.
    pub secret_paths: FormerSecrets,
}

/// The secrets of formerly managed objects, which discovery must still hide. An object may since have changed its id.
#[derive(Clone, Debug, Default)]
pub struct FormerSecrets {
    paths: BTreeMap<(TypeName, String), BTreeSet<Path>>,
    /// An object that was renamed outside Formwork has another id, so it is recognised by its secret values.
    digests: BTreeMap<TypeName, DigestsByKeys>,
}

impl FormerSecrets {
    /// Adds the paths of an object's secrets.
    pub fn add(&mut self, type_name: &TypeName, native_id: &NativeId, paths: Vec<Path>) {
        self.paths.entry(Self::key(type_name, native_id)).or_default().extend(paths);
    }

    /// The paths of an object's secrets.
    pub fn of(&self, type_name: &TypeName, native_id: &NativeId) -> impl Iterator<Item = &Path> {
        self.paths.get(&Self::key(type_name, native_id)).into_iter().flatten()
    }

    /// Adds the digests of an object's secrets, with their paths.
    pub fn add_digests(&mut self, type_name: &TypeName, digests: &[(Path, Digest)]) {
        for (path, digest) in digests {
            self.digests.entry(type_name.clone()).or_default().add(path, *digest);
        }
    }

    /// The values of an object that another one of its type has as secrets, under the same keys.
    pub fn recognise<'v>(
        &self,
        type_name: &TypeName,
        properties: &'v Json,
        key: &InstanceKey,
    ) -> Vec<(Path, &'v Json)> {
        let Some(digests) = self.digests.get(type_name) else { return Vec::new() };
        let mut found = digests.find(properties, key);
        found.retain(|(_, value)| as_text(value).len() >= MIN_SECRET_BYTES);
        found
    }

    /// The key of an object in `paths`. It omits the id's suffix, which belongs to one create or import, so that a
    /// listed id matches.
    fn key(type_name: &TypeName, native_id: &NativeId) -> (TypeName, String) {
        let id = native_id.as_str();
        (type_name.clone(), formwork_rules::without_id_suffix(id).unwrap_or(id).to_owned())
    }
}

/// The result of a discovery.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Discoveries {
    /// The unmanaged objects, by type, in the provider's order.
    pub found: Vec<Discovered>,
    /// The types that could not be scanned completely.
    pub left_out: Vec<Undiscovered>,
    /// Whether the list calls reached the target.
    pub reachability: Reachability,
}

/// Whether calls reached their target. Values are combined with `max`: one response outweighs any number of
/// failures to connect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reachability {
    /// No call was made, or it failed for another reason.
    #[default]
    Unknown,
    /// The provider is unavailable, or does not answer in time.
    Unreachable,
    /// The provider answers.
    Reachable,
}

impl From<&Observation> for Reachability {
    fn from(seen: &Observation) -> Self {
        match seen {
            Observation::Present { .. } | Observation::Gone { .. } => Self::Reachable,
            Observation::Failed { unreachable: true, .. } => Self::Unreachable,
            Observation::Failed { unreachable: false, .. } => Self::Unknown,
        }
    }
}

/// An unmanaged object.
#[derive(Clone, Debug, PartialEq)]
pub struct Discovered {
    /// The type.
    pub type_name: TypeName,
    /// The provider's id of the object.
    pub native_id: NativeId,
    /// A suggested label, unique among the discovered objects.
    pub label: String,
    /// Its properties, with secrets as digests.
    pub properties: Stored,
    /// Its parent object.
    pub parent: Option<(TypeName, NativeId)>,
}

/// A type that could not be scanned completely.
#[derive(Clone, Debug, PartialEq)]
pub struct Undiscovered {
    /// The type.
    pub type_name: TypeName,
    /// The reason.
    pub failure: Failure,
}

/// An object whose properties have been fetched.
struct ReadObject {
    native_id: NativeId,
    properties: Json,
    /// The id of its parent object.
    parent: Option<NativeId>,
}

/// A parent object, reduced to the properties needed to list its children.
struct ParentObject {
    native_id: NativeId,
    properties: BTreeMap<Arc<str>, Json>,
}

impl Observer {
    /// Finds the unmanaged objects at a target.
    pub(crate) async fn discover(&self, mut request: DiscoverRequest) -> Discoveries {
        // A type that the filters exclude entirely need not be listed.
        request.types.retain(|type_name| {
            let plugin = self.registry.plugin(type_name);
            plugin.is_none_or(|plugin| !excludes_all(&plugin.discovery_filters(), type_name))
        });
        let location = crate::targets::TargetLocation::of_row(request.target.as_ref());
        let providers = self.providers(&request.project, &request.actor);
        let config = location.config(&providers, &BTreeMap::new()).await;
        let config = match config {
            Ok(config) => config,
            Err(failure) => {
                let left_out = |type_name: &TypeName| Undiscovered {
                    type_name: type_name.clone(),
                    failure: failure.clone(),
                };
                return Discoveries {
                    left_out: request.types.iter().map(left_out).collect(),
                    ..Discoveries::default()
                };
            }
        };
        let mut search = DiscoveryRun {
            observer: self,
            request: &request,
            config,
            labels: Labels::new(&request.labels),
            parents: BTreeMap::new(),
            list_properties: BTreeMap::new(),
            discovery: Discoveries::default(),
        };
        let order = parents_first(&request);
        // Note which properties of each parent type must be kept in order to list its children.
        for parent in order.iter().filter_map(|type_name| parent_of(&*request.catalog, type_name)) {
            let list_properties =
                parent.list_parameters.into_iter().map(|parameter| parameter.parent_property);
            search.list_properties.entry(parent.type_name).or_default().extend(list_properties);
        }
        for type_name in order {
            if let Err(failure) = search.scan_type(&type_name).await {
                search.discovery.left_out.push(Undiscovered { type_name, failure });
            }
        }
        search.discovery
    }
}

/// The types to list, each after its parent type.
fn parents_first(request: &DiscoverRequest) -> Vec<TypeName> {
    let mut order = Vec::new();
    for wanted in &request.types {
        let mut chain = vec![wanted.clone()];
        while let Some(parent) = chain.last().and_then(|last| parent_of(&*request.catalog, last)) {
            // Stop at a cycle of parent types, which has no root.
            if chain.contains(&parent.type_name) {
                break;
            }
            chain.push(parent.type_name);
        }
        for type_name in chain.into_iter().rev() {
            if !order.contains(&type_name) {
                order.push(type_name);
            }
        }
    }
    order
}

fn parent_of(catalog: &dyn Catalog, type_name: &TypeName) -> Option<Parent> {
    catalog.get(type_name)?.discovery()?.parent.clone()
}

impl ParentObject {
    /// Keeps only the `list_properties` of an object.
    fn of(seen: ReadObject, list_properties: &BTreeSet<Arc<str>>) -> Self {
        let ReadObject { native_id, properties, .. } = seen;
        let value = |name: &Arc<str>| {
            // A name is a top-level key or, failing that, a dotted path.
            let nested = || name.split('.').try_fold(&properties, |value, key| value.get(key));
            Some((Arc::clone(name), properties.get(&**name).or_else(nested)?.clone()))
        };
        Self { native_id, properties: list_properties.iter().filter_map(value).collect() }
    }
}

/// The state of one discovery.
struct DiscoveryRun<'a> {
    observer: &'a Observer,
    request: &'a DiscoverRequest,
    config: Config,
    labels: Labels<'a>,
    /// The objects of each parent type that was listed completely.
    parents: BTreeMap<TypeName, Vec<ParentObject>>,
    /// For each parent type, the properties needed to list its children.
    list_properties: BTreeMap<TypeName, BTreeSet<Arc<str>>>,
    discovery: Discoveries,
}

impl DiscoveryRun<'_> {
    /// Lists and reads the objects of one type, reports the unmanaged ones, and keeps them as parents if a child type
    /// needs them. After a failed read, the objects that were read are still reported.
    async fn scan_type(&mut self, type_name: &TypeName) -> Result<(), Failure> {
        let unknown = || Failure::new(WireCode::ResourceNotFound, format!("there is no type `{type_name}`"));
        let rules = self.request.catalog.get(type_name).ok_or_else(unknown)?;
        let plugin = self
            .observer
            .registry
            .plugin(type_name)
            .ok_or_else(|| self.observer.registry.missing(type_name))?;
        let queries = Queries::new(&plugin.discovery_filters(), &plugin.label_config())
            .map_err(|bad| Failure::new(WireCode::PluginUnavailable, bad.to_string()))?;
        let mut scan = TypeScan {
            search: self,
            plugin: &*plugin,
            rules: &*rules,
            type_name,
            reachability: self.discovery.reachability,
        };
        let seen = scan.list_and_read().await;
        self.discovery.reachability = scan.reachability;
        let (seen, failed) = seen?;
        self.report(&*rules, &queries, &seen);
        if let Some(list_properties) = self.list_properties.get(type_name) {
            let parents = seen.into_iter().map(|item| ParentObject::of(item, list_properties)).collect();
            self.parents.insert(type_name.clone(), parents);
        }
        failed.map_or(Ok(()), Err)
    }

    /// Adds the objects of a requested type to the result, unless they are managed or filtered out.
    fn report(&mut self, rules: &dyn TypeRules, queries: &Queries, seen: &[ReadObject]) {
        let type_name = &rules.schema().type_name;
        let is_wanted = self.request.types.contains(type_name) && rules.discovery().is_some();
        if !is_wanted {
            return;
        }
        let parent_type = rules.discovery().and_then(|discovery| Some(&discovery.parent.as_ref()?.type_name));
        for item in seen {
            let object = (type_name.clone(), item.native_id.clone());
            if self.request.managed.contains(&object) || queries.excludes(type_name, &item.properties) {
                continue;
            }
            // Conceal the values that the schema marks as secret, those that were secret while the object was managed,
            // and those that equal a former secret of its type.
            let mut places: SecretPlaces =
                formwork_planner::secret_paths(rules, &Path::root(), &item.properties).into_iter().collect();
            places.extend(self.request.secret_paths.of(type_name, &item.native_id).cloned());
            let mut redactor = Arc::clone(&self.config.redactor);
            for (path, value) in
                self.request.secret_paths.recognise(type_name, &item.properties, &self.observer.key)
            {
                // The object may repeat the secret in other properties, or have checksums of it.
                Arc::make_mut(&mut redactor).add(value);
                for content in self.observer.registry.hints().contents(type_name) {
                    if content.spelling_paths().contains(&path) {
                        places.extend(content.checksum_paths());
                    }
                }
                places.insert(path);
            }
            let secrecy =
                Secrecy { places: &places, redactor: &redactor, declared: None, key: &self.observer.key };
            let properties = conceal(item.properties.clone(), &[], secrecy);
            // Labels are visible to everyone, so the label query must not see secrets.
            let label = self
                .labels
                .of(&object, &queries.label(type_name, &item.native_id, &without_secrets(&properties)));
            self.discovery.found.push(Discovered {
                type_name: type_name.clone(),
                native_id: item.native_id.clone(),
                label,
                properties,
                parent: parent_type.cloned().zip(item.parent.clone()),
            });
        }
    }
}

/// The lists and reads for one type.
struct TypeScan<'a> {
    search: &'a DiscoveryRun<'a>,
    plugin: &'a dyn ResourcePlugin,
    rules: &'a dyn TypeRules,
    type_name: &'a TypeName,
    reachability: Reachability,
}

/// An object returned by a list.
struct ListedObject {
    native_id: NativeId,
    /// Its properties, if the list has them.
    properties: Option<Json>,
    /// The id of the parent under which it was listed.
    parent: Option<NativeId>,
}

impl ListedObject {
    fn all(listing: Listing, parent: Option<&NativeId>) -> impl Iterator<Item = Self> {
        let Listing { ids, mut properties, .. } = listing;
        ids.into_iter().map(move |native_id| Self {
            properties: properties.remove(&native_id),
            native_id,
            parent: parent.cloned(),
        })
    }
}

impl TypeScan<'_> {
    /// Returns the relevant objects and the first read failure. A managed object is relevant only as a parent.
    async fn list_and_read(&mut self) -> Result<(Vec<ReadObject>, Option<Failure>), Failure> {
        let mut listed = self.list_all().await?;
        if !self.search.list_properties.contains_key(self.type_name) {
            let managed = &self.search.request.managed;
            listed.retain(|item| !managed.contains(&(self.type_name.clone(), item.native_id.clone())));
        }
        Ok(self.read_all(listed).await)
    }

    /// Lists all objects of the type, once for each parent if it has a parent type.
    async fn list_all(&mut self) -> Result<Vec<ListedObject>, Failure> {
        let until = self.search.observer.clock.now().plus(LISTING_MILLIS);
        let parent = self.rules.discovery().and_then(|discovery| discovery.parent.as_ref());
        let Some(parent) = parent else {
            let ids = self.list(BTreeMap::new(), MAX_OBJECTS, until).await?;
            return Ok(ListedObject::all(ids, None).collect());
        };
        let Some(parents) = self.search.parents.get(&parent.type_name) else {
            let message = format!("its parent `{}` could not be listed", parent.type_name);
            return Err(Failure::new(WireCode::ParentNotListed, message));
        };
        let mut listed = Vec::new();
        let mut known = BTreeSet::new();
        for item in parents {
            let left = MAX_OBJECTS.saturating_sub(listed.len());
            let ids = self.list(parameters(parent, &item.properties), left, until).await?;
            // A plugin that ignores the list parameters returns the same objects for every parent.
            listed.extend(
                ListedObject::all(ids, Some(&item.native_id))
                    .filter(|object| known.insert(object.native_id.clone())),
            );
        }
        Ok(listed)
    }

    /// Fetches all pages of one list, and notes whether the target was reachable.
    async fn list(
        &mut self,
        list_parameters: BTreeMap<String, Json>,
        most: usize,
        until: Timestamp,
    ) -> Result<Listing, Failure> {
        let request = ListRequest {
            resource_type: self.type_name.clone(),
            target_config: self.search.config.for_plugin(self.plugin),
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
        listed.map_err(|error| error.failure(&self.search.config.redactor))
    }

    /// Reads the objects that were listed without properties, skipping those deleted since. Also returns the first
    /// failure.
    async fn read_all(&self, listed: Vec<ListedObject>) -> (Vec<ReadObject>, Option<Failure>) {
        let reads = listed.into_iter().map(|ListedObject { native_id, properties, parent }| async move {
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
            if failures == MAX_FAILED_READS {
                break;
            }
        }
        (seen, failed)
    }

    async fn read(&self, native_id: &NativeId) -> Result<Option<Json>, Failure> {
        let request = ReadRequest {
            resource_type: self.type_name.clone(),
            native_id: native_id.clone(),
            target_config: self.search.config.for_plugin(self.plugin),
            redact_sensitive: true,
            prior_properties: None,
        };
        let shown = self.client().read(&request).await;
        let shown = shown.map_err(|error| error.failure(&self.search.config.redactor))?;
        Ok(shown.map(|shown| shown.properties))
    }

    fn client(&self) -> QueryClient<'_> {
        let DiscoveryRun { observer, request, .. } = self.search;
        let now = observer.clock.now();
        let context = CallContext {
            trace: request.trace.clone(),
            ..CallContext::observing(request.project.clone(), request.actor.clone(), now)
        };
        let target = TargetName::new(request.target.as_ref().map_or("", |target| target.label.as_str()));
        // Discovery must not slow down a deploy that uses the same provider.
        observer.client(self.plugin, &target, context, self.rules.capabilities().timeout_millis, Share::Spare)
    }
}

/// The parameters for listing a parent's children. Properties that the parent lacks are omitted.
fn parameters(parent: &Parent, properties: &BTreeMap<Arc<str>, Json>) -> BTreeMap<String, Json> {
    let values = parent.list_parameters.iter().filter_map(|parameter| {
        let value = properties.get(&parameter.parent_property)?;
        Some((parameter.parameter.to_string(), value.clone()))
    });
    values.collect()
}
