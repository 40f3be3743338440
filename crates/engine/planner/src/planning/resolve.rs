//! Resolves a declaration's values as far as they are known at plan time.
//!
//! A secret resolves to its digest. `answered` is an object's latest properties from its provider. A resource is
//! settled if the plan leaves its properties as they are.

mod computed;
mod dangling;
mod dummy_value;
mod foreseen;
mod from_state;
mod group_outputs;
mod marked;
mod partial_texts;
mod repeated;
mod staying;
mod watched;

pub(crate) use dangling::is_never_reported;
pub(crate) use foreseen::Sources;
pub(crate) use from_state::from_state;
pub(crate) use partial_texts::partial_texts;
pub(crate) use watched::watched_values;

use super::case::DeclaredResource;
use super::consult::ReferenceValues;
use super::draft::{NativeIdEffect, PlanDraft, PlannedOutcome, SecrecyChanges};
use super::in_place::name_paths;
use super::request_index::{Referent, RequestIndex};
use crate::change::{DeclaredProperties, Derivation, DerivationOperand, Member, View, hint};
use crate::opinion::{Opinion, Piece};
use crate::secrecy::Secrecy;
use formwork_core_model::{
    Diagnostic, Diagnostics, Digest, ErrorCode, Expr, ExprLeaf, INPUT_DEPTH, InstanceKey, Json, Object, Part,
    Path, Planned, PlannedLeaf, Ref, RefPath, ResourceDesired, Secret, Segment, Step, Stored, StoredLeaf,
    TargetRev, TextPiece, Visibility, as_text, depth, digest_of, digest_of_part, digest_of_text,
    secret_digest_at,
};
use indexmap::IndexMap;
use rustc_hash::FxHashMap;
use std::borrow::Cow;

/// The source of a secret that the state stores only as a digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SecretSource {
    /// The provider: it keeps its own copy.
    Provider,
    /// There is none, which matters only if the secret must be sent.
    Lost,
    /// There is none and the secret must be sent, so a write-once value is replaced by the declared one.
    MustSend,
}

impl SecretSource {
    /// Whether a value that was sent cannot be recovered.
    pub(crate) fn is_lost(self, value: &Stored) -> bool {
        self != Self::Provider && is_hidden(value)
    }
}

/// Whether only the digest of a value, or of a part of it, is kept.
fn is_hidden(value: &Stored) -> bool {
    value.leaves().any(|leaf| matches!(leaf, StoredLeaf::Digest(_) | StoredLeaf::Held { .. }))
}

/// The value of a reference at plan time.
pub(crate) enum RefValue {
    Value(Json),
    /// A secret, by its digest only.
    Secret(Digest),
    /// Unknown until the plan runs.
    Unknown,
}

/// Resolves the declaration of one resource.
pub(crate) struct Resolver<'r, 'a> {
    pub(crate) index: &'r RequestIndex<'a>,
    pub(crate) planned_outcomes: &'r [Option<PlannedOutcome>],
    /// The steps that those outcomes name.
    pub(crate) steps: &'r [Step],
    /// Providers' opinions on the resources that were planned before this one.
    pub(crate) foreseen: &'r FxHashMap<u32, &'r Opinion>,
    /// The values that become secret in those resources.
    pub(crate) marked: &'r FxHashMap<u32, SecrecyChanges>,
    pub(crate) values: ReferenceValues,
    /// If set, collects the pieces of each secret, for a question to the provider.
    pub(crate) sources: Option<&'r Sources>,
    pub(crate) stack: usize,
    pub(crate) resource: &'a ResourceDesired,
    pub(crate) secrecy: Secrecy<'r>,
    /// Whether the schema has a write-only or opaque key.
    pub(crate) has_private: bool,
    /// The properties that were last sent, for values that are kept.
    pub(crate) previous: Option<&'a Stored>,
    pub(crate) secret_source: SecretSource,
    pub(crate) found: &'r mut Diagnostics,
}

impl<'r, 'a> Resolver<'r, 'a> {
    /// A resolver for the values that a resource's references have after the steps of `draft`.
    pub(crate) fn new(
        draft: &'r PlanDraft<'_, 'a>,
        foreseen: &'r FxHashMap<u32, &'r Opinion>,
        case: &DeclaredResource<'r, 'a>,
        previous: Option<&'a Stored>,
        secret_source: SecretSource,
        found: &'r mut Diagnostics,
    ) -> Self {
        let index = draft.index;
        Self {
            index,
            planned_outcomes: &draft.planned_outcomes,
            steps: &draft.steps,
            foreseen,
            marked: &draft.secrecy_changes,
            values: ReferenceValues::Planned,
            sources: None,
            stack: case.node.stack,
            resource: case.resource(),
            secrecy: index.secrecy(case, previous),
            has_private: index.kind(case.node.kind).has_private,
            previous,
            secret_source,
            found,
        }
    }

    /// The declared properties, as far as they are known.
    pub(crate) fn properties(&mut self) -> DeclaredProperties<'a> {
        match &self.resource.properties {
            Expr::Plain(Json::Object(members)) => DeclaredProperties(
                members.iter().map(|(name, value)| (name.into(), self.literal(name, value))).collect(),
            ),
            Expr::Object(members) => {
                let resolved = members.iter().filter_map(|(name, value)| {
                    let member = match value {
                        Expr::Plain(value) => Some(self.literal(name, value)),
                        value => {
                            let mut path = Path::root().key(name.clone());
                            self.value(value, &mut path).map(|value| Member::Planned(Cow::Owned(value)))
                        }
                    };
                    Some((Cow::Borrowed(&**name), member?))
                });
                DeclaredProperties(resolved.collect())
            }
            // All properties are one expression. No front end produces this, but the model allows it.
            whole => DeclaredProperties::owning(&self.value(whole, &mut Path::root()).unwrap_or_default()),
        }
    }

    /// A literal property: borrowed, unless it contains secrets.
    fn literal(&self, name: &str, value: &'a Json) -> Member<'a> {
        let split = if self.has_private { self.split(value, &Path::of([name])) } else { None };
        split.map_or(Member::Json(value), |split| Member::Planned(Cow::Owned(split)))
    }

    /// Replaces the secrets that the schema implies in a literal with digests; `None` if it has none.
    fn split(&self, value: &Json, path: &Path) -> Option<Planned> {
        self.secrecy.split(value, path, |secret| self.secret_leaf(secret))
    }

    fn secret(&self, value: &Json) -> Planned {
        Planned::Leaf(self.secret_leaf(value))
    }

    /// The digest leaf for a secret. Its plaintext is noted if a question to the provider needs it.
    fn secret_leaf(&self, value: &Json) -> PlannedLeaf {
        let digest = digest_of(self.index.request.key, value);
        self.note_source(digest, || Some(vec![Piece::Value(Secret::new(value.clone()))]));
        PlannedLeaf::Secret(digest)
    }

    /// One value; `None` if its member is dropped.
    fn value(&mut self, expr: &'a Expr, path: &mut Path) -> Option<Planned> {
        match expr {
            Expr::Plain(value) => self.split(value, path).or_else(|| Some(Planned::Plain(value.clone()))),
            Expr::Array(items) => {
                let mut resolved = Vec::with_capacity(items.len());
                for (index, item) in items.iter().enumerate() {
                    path.push(Segment::Index(index));
                    resolved.extend(self.value(item, path));
                    path.pop();
                }
                Some(Planned::array(resolved))
            }
            Expr::Object(members) => {
                let mut resolved = IndexMap::with_capacity(members.len());
                for (name, member) in members {
                    path.push(Segment::Key(name.clone()));
                    let member = self.value(member, path);
                    path.pop();
                    resolved.extend(member.map(|member| (name.clone(), member)));
                }
                Some(Planned::object(resolved))
            }
            Expr::Leaf(leaf) => self.leaf(leaf, path),
        }
    }

    /// Resolves a secret, a reference, a computed value, or a value that is kept from the last write.
    fn leaf(&mut self, leaf: &'a ExprLeaf, path: &mut Path) -> Option<Planned> {
        match leaf {
            ExprLeaf::Secret(value) => Some(self.secret(value.expose())),
            ExprLeaf::Ref(reference) => Some(self.reference(reference, path)),
            ExprLeaf::Template(parts) => Some(self.template(parts, path)),
            ExprLeaf::Formula(formula, operands) => Some(self.computed(formula, operands, path)),
            ExprLeaf::KeepPrevious => {
                let previous = self.previous_at(path)?;
                if self.secret_source.is_lost(&previous) {
                    self.found.push(unavailable(self.index, self.resource, path));
                }
                Some(kept(&previous))
            }
            // `setOnce` keeps the previous value, unless that must be sent and its plaintext is lost.
            ExprLeaf::Once(value) => match self.previous_at(path) {
                Some(previous)
                    if self.secret_source != SecretSource::MustSend
                        || !self.secret_source.is_lost(&previous) =>
                {
                    Some(
                        marked_once(value, &previous)
                            .map_or_else(|| kept(&previous), |plain| self.secret(plain)),
                    )
                }
                _ => self.value(value, path),
            },
        }
    }

    /// The planned value of a reference at `path`: its value, the digest of a secret, or unknown.
    fn reference(&mut self, reference: &Ref, path: &Path) -> Planned {
        let secrecy = self.secrecy;
        let is_secret = |value: Option<&Json>| {
            reference.visibility == Visibility::Opaque || secrecy.hides_reference(path, value)
        };
        match self
            .required(reference, path)
            .or_else(|| self.null_output(reference))
            .or_else(|| self.as_sent(reference, path))
        {
            RefValue::Value(value) if path.segments().len() + depth(&value) > INPUT_DEPTH => {
                self.found.push(self.too_deep(reference, path));
                Planned::default()
            }
            RefValue::Value(value) if is_secret(Some(&value)) => self.secret(&value),
            RefValue::Value(value) => Planned::Plain(value),
            RefValue::Secret(digest) => {
                self.note_source(digest, || Some(vec![self.lent(reference)?]));
                Planned::Leaf(PlannedLeaf::Secret(digest))
            }
            RefValue::Unknown => {
                let secret = is_secret(None);
                let in_part = if secret { None } else { self.partly_known(reference, path.segments().len()) };
                in_part.unwrap_or_else(|| {
                    Planned::Leaf(PlannedLeaf::Unknown { from: vec![reference.clone()], secret })
                })
            }
        }
    }

    /// The error for a value that would make the properties deeper than they may be.
    fn too_deep(&self, reference: &Ref, path: &Path) -> Diagnostic {
        let message = format!(
            "`{reference}` is nested too deeply for `{}.{path}`: properties can have at most {INPUT_DEPTH} \
             levels",
            self.resource.label
        );
        self.index.property_error(self.resource, path, ErrorCode::InputTooLarge, message)
    }

    /// The planned value of a string with references or secrets in it.
    fn template(&mut self, parts: &'a [Part], path: &Path) -> Planned {
        let key = self.index.request.key;
        let mut text = String::new();
        let mut pieces = Vec::new();
        let mut secret = false;
        let mut hidden = false;
        let mut from: Vec<Ref> = Vec::new();
        for part in parts {
            match part {
                Part::Text(literal) => {
                    text.push_str(literal);
                    pieces.push(TextPiece::Text(literal.to_string()));
                }
                Part::Secret(value) => {
                    secret = true;
                    text.push_str(&as_text(value.expose()));
                    pieces.push(TextPiece::Secret(digest_of(key, value.expose())));
                }
                Part::Ref(reference) => {
                    secret |= reference.visibility == Visibility::Opaque;
                    match self.required(reference, path) {
                        RefValue::Value(value) => {
                            text.push_str(&as_text(&value));
                            pieces.push(TextPiece::Text(as_text(&value)));
                        }
                        RefValue::Secret(digest) => {
                            hidden = true;
                            pieces.push(TextPiece::Secret(digest));
                        }
                        RefValue::Unknown if from.contains(reference) => {}
                        RefValue::Unknown => from.push(reference.clone()),
                    }
                }
            }
        }
        if !from.is_empty() {
            let secret = secret || hidden || self.secrecy.hides_template(path, None);
            return Planned::Leaf(PlannedLeaf::Unknown { from, secret });
        }
        // A referenced secret is known only by its digest, so the string's digest is derived from its pieces.
        if hidden {
            let digest = digest_of_text(key, pieces.iter().cloned());
            self.note_source(digest, || match self.previous_at(path) {
                // It was sent in the clear, and a part has only become secret since.
                Some(Stored::Plain(sent)) if spells(&sent, &pieces, key) => {
                    Some(vec![Piece::Value(Secret::new(sent))])
                }
                _ => self.text_pieces(parts),
            });
            return Planned::Leaf(PlannedLeaf::Secret(digest));
        }
        let value = Json::String(text);
        secret |= self.secrecy.hides_template(path, Some(&value));
        if secret { self.secret(&value) } else { Planned::Plain(value) }
    }

    /// Resolves a reference as far as is possible at plan time.
    fn known(&self, reference: &Ref) -> RefValue {
        if self.values == ReferenceValues::DummyValue {
            return self.known_or_dummy_value(reference);
        }
        let referent = self.index.find(self.stack, &reference.to);
        // Find the referenced object, the plan's effect on its id, and whether the referenced value stays. The
        // provider's own prediction takes precedence.
        let (there, identity, settled) = match referent {
            Referent::Node(node) => match self.outcome(node) {
                Some(_) if self.links_groups_by_name(node, reference) => return RefValue::Unknown,
                Some(mut planned_outcome) => {
                    match self.foresee(node, reference) {
                        foreseen::Prediction::Value(known) => return known,
                        foreseen::Prediction::Unchanged => planned_outcome.settled = true,
                        foreseen::Prediction::Nothing => {}
                    }
                    let fixed = match planned_outcome.identity {
                        NativeIdEffect::Stays => {
                            self.is_fixed(node, &reference.path)
                                || self.stays_through_marking(node, reference)
                                || self.is_left_unchanged(planned_outcome, reference)
                        }
                        NativeIdEffect::Renamed => match self.new_name(node, &reference.path) {
                            Some(name) => return select(name, reference.json.as_ref()),
                            None => self.is_declared_fixed(node, &reference.path),
                        },
                        NativeIdEffect::MayChange | NativeIdEffect::Changes => {
                            match self.repeated_value(node, reference) {
                                Some(value) => return select(value, reference.json.as_ref()),
                                None => false,
                            }
                        }
                    };
                    let settled = planned_outcome.settled || fixed;
                    if !settled && let Some(object) = self.object_that_keeps(node, reference) {
                        (Some((object, &object.echo)), planned_outcome.identity, true)
                    } else {
                        (self.index.object_of(node), planned_outcome.identity, settled)
                    }
                }
                None => return RefValue::Unknown,
            },
            Referent::Row(row) => (self.index.row_object(row), NativeIdEffect::Stays, true),
            Referent::Nothing | Referent::Several => return RefValue::Unknown,
        };
        // Take the value from the object as it is, provided that it stays.
        let Some((object, answered)) = there else { return RefValue::Unknown };
        let part = match &reference.path {
            RefPath::NativeId if identity == NativeIdEffect::Stays => {
                return select(Json::from(object.native_id.as_str()), reference.json.as_ref());
            }
            RefPath::Property(path) if settled => descend(View::of(answered), path.segments()),
            RefPath::Output(name) if settled => View::of(answered).member(name),
            _ => None,
        };
        // A value that this plan makes secret is already compared by its digest.
        if !matches!(part, None | Some(View::Digest(_) | View::Json(Json::Null)))
            && let Some(digest) = self.marked_digest(referent, reference, answered)
        {
            return RefValue::Secret(self.part(digest, reference));
        }
        match part {
            Some(View::Digest(digest)) => match self
                .sent_in_plaintext(reference, object, digest)
                .or_else(|| self.unmarked_value(referent, reference, digest))
            {
                Some(given) => select(given, reference.json.as_ref()),
                None => RefValue::Secret(self.part(digest, reference)),
            },
            Some(View::Json(value)) => self
                .with_secret_part(reference, answered)
                .or_else(|| select(value.clone(), reference.json.as_ref())),
            // An object without a target has no provider to fetch a secret from.
            Some(_) if object.target == TargetRev::default() => RefValue::Unknown,
            Some(_) => self.with_secret_part(reference, answered),
            None if settled => self.held_by_provider(reference, object, answered),
            None => RefValue::Unknown,
        }
    }

    /// Resolves a value that contains a secret or lies in one, or that a response leaves out as a secret.
    fn with_secret_part(&self, reference: &Ref, answered: &Stored) -> RefValue {
        if answered.as_plain().is_some() {
            return RefValue::Unknown;
        }
        let digest = reference
            .path
            .property()
            .and_then(|path| secret_digest_at(answered, &path, self.index.request.key));
        digest.map_or(RefValue::Unknown, |digest| RefValue::Secret(self.part(digest, reference)))
    }

    /// The sent plaintext of a value that the response shows only as a digest, because it equals a secret
    /// elsewhere.
    fn sent_in_plaintext(&self, reference: &Ref, object: &Object, shown: Digest) -> Option<Json> {
        let RefPath::Property(path) = &reference.path else { return None };
        let given = subtree(&object.sent, path.segments()).filter(|given| !is_hidden(given))?;
        let given = given.comparable();
        (digest_of(self.index.request.key, &given) == shown).then_some(given)
    }

    /// Whether the referenced value stays as long as the native id does: it is create-only, the id or a name.
    fn is_fixed(&self, node: u32, asked: &RefPath) -> bool {
        self.is_declared_fixed(node, asked)
            || self.identifies(node, asked)
            || self.name_path(node, asked).is_some()
    }

    /// The path of the referenced property, if changing it renames the object.
    fn name_path(&self, node: u32, asked: &RefPath) -> Option<Path> {
        let kind = self.index.kind(self.index.node(node).kind);
        let is_asked = |path: &&Path| match asked {
            RefPath::Property(asked) => asked == *path,
            RefPath::Output(name) => matches!(path.segments(), [Segment::Key(key)] if key == name),
            RefPath::NativeId => false,
        };
        name_paths(kind.schema()?, kind.capabilities()?).find(is_asked).cloned()
    }

    /// The declared name of an object that is renamed, if the reference asks for that and it is a literal.
    fn new_name(&self, node: u32, asked: &RefPath) -> Option<Json> {
        self.index.node(node).resource.properties.at(&self.name_path(node, asked)?)?.into_plain()
    }

    /// Whether the referenced value equals the object's native id.
    fn identifies(&self, node: u32, asked: &RefPath) -> bool {
        let Some((object, answered)) = self.index.object_of(node) else { return false };
        let value = match asked {
            RefPath::Property(path) => descend(View::of(answered), path.segments()),
            RefPath::Output(name) => View::of(answered).member(name),
            RefPath::NativeId => return true,
        };
        matches!(value, Some(View::Json(Json::String(text))) if *text == *object.native_id.as_str())
    }

    /// Whether the referenced property is create-only in its type's schema.
    fn is_declared_fixed(&self, node: u32, asked: &RefPath) -> bool {
        let Some(name) = asked.top_level_name() else { return false };
        let kind = self.index.node(node).kind;
        self.index.kind(kind).schema().is_some_and(|schema| hint(schema, name).create_only)
    }

    /// Resolves a property that the response lacks: a write-only one to its sent value, and a secret that
    /// only the provider holds to a marker digest.
    fn held_by_provider(&self, reference: &Ref, object: &Object, answered: &Stored) -> RefValue {
        if !object.lends_secrets() {
            return RefValue::Unknown;
        }
        let Some(path) = reference.path.property() else { return RefValue::Unknown };
        if reference.visibility != Visibility::Opaque {
            match subtree(&object.sent, path.segments()) {
                Some(Stored::Leaf(StoredLeaf::Sealed { .. })) => {}
                Some(Stored::Plain(sent) | Stored::Leaf(StoredLeaf::Resolved { sent, .. })) => {
                    return select(sent, reference.json.as_ref());
                }
                _ => return self.with_secret_part(reference, answered),
            }
        }
        let request = self.index.request;
        let row = self.index.row_of(self.index.find(self.stack, &reference.to));
        let mark = row.and_then(|row| row.secret_fingerprint(request.key, &path));
        RefValue::Secret(
            self.part(mark.unwrap_or_else(|| object.secret_fingerprint(request.key, &path)), reference),
        )
    }

    /// The digest for the part of a secret that a reference selects.
    fn part(&self, whole: Digest, reference: &Ref) -> Digest {
        let part = reference.json.as_ref();
        part.map_or(whole, |part| digest_of_part(self.index.request.key, whole, part))
    }

    /// Resolves a reference to its previously sent value, if its resource is unchanged and the state lacks
    /// the property.
    fn as_sent(&self, reference: &Ref, path: &Path) -> RefValue {
        let settled = match self.index.find(self.stack, &reference.to) {
            Referent::Node(node) => self.outcome(node).is_some_and(|planned_outcome| planned_outcome.settled),
            Referent::Row(_) => true,
            Referent::Nothing | Referent::Several => false,
        };
        if !settled || reference.path == RefPath::NativeId {
            return RefValue::Unknown;
        }
        match self.previous_at(path) {
            Some(Stored::Leaf(StoredLeaf::Resolved { reference: before, sent })) if *before == *reference => {
                RefValue::Value(sent)
            }
            _ => RefValue::Unknown,
        }
    }

    /// The value that was last sent at a path.
    fn previous_at(&self, path: &Path) -> Option<Stored> {
        subtree(self.previous?, path.segments())
    }
}

/// Whether a text that was sent in the clear consists of these pieces.
fn spells(sent: &Json, pieces: &[TextPiece], key: &InstanceKey) -> bool {
    let ingredient = |piece: &TextPiece| match piece {
        TextPiece::Text(text) => DerivationOperand::public(text.as_str().into(), None),
        TextPiece::Secret(digest) => DerivationOperand::secret(*digest, None),
    };
    let ingredients: Vec<DerivationOperand> = pieces.iter().map(ingredient).collect();
    Derivation::Text.yields(&ingredients, &Stored::Plain(sent.clone()), None, key)
}

/// The first value of a `setOnce`, if it was stored in the clear and is now declared as a secret.
pub(super) fn marked_once<'p>(declared: &Expr, previous: &'p Stored) -> Option<&'p Json> {
    if matches!(declared, Expr::Leaf(ExprLeaf::Secret(_))) { previous.as_plain() } else { None }
}

/// A previous value that is reused.
fn kept(value: &Stored) -> Planned {
    value.map_leaves(|_, leaf| match leaf {
        StoredLeaf::Resolved { sent, .. } => Planned::Plain(sent.clone()),
        StoredLeaf::Sealed { digest, .. } => Planned::Leaf(PlannedLeaf::Secret(*digest)),
        StoredLeaf::Digest(digest) | StoredLeaf::Held { digest, .. } => {
            Planned::Leaf(PlannedLeaf::Kept(*digest))
        }
    })
}

impl RefValue {
    /// This value, or the result of `other` if this one is unknown.
    fn or_else(self, other: impl FnOnce() -> Self) -> Self {
        if matches!(self, Self::Unknown) { other() } else { self }
    }
}

/// The error for a kept value that must be sent but whose plaintext is unavailable.
pub(crate) fn unavailable(index: &RequestIndex<'_>, resource: &ResourceDesired, path: &Path) -> Diagnostic {
    let message = format!(
        "`{}.{path}` keeps its previous value, but its plaintext is no longer available",
        resource.label
    );
    index
        .property_error(resource, path, ErrorCode::SecretUnavailableDiagnostic, message)
        .hint("supply the value again")
}

/// The part of a stored value at a path; only the part is cloned.
pub(crate) fn subtree(stored: &Stored, segments: &[Segment]) -> Option<Stored> {
    let Some((first, rest)) = segments.split_first() else { return Some(stored.clone()) };
    match (stored, first) {
        (Stored::Plain(value), _) => {
            let path: Path = segments.iter().cloned().collect();
            path.get(value).cloned().map(Stored::Plain)
        }
        (Stored::Object(members), Segment::Key(name)) => subtree(members.get(name)?, rest),
        (Stored::Array(items), Segment::Index(index)) => subtree(items.get(*index)?, rest),
        _ => None,
    }
}

/// The value at a path. In a list, a numeric key counts as an index.
fn descend<'v>(view: View<'v, StoredLeaf>, segments: &[Segment]) -> Option<View<'v, StoredLeaf>> {
    segments.iter().try_fold(view, |view, segment| match segment {
        Segment::Key(name) if view.item_count().is_none() => view.member(name),
        segment => view.items().nth(segment.position()?),
    })
}

/// Like [`select_part`]; a missing part is unknown.
fn select(value: Json, part: Option<&Path>) -> RefValue {
    select_part(value, part).map_or(RefValue::Unknown, RefValue::Value)
}

/// Selects a part of a value, which may be JSON data or a string of JSON. Without `part`, returns the whole
/// value.
pub fn select_part(value: Json, part: Option<&Path>) -> Option<Json> {
    let Some(part) = part else { return Some(value) };
    let whole = match &value {
        Json::String(text) => serde_json::from_str(text).ok(),
        _ => Some(value),
    };
    whole.and_then(|whole| part.get(&whole).cloned())
}
