//! Generates the Pkl class of a Terraform module: a property for each variable, and a reference for each output.

use super::model::{
    Classes, Member, NESTED_PROPERTIES, Presence, RESOURCE_PROPERTIES, Secrecy, Shape, property_names,
};
use super::resource::Writer;
use super::syntax::{description, doc_comment, identifier, string};
use crate::module::manifest::Manifest;
use crate::schema::Block;
use formwork_hcl::{Output, Type, Variable};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The properties that `terraform.Module` adds to a resource.
const CALL_PROPERTIES: &[&str] =
    &["checksum", "inputs", "nullInputs", "protectedInModule", "secretInputs", "source", "version"];
/// The properties of `formae.Resolvable`.
const REFERENCE_PROPERTIES: &[&str] = &["label", "opaque", "property", "stack", "type", "visibility"];
/// The names that the classes of object types must not take.
const CLASSES: &[&str] = &["Dynamic", "List", "Map", "Module", "ModuleResolvable", "Null"];
/// The longest default that a doc comment shows, in characters.
const LONGEST_DEFAULT: usize = 200;

/// The name in Pkl of each variable.
pub fn input_names(variables: &[Variable]) -> BTreeMap<&str, String> {
    let reserved = [RESOURCE_PROPERTIES, CALL_PROPERTIES].concat();
    property_names(variables.iter().map(|variable| variable.name.as_str()), &reserved)
}

/// The name in Pkl of each output.
pub fn output_names(outputs: &[Output]) -> BTreeMap<&str, String> {
    property_names(outputs.iter().map(|output| output.name.as_str()), REFERENCE_PROPERTIES)
}

/// The name in Pkl of each attribute of an object type.
pub fn member_names(members: &[formwork_hcl::Member]) -> BTreeMap<&str, String> {
    property_names(members.iter().map(|member| member.name.as_str()), NESTED_PROPERTIES)
}

/// The source of the Pkl module with the class `Module`.
pub fn class(manifest: &Manifest, checksum: &str, variables: &[Variable], outputs: &[Output]) -> String {
    let mut classes = Classes::named(CLASSES, &Block::default());
    let names = input_names(variables);
    classes.members = variables
        .iter()
        .map(|variable| input(&mut classes, variable, &names[variable.name.as_str()]))
        .collect();
    let source =
        "import \"@formae/formae.pkl\"\nimport \"@formae/terraform.pkl\" as _terraform\n\n".to_owned();
    let mut writer = Writer { source, classes: &classes, hidden_base_class: "", allows_null: true };
    let version = manifest.version.as_deref();
    let title =
        format!("A call of the Terraform module `{}` {}", manifest.source, version.unwrap_or_default());
    doc_comment(&mut writer.source, "", &format!("{}.", title.trim_end()));
    let _ = writeln!(
        writer.source,
        "class Module extends _terraform.Module {{\n  source = {}\n  version = {}\n  checksum = {}\n\n  \
         /// References to the module's outputs.\n  hidden res: ModuleResolvable =\n    \
         let (_self = this) new {{ label = _self.label; stack = _self.stack?.label }}",
        string(&manifest.source),
        version.map_or_else(|| "null".to_owned(), string),
        string(checksum),
    );
    for member in &classes.members {
        writer.source.push('\n');
        writer.heading("  ", &member.doc, member.deprecation.as_deref());
        let kind = writer.property_type(member);
        let _ = writeln!(writer.source, "  hidden {}: {kind}", identifier(&member.name));
    }
    // The variables' own properties are hidden. These two collect their values for the plugin.
    for (property, secret) in [("inputs", false), ("secretInputs", true)] {
        let chosen: Vec<&Variable> =
            variables.iter().filter(|variable| is_secret(variable) == secret).collect();
        collect(&mut writer.source, property, &chosen, &names);
    }
    let secret = variables
        .iter()
        .filter(|variable| is_secret(variable))
        .map(|variable| &names[variable.name.as_str()]);
    listing(&mut writer.source, "_secretNames", secret);
    listing(&mut writer.source, "protectedInModule", manifest.protected.iter());
    writer.source.push_str("}\n");
    writer.nested_classes();
    references(&mut writer.source, outputs);
    writer.source + include_str!("module_inputs.pkl")
}

fn is_secret(variable: &Variable) -> bool {
    variable.sensitive || variable.ephemeral
}

/// The property for a variable. It is always nullable, since `nullInputs` may stand in for it.
fn input(classes: &mut Classes, variable: &Variable, name: &str) -> Member {
    let mut notes = Vec::new();
    if variable.is_required {
        notes.push("Required.".to_owned());
    }
    if is_secret(variable) {
        notes.push("Sensitive.".to_owned());
    } else {
        notes.extend(variable.default.as_ref().map(default_note));
    }
    if !variable.nullable {
        notes.push("It cannot be null.".to_owned());
    }
    let doc = format!("{}\n\n{}", description(&variable.description), notes.join(" "));
    let secrecy = if is_secret(variable) { Secrecy::Sensitive } else { Secrecy::Plain };
    Member {
        deprecation: variable.deprecated.as_deref().map(description),
        secrecy,
        takes_reference: true,
        ..Member::optional(
            &variable.name,
            name,
            &doc,
            shape(classes, &variable.kind, &variable.name, "module"),
        )
    }
}

/// The sentence of a doc comment that shows a default, shortened if it is long.
fn default_note(value: &Json) -> String {
    let text = value.to_string();
    let shown: String = text.chars().take(LONGEST_DEFAULT).collect();
    format!("Default: `{shown}{}`.", if shown.len() < text.len() { "…" } else { "" })
}

/// The shape of a variable's type. Classes are added for the object types in it.
fn shape(classes: &mut Classes, kind: &Type, key: &str, owner: &str) -> Shape {
    match kind {
        Type::Any => Shape::Any,
        Type::String => Shape::String,
        Type::Number => Shape::Number,
        Type::Bool => Shape::Bool,
        Type::List(element) | Type::Set(element) => Shape::List(shape(classes, element, key, owner).into()),
        Type::Map(element) => Shape::Map(shape(classes, element, key, owner).into()),
        Type::Tuple(_) => Shape::List(Shape::Any.into()),
        Type::Object(attributes) => {
            let names = member_names(attributes);
            let member = |attribute: &formwork_hcl::Member| {
                let doc = attribute.default.as_ref().map_or_default(default_note);
                let inner = shape(classes, &attribute.kind, &attribute.name, key);
                Member {
                    presence: if attribute.is_optional { Presence::Optional } else { Presence::Required },
                    takes_reference: true,
                    ..Member::optional(&attribute.name, &names[attribute.name.as_str()], &doc, inner)
                }
            };
            let members = attributes.iter().map(member).collect();
            classes.object(members, key, owner)
        }
    }
}

/// Writes the property that sends these variables.
fn collect(source: &mut String, property: &str, variables: &[&Variable], names: &BTreeMap<&str, String>) {
    if variables.is_empty() {
        return;
    }
    let _ = writeln!(source, "\n  {property} = _given(this, Map(");
    for variable in variables {
        let _ =
            writeln!(source, "    {}, {},", string(&variable.name), string(&names[variable.name.as_str()]));
    }
    let required: Vec<String> = variables
        .iter()
        .filter(|variable| variable.is_required)
        .map(|variable| string(&variable.name))
        .collect();
    let _ = writeln!(source, "  ), List({}))", required.join(", "));
}

/// Writes a property with these strings, if there are any.
fn listing<'a>(source: &mut String, property: &str, items: impl Iterator<Item = &'a String>) {
    let items: Vec<String> = items.map(|item| string(item)).collect();
    if !items.is_empty() {
        let _ = writeln!(source, "\n  {property} = new Listing {{ {} }}", items.join("; "));
    }
}

/// Writes the class `ModuleResolvable`, which has a reference for each output.
fn references(source: &mut String, outputs: &[Output]) {
    source.push_str(
        "\n/// A reference to a [Module].\nclass ModuleResolvable extends _terraform.ModuleResolvable {\n",
    );
    let names = output_names(outputs);
    for (index, output) in outputs.iter().enumerate() {
        source.push_str(if index == 0 { "" } else { "\n" });
        doc_comment(source, "  ", &output.description);
        let (class, function) =
            if output.sensitive { ("SecretValue", "secretOutputOf") } else { ("Mapping", "outputOf") };
        let _ = writeln!(
            source,
            "  hidden {}: formae.{class}Resolvable = _terraform.{function}(this, {})",
            identifier(&names[output.name.as_str()]),
            string(&output.name),
        );
    }
    source.push_str("}\n");
}
