//! Deleting an object: which dependents block the delete, are deleted with it, or lose their reference to it. Each type
//! declares its dependents as data.

use crate::automation::queue;
use crate::definition::{DependentRule, Dependents, Env, TypeEntry};
use crate::document::Document;
use crate::findings::Refusal;
use crate::in_use;
use crate::project;
use crate::references::referrers;
use crate::registry;
use crate::rewrite::{clear, rewrite};
use crate::types::agent::needs::needed_by_agent;
use formwork_core_model::{InstanceKey, Json, Path, Segment};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, ListQuery, StoredObject};
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet};

/// How many dependents are looked at in one go.
const PAGE: usize = 200;

/// Deletes an object, and deletes or detaches its dependents.
///
/// # Errors
/// A refusal if something blocks it or unfinished work needs it, or a fault of the store.
pub(crate) fn delete(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: &StoredObject,
    force: bool,
) -> Result<(), DomainError> {
    // The types that depend on each other form a short chain, so this goes a few calls deep
    // whatever is stored.
    let Some(entry) = registry::catalog().entry(&object.type_name) else {
        tx.delete(&object.id)?;
        return Ok(());
    };
    if let Some(refusal) = blocked(tx, entry, object, force, &BTreeSet::new())? {
        return Err(refusal.into());
    }
    // Unfinished work, such as a run, also blocks the delete unless it is forced.
    if !force && in_use::can_be_needed(&object.type_name) {
        in_use::ensure_unused(tx, object)?;
    }
    for dependents in entry.dependents() {
        match dependents.rule {
            DependentRule::Detach => for_each(tx, dependents, object, &mut |tx, field, dependent| {
                rewrite(tx, Env::new(key), dependent, |document| clear(document, field)).map(drop)
            })?,
            DependentRule::Unbind => {
                for_each(tx, dependents, object, &mut |tx, _, agent| unbind(tx, key, agent, &object.id))?;
            }
            // Blocking dependents are left at this point only if `force` overrides them.
            DependentRule::Cascade | DependentRule::Block { .. } => {
                for_each(tx, dependents, object, &mut |tx, _, dependent| delete(tx, key, dependent, force))?;
            }
        }
    }
    // The object goes before those that it owns, because it may block their deletion as a dependent.
    tx.delete(&object.id)?;
    if entry.definition().is_queued {
        queue::remove(tx, &object.id)?;
    }
    entry.kind().clean_up_after_delete(tx, object)?;
    crate::observer::deleted(tx, Env::new(key), object)?;
    delete_owned(tx, key, entry, object, force)
}

/// Deletes the objects that an object owns, such as a document's file. Its system part holds their ids.
fn delete_owned(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    entry: &TypeEntry,
    object: &StoredObject,
    force: bool,
) -> Result<(), DomainError> {
    let owned = entry.definition().owned_members;
    if owned.is_empty() {
        return Ok(());
    }
    let document = Document::from_object(object)?;
    for name in owned {
        let Some(id) = document.system.get(*name).and_then(|id| id.as_str()) else { continue };
        if let Some(owned) = tx.get(id)?.filter(|owned| owned.project == object.project) {
            delete(tx, key, &owned, force)?;
        }
    }
    Ok(())
}

/// The objects that are deleted with this one, transitively. Its parts and the objects that were created with it are
/// left out, because its own permission covers them.
///
/// # Errors
/// A fault of the store.
pub(crate) fn along(
    tx: &mut dyn DomainTx,
    object: &StoredObject,
    force: bool,
) -> Result<Vec<StoredObject>, DomainError> {
    let mut along = Vec::new();
    let mut seen = BTreeSet::from([object.id.clone()]);
    let mut open = vec![object.clone()];
    while let Some(object) = open.pop() {
        let Some(entry) = registry::catalog().entry(&object.type_name) else { continue };
        for dependents in entry.dependents() {
            let goes = match dependents.rule {
                DependentRule::Cascade => true,
                DependentRule::Block { force: can_force, .. } => force && can_force,
                DependentRule::Detach | DependentRule::Unbind => false,
            };
            if !goes || !needs_own_permission(dependents.type_name) {
                continue;
            }
            for dependent in all_of(tx, dependents, &object)? {
                if seen.insert(dependent.id.clone()) {
                    open.push(dependent.clone());
                    along.push(dependent);
                }
            }
        }
    }
    Ok(along)
}

/// The ids of the other objects that a template can declare, and that deleting an object would delete or detach.
///
/// # Errors
/// A fault of the store.
pub(crate) fn reached(
    tx: &mut dyn DomainTx,
    object: StoredObject,
    force: bool,
) -> Result<BTreeSet<String>, DomainError> {
    let catalog = registry::catalog();
    let mut deleted = BTreeSet::new();
    let mut detached = BTreeSet::new();
    let mut open = vec![object];
    while let Some(object) = open.pop() {
        let Some(entry) = catalog.entry(&object.type_name) else { continue };
        for dependents in entry.dependents() {
            let blocks = matches!(dependents.rule, DependentRule::Block { force: can_force, .. } if !(force && can_force));
            if blocks || catalog.declarable(dependents.type_name).is_none() {
                continue;
            }
            for dependent in all_of(tx, dependents, &object)? {
                if matches!(dependents.rule, DependentRule::Detach | DependentRule::Unbind) {
                    detached.insert(dependent.id);
                } else if deleted.insert(dependent.id.clone()) {
                    open.push(dependent);
                }
            }
        }
    }
    Ok(&deleted | &detached)
}

/// Whether deleting objects of a type needs a permission of its own.
fn needs_own_permission(type_name: &str) -> bool {
    let entry = registry::catalog().entry(type_name);
    entry.is_some_and(|entry| entry.srn_parent().is_none() && entry.definition().route.delete.is_some())
}

/// All dependents of one kind that name an object.
fn all_of(
    tx: &mut dyn DomainTx,
    dependents: &Dependents,
    object: &StoredObject,
) -> Result<Vec<StoredObject>, DomainError> {
    let mut all = Vec::new();
    for field in dependents.fields {
        all.extend(tx.list(&query(dependents.type_name, field, object))?.items);
    }
    Ok(all)
}

/// The refusal that deleting the object would get, if any. Dependents that are `leaving` (being deleted too) do not
/// count. Counts that `force` can override are reported even if they are zero, so the caller sees all that it would
/// delete.
///
/// # Errors
/// A fault of the store.
pub(crate) fn blocked(
    tx: &mut dyn DomainTx,
    entry: &TypeEntry,
    object: &StoredObject,
    force: bool,
    leaving: &BTreeSet<&str>,
) -> Result<Option<Refusal>, DomainError> {
    let mut facts = Map::new();
    let mut counts = Vec::new();
    let mut refusal_code = None;
    for dependents in entry.definition().dependents {
        let DependentRule::Block { code, count, force: can_force } = dependents.rule else { continue };
        if can_force && force {
            continue;
        }
        let number = remaining_dependents(tx, dependents, object, leaving)?;
        if number == 0 && !can_force {
            continue;
        }
        facts.insert(count.to_owned(), json!(number));
        counts.push((number, title_of(dependents.type_name)));
        if number > 0 {
            refusal_code = Some(code);
        }
    }
    // An agent can also need the object through its `tool_choice` or its release.
    if refusal_code.is_none()
        && let Some(refusal) = needed_by_agent(tx, registry::catalog(), object, leaving)?
    {
        return Ok(Some(refusal));
    }
    Ok(refusal_code.map(|code| {
        let noun = entry.definition().noun;
        let message = format!("{noun} '{}' has {}, so it cannot be deleted.", object.id, in_words(&counts));
        Refusal::new(code, message).meta(json!(facts))
    }))
}

fn title_of(type_name: &'static str) -> &'static str {
    registry::catalog().entry(type_name).map_or(type_name, |entry| entry.definition().title)
}

/// Formats counts for a message: `3 dependent generation(s) and 1 trace(s)`.
fn in_words(counts: &[(usize, &str)]) -> String {
    let mut words: Vec<String> =
        counts.iter().map(|(number, title)| format!("{number} {title}(s)")).collect();
    if let Some((number, title)) = counts.first() {
        words[0] = format!("{number} dependent {title}(s)");
    }
    match words.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => words.concat(),
    }
}

/// Counts the dependents of one kind that would remain after the `leaving` objects are deleted.
fn remaining_dependents(
    tx: &mut dyn DomainTx,
    dependents: &Dependents,
    object: &StoredObject,
    leaving: &BTreeSet<&str>,
) -> Result<usize, DomainError> {
    // With nothing to exclude and no duplicates across fields, the store's total is the answer.
    if leaving.is_empty() && dependents.fields.len() == 1 {
        return Ok(tx.list(&query(dependents.type_name, dependents.fields[0], object).page(1, 0))?.total);
    }
    let mut leave = LeavingObjects { named: leaving, cache: BTreeMap::new() };
    let mut remaining = BTreeSet::new();
    for dependent in all_of(tx, dependents, object)? {
        if !leave.includes(tx, &dependent)? {
            remaining.insert(dependent.id);
        }
    }
    Ok(remaining.len())
}

/// The objects that are being deleted: the named ones, and those that are deleted with them.
struct LeavingObjects<'a> {
    named: &'a BTreeSet<&'a str>,
    /// Cached results, by id.
    cache: BTreeMap<String, bool>,
}

impl LeavingObjects<'_> {
    /// Whether the object is deleted, directly or by a cascade. Cascades between types form a short chain, so the
    /// recursion is a few calls deep whatever is stored.
    fn includes(&mut self, tx: &mut dyn DomainTx, object: &StoredObject) -> Result<bool, DomainError> {
        if self.named.is_empty() || self.named.contains(object.id.as_str()) {
            return Ok(!self.named.is_empty());
        }
        if let Some(cache) = self.cache.get(&object.id) {
            return Ok(*cache);
        }
        let mut leaves = false;
        for holder in holders(tx, object)? {
            if self.includes(tx, &holder)? {
                leaves = true;
                break;
            }
        }
        self.cache.insert(object.id.clone(), leaves);
        Ok(leaves)
    }
}

/// The objects whose deletion cascades to this one.
fn holders(tx: &mut dyn DomainTx, object: &StoredObject) -> Result<Vec<StoredObject>, DomainError> {
    if registry::catalog().entry(&object.type_name).is_none() {
        return Ok(Vec::new());
    }
    let document = Document::from_object(object)?;
    let mut holders = Vec::new();
    for entry in registry::catalog().entries() {
        for dependents in entry.definition().dependents {
            let takes_along = matches!(dependents.rule, DependentRule::Cascade);
            if !takes_along || dependents.type_name != object.type_name {
                continue;
            }
            for field in dependents.fields {
                let of_system = document.system.get(*field);
                let id = document.properties.get(field).or(of_system).and_then(|id| id.as_str());
                let holder = id.map(|id| tx.get(id)).transpose()?.flatten();
                holders.extend(holder.filter(|holder| holder.type_name == entry.name()));
            }
        }
        // An owner links to the object, so it is found by a query.
        for name in entry.definition().owned_members {
            holders.extend(tx.list(&query(entry.name(), name, object).page(1, 0))?.items);
        }
    }
    Ok(holders)
}

/// Deletes or detaches one dependent, which names the object in this field.
type TakeAway<'a> = dyn FnMut(&mut dyn DomainTx, &'static str, &StoredObject) -> Result<(), DomainError> + 'a;

/// Calls `take_away` for each dependent. That removes it from the query's result, so every page is read at offset 0.
fn for_each(
    tx: &mut dyn DomainTx,
    dependents: &Dependents,
    object: &StoredObject,
    take_away: &mut TakeAway<'_>,
) -> Result<(), DomainError> {
    for field in dependents.fields {
        loop {
            let page = tx.list(&query(dependents.type_name, field, object).page(PAGE, 0))?;
            if page.items.is_empty() {
                break;
            }
            for dependent in &page.items {
                take_away(tx, field, dependent)?;
            }
        }
    }
    Ok(())
}

/// Removes a binding of a tool from an agent. The id stays in `active_tool_ids`, since an empty list there would
/// activate all other tools.
fn unbind(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    agent: &StoredObject,
    tool_id: &str,
) -> Result<(), DomainError> {
    let opened = Document::from_object(agent)?.open_whole(key, &agent.id)?;
    let mut properties = opened.properties.into_exposed();
    let list = Path::of(["tool_bindings"]);
    let mut kept = Vec::new();
    if let Some(Json::Array(bindings)) = list.get_mut(&mut properties) {
        kept.extend((0..bindings.len()).filter(|index| bindings[*index]["tool_id"] != tool_id));
        bindings.retain(|binding| binding["tool_id"] != tool_id);
    }
    // A secret is encrypted for its path, and those of inline tools move up with their bindings.
    let moved = |path: Path| match path.segments() {
        [_, Segment::Index(old), rest @ ..] if list.contains(&path) => {
            let new = kept.iter().position(|index| index == old)?;
            Some(list.index(new).join(&rest.iter().cloned().collect::<Path>()))
        }
        _ => Some(path),
    };
    let secrets: BTreeSet<Path> = opened.secrets.into_iter().filter_map(moved).collect();
    let properties = Secret::new(properties);
    let reseal = |document: &mut Document| {
        *document = Document::seal(key, &agent.id, &properties, &secrets, document.system.clone());
    };
    rewrite(tx, Env::new(key), agent, reseal).map(drop)
}

/// The objects of a type that depend on `object` through `field`.
fn query(type_name: &str, field: &str, object: &StoredObject) -> ListQuery {
    let query = referrers(type_name, field, object);
    // A project is in no project itself.
    if type_name == project::TYPE { ListQuery { projects: Vec::new(), ..query } } else { query }
}
