//! Writes a stack in HCL.

use super::config::{Attributes, Expression, Resource, Stack, Target, escaped};
use super::kinds::{attributes, explicit_dependency};

/// The text of `main.tf`.
pub(super) fn render(provider: &str, stack: &Stack, targets: &[Target]) -> String {
    let source = format!(r#"{provider} = {{ source = "registry.terraform.io/hashicorp/{provider}" }}"#);
    let mut parts = vec![
        format!("terraform {{\nrequired_providers {{\n{source}\n}}\n}}"),
        "variable \"token\" {\ntype = string\nsensitive = true\n}".to_owned(),
    ];
    for Target { stage, settings } in targets {
        parts.push(format!(
            "provider \"{provider}\" {{\nalias = \"{}\"\n{}\n}}",
            stage.name(),
            body(settings, stack)
        ));
    }
    parts.extend(stack.resources.iter().map(|resource| block(provider, resource, stack)));
    parts.join("\n\n") + "\n"
}

fn block(provider: &str, resource: &Resource, stack: &Stack) -> String {
    let Resource { label, identity, relabel, .. } = resource;
    let mut lines = vec![
        format!(r#"resource "{}" "{label}" {{"#, identity.kind.type_name()),
        format!("provider = {provider}.{}", identity.stage.name()),
        body(&attributes(resource, stack), stack),
    ];
    if let Some(parent) = explicit_dependency(resource, stack) {
        lines.push(format!("depends_on = [{}]", parent.address()));
    }
    if let Some(attribute) = identity.kind.ignored_attribute() {
        lines.push(format!("lifecycle {{ ignore_changes = [{attribute}] }}"));
    }
    lines.push("}".to_owned());
    if let Some(relabel) = relabel {
        lines.push(format!("moved {{\nfrom = {}\nto = {}\n}}", relabel.old_address, resource.address()));
    }
    lines.join("\n")
}

fn body(attributes: &Attributes, stack: &Stack) -> String {
    let line = |(name, value): &(&str, Expression)| match value {
        Expression::Block(_) | Expression::RepeatableBlock(_) => {
            format!("{name} {}", expression(value, stack))
        }
        _ => format!("{name} = {}", expression(value, stack)),
    };
    attributes.iter().map(line).collect::<Vec<_>>().join("\n")
}

fn expression(value: &Expression, stack: &Stack) -> String {
    match value {
        Expression::Text(text) => format!(r#""{}""#, escaped(text)),
        Expression::Number(number) => number.to_string(),
        Expression::Boolean(boolean) => boolean.to_string(),
        Expression::Secret { before, after } => {
            format!(r#""{}${{var.token}}{}""#, escaped(before), escaped(after))
        }
        Expression::Reference(id, attribute) => format!("{}.{attribute}", stack.get(*id).address()),
        Expression::MetadataName(id) => format!("{}.metadata[0].name", stack.get(*id).address()),
        Expression::List(items) => {
            let items: Vec<String> = items.iter().map(|item| expression(item, stack)).collect();
            format!("[{}]", items.join(", "))
        }
        Expression::Map(entries) | Expression::Block(entries) | Expression::RepeatableBlock(entries) => {
            format!("{{\n{}\n}}", body(entries, stack))
        }
    }
}
