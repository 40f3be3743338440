//! Writes the objects in an existing resource's values as Pkl: chooses the class of each, and the properties to set.

use super::index::Class;
use super::tree::{ClassName, Code, FORMAE, Member, MemberKind};
use super::values::{
    Keys, Unwritable, ValueContext, ValueWriter, WriteResult, WrittenValue, alternatives, has_one_kind, takes,
};
use super::{Loss, Observed};
use crate::extract::{Alternative, Kind, MemberShape, TypeShape};
use crate::lower::KEEP_STORED;
use base64::Engine as _;
use formwork_core_model::wording::capitalised;
use formwork_core_model::{Json, Lifecycle, same};
use std::collections::HashSet;
use std::sync::Arc;

pub(super) type Members = Vec<(Arc<str>, Observed)>;

/// How badly an object fits a class, as counts of wrongly typed values, unknown keys, missing required
/// properties and absent properties. It is compared in that order, and lower is better.
type Misfit = (usize, usize, usize, usize);

/// A way to write an object.
enum ObjectForm<'a> {
    /// As an instance of a class. The flag is whether that class can be inferred.
    Typed(Class<'a>, bool),
    /// As a mapping, or as an object without a class.
    Untyped(&'a Alternative),
}

impl ValueWriter<'_, '_> {
    /// Writes an object as one of the classes that `shape` accepts, trying the best fit first.
    pub(super) fn object(&mut self, value: &Observed, shape: &TypeShape, at: ValueContext) -> WriteResult {
        let members = value.members().unwrap_or_default();
        let is_only = has_one_kind(shape);
        let mut candidates: Vec<(Misfit, Class<'_>, bool)> = Vec::new();
        for alternative in &shape.alternatives {
            let Some(id) = alternative.class.as_deref() else { continue };
            for class in self.index.concrete(id) {
                let infers = at.infers && is_only && class.shape.id == id;
                candidates.extend(misfit(&members, class, at.keys).map(|misfit| (misfit, *class, infers)));
            }
        }
        candidates.sort_by_key(|(misfit, ..)| *misfit);
        let fitting = candidates.partition_point(|(misfit, ..)| matches!(misfit, (0, 0, 0, _)));
        let mut ways: Vec<ObjectForm<'_>> =
            candidates.into_iter().map(|(_, class, infers)| ObjectForm::Typed(class, infers)).collect();
        let is_open = |alternative: &&Alternative| {
            matches!(alternative.kind, Kind::Mapping | Kind::Map | Kind::Dynamic | Kind::Any)
        };
        // A mapping accepts any keys, so it is preferred to a class that does not fit exactly.
        ways.splice(fitting..fitting, alternatives(shape).iter().filter(is_open).map(ObjectForm::Untyped));
        let written = self.best_of(&ways, |values, way| match *way {
            ObjectForm::Typed(class, infers) => {
                let body = values.body(&members, class, at)?;
                let name = if infers { ClassName::Inferred } else { values.class_name(class)? };
                Ok(Code::New(name, body).into())
            }
            ObjectForm::Untyped(open) => {
                let infers = at.infers && is_only && matches!(open.kind, Kind::Mapping | Kind::Dynamic);
                values.entries(&members, open, infers, at)
            }
        });
        written.unwrap_or_else(|| Err(Unwritable::new("its type does not accept an object with these keys")))
    }

    /// The qualified name of a class, for positions where it cannot be inferred.
    pub(super) fn class_name(&mut self, class: Class<'_>) -> Result<ClassName, Unwritable> {
        if class.shape.module.is_none() && class.shape.id.ends_with("/formae.pkl#Tag") {
            return Ok(ClassName::Of(FORMAE, "Tag".into()));
        }
        let Some(module) = &class.shape.module else {
            return Err(Unwritable::new(format!(
                "no package has the module of its class `{}`",
                class.shape.name
            )));
        };
        let module = self.symbols.module(class.package, module);
        Ok(ClassName::Of(module, class.shape.name.as_str().into()))
    }

    /// Writes the members of an instance of `class`.
    pub(super) fn body(
        &mut self,
        members: &Members,
        class: Class<'_>,
        at: ValueContext,
    ) -> Result<Vec<Member>, Unwritable> {
        self.found.misses += misses(members, class, at.keys);
        // First the hidden properties from which the class computes some of its keys.
        let mut body = self.inputs(members, class, at)?;
        let mut written_keys = HashSet::new();
        let mut kept = Vec::new();
        for member in class.shape.members.iter().filter(|member| member.settable) {
            let key = key_of(member, at.keys);
            let value = value_of(members, &key);
            // If several properties share a key, only the first gets its value.
            let value = if value.is_some() && written_keys.insert(key.clone()) { value } else { None };
            if value.is_none() {
                body.extend(missing_note(member, members));
            }
            let mark = self.mark();
            let written = match value {
                None => self.within(&key, |values| values.absent(member, class)),
                Some(value) if is_default(member, value) => continue,
                Some(value) => self.within(&key, |values| {
                    let written = values.member(member, value, at)?;
                    if values.has_unhandled_mismatch(mark) {
                        return Err(Unwritable::new("no expression was found that evaluates to its value"));
                    }
                    Ok(Some(written))
                }),
            };
            let error = match written {
                Ok(written) => {
                    body.extend(written);
                    continue;
                }
                Err(error) => error,
            };
            // The property cannot be written. A managed resource can list it in `keepStored` instead.
            let keeps = self.managed && value.is_some() && class.shape.keeps && !at.transformed;
            // A managed resource must not lose a property: fail, so that an enclosing object keeps the stored
            // value.
            let is_indispensable = self.managed && value.is_some() || member.required && !member.valued;
            if !keeps && is_indispensable {
                return Err(error);
            }
            self.roll_back(mark);
            self.found.misses += usize::from(!(keeps && error.is_secret));
            if keeps {
                kept.push(self.kept(member, key, &error));
            } else {
                body.push(Member::note(format!("`{}` is left out: {}.", member.name, error.message)));
                self.record_loss(&error.path, Loss::PropertyLeftOut, error.message);
            }
        }
        if !kept.is_empty() {
            body.push(MemberKind::Amended(KEEP_STORED.into(), kept).into());
        }
        Ok(body)
    }

    /// The element of `keepStored` for a property whose value can't be written.
    fn kept(&mut self, member: &MemberShape, key: String, error: &Unwritable) -> Member {
        let (loss, why) = if error.is_secret {
            (Loss::Secret { flag: None }, "it is a secret")
        } else {
            (Loss::PropertyLeftOut, error.message.as_str())
        };
        self.record_loss(&[key], loss, format!("{why}, so the resource keeps the stored value"));
        let note = format!("`{}` keeps its stored value: {why}.", member.name);
        Member::from(MemberKind::Element(Code::text(member.name.as_str()))).noted(note)
    }

    /// Writes a property that has no observed value, if the class requires it to be set.
    fn absent(&mut self, member: &MemberShape, class: Class<'_>) -> Result<Option<Member>, Unwritable> {
        if !member.valued && member.required {
            // Only a secret or a write-only string can become an input of the forma.
            let can_be_input = member.opaque || member.write_only && takes(&member.takes, &[Kind::Text]);
            if !can_be_input {
                return Err(Unwritable::new(format!(
                    "`{}` must have a value, and none is known",
                    member.name
                )));
            }
            let at = ValueContext {
                secret: member.opaque,
                write_only: member.write_only,
                ..ValueContext::default()
            };
            let WrittenValue { code, notes } = self.secret(&member.takes, false, at)?;
            return Ok(Some(Member { notes, what: MemberKind::Property(member.name.as_str().into(), code) }));
        }
        // If omitted, the property would have its class's default, or be undefined, as one of type `Any` is.
        let is_undefined = !member.amendable && class.shape.module.is_some();
        let is_null = (member.valued || is_undefined) && !member.required;
        Ok(is_null.then(|| Member::property(member.name.as_str(), Code::Null)))
    }

    /// Writes a property that has a value.
    pub(super) fn member(
        &mut self,
        member: &MemberShape,
        value: &Observed,
        at: ValueContext,
    ) -> Result<Member, Unwritable> {
        let mut within = ValueContext {
            infers: member.amendable && member.takes.alternatives.len() == 1 || member.amends_union,
            secret: at.secret || member.opaque,
            write_only: at.write_only || member.write_only,
            transformed: at.transformed || member.sent != "same",
            depth: at.depth + 1,
            ..ValueContext::default()
        };
        // Undo the transformation that the property's value goes through when it is sent.
        let mut words = member.sent.split(' ');
        let value = match (words.next(), words.next(), words.next()) {
            (Some("capitalized"), ..) => {
                within.keys = Keys::Capitalized;
                value.clone()
            }
            (Some("capitalizedMembers"), ..) => {
                within.element_keys = Keys::Capitalized;
                value.clone()
            }
            (Some("json"), ..) => parsed(value)?,
            (Some("base64"), ..) => decoded(value)?,
            (Some("text"), ..) => parse_scalar(value, &member.takes),
            (Some("pairs"), Some(key), Some(held)) => paired(value, key, held)?,
            (Some("unit"), Some(unit), _) => {
                return Ok(Member::property(member.name.as_str(), measured(value)?.member(unit)));
            }
            // Sent as it is, or transformed: most transformations only normalise, and leave their own result as it is.
            // The check of the output finds the others.
            _ => value.clone(),
        };
        let WrittenValue { code, notes } = self.write(&value, &member.takes, within)?;
        let name: Arc<str> = member.name.as_str().into();
        let what = match code {
            Code::New(ClassName::Inferred, body) => MemberKind::Amended(name, body),
            code => MemberKind::Property(name, code),
        };
        Ok(Member { notes, what })
    }
}

/// A comment for a property that the object has, but whose value no state holds: a write-only one whose version is set,
/// or one whose changes are ignored.
fn missing_note(member: &MemberShape, members: &Members) -> Option<Member> {
    let MemberShape { name, key, .. } = member;
    let version = format!("{key}_");
    let has_version = || members.iter().any(|(other, value)| other.starts_with(&version) && !is_null(value));
    let ignored = value_of(members, Lifecycle::PROPERTY).and_then(Observed::items).unwrap_or_default();
    let note = if member.write_only && has_version() {
        format!("`{name}` is write-only, so no state has its value. Set it before you change this resource.")
    } else if ignored.iter().any(|path| path.as_plain().and_then(Json::as_str) == Some(key.as_str())) {
        format!("`{name}` is ignored and not set, so a replacement would not have it.")
    } else {
        return None;
    };
    Some(Member::note(note))
}

/// Counts the object's keys that a class would not send, plus the keys that it would send and the object
/// lacks.
fn misses(members: &Members, class: Class<'_>, keys: Keys) -> usize {
    let mut met = 0;
    let mut added = 0;
    for member in &class.shape.members {
        let key = key_of(member, keys);
        if value_of(members, &key).is_some() {
            met += 1;
        } else {
            added += usize::from(member.required || (member.valued && !member.settable));
        }
    }
    members.len().saturating_sub(met) + added
}

/// The value of a key, unless it is null.
pub(super) fn value_of<'m>(members: &'m Members, key: &str) -> Option<&'m Observed> {
    members.iter().find(|(name, value)| **name == *key && !is_null(value)).map(|(_, value)| value)
}

pub(super) fn is_null(value: &Observed) -> bool {
    matches!(value, Observed::Plain(Json::Null))
}

/// Whether a public value equals the property's default, so that it can be omitted.
fn is_default(member: &MemberShape, value: &Observed) -> bool {
    member.has_default && !member.opaque && value.as_plain().is_some_and(|plain| same(plain, &member.default))
}

/// The key under which a property appears in the sent object.
pub(super) fn key_of(member: &MemberShape, keys: Keys) -> String {
    match keys {
        Keys::Wire => member.key.clone(),
        Keys::Capitalized => capitalised(&member.name),
    }
}

/// How badly an object fits a class; `None` if it contradicts one of the class's fixed values.
fn misfit(members: &Members, class: &Class<'_>, keys: Keys) -> Option<Misfit> {
    let mut wrong = 0;
    let mut missing = 0;
    let mut extra = 0;
    let mut met = 0;
    for member in &class.shape.members {
        let key = key_of(member, keys);
        let Some(value) = value_of(members, &key) else {
            missing += usize::from(member.required && !member.valued && !member.opaque && !member.write_only);
            extra += 1;
            continue;
        };
        met += 1;
        if !member.settable
            && member.has_default
            && value.as_plain().is_some_and(|plain| !same(plain, &member.default))
        {
            return None;
        }
        wrong += usize::from(!is_accepted(value, &member.takes) && member.sent == "same");
    }
    Some((wrong, members.len().saturating_sub(met), missing, extra))
}

/// Whether a type accepts a value, judging only by the value's top level.
fn is_accepted(value: &Observed, shape: &TypeShape) -> bool {
    match value {
        Observed::Plain(Json::String(text)) => {
            takes(shape, &[Kind::Text, Kind::Secret, Kind::Embedded, Kind::Other])
                || shape.alternatives.iter().any(|alternative| alternative.literal.as_deref() == Some(text))
        }
        Observed::Plain(Json::Bool(_)) => takes(shape, &[Kind::Boolean, Kind::Other]),
        Observed::Plain(Json::Number(_)) => {
            takes(shape, &[Kind::Int, Kind::Float, Kind::Number, Kind::Other])
        }
        Observed::Plain(Json::Array(_)) | Observed::Array(_) => {
            takes(shape, &[Kind::Listing, Kind::List, Kind::Set, Kind::Dynamic])
        }
        Observed::Plain(Json::Object(_)) | Observed::Object(_) => {
            takes(shape, &[Kind::Object, Kind::Mapping, Kind::Map, Kind::Dynamic])
        }
        Observed::Plain(Json::Null) | Observed::Leaf(_) => true,
    }
}

/// Writes the numeric part of a duration or a data size.
fn measured(value: &Observed) -> Result<Code, Unwritable> {
    let number =
        value.as_plain().and_then(Json::as_number).ok_or_else(|| Unwritable::new("it is not a number"))?;
    let number = super::values::number_of(number, &TypeShape::default())?;
    Ok(match number {
        Code::Float(float) => super::values::whole(float).map_or(number, Code::Int),
        number => number,
    })
}

/// Parses a string that holds JSON.
fn parsed(value: &Observed) -> Result<Observed, Unwritable> {
    let text = value.as_plain().and_then(Json::as_str);
    let parsed = text.and_then(|text| serde_json::from_str(text).ok());
    parsed
        .map(Observed::Plain)
        .ok_or_else(|| Unwritable::new("it is not a JSON string, which its type sends"))
}

/// Decodes an object whose values are base64 strings.
fn decoded(value: &Observed) -> Result<Observed, Unwritable> {
    let decode = |value: &Json| {
        let bytes = base64::engine::general_purpose::STANDARD.decode(value.as_str()?).ok()?;
        String::from_utf8(bytes).ok().map(Json::String)
    };
    let members = value.as_plain().and_then(Json::as_object);
    let decoded = members.and_then(|members| {
        members.iter().map(|(key, value)| Some((key.clone(), decode(value)?))).collect::<Option<_>>()
    });
    decoded
        .map(|members| Observed::Plain(Json::Object(members)))
        .ok_or_else(|| Unwritable::new("its strings are not in base64, which its type sends"))
}

/// Parses a string back into the number or boolean that it was converted from, if the type accepts no string.
pub(super) fn parse_scalar(value: &Observed, shape: &TypeShape) -> Observed {
    let text = if takes(shape, &[Kind::Text]) { None } else { value.as_plain().and_then(Json::as_str) };
    let told = text.and_then(|text| serde_json::from_str::<Json>(text).ok());
    told.filter(|scalar| scalar.is_number() || scalar.is_boolean())
        .map_or_else(|| value.clone(), Observed::Plain)
}

/// Converts a list of key-value objects to a single object.
fn paired(value: &Observed, key: &str, held: &str) -> Result<Observed, Unwritable> {
    let pair = |item: &Observed| {
        let members = item.members().filter(|members| members.len() == 2)?;
        let find =
            |name: &str| members.iter().find(|(other, _)| **other == *name).map(|(_, value)| value.clone());
        Some((Arc::from(find(key)?.as_plain()?.as_str()?), find(held)?))
    };
    let pairs: Option<Members> = value.items().and_then(|items| items.iter().map(pair).collect());
    let count = pairs.as_ref().map(Vec::len);
    let object: Option<indexmap::IndexMap<_, _>> = pairs.map(|pairs| pairs.into_iter().collect());
    // A mapping cannot hold duplicate keys.
    object
        .filter(|object| Some(object.len()) == count)
        .map(Observed::object)
        .ok_or_else(|| Unwritable::new("it is not a list of keys and values, which its type sends"))
}
