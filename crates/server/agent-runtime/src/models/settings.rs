//! The properties of an AI provider. No I/O.

use crate::{Code, Error, Record, Result};
use formwork_model::{Json, Secret};
use formwork_platform::models::RESERVED_CONFIG;
use serde::{Deserialize, Deserializer};
use serde_json::Map;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Openai,
    Anthropic,
    Google,
    Xai,
    Groq,
    Ollama,
    Azure,
    Bedrock,
    Vertex,
    Gateway,
    Custom,
}

impl Kind {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Openai => "openai",
            Self::Anthropic => "anthropic",
            Self::Google => "google",
            Self::Xai => "xai",
            Self::Groq => "groq",
            Self::Ollama => "ollama",
            Self::Azure => "azure",
            Self::Bedrock => "bedrock",
            Self::Vertex => "vertex",
            Self::Gateway => "gateway",
            Self::Custom => "custom",
        }
    }
}

/// A protocol. `config.api` chooses between OpenAI's two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Api {
    ChatCompletions,
    Responses,
    #[serde(skip)]
    Messages,
    #[serde(skip)]
    Gemini,
    #[serde(skip)]
    Converse,
}

/// The keys of `config` that Formwork reads, and the rest, which is added to each request.
#[derive(Deserialize)]
pub(super) struct Config {
    pub(super) api: Option<Api>,
    pub(super) max_tokens: Option<u64>,
    pub(super) temperature: Option<f64>,
    pub(super) top_p: Option<f64>,
    pub(super) reasoning_effort: Option<String>,
    pub(super) region: Option<String>,
    pub(super) project: Option<String>,
    pub(super) location: Option<String>,
    #[serde(rename = "resourceName")]
    pub(super) resource_name: Option<String>,
    #[serde(rename = "apiVersion")]
    pub(super) api_version: Option<String>,
    #[serde(rename = "apiKey", default, deserialize_with = "secret_text")]
    pub(super) api_key: Option<Secret<String>>,
    #[serde(flatten, deserialize_with = "secret_object")]
    pub(super) rest: Secret<Json>,
}

/// Deserialises a string as a [`Secret`]. An empty string counts as absent.
fn secret_text<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Secret<String>>, D::Error> {
    Ok(Some(String::deserialize(from)?).filter(|text| !text.is_empty()).map(Secret::new))
}

fn secret_object<'de, D: Deserializer<'de>>(from: D) -> Result<Secret<Json>, D::Error> {
    Ok(Secret::new(Map::deserialize(from)?.into()))
}

#[derive(Deserialize)]
struct Properties {
    provider: Kind,
    default_model: Option<String>,
    secret_id: Option<String>,
    #[serde(default, deserialize_with = "secret_text")]
    base_url: Option<Secret<String>>,
    #[serde(default)]
    config: Json,
}

/// A provider's settings, with the model that is asked.
pub(super) struct Settings {
    pub(super) id: String,
    pub(super) kind: Kind,
    pub(super) model: String,
    pub(super) secret_id: Option<String>,
    pub(super) base_url: Option<Secret<String>>,
    pub(super) config: Config,
}

/// An error that completes "The AI provider ...".
fn misconfigured(id: &str, problem: &str) -> Error {
    Error::new(Code::AiProviderMisconfigured, format!("The AI provider '{id}' {problem}"))
        .with("ai_provider_id", id)
}

impl Settings {
    /// Parses and validates a provider's decrypted properties. `model` overrides its `default_model`.
    pub(super) fn read(record: &Record, opened: &Secret<Json>, model: Option<&str>) -> Result<Self> {
        let Properties { provider, default_model, secret_id, base_url, config } =
            record.parse(opened.expose())?;
        let id = record.id.clone();
        let config = Secret::new(crate::records::present(&config));
        if let Some(name) = RESERVED_CONFIG.iter().find(|name| config.expose().get(**name).is_some()) {
            return Err(misconfigured(
                &id,
                &format!("has `config.{name}`, which Formwork sets itself. Remove it."),
            ));
        }
        // The error names only the key, since a value may be a secret.
        let config = serde_path_to_error::deserialize(config.expose()).map_err(|error| {
            let problem = match error.path().to_string().as_str() {
                "api" => "has a `config.api` that is neither `responses` nor `chat_completions`".to_owned(),
                "max_tokens" => "has a `config.max_tokens` that is not a whole number".to_owned(),
                name @ ("temperature" | "top_p") => format!("has a `config.{name}` that is not a number"),
                name => format!("has a `config.{name}` that is not a string"),
            };
            misconfigured(&id, &problem)
        })?;
        let model = model.map(str::to_owned).or(default_model).filter(|model| !model.is_empty());
        let model =
            model.ok_or_else(|| misconfigured(&id, "has no `default_model`, and no `model` was named"))?;
        Ok(Self {
            id,
            kind: provider,
            model,
            secret_id: secret_id.filter(|id| !id.is_empty()),
            base_url,
            config,
        })
    }

    /// An error that completes "The AI provider ...".
    pub(super) fn misconfigured(&self, problem: &str) -> Error {
        misconfigured(&self.id, problem)
    }
}
