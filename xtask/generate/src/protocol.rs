//! The reference page of the plugin protocol, made from `plugin.proto` and its comments.

use crate::{GenerateError, root, wire};
use std::fmt::Write as _;
use std::fs;

/// The page's path in the workspace, and its text.
pub(crate) fn page() -> Result<(String, String), GenerateError> {
    let path = format!("{}/{}", wire::DIRECTORY, wire::PROTO);
    let read = fs::read_to_string(root().join(&path));
    let proto = read.map_err(|source| GenerateError::File { path, source })?;
    Ok(("docs/reference/plugin-protocol.md".to_owned(), render(&proto)))
}

/// The one declaration that the page has besides the service. The messages are read best in the file itself.
const ERROR_CODES: &str = "OperationErrorCode";

/// The page that is being written, line by line of the protocol's file.
#[derive(Default)]
struct PageWriter {
    page: String,
    /// The comment lines above the next declaration or member.
    comment: Vec<String>,
    /// Whether the page shows the members of the open declaration.
    is_shown: bool,
}

/// Renders the file's opening comment, its service and its error codes as Markdown.
fn render(proto: &str) -> String {
    let mut writer = PageWriter::default();
    let (preface, rest) = proto.split_once("syntax = ").unwrap_or_default();
    writer.page.push_str(
        "# The plugin protocol\n\nGenerated from [`plugin.proto`](../../crates/plugin/proto/plugin.proto) (`cargo xtask docs`), \
         which also describes each message. The SDKs for [Rust](../../crates/plugin/README.md) and [Go](../../sdk/go/README.md) implement it.\n\n",
    );
    // The comment above the `syntax` line is the page's introduction.
    for line in preface.lines() {
        let text = line.trim_start_matches("//");
        let text = text.strip_prefix(' ').unwrap_or(text);
        // Indented lines are a list of variables.
        let shown =
            text.strip_prefix("  ").map_or_else(|| text.to_owned(), |item| format!("    {}", item.trim()));
        writer.page.push_str(&shown);
        writer.page.push('\n');
    }
    for line in rest.lines().skip_while(|line| !line.is_empty()) {
        writer.line(line.trim());
    }
    writer.page
}

impl PageWriter {
    /// Processes one trimmed line.
    fn line(&mut self, line: &str) {
        if let Some(comment) = line.strip_prefix("//") {
            self.comment.push(comment.trim().to_owned());
            return;
        }
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            [] | ["package", ..] => self.comment.clear(),
            [kind @ ("service" | "message" | "enum"), name, ..] => self.declaration(kind, name),
            _ => self.member(line),
        }
    }

    /// Starts a service, message or enum, with a heading if the page shows it.
    fn declaration(&mut self, kind: &str, name: &str) {
        let comment = std::mem::take(&mut self.comment).join("\n");
        self.is_shown = kind == "service" || name == ERROR_CODES;
        if self.is_shown {
            let _ = write!(self.page, "\n## `{name}`\n\n{comment}\n\n");
        }
    }

    /// Lists a commented value or call: `NAME = number;` or `rpc Name(A) returns (B);`.
    fn member(&mut self, line: &str) {
        let comment = std::mem::take(&mut self.comment).join(" ");
        let name = line.trim_start_matches("rpc ").split(['(', ' ']).next().unwrap_or_default();
        if self.is_shown && !comment.is_empty() {
            let _ = writeln!(self.page, "- `{name}`: {comment}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::render;

    #[test]
    fn comments_become_a_page() {
        let proto = "// How to.\n//\n//   VARIABLE   what\nsyntax = \"proto3\";\n\npackage a;\n\n// It answers.\nservice S {\n  // Does.\n  rpc Do(A) returns (B);\n}\n\n// A thing.\nmessage A {\n  // One of.\n  oneof it {\n    // A | text.\n    string text = 1;\n  }\n}\n";
        let page = render(proto);
        assert!(page.contains("How to.\n\n    VARIABLE   what\n"), "{page}");
        assert!(page.ends_with("\n## `S`\n\nIt answers.\n\n- `Do`: Does.\n"), "{page}");
    }
}
