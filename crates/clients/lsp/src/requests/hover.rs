//! Descriptions of declarations, with what Formwork's annotations mean.

use super::Requests;
use crate::documents::range;
use gen_lsp_types::{Contents, Hover, MarkupContent, MarkupKind, TextDocumentPositionParams};
use pkl_analysis::{Annotation, Description};

impl Requests<'_> {
    /// Answers `textDocument/hover` with the signature and the documentation of the declaration at a position.
    pub(super) fn hover(&self, position: &TextDocumentPositionParams) -> Option<Hover> {
        let (document, view, offset) = self.at(position)?;
        let (span, description) = pkl_analysis::describe(&view, &document.module, offset)?;
        let is_markdown = self.abilities.markdown_hover;
        let signature = &description.signature;
        let head = if is_markdown { format!("```pkl\n{signature}\n```") } else { signature.clone() };
        let contents = markup(is_markdown, format!("{head}\n\n{}", explanation(&description)).trim_end());
        Some(Hover {
            contents: Contents::MarkupContent(contents),
            range: Some(range(document.module.text(), span)),
        })
    }
}

/// Wraps a text as Markdown or as plain text for the editor.
pub(super) fn markup(is_markdown: bool, text: &str) -> MarkupContent {
    let kind = if is_markdown { MarkupKind::Markdown } else { MarkupKind::PlainText };
    // An editor would download an image in a doc comment. A zero-width space turns the image into a link.
    let value = if is_markdown { text.replace("![", "!\u{200b}[") } else { text.to_owned() };
    MarkupContent { kind, value }
}

pub(super) fn is_deprecated(description: &Description) -> bool {
    description.annotations.iter().any(|annotation| annotation.name == "Deprecated")
}

/// The documentation, the default and the hints, as paragraphs.
pub(super) fn explanation(description: &Description) -> String {
    let mut paragraphs: Vec<String> = description.documentation.iter().cloned().collect();
    if description.is_required {
        paragraphs.push("Required.".to_owned());
    }
    let is_secret = |annotation: &Annotation| {
        annotation.name == "Sensitive" && annotation.get("value") != Some("false")
            || is_set(annotation, "opaque")
            || is_set(annotation, "writeOnly") && !is_set(annotation, "notSecret")
    };
    let is_property =
        !description.signature.starts_with("class ") && !description.signature.starts_with("function ");
    // The default of a secret is not shown.
    if description.annotations.iter().any(is_secret)
        || is_property && description.signature.contains("SecretValue")
    {
        paragraphs.push("Secret: its value is never shown.".to_owned());
    } else {
        paragraphs.extend(description.default.iter().map(|default| format!("Default: `` {default} ``")));
    }
    paragraphs.extend(description.annotations.iter().flat_map(hints));
    paragraphs.join("\n\n")
}

/// Whether an annotation sets a property to `true`.
fn is_set(annotation: &Annotation, property: &str) -> bool {
    annotation.get(property) == Some("true")
}

/// The sentences that explain an annotation, such as `createOnly`, to the author.
fn hints(annotation: &Annotation) -> Vec<String> {
    let text = |property| annotation.get(property).and_then(|code| code.strip_prefix('"')?.strip_suffix('"'));
    match annotation.name.as_str() {
        "Deprecated" => {
            vec![text("message").map_or("Deprecated.".to_owned(), |message| format!("Deprecated: {message}"))]
        }
        "ResourceHint" => {
            text("type").map(|type_name| format!("Resource type `{type_name}`.")).into_iter().collect()
        }
        "ConfigFieldHint" if annotation.get("createOnly") == Some("false") => Vec::new(),
        "ConfigFieldHint" => vec!["Create-only: changing it replaces the target.".to_owned()],
        _ => [
            ("createOnly", "Create-only: changing it replaces the resource."),
            ("requiredOnCreate", "Required when the resource is created."),
            ("writeOnly", "Write-only: the provider never returns it, so its drift cannot be seen."),
            ("hasProviderDefault", "If it is not set, the provider chooses a value."),
        ]
        .into_iter()
        .filter(|(property, _)| is_set(annotation, property))
        .map(|(_, hint)| hint.to_owned())
        .collect(),
    }
}
