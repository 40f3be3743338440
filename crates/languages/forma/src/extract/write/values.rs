//! Converts the values of existing resources to Pkl expressions of the types that their schema expects.

use super::index::{ANYTHING, Index};
use super::references::Referents;
use super::symbols::Symbols;
use super::tree::{ClassName, Code, Member, MemberKind, Piece};
use super::{Loss, Observed, ObservedLeaf, SecretsAs};
use crate::extract::{Alternative, Kind, TypeShape};
use formwork_core_model::Json;
use formwork_core_model::setting_names::{holds_headers, is_connection_string, is_sealed_in_targets};
use pkl_data::text::decapitalize;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum nesting depth of a value. Deeper values could not be read back.
const MAX_DEPTH: usize = 150;

/// Why a value can't be written, as a sentence without a full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Unwritable {
    /// The path of the problem, relative to the value.
    pub(super) path: Vec<String>,
    pub(super) message: String,
    /// Whether the only reason is a secret in the value.
    pub(super) is_secret: bool,
}

impl Unwritable {
    pub(super) fn new(message: impl Into<String>) -> Self {
        Self { path: Vec::new(), message: message.into(), is_secret: false }
    }

    /// Prepends a segment to the path of the problem.
    fn within(mut self, segment: &str) -> Self {
        self.path.insert(0, segment.to_owned());
        self
    }
}

/// An expression, with the comments to put before it.
pub(super) struct WrittenValue {
    pub(super) code: Code,
    pub(super) notes: Vec<String>,
}

impl From<Code> for WrittenValue {
    fn from(code: Code) -> Self {
        Self { code, notes: Vec::new() }
    }
}

pub(super) type WriteResult = Result<WrittenValue, Unwritable>;

/// The naming of an object's properties in its sent form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Keys {
    /// Their keys on the wire.
    #[default]
    Wire,
    /// Their capitalised names, which a transformation produces.
    Capitalized,
}

/// The context in which a value is written.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about a place")]
pub(super) struct ValueContext {
    /// Whether an object's class can be inferred here, and so omitted.
    pub(super) infers: bool,
    /// Whether the value is a secret.
    pub(super) secret: bool,
    /// Whether the property is write-only, so that a string here is implicitly secret.
    pub(super) write_only: bool,
    /// Whether the value passes through a transformation, which knows nothing of `keepStored`.
    pub(super) transformed: bool,
    pub(super) keys: Keys,
    /// The naming for the objects inside a collection.
    pub(super) element_keys: Keys,
    pub(super) depth: usize,
}

/// The side effects of writing a value, which are rolled back if the attempt is abandoned.
#[derive(Clone, Debug, Default)]
pub(super) struct WriteFindings {
    /// The values that are not written faithfully: the path, the kind of loss and the reason.
    pub(super) losses: Vec<(String, Loss, String)>,
    /// The resources that are referred to.
    pub(super) uses: Vec<usize>,
    /// How many keys would be missing or added if the text were read again.
    pub(super) misses: usize,
}

/// A checkpoint to which [`WriteFindings`] can be rolled back.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mark {
    losses: usize,
    uses: usize,
    misses: usize,
}

/// Writes the values of one declaration.
pub(super) struct ValueWriter<'v, 'a> {
    pub(super) index: &'v Index<'a>,
    pub(super) symbols: &'v mut Symbols,
    pub(super) known: &'v Referents,
    pub(super) secrets: SecretsAs,
    /// The names of the `-p` inputs that are already in use.
    pub(super) flags: &'v mut BTreeSet<String>,
    /// The declaration's label, from which the names of inputs are derived.
    pub(super) label: &'v str,
    /// The declaration's stack, which is the default for references that name none.
    pub(super) stack: Option<&'v str>,
    /// Whether it is a managed resource, whose properties can keep their stored values.
    pub(super) managed: bool,
    /// The values that are written out even in a secret property.
    pub(super) public_texts: &'v [Json],
    /// The dotted paths at which an earlier attempt evaluated to other values.
    pub(super) mismatched_paths: &'v [String],
    pub(super) path: Vec<String>,
    pub(super) found: WriteFindings,
    /// The remaining number of failed attempts to match a class.
    pub(super) tries: usize,
}

/// Whether a dotted path is another one or lies below it.
pub(super) fn is_below(path: &str, outer: &str) -> bool {
    path.strip_prefix(outer).is_some_and(|rest| outer.is_empty() || rest.is_empty() || rest.starts_with('.'))
}

/// Whether a type accepts values of one of these kinds.
pub(super) fn takes(shape: &TypeShape, wanted: &[Kind]) -> bool {
    alternatives(shape)
        .iter()
        .any(|alternative| alternative.kind == Kind::Any || wanted.contains(&alternative.kind))
}

/// Whether a type accepts exactly one kind of value, apart from references.
pub(super) fn has_one_kind(shape: &TypeShape) -> bool {
    shape.alternatives.iter().filter(|alternative| alternative.kind != Kind::Reference).count() == 1
}

/// The kinds of values that a type accepts. A type that lists none accepts anything.
pub(super) fn alternatives(shape: &TypeShape) -> &[Alternative] {
    static ANY: [Alternative; 1] =
        [Alternative { kind: Kind::Any, class: None, literal: None, element: None }];
    if shape.alternatives.is_empty() { &ANY } else { &shape.alternatives }
}

impl ValueWriter<'_, '_> {
    /// Writes a value as an expression that `shape` accepts.
    pub(super) fn write(&mut self, value: &Observed, shape: &TypeShape, at: ValueContext) -> WriteResult {
        if at.depth > MAX_DEPTH {
            return Err(Unwritable::new(format!("it is nested more than {MAX_DEPTH} levels deep")));
        }
        match value {
            Observed::Leaf(ObservedLeaf::Secret) => self.secret(shape, false, at),
            Observed::Leaf(ObservedLeaf::Once(inner)) => self.once(inner, shape, at),
            Observed::Leaf(ObservedLeaf::Reference { to, gave }) => {
                self.reference(to, if at.secret { None } else { gave.as_ref() }, shape)
            }
            Observed::Leaf(ObservedLeaf::Template { parts, gave }) => {
                self.embed(None, parts, gave.as_ref(), shape, at)
            }
            Observed::Leaf(ObservedLeaf::Formula { formula, parts, gave }) => {
                self.embed(Some(formula), parts, gave.as_ref(), shape, at)
            }
            Observed::Plain(Json::Null) => Ok(Code::Null.into()),
            Observed::Plain(Json::Array(_)) | Observed::Array(_) => self.array(value, shape, at),
            Observed::Plain(Json::Object(_)) | Observed::Object(_) => self.object(value, shape, at),
            Observed::Plain(plain) if at.secret && !self.public_texts.contains(plain) => {
                self.secret(shape, false, at)
            }
            Observed::Plain(Json::Bool(truth)) if takes(shape, &[Kind::Boolean, Kind::Other]) => {
                Ok(Code::Bool(*truth).into())
            }
            Observed::Plain(Json::Number(number)) => number_of(number, shape).map(Into::into),
            Observed::Plain(Json::String(text)) => Self::text(text, shape),
            Observed::Plain(Json::Bool(_)) => Err(Unwritable::new("its type does not accept a boolean")),
        }
    }

    /// Runs `write` with `segment` appended to the current path.
    pub(super) fn within<T>(
        &mut self,
        segment: &str,
        write: impl FnOnce(&mut Self) -> Result<T, Unwritable>,
    ) -> Result<T, Unwritable> {
        self.path.push(segment.to_owned());
        let written = write(self).map_err(|error| error.within(segment));
        self.path.pop();
        written
    }

    /// Returns a checkpoint for [`roll_back`](Self::roll_back).
    pub(super) fn mark(&self) -> Mark {
        Mark { losses: self.found.losses.len(), uses: self.found.uses.len(), misses: self.found.misses }
    }

    /// Discards the findings of an abandoned attempt, back to `mark`.
    pub(super) fn roll_back(&mut self, mark: Mark) {
        for (_, loss, _) in self.found.losses.drain(mark.losses..) {
            if let Loss::Secret { flag: Some(flag) } = loss {
                self.flags.remove(&flag);
            }
        }
        self.found.uses.truncate(mark.uses);
        self.found.misses = mark.misses;
    }

    /// Writes a value with the first candidate that expresses it exactly, or else with the one that misses
    /// the fewest keys; `None` if there are no candidates. The members of a union may differ at any depth, so
    /// each has to be tried.
    pub(super) fn best_of<C>(
        &mut self,
        candidates: &[C],
        write: impl Fn(&mut Self, &C) -> WriteResult,
    ) -> Option<WriteResult> {
        let mark = self.mark();
        let mut inexact = Vec::new();
        let mut error = None;
        for candidate in candidates {
            let written = write(self, candidate);
            let is_last_try = candidates.len() == 1 || self.tries == 0;
            match written {
                Ok(written) if is_last_try || self.found.misses == mark.misses => return Some(Ok(written)),
                Ok(_) => inexact.push((self.found.misses, candidate)),
                Err(found) => error = error.or(Some(found)),
            }
            self.roll_back(mark);
            if is_last_try {
                break;
            }
            self.tries -= 1;
        }
        // Every attempt was rolled back, so write the best one again.
        let nearest = inexact.into_iter().min_by_key(|(misses, _)| *misses);
        nearest.map(|(_, candidate)| write(self, candidate)).or(error.map(Err))
    }

    /// Records that the value at the current path, extended by `below`, is not written faithfully.
    pub(super) fn record_loss(&mut self, below: &[String], loss: Loss, message: String) {
        let path: Vec<&str> = self.path.iter().chain(below).map(String::as_str).collect();
        self.found.losses.push((path.join("."), loss, message));
    }

    /// Whether an earlier attempt was wrong at or below the current path, and nothing since `mark` has made up for it.
    pub(super) fn has_unhandled_mismatch(&self, mark: Mark) -> bool {
        let is_handled = |doubt: &str| {
            let mut losses = self.found.losses[mark.losses..].iter();
            losses.any(|(path, loss, _)| {
                matches!(loss, Loss::PropertyLeftOut | Loss::Secret { flag: None }) && is_below(doubt, path)
            })
        };
        self.mismatched_paths.iter().any(|doubt| is_below(doubt, &self.path.join(".")) && !is_handled(doubt))
    }

    /// Writes a string, wrapped in `formae.value` or `formae.embed` if the type accepts only those.
    fn text(text: &str, shape: &TypeShape) -> WriteResult {
        if formwork_forma_model::references::has_frame(text) {
            return Err(Unwritable::new("it contains a separator that is reserved for references"));
        }
        let is_literal =
            shape.alternatives.iter().any(|alternative| alternative.literal.as_deref() == Some(text));
        if is_literal || takes(shape, &[Kind::Text, Kind::Other]) {
            return Ok(Code::text(text).into());
        }
        if takes(shape, &[Kind::Secret]) {
            return Ok(Code::formae("value", Code::text(text)).into());
        }
        if takes(shape, &[Kind::Embedded]) {
            return Ok(Code::formae("embed", Code::text(text)).into());
        }
        Err(Unwritable::new("its type does not accept this string"))
    }

    /// Writes a placeholder for a secret, which either keeps the current value or reads a `-p` input.
    pub(super) fn secret(&mut self, shape: &TypeShape, once: bool, at: ValueContext) -> WriteResult {
        let holds = takes(shape, &[Kind::Secret]);
        let is_text = takes(shape, &[Kind::Text]);
        // A `-p` input is a string, so it cannot supply a collection.
        let is_collection = !is_text && takes(shape, &[Kind::Mapping, Kind::Map, Kind::Listing, Kind::List]);
        let keeps = self.secrets == SecretsAs::Kept || self.managed && is_collection;
        // An input is an ordinary string, so it must be marked wherever its place does not make it secret.
        let is_setting = self.stack.is_none();
        let is_implied = at.secret
            || at.write_only
            || is_setting && self.path.last().is_some_and(|key| is_sealed_in_targets(key))
            || is_setting && self.path.iter().any(|key| holds_headers(key))
            || is_setting
                && matches!(&self.path[..], [outer, key] if outer == "Config" && is_connection_string(key));
        // A type without a secret form can still carry one inside `formae.embed`.
        let embeds =
            !holds && !is_implied && !at.transformed && takes(shape, &[Kind::Embedded, Kind::Reference]);
        // Otherwise the placeholder is a string input. That fails if the type takes no string, if the string would not
        // be secret, or if the stored value is to be kept.
        if !holds && (!is_text || !is_implied && !embeds || keeps && self.managed) {
            let message = "it is a secret, for which its type has no placeholder";
            return Err(Unwritable { is_secret: true, ..Unwritable::new(message) });
        }
        let (code, flag, note) = if holds && keeps {
            let kept = Code::formae("value", Code::text("")).member("opaque").member("hashed");
            (kept, None, "A secret: the resource keeps its current value.".to_owned())
        } else {
            let flag = self.flag();
            let read = Code::Read(format!("prop:{flag}").into());
            let wraps = holds && (once || at.secret || !at.write_only || !is_text);
            let code = if wraps || embeds { Code::formae("value", read).member("opaque") } else { read };
            let code = if embeds {
                Code::formae("embed", Code::Interpolated(vec![Piece::Code(code)]))
            } else {
                code
            };
            let note = format!("A secret, which is not included: set `{flag}` in a `--var-file`.");
            (code, Some(flag), note)
        };
        let code = if once && holds { code.member("setOnce") } else { code };
        let message = "it is a secret, so a placeholder is written instead".to_owned();
        self.record_loss(&[], Loss::Secret { flag }, message);
        Ok(WrittenValue { code, notes: vec![note] })
    }

    /// Allocates a unique name for the `-p` input of the secret at the current path.
    fn flag(&mut self) -> String {
        let words = std::iter::once(self.label).chain(self.path.iter().map(String::as_str));
        let mut flag = String::from("secret");
        for letter in words.flat_map(|word| std::iter::once('-').chain(word.chars())) {
            if letter.is_ascii_alphanumeric() {
                flag.push(letter.to_ascii_lowercase());
            } else if !flag.ends_with('-') {
                flag.push('-');
            }
        }
        flag.truncate(flag.trim_end_matches('-').len());
        let flag = super::names::free(flag, self.flags, &BTreeSet::new());
        self.flags.insert(flag.clone());
        flag
    }

    /// Writes a `setOnce` value.
    fn once(&mut self, inner: &Observed, shape: &TypeShape, at: ValueContext) -> WriteResult {
        let holds =
            shape.alternatives.iter().any(|alternative| matches!(alternative.kind, Kind::Secret | Kind::Any));
        match inner {
            Observed::Leaf(ObservedLeaf::Secret) => self.secret(shape, true, at),
            Observed::Plain(Json::String(_)) if at.secret => self.secret(shape, true, at),
            Observed::Plain(Json::String(text)) if holds => {
                Ok(Code::formae("value", Code::text(text.as_str())).member("setOnce").into())
            }
            inner => self.write(inner, shape, at),
        }
    }

    /// Writes an array as the kind of collection that fits `shape` best.
    fn array(&mut self, value: &Observed, shape: &TypeShape, at: ValueContext) -> WriteResult {
        let items = value.items().unwrap_or_default();
        let holds = |alternative: &&Alternative| match alternative.kind {
            Kind::Listing | Kind::List | Kind::Any => true,
            // An empty `Dynamic` would be sent as an object.
            Kind::Dynamic => !items.is_empty(),
            Kind::Set => items.iter().enumerate().all(|(at, item)| !items[..at].contains(item)),
            _ => false,
        };
        let candidates: Vec<&Alternative> = alternatives(shape).iter().filter(holds).collect();
        let at = ValueContext { infers: at.infers && has_one_kind(shape), ..at };
        let has_listing = candidates.iter().any(|alternative| alternative.kind == Kind::Listing);
        let written = self.best_of(&candidates, |values, alternative| match alternative.kind {
            // A `Listing` would match the union's own listing type, whose elements are checked only when they
            // are read.
            Kind::Any if has_listing => {
                values.items(&items, &Alternative { kind: Kind::List, ..(*alternative).clone() }, at)
            }
            _ => values.items(&items, alternative, at),
        });
        written.unwrap_or_else(|| Err(Unwritable::new("its type does not accept this list")))
    }

    /// Writes the elements of an array as one kind of collection.
    fn items(&mut self, items: &[Observed], alternative: &Alternative, at: ValueContext) -> WriteResult {
        let infers = at.infers && alternative.kind == Kind::Listing;
        let element = alternative.element.as_ref().unwrap_or(&ANYTHING);
        let within = ValueContext {
            infers: infers && element.alternatives.len() == 1,
            keys: at.element_keys,
            element_keys: Keys::Wire,
            depth: at.depth + 1,
            ..at
        };
        let written = items.iter().enumerate().map(|(position, item)| {
            self.within(&position.to_string(), |values| values.write(item, element, within))
        });
        Ok(collected(written.collect::<Result<_, _>>()?, alternative.kind, infers))
    }

    /// Writes a mapping, or an object without a class.
    pub(super) fn entries(
        &mut self,
        members: &[(Arc<str>, Observed)],
        alternative: &Alternative,
        infers: bool,
        at: ValueContext,
    ) -> WriteResult {
        let element = alternative.element.as_ref().unwrap_or(&ANYTHING);
        let is_mapping = matches!(alternative.kind, Kind::Mapping | Kind::Map);
        let within = ValueContext {
            infers: infers && alternative.kind == Kind::Mapping && element.alternatives.len() == 1,
            keys: at.element_keys,
            element_keys: Keys::Wire,
            depth: at.depth + 1,
            ..at
        };
        let mut body = Vec::with_capacity(members.len());
        let mut arguments = Vec::new();
        let mut notes = Vec::new();
        for (key, value) in members {
            let written = self.within(key, |values| values.write(value, element, within))?;
            let key: Arc<str> =
                if at.keys == Keys::Capitalized { decapitalize(key).into() } else { Arc::clone(key) };
            if alternative.kind == Kind::Map {
                arguments.extend([Code::Text(key), written.code]);
                notes.extend(written.notes);
                continue;
            }
            let what = match written.code {
                Code::New(ClassName::Inferred, body) => MemberKind::AmendedEntry(key, body),
                // An entry preserves null, whereas a null property counts as absent.
                code if is_mapping || code == Code::Null || !is_property(&key) => {
                    MemberKind::Entry(key, code)
                }
                code => MemberKind::Property(key, code),
            };
            body.push(Member { notes: written.notes, what });
        }
        let code = match alternative.kind {
            Kind::Map => Code::Call(None, "Map".into(), arguments),
            _ if infers => Code::New(ClassName::Inferred, body),
            Kind::Mapping => Code::New(ClassName::BuiltIn("Mapping"), body),
            _ => Code::New(ClassName::BuiltIn("Dynamic"), body),
        };
        Ok(WrittenValue { code, notes })
    }
}

/// Whether a key can be a property of an object without a class.
fn is_property(key: &str) -> bool {
    key != "default" && super::print::is_name(key)
}

/// Joins written elements into a `List(…)` or `Set(…)` call, or into a `Listing` or `Dynamic` object.
fn collected(written: Vec<WrittenValue>, kind: Kind, infers: bool) -> WrittenValue {
    if matches!(kind, Kind::List | Kind::Set) {
        let function = if kind == Kind::Set { "Set" } else { "List" };
        let notes = written.iter().flat_map(|item| item.notes.clone()).collect();
        let arguments = written.into_iter().map(|item| item.code).collect();
        return WrittenValue { code: Code::Call(None, function.into(), arguments), notes };
    }
    let name = if kind == Kind::Dynamic { "Dynamic" } else { "Listing" };
    let class = if infers { ClassName::Inferred } else { ClassName::BuiltIn(name) };
    let member = |item: WrittenValue| Member { notes: item.notes, what: MemberKind::Element(item.code) };
    Code::New(class, written.into_iter().map(member).collect()).into()
}

/// Writes a number as an integer or a float, whichever `shape` accepts.
pub(super) fn number_of(number: &serde_json::Number, shape: &TypeShape) -> Result<Code, Unwritable> {
    let whole = number.as_i64().or_else(|| number.as_f64().and_then(whole));
    if let Some(whole) = whole {
        let is_written_so = number.is_i64() && takes(shape, &[Kind::Number, Kind::Other]);
        if is_written_so || takes(shape, &[Kind::Int]) && (number.is_i64() || !takes(shape, &[Kind::Number]))
        {
            return Ok(Code::Int(whole));
        }
    }
    match number.as_f64() {
        Some(_) if number.is_u64() && !number.is_i64() => Err(Unwritable::new("the number is too large")),
        Some(float) if takes(shape, &[Kind::Float, Kind::Number, Kind::Other]) => Ok(Code::Float(float)),
        _ => Err(Unwritable::new("its type does not accept this number")),
    }
}

/// Converts a float to an integer, if that is exact.
pub(super) fn whole(float: f64) -> Option<i64> {
    // From 2^53 on, a float may represent several integers.
    let is_exact = float.fract() == 0.0 && float.abs() < 9_007_199_254_740_992.0;
    #[expect(clippy::cast_possible_truncation, reason = "it has no fraction and is in range")]
    is_exact.then_some(float as i64)
}
