//! Writes a configuration in Pkl.

use super::config::{Block, Config, Expression, Kind};
use super::providers;
use std::collections::BTreeSet;

pub(super) const HEADER: &str = "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"";
const VARIABLES: &str =
    "class Settings { generation: Number; @formae.Sensitive token: String }\nproperties: Settings";

/// The text of `main.pkl`. Each target and resource is a local.
pub(super) fn render(config: &Config, root: &str, uses_aws: bool) -> String {
    let blocks = config.blocks(root);
    let mut imports = BTreeSet::new();
    let mut locals = Vec::new();
    for provider in providers(uses_aws) {
        imports.insert(format!(r#"import "@tf{provider}/tf{provider}.pkl""#));
        let settings =
            if provider == "aws" { r#"s3UsePathStyle = true; skipMetadataApiCheck = "true""# } else { "" };
        let config = format!("new tf{provider}.Config {{ {settings} }}");
        locals.push((
            format!("at_{provider}"),
            format!(r#"new formae.Target {{ label = "{provider}"; config = {config} }}"#),
        ));
    }
    for block in &blocks {
        let (module, _) = class_of_kind(block.kind);
        imports.insert(format!(r#"import "@{module}.pkl" as {}"#, import_name(block.kind)));
        locals.push((block.label.clone(), declaration(block)));
    }

    let mut lines = vec![HEADER.to_owned()];
    lines.extend(imports);
    lines.push(VARIABLES.to_owned());
    lines.extend(locals.iter().map(|(name, value)| format!("local {name} = {value}")));
    let names: Vec<&str> = locals.iter().map(|(name, _)| name.as_str()).collect();
    lines.push(format!("forma {{ new formae.Stack {{ label = \"versus\" }}; {} }}\n", names.join("; ")));
    lines.join("\n")
}

/// The module and the class of a type: `aws_s3_bucket_object` has `tfaws/s3/bucket_object` and `BucketObject`.
pub(super) fn class_of(type_name: &str) -> (String, String) {
    let (provider, rest) = type_name.split_once('_').expect("a type begins with its provider");
    let (service, name) = rest.split_once('_').unwrap_or((rest, rest));
    let class = name.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect();
    (format!("tf{provider}/{service}/{name}"), class)
}

fn class_of_kind(kind: Kind) -> (String, String) {
    match kind {
        Kind::FileData => ("tflocal/data_source/file".to_owned(), "File".to_owned()),
        Kind::PolicyDocument => {
            ("tfaws/data_source/iam_policy_document".to_owned(), "IamPolicyDocument".to_owned())
        }
        _ => class_of(kind.type_name()),
    }
}

fn import_name(kind: Kind) -> String {
    format!("{}{}", if kind.is_data_source() { "data_" } else { "" }, kind.type_name())
}

fn declaration(block: &Block) -> String {
    let Block { kind, label, attributes, options, value_attribute } = block;
    let type_name = kind.type_name();
    let provider = type_name.split('_').next().unwrap_or(type_name);
    let mut members = vec![format!(r#"label = "{label}"; target = at_{provider}.res"#)];
    members
        .extend(attributes.iter().map(|(name, value)| format!("{} {}", property(name), assignment(value))));
    if options.is_protected {
        members.push("formwork { protect = true }".to_owned());
    }
    if options.ignores_value {
        members.push(format!(r#"ignoreChanges {{ "{}" }}"#, property(value_attribute)));
    }
    if options.creates_first {
        members.push(r#"replaceOrder = "createFirst""#.to_owned());
    }
    members.extend(options.moved_from.iter().map(|old| format!(r#"alias = "{old}""#)));
    format!("new {}.{} {{ {} }}", import_name(*kind), class_of_kind(*kind).1, members.join("; "))
}

/// The Pkl name of a provider's attribute.
pub(super) fn property(attribute: &str) -> String {
    match attribute {
        "type" => return "type_".to_owned(),
        "local" => return "`local`".to_owned(),
        _ => {}
    }
    let mut words = attribute.split('_');
    let mut name = words.next().unwrap_or_default().to_owned();
    for word in words {
        name += &word[..1].to_uppercase();
        name += &word[1..];
    }
    name
}

/// The text after a property's name.
fn assignment(expression: &Expression) -> String {
    match expression {
        Expression::Text { text, ends_with_generation: false } => format!(r#"= "{text}""#),
        Expression::Text { text, ends_with_generation: true } => {
            format!(r#"= "{text}\(properties.generation)""#)
        }
        Expression::Secret(number) => format!(r#"= "\(properties.token){number}""#),
        Expression::Number(number) => format!("= {number}"),
        Expression::Keepers(number) => format!(r#"{{ ["value"] = "{number}" }}"#),
        Expression::Statement(number, resource) => {
            let assigned = assignment(resource);
            let resource = assigned.trim_start_matches("= ");
            format!(r#"{{ new {{ actions {{ "sns:Action{number}" }}; resources {{ {resource} }} }} }}"#)
        }
        Expression::Dependency { label, .. } => format!("{{ {label}.res }}"),
        Expression::Reference { label, attribute, .. } => format!("= {label}.res.{}", property(attribute)),
    }
}
