//! Writes a configuration in HCL.

use super::config::{Block, Config, Expression};
use super::providers;

/// The text of `main.tf`. Blank lines separate its parts.
pub(super) fn render(config: &Config, root: &str, uses_aws: bool) -> String {
    let required: Vec<String> = providers(uses_aws)
        .map(|name| format!(r#"    {name} = {{ source = "registry.terraform.io/hashicorp/{name}" }}"#))
        .collect();
    let mut parts = vec![
        format!("terraform {{\n  required_providers {{\n{}\n  }}\n}}", required.join("\n")),
        r#"variable "generation" { type = number }"#.to_owned(),
        r#"variable "token" { sensitive = true }"#.to_owned(),
    ];
    if uses_aws {
        parts.push(
            "provider \"aws\" {\n  s3_use_path_style = true\n  skip_metadata_api_check = true\n}".to_owned(),
        );
    }
    parts.extend(config.blocks(root).iter().map(block));
    parts.join("\n\n") + "\n"
}

fn block(block: &Block) -> String {
    let Block { kind, label, attributes, options, value_attribute } = block;
    let type_name = kind.type_name();
    let keyword = if kind.is_data_source() { "data" } else { "resource" };
    let mut lines = vec![format!(r#"{keyword} "{type_name}" "{label}" {{"#)];
    for (name, value) in attributes {
        let sign = if matches!(value, Expression::Statement(..)) { "" } else { "= " };
        lines.push(format!("  {name} {sign}{}", expression(value)));
    }
    lines.push("  lifecycle {".to_owned());
    if options.is_protected {
        lines.push("    prevent_destroy = true".to_owned());
    }
    if options.ignores_value {
        lines.push(format!("    ignore_changes = [{value_attribute}]"));
    }
    if options.creates_first {
        lines.push("    create_before_destroy = true".to_owned());
    }
    lines.push("  }\n}".to_owned());
    if let Some(old) = &options.moved_from {
        lines.push(format!("moved {{\n  from = {type_name}.{old}\n  to = {type_name}.{label}\n}}"));
    }
    lines.join("\n")
}

fn expression(value: &Expression) -> String {
    match value {
        Expression::Text { text, ends_with_generation: false } => format!(r#""{text}""#),
        Expression::Text { text, ends_with_generation: true } => format!(r#""{text}${{var.generation}}""#),
        Expression::Secret(number) => format!(r#""${{var.token}}{number}""#),
        Expression::Number(number) => number.to_string(),
        Expression::Keepers(number) => format!(r#"{{ value = "{number}" }}"#),
        Expression::Statement(number, resource) => {
            format!(
                "{{\n    actions = [\"sns:Action{number}\"]\n    resources = [{}]\n  }}",
                expression(resource)
            )
        }
        Expression::Dependency { kind, label } => format!("[{}.{label}]", kind.type_name()),
        Expression::Reference { kind, label, attribute } => {
            let mode = if kind.is_data_source() { "data." } else { "" };
            format!("{mode}{}.{label}.{attribute}", kind.type_name())
        }
    }
}
