//! The mark in a row's metadata that says what patches have changed since the stack's source was last applied.
//!
//! It is written with the step that it describes, so a failed update leaves none. A declaration that is rebuilt from the row
//! keeps it, and one from the source has none.

use super::merge::Merge;
use crate::IgnoredChanges;
use formwork_core_model::generator::is_generator;
use formwork_core_model::reserved::PATCH;
use formwork_core_model::{
    Amend, Amendment, DriftedProperty, Json, Lifecycle, Metadata, Path, Planned, Row, RowId, Segment, Step,
    Stored, StoredLeaf, amend, has_mask, mask, same,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The changes that patches have made to one resource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PatchMark {
    /// Whether the first patch created or adopted the object.
    pub is_created: bool,
    /// In the order in which they were first patched.
    values: Vec<PatchedValue>,
}

/// A patched scalar, list or new object. The row has its present value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct PatchedValue {
    path: Path,
    /// The value before the first patch; null if there was none. It is masked if either value has a secret.
    before: Json,
    /// The number of the last patch that changed it, counted for this row from 1.
    patch: u32,
    /// Whether the object had the value already, so that the patch only kept it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_manual: bool,
    /// If the old value had a secret: the rows that it took secrets from. Earlier releases did not record them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sources: Option<BTreeSet<RowId>>,
}

/// A property that patches have changed, with secrets masked.
#[derive(Clone, Debug)]
pub struct PatchedProperty {
    /// Its name.
    pub name: Arc<str>,
    /// Its value without the patches; null if it had none.
    pub before: Json,
    /// Its present value.
    pub patched: Json,
}

impl PatchMark {
    /// The mark in the metadata of a forma's row or step.
    pub fn from_metadata(metadata: &Metadata) -> Option<Self> {
        Self::deserialize(metadata.annotations()?.get(PATCH)?).ok()
    }

    /// Puts it into some metadata. An empty mark is removed.
    pub fn write_to(&self, metadata: &mut Metadata) {
        metadata.set_annotation(PATCH, (*self != Self::default()).then(|| serde_json::json!(self)));
    }

    /// The numbers of the patches whose changes remain.
    pub fn numbers(&self) -> BTreeSet<u32> {
        self.values.iter().map(|value| value.patch).chain(self.is_created.then_some(1)).collect()
    }

    /// Forgets the changes outside these paths.
    pub fn narrow_to(&mut self, paths: &[Path]) {
        self.values.retain(|value| paths.iter().any(|path| path.contains(&value.path)));
    }

    /// Whether a patch changed something below a path, instead of only keeping a manual change.
    pub fn has_changed(&self, path: &Path) -> bool {
        self.values.iter().any(|value| !value.is_manual && path.contains(&value.path))
    }

    /// Adds the changes of a patch's step to its mark. `row` is the step's, if it exists.
    pub fn record(step: &mut Step, row: Option<&Row>) {
        let object = row.and_then(|row| row.current.as_ref());
        let Some(after) = &step.after else { return };
        let mut mark = Self::from_metadata(&step.metadata).unwrap_or_default();
        let patch = mark.numbers().last().map_or(1, |last| last.saturating_add(1));
        mark.is_created |= object.is_none();
        let mut changes = Vec::new();
        // A rotation changes the properties of a generator, and must not look as if it undid a patch.
        if !is_generator(&step.type_name) {
            let earlier = Earlier {
                sent: object.map(|object| object.sent.clone()),
                echo: object.map(|object| object.echo.clone()),
                live: step.before.clone(),
            };
            earlier.diff_members(&Path::root(), after, &mut changes);
        }
        for (path, before) in changes {
            let live = step.before.as_ref().filter(|_| object.is_some());
            let is_manual =
                live.is_some_and(|live| is_same(after.at(&path).as_ref(), live.at(&path).as_ref()));
            if let Some(value) = mark.values.iter_mut().find(|value| value.path.contains(&path)) {
                value.patch = patch;
                value.is_manual &= is_manual;
            } else {
                let sources = row.map(|row| secret_sources(row, &path));
                mark.values.push(PatchedValue { path, before, patch, is_manual, sources });
            }
        }
        let shown = after.masked();
        for value in &mut mark.values {
            if has_secret_at(&shown, &value.path) && !value.before.is_null() {
                value.before = mask();
            }
            value.sources.take_if(|_| !has_mask(&value.before));
        }
        // A patch can take back an earlier one.
        mark.values.retain(|value| value.differs_in(&shown));
        mark.write_to(&mut step.metadata);
    }

    /// Whether a patch has replaced a secret that its row took from one of the `sources`. An ignored one does not count, since
    /// no new value would reach it anyway. `guess` decides for a patch whose sources were not recorded.
    pub fn has_replaced_secret_of(&self, row: &Row, sources: &BTreeSet<RowId>, guess: bool) -> bool {
        let Some(object) = &row.current else { return false };
        let ignored = IgnoredChanges::from_metadata(row.declared_metadata());
        let ignored = ignored.map_or_default(|ignored| ignored.paths_in(&object.sent));
        let secrets = self.values.iter().filter(|value| has_mask(&value.before));
        secrets.filter(|value| !ignored.iter().any(|path| path.contains(&value.path))).any(|value| {
            let Some(former) = &value.sources else { return guess };
            !(former - &secret_sources(row, &value.path)).is_disjoint(sources)
        })
    }

    /// The patched properties of an object that was last `sent` these.
    pub fn properties(&self, sent: &Stored) -> Vec<PatchedProperty> {
        let patched = sent.masked();
        let mut before = patched.clone();
        let mut names = BTreeSet::new();
        for value in self.values.iter().rev().filter(|value| value.differs_in(&patched)) {
            if let Some(Segment::Key(name)) = value.path.segments().first() {
                names.insert(Arc::clone(name));
            }
            let op = match &value.before {
                Json::Null => Amend::Remove,
                _ if has_secret_at(&patched, &value.path) => continue,
                old => Amend::Replace(old.clone()),
            };
            amend(&mut before, &[Amendment { path: value.path.clone(), op }]);
        }
        let property = |name: Arc<str>| PatchedProperty {
            before: before[&*name].clone(),
            patched: patched[&*name].clone(),
            name,
        };
        names.into_iter().map(property).collect()
    }

    /// The patched properties whose changes a declaration lacks, each with the edits that would add them.
    pub fn missing_from(&self, declared: &Planned, sent: &Stored) -> Vec<(PatchedProperty, DriftedProperty)> {
        let shown = [declared.masked(), sent.masked()];
        let mut missing = Vec::new();
        for mut property in self.properties(sent) {
            let path = Path::of([&property.name]);
            let mut merge = Merge::default();
            merge.value(&path, &property.before, &property.patched, &shown[0][&*property.name]);
            // Masks are all alike, so secrets are compared by their digests.
            let is_other_secret = |value: &PatchedValue| {
                path.contains(&value.path)
                    && shown.iter().any(|side| has_secret_at(side, &value.path))
                    && !is_same(declared.at(&value.path).as_ref(), sent.at(&value.path).as_ref())
            };
            if self.values.iter().any(is_other_secret) {
                merge.amendments = vec![Amendment { path, op: Amend::Replace(mask()) }];
                property.before = mask();
                property.patched = mask();
            }
            if !merge.amendments.is_empty() {
                let name = Arc::clone(&property.name);
                missing.push((
                    property,
                    DriftedProperty { name, conflict: merge.conflict, amendments: merge.amendments },
                ));
            }
        }
        missing
    }
}

impl PatchedValue {
    /// Whether it may differ from its old value in these masked properties.
    fn differs_in(&self, properties: &Json) -> bool {
        has_secret_at(properties, &self.path)
            || !same(&self.before, self.path.get(properties).unwrap_or(&Json::Null))
    }
}

/// One value before a patch.
struct Earlier {
    sent: Option<Stored>,
    /// A patch is merged into the live object, so it also sends the provider's defaults, which this response has.
    echo: Option<Stored>,
    live: Option<Stored>,
}

impl Earlier {
    /// Adds the path and the old value of each change in the members of an object.
    fn diff_members(&self, path: &Path, after: &Planned, changes: &mut Vec<(Path, Json)>) {
        let mut names: BTreeSet<Arc<str>> =
            after.members().into_iter().flatten().map(|(name, _)| name).collect();
        names
            .extend(self.sent.as_ref().and_then(Stored::members).into_iter().flatten().map(|(name, _)| name));
        for name in names {
            let key = Segment::Key(Arc::clone(&name));
            let [sent, echo, live] =
                [&self.sent, &self.echo, &self.live].map(|value| value.as_ref()?.child(&key));
            let member = after.child(&key);
            let is_option = path.is_root() && (name.starts_with('$') || &*name == Lifecycle::PROPERTY);
            if !is_option {
                Self { sent, echo, live }.diff(path.key(name), member.as_ref(), changes);
            }
        }
    }

    fn diff(&self, path: Path, after: Option<&Planned>, changes: &mut Vec<(Path, Json)>) {
        if is_same(after, self.sent.as_ref()) || is_same(after, self.echo.as_ref()) {
            return;
        }
        let old = self.sent.as_ref().or(self.echo.as_ref());
        if let Some(after) = after
            && after.members().is_some()
            && old.and_then(Stored::members).is_some()
        {
            return self.diff_members(&path, after, changes);
        }
        let before = old.map_or_default(Stored::masked);
        let (Some(Json::Array(answered)), Some(Json::Array(items))) =
            (self.echo.as_ref().map(Stored::masked), after.map(Planned::masked))
        else {
            changes.push((path, before));
            return;
        };
        // A provider may read a set in another order each time.
        let is_reordered = is_same(after, self.live.as_ref())
            && items.len() == answered.len()
            && items.iter().all(|item| answered.contains(item));
        // A list that was merged into the response has all of its members.
        let lacks_members = answered.iter().zip(&items).any(|(full, item)| {
            full.as_object().is_some_and(|members| members.keys().any(|key| item.get(key).is_none()))
        });
        let extends_sent = before
            .as_array()
            .is_some_and(|sent| !sent.is_empty() && (lacks_members || items.starts_with(sent)))
            && !items.starts_with(&answered);
        if !is_reordered {
            changes
                .push((path, if extends_sent || has_mask(&before) { before } else { Json::Array(answered) }));
        }
    }
}

/// The rows whose secrets a row was sent at or below a path. Those in a text may be of any row that it refers to.
fn secret_sources(row: &Row, path: &Path) -> BTreeSet<RowId> {
    let mut sources = BTreeSet::new();
    let sent = row.current.as_ref().and_then(|object| object.sent.at(path)).unwrap_or_default();
    sent.for_each_leaf(&mut |_, leaf| match leaf {
        StoredLeaf::Held { row: source, .. } => sources.extend([source.clone()]),
        StoredLeaf::Digest(_) if row.declared_metadata().texts_slot().is_some() => {
            sources.extend(row.references.iter().cloned());
        }
        _ => {}
    });
    sources
}

/// Whether a planned value is known to equal a stored one. An absent value counts as null.
fn is_same(planned: Option<&Planned>, stored: Option<&Stored>) -> bool {
    let stored = stored.map_or_default(Stored::comparable);
    planned.map_or(Some(Json::Null), Planned::comparable).is_some_and(|planned| same(&planned, &stored))
}

/// Whether the value at a path of masked properties has a secret, or is part of one.
fn has_secret_at(properties: &Json, path: &Path) -> bool {
    let mut value = properties;
    for segment in path.segments() {
        match segment {
            Segment::Key(key) if *value != mask() => value = &value[&**key],
            _ => break,
        }
    }
    has_mask(value)
}
