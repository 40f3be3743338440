//! Writes a stack in Pkl, with the labels that `import terraform` gives.

use super::config::{Attributes, Expression, Resource, Stack, Target, escaped};
use super::kinds::{attributes, explicit_dependency};
use crate::versus::pkl::{HEADER, class_of, property};
use std::collections::BTreeSet;

const VARIABLES: &str = "class Settings { @formae.Sensitive token: String }\nproperties: Settings";

/// The text of a forma. Each target and resource is a local, on one line.
pub(super) fn render(provider: &str, stack: &Stack, targets: &[Target]) -> String {
    let mut lines = vec![HEADER.to_owned(), format!(r#"import "@tf{provider}/tf{provider}.pkl""#)];
    let types: BTreeSet<&str> =
        stack.resources.iter().map(|resource| resource.identity.kind.type_name()).collect();
    lines.extend(types.iter().map(|name| format!(r#"import "@{}.pkl" as {name}"#, class_of(name).0)));
    lines.push(VARIABLES.to_owned());

    let mut members = Vec::new();
    for Target { stage, settings } in targets {
        let stage = stage.name();
        let label = format!("{}-{provider}-{stage}", stack.name);
        let config = format!("new tf{provider}.Config {{ {} }}", body(settings, stack));
        lines
            .push(format!(r#"local {stage} = new formae.Target {{ label = "{label}"; config = {config} }}"#));
        members.push(stage);
    }
    for resource in &stack.resources {
        lines.push(format!("local {} = {}", resource.label, declaration(resource, stack)));
        members.push(&resource.label);
    }
    lines.push(format!(
        r#"forma {{ new formae.Stack {{ label = "{}" }}; {} }}"#,
        stack.name,
        members.join("; ")
    ));
    lines.join("\n") + "\n"
}

fn declaration(resource: &Resource, stack: &Stack) -> String {
    let Resource { identity, relabel, .. } = resource;
    let mut members = vec![
        format!(r#"label = "{}"; target = {}.res"#, resource.address(), identity.stage.name()),
        body(&attributes(resource, stack), stack),
    ];
    if let Some(parent) = explicit_dependency(resource, stack) {
        members.push(format!("dependsOn {{ {}.res }}", parent.label));
    }
    if let Some(attribute) = identity.kind.ignored_attribute() {
        members.push(format!(r#"ignoreChanges {{ "{}" }}"#, property(attribute)));
    }
    if let Some(relabel) = relabel
        && relabel.has_alias
    {
        members.push(format!(r#"alias = "{}""#, relabel.old_address));
    }
    let type_name = identity.kind.type_name();
    format!("new {type_name}.{} {{ {} }}", class_of(type_name).1, members.join("; "))
}

fn body(attributes: &Attributes, stack: &Stack) -> String {
    joined(
        attributes.iter().map(|(name, value)| format!("{} = {}", property(name), expression(value, stack))),
    )
}

fn expression(value: &Expression, stack: &Stack) -> String {
    match value {
        Expression::Text(text) => format!(r#""{}""#, escaped(text)),
        Expression::Number(number) => number.to_string(),
        Expression::Boolean(boolean) => boolean.to_string(),
        Expression::Secret { before, after } => {
            format!(r#""{}\(properties.token){}""#, escaped(before), escaped(after))
        }
        Expression::Reference(id, attribute) => {
            format!("{}.res.{}", stack.get(*id).label, property(attribute))
        }
        Expression::MetadataName(id) => format!(r#"{}.res.metadata.at("name")"#, stack.get(*id).label),
        Expression::List(items) => {
            format!("new {{ {} }}", joined(items.iter().map(|item| expression(item, stack))))
        }
        Expression::Map(entries) => {
            let entries =
                entries.iter().map(|(key, value)| format!(r#"["{key}"] = {}"#, expression(value, stack)));
            format!("new {{ {} }}", joined(entries))
        }
        Expression::Block(attributes) => format!("new {{ {} }}", body(attributes, stack)),
        Expression::RepeatableBlock(attributes) => format!("new {{ new {{ {} }} }}", body(attributes, stack)),
    }
}

fn joined(members: impl Iterator<Item = String>) -> String {
    members.collect::<Vec<_>>().join("; ")
}
