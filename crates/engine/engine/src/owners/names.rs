//! The names of the objects whose providers plan. A create has no id yet, and two types give one object different ids, so
//! only a name shows that those have another row's object.
//!
//! A name comes from the plugin, or from the declared properties that an object's id consists of.
//!
//! An outline is a copy of an object's properties without the values that cannot be names.

use super::places::config;
use super::{ObjectToDelete, OwnerSearch};
use crate::reads::identity::identities;
use formwork_core_model::{
    Json, Object, Path, PinnedType, Planned, PlannedLeaf, ResourceKind, Row, RowId, Schema, StackId, Stored,
    StoredLeaf, TargetName, Tree, TypeAbilities, TypeCapabilities, TypeName, TypeRules, canonical, same,
};
use formwork_engine_core::namespace_of;
use formwork_planner::{ObjectName, with_plain_path};
use formwork_plugin::{AttributeRole, ObjectIdentity, ResourceProperties};
use formwork_store_core::StoreError;
use parking_lot::MutexGuard;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The longest string that can be part of a name, in bytes.
const MAX_NAME_BYTES: usize = 4096;
/// The most sets of naming properties that are tried for one type.
const MAX_PATH_SETS: usize = 16;

/// The range in which no two objects have one name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NameExtent {
    /// All targets of a machine, as for an absolute path.
    Everywhere,
    /// The directory of a command, which the state does not record.
    Directory,
    /// One place.
    Place,
    /// One place, as far as [`is_named_alike`] holds: the name is derived from an id.
    Derived,
}

/// A name, as a text that is equal for all resources that have its object.
pub(super) struct Name {
    pub(super) key: String,
    pub(super) extent: NameExtent,
}

/// The parts of an existing or planned object from which its names are computed.
pub(super) struct NamedObject {
    pub(super) type_name: TypeName,
    /// An [`outline`] of its properties.
    pub(super) properties: Json,
    pub(super) target: Option<Arc<Row>>,
}

/// An object whose plugin has not been asked for its names.
#[derive(Clone)]
struct Unnamed {
    row: RowId,
    stack: StackId,
    target: TargetName,
    type_name: TypeName,
    properties: Json,
}

/// Rows by the names of their objects. Entries are never removed, so a row has to be read again before it counts.
#[derive(Default)]
pub(super) struct NameIndex {
    /// By namespace.
    unnamed: HashMap<String, Vec<Unnamed>>,
    rows: HashMap<String, BTreeSet<RowId>>,
    /// The sets of properties that the ids of a type's objects consist of.
    paths: BTreeMap<TypeName, BTreeSet<Vec<Path>>>,
    /// The types of all objects.
    pub(super) types: BTreeSet<TypeName>,
    /// The types of the project's objects in other namespaces.
    pub(super) other_types: BTreeSet<TypeName>,
}

impl NameIndex {
    /// Adds a row's object. `pinned` is its type, if the plan has that.
    pub(super) fn add(&mut self, row: &Row, object: &Object, pinned: Option<&PinnedType>) {
        let type_name = &object.type_name;
        self.types.insert(type_name.clone());
        if let Some(name) =
            pinned.and_then(|pinned| ObjectName::from_object(&PinnedTypeRules(pinned), object))
        {
            let key = derived_key(type_name, &name.paths, &name.values);
            self.rows.entry(key).or_default().insert(row.id.clone());
            let sets = self.paths.entry(type_name.clone()).or_default();
            if sets.len() < MAX_PATH_SETS {
                sets.insert(name.paths);
            }
        }
        self.unnamed.entry(namespace_of(type_name).to_owned()).or_default().push(Unnamed {
            row: row.id.clone(),
            stack: row.stack.clone(),
            target: object.target.name.clone(),
            type_name: type_name.clone(),
            properties: described(object),
        });
    }

    /// The rows whose objects have had a name.
    pub(super) fn rows(&self, name: &Name) -> Vec<RowId> {
        self.rows.get(&name.key).into_iter().flatten().cloned().collect()
    }

    /// The names that the ids of a subject's type suggest for it.
    fn derived_names(&self, subject: &NamedObject) -> Vec<Name> {
        let value = |path: &Path| path.get(&subject.properties).filter(|value| !value.is_null()).cloned();
        let name = |paths: &Vec<Path>| {
            let key = derived_key(&subject.type_name, paths, &ObjectName::values_at(paths, value)?);
            Some(Name { key, extent: NameExtent::Derived })
        };
        self.paths.get(&subject.type_name).into_iter().flatten().filter_map(name).collect()
    }
}

impl OwnerSearch {
    pub(super) fn names(&self) -> MutexGuard<'_, NameIndex> {
        self.names.lock()
    }

    /// Asks for the names of the objects of a namespace that were added since the last time.
    pub(super) async fn complete_names(&self, namespace: &str) -> Result<(), StoreError> {
        // No search may find the list empty while another still waits for the answer.
        let _turn = self.naming.lock().await;
        let unnamed = self.names().unnamed.remove(namespace).unwrap_or_default();
        let mut targets = BTreeMap::new();
        for Unnamed { stack, target, .. } in &unnamed {
            let key = (stack.clone(), target.clone());
            if targets.contains_key(&key) {
                continue;
            }
            match self.target_named(stack, target, &self.plan.project).await {
                Ok(row) => _ = targets.insert(key, row.map(Arc::new)),
                Err(error) => {
                    // Put the objects back, so that a retry asks for their names.
                    self.names().unnamed.entry(namespace.to_owned()).or_default().extend_from_slice(&unnamed);
                    return Err(error);
                }
            }
        }
        let mut rows = Vec::with_capacity(unnamed.len());
        let mut subjects = Vec::with_capacity(unnamed.len());
        for Unnamed { row, stack, target, type_name, properties } in unnamed {
            rows.push(row);
            subjects.push(NamedObject { type_name, properties, target: targets[&(stack, target)].clone() });
        }
        let all = self.names_of(&Vec::from_iter(&subjects)).await;
        let mut index = self.names();
        for (row, names) in rows.into_iter().zip(all) {
            for name in names.into_iter().filter(|name| name.extent != NameExtent::Derived) {
                index.rows.entry(name.key).or_default().insert(row.clone());
            }
        }
        Ok(())
    }

    /// The names of each of some subjects of one namespace. The plugin's own take the place of derived ones.
    pub(super) async fn names_of(&self, subjects: &[&NamedObject]) -> Vec<Vec<Name>> {
        let mut given: Vec<Option<Vec<Name>>> = subjects.iter().map(|_| None).collect();
        for identity in self.identities(subjects).await {
            let subject = subjects[identity.resource];
            given[identity.resource].get_or_insert_default().extend(given_name(subject, &identity));
        }
        let index = self.names();
        let all = given.into_iter().zip(subjects);
        all.map(|(names, subject)| names.unwrap_or_else(|| index.derived_names(subject))).collect()
    }

    /// Whether a plugin says that no other resource has an object, whatever its id is. Two timers that start in the same
    /// second have one id, and are two objects.
    pub(super) async fn is_unshared(&self, deleted: &ObjectToDelete<'_>) -> bool {
        let object = deleted.held.object;
        if deleted.pinned.kind() != ResourceKind::ProviderPlanned {
            return false;
        }
        let subject =
            NamedObject { type_name: object.type_name.clone(), properties: described(object), target: None };
        let identities = self.identities(&[&subject]).await;
        !identities.is_empty()
            && identities.iter().all(|identity| identity.has_generated_name && identity.attributes.is_empty())
    }

    /// Whether a plugin knows an object by a declared name, such as its path. Its type then manages whole objects.
    pub(super) async fn is_named_by_plugin(&self, object: &Object) -> bool {
        let subject =
            NamedObject { type_name: object.type_name.clone(), properties: described(object), target: None };
        let identities = self.identities(&[&subject]).await;
        matches!(&identities[..], [only] if only.attributes.iter().any(|attribute| attribute.role == AttributeRole::OwnName))
    }

    /// Asks the plugin of some objects for their identities. A failure counts as none.
    async fn identities(&self, subjects: &[&NamedObject]) -> Vec<ObjectIdentity> {
        let plugin = subjects.iter().find_map(|subject| self.shared.registry.plugin(&subject.type_name));
        let Some(plugin) = plugin else { return Vec::new() };
        let resource = |subject: &&NamedObject| {
            ResourceProperties::new(subject.type_name.clone(), subject.properties.clone())
        };
        let resources = subjects.iter().map(resource).collect();
        let answer = identities(&self.observer, &*plugin, resources).await;
        // A plugin need not know this call, and one that is away fails the create or the delete too.
        answer.unwrap_or_else(|failure| {
            tracing::debug!(reason = failure.message, "a plugin does not identify its objects");
            Vec::new()
        })
    }
}

/// Converts the identity that a plugin reports for an object to a name, with file paths resolved. `None` if the name is
/// generated or not known yet.
fn given_name(subject: &NamedObject, identity: &ObjectIdentity) -> Option<Name> {
    if identity.has_generated_name || identity.has_unknown_name || identity.attributes.is_empty() {
        return None;
    }
    let mut values: serde_json::Map<_, _> = identity
        .attributes
        .iter()
        .map(|attribute| (attribute.name.clone(), attribute.value.clone()))
        .collect();
    let mut extent = NameExtent::Place;
    if let Some(key) = &identity.relative_to {
        let config = config(subject.target.as_ref()?);
        let directory = config[key].as_str().unwrap_or(".");
        extent = if directory.starts_with('/') { NameExtent::Everywhere } else { NameExtent::Directory };
        // Providers start in the directory of this process. For a stack that was applied elsewhere, a read corrects this.
        let directory = std::path::absolute(directory).unwrap_or_else(|_| directory.into());
        for value in values.values_mut() {
            *value = resolved_path(&format!("{}/{}", directory.display(), value.as_str()?));
        }
    } else if identity.global_id.is_some() {
        extent = NameExtent::Everywhere;
        for value in values.values_mut() {
            *value = match value.as_str() {
                Some(path) if path.starts_with('/') => resolved_path(path),
                _ => with_plain_path(value.take()),
            };
        }
    }
    let key = format!("{} {} {}", namespace_of(&subject.type_name), identity.kind, canonical(&values.into()));
    Some(Name { key, extent })
}

/// The one spelling of an absolute path. Links are followed in the part of it that exists.
fn resolved_path(path: &str) -> Json {
    let path = std::path::Path::new(path);
    let through =
        |part: &std::path::Path| Some(part.canonicalize().ok()?.join(path.strip_prefix(part).ok()?));
    let resolved = path.ancestors().find_map(through).unwrap_or_else(|| path.to_owned());
    // Joining an empty rest leaves a slash.
    with_plain_path(resolved.to_string_lossy().trim_end_matches('/').into())
}

/// The index key of a name that consists of a type's properties at `paths`, which have these `values`.
fn derived_key(type_name: &TypeName, paths: &[Path], values: &str) -> String {
    let paths: Vec<String> = paths.iter().map(ToString::to_string).collect();
    format!("{type_name} {} {values}", paths.join(" "))
}

/// Whether a declaration that repeats the name in an object's id has no other value that could tell the two apart. An id
/// may be unique only within a parent, and a schema does not say which properties name one.
pub(super) fn is_named_alike(pinned: &PinnedType, declared: &Json, object: &Object) -> bool {
    let Some(name) = ObjectName::from_object(&PinnedTypeRules(pinned), object) else { return false };
    let sent = stored_outline(&object.sent);
    let members = |value: &Json| value.as_object().cloned().unwrap_or_default();
    let identity: Option<Json> = serde_json::from_str(object.native_id.as_str()).ok();
    let is_whole = name.is_unique
        && identity.is_none_or(|identity| name.paths.iter().all(|path| path.get(&identity).is_some()));
    if is_whole {
        // An identity leaves out its optional parts that are not set.
        let adds_part = |(key, value): &(String, Json)| {
            sent.get(key).is_none() && (value.is_null() || value.is_string() && !is_content(value))
        };
        return !members(declared).into_iter().any(|member| adds_part(&member));
    }
    members(declared).into_iter().chain(members(&sent)).all(|(key, _)| {
        let values = [declared.get(&key), sent.get(&key)];
        values.into_iter().flatten().any(is_content)
            || matches!(values, [Some(one), Some(other)] if same(one, other))
    })
}

/// Whether a value of an outline is of a kind that names nothing: prose, a document, a block, a secret or a switch.
fn is_content(value: &Json) -> bool {
    match value {
        Json::String(text) => text.contains(['{', '\n', ' ']),
        Json::Object(_) | Json::Bool(_) => true,
        Json::Null | Json::Number(_) | Json::Array(_) => false,
    }
}

/// An outline of an object's properties: those that were sent, and those that its provider added.
pub(super) fn described(object: &Object) -> Json {
    overlaid(stored_outline(&object.echo), stored_outline(&object.sent))
}

/// An outline with the members of another in place of its own.
pub(super) fn overlaid(mut outline: Json, over: Json) -> Json {
    if let (Some(members), Json::Object(over)) = (outline.as_object_mut(), over) {
        members.extend(over);
    }
    outline
}

/// The [`outline`] of stored properties. A resolved reference has its value, and a secret is left out.
pub(super) fn stored_outline(properties: &Stored) -> Json {
    outline(properties, &|leaf| match leaf {
        StoredLeaf::Resolved { sent, .. } => shortened(sent),
        _ => placeholder(),
    })
}

/// The [`outline`] of planned properties. An unknown value is null, and a secret is left out.
pub(super) fn planned_outline(properties: &Planned) -> Json {
    outline(properties, &|leaf| {
        if matches!(leaf, PlannedLeaf::Unknown { .. }) { Json::Null } else { placeholder() }
    })
}

/// The properties that are set, without the values that are too large to be names. An unknown value is null.
fn outline<L>(properties: &Tree<L>, leaf: &dyn Fn(&L) -> Json) -> Json {
    fn value<L>(tree: &Tree<L>, leaf: &dyn Fn(&L) -> Json) -> Json {
        match tree {
            Tree::Plain(plain) => shortened(plain),
            Tree::Leaf(special) => leaf(special),
            Tree::Array(items) => items.iter().map(|item| value(item, leaf)).collect(),
            Tree::Object(_) => placeholder(),
        }
    }
    match properties {
        Tree::Plain(Json::Object(members)) => {
            let set = members.iter().filter(|(_, member)| !member.is_null());
            set.map(|(key, member)| (key.clone(), shortened(member))).collect()
        }
        Tree::Object(members) => {
            let set = members.iter().filter(|(_, member)| !matches!(member, Tree::Plain(Json::Null)));
            set.map(|(key, member)| (key.to_string(), value(member, leaf))).collect()
        }
        _ => placeholder(),
    }
}

/// A value with a placeholder for each nested object and each string that is too long to be a name.
fn shortened(value: &Json) -> Json {
    match value {
        Json::String(text) if text.len() > MAX_NAME_BYTES => placeholder(),
        Json::Array(items) => items.iter().map(shortened).collect(),
        Json::Object(_) => placeholder(),
        scalar => scalar.clone(),
    }
}

/// The placeholder for a value that an outline leaves out.
fn placeholder() -> Json {
    Json::Object(serde_json::Map::new())
}

/// Adapts a type that is pinned in a plan to [`TypeRules`], which the planner's naming functions take.
struct PinnedTypeRules<'a>(&'a PinnedType);

impl TypeRules for PinnedTypeRules<'_> {
    fn schema(&self) -> &Arc<Schema> {
        &self.0.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.0.capabilities
    }

    fn abilities(&self) -> TypeAbilities {
        self.0.abilities
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Certainty, DeletionPolicy, TargetRev};
    use formwork_plugin::{AttributeRole, IdentifyingAttribute};
    use serde_json::json;

    fn object(native_id: &str, sent: Json) -> Object {
        Object {
            native_id: native_id.into(),
            type_name: "P::T".into(),
            target: TargetRev::default(),
            deletion_policy: DeletionPolicy::Delete,
            echo: sent.clone().into(),
            sent: sent.into(),
            observed: None,
            drifted_since: None,
            kept_marks: BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        }
    }

    fn is_alike(object: &Object, declared: Json) -> bool {
        let schema =
            Schema { type_name: "P::T".into(), doc: "".into(), properties: indexmap::IndexMap::new() };
        let mut pinned = PinnedType::new(schema.into(), TypeCapabilities::of_plugin());
        pinned.abilities = TypeAbilities::default().with_plans();
        is_named_alike(&pinned, &stored_outline(&declared.into()), object)
    }

    #[test]
    fn a_path_has_one_spelling_through_links_and_before_its_file_exists() {
        let top = tempfile::tempdir().expect("a directory");
        std::fs::create_dir(top.path().join("out")).expect("created");
        std::os::unix::fs::symlink("out", top.path().join("link")).expect("linked");
        let resolved = |path: &str| resolved_path(&format!("{}/{path}", top.path().display()));
        let before = resolved("link/./a");
        std::fs::write(top.path().join("out/a"), "").expect("written");
        assert_eq!(before, resolved("out/a"));
        assert_eq!(resolved("link/new/b"), resolved("out/new/b"));
        assert_ne!(before, resolved("a"));
    }

    #[test]
    fn an_identity_names_an_object_whatever_its_other_values_are() {
        let rule = object(r#"{"name":"a"}"#, json!({ "name": "a", "state": "on" }));
        assert!(is_alike(&rule, json!({ "name": "a", "state": "off", "limit": 3 })));
        assert!(!is_alike(&rule, json!({ "name": "a", "qualifier": "live" })));
    }

    #[test]
    fn an_id_names_an_object_only_if_no_possible_parent_differs() {
        let declared = |group, body| json!({ "name": "a", "group": group, "body": body });
        let stream = object("a~0123abcd", declared("dev", "{1}"));
        assert!(is_alike(&stream, declared("dev", "{2}")));
        assert!(!is_alike(&stream, declared("prod", "{1}")));
        assert!(!is_alike(&stream, json!({ "name": "a", "body": "{1}" })));
    }

    #[test]
    fn a_path_is_one_name_from_every_directory() {
        let name = |directory: Json, path: &str| {
            let mut target = Row::new("t".into(), "s".into(), "t".into(), "target".into(), 0);
            target.current = Some(object("t", json!({ "config": { "in": directory } })));
            let subject =
                NamedObject { type_name: "P::T".into(), properties: Json::Null, target: Some(target.into()) };
            let mut identity = ObjectIdentity::new(0, "p".to_owned(), "file".to_owned());
            identity.attributes.push(IdentifyingAttribute::new(
                "path".to_owned(),
                path.into(),
                AttributeRole::OwnName,
            ));
            if path.starts_with('/') {
                identity.global_id = Some(path.to_owned());
            } else {
                identity.relative_to = Some("in".to_owned());
            }
            given_name(&subject, &identity).map(|name| (name.key, name.extent)).expect("a name")
        };
        assert_eq!(name(json!("/srv/dev"), "../a"), name(Json::Null, "/srv//a"));
        assert_ne!(name(json!("/srv/dev"), "a"), name(json!("/srv/prod"), "a"));
        assert_eq!(name(Json::Null, "./out/a"), name(json!("out"), "a"));
        assert_eq!(name(Json::Null, "a").1, NameExtent::Directory);
    }
}
