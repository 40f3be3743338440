//! Decides which values of an old record are secret: by their paths, by their digests, and by the values that they
//! contain.
//!
//! To conceal a value is to replace it with a mask or a digest. `at` is the path of the value at hand.

use crate::shared::secrets::kept_secrecy::own_digest;
use formwork_core_model::reserved::{SECRET_PLACEHOLDER, UNKNOWN_PLACEHOLDER};
use formwork_core_model::{
    Digest, InstanceKey, Json, Label, Path, Row, RowId, Segment, StackId, Tree, canonical, digest_of,
    secret_paths_of,
};
use formwork_engine::Recogniser;
use formwork_planner::IgnoredChanges;
use formwork_secret::MIN_SECRET_BYTES;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeSet, HashMap, HashSet};

/// The keys of the objects that stand for a secret, an unknown value or a template's expression.
const PLACEHOLDERS: [&str; 6] =
    ["no_echo", SECRET_PLACEHOLDER, UNKNOWN_PLACEHOLDER, "ref", "ref_attr", "param"];

/// The facts about secrets in the states of some rows.
#[derive(Clone, Default)]
pub(super) struct SecretRows {
    paths: HashMap<RowId, BTreeSet<Path>>,
    /// The rows that have had each label, with their stacks.
    labels: HashMap<Label, BTreeSet<(StackId, RowId)>>,
    pub(super) digests: Vec<Digest>,
    /// The scalars that the state shows, in canonical form.
    public: HashSet<String>,
}

impl SecretRows {
    /// Notes the paths at which a row has secrets.
    pub(super) fn add_paths(&mut self, row: &Row, catalog: &TypeCatalog) {
        self.labels.entry(row.label.clone()).or_default().insert((row.stack.clone(), row.id.clone()));
        let values = row.current.iter().flat_map(|object| [&object.sent, &object.echo]);
        let mut paths: Vec<Path> =
            values.chain(row.intent.iter().map(|intent| &intent.sent)).flat_map(secret_paths_of).collect();
        for content in catalog.hints().contents(&row.type_name) {
            if content.spelling_paths().iter().any(|path| paths.contains(path)) {
                paths.extend(content.spelling_paths());
                paths.extend(content.checksum_paths());
            }
        }
        if !paths.is_empty() {
            self.paths.entry(row.id.clone()).or_default().extend(paths);
        }
    }

    /// Notes the digests of the secrets that a row was sent.
    pub(super) fn add_digests(&mut self, row: &Row) {
        let sent = row.current.iter().map(|object| &object.sent);
        for sent in sent.chain(row.intent.iter().map(|intent| &intent.sent)) {
            sent.for_each_leaf(&mut |_, leaf| self.digests.extend(own_digest(leaf)));
        }
    }

    /// Notes the values that a row declares in the clear, which need no concealing.
    pub(super) fn add_public_values(&mut self, row: &Row) {
        if let Some(object) = &row.current {
            let managed = IgnoredChanges::from_metadata(row.declared_metadata())
                .map(|ignored| ignored.removed_from(&object.sent));
            for_each_scalar(&managed.as_ref().unwrap_or(&object.sent).masked(), &mut |scalar| {
                self.public.insert(canonical(scalar));
            });
        }
    }
}

/// The secrets that some resources have had since an old record was made.
pub struct LaterSecrets {
    rows: SecretRows,
    recogniser: Recogniser,
    key: InstanceKey,
    /// The secrets that the record has in the clear.
    plaintexts: BTreeSet<String>,
}

impl LaterSecrets {
    /// Prepares to recognise the secrets of these rows.
    pub(super) fn new(mut rows: SecretRows, key: &InstanceKey) -> Self {
        rows.digests.sort_by_cached_key(Digest::hex);
        rows.digests.dedup();
        let recogniser = Recogniser::new(rows.digests.clone(), key);
        Self { rows, recogniser, key: key.clone(), plaintexts: BTreeSet::new() }
    }

    /// The secrets as far as their digests alone show them.
    pub(super) fn of_recogniser(recogniser: Recogniser, key: &InstanceKey) -> Self {
        Self { recogniser, ..Self::new(SecretRows::default(), key) }
    }

    /// Whether no row has had a secret at any path.
    pub fn is_empty(&self) -> bool {
        self.rows.paths.is_empty() && self.rows.digests.is_empty()
    }

    /// The paths of a row's secrets.
    pub fn of_row(&self, row: &RowId) -> Vec<Path> {
        self.rows.paths.get(row).into_iter().flatten().cloned().collect()
    }

    /// The paths of the secrets of every row that has had a label. Without a stack, in any.
    pub fn of_label(&self, stack: Option<&StackId>, label: &str) -> Vec<Path> {
        let rows = self.rows.labels.get(&Label::from(label)).into_iter().flatten();
        let rows = rows.filter(|(own, _)| stack.is_none_or(|stack| own == stack));
        rows.flat_map(|(_, row)| self.of_row(row)).collect()
    }

    /// Notes the secrets in a value, so that every string which contains one is secret too. The value is at `at` among
    /// properties whose secrets have been at `places`.
    pub fn learn(&mut self, value: &Json, at: &Path, places: &[Path]) {
        let mut found = Vec::new();
        for_each_scalar(value, &mut |scalar| {
            found.extend(
                self.recogniser.secrets_in(scalar.as_str().unwrap_or_default()).into_iter().map(Json::from),
            );
        });
        for path in self.find(value, at, places, &|_| false) {
            for_each_scalar(path.get(value).unwrap_or(&Json::Null), &mut |scalar| found.push(scalar.clone()));
        }
        for value in &found {
            if let Some(text) = value.as_str()
                && text.len() >= MIN_SECRET_BYTES
                && !self.is_public(value)
            {
                self.plaintexts.insert(text.to_owned());
            }
        }
    }

    /// The paths of the secrets in a value, relative to that value.
    pub fn paths_in(&self, value: &Json, at: &Path, places: &[Path]) -> Vec<Path> {
        self.find(value, at, places, &|scalar| {
            scalar.as_str().is_some_and(|text| !self.secrets_in(text).is_empty())
        })
    }

    /// Replaces each secret in a value with the result of `mask`.
    pub fn conceal(&self, value: &mut Json, at: &Path, places: &[Path], mask: &mut dyn FnMut(&Json) -> Json) {
        for path in self.paths_in(value, at, places) {
            if let Some(secret) = path.get_mut(value) {
                *secret = mask(secret);
            }
        }
    }

    /// Replaces the secrets in the plain parts of a tree with their digests. `shown` is the tree as masked JSON.
    pub(crate) fn conceal_tree<L>(
        &self,
        tree: &mut Tree<L>,
        shown: &Json,
        at: &Path,
        places: &[Path],
        leaf: fn(Digest) -> L,
    ) {
        for path in self.paths_in(shown, at, places) {
            conceal_plain(tree, &path, &|value| leaf(digest_of(&self.key, value)));
        }
    }

    /// Replaces the secrets in a message.
    pub(crate) fn redact(&self, text: &mut String) {
        let mut secrets: Vec<String> = self.secrets_in(text).into_iter().map(str::to_owned).collect();
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        for secret in secrets {
            *text = text.replace(&secret, "(secret)");
        }
    }

    /// Replaces the secrets in every string of a document.
    pub fn redact_all(&self, document: &mut Json) {
        match document {
            Json::String(text) => self.redact(text),
            Json::Array(items) => items.iter_mut().for_each(|item| self.redact_all(item)),
            Json::Object(members) => members.values_mut().for_each(|member| self.redact_all(member)),
            _ => {}
        }
    }

    /// The secrets that a string contains. It has none if the state shows it anyway.
    fn secrets_in<'t>(&'t self, text: &'t str) -> Vec<&'t str> {
        let mut found = self.recogniser.secrets_in(text);
        found.retain(|secret| !self.is_public(&Json::from(*secret)));
        found.extend(self.plaintexts.iter().map(String::as_str).filter(|secret| text.contains(*secret)));
        if !found.is_empty() && self.is_public(&text.into()) {
            found.clear();
        }
        found
    }

    /// Whether the present state shows this value in the clear.
    fn is_public(&self, scalar: &Json) -> bool {
        self.rows.public.contains(&canonical(scalar))
    }

    /// The paths of the parts of a value that are at secret places, or for which `has_secret` holds.
    fn find(
        &self,
        value: &Json,
        at: &Path,
        places: &[Path],
        has_secret: &dyn Fn(&Json) -> bool,
    ) -> Vec<Path> {
        let is_placeholder = value.as_object().is_some_and(|members| {
            members.len() == 1 && PLACEHOLDERS.iter().any(|key| members.contains_key(*key))
        });
        let places = if is_placeholder { &[] } else { places };
        if value.is_null() {
            return Vec::new();
        }
        if places.iter().any(|place| !is_in_list(place) && place.contains(at)) {
            return vec![Path::root()];
        }
        let within = |step: Path, part: &Json| {
            let found = self.find(part, &at.join(&step), places, has_secret);
            found.into_iter().map(move |rest| step.join(&rest))
        };
        match value {
            Json::Array(items) => items
                .iter()
                .enumerate()
                .flat_map(|(index, item)| within(Path::root().index(index), item))
                .collect(),
            Json::Object(members) => {
                members.iter().flat_map(|(name, member)| within(Path::of([name]), member)).collect()
            }
            scalar if self.is_listed_secret(scalar, at, places) || has_secret(scalar) => vec![Path::root()],
            _ => Vec::new(),
        }
    }

    /// Whether a scalar in a list may be a secret. Its element may have moved and changed since, so it counts as one at
    /// any position, unless the state shows it.
    fn is_listed_secret(&self, scalar: &Json, at: &Path, places: &[Path]) -> bool {
        places.iter().any(|place| is_in_list(place) && keys(place).contains(&keys(at)))
            && (!self.is_public(scalar) || self.rows.digests.contains(&digest_of(&self.key, scalar)))
    }
}

/// A path without its list indices.
fn keys(path: &Path) -> Path {
    path.segments().iter().filter(|segment| matches!(segment, Segment::Key(_))).cloned().collect()
}

fn is_in_list(path: &Path) -> bool {
    path.segments().iter().any(|segment| matches!(segment, Segment::Index(_)))
}

fn for_each_scalar(value: &Json, visit: &mut dyn FnMut(&Json)) {
    match value {
        Json::Array(items) => items.iter().for_each(|item| for_each_scalar(item, visit)),
        Json::Object(members) => members.values().for_each(|member| for_each_scalar(member, visit)),
        scalar => visit(scalar),
    }
}

/// Puts a leaf in place of the plain value at a path or, if that has leaves, of each plain value below it.
fn conceal_plain<L>(tree: &mut Tree<L>, path: &Path, leaf: &dyn Fn(&Json) -> L) {
    let rest: Path = path.segments().iter().skip(1).cloned().collect();
    match (tree, path.segments().first()) {
        (plain @ Tree::Plain(_), _) => plain.replace_plain(path, |value| leaf(&value)),
        (Tree::Leaf(_), _) => {}
        (Tree::Array(items), first) => {
            for (index, item) in items.iter_mut().enumerate() {
                if first.is_none_or(|first| *first == Segment::Index(index)) {
                    conceal_plain(item, &rest, leaf);
                }
            }
        }
        (Tree::Object(members), first) => {
            for (name, member) in members {
                if first.is_none_or(|first| *first == Segment::Key(name.clone())) {
                    conceal_plain(member, &rest, leaf);
                }
            }
        }
    }
}
