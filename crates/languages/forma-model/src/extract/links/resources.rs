//! Runs the [`Linker`] over the resources of an extract. Only the unmanaged ones change.
//!
//! The surest references are made first, so that a cycle is broken at the least certain one: those that schemas and
//! hints state, then the names in SQL, then ids.

use super::{Linkable, Linker, Origin, PluginRead, Referrer, sql, stated};
use crate::extract::{ClassShape, FoundResource, Kind, Observed, ObservedLeaf, Parents, UNMANAGED};
use formwork_core_model::reserved::PUBLIC_TEXTS;
use formwork_core_model::{Json, Path, PluginHints, ProjectId, Secret, Segment};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The knowledge with which the resources of an extract are linked.
#[derive(Clone, Copy, Debug)]
pub struct LinkContext<'a> {
    /// The project that the references name.
    pub project: &'a ProjectId,
    /// The parent of each type that has one.
    pub parents: &'a Parents,
    /// The facts about types.
    pub hints: &'a PluginHints,
    /// The answers of the providers that made the declarations.
    pub imports: &'a Imports,
    /// Whether a value that only looks like an id becomes a reference too.
    pub matches_ids: bool,
    /// Whether a JSON string becomes a document, which only Pkl shows well.
    pub writes_documents: bool,
}

/// The objects that their providers have declared, by target, type and native id.
#[derive(Debug, Default)]
pub struct Imports(HashMap<[String; 3], Linkable>);

impl Imports {
    /// Records a provider's answer, and gives the resource that declaration, with placeholders for its secrets.
    pub fn declare(&mut self, resource: &mut FoundResource, object: Linkable) {
        let declaration = object.declaration.expose();
        resource.properties = Observed::Plain(declaration.clone());
        resource.public_texts = object.properties[PUBLIC_TEXTS].as_array().cloned().unwrap_or_default();
        for path in scalar_paths(declaration, &Path::root()) {
            if object.secret_paths.iter().any(|secret| secret.contains(&path)) {
                resource.properties.replace_plain(&path, |_| ObservedLeaf::Secret);
            }
        }
        self.0.insert(Self::key(resource), object);
    }

    /// All public properties of a resource's object, with those that it does not declare if they are known.
    pub fn properties_of(&self, resource: &FoundResource) -> Json {
        match self.get(resource) {
            Some(object) => object.properties.clone(),
            None => literals(&resource.properties, &Json::Null),
        }
    }

    fn get(&self, resource: &FoundResource) -> Option<&Linkable> {
        self.0.get(&Self::key(resource))
    }

    fn key(resource: &FoundResource) -> [String; 3] {
        let id = resource.native_id.as_ref().map_or_default(ToString::to_string);
        [resource.target.to_string(), resource.type_name.to_string(), id]
    }
}

/// The class of a resource, and the places where it accepts references.
#[derive(Debug, Default)]
pub struct Outline<'a> {
    /// Its class, if a schema has one.
    pub class: Option<&'a ClassShape>,
    /// The literal strings that could be references.
    pub slots: Vec<Path>,
}

impl Outline<'_> {
    /// Whether a stated link can be made at a path. The writer falls back to the value in a nested one.
    pub(super) fn accepts_reference(&self, path: &Path) -> bool {
        let Some(class) = self.class else { return false };
        let [Segment::Key(key)] = path.segments() else { return true };
        class.members.iter().filter(|member| member.key == **key).any(|member| {
            let accepted = &member.takes.alternatives;
            accepted.is_empty() || accepted.iter().any(|one| matches!(one.kind, Kind::Reference | Kind::Any))
        })
    }

    /// Whether the resource cannot exist without the top-level property of a path.
    fn requires(&self, path: &Path) -> bool {
        let (Some(class), Some(Segment::Key(key))) = (self.class, path.segments().first()) else {
            return false;
        };
        class.members.iter().any(|member| member.required && member.key == **key)
    }
}

/// Makes each unmanaged resource refer to the others on its target, and notes the links that cannot be written.
/// `outlines` has one element for each resource.
pub fn link_resources(resources: &mut [FoundResource], outlines: &[Outline<'_>], context: &LinkContext<'_>) {
    let mut users: Vec<usize> =
        (0..resources.len()).filter(|at| resources[*at].managed_stack().is_none()).collect();
    if users.is_empty() {
        return;
    }
    // A cycle is broken at the same place, whatever order the resources come in.
    users.sort_by_key(|at| address(&resources[*at]));
    let objects = linkables(resources, outlines, context.imports);
    let mut linker = Linker::new(&objects, context.project, UNMANAGED);
    let mut links = stated::references(&mut linker, &users, outlines, context);
    for (user, on) in sql::dependencies(&mut linker, &users, context.hints) {
        resources[user].lifecycle.depends_on.push(linker.object(on).to);
    }
    let open = if context.matches_ids { open_slots(&objects, &users, outlines) } else { Vec::new() };
    for (user, path) in open {
        if links[user].contains_key(&path) {
            continue;
        }
        let Some(leaf) = matched(&mut linker, user, &path, context) else { continue };
        links[user].insert(path, leaf);
    }
    for (resource, leaves) in resources.iter_mut().zip(links) {
        insert_leaves(&mut resource.properties, leaves);
    }
    for (user, note) in linker.notes {
        resources[user].notes.push(note);
    }
}

/// The values that may hold ids. Of two objects that name each other, the one that cannot exist alone comes first, and one
/// that only mentions the other in a document comes last.
fn open_slots(objects: &[Linkable], users: &[usize], outlines: &[Outline<'_>]) -> Vec<(usize, Path)> {
    let mut open: Vec<(usize, Path)> = Vec::new();
    for &user in users {
        let paths = if objects[user].is_declared_by_provider() {
            scalar_paths(objects[user].declaration.expose(), &Path::root())
        } else {
            outlines[user].slots.clone()
        };
        open.extend(paths.into_iter().map(|path| (user, path)));
    }
    open.sort_by_cached_key(|(user, path)| {
        let text = path.get(objects[*user].declaration.expose()).and_then(Json::as_str);
        (text.is_some_and(|text| text.starts_with(['{', '['])), !outlines[*user].requires(path))
    });
    open
}

/// The reference, document or string with references that replaces a value, if there is one.
fn matched(
    linker: &mut Linker<'_>,
    user: usize,
    path: &Path,
    context: &LinkContext<'_>,
) -> Option<ObservedLeaf> {
    let objects = linker.objects;
    let object = &objects[user];
    let value = path.get(object.declaration.expose())?;
    let text = value.as_str()?;
    let referrer = Referrer { position: Some(user), dependencies: None, secret_paths: &object.secret_paths };
    if context.writes_documents
        && object.is_declared_by_provider()
        && !object.secret_paths.contains(path)
        && let Some(document) = super::documents::linked(linker, &referrer, text, path)
    {
        return Some(document);
    }
    if let Observed::Leaf(leaf) = linker.scalar(&referrer, value, path) {
        return Some(leaf);
    }
    if super::identifiers::is_foreign_id(path, text) && !linker.candidates.has(text) {
        linker.note_missing(user, text);
    }
    None
}

/// Puts leaves in the place of literals, and of the placeholders of secrets.
fn insert_leaves(properties: &mut Observed, mut leaves: BTreeMap<Path, ObservedLeaf>) {
    if leaves.is_empty() {
        return;
    }
    *properties = properties
        .map_leaves(|path, leaf| Observed::Leaf(leaves.remove(path).unwrap_or_else(|| leaf.clone())));
    for (path, leaf) in leaves {
        properties.replace_plain(&path, |_| leaf);
    }
}

fn address(resource: &FoundResource) -> [&str; 3] {
    [resource.managed_stack().unwrap_or(UNMANAGED), resource.type_name.as_str(), resource.label.as_str()]
}

fn linkables(resources: &[FoundResource], outlines: &[Outline<'_>], imports: &Imports) -> Vec<Linkable> {
    let mut namesakes: HashMap<[&str; 3], usize> = HashMap::new();
    for resource in resources {
        *namesakes.entry(address(resource)).or_default() += 1;
    }
    let mut objects = Vec::with_capacity(resources.len());
    for (resource, outline) in resources.iter().zip(outlines) {
        let imported = imports.get(resource);
        let secrets = imported.map_or(&Json::Null, |object| object.declaration.expose());
        let mut secret_paths = Vec::new();
        resource.properties.for_each_leaf(&mut |path, leaf| {
            if *leaf == ObservedLeaf::Secret {
                secret_paths.push(path.clone());
            }
        });
        let is_written = outline.class.is_some_and(|class| class.extractable);
        objects.push(Linkable {
            label: resource.label.clone(),
            type_name: resource.type_name.clone(),
            declaration: Secret::new(literals(&resource.properties, secrets)),
            secret_paths,
            properties: imports.properties_of(resource),
            secrets: Vec::new(),
            public_words: BTreeSet::new(),
            dependencies: None,
            origin: Origin {
                stack: resource.stack.clone(),
                target: resource.target.to_string(),
                read: imported.is_none().then(|| plugin_read(resource, outline)),
                is_unreachable: !is_written || namesakes[&address(resource)] > 1,
            },
        });
    }
    objects
}

fn plugin_read(resource: &FoundResource, outline: &Outline<'_>) -> PluginRead {
    let members = outline.class.into_iter().flat_map(|class| &class.members);
    let references = outline.class.into_iter().flat_map(|class| &class.references);
    PluginRead {
        native_id: resource.native_id.clone(),
        settable: members.filter(|member| member.settable).map(|member| member.key.clone()).collect(),
        offered: references.map(|reference| reference.property.clone()).collect(),
    }
}

/// Properties as data. A reference has its value, and a secret the one at its path in `secrets`; any other leaf is null.
fn literals(properties: &Observed, secrets: &Json) -> Json {
    let plain = properties.map_leaves(|path, leaf| match leaf {
        ObservedLeaf::Reference { gave, .. } => Observed::Plain(gave.clone().unwrap_or_default()),
        ObservedLeaf::Secret => Observed::Plain(path.get(secrets).cloned().unwrap_or_default()),
        _ => Observed::default(),
    });
    plain.into_plain().unwrap_or_default()
}

/// The paths of the strings, numbers and booleans in the value that is at `at`.
fn scalar_paths(value: &Json, at: &Path) -> Vec<Path> {
    match value {
        Json::Null => Vec::new(),
        Json::Array(items) => {
            items.iter().enumerate().flat_map(|(index, item)| scalar_paths(item, &at.index(index))).collect()
        }
        Json::Object(members) => {
            members.iter().flat_map(|(key, member)| scalar_paths(member, &at.key(key.as_str()))).collect()
        }
        _ => vec![at.clone()],
    }
}
