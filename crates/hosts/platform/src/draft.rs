//! An object as it would be after a write: merged, checked, and written.
//!
//! Create and update, from a formation and over REST, all pass through here, so that what one refuses the other
//! refuses.

use crate::definition::{Env, LABEL, RevealedSecrets, TypeEntry, WriteContext};
use crate::document::{Document, OpenedDocument, cannot_be_opened, effective};
use crate::findings::{Findings, Refusal};
use crate::ids::new_id;
use crate::node::Node;
use crate::properties::{Completeness, check_properties};
use crate::redaction::{redacted, without_secrets};
use crate::references;
use crate::signing;
use crate::versions::{self, VersionedWrite};
use formwork_core_model::{
    ActorId, ErrorCode, ImmutableRule, Json, Path, ProjectId, Segment, TypeRules, as_text, mask, same,
};
use formwork_secret::Secret;
use formwork_store_core::{
    DomainError, DomainTx, Link, NewObject, ObjectChange, StoredObject, UniqueKey, encode_over,
};
use serde_json::Map;
use std::collections::BTreeSet;

/// Names, in the system part, who last changed the object.
pub(crate) const CHANGED_BY: &str = "changed_by";

/// The input of a write, and the paths of its secrets.
#[derive(Clone)]
pub(crate) struct WriteInput {
    pub(crate) properties: Secret<Json>,
    pub(crate) secret_paths: Vec<Path>,
    /// Where the stored secret is to be kept; its value is not in the properties.
    pub(crate) kept_paths: Vec<Path>,
    /// Whether what is not named is cleared.
    pub(crate) completeness: Completeness,
    /// Who asked for it.
    pub(crate) actor: ActorId,
}

impl WriteInput {
    /// An input that names no secrets.
    pub(crate) fn plain(properties: Json, completeness: Completeness, actor: &ActorId) -> Self {
        Self {
            properties: Secret::new(properties),
            secret_paths: Vec::new(),
            kept_paths: Vec::new(),
            completeness,
            actor: actor.clone(),
        }
    }
}

/// The properties as they will be, in the clear.
struct Draft<'a> {
    env: Env<'a>,
    entry: &'a TypeEntry,
    id: &'a str,
    /// Where it lives; global objects live in none.
    home: Option<&'a ProjectId>,
    properties: Secret<Json>,
    secrets: BTreeSet<Path>,
}

/// A new object, and the secrets that are returned once to its creator.
pub(crate) struct CreatedObject {
    pub(crate) object: StoredObject,
    pub(crate) revealed: RevealedSecrets,
}

/// Creates an object with this id, and emits its events. `home` is its project, and `None` for a global type.
///
/// # Errors
/// A refusal, a taken key, or a fault of the store.
pub(crate) fn create(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    entry: &TypeEntry,
    id: Option<&str>,
    home: Option<&ProjectId>,
    given: &WriteInput,
) -> Result<CreatedObject, DomainError> {
    let CreatedObject { object, revealed } = insert(tx, env, entry, id, home, given)?;
    Ok(CreatedObject { object: env.catalog.observer().created(tx, env, object, &given.actor)?, revealed })
}

/// A [`create`] without its events.
pub(crate) fn insert(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    entry: &TypeEntry,
    id: Option<&str>,
    home: Option<&ProjectId>,
    given: &WriteInput,
) -> Result<CreatedObject, DomainError> {
    // A caller passes an id only if it must know that id beforehand.
    let id = &id.map_or_else(|| new_id(entry.definition().id_prefix), str::to_owned);
    check_given(entry, given, Completeness::Whole)?;
    let properties = completed(tx, entry, home, given.properties.expose().clone())?;
    let secrets = expanded(given.properties.expose(), &given.secret_paths);
    let draft = Draft::new(env, entry, id, home, properties, secrets)?;
    // A new object has no earlier properties, hence `None` here and below.
    draft.validate(tx, given, None)?;
    let mut system = Map::new();
    let mut revealed = RevealedSecrets::new();
    draft.prepare_write(tx, &given.actor, None, &mut system, &mut revealed)?;
    system.insert(CHANGED_BY.to_owned(), given.actor.as_str().into());
    // Taken before `into_parts` consumes the draft.
    let conflict = draft.conflicts();
    let (doc, keys, links) = draft.into_parts(system);
    let inserted = tx.insert(NewObject {
        id: id.to_owned(),
        type_name: entry.name().to_owned(),
        project: home.cloned(),
        doc: doc.to_json(),
        keys,
        links,
    });
    Ok(CreatedObject { object: inserted.map_err(conflict)?, revealed })
}

/// Changes an object, and unsets the properties in `removed`. One that would stay as it is is not written, so that
/// its version and time tell when it last changed.
///
/// # Errors
/// A refusal, a version conflict, a taken key, or a fault of the store.
pub(crate) fn update(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    entry: &TypeEntry,
    object: StoredObject,
    given: &WriteInput,
    removed: &[String],
) -> Result<StoredObject, DomainError> {
    let home = object.project.clone();
    // An object has a project exactly if its type is not global.
    if home.is_none() != entry.is_global() {
        return Err(DomainError::NotFound { id: object.id });
    }
    let stored = Document::from_object(&object)?;
    refuse_masks(&stored, given)?;
    // Required properties are checked later, once the stored ones are merged in.
    check_given(entry, given, Completeness::Partial)?;
    let before = stored.open(env.key, &object.id);
    let (properties, secrets) = merged(tx, entry, home.as_ref(), &stored, &before, given, removed)?;
    let draft = Draft::new(env, entry, &object.id, home.as_ref(), properties, secrets)?;
    draft.validate(tx, given, Some(&before))?;
    // A secret that could not be decrypted cannot be compared, so the object counts as changed.
    if before.shut.is_empty() && draft.is_same_as(&before) {
        return Ok(object);
    }
    let mut system = stored.system;
    draft.prepare_write(
        tx,
        &given.actor,
        Some(before.properties.expose()),
        &mut system,
        &mut RevealedSecrets::new(),
    )?;
    system.insert(CHANGED_BY.to_owned(), given.actor.as_str().into());
    let conflict = draft.conflicts();
    let (doc, keys, links) = draft.into_parts(system);
    let change = ObjectChange {
        id: object.id.clone(),
        expected_version: Some(object.version),
        // Stored members that this release does not know are kept.
        doc: encode_over(&doc, &object.doc),
        keys,
        links,
    };
    let changed = tx.update(change).map_err(conflict)?;
    env.catalog.observer().changed(tx, env, &object, &changed)?;
    Ok(changed)
}

/// Checks the input against the schema. If a complete input fails, the type's own errors are reported too. For a
/// partial input those rules apply only after the merge.
fn check_given(entry: &TypeEntry, given: &WriteInput, completeness: Completeness) -> Result<(), Refusal> {
    let properties = given.properties.expose();
    let node = Node::Plain(properties);
    let mut findings = Findings::default();
    check_properties(entry, node, completeness, &mut findings);
    if completeness == Completeness::Whole && findings.has_errors() {
        entry.kind().check(node, &mut findings);
    }
    let mut secrets = expanded(properties, &given.secret_paths);
    secrets.extend(entry.secret_places(node));
    findings.refuse().map_err(|refusal| without_secrets(refusal, properties, &secrets))
}

/// Rejects a mask that is sent back as a value. Storing it would overwrite the secret.
fn refuse_masks(stored: &Document, given: &WriteInput) -> Result<(), Refusal> {
    let masked = |path: &&Path| path.get(given.properties.expose()) == Some(&mask());
    let Some(path) = stored.sealed.iter().find(masked) else { return Ok(()) };
    let message = format!("`{path}` holds the mask of a secret: send its value, or leave the property out");
    let mut findings = Findings::default();
    findings.error(ErrorCode::InvalidValue, path.clone(), message);
    findings.refuse()
}

/// Whether a write names a property, even as null.
fn names(given: &WriteInput, property: &str) -> bool {
    given.properties.expose().get(property).is_some()
}

/// The object's new properties: the given properties over the stored ones, with the kept secrets.
fn merged(
    tx: &mut dyn DomainTx,
    entry: &TypeEntry,
    home: Option<&ProjectId>,
    stored: &Document,
    before: &OpenedDocument,
    given: &WriteInput,
    removed: &[String],
) -> Result<(Secret<Json>, BTreeSet<Path>), DomainError> {
    let mut members = carried_over(entry, before.properties.expose(), given);
    members.retain(|name, _| !removed.contains(name));
    let mut secrets = expanded(given.properties.expose(), &given.secret_paths);
    // A stored secret stays secret if its property is carried over.
    let carried = |path: &&Path| top_level(path).is_some_and(|name| members.contains_key(name));
    secrets.extend(before.secrets.iter().filter(carried).cloned());
    members.extend(members_of(given.properties.expose()));
    let mut properties = Json::Object(members);
    // Kept secrets are put back in path order, so that list elements are inserted at the right indexes.
    let mut kept: Vec<&Path> = given.kept_paths.iter().collect();
    kept.sort_unstable();
    for path in kept {
        let value = path.get(before.properties.expose()).filter(|value| !value.is_null());
        let placed = value.is_some_and(|value| place(&mut properties, path, value.clone()));
        if !placed {
            let message = format!("`{path}` has no stored value to keep: its value must be supplied");
            return Err(Refusal::new(ErrorCode::SecretUnavailable, message).into());
        }
        secrets.insert(path.clone());
    }
    let properties = completed(tx, entry, home, properties)?;
    let properties = without_old_label(entry, properties, before.properties.expose(), given);
    if let Some(path) = undecryptable_path(stored, before, &secrets) {
        return Err(cannot_be_opened(path).into());
    }
    Ok((properties, secrets))
}

/// Removes a `version_label` that was carried over, if the write changes anything else: the label named the previous
/// version.
fn without_old_label(
    entry: &TypeEntry,
    properties: Secret<Json>,
    before: &Json,
    given: &WriteInput,
) -> Secret<Json> {
    let after = properties.expose();
    if names(given, LABEL) || after.get(LABEL).is_none() {
        return properties;
    }
    let at = |properties: &Json, name: &str| properties.get(name).cloned().unwrap_or_default();
    let mut others = entry.stored_schema().properties.keys().filter(|name| ***name != *LABEL);
    let changes = others.any(|name| !same(&at(before, name), &at(after, name)));
    if !changes {
        return properties;
    }
    let mut members = members_of(after);
    members.shift_remove(LABEL);
    Secret::new(Json::Object(members))
}

/// The stored properties that the write keeps. A write that replaces everything keeps only the immutable ones.
fn carried_over(entry: &TypeEntry, before: &Json, given: &WriteInput) -> Map<String, Json> {
    let whole = given.completeness == Completeness::Whole;
    let is_fixed =
        |name: &str| entry.stored_schema().property(name).is_some_and(|property| property.hint.create_only);
    let mut members = members_of(before);
    members.retain(|name, _| !names(given, name) && (!whole || is_fixed(name)));
    members
}

/// The path of a sealed value that is carried over and could not be opened.
fn undecryptable_path<'s>(
    stored: &'s Document,
    before: &OpenedDocument,
    secrets: &BTreeSet<Path>,
) -> Option<&'s Path> {
    let carried = |path: &&Path| secrets.iter().any(|secret| secret.contains(path) || path.contains(secret));
    stored.sealed.iter().filter(|path| before.shut.contains(*path)).find(carried)
}

fn members_of(value: &Json) -> Map<String, Json> {
    value.as_object().cloned().unwrap_or_default()
}

/// The name of the property that a path begins with.
fn top_level(path: &Path) -> Option<&str> {
    match path.segments().first()? {
        Segment::Key(key) => Some(key),
        Segment::Index(_) => None,
    }
}

/// Inserts a value at a path, creating missing objects on the way and shifting later list elements. Returns whether
/// the path could be reached.
fn place(properties: &mut Json, path: &Path, value: Json) -> bool {
    let Some((last, parents)) = path.segments().split_last() else { return false };
    let mut here = properties;
    for segment in parents {
        let next = match (here, segment) {
            (Json::Object(members), Segment::Key(key)) => {
                Some(members.entry(key.to_string()).or_insert_with(|| Json::Object(Map::new())))
            }
            (Json::Array(items), Segment::Index(index)) => items.get_mut(*index),
            _ => None,
        };
        let Some(next) = next else { return false };
        here = next;
    }
    match (here, last) {
        (Json::Object(members), Segment::Key(key)) => {
            members.insert(key.to_string(), value);
            true
        }
        (Json::Array(items), Segment::Index(index)) if *index <= items.len() => {
            items.insert(*index, value);
            true
        }
        _ => false,
    }
}

/// Normalises properties, lets the type fill in its computed defaults, and drops content that must not be stored.
fn completed(
    tx: &mut dyn DomainTx,
    entry: &TypeEntry,
    home: Option<&ProjectId>,
    properties: Json,
) -> Result<Secret<Json>, DomainError> {
    let mut members = normalised(entry, properties);
    entry.kind().complete_properties(&mut members, tx.now()?);
    if let Some(project) = home {
        entry.kind().drop_unretained_content(tx, project, &mut members)?;
    }
    Ok(Secret::new(Json::Object(members)))
}

/// Drops nulls and adds the schema's defaults, so that a cleared property reads like one that was never set.
fn normalised(entry: &TypeEntry, properties: Json) -> Map<String, Json> {
    let given = members_of(&properties);
    drop(Secret::new(properties));
    let mut normal = Map::new();
    for (name, property) in &entry.stored_schema().properties {
        let value = given.get(&**name).filter(|value| !value.is_null());
        if let Some(value) = value.or(property.default.as_ref()) {
            normal.insert(name.to_string(), value.clone());
        }
    }
    normal
}

/// The paths of secrets as a set. The root path is replaced by the path of each top-level property.
fn expanded(properties: &Json, paths: &[Path]) -> BTreeSet<Path> {
    let mut expanded = BTreeSet::new();
    for path in paths {
        if path.is_root() {
            expanded.extend(members_of(properties).keys().map(|name| Path::of([name.as_str()])));
        } else {
            expanded.insert(path.clone());
        }
    }
    expanded
}

impl<'a> Draft<'a> {
    /// Builds a draft whose secrets are the given paths and the type's own credentials. Refuses a secret in a property
    /// that must stay unencrypted.
    fn new(
        env: Env<'a>,
        entry: &'a TypeEntry,
        id: &'a str,
        home: Option<&'a ProjectId>,
        properties: Secret<Json>,
        mut secrets: BTreeSet<Path>,
    ) -> Result<Self, Refusal> {
        let public = entry.definition().non_secret_properties;
        let exposed = secrets.iter().find(|path| top_level(path).is_some_and(|name| public.contains(&name)));
        if let Some(path) = exposed {
            let message = format!("`{path}` cannot be secret: it is a key that others see");
            return Err(Refusal::invalid(message));
        }
        secrets.extend(entry.secret_places(Node::Plain(properties.expose())));
        let secrets = effective(properties.expose(), secrets);
        Ok(Self { env, entry, id, home, properties, secrets })
    }

    /// Validates the draft. Messages quote values, so secrets are redacted from a refusal.
    fn validate(
        &self,
        tx: &mut dyn DomainTx,
        given: &WriteInput,
        before: Option<&OpenedDocument>,
    ) -> Result<(), DomainError> {
        self.validate_unredacted(tx, given, before)
            .map_err(|error| redacted(error, self.properties.expose(), &self.secrets))
    }

    /// Checks immutable and required properties, the type's rules, and then references.
    fn validate_unredacted(
        &self,
        tx: &mut dyn DomainTx,
        given: &WriteInput,
        before: Option<&OpenedDocument>,
    ) -> Result<(), DomainError> {
        let mut findings = Findings::default();
        if let Some(before) = before {
            self.check_immutable(before, &mut findings);
        }
        // Whatever is required must be there once the nulls are gone, after an update too.
        for name in crate::properties::missing(self.entry, Node::Plain(self.properties.expose())) {
            findings.missing(name);
        }
        self.entry.kind().check(Node::Plain(self.properties.expose()), &mut findings);
        findings.refuse()?;
        // A create checks all references, and an update only those in the properties that it sets.
        self.resolve(tx, |property| before.is_none() || names(given, property))
    }

    /// Reports each immutable property that the write changes. Such a change is never silently ignored.
    fn check_immutable(&self, before: &OpenedDocument, findings: &mut Findings) {
        let fixed =
            self.entry.stored_schema().properties.iter().filter(|(_, property)| property.hint.create_only);
        for (name, _) in fixed {
            let was = before.properties.expose().get(&**name).unwrap_or(&Json::Null);
            let becomes = self.properties.expose().get(&**name).unwrap_or(&Json::Null);
            if !same(was, becomes) {
                let message = self.immutable(name, was, becomes);
                let code = self.entry.kind().immutable_code(name);
                findings.coded(code, ErrorCode::ImmutableProperty, Path::of([name]), message);
            }
        }
    }

    /// The message for a change to an immutable property: the type's own, if it has one. Plans warn with it too.
    fn immutable(&self, name: &str, was: &Json, becomes: &Json) -> String {
        let ImmutableRule::Refuse { message } = &self.entry.capabilities().on_immutable else {
            return format!("`{name}` cannot be changed after creation");
        };
        let in_words = |value: &Json| match value {
            Json::Null => "nothing".to_owned(),
            value => as_text(value),
        };
        message
            .replace("{field}", name)
            .replace("{native_id}", self.id)
            .replace("{current}", &in_words(was))
            .replace("{declared}", &in_words(becomes))
    }

    /// Checks that the ids in the properties which the write sets exist, and runs the type's checks against the store.
    /// Other ids may dangle: a memory can be deleted while an agent refers to it.
    fn resolve(&self, tx: &mut dyn DomainTx, is_named: impl Fn(&str) -> bool) -> Result<(), DomainError> {
        for reference in self.entry.references(self.properties.expose()) {
            let target = self.env.catalog.require(reference.type_name.as_str())?;
            let home = if target.is_global() { None } else { self.home };
            if is_named(reference.property()) && references::resolve(tx, home, &reference)?.is_none() {
                let usual = reference.missing(target.definition().noun);
                return Err(self.entry.kind().refuse_missing_reference(&reference, usual).into());
            }
        }
        let Some(project) = self.home else { return Ok(()) };
        self.entry.kind().check_against_store(tx, project, self.properties.expose())
    }

    fn is_same_as(&self, before: &OpenedDocument) -> bool {
        self.secrets == before.secrets && same(self.properties.expose(), before.properties.expose())
    }

    /// Does the bookkeeping before the write: records a version, generates a missing signing secret, and
    /// calls the type's own hook.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        actor: &ActorId,
        before: Option<&Json>,
        system: &mut Map<String, Json>,
        revealed: &mut RevealedSecrets,
    ) -> Result<(), DomainError> {
        let Some(project) = self.home else { return Ok(()) };
        // The version comes first, because the mark against a pause records its number.
        if let Some(versions) = self.entry.definition().versions {
            let written = VersionedWrite {
                key: self.env.key,
                id: self.id,
                project,
                actor,
                before,
                properties: &self.properties,
                secrets: &self.secrets,
            };
            versions::add(tx, versions, &written, system)?;
        }
        let mut context = WriteContext {
            env: self.env,
            id: self.id,
            project,
            actor,
            before,
            after: self.properties.expose(),
            secrets: &self.secrets,
            system,
            revealed,
        };
        if self.entry.kind().needs_signing_secret().is_some_and(|signs| signing::lacks(&context, signs)) {
            signing::mint(&mut context);
        }
        self.entry.kind().prepare_write(tx, &mut context)
    }

    /// Returns a function that replaces a `KeyTaken` error by the type's own refusal. Keys are never secret, so the
    /// message may quote them.
    fn conflicts(&self) -> impl FnOnce(DomainError) -> DomainError + use<> {
        let kind = self.entry.kind();
        let public = self.entry.definition().non_secret_properties.iter();
        let told = public.filter_map(|name| self.properties.expose().as_object()?.get_key_value(*name));
        let told = Json::Object(told.map(|(name, value)| (name.clone(), value.clone())).collect());
        move |error| match &error {
            DomainError::KeyTaken { key, .. } => kind.refuse_taken_key(key, &told).map_or(error, Into::into),
            _ => error,
        }
    }

    /// The document to store, with its secrets encrypted, and its unique keys and links.
    fn into_parts(self, system: Map<String, Json>) -> (Document, Vec<UniqueKey>, Vec<Link>) {
        let keys = self.entry.kind().build_unique_keys(self.properties.expose());
        let links = self.entry.links(self.properties.expose(), &system);
        let document = Document::seal(self.env.key, self.id, &self.properties, &self.secrets, system);
        (document, keys, links)
    }
}
