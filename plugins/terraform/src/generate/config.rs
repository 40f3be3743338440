//! Generates the Pkl module with the class `Config`, which holds a provider's settings in a target.

use super::model::{Classes, Member};
use super::resource::Writer;
use super::syntax::{doc_comment, identifier, string};
use crate::installed::Settings;
use std::fmt::Write as _;

/// Whether changing a key replaces the target.
pub(super) fn is_place(member: &Member) -> bool {
    formwork_rules::is_place_key(&member.key)
}

/// The source of the module.
pub(super) fn module(settings: &Settings, classes: &Classes) -> String {
    let mut writer = Writer { source: String::new(), classes, hidden_base_class: "", allows_null: false };
    doc_comment(
        &mut writer.source,
        "",
        &format!("The provider `{}` {}.", settings.address, settings.version),
    );
    let _ =
        writeln!(writer.source, "module {}\n\nimport \"@formae/formae.pkl\"\n", identifier(&settings.plugin));
    let doc = if classes.doc.is_empty() { "The provider's configuration." } else { &classes.doc };
    writer.heading("", doc, None);
    writer.source.push_str("class Config {\n");
    // A provider with a key of this name leaves it to the target to name the namespace.
    if classes.members.iter().all(|member| member.name != "type" && member.key != "type") {
        let _ = writeln!(writer.source, "  hidden fixed type: String = {}", string(&settings.namespace));
    }
    // A key that cannot be written as a name cannot be written in Terraform either.
    let members = || {
        classes.members.iter().filter(|member| !member.key.is_empty() && member.key.chars().all(is_in_name))
    };
    for member in members() {
        writer.source.push('\n');
        writer.heading("  ", &member.doc, member.deprecation.as_deref());
        let modifier = if member.name == member.key { "" } else { "hidden " };
        let _ = writeln!(
            writer.source,
            "  @formae.ConfigFieldHint {{ createOnly = {} }}\n  {modifier}{}: {}",
            is_place(member),
            identifier(&member.name),
            writer.property_type(member)
        );
    }
    // A property whose Pkl name differs is hidden above, and is rendered here under the provider's key.
    for (index, Member { key, name, .. }) in members().filter(|member| member.name != member.key).enumerate()
    {
        let gap = if index == 0 { "\n" } else { "" };
        let _ = writeln!(writer.source, "{gap}  fixed {} = {}", identifier(key), identifier(name));
    }
    writer.source.push_str("}\n");
    writer.nested_classes();
    writer.source
}

fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_' || character == '-'
}
