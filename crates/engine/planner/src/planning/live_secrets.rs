//! Conceals the existing values of properties that a declaration makes secret, by replacing them with keyed digests.
//!
//! A read conceals only the values that its row has as secrets. An object that is being imported has no row yet, and a
//! property that is only becoming secret is still in clear text in its row.

use super::request_index::RequestIndex;
use crate::moves::in_clear;
use crate::{Import, ImportKey, Imports, PlanRequest, secret_paths};
use formwork_core_model::{
    Action, ContentHint, Diagnostics, Digest, Expr, ExprLeaf, InstanceKey, Json, Part, Patch, Path, Planned,
    PlannedLeaf, Ref, RowRef, Segment, Step, Stored, StoredLeaf, digest_of,
};
use formwork_secret::repeats_secret;
use std::collections::BTreeMap;

/// The secrets of one declaration.
#[derive(Default)]
struct DeclaredSecrets {
    /// The paths at which any value is secret.
    places: Vec<Path>,
    /// The secrets inside lists, which the object may have in another order.
    listed: Vec<(Path, Digest)>,
}

impl DeclaredSecrets {
    /// If an object's content is secret, adds every property that can hold that content, and its checksums.
    fn with_contents(mut self, contents: &[ContentHint]) -> Self {
        for content in contents {
            let spellings = content.spelling_paths();
            if spellings.iter().any(|path| self.places.contains(path)) {
                self.places.extend(spellings);
                self.places.extend(content.checksum_paths());
            }
        }
        self
    }

    /// Replaces the secrets in the value at `at` with their digests.
    fn conceal(&self, value: &mut Stored, at: &Path, key: &InstanceKey) {
        let mut places = self.places.clone();
        if !self.listed.is_empty() {
            self.find_listed(&value.comparable(), at, key, &mut places);
        }
        for place in &places {
            if at.contains(place) || place.contains(at) {
                let below: Path = place.segments().iter().skip(at.segments().len()).cloned().collect();
                conceal_at(value, &below, &|plain| digest_of(key, plain));
            }
        }
    }

    /// The paths at which a response repeats a value that becomes secret, apart from those that `declared` has in the clear.
    fn copies_in(&self, response: &Stored, declared: Option<&Planned>) -> Vec<Path> {
        let values = self.places.iter().filter_map(|place| response.at(place)?.into_plain());
        let texts: Vec<String> = values.filter_map(|value| value.as_str().map(str::to_owned)).collect();
        let mut copies = Vec::new();
        if !texts.is_empty() {
            let is_copy = |text: &str| texts.iter().any(|secret| repeats_secret(text, secret));
            find_texts(&response.masked(), &Path::root(), &is_copy, &mut copies);
        }
        copies.retain(|path| {
            !matches!(declared.and_then(|declared| declared.at(path)), Some(Planned::Plain(_)))
        });
        copies
    }

    /// Appends the paths of the values that equal a secret declared inside a list, whatever their indices.
    fn find_listed(&self, value: &Json, at: &Path, key: &InstanceKey, found: &mut Vec<Path>) {
        let mut candidates = self.listed.iter().filter(|(path, _)| keys(path).eq(keys(at))).peekable();
        if candidates.peek().is_some() {
            let digest = digest_of(key, value);
            if candidates.any(|(_, secret)| *secret == digest) {
                return found.push(at.clone());
            }
        }
        for (index, item) in value.as_array().into_iter().flatten().enumerate() {
            self.find_listed(item, &at.index(index), key, found);
        }
        for (name, member) in value.as_object().into_iter().flatten() {
            self.find_listed(member, &at.key(name.as_str()), key, found);
        }
    }
}

/// Appends the path of each string that `is_wanted` accepts.
fn find_texts(value: &Json, at: &Path, is_wanted: &dyn Fn(&str) -> bool, found: &mut Vec<Path>) {
    if value.as_str().is_some_and(is_wanted) {
        found.push(at.clone());
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        find_texts(item, &at.index(index), is_wanted, found);
    }
    for (name, member) in value.as_object().into_iter().flatten() {
        find_texts(member, &at.key(name.as_str()), is_wanted, found);
    }
}

/// The segments of a path without its list indices.
fn keys(path: &Path) -> impl Iterator<Item = &Segment> {
    path.segments().iter().filter(|segment| matches!(segment, Segment::Key(_)))
}

fn is_in_list(path: &Path) -> bool {
    keys(path).count() < path.segments().len()
}

/// Replaces the plain value or resolved reference at `path` with its digest. A null stays.
fn conceal_at(value: &mut Stored, path: &Path, digest: &dyn Fn(&Json) -> Digest) {
    match value.at(path) {
        Some(Stored::Plain(plain)) if !plain.is_null() => {
            value.replace_plain(path, |plain| StoredLeaf::Digest(digest(&plain)));
        }
        Some(Stored::Leaf(StoredLeaf::Resolved { sent, .. })) => {
            let Ok(mapped) = value.try_map::<_, std::convert::Infallible>(&mut |at, leaf| {
                Ok(Some(Stored::Leaf(if at == path {
                    StoredLeaf::Digest(digest(&sent))
                } else {
                    leaf.clone()
                })))
            });
            *value = mapped.unwrap_or_default();
        }
        _ => {}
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
        let mut declared = DeclaredSecrets::default();
        properties.for_each_leaf(&mut |path, leaf| {
            if is_secret(&index, node.stack, leaf) {
                declared.places.push(path.clone());
            }
            if let (ExprLeaf::Secret(secret), true) = (leaf, is_in_list(path)) {
                declared.listed.push((path.clone(), digest_of(request.key, secret.expose())));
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
            declared.places.extend(implied.into_iter().chain(secret_spellings).filter(has_value));
        }
        let declared = declared.with_contents(contents);
        let observed = object.observed.iter_mut().map(|(seen, _)| seen);
        for value in observed.chain([&mut object.sent, &mut object.echo]) {
            declared.conceal(value, &Path::root(), request.key);
        }
    }
    Some(imports)
}

/// Whether a declared leaf is or contains a secret, or refers to one.
fn is_secret(index: &RequestIndex<'_>, stack: usize, leaf: &ExprLeaf) -> bool {
    let leads = |reference: &Ref| index.leads_to_secret(stack, std::slice::from_ref(reference));
    match leaf {
        ExprLeaf::Secret(_) => true,
        ExprLeaf::KeepPrevious => false,
        ExprLeaf::Ref(reference) => leads(reference),
        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => parts.iter().any(|part| match part {
            Part::Text(_) => false,
            Part::Secret(_) => true,
            Part::Ref(reference) => leads(reference),
        }),
        ExprLeaf::Once(inner) => {
            let mut found = false;
            inner.for_each_leaf(&mut |_, leaf| found |= is_secret(index, stack, leaf));
            found
        }
    }
}

/// Conceals the old values of the properties that the steps make secret.
pub(super) fn conceal_old_values(index: &RequestIndex<'_>, steps: &mut [Step]) {
    let writes = |step: &Step| match step.action {
        Action::Create | Action::Update | Action::Replace => true,
        // The old values in the record of a data source are those that it stores.
        Action::Record => !index.abilities(&step.type_name).data_source,
        _ => false,
    };
    // First find the secrets that each row's write declares.
    let mut by_row: BTreeMap<RowRef, DeclaredSecrets> = BTreeMap::new();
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
        let mut declared = DeclaredSecrets::default();
        after.for_each_leaf(&mut |path, leaf| match leaf {
            PlannedLeaf::Secret(digest) if is_in_list(path) => declared.listed.push((path.clone(), *digest)),
            PlannedLeaf::Secret(_) => declared.places.push(path.clone()),
            PlannedLeaf::Unknown { from, secret } if !is_in_list(path) && (*secret || leads(from)) => {
                declared.places.push(path.clone());
            }
            // An ignored value that becomes secret.
            PlannedLeaf::Kept(digest) if is_shown(path) => {
                declared.listed.push((path.clone(), *digest));
                declared.places.push(path.clone());
            }
            PlannedLeaf::Unknown { .. } | PlannedLeaf::Kept(_) => {}
        });
        if !declared.places.is_empty() || !declared.listed.is_empty() {
            by_row.insert(
                step.row.clone(),
                declared.with_contents(index.request.hints.contents(&step.type_name)),
            );
        }
    }
    // Then conceal their old values in every write and delete of that row.
    for step in steps {
        if !step.deletes_object() && !writes(step) {
            continue;
        }
        let Some(declared) = by_row.get(&step.row) else { continue };
        if let Some(before) = &mut step.before {
            let copies = declared.copies_in(before, step.after.as_ref());
            declared.conceal(before, &Path::root(), index.request.key);
            for copy in &copies {
                conceal_at(before, copy, &|plain| digest_of(index.request.key, plain));
            }
        }
        let Patch::Final(patch) = &mut step.patch else { continue };
        for operation in patch {
            if let Some(before) = &mut operation.before {
                declared.conceal(before, &operation.path, index.request.key);
            }
        }
    }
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
        {
            conceal_at(value, path, &|plain| key.map_or(digest, |key| digest_of(key, plain)));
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
    let mut earlier = Vec::new();
    let Ok(opened) = previous.try_map::<_, std::convert::Infallible>(&mut |_, leaf| {
        earlier.extend(leaf.digest());
        Ok(match leaf {
            StoredLeaf::Resolved { sent, .. } => Some(Stored::Plain(sent.clone())),
            _ => leaf.digest().map(|digest| Stored::Leaf(StoredLeaf::Digest(digest))),
        })
    });
    let mut previous = opened.unwrap_or_default();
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
    let declared = planned.masked();
    let is_gone = |old: &str| {
        let mut copies = Vec::new();
        find_texts(&declared, &Path::root(), &|text| text == old, &mut copies);
        copies.is_empty()
    };
    find_texts(&previous.masked(), &Path::root(), &is_gone, &mut places);
    for place in &places {
        conceal_at(&mut previous, place, &|plain| digest_of(index.request.key, plain));
    }
    previous
}
