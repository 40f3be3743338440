//! Translates the types of variables. An object type becomes a class, so that a value is checked and gets its defaults.

use crate::names::string;
use crate::term::{Term, Ty};
use crate::translator::{Section, Translator, site};
use crate::variables::conformed;
use formwork_hcl::{Member, Type, Variable};
use pkl_data::identifier::in_source;
use serde_json::Value as Json;
use std::rc::Rc;

/// Whether a type, or a part of it, passes a test.
pub(crate) fn any_part(kind: &Type, test: fn(&Type) -> bool) -> bool {
    test(kind)
        || match kind {
            Type::List(inner) | Type::Set(inner) | Type::Map(inner) => any_part(inner, test),
            Type::Object(members) => members.iter().any(|member| any_part(&member.kind, test)),
            _ => false,
        }
}

/// Whether a property of this type has classes or sets, for which a term has mappings and sorted listings.
pub(crate) fn needs_conversion(kind: &Type) -> bool {
    any_part(kind, |part| matches!(part, Type::Object(_) | Type::Set(_)))
}

/// The type of a variable's term. Where the variable has no type, its value decides.
pub(crate) fn term_type(kind: &Type, value: Option<&Json>) -> Ty {
    let found = value.map_or(Ty::Null, |value| Term::of_json(value).ty);
    let known = |ty: Ty| if ty == Ty::Null { Ty::Plain } else { ty };
    let element = |inner: &Type| {
        Rc::new(if *inner == Type::Any { known(found.element()) } else { term_type(inner, None) })
    };
    match kind {
        Type::String => Ty::Text,
        Type::Number => Ty::Number,
        Type::Bool => Ty::Bool,
        Type::List(inner) => Ty::List(element(inner)),
        Type::Set(inner) => Ty::Set(element(inner)),
        Type::Map(inner) => Ty::Map(element(inner)),
        Type::Object(members) => {
            let members = members.iter().map(|member| (member.name.clone(), term_type(&member.kind, None)));
            Ty::Object(Rc::new(members.collect()))
        }
        Type::Any | Type::Tuple(_) => match &found {
            Ty::List(_) => Ty::List(element(&Type::Any)),
            Ty::Object(members) if members.is_empty() => Ty::Map(Ty::Plain.into()),
            _ => known(found.clone()),
        },
    }
}

fn default_of(member: &Member) -> Json {
    conformed(member.default.clone().unwrap_or_default(), &member.kind)
}

/// The items and members of all the `values`.
fn elements<'v>(values: &[&'v Json]) -> Vec<&'v Json> {
    values.iter().copied().flat_map(crate::literals::elements).collect()
}

impl Translator<'_> {
    /// The type of a variable's property, without `?` and constraints. It takes all `values`.
    pub(crate) fn declared_type(&mut self, variable: &Variable, values: &[&Json]) -> String {
        let is_text = values.iter().any(|value| value.is_string())
            && values.iter().all(|value| value.is_string() || value.is_null());
        if variable.kind == Type::Any && is_text {
            return "String".to_owned();
        }
        self.type_name(&variable.kind, &variable.name, values)
    }

    /// The code of a value, for a property of this type. `path` is as for [`Names::class`](crate::names::Names::class).
    pub(crate) fn written(&mut self, value: &Json, kind: &Type, path: &str) -> String {
        if !needs_conversion(kind) {
            return Term::of_json(value).value();
        }
        let mut lines = Vec::new();
        match (kind, value) {
            (Type::List(inner) | Type::Set(inner), Json::Array(items)) => {
                lines.extend(items.iter().map(|item| self.written(item, inner, path)));
            }
            (Type::Map(inner), Json::Object(entries)) => {
                for (key, entry) in entries {
                    lines.push(format!("[{}] = {}", string(key), self.written(entry, inner, path)));
                }
            }
            (Type::Object(members), Json::Object(_)) => {
                for member in members.iter().filter(|member| value[&member.name] != default_of(member)) {
                    let code =
                        self.written(&value[&member.name], &member.kind, &format!("{path}.{}", member.name));
                    lines.push(format!("{} = {code}", in_source(&member.name)));
                }
            }
            _ => return Term::of_json(value).value(),
        }
        if matches!(kind, Type::Set(_)) {
            return format!("Set({})", lines.join(", "));
        }
        // Without its class, `new` would amend an attribute's default.
        let class = self.type_name(kind, path, &[value]);
        if lines.is_empty() {
            format!("new {class} {{}}")
        } else {
            format!("new {class} {{\n{}\n}}", lines.join("\n"))
        }
    }

    /// The name of a type. `values` are those that the forma has for it, and show which of its parts must take null.
    fn type_name(&mut self, kind: &Type, path: &str, values: &[&Json]) -> String {
        match kind {
            Type::String => "String".to_owned(),
            Type::Number => "Number".to_owned(),
            Type::Bool => "Boolean".to_owned(),
            Type::Any | Type::Tuple(_) => "Any".to_owned(),
            Type::List(inner) => format!("Listing<{}>", self.part_name(inner, path, &elements(values))),
            Type::Set(inner) => format!("Set<{}>", self.part_name(inner, path, &elements(values))),
            Type::Map(inner) => {
                format!("Mapping<String, {}>", self.part_name(inner, path, &elements(values)))
            }
            Type::Object(members) => self.class(members, path, values),
        }
    }

    /// The name of an element's or attribute's type, with `?` if one of its `values` is null.
    fn part_name(&mut self, kind: &Type, path: &str, values: &[&Json]) -> String {
        let mut name = self.type_name(kind, path, values);
        if name != "Any" && values.iter().any(|value| value.is_null()) {
            name.push('?');
        }
        name
    }

    /// Defines the class of an object type, and returns its symbol.
    fn class(&mut self, members: &[Member], path: &str, objects: &[&Json]) -> String {
        let mut lines = Vec::new();
        for member in members {
            let default = default_of(member);
            let mut values: Vec<&Json> =
                objects.iter().filter_map(|object| object.get(&member.name)).collect();
            if member.is_optional {
                values.push(&default);
            }
            let inner = format!("{path}.{}", member.name);
            let kind = self.part_name(&member.kind, &inner, &values);
            let name = in_source(&member.name);
            lines.push(match &default {
                Json::Null if kind == "Any" => format!("{name}: Any?"),
                Json::Null => format!("{name}: {kind}"),
                _ => format!("{name}: {kind} = {}", self.written(&default, &member.kind, &inner)),
            });
        }
        let symbol = self.names.class(path);
        let text = format!("{}\nclass {symbol} {{\n{}\n}}", site(""), lines.join("\n"));
        self.define(&symbol, Section::Class, text);
        symbol
    }
}
