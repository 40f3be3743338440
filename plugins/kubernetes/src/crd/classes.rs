//! Nested classes for the object schemas in a CRD.

use crate::schema::doc_comment;
use formwork_core_model::Json;
use pkl_data::identifier::in_source as quoted;
use pkl_data::literal;
use std::collections::{HashMap, HashSet};
use std::fmt::Write as _;

/// The types of `pkl:base` that the modules name. A class of the same name would hide one.
const RESERVED: [&str; 7] = ["Any", "Boolean", "Dynamic", "Listing", "Mapping", "Number", "String"];

/// The nested classes of one module. Schemas with the same name and the same fields share a class.
#[derive(Default)]
pub(super) struct Classes {
    taken: HashSet<String>,
    /// The class for each wanted name and body without comments.
    by_body: HashMap<(String, String), String>,
    texts: Vec<String>,
}

impl Classes {
    /// Takes a free class name that is made from a word.
    pub(super) fn reserve(&mut self, word: &str) -> String {
        self.free_name(&class_name(word), "")
    }

    /// The class of an object schema; `None` if the schema has no fields, or allows others too.
    pub(super) fn class_of(&mut self, schema: &Json, word: &str, outer: &str) -> Option<String> {
        let is_open = ["x-kubernetes-preserve-unknown-fields", "x-kubernetes-embedded-resource"]
            .iter()
            .any(|flag| schema[flag] == true);
        let fields = schema["properties"].as_object().filter(|fields| !fields.is_empty() && !is_open)?;
        let wanted = class_name(word);
        let mut body = String::new();
        // The body without doc comments, by which equal schemas are recognised.
        let mut bare = String::new();
        for (index, (name, field)) in fields.iter().enumerate() {
            let is_required =
                schema["required"].as_array().is_some_and(|all| all.iter().any(|required| required == name));
            let declaration = self.property(name, index, field, is_required, &wanted);
            _ = write!(body, "\n{}{declaration}", doc_comment(summary(field), "  "));
            bare.push_str(&declaration);
        }
        let key = (wanted, bare);
        if let Some(known) = self.by_body.get(&key) {
            return Some(known.clone());
        }
        let name = self.free_name(&key.0, outer);
        let doc = doc_comment(summary(schema), "");
        self.texts.push(format!("\n{doc}class {name} extends formae.SubResource {{{body}}}\n"));
        self.by_body.insert(key, name.clone());
        Some(name)
    }

    /// The classes, each before those that it uses.
    pub(super) fn into_text(self) -> String {
        self.texts.into_iter().rev().collect()
    }

    /// The Pkl declaration of one field. `outer` is the name of the class that has it.
    fn property(
        &mut self,
        name: &str,
        index: usize,
        schema: &Json,
        is_required: bool,
        outer: &str,
    ) -> String {
        let declared = self.type_of(schema, name, outer);
        let is_scalar = !matches!(schema["type"].as_str(), Some("object" | "array"));
        // Only a required scalar without a default must be set.
        let suffix = match declared.as_str() {
            "Any" => " = Null(new Dynamic {})",
            _ if is_required && is_scalar && schema["default"].is_null() && schema["nullable"] != true => "",
            _ => "?",
        };
        // A property must not hide an import, and not every string can be a name.
        let is_name =
            !name.is_empty() && !name.contains(|character: char| character == '`' || character.is_control());
        if is_name && name != "formae" {
            return format!("  {}: {declared}{suffix}\n", quoted(name));
        }
        let key = literal::plain(name);
        format!("  @formae.FieldHint {{ outputField = {key} }}\n  _field{index}: {declared}{suffix}\n")
    }

    /// The Pkl type of a schema. A class that it needs is named after `word`.
    fn type_of(&mut self, schema: &Json, word: &str, outer: &str) -> String {
        if schema["x-kubernetes-int-or-string"] == true {
            // A quantity is marked so too, and may be a fraction.
            return if schema["pattern"].is_string() {
                "(values.IntOrString | Number)"
            } else {
                "values.IntOrString"
            }
            .to_owned();
        }
        let choices = schema["enum"].as_array().into_iter().flatten().filter_map(Json::as_str);
        let choices: Vec<String> = choices.map(literal::plain).collect();
        match schema["type"].as_str().unwrap_or_default() {
            "string" if !choices.is_empty() => format!("({} | formae.Resolvable)", choices.join(" | ")),
            "string" => "values.Text".to_owned(),
            "integer" => "values.Integer".to_owned(),
            "number" => "Number".to_owned(),
            "boolean" => "Boolean".to_owned(),
            "array" => format!("Listing<{}>", self.type_of(&schema["items"], word, outer)),
            "object" if schema["additionalProperties"].is_object() => {
                format!("Mapping<String, {}>", self.type_of(&schema["additionalProperties"], word, outer))
            }
            _ => self.class_of(schema, word, outer).unwrap_or_else(|| "Any".to_owned()),
        }
    }

    /// The wanted name; if that is taken, with the name of the outer class before it, and then with a number.
    fn free_name(&mut self, wanted: &str, outer: &str) -> String {
        let longer = format!("{outer}{wanted}");
        let numbered = (2..).map(|number| format!("{longer}{number}"));
        let mut names = [wanted.to_owned(), longer.clone()].into_iter().chain(numbered);
        names
            .find(|name| !RESERVED.contains(&name.as_str()) && self.taken.insert(name.clone()))
            .unwrap_or_default()
    }
}

/// The first paragraph of a schema's description.
pub(super) fn summary(schema: &Json) -> &str {
    schema["description"].as_str().and_then(|text| text.trim().split("\n\n").next()).unwrap_or_default()
}

/// `HttpRoute` for `http-route`.
fn class_name(word: &str) -> String {
    let mut name = String::new();
    for part in
        word.split(|character: char| !character.is_ascii_alphanumeric()).filter(|part| !part.is_empty())
    {
        name.extend([part[..1].to_ascii_uppercase().as_str(), &part[1..]]);
    }
    if name.starts_with(|character: char| character.is_ascii_alphabetic()) {
        name
    } else {
        format!("Field{name}")
    }
}
