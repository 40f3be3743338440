//! Converts a provider's properties to the form that the ledger stores, in which each secret is a digest.
//!
//! A content is a value, such as a file's text, that can be declared through several properties (its spellings),
//! and of which the provider reports checksums.

use crate::secrets::redact::OperationRedactor;
use formwork_core_model::reserved::PUBLIC_TEXTS;
use formwork_core_model::{
    Action, Certainty, Digest, InputLeaf, InputPart, Inputs, InstanceKey, Json, OMITTED_SECRETS, Path, Plan,
    Planned, PluginHints, Row, Segment, Step, Stored, StoredLeaf, Tree, digest_of,
};
use indexmap::IndexMap;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

/// The paths in a row's properties that are known to hold secrets.
pub(crate) type SecretPlaces = BTreeSet<Path>;

/// The paths of the secrets in a row's objects and open intent.
///
/// An observation and a guard's read use the same paths, so that their fingerprints agree.
pub(crate) fn secret_places(row: &Row, hints: &PluginHints) -> SecretPlaces {
    let objects = row.current.iter().chain(&row.deposed);
    let kept = objects.flat_map(|object| [&object.sent, &object.echo]);
    let places = kept.chain(row.intent.iter().map(|intent| &intent.sent)).flat_map(digest_places).collect();
    with_contents(row, hints, places)
}

/// The paths of the secrets in the response to a row's open intent. Once it has written plain content, neither that nor
/// its checksums are secret any longer.
pub(crate) fn places_after_write(row: &Row, hints: &PluginHints) -> SecretPlaces {
    let mut places = secret_places(row, hints);
    let Some(intent) = &row.intent else { return places };
    let is_unchanged =
        |path: &Path| row.current.as_ref().is_some_and(|object| object.sent.at(path) == intent.sent.at(path));
    let mut plain = SecretPlaces::new();
    let mut others = SecretPlaces::new();
    for content in hints.contents(&row.type_name) {
        let spellings = content.spelling_paths();
        let sent: Vec<Stored> = spellings.iter().filter_map(|path| intent.sent.at(path)).collect();
        let writes_plain = !sent.is_empty()
            && sent.iter().all(|value| digest_places(value).is_empty())
            && !spellings.iter().all(is_unchanged);
        let paths = if writes_plain { &mut plain } else { &mut others };
        paths.extend(spellings);
        paths.extend(content.checksum_paths());
    }
    // A checksum may cover two contents, of which one is still secret.
    places.retain(|path| !plain.contains(path) || others.contains(path));
    places
}

/// Removes the places at which the response to a write repeats a value that its step declares in the clear. Any other
/// value there may still be the old secret.
pub(crate) fn remove_public(
    places: &mut SecretPlaces,
    response: &Json,
    step: &Step,
    plan: &Plan,
    hints: &PluginHints,
) {
    let (Some(declared), None) = (&step.after, &step.recorded) else { return };
    let is_public = |path: &&Path| {
        declared.at(path).and_then(Tree::into_plain).is_some_and(|value| path.get(response) == Some(&value))
    };
    let mut public: SecretPlaces = places.iter().filter(is_public).cloned().collect();
    // The response must agree with later reads, which conceal a content as a whole, and the places of a deposed object.
    for content in hints.contents(&step.type_name) {
        for path in content.spelling_paths().into_iter().chain(content.checksum_paths()) {
            public.remove(&path);
        }
    }
    let is_cleanup = |other: &Step| {
        other.row == step.row && matches!(other.action, Action::Cleanup { native_id: Some(_) })
    };
    if !public.is_empty() && !plan.steps.iter().any(is_cleanup) {
        places.retain(|path| !public.contains(path));
    }
}

/// Adds the paths of the checksums and of every spelling of each of the row's contents that is at one of the places.
///
/// A checksum that is stored in the clear stays so until the content changes, as when the content became secret without an
/// update. As a secret it would look changed to the resources that refer to it, which may replace them.
pub(crate) fn with_contents(row: &Row, hints: &PluginHints, mut places: SecretPlaces) -> SecretPlaces {
    for content in hints.contents(&row.type_name) {
        let spellings = content.spelling_paths();
        if !spellings.iter().any(|path| places.contains(path)) {
            continue;
        }
        let values = |sent: &Stored| -> Vec<Option<Json>> {
            spellings.iter().map(|path| sent.at(path).map(|value| value.comparable())).collect()
        };
        for checksum in content.checksum_paths() {
            let stays_clear = row.current.as_ref().is_some_and(|object| {
                object.certainty == Certainty::Certain
                    && matches!(object.echo.at(&checksum), Some(Stored::Plain(_)))
                    && row.intent.as_ref().is_none_or(|intent| values(&intent.sent) == values(&object.sent))
            });
            if !stays_clear {
                places.insert(checksum);
            }
        }
        places.extend(spellings);
    }
    places
}

/// The paths of the secrets in a stored value.
pub(crate) fn digest_places(stored: &Stored) -> SecretPlaces {
    let mut places = SecretPlaces::new();
    // Secret digests are concealed wherever they are, and their shape changes with the object.
    let secret_digests = Path::of([OMITTED_SECRETS]);
    stored.for_each_leaf(&mut |path, leaf| {
        if leaf.digest().is_some() && !secret_digests.contains(path) {
            places.insert(path.clone());
        }
    });
    places
}

/// The paths at which a step sends secrets.
pub(crate) fn secret_inputs(inputs: &Inputs) -> SecretPlaces {
    let mut places = SecretPlaces::new();
    inputs.for_each_leaf(&mut |path, leaf| {
        let secret = match leaf {
            InputLeaf::Secret { .. } | InputLeaf::Kept(_) => true,
            InputLeaf::Template(parts) | InputLeaf::Formula(_, parts) => {
                parts.iter().any(|part| matches!(part, InputPart::Secret { .. }))
            }
            InputLeaf::Ref(_) => false,
        };
        if secret {
            places.insert(path.clone());
        }
    });
    places
}

/// The inputs for replacing secrets with digests.
#[derive(Clone, Copy)]
pub(crate) struct Secrecy<'a> {
    /// The paths that are known to hold secrets.
    pub(crate) places: &'a SecretPlaces,
    /// Detects secrets inside strings.
    pub(crate) redactor: &'a OperationRedactor,
    /// The object's declaration. A string that it has in the clear is public, even if a secret occurs in it.
    pub(crate) declared: Option<&'a Planned>,
    /// The key for digests.
    pub(crate) key: &'a InstanceKey,
}

impl Secrecy<'_> {
    /// Whether a string has a secret outside the public strings that it repeats. The ARN of `/orders/queue` does not reveal
    /// that its value is `orders`.
    pub(crate) fn has_secret(&self, text: &str) -> bool {
        if !self.redactor.finds(text) {
            return false;
        }
        // A read outside an operation conceals every secret of a target, and the two must agree.
        let declared = match self.declared {
            Some(declared) if !self.redactor.finds_of_target(text) => declared,
            _ => return true,
        };
        let mut rest = text.to_owned();
        formwork_secret::for_each_text(&public_part(declared), &mut |public| {
            if rest.contains(public) && self.redactor.finds(public) {
                rest = rest.replacen(public, " ", 1);
            }
        });
        self.redactor.finds(&rest)
    }
}

/// A declaration without its secret and unknown values.
fn public_part(declared: &Planned) -> Json {
    let Ok(public) = declared.try_map::<Infallible, Infallible>(&mut |_, _| Ok(None));
    public.and_then(Tree::into_plain).unwrap_or_default()
}

/// Converts a provider's properties to their stored form.
///
/// Providers should omit secrets, but the ledger must stay free of them even if one does not. A value at a secret
/// path, and a string that contains one of the operation's secrets, therefore become digests. `digests` has those
/// of the secrets that the provider omitted.
pub(crate) fn conceal(mut properties: Json, digests: &[(Path, Digest)], secrecy: Secrecy<'_>) -> Stored {
    let Secrecy { places, redactor, key, .. } = secrecy;
    let public = properties.as_object_mut().and_then(|members| members.shift_remove(PUBLIC_TEXTS));
    let has_secret = |text: &str| secrecy.has_secret(text) && !is_listed(public.as_ref(), text);
    let mut leaves: BTreeMap<Path, Digest> = digests.iter().cloned().collect();
    for place in places {
        if let Some(value) = place.get(&properties).filter(|value| !value.is_null()) {
            leaves.entry(place.clone()).or_insert_with(|| digest_of(key, value));
        }
    }
    if let Some(secret_digests) = properties.get(OMITTED_SECRETS) {
        find_secrets(secret_digests, &mut Path::of([OMITTED_SECRETS]), &|_| true, key, &mut leaves);
    }
    if !redactor.is_empty() {
        find_secrets(&properties, &mut Path::root(), &has_secret, key, &mut leaves);
    }
    if leaves.is_empty() {
        return Stored::Plain(properties);
    }
    place_leaves(Some(properties), &mut Path::root(), &leaves)
}

/// Whether a string is among a plugin's [`PUBLIC_TEXTS`].
pub(crate) fn is_listed(public: Option<&Json>, text: &str) -> bool {
    public.and_then(Json::as_array).is_some_and(|texts| texts.iter().any(|listed| listed == text))
}

/// Adds a digest to `leaves` for each string that contains a secret.
fn find_secrets(
    value: &Json,
    path: &mut Path,
    has_secret: &dyn Fn(&str) -> bool,
    key: &InstanceKey,
    leaves: &mut BTreeMap<Path, Digest>,
) {
    match value {
        Json::String(text) if has_secret(text) => {
            leaves.entry(path.clone()).or_insert_with(|| digest_of(key, value));
        }
        Json::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                path.push(Segment::Index(index));
                find_secrets(item, path, has_secret, key, leaves);
                path.pop();
            }
        }
        Json::Object(members) => {
            for (name, member) in members {
                path.push(Segment::Key(name.as_str().into()));
                find_secrets(member, path, has_secret, key, leaves);
                path.pop();
            }
        }
        _ => {}
    }
}

/// Builds a tree from a value, with the digests in `leaves` at their paths. Missing object members are added.
fn place_leaves(value: Option<Json>, path: &mut Path, leaves: &BTreeMap<Path, Digest>) -> Stored {
    if let Some(digest) = leaves.get(path) {
        return Stored::Leaf(StoredLeaf::Digest(*digest));
    }
    let here = path.clone();
    let depth = here.segments().len();
    // In path order, a path's descendants directly follow it.
    let mut below = leaves.range(&here..).map(|(leaf, _)| leaf).take_while(|leaf| here.contains(leaf));
    let Some(first) = below.next() else { return Stored::Plain(value.unwrap_or_default()) };
    let names = std::iter::once(first).chain(below).filter_map(|leaf| leaf.segments().get(depth));
    match value {
        Some(Json::Array(items)) => {
            let mut placed = Vec::with_capacity(items.len());
            for (index, item) in items.into_iter().enumerate() {
                path.push(Segment::Index(index));
                placed.push(place_leaves(Some(item), path, leaves));
                path.pop();
            }
            Stored::array(placed)
        }
        Some(Json::Object(_)) | None => {
            let mut members = match value {
                Some(Json::Object(members)) => members,
                _ => serde_json::Map::new(),
            };
            let mut placed = IndexMap::new();
            for (name, member) in std::mem::take(&mut members) {
                path.push(Segment::Key(name.as_str().into()));
                placed.insert(name.as_str().into(), place_leaves(Some(member), path, leaves));
                path.pop();
            }
            for name in names {
                let Segment::Key(name) = name else { continue };
                if !placed.contains_key(name) {
                    path.push(Segment::Key(name.clone()));
                    placed.insert(name.clone(), place_leaves(None, path, leaves));
                    path.pop();
                }
            }
            Stored::object(placed)
        }
        // A scalar has no children, so leaves below it are dropped.
        Some(plain) => Stored::Plain(plain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{
        ClientToken, DeletionPolicy, IntentKind, Lookup, Object, OpenIntent, Secret, StepId, TargetRev,
        Timestamp,
    };
    use serde_json::json;

    fn key() -> InstanceKey {
        InstanceKey::from_bytes([7; 32])
    }

    fn concealed(properties: Json, digests: &[(Path, Digest)], places: &[Path], secret: &str) -> Stored {
        let slots = [("s".into(), Secret::new(json!(secret)))].into_iter().collect();
        let places = places.iter().cloned().collect();
        let redactor = OperationRedactor::new(&slots);
        let key = key();
        conceal(
            properties,
            digests,
            Secrecy { places: &places, redactor: &redactor, declared: None, key: &key },
        )
    }

    #[test]
    fn properties_without_secrets_stay_plain() {
        let properties = json!({"a": [1, {"b": "c"}]});
        assert_eq!(
            concealed(properties.clone(), &[], &[Path::of(["x", "y"])], "hunter2hunter2"),
            Stored::Plain(properties)
        );
    }

    #[test]
    fn a_digest_of_a_secret_that_was_left_out_gets_its_place() {
        let digest = digest_of(&key(), &json!("pw"));
        let stored =
            concealed(json!({"a": 1}), &[(Path::of(["login", "password"]), digest)], &[], "hunter2hunter2");
        assert_eq!(
            stored.at(&Path::of(["login", "password"])),
            Some(Stored::Leaf(StoredLeaf::Digest(digest)))
        );
        assert_eq!(stored.at(&Path::of(["a"])), Some(Stored::Plain(json!(1))));
    }

    #[test]
    fn a_value_at_a_place_of_a_secret_becomes_its_digest() {
        let stored =
            concealed(json!({"p": ["x", "short"]}), &[], &[Path::of(["p"]).index(1)], "unrelated-text");
        let digest = digest_of(&key(), &json!("short"));
        assert_eq!(stored.at(&Path::of(["p"]).index(1)), Some(Stored::Leaf(StoredLeaf::Digest(digest))));
    }

    #[test]
    fn a_text_that_holds_a_secret_becomes_a_digest_wherever_it_stands() {
        let stored = concealed(json!({"url": "db://u:hunter2hunter2@h", "n": 1}), &[], &[], "hunter2hunter2");
        assert_eq!(stored.masked(), json!({"url": {"no_echo": true}, "n": 1}));
        assert!(!serde_json::to_string(&stored).unwrap().contains("hunter2"));
    }

    #[test]
    fn a_checksum_that_is_stored_in_the_clear_stays_so_until_its_secret_content_changes() {
        let sent = |text: &str| {
            concealed(json!({ "content": text }), &[], &[Path::of(["content"])], "unrelated-text")
        };
        let mut row = Row::new("row".into(), "stack".into(), "Label".into(), "ACME::Store::Blob".into(), 0);
        let mut hints = PluginHints::default();
        let content = formwork_core_model::ContentHint {
            properties: vec!["content".to_owned()],
            checksums: vec!["sha256".to_owned()],
            ..Default::default()
        };
        hints.add_content(row.type_name.clone(), content);
        row.current = Some(Object {
            native_id: "n".into(),
            type_name: row.type_name.clone(),
            target: TargetRev::default(),
            deletion_policy: DeletionPolicy::Delete,
            sent: sent("old"),
            echo: Stored::Plain(json!({ "sha256": "abc" })),
            observed: None,
            drifted_since: None,
            kept_marks: BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        });
        let checksum = Path::of(["sha256"]);
        assert!(!secret_places(&row, &hints).contains(&checksum));
        for (content, is_secret) in [("old", false), ("new", true)] {
            row.intent = Some(OpenIntent {
                operation: "op".into(),
                step: StepId(0),
                kind: IntentKind::Update,
                attempt: 1,
                generation: row.generation,
                token: ClientToken([0; 32]),
                not_after: Timestamp(0),
                lookup: Lookup::None,
                type_name: row.type_name.clone(),
                target: TargetRev::default(),
                deletion_policy: DeletionPolicy::Delete,
                sent: sent(content),
                native_id: None,
                request_id: None,
            });
            assert_eq!(secret_places(&row, &hints).contains(&checksum), is_secret, "{content}");
        }
    }

    #[test]
    fn a_public_name_that_contains_a_secret_stays_public_where_it_is_repeated() {
        let redactor = OperationRedactor::new(&[("s".into(), Secret::new(json!("orders")))].into());
        let declared = Planned::Plain(json!({ "name": "/orders/queue" }));
        let properties = json!({
            "name": "/orders/queue", "arn": "arn:ssm/orders/queue", "url": "ssm://me:orders@/orders/queue",
            OMITTED_SECRETS: { "value": "ab12" },
        });
        let places = SecretPlaces::new();
        let secrecy =
            Secrecy { places: &places, redactor: &redactor, declared: Some(&declared), key: &key() };
        let secret = formwork_core_model::secret_paths_of(&conceal(properties, &[], secrecy));
        assert_eq!(secret, [Path::of(["url"]), Path::of(["value"])]);
    }

    #[test]
    fn a_digest_below_a_plain_value_changes_nothing() {
        let digest = digest_of(&key(), &json!("pw"));
        let stored = concealed(json!({"a": 1}), &[(Path::of(["a", "b"]), digest)], &[], "hunter2hunter2");
        assert_eq!(stored, Stored::Plain(json!({"a": 1})));
    }
}
