//! Implements `ignoreChanges`. The change rule ([`diff`](super::diff)) knows nothing of it, because its inputs are made
//! to agree at the ignored paths:
//!
//! - the declaration gets the values that were last sent ([`IgnoredChanges::planned_as_sent`]), and
//! - the observation gets those of the provider's last response ([`IgnoredChanges::as_answered`]).
//!
//! A plan therefore does not depend on the ignored values. The engine puts the live ones in just before an update
//! ([`IgnoredChanges::with_live`]).

pub(super) mod co_owned;
mod edit;
mod live;
mod pairs;
#[cfg(test)]
mod tests;

use super::declared::declared_fingerprint;
use super::view::{ComparableLeaf, View};
use crate::moves::in_clear;
use crate::unabsorbed;
use edit::at;
pub(super) use edit::{edited, items};
use formwork_core_model::{
    Digest, DriftedProperty, Guard, InstanceKey, Json, Metadata, Object, Path, PathPattern, Planned,
    PlannedLeaf, Schema, Segment, Stored, StoredLeaf, Tree, TypeCapabilities, digest_of, same,
};
use pairs::Pair;

/// The paths of one resource whose changes are ignored. There is at least one.
#[derive(Clone, Debug)]
pub struct IgnoredChanges {
    patterns: Vec<PathPattern>,
    /// Whether they are spelled as a Terraform provider accepts them.
    is_loose: bool,
}

impl IgnoredChanges {
    fn new(patterns: Vec<PathPattern>, is_loose: bool) -> Option<Self> {
        (!patterns.is_empty()).then_some(Self { patterns, is_loose })
    }

    /// The ignored paths in the metadata of a declaration, a step or a row; `None` if there are none.
    pub fn from_metadata(metadata: &Metadata) -> Option<Self> {
        Self::new(metadata.lifecycle().ignore_changes.clone(), false)
    }

    /// Parses the ignored paths that a provider is sent in
    /// [`Lifecycle::PROPERTY`](formwork_core_model::Lifecycle::PROPERTY).
    pub fn of_provider(paths: &Json) -> Option<Self> {
        let texts = paths.as_array()?.iter().filter_map(Json::as_str);
        let texts = texts.map(|text| if text == PathPattern::ALL { "*" } else { text });
        Self::new(texts.filter_map(|text| text.parse().ok()).collect(), true)
    }

    /// Parses the ignored paths at the end of a guard's [`baseline`](Self::baseline).
    pub fn of_guard(guard: &Guard) -> Option<Self> {
        let Guard::Unchanged { baseline: Some(baseline), .. } = guard else { return None };
        let texts: Vec<String> = serde_json::from_str(baseline.split_once(' ')?.1).ok()?;
        Self::new(texts.iter().filter_map(|text| text.parse().ok()).collect(), false)
    }

    /// The fingerprint of an observation for a guard, followed by the paths that it leaves out. It covers only the
    /// properties that were sent, because outputs change with the ignored values.
    pub fn baseline(&self, observed: &Stored, sent: &Stored) -> String {
        let texts: Json = self.patterns.iter().map(ToString::to_string).collect();
        let literal = Stored::Plain(sent.comparable());
        format!("{} {texts}", declared_fingerprint(&self.removed_from(observed), &literal))
    }

    /// Properties without the ignored values.
    pub fn removed_from(&self, properties: &Stored) -> Stored {
        let selected = self.pairs(None, properties, properties);
        edited(properties, selected.into_iter().map(|pair| (pair.own, None)).collect())
    }

    /// An observation with the ignored values of the provider's last response. If any differs, the outputs are those of
    /// the response too: they may derive from it, as a file's digest does.
    pub fn as_answered(&self, schema: Option<&Schema>, observed: &Stored, echo: &Stored) -> Stored {
        let mut edits = self.differences(schema, observed, echo);
        if !edits.is_empty()
            && let Some(schema) = schema
        {
            let is_output =
                |name: &str| schema.property(name).is_none() && name != formwork_core_model::OMITTED_SECRETS;
            let outputs = echo.members().into_iter().flatten().filter(|(name, _)| is_output(name));
            edits.extend(outputs.map(|(name, value)| (Path::root().key(name), Some(value))));
        }
        // Drop the ignored paths from the provider's report of changed secrets.
        let report = Path::of([formwork_core_model::CHANGED_SECRETS]);
        if let Some(changed) = observed.at(&report) {
            edits.push((report, Some(self.removed_from(&changed))));
            // The report may come with secret digests of its own.
            let secret_digests = Path::of([formwork_core_model::OMITTED_SECRETS]);
            if let (Some(live), None) = (observed.at(&secret_digests), echo.at(&secret_digests)) {
                edits.push((secret_digests, Some(self.removed_from(&live))));
            }
        }
        edited(observed, edits)
    }

    /// Declared properties with the ignored values that were last sent. Their secrets count as kept.
    pub fn planned_as_sent(&self, schema: &Schema, declared: &Planned, sent: &Stored) -> Planned {
        let sent = sent.map_leaves(|_, leaf| match leaf {
            StoredLeaf::Resolved { sent, .. } => Planned::Plain(sent.clone()),
            secret => secret.digest().map_or_default(|digest| Planned::Leaf(PlannedLeaf::Kept(digest))),
        });
        let selected = self.pairs(Some(schema), declared, &sent).into_iter();
        edited(
            declared,
            selected.map(|pair| (pair.own, pair.other.and_then(|other| at(&sent, &other)))).collect(),
        )
    }

    /// Like [`planned_as_sent`](Self::planned_as_sent), for the resolved properties of a step. An earlier
    /// reference becomes a plain value, since the declaration may refer to something else by then.
    pub fn stored_as_sent(&self, schema: &Schema, resolved: &Stored, sent: &Stored) -> Stored {
        let sent = sent.map_leaves(|_, leaf| match leaf {
            StoredLeaf::Resolved { sent, .. } => Stored::Plain(sent.clone()),
            StoredLeaf::Held { digest, .. } => Stored::Leaf(StoredLeaf::Digest(*digest)),
            StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) => Stored::Leaf(leaf.clone()),
        });
        edited(resolved, self.differences(Some(schema), resolved, &sent))
    }

    /// The ignored values that were sent in the clear and are declared as secrets, each as its digest at its path in `sent`.
    pub fn newly_secret(
        &self,
        schema: &Schema,
        declared: &Planned,
        sent: &Stored,
        key: &InstanceKey,
    ) -> Vec<(Path, Stored)> {
        let mut secrets = Vec::new();
        declared.for_each_leaf(&mut |path, leaf| match leaf {
            PlannedLeaf::Secret(digest) => secrets.push((path.clone(), Some(*digest))),
            PlannedLeaf::Unknown { secret: true, .. } => secrets.push((path.clone(), None)),
            PlannedLeaf::Unknown { .. } | PlannedLeaf::Kept(_) => {}
        });
        let mut found = Vec::new();
        if secrets.is_empty() {
            return found;
        }
        // For each declared secret below an ignored path, look for its counterpart in clear text in `sent`.
        for Pair { own, other, .. } in self.pairs(Some(schema), declared, sent) {
            let Some((value, other)) = other.and_then(|other| Some((at(sent, &other)?, other))) else {
                continue;
            };
            for (path, digest) in &secrets {
                let Some(within) = path.segments().strip_prefix(own.segments()) else { continue };
                let place = digest.and_then(|digest| position(&value, within, digest, key));
                let place = place.unwrap_or_else(|| within.iter().cloned().collect());
                if let Some(plain) = at(&value, &place).and_then(in_clear).filter(|plain| !plain.is_null()) {
                    found
                        .push((other.join(&place), Stored::Leaf(StoredLeaf::Digest(digest_of(key, &plain)))));
                }
            }
        }
        found
    }

    /// [`unabsorbed`] for a resource with ignored changes. All sides get the sent values at those paths, so that no edit
    /// touches them.
    pub fn unabsorbed(
        &self,
        schema: &Schema,
        capabilities: &TypeCapabilities,
        object: &Object,
        observed: &Stored,
        declared: &Planned,
    ) -> Vec<DriftedProperty> {
        let as_sent = |state: &Stored| self.stored_as_sent(schema, state, &object.sent);
        let settled = Object { echo: as_sent(&object.echo), ..object.clone() };
        let declared = self.planned_as_sent(schema, declared, &object.sent);
        unabsorbed(schema, capabilities, &settled, &as_sent(observed), &declared)
    }

    /// Properties with the live values at the ignored paths. Values that the read does not show stay as they are. Those
    /// that it shows only as a digest are also returned.
    pub fn with_live<L: ComparableLeaf>(
        &self,
        schema: &Schema,
        properties: &Tree<L>,
        live: &Stored,
    ) -> (Tree<L>, Vec<(Path, Digest)>) {
        let mut merge = live::Merge::default();
        let mut edits = Vec::new();
        for Pair { mut own, other, place } in self.pairs(Some(schema), properties, live) {
            let before = at(properties, &own);
            let there = other.and_then(|other| at(live, &other));
            let was_there = before.is_some();
            let value = merge.value(&mut own, place, before, there);
            if was_there || value.is_some() {
                edits.push((own, value));
            }
        }
        (edited(properties, edits), merge.concealed)
    }

    /// Like [`with_live`](Self::with_live), for planned properties.
    pub fn planned_with_live(&self, schema: &Schema, properties: &Planned, live: &Stored) -> Planned {
        self.with_live(schema, properties, live).0
    }

    /// The paths of the ignored values.
    pub fn paths_in(&self, properties: &Stored) -> Vec<Path> {
        self.pairs(None, properties, properties).into_iter().map(|pair| pair.own).collect()
    }

    /// The paths of the secrets among the ignored values.
    pub fn secrets_in(&self, schema: &Schema, properties: &Stored) -> Vec<Path> {
        let selected = self.pairs(Some(schema), properties, properties);
        let mut secrets = Vec::new();
        properties.for_each_leaf(&mut |path, leaf| {
            if leaf.digest().is_some() && selected.iter().any(|pair| pair.own.contains(path)) {
                secrets.push(path.clone());
            }
        });
        secrets
    }

    /// The edits that give `own` the ignored values of `other`, where they differ.
    fn differences(
        &self,
        schema: Option<&Schema>,
        own: &Stored,
        other: &Stored,
    ) -> Vec<edit::Edit<StoredLeaf>> {
        let differing = self.pairs(schema, own, other).into_iter().filter_map(|pair| {
            let value = pair.other.and_then(|path| at(other, &path));
            let both = at(own, &pair.own).zip(value.as_ref());
            let is_same = both.is_some_and(|(own, other)| same(&own.comparable(), &other.comparable()));
            (!is_same).then_some((pair.own, value))
        });
        differing.collect()
    }

    /// The ignored values of `own`, each with the path of its counterpart in `other`.
    fn pairs<'s, A: ComparableLeaf, B: ComparableLeaf>(
        &self,
        schema: Option<&'s Schema>,
        own: &Tree<A>,
        other: &Tree<B>,
    ) -> Vec<Pair<'s>> {
        pairs::pairs(&self.patterns, self.is_loose, schema, View::of(own), View::of(other))
    }
}

/// The path of the value with a digest, in any element of the lists on `path`. An ignored list may be declared in another
/// order than it was sent in.
fn position(value: &Stored, path: &[Segment], digest: Digest, key: &InstanceKey) -> Option<Path> {
    let Some((first, rest)) = path.split_first() else {
        let own = match value {
            Stored::Leaf(leaf) if leaf.digest().is_some() => leaf.digest(),
            other => Some(digest_of(key, &other.comparable())),
        };
        return (own == Some(digest)).then(Path::root);
    };
    let within = |step: Path, child: &Stored| Some(step.join(&position(child, rest, digest, key)?));
    match first {
        Segment::Key(name) => within(Path::of([name]), &at(value, &Path::of([name]))?),
        Segment::Index(_) => {
            let items = items(value.clone());
            items.iter().enumerate().find_map(|(index, item)| within(Path::root().index(index), item))
        }
    }
}
