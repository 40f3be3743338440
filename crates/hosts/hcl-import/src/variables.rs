//! Translates input variables into the forma's properties. Each keeps its name, so that `.tfvars` files still apply.

use crate::literals::{Literals, elements};
use crate::names::{comment, string};
use crate::secret_settings::{described_settings, setting_property};
use crate::secrets::Secrecy;
use crate::term::{Gap, Term, Translated};
use crate::translator::{Section, Translator, site};
use crate::validations::VALIDATION_SITE;
use crate::variable_types::{any_part, needs_conversion, term_type};
use formwork_forma_model::extract::frames::HOLE;
use formwork_hcl::hcl::edit::parser;
use formwork_hcl::{Configuration, Type, Variable};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Stands for the forma's `properties` until it is known whether a property hides that name.
pub(crate) const PROPERTIES: char = '\u{4}';

/// The values of a configuration's variables: the defaults, then the texts of `TF_VAR_NAME`, then the variable files, each
/// given by its name and its text.
///
/// # Errors
/// A variable or a file is malformed. The message quotes no value.
pub fn assigned_values(
    configuration: &Configuration,
    environment: &dyn Fn(&str) -> Option<String>,
    files: &[(String, String)],
) -> Result<Json, String> {
    let variables = configuration.variables().map_err(|error| error.to_string())?;
    let mut values = BTreeMap::new();
    for Variable { name, kind, default, .. } in &variables {
        let given = environment(name).map(|text| match kind {
            Type::Any | Type::String | Type::Number | Type::Bool => Ok(Json::String(text)),
            _ => parser::parse_expr(text.trim())
                .ok()
                .and_then(|expression| formwork_hcl::literal(&expression))
                .ok_or_else(|| format!("`TF_VAR_{name}` is not a valid value")),
        });
        values.extend(given.transpose()?.or_else(|| default.clone()).map(|value| (name.clone(), value)));
    }
    for (file, text) in files {
        let invalid = || format!("`{file}` is not a valid variable file");
        if text.trim_start().starts_with('{') {
            values.extend(serde_json::from_str::<BTreeMap<String, Json>>(text).map_err(|_| invalid())?);
            continue;
        }
        if formwork_hcl::has_too_many_tokens(text) {
            return Err(format!("Cannot read `{file}`: {}", formwork_hcl::TOO_MANY_TOKENS));
        }
        let body = formwork_hcl::parse_file(text).map_err(|_| invalid())?;
        for attribute in body.attributes() {
            let name = attribute.key.as_str();
            let value = formwork_hcl::literal(&attribute.value)
                .ok_or_else(|| format!("`{name}` in `{file}` is calculated; write its value out"))?;
            values.insert(name.to_owned(), value);
        }
    }
    let typed = |variable: &Variable| {
        let value = values.remove(&variable.name)?;
        let value = if value.is_null() && !variable.nullable { variable.default.clone()? } else { value };
        Some((variable.name.clone(), conformed(value, &variable.kind)))
    };
    Ok(Json::Object(variables.iter().filter_map(typed).collect()))
}

/// The values among `variables` that are not defaults, and so belong in a variable file. Sensitive ones are left out.
pub fn given_values(configuration: &Configuration, variables: &Json) -> BTreeMap<String, Json> {
    let mut given = BTreeMap::new();
    for variable in configuration.variables().unwrap_or_default() {
        if let Some(value) = variables.get(&variable.name)
            && !variable.sensitive
            && !variable.ephemeral
            && declared_default(&variable).as_ref() != Some(value)
        {
            given.insert(variable.name, value.clone());
        }
    }
    given
}

/// A variable's default, converted to its type.
fn declared_default(variable: &Variable) -> Option<Json> {
    variable.default.clone().map(|default| conformed(default, &variable.kind))
}

/// The values that a translation may have made secret properties, by their names: those of variables, and the inputs of
/// modules and settings of providers that are written out.
pub fn secret_candidates(configuration: &Configuration, variables: &Json) -> BTreeMap<String, Json> {
    let literals = Literals::new(configuration, variables);
    let mut all = BTreeMap::new();
    for call in configuration.of_kind("module") {
        for input in call.block.body.attributes() {
            let name = input_property(call.label(0).unwrap_or_default(), input.key.as_str());
            all.extend(literals.exact(&input.value).map(|value| (name, value)));
        }
    }
    for provider in configuration.of_kind("provider") {
        for setting in provider.block.body.attributes().chain(described_settings(provider)) {
            let name = setting_property(configuration, provider, setting.key.as_str());
            all.extend(literals.exact(&setting.value).map(|value| (name, value)));
        }
    }
    all.extend(variables.as_object().cloned().unwrap_or_default());
    all
}

/// The name of the property that replaces a secret which is written into a module call.
pub(crate) fn input_property(call: &str, input: &str) -> String {
    format!("{call}_{input}")
}

/// The error message for a variable without a value.
pub(crate) fn no_value(name: &str) -> String {
    format!("the variable `{name}` has no value; pass `--var-file`, or set `TF_VAR_{name}`")
}

/// Converts a value to a type as Terraform does: converts scalars, sorts sets, and fills in the defaults of attributes.
pub(crate) fn conformed(value: Json, kind: &Type) -> Json {
    let is_scalar = |item: &Json| !item.is_array() && !item.is_object();
    let items = elements(&value);
    let are_strings = items.iter().any(|item| item.is_string()) && items.into_iter().all(is_scalar);
    match (kind, value) {
        // The elements of `any` share one type.
        (Type::List(element), value) if **element == Type::Any && are_strings => {
            conformed(value, &Type::List(Type::String.into()))
        }
        (Type::Map(element), value) if **element == Type::Any && are_strings => {
            conformed(value, &Type::Map(Type::String.into()))
        }
        (Type::String, scalar @ (Json::Number(_) | Json::Bool(_))) => scalar.to_string().into(),
        (Type::Number | Type::Bool, Json::String(text)) => {
            serde_json::from_str(&text).unwrap_or(Json::String(text))
        }
        (Type::List(element), Json::Array(items)) => {
            items.into_iter().map(|item| conformed(item, element)).collect()
        }
        (Type::Set(element), Json::Array(items)) => {
            let mut items: Vec<Json> = items.into_iter().map(|item| conformed(item, element)).collect();
            items.sort_by(|one, other| {
                let number = |item: &Json| item.as_f64().unwrap_or(f64::INFINITY);
                let text = |item: &Json| {
                    (item.is_null(), item.as_str().map_or_else(|| set_key(item), str::to_owned))
                };
                number(one).total_cmp(&number(other)).then_with(|| text(one).cmp(&text(other)))
            });
            items.dedup();
            items.into()
        }
        (Type::Map(element), Json::Object(members)) => {
            Json::Object(members.into_iter().map(|(key, entry)| (key, conformed(entry, element))).collect())
        }
        (Type::Object(members), Json::Object(given)) => {
            let conformed_member = |member: &formwork_hcl::Member| {
                let own = given.get(&member.name).filter(|own| !own.is_null()).or(member.default.as_ref());
                (member.name.clone(), conformed(own.cloned().unwrap_or_default(), &member.kind))
            };
            Json::Object(members.iter().map(conformed_member).collect())
        }
        (_, value) => value,
    }
}

/// The text by which Terraform orders the objects and lists of a set. `hcl.toset` must agree with it.
fn set_key(value: &Json) -> String {
    let joined = |parts: Vec<&Json>| parts.into_iter().map(|part| set_key(part) + ";").collect::<String>();
    match value {
        Json::Null => "~".to_owned(),
        Json::Array(items) => format!("[{}]", joined(items.iter().collect())),
        Json::Object(members) => {
            let sorted: BTreeMap<&String, &Json> = members.iter().collect();
            format!("<{}>", joined(sorted.into_values().collect()))
        }
        scalar => scalar.to_string(),
    }
}

fn has_null(value: &Json) -> bool {
    value.is_null() || elements(value).into_iter().any(has_null)
}

impl Translator<'_> {
    /// Translates `var.NAME`, and declares the variable's property on its first use.
    pub(crate) fn variable(&mut self, name: &str) -> Translated {
        let variable = self.variables.iter().find(|variable| variable.name == name).cloned();
        let variable = variable.ok_or_else(|| Gap::new(format!("there is no variable `{name}`")))?;
        let value = self.source.variables.get(name);
        let is_secret = variable.sensitive || variable.ephemeral;
        if value.is_none() && !is_secret {
            return Err(Gap::new(no_value(name)));
        }
        self.once(&format!("var.{name}"), |this| Ok(this.property(&variable, value, is_secret)))
    }

    /// The default of a variable's property. A required variable has none, and a secret one only an empty one.
    fn default_value(&self, variable: &Variable, value: Option<&Json>, is_secret: bool) -> Option<Json> {
        let declared = declared_default(variable);
        if is_secret {
            // Beside a real value, an empty default would erase the secret whenever a command lacks it.
            return declared
                .filter(|default| Some(default) == value && Term::of_json(default).frame.is_empty());
        }
        // Passing null restores the default, so only a default can be null. An added variable declares none.
        if value.is_some_and(Json::is_null) || declared.is_none() && !variable.is_required {
            return value.cloned();
        }
        declared.filter(|default| self.withheld.allows_all(default, Secrecy::Open))
    }

    /// Declares a property of the forma.
    pub(crate) fn property(&mut self, variable: &Variable, value: Option<&Json>, is_secret: bool) -> Term {
        let is_nullable = is_nullable(variable, value);
        let has_optional = |kind: &Type| matches!(kind, Type::Object(members) if members.iter().any(|member| member.is_optional));
        // Tell the enclosing expression which kinds of value it has read.
        self.reads.null |=
            is_nullable || value.is_some_and(has_null) || any_part(&variable.kind, has_optional);
        self.reads.secret |= is_secret;
        self.reads.untyped |= any_part(&variable.kind, |kind| *kind == Type::Any);
        // In the class of the variables, the property would hide an import of its name.
        if ["formae", "hcl", "network"].contains(&variable.name.as_str()) {
            self.names.property(&variable.name);
        }
        let default = self.default_value(variable, value, is_secret);
        let values: Vec<&Json> = value.into_iter().chain(&default).collect();
        let mut kind = self.declared_type(variable, &values);
        if is_nullable {
            kind.push('?');
        }
        let constraints = self.constraints(variable, is_secret);
        let name = pkl_data::identifier::in_source(&variable.name).into_owned();
        let mut lines = vec![site(if constraints.is_empty() { "" } else { VALIDATION_SITE })];
        lines.extend(variable.description.trim().lines().map(|line| format!("/{}", comment(line))));
        if is_secret {
            lines.push(format!("@{}.Sensitive", self.formae()));
        }
        let public_value = if is_secret { None } else { value };
        let head = format!("{name}: {kind}{constraints}");
        lines.push(match &default {
            Some(value) => format!("{head} = {}", self.written(value, &variable.kind, &variable.name)),
            None if ["String", "Number", "Boolean"].contains(&kind.as_str())
                || value.is_some_and(Json::is_null) =>
            {
                head
            }
            // Pkl's own default for any other type would be empty or null.
            None => {
                let message =
                    format!("The variable `{}` is required. Set it with `--var-file`.", variable.name);
                format!("{head} = throw({})", string(&message))
            }
        });
        // The symbol only shows that the property is used.
        let symbol = self.names.marker(&format!("var.{}", variable.name));
        self.define(&symbol, Section::Variable, lines.join("\n"));
        let mut code = format!("{symbol}{PROPERTIES}.{name}");
        if needs_conversion(&variable.kind) {
            let converted = format!("{}.attributes({code})", self.hcl());
            let key = format!("var.{}", variable.name);
            code = self.names.symbol(&format!("converted {key}"), &[&variable.name, &key]);
            self.define(&code, Section::Local, format!("{}\nlocal {code} = {converted}", site("")));
        }
        let frame = public_value.map_or_else(|| HOLE.to_string(), |value| Term::of_json(value).frame);
        Term { is_named: true, ..Term::new(code, term_type(&variable.kind, value)).framed(frame) }
    }
}

/// Whether a property's type takes null. A variable that is not `nullable = false` could be null in Terraform, but is meant to
/// be only if its default or its value is.
fn is_nullable(variable: &Variable, value: Option<&Json>) -> bool {
    value.is_some_and(Json::is_null) || variable.nullable && variable.default == Some(Json::Null)
}
