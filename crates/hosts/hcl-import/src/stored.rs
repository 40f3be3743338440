//! Writes an argument with the value that the state has for it.
//!
//! This is the fallback for an expression without a translation. A value that a dependency generated, such as its id,
//! is written as a reference, and a secret as a placeholder that keeps the stored value.

use crate::bodies::{Member, members};
use crate::declarations::{DeclarationKind, Repeat, key_of};
use crate::draft::is_digest;
use crate::fit::{Secrets, Slot};
use crate::freeze::Frozen;
use crate::names::{comment, string};
use crate::secrets::{Secrecy, WithheldSecrets};
use crate::shape::{Field, Setter, Shape};
use crate::term::{Gap, Piece, Term, Translated, Ty};
use crate::translator::Translator;
use formwork_hcl::hcl::edit::structure::Body;
use formwork_plugin_terraform::state_file::Instance;
use serde_json::Value as Json;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The shortest generated value that becomes a reference, in bytes.
const MIN_REFERENCE_BYTES: usize = 8;

/// The JSON pointers to the attributes that an instance marks as sensitive. One that leads into a set ends there.
pub(crate) fn sensitive_pointers(instance: &Instance) -> Vec<String> {
    let pointer = |steps: &Json| {
        let steps = steps.as_array().into_iter().flatten().map_while(|step| {
            let selector = if step["type"] == "index" { &step["value"]["value"] } else { &step["value"] };
            match selector {
                Json::String(key) => Some(step_to(key)),
                Json::Number(index) => Some(format!("/{index}")),
                _ => None,
            }
        });
        steps.collect::<String>()
    };
    instance.json.expose()["sensitive_attributes"].as_array().into_iter().flatten().map(pointer).collect()
}

/// The step of a JSON pointer that selects a key (RFC 6901).
fn step_to(key: &str) -> String {
    format!("/{}", key.replace('~', "~0").replace('/', "~1"))
}

/// Whether a pointer is another one, or lies below it.
pub(crate) fn is_within(pointer: &str, outer: &str) -> bool {
    pointer.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// A value that a provider generated, and the reference to it.
struct GeneratedValue<'a> {
    value: &'a str,
    reference: Term,
    is_secret: bool,
}

/// Converts the stored value of one argument of one instance.
struct StoredValueReader<'r> {
    links: &'r [GeneratedValue<'r>],
    withheld: &'r WithheldSecrets,
    secrecy: Secrecy,
    sensitive_pointers: Vec<String>,
    formae: &'r str,
    placeholder: &'r str,
}

/// A part of that value.
#[derive(Clone)]
struct ValuePart<'p> {
    pointer: String,
    /// The blocks that configured it. Only their arguments are written.
    bodies: Vec<&'p Body>,
    is_secret: bool,
    is_in_set: bool,
}

impl StoredValueReader<'_> {
    /// Converts a part of the stored value to a term. Fails for a secret that no placeholder can stand for.
    fn term(&self, value: &Json, shape: &Shape, part: &ValuePart<'_>) -> Translated {
        // A mark inside a set or a dynamic value makes that whole value secret.
        let is_marked = |mark: &String| {
            is_within(&part.pointer, mark)
                || matches!(shape, Shape::Set(_) | Shape::Any) && is_within(mark, &part.pointer)
        };
        let is_secret = part.is_secret || self.sensitive_pointers.iter().any(is_marked);
        let is_in_set = part.is_in_set || matches!(shape, Shape::Set(_));
        let below = |step: String| ValuePart {
            pointer: format!("{}{step}", part.pointer),
            is_secret,
            is_in_set,
            ..part.clone()
        };
        match (value, shape) {
            (Json::Null, _) => Ok(Term::of_json(value)),
            (Json::String(text), _) => self.text(text, is_secret, part.is_in_set),
            (_, Shape::Any) if !self.withheld.allows_all(value, self.secrecy) => Err(Gap::secret()),
            (_, Shape::Any) if !is_secret => {
                // A dynamic value is stored with its type.
                let is_typed = value
                    .as_object()
                    .is_some_and(|members| members.len() == 2 && members.contains_key("type"));
                Ok(Term::of_json(if is_typed { &value["value"] } else { value }))
            }
            (Json::Array(items), Shape::List(_) | Shape::Set(_) | Shape::One(_)) => {
                let element = match shape {
                    Shape::One(fields) => Shape::Object(fields.clone()),
                    _ => shape.element(),
                };
                let items = items
                    .iter()
                    .enumerate()
                    .map(|(at, item)| self.term(item, &element, &below(format!("/{at}"))));
                Ok(Term::list(items.collect::<Translated<_>>()?))
            }
            (Json::Object(entries), Shape::Map(element)) => {
                let entries = entries
                    .iter()
                    .map(|(key, entry)| Ok((key.clone(), self.term(entry, element, &below(step_to(key)))?)));
                Ok(Term::object(entries.collect::<Translated<_>>()?))
            }
            (Json::Object(_), Shape::Object(fields)) => {
                let configured = members(&part.bodies);
                let mut entries = Vec::new();
                for (key, field) in fields.iter().filter(|(_, field)| field.setter != Setter::Provider) {
                    let member = configured.iter().find(|member| member.key == key);
                    let is_empty = value[key] == "" || value[key].as_array().is_some_and(Vec::is_empty);
                    if field.setter == Setter::Required
                        || !is_empty && (member.is_some() || part.bodies.is_empty())
                    {
                        let bodies = member.map_or_default(Member::bodies);
                        let inner = ValuePart {
                            bodies,
                            is_secret: is_secret || field.is_secret,
                            ..below(step_to(key))
                        };
                        entries.push((key.clone(), self.term(&value[key], &field.shape, &inner)?));
                    }
                }
                Ok(Term::object(entries))
            }
            _ if is_secret => Err(Gap::secret()),
            _ => Ok(Term::of_json(value)),
        }
    }

    /// Converts a stored string to a reference, a secret's placeholder, or text with references interpolated.
    fn text(&self, text: &str, is_secret: bool, is_in_set: bool) -> Translated {
        if let Some(link) = self.links.iter().find(|link| link.value == text) {
            return Ok(link.reference.clone());
        }
        let has_secret = self.links.iter().any(|link| link.is_secret && text.contains(link.value));
        if is_secret || has_secret || !self.withheld.allows(text, self.secrecy) {
            return if is_in_set {
                Err(Gap::secret())
            } else {
                Ok(Term::new(self.placeholder, Ty::Ref(Shape::Text)))
            };
        }
        // Each generated value that occurs as a whole word becomes an interpolated reference.
        let mut pieces = Vec::new();
        let mut done = 0;
        for (start, _) in text.char_indices() {
            if self.links.is_empty() {
                break;
            }
            if start < done || text[..start].ends_with(char::is_alphanumeric) {
                continue;
            }
            let is_word = |link: &&GeneratedValue<'_>| {
                text[start..]
                    .strip_prefix(link.value)
                    .is_some_and(|rest| !rest.starts_with(char::is_alphanumeric))
            };
            if let Some(link) = self.links.iter().find(is_word) {
                pieces
                    .extend([Piece::Text(text[done..start].to_owned()), Piece::Term(link.reference.clone())]);
                done = start + link.value.len();
            }
        }
        pieces.push(Piece::Text(text[done..].to_owned()));
        Term::template(&pieces, self.formae)
    }
}

impl<'a> Translator<'a> {
    /// The values that providers generated for some declarations, such as ids, each with its reference. Longest first.
    fn links(&self, dependencies: &BTreeSet<usize>) -> Vec<GeneratedValue<'a>> {
        let mut links = Vec::new();
        for (position, declaration) in
            dependencies.iter().map(|position| (*position, &self.declarations[*position]))
        {
            if !matches!(declaration.kind, DeclarationKind::Object(_)) || declaration.lookup.is_some() {
                continue;
            }
            for instance in declaration.instances.iter().copied() {
                let key = Term::of_json(key_of(instance)).code;
                let subscript =
                    if declaration.repeat == Repeat::Once { String::new() } else { format!("[{key}]") };
                let object = Term::new(format!("{}{subscript}", declaration.symbol), Ty::Declared(position));
                let generated = declaration
                    .outputs
                    .iter()
                    .filter(|(key, field)| field.setter == Setter::Provider || *key == "id");
                for (key, field) in generated {
                    let value = instance.json.expose()["attributes"][key].as_str().unwrap_or_default();
                    // Words such as `available` are shared by many objects.
                    let is_distinct = field.is_secret || !value.chars().all(char::is_alphabetic);
                    if value.len() >= MIN_REFERENCE_BYTES
                        && is_distinct
                        && let Ok(reference) = self.output(&object, position, key)
                    {
                        links.push(GeneratedValue { value, reference, is_secret: field.is_secret });
                    }
                }
            }
        }
        links.sort_by_key(|link| Reverse(link.value.len()));
        links
    }

    /// Whether the state seems to have a digest of an argument in place of its value.
    pub(crate) fn is_stored_as_digest(&self, position: usize, member: &Member<'_>, field: &Field) -> bool {
        let written = member.expression().map_or_default(ToString::to_string);
        let stored = |instance: &&Instance| {
            instance.json.expose()["attributes"][member.key].as_str().is_some_and(is_digest)
        };
        field.setter == Setter::Optional
            && !field.is_secret
            && !["sha1", "sha256", "hash", "digest"]
                .iter()
                .any(|word| written.contains(word) || member.key.contains(word))
            && self.declarations[position].instances.iter().any(stored)
    }

    /// The lines of a member with the state's values. `None` if it has a secret for which there is no placeholder.
    pub(crate) fn stored_member(
        &mut self,
        position: usize,
        member: &Member<'_>,
        field: &Field,
        pointer: &str,
        gap: &Gap,
    ) -> Option<Vec<String>> {
        let dependencies = self.dependencies(member.mentions());
        let name = self.names.property(&field.name);
        let place = self.place(member.span());
        let instances = self.declarations[position].instances.clone();
        if gap.is_secret && member.is_literal() {
            self.warn_if_edited(position, member, pointer);
        } else {
            let subject = format!("`{}` of `{}`", member.key, self.declarations[position].address);
            let follows = if dependencies.is_empty() {
                ""
            } else {
                ", which may not follow the resources that it uses"
            };
            let outcome = format!("{subject} has the state's value{follows}");
            self.freeze(Frozen { span: member.span(), mentions: member.mentions(), outcome, gap });
        }
        self.freeze_secrets(member.mentions(), "");
        let links = self.links(&dependencies);
        let secrecy = self.secrecy(member.mentions(), gap);
        let formae = self.formae();
        let placeholder = self.placeholder();
        // The member's line for each instance, made from the value that the instance has in the state.
        let mut variants = Vec::new();
        for instance in &instances {
            let sensitive_pointers = sensitive_pointers(instance);
            // Old states have no marks, and `nonsensitive` removes them.
            let is_unmarked =
                !sensitive_pointers.iter().any(|mark| is_within(mark, pointer) || is_within(pointer, mark));
            let is_secret =
                field.is_secret || secrecy == Secrecy::Secret && is_unmarked && !field.shape.has_secret();
            let reader = StoredValueReader {
                links: &links,
                withheld: &self.withheld,
                secrecy,
                sensitive_pointers,
                formae: &formae,
                placeholder: &placeholder,
            };
            let part = ValuePart {
                pointer: pointer.to_owned(),
                bodies: member.bodies(),
                is_secret,
                is_in_set: false,
            };
            let value = instance.json.expose()["attributes"].pointer(pointer).unwrap_or(&Json::Null);
            let term = reader.term(value, &field.shape, &part).ok()?;
            let slot = Slot { is_secret: false, secrets: Secrets::Checked };
            variants.push(self.fit(&term, &field.shape, slot).ok()?.member(&name));
        }
        let note = comment(&if variants.iter().any(|line| line.contains(&placeholder)) {
            "A secret: the resource keeps its current value.".to_owned()
        } else {
            format!("The state's value, in place of the expression at {place}.")
        });
        let missing =
            format!("{name} = throw({})", string(&format!("Translate `{}` from {place}.", member.key)));
        let Some(first) = variants.first().cloned() else { return Some(vec![missing]) };
        // One line serves all instances if their values are equal and do not depend on the loop. A placeholder can be
        // shared in any case, since it keeps each instance's own value.
        let is_shared = variants.iter().all(|line| *line == first)
            && (!member.mentions().vary() || first.contains(&placeholder));
        let own_loop = match &self.own_loop {
            Some(own_loop) if !is_shared => own_loop,
            _ => return Some(vec![note, first]),
        };
        // Each instance gets its own stored value, and any other key fails.
        let keys: Vec<String> =
            instances.iter().map(|instance| Term::of_json(key_of(instance)).code).collect();
        let each = keys
            .iter()
            .zip(variants)
            .map(|(key, line)| format!("when ({} == {key}) {{\n{line}\n}}", own_loop.key));
        let others =
            format!("when (!List({}).contains({})) {{\n{missing}\n}}", keys.join(", "), own_loop.key);
        Some([note].into_iter().chain(each).chain([others]).collect())
    }
}
