//! The user's settings and the editor's capabilities.

use serde::Deserialize;
use serde_json::Value;
use std::path::PathBuf;

/// The user's settings. The editor sends them as `initializationOptions`, or as the section `formwork`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct Settings {
    /// The formae that are evaluated besides the open ones, relative to their project; by default `main.pkl`.
    pub entries: Vec<PathBuf>,
    /// Files with values for their properties, relative to the project.
    pub var_files: Vec<PathBuf>,
    /// The environment in `formwork.json`; by default the first.
    pub environment: Option<String>,
    /// The environment variables that formae may read.
    pub allowed_variables: Vec<String>,
    /// Whether to compare formae with the stored state.
    pub live_state: bool,
    /// The server's project that has that state.
    pub project_id: Option<String>,
}

impl Settings {
    /// Parses the settings that the editor has `sent`. Only `environment` and `project_id` fall back to `self`, the
    /// command line's settings, if they are missing or empty. `live_state` is on if either side turns it on.
    pub(crate) fn overridden_by(&self, sent: &Value) -> serde_json::Result<Self> {
        let sent = sent.get("formwork").unwrap_or(sent);
        let own = if sent.is_object() { Self::deserialize(sent)? } else { Self::default() };
        let either = |own: Option<String>, other: &Option<String>| {
            own.filter(|value| !value.is_empty()).or(other.clone())
        };
        Ok(Self {
            environment: either(own.environment, &self.environment),
            project_id: either(own.project_id, &self.project_id),
            live_state: own.live_state || self.live_state,
            ..own
        })
    }
}

/// The optional parts of the protocol that the editor supports.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct EditorCapabilities {
    pub(crate) snippets: bool,
    pub(crate) markdown_hover: bool,
    pub(crate) markdown_completion: bool,
    pub(crate) nested_symbols: bool,
    pub(crate) versioned_edits: bool,
    pub(crate) watches_files: bool,
}

impl EditorCapabilities {
    /// Reads the capabilities that the editor has sent. Each is read separately, so that an unknown or malformed one
    /// cannot fail the start.
    pub(crate) fn from_json(capabilities: &Value) -> Self {
        let has = |pointer: &str| capabilities.pointer(pointer) == Some(&Value::Bool(true));
        let has_markdown = |pointer: &str| {
            capabilities
                .pointer(pointer)
                .and_then(Value::as_array)
                .is_some_and(|formats| formats.contains(&"markdown".into()))
        };
        Self {
            snippets: has("/textDocument/completion/completionItem/snippetSupport"),
            markdown_hover: has_markdown("/textDocument/hover/contentFormat"),
            markdown_completion: has_markdown("/textDocument/completion/completionItem/documentationFormat"),
            nested_symbols: has("/textDocument/documentSymbol/hierarchicalDocumentSymbolSupport"),
            versioned_edits: has("/workspace/workspaceEdit/documentChanges"),
            watches_files: has("/workspace/didChangeWatchedFiles/dynamicRegistration"),
        }
    }
}
