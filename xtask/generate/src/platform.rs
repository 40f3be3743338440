//! Generates `@formae/platform.pkl`, which has a Pkl class for each built-in type of the AI agent platform.

use formwork_core_model::{Catalog as _, Json, Kind, PropertySchema, Schema};
use formwork_forma::platform::PREFIX;
use formwork_platform::Platform;
use pkl_parser::{Interner, parse_module};
use std::fmt::Write as _;

const HEAD: &str = r#"/// The agent platform's types, for use as resources in a forma. They have no target.
///
/// Generated from the types' definitions (`cargo xtask docs`).
module formae.platform

import "formae.pkl"

/// A string, or a value that resolves to one.
typealias Text = String | formae.Value | formae.Resolvable | formae.Embedded

/// The base class of the platform's types. Extend it for a custom type.
abstract class PlatformResource extends formae.Resource {
  /// A reference to this resource.
  hidden res: PlatformResolvable =
    let (self = this)
      new {
        label = self.label
        type = self.type()
        stack = self.stack?.label
      }
}

/// A reference to a platform resource.
class PlatformResolvable extends formae.Resolvable {
  /// Its id, as `ref` in a template.
  hidden id: PlatformResolvable = (this) { property = "id" }
}
"#;

/// The properties that every resource has.
const TAKEN: [&str; 7] = ["label", "group", "target", "stack", "alias", "managed", "res"];

/// The module's path in the workspace, and its text.
pub(crate) fn module() -> (String, String) {
    let catalog = Platform::catalog();
    let mut text = HEAD.to_owned();
    for rules in catalog.names().iter().filter_map(|name| catalog.get(name)) {
        class(&mut text, rules.schema());
    }
    let text = pkl_format::format(&text).expect("names that are no identifiers are quoted");
    ("crates/languages/forma/pkl/platform.pkl".to_owned(), text)
}

/// Appends the class of one type.
fn class(text: &mut String, Schema { type_name, doc, properties }: &Schema) {
    let _ = writeln!(
        text,
        "\n/// {doc}\n@formae.ResourceHint {{ type = \"{PREFIX}{type_name}\"; identifier = \"id\"; discoverable = false }}\n\
         class {} extends PlatformResource {{",
        camel_case(&format!("_{type_name}"))
    );
    for (key, property) in properties {
        // A property whose name every resource already has is prefixed with the type's name.
        let name =
            if TAKEN.contains(&&**key) { camel_case(&format!("{type_name}_{key}")) } else { camel_case(key) };
        let hint = &property.hint;
        let flags = [
            ("createOnly", hint.create_only),
            ("writeOnly", hint.write_only),
            ("opaque", hint.opaque),
            // A known default is sent when its property is dropped, which this hint would forbid.
            ("hasProviderDefault", hint.has_provider_default && property.default.is_none()),
        ];
        let mut hints: Vec<String> =
            flags.iter().filter(|(_, is)| *is).map(|(flag, _)| format!("{flag} = true")).collect();
        // Map a renamed property back to its key.
        if name != **key {
            hints.push(format!("outputField = \"{key}\""));
        }
        let hints = if hints.is_empty() { String::new() } else { format!(" {{ {} }}", hints.join("; ")) };
        let _ = writeln!(
            text,
            "\n/// {}\n@formae.FieldHint{hints}\n{}: {}",
            property.doc,
            quoted(name),
            pkl_type(property)
        );
    }
    text.push_str("}\n");
}

/// The Pkl type of a property, nullable unless the property is required.
fn pkl_type(property: &PropertySchema) -> String {
    let allowed: Vec<String> =
        property.allowed.iter().filter(|value| value.is_string()).map(Json::to_string).collect();
    let written = match property.kind {
        Kind::String if !allowed.is_empty() => &format!("({})", allowed.join(" | ")),
        Kind::String => "Text",
        Kind::Boolean => "Boolean",
        Kind::Integer => "Int",
        Kind::Number => "Number",
        Kind::Array => "Listing",
        Kind::Object => "(*Dynamic | Mapping)",
        Kind::Any => "Any",
    };
    let is_required = property.hint.required || property.hint.required_on_create;
    format!("{written}{}", if is_required { "" } else { "?" })
}

/// Converts snake case to camel case. A leading underscore capitalises the first word too.
fn camel_case(snake: &str) -> String {
    let mut words = snake.split('_');
    let mut name = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        name.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        name.extend(letters);
    }
    name
}

/// A name, in backticks if it is a keyword.
fn quoted(name: String) -> String {
    let is_identifier = parse_module(&format!("{name} = 0"), &Interner::new()).diagnostics.is_empty();
    if is_identifier { name } else { format!("`{name}`") }
}
