//! Discovers unmanaged objects by listing and reading at one target, parents before children.
//!
//! Nothing is stored or changed. If a type cannot be listed, it and its child types are reported as left out, with
//! the reason. The other types are still scanned.

use crate::calls::answer::QueryError;
use crate::progress::{self, CallKind};
use crate::reads::discovery_filters::{Labels, Queries, excludes_all, joined_label};
use crate::reads::discovery_lists::{ListScope, ReadObject, TypeScan};
use crate::reads::observe::Observer;
use crate::secrets::inject::without_secrets;
use crate::secrets::to_digests::{Secrecy, SecretPlaces, conceal};
use crate::targets::Config;
use formwork_core_model::reserved::UNSUPPORTED;
use formwork_core_model::{
    ActorId, Catalog, Digest, DiscoveryHints, ErrorCode, Failure, InstanceKey, Json, ListParameter, NativeId,
    Observation, OperationErrorCode, Parent, Path, ProjectId, Row, Stored, TargetName, TypeName, TypeRules,
    as_text, link_of_parent, link_of_part,
};
use formwork_planner::DigestsByKeys;
use formwork_plugin::ResourcePlugin;
use formwork_secret::MIN_SECRET_BYTES;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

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
    /// The objects that are read if their list lacks them, since it may omit what it cannot read.
    pub expected: BTreeSet<(TypeName, NativeId)>,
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
    pub fn paths(&self, type_name: &TypeName, native_id: &NativeId) -> impl Iterator<Item = &Path> {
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
    /// The requested types that the discovery filters exclude.
    pub excluded: Vec<TypeName>,
    /// The types that their provider cannot list, in this version and with these settings.
    pub unlistable: Vec<TypeName>,
    /// Those of them that a setting of the target hides, each with its name.
    pub hidden: BTreeMap<TypeName, String>,
    /// The objects that the plugin saw and cannot manage.
    pub unsupported: Vec<Unsupported>,
}

/// The objects of one kind that a plugin cannot manage.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
pub struct Unsupported {
    /// A noun, such as `view`.
    pub kind: String,
    /// How many there are.
    pub count: u64,
    /// The names of the first of them.
    pub names: Vec<String>,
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
    /// Whether the cloud has created it by itself.
    pub is_default: bool,
}

/// A type that could not be scanned completely.
#[derive(Clone, Debug, PartialEq)]
pub struct Undiscovered {
    /// The type.
    pub type_name: TypeName,
    /// The reason.
    pub failure: Failure,
}

/// An object whose children are scanned.
struct ParentObject {
    native_id: NativeId,
    label: String,
    /// Its properties as they were read.
    properties: Json,
    /// Its position in the result, if it is reported.
    found_at: Option<usize>,
}

/// The objects of a type that has children.
#[derive(Default)]
struct Parents {
    objects: Vec<ParentObject>,
    /// Whether all of them were listed and read.
    is_complete: bool,
}

impl Observer {
    /// Finds the unmanaged objects at a target.
    pub(crate) async fn discover(&self, mut request: DiscoverRequest) -> Discoveries {
        // A type that the filters exclude entirely need not be listed.
        let (wanted, excluded): (Vec<TypeName>, Vec<TypeName>) =
            std::mem::take(&mut request.types).into_iter().partition(|type_name| {
                let plugin = self.shared.registry.plugin(type_name);
                plugin.is_none_or(|plugin| !excludes_all(&plugin.discovery_filters(), type_name))
            });
        request.types = wanted;
        let location = crate::targets::TargetLocation::of_row(request.target.as_ref());
        let config = location.config(self, &BTreeMap::new()).await;
        let config = match config {
            Ok(config) => config,
            Err(failure) => {
                let left_out = |type_name: &TypeName| Undiscovered {
                    type_name: type_name.clone(),
                    failure: failure.clone(),
                };
                return Discoveries {
                    left_out: request.types.iter().map(left_out).collect(),
                    excluded,
                    ..Discoveries::default()
                };
            }
        };
        let target = TargetName::new(request.target.as_ref().map_or("", |target| target.label.as_str()));
        let run = DiscoveryRun {
            observer: self,
            request: &request,
            hints: self.shared.registry.hints().discovery(),
            target: &target,
            config: &config,
            labels: Labels::new(&request.labels),
            parents: BTreeMap::new(),
            discovery: Discoveries { excluded, ..Discoveries::default() },
        };
        run.scan_all().await
    }
}

/// The state of one discovery.
struct DiscoveryRun<'a> {
    observer: &'a Observer,
    request: &'a DiscoverRequest,
    hints: &'a DiscoveryHints,
    target: &'a TargetName,
    config: &'a Config,
    labels: Labels<'a>,
    /// It has an entry for each parent type from the start.
    parents: BTreeMap<TypeName, Parents>,
    discovery: Discoveries,
}

impl DiscoveryRun<'_> {
    async fn scan_all(mut self) -> Discoveries {
        let order = self.parents_first();
        // The other types only improve labels or reveal defaults, so the scan is complete without them.
        let mut needed: BTreeSet<TypeName> = self.request.types.iter().cloned().collect();
        for type_name in order.iter().rev() {
            let Some(parent) = self.parent_of(type_name) else { continue };
            if needed.contains(type_name) && self.is_listed_by_parent(type_name) {
                needed.insert(parent.type_name.clone());
            }
            self.parents.insert(parent.type_name, Parents::default());
        }
        // Each type counts as a call, so that the progress shows the work that is still to be listed.
        let target = self.target;
        let _batch = progress::batch(CallKind::Read, std::iter::repeat_n(target, order.len()));
        for type_name in order {
            let _call = progress::call(CallKind::Read, target);
            if let Err(failure) = self.scan_type(&type_name).await
                && needed.contains(&type_name)
            {
                self.discovery.left_out.push(Undiscovered { type_name, failure });
            }
        }
        self.mark_joins_of_defaults();
        self.discovery
    }

    /// Marks the objects that join default objects, such as the default network's route to its gateway.
    fn mark_joins_of_defaults(&mut self) {
        let defaults = self.discovery.found.iter().filter(|object| object.is_default);
        let ids: BTreeSet<String> = defaults
            .filter_map(|object| object.properties.masked()["id"].as_str().map(str::to_owned))
            .collect();
        for object in &mut self.discovery.found {
            for hint in self.hints.defaults_of(&object.type_name) {
                object.is_default |= hint.joins_defaults(&object.properties.masked(), &ids);
            }
        }
    }

    /// The types to list, each after its parent type. They include the parts that show an object to be a default.
    fn parents_first(&self) -> Vec<TypeName> {
        let mut types = self.request.types.clone();
        for (type_name, part) in &self.hints.parts {
            if self.request.types.contains(&part.parent)
                && self.hints.defaults_of(type_name).iter().any(|hint| hint.marks_parent)
            {
                types.push(type_name.clone());
            }
        }
        let mut order = Vec::new();
        for wanted in types {
            let mut chain = vec![wanted];
            while let Some(parent) = chain.last().and_then(|last| self.parent_of(last)) {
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

    /// The parent that a hint or the schema states.
    fn parent_of(&self, type_name: &TypeName) -> Option<Parent> {
        if let Some(part) = self.hints.parts.get(type_name) {
            return Some(Parent { type_name: part.parent.clone(), list_parameters: part.list.clone() });
        }
        self.request.catalog.get(type_name)?.discovery()?.parent.clone()
    }

    /// Whether a type that has a parent needs a list for each of the parent's objects.
    fn is_listed_by_parent(&self, type_name: &TypeName) -> bool {
        self.hints.parts.get(type_name).is_none_or(|part| !part.list.is_empty())
    }

    /// The lists of a type, and the reason why they may not have all its objects.
    fn list_scopes(&self, type_name: &TypeName) -> (Vec<ListScope>, Option<Failure>) {
        let Some(parent) = self.parent_of(type_name).filter(|_| self.is_listed_by_parent(type_name)) else {
            return (vec![ListScope::default()], None);
        };
        let parents = &self.parents[&parent.type_name];
        let scopes = parents.objects.iter().enumerate().map(|(position, object)| ListScope {
            parent: Some(position),
            parameters: parameters(&parent.list_parameters, &object.properties),
        });
        let failure = (!parents.is_complete).then(|| {
            let message = format!("its parent `{}` could not be listed", parent.type_name);
            Failure::new(ErrorCode::ParentNotListed, message)
        });
        (scopes.collect(), failure)
    }

    /// Whether the installed provider has turned out to have no list of a type, or of the parent that its list needs.
    fn lacks_list(&self, rules: &dyn TypeRules) -> bool {
        let type_name = &rules.schema().type_name;
        if !self.hints.also_listed.contains(type_name) {
            return rules.provider_version().is_some() && rules.discovery().is_none();
        }
        self.parent_of(type_name).is_some_and(|parent| self.discovery.unlistable.contains(&parent.type_name))
    }

    fn scan_of<'s>(
        &'s self,
        plugin: &'s dyn ResourcePlugin,
        type_name: &'s TypeName,
        rules: &dyn TypeRules,
    ) -> TypeScan<'s> {
        TypeScan {
            observer: self.observer,
            request: self.request,
            config: self.config,
            target: self.target,
            plugin,
            type_name,
            timeout_millis: rules.capabilities().timeout_millis,
            reachability: self.discovery.reachability,
        }
    }

    /// Lists and reads the objects of one type, and records them. After a failure, the objects that were read are still
    /// recorded.
    async fn scan_type(&mut self, type_name: &TypeName) -> Result<(), Failure> {
        let unknown = || Failure::new(ErrorCode::ResourceNotFound, format!("there is no type `{type_name}`"));
        let rules = self.request.catalog.get(type_name).ok_or_else(unknown)?;
        if self.lacks_list(&*rules) {
            self.discovery.unlistable.push(type_name.clone());
            return Ok(());
        }
        let plugin = self.observer.shared.registry.require(type_name)?;
        if let Some(setting) = self.hints.hidden_by.get(type_name)
            && setting.when.iter().all(|key| self.config.for_plugin(&*plugin).expose()[key] == true)
        {
            self.discovery.hidden.insert(type_name.clone(), setting.name.clone());
            self.discovery.unlistable.push(type_name.clone());
            return Ok(());
        }
        let queries = Queries::new(&plugin.discovery_filters(), &plugin.label_config())
            .map_err(|bad| Failure::new(ErrorCode::PluginUnavailable, bad.to_string()))?;
        let (scopes, parent_failure) = self.list_scopes(type_name);
        let mut scan = self.scan_of(&*plugin, type_name, &*rules);
        let (mut listed, list_error) = scan.list_all(scopes).await;
        if self.hints.also_listed.contains(type_name)
            && list_error.as_ref().and_then(QueryError::code) == Some(OperationErrorCode::NotFound)
        {
            self.discovery.unlistable.push(type_name.clone());
            return Ok(());
        }
        let list_failure = list_error.map(|error| error.failure(&self.config.redactor));
        if list_failure.is_none() {
            scan.add_unlisted(&mut listed);
        }
        // A managed object is relevant only as a parent.
        if !self.parents.contains_key(type_name) {
            listed
                .retain(|item| !self.request.managed.contains(&(type_name.clone(), item.native_id.clone())));
        }
        let (mut seen, read_failure) = scan.read_all(listed).await;
        self.discovery.reachability = scan.reachability;
        self.link_to_parents(type_name, &mut seen);
        if list_failure.is_none() && read_failure.is_none() && parent_failure.is_none() {
            let present: BTreeSet<_> = seen.iter().map(|item| &item.native_id).collect();
            self.labels.release(|object| {
                object.0 == *type_name
                    && !present.contains(&object.1)
                    && !self.request.managed.contains(object)
            });
        }
        self.record(&*rules, &queries, seen);
        if let Some(failure) = list_failure.or(read_failure).or(parent_failure) {
            return Err(failure);
        }
        if let Some(parents) = self.parents.get_mut(type_name) {
            parents.is_complete = true;
        }
        if self.hints.reports_unsupported.contains(type_name) {
            self.discovery.unsupported = self.list_unsupported(&*plugin, &*rules).await?;
        }
        Ok(())
    }

    /// Asks a plugin for the objects that it cannot manage.
    async fn list_unsupported(
        &self,
        plugin: &dyn ResourcePlugin,
        rules: &dyn TypeRules,
    ) -> Result<Vec<Unsupported>, Failure> {
        let type_name = TypeName::from(UNSUPPORTED);
        let mut scan = self.scan_of(plugin, &type_name, rules);
        let (kinds, error) = scan.list_all(vec![ListScope::default()]).await;
        if let Some(error) = error {
            return Err(error.failure(&self.config.redactor));
        }
        Ok(kinds.into_iter().filter_map(|kind| serde_json::from_value(kind.properties?).ok()).collect())
    }

    /// Finds the parents of parts that were all in one list.
    fn link_to_parents(&self, type_name: &TypeName, seen: &mut [ReadObject]) {
        let Some(part) = self.hints.parts.get(type_name).filter(|part| part.list.is_empty()) else { return };
        let mut positions = BTreeMap::new();
        for (position, parent) in self.parents[&part.parent].objects.iter().enumerate() {
            if let Some(link) = link_of_parent(&part.link, &parent.properties) {
                positions.insert(link, position);
            }
        }
        for item in seen {
            item.parent =
                link_of_part(&part.link, &item.properties).and_then(|link| positions.get(&link).copied());
        }
    }

    /// Adds the objects of a requested type to the result, unless they are managed or filtered out. Keeps all of them
    /// if they have children.
    fn record(&mut self, rules: &dyn TypeRules, queries: &Queries, seen: Vec<ReadObject>) {
        let type_name = &rules.schema().type_name;
        let is_wanted = self.request.types.contains(type_name);
        let parent_type = self.parent_of(type_name).map(|parent| parent.type_name);
        for item in seen {
            let is_default = self.check_default(type_name, &item);
            let parent =
                parent_type.as_ref().zip(item.parent).map(|(name, at)| &self.parents[name].objects[at]);
            let properties = self.concealed(rules, &item);
            let object = (type_name.clone(), item.native_id.clone());
            let mut label = self.label_for(&object, &properties, queries, parent);
            let parent_at = parent.and_then(|parent| parent.found_at);
            let mut found_at = None;
            if is_wanted
                && !self.request.managed.contains(&object)
                && !queries.excludes(type_name, &item.properties)
            {
                label = self.labels.assign(&object, &label);
                found_at = Some(self.discovery.found.len());
                self.discovery.found.push(Discovered {
                    type_name: type_name.clone(),
                    native_id: item.native_id.clone(),
                    label: label.clone(),
                    properties,
                    parent: parent_type.clone().zip(parent.map(|parent| parent.native_id.clone())),
                    is_default,
                });
            }
            if let Some(at) = parent_at {
                self.name_after_alias(at, type_name, &label);
            }
            if let Some(parents) = self.parents.get_mut(type_name) {
                let ReadObject { native_id, properties, .. } = item;
                parents.objects.push(ParentObject { native_id, label, properties, found_at });
            }
        }
    }

    /// Labels the object at a position in the result after a part that has a name of its own, as `alias/orders` gives a key the
    /// label `orders`. A stored label stays, and so does any that is more than the object's id.
    fn name_after_alias(&mut self, at: usize, part_type: &TypeName, alias: &str) {
        let found = &mut self.discovery.found[at];
        if self.hints.parts.get(part_type).is_some_and(|part| part.label.is_empty())
            && found.properties.masked()["id"] == found.label
        {
            let name = alias.split_once('/').map_or(alias, |(_, name)| name);
            found.label = self.labels.assign(&(found.type_name.clone(), found.native_id.clone()), name);
        }
    }

    /// Whether an object is a default. If it shows that its parent is one, the parent is marked.
    fn check_default(&mut self, type_name: &TypeName, item: &ReadObject) -> bool {
        let parents = self.hints.parts.get(type_name).map(|part| &self.parents[&part.parent]);
        let parent = parents.zip(item.parent).map(|(parents, at)| &parents.objects[at]);
        let unlisted = Json::Null;
        let parent_properties = match parent {
            Some(parent) => Some(&parent.properties),
            None if parents.is_some_and(|parents| parents.is_complete) => Some(&unlisted),
            None => None,
        };
        let hints = self.hints.defaults_of(type_name);
        let Some(hint) = hints.iter().find(|hint| hint.matches(&item.properties, parent_properties)) else {
            return false;
        };
        if hint.marks_parent
            && let Some(at) = parent.and_then(|parent| parent.found_at)
        {
            self.discovery.found[at].is_default = true;
        }
        true
    }

    /// An object's stored label, or else a new one, which may not be unique.
    fn label_for(
        &self,
        object: &(TypeName, NativeId),
        properties: &Stored,
        queries: &Queries,
        parent: Option<&ParentObject>,
    ) -> String {
        if let Some(stored) = self.request.labels.get(object) {
            return stored.clone();
        }
        let (type_name, native_id) = object;
        // Labels are visible to everyone, so they must not be made of secrets.
        let public = without_secrets(properties);
        let part = self.hints.parts.get(type_name).filter(|part| !part.label.is_empty());
        let joined =
            self.hints.names.get(type_name.as_str()).and_then(|pieces| joined_label(pieces, &public));
        queries
            .label(type_name, &public)
            .filter(|label| joined.is_none() || label != native_id.as_str())
            .or(joined)
            .or_else(|| Some(part?.label_below(&parent?.label, &public)))
            .or_else(|| self.hints.name_of(type_name, &public))
            .unwrap_or_else(|| native_id.to_string())
    }

    /// Conceals the values that the schema marks as secret, those that were secret while the object was managed, and
    /// those that equal a former secret of its type.
    fn concealed(&self, rules: &dyn TypeRules, item: &ReadObject) -> Stored {
        let type_name = &rules.schema().type_name;
        let mut places: SecretPlaces =
            formwork_planner::secret_paths(rules, &Path::root(), &item.properties).into_iter().collect();
        places.extend(self.request.secret_paths.paths(type_name, &item.native_id).cloned());
        let mut redactor = Arc::clone(&self.config.redactor);
        for (path, value) in
            self.request.secret_paths.recognise(type_name, &item.properties, &self.observer.shared.key)
        {
            // The object may repeat the secret in other properties, or have checksums of it.
            Arc::make_mut(&mut redactor).add(value);
            for content in self.observer.shared.registry.hints().contents(type_name) {
                if content.spelling_paths().contains(&path) {
                    places.extend(content.checksum_paths());
                }
            }
            places.insert(path);
        }
        let secrecy =
            Secrecy { places: &places, redactor: &redactor, declared: None, key: &self.observer.shared.key };
        conceal(item.properties.clone(), &[], secrecy)
    }
}

/// The parameters for listing a parent's children. Properties that the parent lacks are omitted.
fn parameters(wanted: &[ListParameter], parent: &Json) -> BTreeMap<String, Json> {
    let values = wanted.iter().filter_map(|parameter| {
        // A name is a top-level key or, failing that, a dotted path.
        let name = &*parameter.parent_property;
        let nested = || name.split('.').try_fold(parent, |value, key| value.get(key));
        Some((parameter.parameter.to_string(), parent.get(name).or_else(nested)?.clone()))
    });
    values.collect()
}
