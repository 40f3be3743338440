//! The properties that a step sends: its inputs with references resolved against the rows, in the form that the
//! ledger stores, and the slots where the driver fills in secrets.
//!
//! The ledger is Formwork's state. It stores a secret as a digest, or sealed (encrypted) in a slot. An opaque
//! reference is one that is declared secret.

mod computed;
mod marked;

use crate::{SecretFill, SecretOutput, SecretPiece};
use formwork_core_model::{
    BoundRef, Digest, ErrorCode, Failure, INPUT_DEPTH, InputLeaf, InputPart, Inputs, InstanceKey, Json,
    Object, Path, Planned, PlannedLeaf, Ref, RefPath, Row, RowRef, Schema, SecretKeeping, Segment, Stored,
    StoredLeaf, TargetRev, TextPiece, Visibility, as_text, depth, digest_of, digest_of_part, digest_of_text,
    group, omits_secret, same, secret_digest_at,
};
use formwork_planner::select_part;
use std::convert::Infallible;

/// Finds the row for one of the plan's row references.
pub(crate) type Rows<'a, 'r> = &'a dyn Fn(&RowRef) -> Option<&'r Row>;

/// The resolved properties that a step will send.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResolvedProperties {
    /// The properties as the row stores them.
    pub(crate) sent: Stored,
    /// The secrets that the driver fills in.
    pub(crate) fills: Vec<SecretFill>,
    /// The paths of secrets whose value at the provider must stay.
    pub(crate) kept: Vec<Path>,
    /// The values that equal the last sent ones, although their secrecy makes them compare differently.
    pub(crate) same_values: Vec<(Path, Stored)>,
    /// The result of the guard's read.
    pub(crate) observed: Option<Stored>,
}

/// Why a reference has no value that can be sent.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(crate) enum Unresolved {
    /// The referenced object or value does not exist.
    #[error("Unresolved ref: {0}")]
    Missing(Ref),
    /// It is a secret output of a group, and the reference is not opaque.
    #[error("`{0}` is a secret: add `.opaque` to the reference")]
    NotOpaque(Ref),
    /// It is a secret whose plaintext is unavailable.
    #[error("`{0}` is a secret whose plaintext is no longer available")]
    Unavailable(Ref),
    /// Its value would make the properties deeper than they may be.
    #[error("`{0}` is nested too deeply for `{1}`: properties can have at most {INPUT_DEPTH} levels")]
    TooDeep(Ref, Path),
    /// A formula fails on its value.
    #[error("{0}")]
    NotComputed(String),
}

impl Unresolved {
    pub(crate) fn failure(&self) -> Failure {
        let code = match self {
            Self::Missing(_) => ErrorCode::Unknown,
            Self::Unavailable(_) => ErrorCode::SecretUnavailable,
            Self::NotOpaque(_) | Self::TooDeep(..) | Self::NotComputed(_) => ErrorCode::ValidationFailed,
        };
        Failure::new(code, self.to_string())
    }
}

/// Resolves the inputs of one step.
pub(crate) struct Resolver<'a, 'r> {
    pub(crate) rows: Rows<'a, 'r>,
    pub(crate) key: &'a InstanceKey,
    /// The schema, which makes some properties secret regardless of the declaration.
    pub(crate) schema: &'a Schema,
    pub(crate) keeping: SecretKeeping,
    /// The last sent properties. A reference to a value that the ledger lacks resolves to its value in these.
    pub(crate) previous: Option<&'a Stored>,
    /// The planned properties. They have the digests of secret strings, whose plaintext only the planner saw.
    pub(crate) after: Option<&'a Planned>,
}

impl Resolver<'_, '_> {
    /// Resolves all inputs, or returns the first reference that cannot be resolved.
    pub(crate) fn resolve(&self, inputs: &Inputs) -> Result<ResolvedProperties, Unresolved> {
        let mut fills = Vec::new();
        let mut kept = Vec::new();
        let sent = inputs.try_map(&mut |path, leaf| {
            Ok(Some(match leaf {
                InputLeaf::Ref(bound) => self.reference(bound, path, &mut fills)?,
                InputLeaf::Template(parts) => self.template(parts, path, &mut fills)?,
                InputLeaf::Formula(formula, operands) => {
                    self.computed(formula.clone(), operands, path, &mut fills)?
                }
                InputLeaf::Secret { slot, digest } => {
                    fills.push(SecretFill {
                        path: path.clone(),
                        pieces: vec![SecretPiece::Slot(slot.clone())],
                    });
                    Stored::Leaf(match self.keeping {
                        SecretKeeping::Provider => StoredLeaf::Digest(*digest),
                        SecretKeeping::Ledger => StoredLeaf::Sealed { slot: slot.clone(), digest: *digest },
                    })
                }
                InputLeaf::Kept(digest) => {
                    kept.push(path.clone());
                    Stored::Leaf(StoredLeaf::Digest(*digest))
                }
            }))
        })?;
        let sent = sent.unwrap_or_else(Stored::empty_object);
        let same_values = self.same_values(inputs, &sent);
        Ok(ResolvedProperties { sent, fills, kept, same_values, observed: None })
    }

    /// Whether a reference or a template is secret because of its path. At a write-only key of a plugin's
    /// type the plan decides; a value that was unknown to the plan is secret only if it is a string.
    fn is_private(&self, path: &Path, is_string: bool) -> bool {
        if formwork_planner::is_write_only(self.schema, path) {
            return match self.after.and_then(|after| after.at(path)) {
                Some(Planned::Leaf(PlannedLeaf::Unknown { secret, .. })) => secret && is_string,
                Some(planned) => planned.as_plain().is_none(),
                None => is_string,
            };
        }
        let Some(Segment::Key(name)) = path.segments().first() else { return false };
        self.schema.property(name).is_some_and(|property| property.hint.write_only || property.hint.opaque)
    }

    /// Resolves a reference at `path` to its stored form. If the value is secret, adds a fill and returns only a
    /// digest.
    fn reference(
        &self,
        bound: &BoundRef,
        path: &Path,
        fills: &mut Vec<SecretFill>,
    ) -> Result<Stored, Unresolved> {
        let value = match self.value(bound, Some(path)) {
            Err(unresolved) => {
                let (output, digest) = self.secret_output(bound).ok_or(unresolved)?;
                fills.push(SecretFill {
                    path: path.clone(),
                    pieces: vec![SecretPiece::Output(Box::new(output))],
                });
                return Ok(self.held(bound, digest));
            }
            Ok(value) => value,
        };
        if path.segments().len() + depth(&value) > INPUT_DEPTH {
            return Err(Unresolved::TooDeep(Ref::clone(&bound.reference), path.clone()));
        }
        let secret =
            self.is_private(path, value.is_string()) || bound.reference.visibility == Visibility::Opaque;
        if !secret || value.is_null() {
            return Ok(Stored::Leaf(StoredLeaf::Resolved {
                reference: bound.reference.clone(),
                sent: value,
            }));
        }
        // The value is not sealed in a slot, because it is resolved again for each call.
        let digest = digest_of(self.key, &value);
        fills.push(SecretFill { path: path.clone(), pieces: vec![SecretPiece::Shown(as_text(&value))] });
        Ok(self.held(bound, digest))
    }

    /// The stored form of another row's secret: the row that holds it, and its digest.
    fn held(&self, bound: &BoundRef, digest: Digest) -> Stored {
        Stored::Leaf(match (self.rows)(&bound.row) {
            Some(row) => StoredLeaf::Held { reference: bound.reference.clone(), row: row.id.clone(), digest },
            None => StoredLeaf::Digest(digest),
        })
    }

    /// Resolves an interpolated string at `path`. If any part is secret, the whole string is: it gets a fill, and only
    /// its digest is stored.
    fn template(
        &self,
        parts: &[InputPart],
        path: &Path,
        fills: &mut Vec<SecretFill>,
    ) -> Result<Stored, Unresolved> {
        let mut pieces = Pieces::default();
        let mut secret = self.is_private(path, true);
        for part in parts {
            match part {
                InputPart::Text(text) => pieces.text(text),
                InputPart::Ref(bound) => {
                    secret |= bound.reference.visibility == Visibility::Opaque;
                    match self.value(bound, None) {
                        Ok(value) => pieces.text(&as_text(&value)),
                        Err(unresolved) => {
                            let (output, digest) = self.secret_output(bound).ok_or(unresolved)?;
                            secret = true;
                            pieces.list.push(SecretPiece::Output(Box::new(output)));
                            pieces.digests.push(digest);
                        }
                    }
                }
                InputPart::Secret { slot, digest } => {
                    secret = true;
                    pieces.list.push(SecretPiece::Slot(slot.clone()));
                    pieces.digests.push(*digest);
                }
            }
        }
        if !secret {
            return Ok(Stored::Plain(Json::String(pieces.into_text())));
        }
        let digest = self.digest(&pieces, path);
        fills.push(SecretFill { path: path.clone(), pieces: pieces.list });
        Ok(Stored::Leaf(StoredLeaf::Digest(digest)))
    }

    /// The digest of a secret string: the planner's or, if its references were unknown at plan time, one
    /// derived from its pieces.
    fn digest(&self, pieces: &Pieces, path: &Path) -> Digest {
        if pieces.digests.is_empty() {
            return digest_of(self.key, &Json::String(pieces.clone().into_text()));
        }
        let planned = self.after.and_then(|after| after.at(path));
        match planned {
            Some(Planned::Leaf(PlannedLeaf::Secret(digest))) => digest,
            _ => digest_of_text(self.key, pieces.shape()),
        }
    }

    /// The plaintext value of a reference. If the referenced row lacks the value, falls back to the one that was last
    /// sent at the path `at`.
    fn value(&self, bound: &BoundRef, at: Option<&Path>) -> Result<Json, Unresolved> {
        match value_of(self.rows, bound) {
            Err(Unresolved::Missing(reference)) if self.is_secret_output(bound) => {
                Err(Unresolved::NotOpaque(reference))
            }
            Err(Unresolved::Missing(reference)) => {
                self.as_sent(bound, at).ok_or(Unresolved::Missing(reference))
            }
            Err(Unresolved::Unavailable(reference)) => {
                self.sent_in_plaintext(bound).ok_or(Unresolved::Unavailable(reference))
            }
            other => other,
        }
    }

    /// The sent plaintext of a value that the response shows only as a digest, because it equals a secret
    /// elsewhere.
    fn sent_in_plaintext(&self, bound: &BoundRef) -> Option<Json> {
        let RefPath::Property(path) = &bound.reference.path else { return None };
        let object = (self.rows)(&bound.row)?.current.as_ref()?;
        let shown = digest_part(&object.echo, path)?;
        let Plaintext::Clear(given) = plaintext(&part(&object.sent, path.segments())?) else { return None };
        let is_same = digest_of(self.key, &given) == shown;
        is_same.then(|| select_part(given, bound.reference.json.as_ref())).flatten()
    }

    /// A secret that another object's provider holds, with its digest; `None` if the reference is not to such
    /// a secret.
    fn secret_output(&self, bound: &BoundRef) -> Option<(SecretOutput, Digest)> {
        let Ref { path, json, visibility, .. } = &*bound.reference;
        let row = (self.rows)(&bound.row)?;
        let object = row.current.as_ref().filter(|object| object.lends_secrets())?;
        let path = path.property()?;
        let sealed = match part(&object.sent, path.segments()) {
            Some(StoredPart::Tree(Stored::Leaf(StoredLeaf::Sealed { slot, .. }))) => {
                Some((row.id.clone(), slot.clone()))
            }
            _ => None,
        };
        // Only an opaque reference, or one to a declared secret, may name a value of which the response says nothing.
        let is_marked = *visibility == Visibility::Opaque || sealed.is_some();
        let whole = if is_marked && part(&object.echo, path.segments()).is_none() {
            row.secret_fingerprint(self.key, &path)?
        } else {
            digest_part(&object.echo, &path).or_else(|| secret_digest_at(&object.echo, &path, self.key))?
        };
        let digest = json.as_ref().map_or(whole, |part| digest_of_part(self.key, whole, part));
        let output = SecretOutput {
            label: row.label.clone(),
            row: row.id.clone(),
            stack: row.stack.clone(),
            type_name: object.type_name.clone(),
            native_id: object.native_id.clone(),
            target: object.target.clone(),
            path,
            json: json.clone(),
            sealed,
        };
        Some((output, digest))
    }

    /// Whether a reference that is not opaque names a secret output of a group.
    fn is_secret_output(&self, bound: &BoundRef) -> bool {
        let Ref { path: RefPath::Property(path), visibility: Visibility::Clear, .. } = &*bound.reference
        else {
            return false;
        };
        let object = (self.rows)(&bound.row).and_then(|row| row.current.as_ref());
        object.zip(path.segments().get(1)).is_some_and(|(object, name)| {
            let mark = [Segment::Key(group::secret_marks_property(&object.type_name).into()), name.clone()];
            part(&object.echo, &mark).is_some()
        })
    }

    /// Whether the plan waited for a part of a property, and the property came without it.
    fn has_vanished(&self, bound: &BoundRef, at: &Path) -> bool {
        let RefPath::Property(path) = &bound.reference.path else { return false };
        let object = (self.rows)(&bound.row).and_then(|row| row.current.as_ref());
        matches!(self.after.and_then(|after| after.at(at)), Some(Planned::Leaf(PlannedLeaf::Unknown { .. })))
            && object
                .zip(path.segments().get(..1))
                .is_some_and(|(object, name)| part(&object.echo, name).is_some())
    }

    /// The value that a reference had when it was last sent, for a property that the ledger lacks.
    fn as_sent(&self, bound: &BoundRef, at: Option<&Path>) -> Option<Json> {
        if bound.reference.path == RefPath::NativeId || self.has_vanished(bound, at?) {
            return None;
        }
        match part(self.previous?, at?.segments())? {
            StoredPart::Tree(Stored::Leaf(StoredLeaf::Resolved { reference, sent }))
                if *reference == bound.reference =>
            {
                Some(sent.clone())
            }
            _ => None,
        }
    }
}

/// The plaintext value of a reference, from the ledger.
pub(crate) fn value_of(rows: Rows<'_, '_>, bound: &BoundRef) -> Result<Json, Unresolved> {
    let missing = || Unresolved::Missing(Ref::clone(&bound.reference));
    let object = rows(&bound.row).and_then(|row| row.current.as_ref()).ok_or_else(missing)?;
    let found = look_up(object, &bound.reference.path)
        .or_else(|| as_written(object, &bound.reference))
        .or_else(|| is_omitted(object, &bound.reference.path).then_some(Plaintext::Hidden));
    match found.ok_or_else(missing)? {
        Plaintext::Clear(value) => select_part(value, bound.reference.json.as_ref()).ok_or_else(missing),
        Plaintext::Hidden => Err(Unresolved::Unavailable(Ref::clone(&bound.reference))),
    }
}

/// The value of a reference to a row, if the ledger has it in plaintext. Such a value is visible there even
/// if it is also used in a secret.
pub fn shown_by(row: &Row, reference: &Ref) -> Option<Json> {
    match look_up(row.current.as_ref()?, &reference.path)? {
        Plaintext::Clear(value) => select_part(value, reference.json.as_ref()),
        Plaintext::Hidden => None,
    }
}

/// The pieces of a string.
#[derive(Clone, Debug, Default)]
struct Pieces {
    list: Vec<SecretPiece>,
    digests: Vec<Digest>,
}

impl Pieces {
    /// Appends literal text, merging it with a preceding text piece.
    fn text(&mut self, text: &str) {
        match self.list.last_mut() {
            Some(SecretPiece::Text(last)) => last.push_str(text),
            _ => self.list.push(SecretPiece::Text(text.to_owned())),
        }
    }

    /// Concatenates the plaintext pieces, and leaves out the secret ones.
    fn into_text(self) -> String {
        let texts = self.list.into_iter().map(|piece| match piece {
            SecretPiece::Text(text) | SecretPiece::Shown(text) => text,
            _ => String::new(),
        });
        texts.collect()
    }

    /// The pieces with each secret replaced by its digest.
    fn shape(&self) -> impl Iterator<Item = TextPiece> {
        let mut digests = self.digests.iter();
        self.list.iter().filter_map(move |piece| match piece {
            SecretPiece::Text(text) | SecretPiece::Shown(text) => Some(TextPiece::Text(text.clone())),
            SecretPiece::Slot(_) | SecretPiece::Output(_) => digests.next().copied().map(TextPiece::Secret),
            SecretPiece::Formula(_) | SecretPiece::Operand(_) => None,
        })
    }
}

/// A stored value as plaintext, unless it contains a secret.
enum Plaintext {
    Clear(Json),
    Hidden,
}

/// The value at a reference's path: in the object's last response or, failing that, in its last observation.
fn look_up(object: &Object, path: &RefPath) -> Option<Plaintext> {
    let own;
    let segments = match path {
        RefPath::NativeId => return Some(Plaintext::Clear(Json::from(object.native_id.as_str()))),
        RefPath::Property(path) => path.segments(),
        RefPath::Output(name) => {
            own = [Segment::Key(name.clone())];
            &own
        }
    };
    let observed = object.observed.as_ref().map(|(seen, _)| seen);
    let found = part(&object.echo, segments).or_else(|| part(observed?, segments))?;
    Some(if is_omitted(object, path) { Plaintext::Hidden } else { plaintext(&found) })
}

/// Whether the provider's response leaves out a value, or a part of it, as a secret.
fn is_omitted(object: &Object, path: &RefPath) -> bool {
    match path {
        RefPath::NativeId => false,
        RefPath::Property(path) => omits_secret(&object.echo, path),
        RefPath::Output(name) => omits_secret(&object.echo, &Path::of([name])),
    }
}

/// The sent value of a write-only property that is not secret, because no response includes it.
fn as_written(object: &Object, reference: &Ref) -> Option<Plaintext> {
    if reference.visibility == Visibility::Opaque || object.target == TargetRev::default() {
        return None;
    }
    Some(plaintext(&part(&object.sent, reference.path.property()?.segments())?))
}

/// The plaintext of a stored part, or `Hidden` if it contains a secret.
fn plaintext(found: &StoredPart<'_>) -> Plaintext {
    match *found {
        StoredPart::Json(value) => Plaintext::Clear(value.clone()),
        StoredPart::Tree(tree) if has_secret(tree) => Plaintext::Hidden,
        StoredPart::Tree(tree) => Plaintext::Clear(tree.comparable()),
    }
}

fn has_secret(tree: &Stored) -> bool {
    let mut hidden = false;
    tree.for_each_leaf(&mut |_, leaf| hidden |= !matches!(leaf, StoredLeaf::Resolved { .. }));
    hidden
}

/// A borrowed part of a stored value.
enum StoredPart<'a> {
    Json(&'a Json),
    Tree(&'a Stored),
}

impl StoredPart<'_> {
    fn comparable(&self) -> Json {
        match self {
            Self::Json(value) => (*value).clone(),
            Self::Tree(tree) => tree.comparable(),
        }
    }
}

/// The part of a stored value at a path. The path may continue into plain JSON and resolved references.
fn part<'a>(stored: &'a Stored, segments: &[Segment]) -> Option<StoredPart<'a>> {
    let mut tree = stored;
    for (depth, segment) in segments.iter().enumerate() {
        tree = match (tree, segment) {
            (Stored::Plain(value) | Stored::Leaf(StoredLeaf::Resolved { sent: value, .. }), _) => {
                let rest: Path = segments[depth..].iter().cloned().collect();
                return rest.get(value).map(StoredPart::Json);
            }
            (Stored::Object(members), Segment::Key(name)) => members.get(name)?,
            (Stored::Array(items), segment) => items.get(segment.position()?)?,
            _ => return None,
        };
    }
    Some(match tree {
        Stored::Plain(value) => StoredPart::Json(value),
        other => StoredPart::Tree(other),
    })
}

/// The comparable form of a part, for uniqueness and native ids.
pub(crate) fn comparable_part(stored: &Stored, path: &Path) -> Option<Json> {
    part(stored, path.segments()).map(|found| found.comparable())
}

/// The digest of the secret at a path.
pub(crate) fn digest_part(stored: &Stored, path: &Path) -> Option<Digest> {
    match part(stored, path.segments())? {
        StoredPart::Tree(Stored::Leaf(leaf)) => leaf.digest(),
        _ => None,
    }
}

/// Converts prepared properties to the form that the change rule compares.
pub(crate) fn as_planned(prepared: &ResolvedProperties) -> Planned {
    let planned: Result<_, Infallible> = prepared.sent.try_map(&mut |path, leaf| {
        Ok(Some(match leaf {
            StoredLeaf::Resolved { sent, .. } => Planned::Plain(sent.clone()),
            StoredLeaf::Sealed { digest, .. }
            | StoredLeaf::Digest(digest)
            | StoredLeaf::Held { digest, .. } => {
                let is_kept = prepared.kept.contains(path);
                Planned::Leaf(if is_kept { PlannedLeaf::Kept(*digest) } else { PlannedLeaf::Secret(*digest) })
            }
        }))
    });
    let Ok(planned) = planned;
    planned.unwrap_or_else(Planned::empty_object)
}

/// Whether a reference that `listed` accepts resolves to a different value than before.
pub(crate) fn references_changed(
    inputs: &Inputs,
    now: &Stored,
    before: &Stored,
    listed: impl Fn(&BoundRef) -> bool,
) -> bool {
    let mut changed = false;
    inputs.for_each_leaf(&mut |path, leaf| {
        let concerns = match leaf {
            InputLeaf::Ref(bound) => listed(bound),
            InputLeaf::Template(parts) | InputLeaf::Formula(_, parts) => {
                parts.iter().any(|part| matches!(part, InputPart::Ref(bound) if listed(bound)))
            }
            InputLeaf::Secret { .. } | InputLeaf::Kept(_) => false,
        };
        if !changed && concerns {
            changed = match (comparable_part(now, path), comparable_part(before, path)) {
                (Some(now), Some(before)) => !same(&now, &before),
                _ => true,
            };
        }
    });
    changed
}
