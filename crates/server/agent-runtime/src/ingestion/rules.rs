//! Chooses how a file becomes text: by our own extraction, by the converter of an ingestion rule, or by one after the
//! other.

use super::Chunking;
use crate::{Code, Error, Result, Runtime};
use formwork_model::{Json, ProjectId, Secret};
use formwork_platform::glob_matches;
use serde::{Deserialize, Deserializer, Serialize};
use std::cmp::Reverse;

/// A format whose text Formwork extracts without a converter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Format {
    Text,
    Html,
    Pdf,
}

/// How a converter tool gets the file.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Delivery {
    #[default]
    Base64,
    DownloadUrl,
}

/// Whether Formwork tries its own text extraction before the rule's converter.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Native {
    #[default]
    First,
    Skip,
}

/// The agent or tool that turns a file into text.
#[derive(Deserialize)]
#[serde(untagged)]
pub(crate) enum Converter {
    Agent {
        agent_id: String,
    },
    Tool {
        tool_id: String,
        action: Option<String>,
        #[serde(default = "no_presets", deserialize_with = "hidden")]
        preset_parameters: Secret<Json>,
        #[serde(default)]
        file_delivery: Delivery,
    },
}

fn no_presets() -> Secret<Json> {
    Secret::new(serde_json::json!({}))
}

/// Deserialises a JSON object as a [`Secret`].
fn hidden<'de, D: Deserializer<'de>>(presets: D) -> Result<Secret<Json>, D::Error> {
    serde_json::Map::deserialize(presets).map(|presets| Secret::new(Json::Object(presets)))
}

/// An ingestion rule.
#[derive(Deserialize)]
pub(crate) struct Rule {
    #[serde(flatten)]
    pub(crate) converter: Converter,
    #[serde(default)]
    native_extraction: Native,
    #[serde(flatten)]
    pub(crate) chunking: Chunking,
    /// Whether one of its values came from a secret.
    #[serde(skip)]
    pub(crate) has_secrets: bool,
}

#[derive(Deserialize)]
struct Matching {
    content_type_glob: String,
}

/// The ways to get a file's text, which are tried in this order. It has at least one of the two.
pub(crate) struct Plan {
    pub(crate) format: Option<Format>,
    pub(crate) rule: Option<Rule>,
}

/// The content type of a file, or else the one that its name implies.
pub(crate) fn media_type(declared: Option<&str>, filename: Option<&str>) -> String {
    let extension =
        filename.and_then(|name| name.rsplit_once('.')).map(|(_, extension)| extension.to_ascii_lowercase());
    let implied = match extension.as_deref() {
        Some("pdf") => "application/pdf",
        Some("txt") => "text/plain",
        Some("md" | "markdown") => "text/markdown",
        Some("html" | "htm") => "text/html",
        _ => "application/octet-stream",
    };
    declared.unwrap_or(implied).to_owned()
}

/// Sorts the most specific glob first: the one with fewer stars, and then the longer one.
fn rank(glob: &str) -> (usize, Reverse<usize>, String) {
    (glob.matches('*').count(), Reverse(glob.len()), glob.to_owned())
}

impl Plan {
    /// Plans the extraction for a content type, with the project's most specific matching rule. Fails if nothing can
    /// read it.
    pub(crate) async fn load(runtime: &Runtime, project: &ProjectId, content_type: &str) -> Result<Self> {
        let essence = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        let mut matching = Vec::new();
        for record in runtime.list(project, "ingestion_rule", None, usize::MAX).await? {
            let glob = record.properties::<Matching>()?.content_type_glob.to_ascii_lowercase();
            if glob_matches(&glob, &essence) {
                matching.push((rank(&glob), record));
            }
        }
        let rule = match matching.into_iter().min_by(|one, other| one.0.cmp(&other.0)) {
            Some((_, record)) => {
                let opened = runtime.open(&record)?;
                // The public view masks secrets, so it differs from the decrypted properties if there are any.
                let has_secrets = *opened.expose() != formwork_platform::shown_properties(&record);
                Some(Rule { has_secrets, ..record.parse(opened.expose())? })
            }
            None => None,
        };
        let format = match essence.as_str() {
            _ if rule.as_ref().is_some_and(|rule| rule.native_extraction == Native::Skip) => None,
            "application/pdf" => Some(Format::Pdf),
            "text/plain" | "text/markdown" | "text/x-markdown" => Some(Format::Text),
            // SOAT extracts no HTML itself, so a rule that was written for it expects every page.
            "text/html" | "application/xhtml+xml" if rule.is_none() => Some(Format::Html),
            _ => None,
        };
        if format.is_none() && rule.is_none() {
            let message = format!(
                "No ingestion rule matches `{essence}`, and it is not text, Markdown, HTML or PDF. Run \
                 `create-ingestion-rule`, or upload the file with another `content_type`."
            );
            return Err(Error::new(Code::UnsupportedFileType, message));
        }
        Ok(Self { format, rule })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_glob_is_first() {
        assert!(["image/png", "image/p*", "image/*", "*/*"].is_sorted_by_key(|glob| rank(glob)));
    }
}
