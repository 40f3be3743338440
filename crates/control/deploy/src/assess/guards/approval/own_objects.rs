//! Decides whether a change reaches the own objects of a guarded stack, or an object inside one of them.
//!
//! Objects are compared by value, so it does not matter whether a declaration refers to its container or spells its
//! name. A new object whose own name is not known yet counts as another one: the engine refuses a name conflict.

use super::other_types::TypedId;
use super::places::{LocatedTarget, is_directory};
use super::properties::UNKNOWN;
use super::touched::{ObjectId, TouchedObject, TouchedObjects};
use crate::approval::GuardedPlace;
use crate::assess::Assessor;
use crate::assess::guards::contents::parents::{Container, containers, dotted};
use crate::shared::history::leaves;
use crate::shared::roots::Roots;
use crate::shared::same_object::{compare_objects, has_same_global_id};
use formwork_core_model::group::module_call_type;
use formwork_core_model::{
    ActorId, Catalog as _, Comparison, Evidence, Json, Object, Path, Place, ProjectId, Row, Sameness,
    TypeName,
};
use formwork_planner::ObjectName;
use formwork_plugin::{AttributeRole, ObjectIdentity, ResourceProperties};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The caller that plugins see.
const ACTOR: &str = "agent:plan";

/// The ways in which a changed object reaches the guarded ones.
const SAME: Comparison = Comparison { sameness: Sameness::Same, evidence: Evidence::Name };
const INSIDE: Comparison = Comparison { sameness: Sameness::Same, evidence: Evidence::Container };
const ON_ROUTE: Comparison = Comparison { sameness: Sameness::Same, evidence: Evidence::Route };
/// It cannot be told apart from their contents before the run.
const OPEN: Comparison = Comparison { sameness: Sameness::Unknown, evidence: Evidence::Container };

/// The sentence that explains how an object reaches the guarded ones.
fn reason(found: Comparison, object: &TouchedObject, located: &LocatedTarget<'_>) -> String {
    let subject = match &object.label {
        Some(label) => format!("`{label}`"),
        None => format!("A resource of the target `{}`", located.target.label),
    };
    match found {
        SAME => format!("{subject} would change one of its objects."),
        INSIDE => format!("{subject} is inside one of its objects."),
        ON_ROUTE => format!("{subject} is on the path to one of its objects."),
        _ => format!(
            "{subject} may be inside one of its objects, which only the run shows. Apply the resources that it \
             depends on first."
        ),
    }
}

/// The objects of a guarded stack at one target.
pub(super) struct OwnObjects<'a> {
    assessor: &'a Assessor,
    place: &'a Place,
    roots: Roots<'a>,
    objects: Vec<TouchedObject>,
    /// The properties that name each of `objects`; empty if its provider chose its id.
    names: Vec<Vec<Path>>,
}

impl<'a> OwnObjects<'a> {
    pub(super) async fn load(
        assessor: &'a Assessor,
        guarded: &'a GuardedPlace,
    ) -> Result<Self, ControlError> {
        let rows: Vec<&Row> = assessor.approvals.guarded_rows(guarded).await?.iter().collect();
        Ok(Self::new(assessor, &guarded.target.place, &rows))
    }

    /// The objects of some rows at a place.
    pub(super) fn new(assessor: &'a Assessor, place: &'a Place, rows: &[&Row]) -> Self {
        let mut objects: Vec<TouchedObject> = Vec::new();
        let mut names = Vec::new();
        for row in rows {
            let mut of_row = TouchedObjects::default();
            of_row.add_row(&assessor.locator, row, false);
            objects.extend(of_row.0.into_values().flatten());
            let name = row.current.as_ref().map(|object| naming_paths(assessor, object));
            names.resize(objects.len(), name.unwrap_or_default());
        }
        let roots = Roots::from_place(place, assessor.services.catalog.hints());
        Self { assessor, place, roots, objects, names }
    }

    /// How the changes through a target reach these objects, provided that it leads to their place.
    pub(super) async fn reached_by(
        &self,
        project: &ProjectId,
        located: &LocatedTarget<'_>,
    ) -> Option<String> {
        let mut found = self.by_path(located, |_| true);
        if found.is_none() {
            found = self.by_name(project, located).await;
        }
        found.map(|(object, contact)| reason(contact, object, located))
    }

    /// Whether an object of a target may be one of these, or inside one, provided that the target leads to their place.
    pub(super) async fn contain(&self, project: &ProjectId, located: &LocatedTarget<'_>) -> bool {
        self.by_path(located, |contact| contact != ON_ROUTE).is_some()
            || self.by_name(project, located).await.is_some()
    }

    /// Compares the objects whose ids are paths under a root, and finds the first contact that `counts`.
    fn by_path<'t>(
        &self,
        located: &LocatedTarget<'t>,
        counts: fn(Comparison) -> bool,
    ) -> Option<(&'t TouchedObject, Comparison)> {
        let mut paths: BTreeMap<PathBuf, &TypeName> = BTreeMap::new();
        let mut directory_types: BTreeSet<&TypeName> = BTreeSet::new();
        let mut route: BTreeSet<PathBuf> = BTreeSet::new();
        for root in &self.roots.known {
            route.extend(root.route.iter().cloned());
            for own in self.objects.iter().filter(|own| root.holds(&own.type_name)) {
                paths.extend(own.known_id().map(|id| (root.path_of(id), &own.type_name)));
            }
            let types: BTreeSet<&TypeName> = paths.values().copied().collect();
            directory_types.extend(types.into_iter().filter(|name| is_directory(self.assessor, root, name)));
        }
        route.extend(paths.keys().flat_map(|path| path.ancestors()).map(PathBuf::from));
        if located.has_open_root && !self.roots.known.is_empty() {
            return Some((located.objects.first()?, OPEN));
        }
        for root in &located.roots.known {
            for object in located.objects {
                // A plugin keeps an object without a path in the root itself.
                let has_path = root.holds(&object.type_name);
                let (ObjectId::Known(id) | ObjectId::Below(id)) = &object.id;
                let path = root.path_of(if has_path { id.as_str() } else { "" });
                let is_exact = has_path && object.known_id().is_some();
                let has_directory_below = || {
                    paths.iter().any(|(own, name)| directory_types.contains(name) && own.starts_with(&path))
                };
                let contact = if is_exact && paths.contains_key(&path) {
                    SAME
                } else if path.ancestors().any(|outer| paths.contains_key(outer)) {
                    INSIDE
                } else if is_exact && route.contains(&path) {
                    ON_ROUTE
                } else if has_path && !is_exact && has_directory_below() {
                    OPEN
                } else {
                    continue;
                };
                if counts(contact) {
                    return Some((object, contact));
                }
            }
        }
        None
    }

    /// Compares the other objects: by their schemas, and by the identities that plugins report.
    async fn by_name<'t>(
        &self,
        project: &ProjectId,
        located: &LocatedTarget<'t>,
    ) -> Option<(&'t TouchedObject, Comparison)> {
        let own = identify(self.assessor, project, &self.objects).await;
        let changed = identify(self.assessor, project, located.objects).await;
        let (Some(own), Some(changed)) = (own, changed) else {
            return Some((located.objects.first()?, OPEN));
        };
        let region = self.place.part_apart_from(&located.destination.place);
        let own_containers: BTreeSet<&str> =
            own.iter().filter_map(|identity| identity.container_name.as_deref()).collect();

        let has_path =
            |object: &TouchedObject| located.roots.known.iter().any(|root| root.holds(&object.type_name));
        for object in located.objects {
            if has_path(object) {
                continue;
            }
            if object.properties.0 == UNKNOWN {
                return Some((object, OPEN));
            }
            if self.has(object, region) {
                return Some((object, SAME));
            }
            let property = |name: &str| object.properties.at(&dotted(name)).cloned();
            let parent_of = |name: &TypeName| self.assessor.services.catalog.get(name)?.parent().cloned();
            for container in containers(&object.type_name, property, parent_of) {
                if self.may_have(&container, &own_containers) {
                    let is_open = container.identity.iter().any(|(_, value)| *value == UNKNOWN);
                    return Some((object, if is_open { OPEN } else { INSIDE }));
                }
            }
        }

        if region.is_none() {
            let own_ids = TypedId::all(&self.objects, &own);
            for id in TypedId::all(located.objects, &changed) {
                let object = &located.objects[id.resource];
                if !has_path(object) && own_ids.iter().any(|own| own.is_respelt_as(&id)) {
                    return Some((object, SAME));
                }
            }
        }

        // The id of a new container is unknown until the run, and its contents refer to it by that.
        let writes_container = changed.iter().any(|identity| {
            identity.container_name.is_some() && located.objects[identity.resource].is_written
        });
        for identity in &changed {
            let object = &located.objects[identity.resource];
            let is_elsewhere = |own: &ObjectIdentity| {
                region.is_some_and(|region| {
                    self.objects[own.resource].properties.mention(own.address.as_deref(), region)
                        && !object.properties.mention(identity.address.as_deref(), region)
                })
            };
            if own.iter().any(|own| may_be_same(own, identity) && !is_elsewhere(own)) {
                return Some((object, SAME));
            }
            let Some(container) = identity.container.as_deref() else { continue };
            if let Some(region) = region
                && is_only_in(region, container, &own)
                && !object.properties.mention(identity.address.as_deref(), region)
            {
                continue;
            }
            // Another plugin may manage the container, which then has its name as its id.
            if own_containers.contains(container)
                || self.objects.iter().any(|own| own.known_id() == Some(container))
            {
                return Some((object, INSIDE));
            }
            if container == UNKNOWN && !writes_container {
                return Some((object, OPEN));
            }
        }
        None
    }

    /// Whether one of these has the id or the name of an object. `region` is theirs, if the object's target has another.
    fn has(&self, object: &TouchedObject, region: Option<&str>) -> bool {
        let mut of_type =
            self.objects.iter().zip(&self.names).filter(|(own, _)| own.type_name == object.type_name);
        of_type.any(|(own, name)| {
            let has_id = own.known_id().is_some() && own.known_id() == object.known_id();
            let has_name = !name.is_empty()
                && name.iter().all(|path| own.properties.at(path) == object.properties.at(path));
            let is_elsewhere = |region: &str| {
                own.properties.mention(None, region) && !object.properties.mention(None, region)
            };
            (has_id || has_name)
                && !self.assessor.services.registry.is_group(&own.type_name)
                && !region.is_some_and(is_elsewhere)
        })
    }

    /// Whether a container may be one of these. `reported` has the names of those that plugins call containers.
    fn may_have(&self, container: &Container, reported: &BTreeSet<&str>) -> bool {
        if let [(_, Json::String(name))] = container.identity.as_slice()
            && (reported.contains(name.as_str()) || name == UNKNOWN && !reported.is_empty())
        {
            return true;
        }
        self.objects.iter().filter(|own| own.type_name == container.type_name).any(|own| {
            container.identity.iter().all(|(name, value)| match own.properties.at(&dotted(name)) {
                _ if *value == UNKNOWN => true,
                Some(own) => own == value,
                None => own.known_id() == value.as_str(),
            })
        })
    }
}

/// The properties that name an object. If its type declares none, they are the ones in its id, provided that one of them
/// ends it. Otherwise the provider chose the id, and they only name a parent or a region.
fn naming_paths(assessor: &Assessor, object: &Object) -> Vec<Path> {
    let rules = assessor.services.catalog.get(&object.type_name);
    if let Some(name) = rules.and_then(|rules| ObjectName::from_object(&*rules, object)) {
        return name.paths;
    }
    let id = object.native_id.as_str();
    let mut paths = Vec::new();
    let mut has_ending = false;
    for path in leaves(&object.sent) {
        if let Some(Json::String(value)) = object.sent.at(&path).map(|value| value.comparable())
            && formwork_rules::is_in_id(&value, id)
        {
            has_ending |= formwork_rules::ends_id(&value, id);
            paths.push(path);
        }
    }
    if has_ending { paths } else { Vec::new() }
}

/// The identities of the objects that providers plan, inside groups or not; `None` if a plugin fails to report them.
async fn identify(
    assessor: &Assessor,
    project: &ProjectId,
    objects: &[TouchedObject],
) -> Option<Vec<ObjectIdentity>> {
    let mut by_group_type: BTreeMap<TypeName, Vec<usize>> = BTreeMap::new();
    for (index, object) in objects.iter().enumerate() {
        if assessor.services.registry.is_group(&object.type_name) {
            by_group_type.entry(object.type_name.clone()).or_default().push(index);
        } else if assessor.may_have_object_of_group(&object.type_name) {
            by_group_type.entry(module_call_type()).or_default().push(index);
        }
    }
    let actor = ActorId::from(ACTOR);
    let mut all = Vec::new();
    for (type_name, indices) in by_group_type {
        let Some(plugin) = assessor.services.registry.plugin(&type_name) else { continue };
        let mut resources = Vec::new();
        for index in &indices {
            let object = &objects[*index];
            resources.push(ResourceProperties::new(object.type_name.clone(), object.properties.0.clone()));
        }
        for mut identity in assessor.engine.identities(project, &actor, &*plugin, resources).await.ok()? {
            identity.resource = indices[identity.resource];
            all.push(with_texts_only(identity));
        }
    }
    Some(all)
}

/// An identity with only the texts that are set. An object that has no id yet may get any.
fn with_texts_only(mut identity: ObjectIdentity) -> ObjectIdentity {
    identity.attributes.retain(|attribute| {
        let text = attribute.value.as_str().unwrap_or_default();
        !text.is_empty() && (text != UNKNOWN || attribute.role != AttributeRole::Id)
    });
    identity
}

/// Whether a changed object may be a stored one.
fn may_be_same(stored: &ObjectIdentity, changed: &ObjectIdentity) -> bool {
    compare_objects(changed, stored).may_be_same()
        || stored.kind == changed.kind && has_same_global_id(stored, changed)
}

/// Whether there are containers with a name, and other regions can have it too. A bucket has a region, but its global id
/// does not.
fn is_only_in(region: &str, name: &str, stored: &[ObjectIdentity]) -> bool {
    let mut named = stored.iter().filter(|own| own.container_name.as_deref() == Some(name)).peekable();
    named.peek().is_some()
        && named.all(|own| own.global_id.as_deref().is_some_and(|id| formwork_rules::is_in_id(region, id)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_plugin::IdentifyingAttribute;

    fn firewall(name: &str, id: &str, network: &str) -> ObjectIdentity {
        let mut identity = ObjectIdentity::new(0, "cloud".to_owned(), "firewall".to_owned());
        identity.attributes = vec![
            IdentifyingAttribute::new("name".to_owned(), name.into(), AttributeRole::OwnName),
            IdentifyingAttribute::new("id".to_owned(), id.into(), AttributeRole::Id),
            IdentifyingAttribute::new("network_id".to_owned(), network.into(), AttributeRole::Parent),
        ];
        with_texts_only(identity)
    }

    #[test]
    fn only_a_container_whose_global_id_has_its_region_leaves_its_name_to_others() {
        for (id, is_regional) in [("cloud:tables:east:shop", true), ("cloud:buckets::shop", false)] {
            let mut container = ObjectIdentity::new(0, "cloud".to_owned(), "container".to_owned());
            container.container_name = Some("shop".to_owned());
            container.global_id = Some(id.to_owned());
            assert_eq!(is_only_in("east", "shop", &[container]), is_regional, "{id}");
        }
        assert!(!is_only_in("east", "shop", &[]));
    }

    #[test]
    fn a_new_object_is_a_stored_one_only_with_its_name_and_its_parent() {
        let stored = firewall("web", "1", "prod");
        assert!(may_be_same(&stored, &firewall("web", UNKNOWN, "prod")));
        for (name, network) in [("api", "prod"), ("web", "dev"), ("web", UNKNOWN)] {
            assert!(!may_be_same(&stored, &firewall(name, UNKNOWN, network)), "{name} in {network}");
        }
    }
}
