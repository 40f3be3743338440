//! Finding what is there that nobody declared: lists and reads at one target, parents before children.
//!
//! Nothing is stored and nothing is changed. A type whose list fails is left out with its reason, and
//! so are the types below it; the others are found all the same.

use crate::calls::missing_plugin;
use crate::discovery_filters::{Labels, Queries, passes_over_all};
use crate::observe::Observer;
use crate::rate::Share;
use crate::reads::{Asking, Listing, PAGE, PARALLEL};
use crate::secrets::inject::without_secrets;
use crate::secrets::to_digests::{Secrecy, conceal};
use crate::targets::Config;
use formwork_model::{
    ActorId, Catalog, Failure, Json, NativeId, Observation, Parent, Path, ProjectId, Row, Stored, Timestamp,
    TypeName, TypeRules, WireCode,
};
use formwork_plugin::{CallContext, ListRequest, ReadRequest, ResourcePlugin};
use futures_util::StreamExt as _;
use futures_util::stream;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most objects of one type that are looked at.
const MOST: usize = 100_000;
/// How long listing one type may take, in milliseconds.
const LISTING_MILLIS: u64 = 30 * 60 * 1000;
/// After so many reads that failed the rest of a type is not read.
const FAILED_READS: usize = 32;

/// What to look for, and where.
#[derive(Clone)]
pub struct DiscoverRequest {
    /// The project.
    pub project: ProjectId,
    /// Who asks.
    pub actor: ActorId,
    /// The W3C trace context (`traceparent`) of who asks, for the providers' side.
    pub trace: Option<String>,
    /// The row of the target; `None` for the types' only place.
    pub target: Option<Row>,
    /// The types to look for. Types above them are listed too, to find what is below.
    pub types: Vec<TypeName>,
    /// What the types can do.
    pub catalog: Arc<dyn Catalog>,
    /// What rows stand for already.
    pub managed: BTreeSet<(TypeName, NativeId)>,
    /// The labels that objects have already, managed or found before: each keeps its own.
    pub labels: BTreeMap<(TypeName, NativeId), String>,
}

/// What was found.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Discoveries {
    /// The objects that no row stands for, by type, in the provider's order.
    pub found: Vec<Discovered>,
    /// The types that could not be looked for, or not to the end.
    pub left_out: Vec<Undiscovered>,
    /// What the lists say of the target.
    pub reachability: Reachability,
}

/// What calls show about their target. The greatest of several values counts: one answer outweighs any number of
/// failures to connect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reachability {
    /// Nothing: no call was made, or it failed for another reason.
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

/// An object that no row stands for.
#[derive(Clone, Debug, PartialEq)]
pub struct Discovered {
    /// The type.
    pub type_name: TypeName,
    /// The object.
    pub native_id: NativeId,
    /// What it could be called, unique among what was found.
    pub label: String,
    /// Its properties, secrets as digests.
    pub properties: Stored,
    /// The object that it is part of.
    pub parent: Option<(TypeName, NativeId)>,
}

/// A type that could not be looked for, or not to the end.
#[derive(Clone, Debug, PartialEq)]
pub struct Undiscovered {
    /// The type.
    pub type_name: TypeName,
    /// Why.
    pub failure: Failure,
}

/// An object as it was read.
struct Seen {
    native_id: NativeId,
    properties: Json,
    /// Which of the parent type's objects it is part of.
    parent: Option<NativeId>,
}

/// An object that others may be part of: of its properties only what lists are told.
struct Above {
    native_id: NativeId,
    properties: BTreeMap<Arc<str>, Json>,
}

impl Observer {
    /// Looks for objects that no row stands for.
    pub(crate) async fn discover(&self, mut request: DiscoverRequest) -> Discoveries {
        request.types.retain(|type_name| {
            let plugin = self.registry.plugin(type_name);
            plugin.is_none_or(|plugin| !passes_over_all(&plugin.discovery_filters(), type_name))
        });
        let place = crate::targets::TargetLocation::of_row(request.target.as_ref());
        let providers = self.providers(&request.project, &request.actor);
        let config = place.config(&providers, &BTreeMap::new()).await;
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
        let mut search = Search {
            observer: self,
            request: &request,
            config,
            labels: Labels::new(&request.labels),
            above: BTreeMap::new(),
            told: BTreeMap::new(),
            discovery: Discoveries::default(),
        };
        let order = parents_first(&request);
        for parent in order.iter().filter_map(|type_name| parent_of(&*request.catalog, type_name)) {
            let told = parent.list_parameters.into_iter().map(|parameter| parameter.parent_property);
            search.told.entry(parent.type_name).or_default().extend(told);
        }
        for type_name in order {
            if let Err(failure) = search.type_named(&type_name).await {
                search.discovery.left_out.push(Undiscovered { type_name, failure });
            }
        }
        search.discovery
    }
}

/// The types to list, each after the type that its objects are part of.
fn parents_first(request: &DiscoverRequest) -> Vec<TypeName> {
    let mut order = Vec::new();
    for wanted in &request.types {
        let mut chain = vec![wanted.clone()];
        while let Some(parent) = chain.last().and_then(|last| parent_of(&*request.catalog, last)) {
            // Types that are above each other in a circle have no first.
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

impl Above {
    fn of(seen: Seen, told: &BTreeSet<Arc<str>>) -> Self {
        let Seen { native_id, properties, .. } = seen;
        let value = |name: &Arc<str>| {
            let nested = || name.split('.').try_fold(&properties, |value, key| value.get(key));
            Some((Arc::clone(name), properties.get(&**name).or_else(nested)?.clone()))
        };
        Self { native_id, properties: told.iter().filter_map(value).collect() }
    }
}

/// One discovery under way.
struct Search<'a> {
    observer: &'a Observer,
    request: &'a DiscoverRequest,
    config: Config,
    labels: Labels<'a>,
    /// What there is of the types that others are part of, of those that were listed to the end.
    above: BTreeMap<TypeName, Vec<Above>>,
    /// Which of their properties lists are told.
    told: BTreeMap<TypeName, BTreeSet<Arc<str>>>,
    discovery: Discoveries,
}

impl Search<'_> {
    async fn type_named(&mut self, type_name: &TypeName) -> Result<(), Failure> {
        let unknown = || Failure::new(WireCode::ResourceNotFound, format!("there is no type `{type_name}`"));
        let rules = self.request.catalog.get(type_name).ok_or_else(unknown)?;
        let plugin = self.observer.registry.plugin(type_name).ok_or_else(|| missing_plugin(type_name))?;
        let queries = Queries::new(&plugin.discovery_filters(), &plugin.label_config())
            .map_err(|bad| Failure::new(WireCode::PluginUnavailable, bad.to_string()))?;
        let mut asked = Asked {
            search: self,
            plugin: &*plugin,
            rules: &*rules,
            type_name,
            reachability: self.discovery.reachability,
        };
        let seen = asked.see_all().await;
        self.discovery.reachability = asked.reachability;
        let (seen, failed) = seen?;
        self.report(&*rules, &queries, &seen);
        if let Some(told) = self.told.get(type_name) {
            let above = seen.into_iter().map(|one| Above::of(one, told)).collect();
            self.above.insert(type_name.clone(), above);
        }
        failed.map_or(Ok(()), Err)
    }

    /// Adds what was asked for and no row stands for.
    fn report(&mut self, rules: &dyn TypeRules, queries: &Queries, seen: &[Seen]) {
        let type_name = &rules.schema().type_name;
        let is_wanted = self.request.types.contains(type_name) && rules.discovery().is_some();
        if !is_wanted {
            return;
        }
        let parent_type = rules.discovery().and_then(|discovery| Some(&discovery.parent.as_ref()?.type_name));
        for one in seen {
            let object = (type_name.clone(), one.native_id.clone());
            if self.request.managed.contains(&object) || queries.passes_over(type_name, &one.properties) {
                continue;
            }
            let places =
                formwork_planner::secret_paths(rules, &Path::root(), &one.properties).into_iter().collect();
            let secrecy = Secrecy { places: &places, censor: &self.config.censor, key: &self.observer.key };
            let properties = conceal(one.properties.clone(), &[], secrecy);
            // A label is shown to everybody, whatever its query points at.
            let label = self
                .labels
                .of(&object, &queries.label(type_name, &one.native_id, &without_secrets(&properties)));
            self.discovery.found.push(Discovered {
                type_name: type_name.clone(),
                native_id: one.native_id.clone(),
                label,
                properties,
                parent: parent_type.cloned().zip(one.parent.clone()),
            });
        }
    }
}

/// The questions about one type.
struct Asked<'a> {
    search: &'a Search<'a>,
    plugin: &'a dyn ResourcePlugin,
    rules: &'a dyn TypeRules,
    type_name: &'a TypeName,
    reachability: Reachability,
}

/// An object as it was listed.
struct Listed {
    native_id: NativeId,
    /// Its properties, if the list has them.
    properties: Option<Json>,
    /// Below which parent.
    parent: Option<NativeId>,
}

impl Listed {
    fn all(listing: Listing, parent: Option<&NativeId>) -> impl Iterator<Item = Self> {
        let Listing { ids, mut properties, .. } = listing;
        ids.into_iter().map(move |native_id| Self {
            properties: properties.remove(&native_id),
            native_id,
            parent: parent.cloned(),
        })
    }
}

impl Asked<'_> {
    /// The objects that matter, and the first failure to read one. A managed one matters only as a parent.
    async fn see_all(&mut self) -> Result<(Vec<Seen>, Option<Failure>), Failure> {
        let mut listed = self.list_all().await?;
        if !self.search.told.contains_key(self.type_name) {
            let managed = &self.search.request.managed;
            listed.retain(|one| !managed.contains(&(self.type_name.clone(), one.native_id.clone())));
        }
        Ok(self.read_all(listed).await)
    }

    /// All native ids, below each parent in turn.
    async fn list_all(&mut self) -> Result<Vec<Listed>, Failure> {
        let until = self.search.observer.clock.now().plus(LISTING_MILLIS);
        let parent = self.rules.discovery().and_then(|discovery| discovery.parent.as_ref());
        let Some(parent) = parent else {
            let ids = self.list(BTreeMap::new(), MOST, until).await?;
            return Ok(Listed::all(ids, None).collect());
        };
        let Some(above) = self.search.above.get(&parent.type_name) else {
            let message = format!("its parent `{}` could not be listed", parent.type_name);
            return Err(Failure::new(WireCode::ParentNotListed, message));
        };
        let (mut listed, mut known) = (Vec::new(), BTreeSet::new());
        for one in above {
            let left = MOST.saturating_sub(listed.len());
            let ids = self.list(parameters(parent, &one.properties), left, until).await?;
            // A plugin that takes no notice of the parameters names the same ones below every parent.
            listed.extend(
                Listed::all(ids, Some(&one.native_id)).filter(|it| known.insert(it.native_id.clone())),
            );
        }
        Ok(listed)
    }

    async fn list(
        &mut self,
        list_parameters: BTreeMap<String, Json>,
        most: usize,
        until: Timestamp,
    ) -> Result<Listing, Failure> {
        let request = ListRequest {
            resource_type: self.type_name.clone(),
            target_config: self.search.config.told(self.plugin),
            page_token: None,
            page_size: PAGE,
            list_parameters,
        };
        let listed = self.asking().list(request, most, until).await;
        self.reachability = self.reachability.max(match &listed {
            Ok(_) => Reachability::Reachable,
            Err(unanswered) if unanswered.is_unreachable() => Reachability::Unreachable,
            Err(_) => Reachability::Unknown,
        });
        listed.map_err(|unanswered| unanswered.failure(&self.search.config.censor))
    }

    /// Reads what was listed. What is gone by now is left out; the first failure is told.
    async fn read_all(&self, listed: Vec<Listed>) -> (Vec<Seen>, Option<Failure>) {
        let reads = listed.into_iter().map(|Listed { native_id, properties, parent }| async move {
            let properties = match properties {
                None => self.read(&native_id).await?,
                listed => listed,
            };
            Ok::<_, Failure>(properties.map(|properties| Seen { native_id, properties, parent }))
        });
        let mut reads = stream::iter(reads).buffered(PARALLEL);
        let (mut seen, mut failed, mut failures) = (Vec::new(), None, 0);
        while let Some(read) = reads.next().await {
            match read {
                Ok(one) => seen.extend(one),
                Err(failure) => {
                    failures += 1;
                    _ = failed.get_or_insert(failure);
                }
            }
            if failures == FAILED_READS {
                break;
            }
        }
        (seen, failed)
    }

    async fn read(&self, native_id: &NativeId) -> Result<Option<Json>, Failure> {
        let request = ReadRequest {
            resource_type: self.type_name.clone(),
            native_id: native_id.clone(),
            target_config: self.search.config.told(self.plugin),
            redact_sensitive: true,
            prior_properties: None,
        };
        let shown = self.asking().read(&request).await;
        let shown = shown.map_err(|unanswered| unanswered.failure(&self.search.config.censor))?;
        Ok(shown.map(|shown| shown.properties))
    }

    fn asking(&self) -> Asking<'_> {
        let Search { observer, request, .. } = self.search;
        let now = observer.clock.now();
        let context = CallContext {
            trace: request.trace.clone(),
            ..CallContext::observing(request.project.clone(), request.actor.clone(), now)
        };
        // Nobody waits for what is found while a deploy needs the same provider.
        observer.asking(self.plugin, context, self.rules.capabilities().timeout_millis, Share::Spare)
    }
}

/// What a list is told of a parent. What the parent doesn't have is left out.
fn parameters(parent: &Parent, properties: &BTreeMap<Arc<str>, Json>) -> BTreeMap<String, Json> {
    let told = parent.list_parameters.iter().filter_map(|parameter| {
        let value = properties.get(&parameter.parent_property)?;
        Some((parameter.parameter.to_string(), value.clone()))
    });
    told.collect()
}
