//! Finds the secrets in an object's existing values that its row does not have at those paths, and replaces them with digests.
//!
//! A read conceals only the values that its row has as secrets. An object that is being imported has no row yet, and a
//! property that is only becoming secret is still in clear text in its row. A list element may have moved.

use super::request_index::RequestIndex;
use crate::moves::in_clear;
use crate::secret_index::{is_in_list, keys_of, replace_stored, values_under};
use crate::{DigestsByKeys, Import, ImportKey, Imports, PlanRequest, SecretIndex, secret_paths};
use formwork_core_model::{
    Action, ContentHint, Diagnostics, Expr, ExprLeaf, InstanceKey, Json, Path, Planned, PlannedLeaf, Ref,
    RowRef, Step, Stored, StoredLeaf, digest_of, digests_in,
};
use formwork_secret::for_each_text;
use std::collections::{BTreeMap, BTreeSet};

/// Adds the paths of a declaration's secrets. If its content is one, so are all properties that can hold that, and its checksums.
fn add_paths(secrets: &mut SecretIndex, paths: &[Path], contents: &[ContentHint]) {
    let mut all = paths.to_vec();
    for content in contents {
        if content.spelling_paths().iter().any(|path| all.contains(path)) {
            all.extend(content.spelling_paths());
            all.extend(content.checksum_paths());
        }
    }
    for path in all {
        secrets.add_path(path);
    }
}

/// The request's imports without the values that their declarations make secret; `None` if it has no imports.
///
/// The engine conceals the same paths when it reads such an object again, because it takes them from the plan.
pub(super) fn concealed_imports(request: &PlanRequest<'_>) -> Option<Imports> {
    if request.imports.is_empty() {
        return None;
    }
    let index = RequestIndex::new(request, &mut Diagnostics::default());
    let mut imports = request.imports.clone();
    for node in &index.nodes {
        let import = ImportKey::from_resource(node.resource).and_then(|key| imports.get_mut(&key));
        let Some(Import::Free(row) | Import::AsItIs(row)) = import else { continue };
        let Some(object) = &mut row.current else { continue };
        let properties = &node.resource.properties;
        let mut secrets = SecretIndex::new(request.key);
        let mut paths = Vec::new();
        properties.for_each_leaf(&mut |path, leaf| {
            if is_secret(&index, node.stack, leaf) {
                paths.push(path.clone());
            }
            if let (ExprLeaf::Secret(secret), true) = (leaf, is_in_list(path)) {
                secrets.add_listed(path, digest_of(request.key, secret.expose()));
            }
        });
        let contents = request.hints.contents(&object.type_name);
        // Add the declared properties that the schema makes secret.
        if let Some(rules) = &index.kind(node.kind).rules {
            let has_value = |path: &Path| {
                !matches!(
                    properties.at(path),
                    None | Some(Expr::Plain(Json::Null) | Expr::Leaf(ExprLeaf::KeepPrevious))
                )
            };
            let implied = secret_paths(&**rules, &Path::root(), &object.echo.comparable());
            let secret_spellings = contents.iter().filter_map(ContentHint::secret_path);
            paths.extend(implied.into_iter().chain(secret_spellings).filter(has_value));
        }
        add_paths(&mut secrets, &paths, contents);
        let observed = object.observed.iter_mut().map(|(seen, _)| seen);
        for value in observed.chain([&mut object.sent, &mut object.echo]) {
            secrets.mask_stored(value, &Path::root(), &[]);
        }
    }
    Some(imports)
}

/// Whether a declared leaf is or contains a secret, or refers to one.
fn is_secret(index: &RequestIndex<'_>, stack: usize, leaf: &ExprLeaf) -> bool {
    let leads = |reference: &Ref| index.leads_to_secret(stack, std::slice::from_ref(reference));
    leaf.states_secret() || leaf.references().into_iter().any(leads)
}

/// Conceals the old values of the properties that the steps make secret.
pub(super) fn conceal_old_values(index: &RequestIndex<'_>, steps: &mut [Step]) {
    let writes = |step: &Step| match step.action {
        Action::Create | Action::Update | Action::Replace => true,
        // The old values in the record of a data source are those that it stores.
        Action::Record => !index.abilities(&step.type_name).data_source,
        _ => false,
    };
    let key = index.request.key;
    // First find the secrets that each row's write declares.
    let mut by_row: BTreeMap<RowRef, SecretIndex> = BTreeMap::new();
    for step in steps.iter().filter(|step| writes(step) && step.before.is_some()) {
        let Some(after) = &step.after else { continue };
        let leads = |from: &[Ref]| {
            let stack = index.request.desired.stacks.iter().position(|stack| stack.id == step.stack);
            stack.is_some_and(|stack| index.leads_to_secret(stack, from))
        };
        let is_shown = |path: &Path| {
            let before = step.before.as_ref().and_then(|before| before.at(path));
            before.and_then(in_clear).is_some_and(|value| !value.is_null())
        };
        let mut secrets = SecretIndex::new(key);
        let mut paths = Vec::new();
        after.for_each_leaf(&mut |path, leaf| match leaf {
            PlannedLeaf::Secret(digest) if is_in_list(path) => secrets.add_listed(path, *digest),
            PlannedLeaf::Secret(_) => paths.push(path.clone()),
            PlannedLeaf::Unknown { from, secret } if !is_in_list(path) && (*secret || leads(from)) => {
                paths.push(path.clone());
            }
            // An ignored value that becomes secret.
            PlannedLeaf::Kept(digest) if is_shown(path) => {
                secrets.add_listed(path, *digest);
                paths.push(path.clone());
            }
            PlannedLeaf::Unknown { .. } | PlannedLeaf::Kept(_) => {}
        });
        add_paths(&mut secrets, &paths, index.request.hints.contents(&step.type_name));
        if !secrets.is_empty() {
            by_row.insert(step.row.clone(), secrets);
        }
    }
    // Then conceal their old values in every write and delete of that row.
    for step in steps.iter_mut().filter(|step| step.deletes_object() || writes(step)) {
        let Some(secrets) = by_row.get(&step.row) else { continue };
        if let Some(before) = &mut step.before {
            for copy in copies_in(before, step.after.as_ref(), secrets) {
                replace_stored(before, &copy, &|plain| digest_of(key, plain));
            }
        }
        secrets.mask_step(step, false, &[]);
    }
}

/// The paths at which a response repeats a string that becomes secret, apart from those that `declared` has in the clear.
fn copies_in(response: &Stored, declared: Option<&Planned>, secrets: &SecretIndex) -> Vec<Path> {
    let shown = response.masked();
    let mut plaintexts = SecretIndex::default();
    for path in secrets.find(&shown, &Path::root(), &[]).iter().filter(|path| !is_in_list(path)) {
        if let Some(text @ Json::String(_)) = path.get(&shown) {
            plaintexts.add_value(text);
        }
    }
    let mut copies = plaintexts.find(&shown, &Path::root(), &[]);
    copies.retain(|path| !matches!(declared.and_then(|declared| declared.at(path)), Some(Planned::Plain(_))));
    copies
}

/// Conceals, in a stored or observed state of a step's object, the old values that the step conceals. Without a key they
/// get the digests that the step has.
pub fn conceal_like(step: &Step, value: &mut Stored, key: Option<&InstanceKey>) {
    let Some(before) = &step.before else { return };
    before.for_each_leaf(&mut |path, leaf| {
        let is_plain =
            || matches!(step.after.as_ref().and_then(|after| after.at(path)), Some(Planned::Plain(_)));
        if let Some(digest) = leaf.digest()
            && !is_plain()
            && matches!(value.at(path), Some(Stored::Plain(_) | Stored::Leaf(_)))
        {
            replace_stored(value, path, &|plain| key.map_or(digest, |key| digest_of(key, plain)));
        }
    });
}

/// The arguments of a data source's last read, without the values that may have become secret. Its blocks have no
/// identity, so if it gains a secret, that is every string which is no longer declared in the clear.
pub(super) fn concealed_arguments(
    index: &RequestIndex<'_>,
    stack: usize,
    previous: &Stored,
    planned: &Planned,
) -> Stored {
    let earlier: Vec<_> = digests_in(previous).collect();
    let mut previous = previous.map_leaves(|_, leaf| match leaf {
        StoredLeaf::Resolved { sent, .. } => Stored::Plain(sent.clone()),
        secret => secret.digest().map_or_default(|digest| Stored::Leaf(StoredLeaf::Digest(digest))),
    });
    let mut places = Vec::new();
    planned.for_each_leaf(&mut |path, leaf| {
        let is_new_secret = match leaf {
            PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest) => !earlier.contains(digest),
            PlannedLeaf::Unknown { from, secret } => *secret || index.leads_to_secret(stack, from),
        };
        if is_new_secret {
            places.push(path.clone());
        }
    });
    if places.is_empty() {
        return previous;
    }
    let mut declared = BTreeSet::new();
    for_each_text(&planned.masked(), &mut |text| _ = declared.insert(text.to_owned()));
    find_undeclared(&previous.masked(), &Path::root(), &declared, &mut places);
    for place in &places {
        replace_stored(&mut previous, place, &|plain| digest_of(index.request.key, plain));
    }
    previous
}

/// Appends the path of each string that is not among the `declared` ones.
fn find_undeclared(value: &Json, at: &Path, declared: &BTreeSet<String>, found: &mut Vec<Path>) {
    if value.as_str().is_some_and(|text| !declared.contains(text)) {
        found.push(at.clone());
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        find_undeclared(item, &at.index(index), declared, found);
    }
    for (name, member) in value.as_object().into_iter().flatten() {
        find_undeclared(member, &at.key(name.as_str()), declared, found);
    }
}

/// Moves `places`, the paths of a row's secrets, to where a read has those in lists. `echo` is the response to the last write.
///
/// An observation and a guard's read both call this, so that their fingerprints agree.
pub fn follow_moved(echo: &Stored, properties: &Json, key: &InstanceKey, places: &mut BTreeSet<Path>) {
    // Only secrets inside lists can move.
    let mut listed = DigestsByKeys::default();
    echo.for_each_leaf(&mut |path, leaf| {
        if let Some(digest) = leaf.digest()
            && is_in_list(path)
        {
            listed.add(path, digest);
        }
    });
    let mut moved = listed.find(properties, key);
    moved.retain(|(path, _)| !places.contains(path));
    if moved.is_empty() {
        return;
    }
    // A value that the last response had in the clear under the same keys is public, even if it equals a secret.
    let shown = echo.masked();
    let is_public =
        |path: &Path, value: &Json| values_under(&shown, &keys_of(path)).iter().any(|(_, old)| *old == value);
    moved.retain(|(path, value)| !is_public(path, value));
    for (path, _) in moved {
        // A public value that has taken the secret's place must not look changed.
        places.retain(|place| {
            keys_of(place) != keys_of(&path)
                || !place.get(properties).is_some_and(|value| is_public(place, value))
        });
        places.insert(path);
    }
}
