//! The outputs of a stack or a formation, as text.

use super::excerpt::Extent;
use super::style::Styles;
use super::{literal, value_diff};
use formwork_api::StackOutputs;
use formwork_diagnostics::clean;
use owo_colors::OwoColorize as _;

/// The indentation of the outputs below their heading.
const INDENT: usize = 2;

/// Each output with its whole value. Secrets are masked.
pub(crate) fn render(stack: &StackOutputs) -> String {
    lines(stack, 0, Extent::Whole)
}

/// The outputs below a heading, as an apply ends with them; nothing if there are none. Long values are cut.
pub(crate) fn render_applied(stack: &StackOutputs) -> String {
    let lines = lines(stack, INDENT, Extent::Excerpt);
    if lines.is_empty() {
        return lines;
    }
    let heading = format!("Outputs of stack {}", clean(&stack.stack));
    format!("\n{}\n{lines}", heading.style(Styles::new().strong))
}

/// The aligned names and values of a stack's outputs. The secret ones come last, masked.
fn lines(stack: &StackOutputs, indent: usize, extent: Extent) -> String {
    let names: Vec<String> =
        stack.outputs.keys().chain(&stack.secret).map(|name| literal::name(name)).collect();
    let width = value_diff::name_width(names.iter().map(String::as_str));
    let values = names.iter().zip(stack.outputs.values()).flat_map(|(name, value)| {
        value_diff::added(name, &literal::with_secrets(value), indent, width, extent)
    });
    let masks =
        names[stack.outputs.len()..].iter().map(|name| format!("{:indent$}{name:width$}  (secret)", ""));
    values.map(|line| line.text).chain(masks).map(|line| line + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn applied(stack: &Value) -> String {
        let stack = formwork_api::view::decode(stack).expect("outputs");
        anstream::adapter::strip_str(&render_applied(&stack)).to_string()
    }

    #[test]
    fn an_apply_shows_the_values_and_only_the_names_of_secrets() {
        let stack = json!({ "stack": "shop", "outputs": { "url": "https://a" }, "secret": ["password"] });
        assert_eq!(
            applied(&stack),
            "\nOutputs of stack shop\n  url       \"https://a\"\n  password  (secret)\n"
        );
        assert_eq!(applied(&json!({ "stack": "shop", "outputs": {}, "unavailable": ["url"] })), "");
    }
}
