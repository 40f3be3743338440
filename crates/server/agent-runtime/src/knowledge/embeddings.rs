//! The server's embedding model. Ollama and OpenAI both serve it in OpenAI's format.

use crate::egress::{Outbound, cleaned};
use crate::route::{Call, Reply, Route};
use crate::{Code, Error, Result, Runtime};
use formwork_http::{Method, Url, parse_url};
use formwork_model::Secret;
use formwork_secret::Redactor;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

const CREATE: &str = "embeddings:CreateEmbeddings";
/// How many texts one request to the provider carries.
pub(super) const BATCH: usize = 32;
/// How many texts a client may send at once.
const MOST_INPUTS: usize = 256;

/// The configured model.
pub(super) struct Embedder {
    url: Url,
    model: String,
    dimensions: Option<usize>,
    key: Option<Secret<String>>,
}

#[derive(Deserialize)]
struct EmbeddingResponse {
    data: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    #[serde(default)]
    index: usize,
    embedding: Vec<f32>,
}

/// The body of an error.
#[derive(Deserialize)]
struct ErrorBody {
    error: Reason,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Reason {
    Plain(String),
    Described { message: String },
}

/// The body of `create-embeddings`.
#[derive(Deserialize)]
struct CreateBody {
    input: Option<String>,
    inputs: Option<Vec<String>>,
}

fn not_configured(message: impl Into<String>) -> Error {
    Error::new(Code::EmbeddingNotConfigured, message)
}

fn failed(why: &str) -> Error {
    Error::new(Code::AiProviderError, format!("The embedding model failed: {why}"))
}

impl Embedder {
    /// The model that the environment names, if it names one.
    pub(super) fn configured(runtime: &Runtime) -> Result<Option<Self>> {
        let (provider, model) =
            match (runtime.variable("EMBEDDING_PROVIDER"), runtime.variable("EMBEDDING_MODEL")) {
                (None, None) => return Ok(None),
                (Some(provider), Some(model)) => (provider, model),
                _ => {
                    return Err(not_configured(
                        "Set both EMBEDDING_PROVIDER and EMBEDDING_MODEL, or neither",
                    ));
                }
            };
        let base = runtime.variable("EMBEDDING_BASE_URL");
        let (base, path) = match provider.as_str() {
            "ollama" => {
                let base = base.or_else(|| runtime.variable("OLLAMA_BASE_URL"));
                (base.unwrap_or_else(|| "http://localhost:11434".to_owned()), "v1/embeddings")
            }
            "openai" => (base.unwrap_or_else(|| "https://api.openai.com/v1".to_owned()), "embeddings"),
            _ => return Err(not_configured("EMBEDDING_PROVIDER must be `ollama` or `openai`")),
        };
        let url = parse_url(&format!("{}/{path}", base.trim_end_matches('/')))
            .ok_or_else(|| not_configured("The embedding model's base URL is not a URL"))?;
        let dimensions = runtime.variable("EMBEDDING_DIMENSIONS").map(|text| text.parse()).transpose();
        let dimensions =
            dimensions.map_err(|_| not_configured("EMBEDDING_DIMENSIONS must be a whole number"))?;
        Ok(Some(Self { url, model, dimensions, key: runtime.secret_variable("EMBEDDING_API_KEY") }))
    }

    /// Like [`Self::configured`], but fails if no model is configured.
    pub(super) fn required(runtime: &Runtime) -> Result<Self> {
        let message =
            "No embedding model is configured. Set EMBEDDING_PROVIDER and EMBEDDING_MODEL on the server";
        Self::configured(runtime)?.ok_or_else(|| not_configured(message))
    }

    /// Names the vectors that this model makes. Vectors of two names cannot be compared.
    pub(super) fn name(&self) -> String {
        format!("{}/{}", self.model, self.dimensions.unwrap_or(0))
    }

    /// A vector for each text, in order.
    pub(super) async fn embed(&self, runtime: &Runtime, texts: &[&str]) -> Result<Vec<Vec<f32>>> {
        let mut vectors = Vec::with_capacity(texts.len());
        for batch in texts.chunks(BATCH) {
            vectors.extend(self.ask(runtime, batch).await?);
        }
        Ok(vectors)
    }

    /// Requests the vectors of one batch, and checks their number and dimensions.
    async fn ask(&self, runtime: &Runtime, texts: &[&str]) -> Result<Vec<Vec<f32>>> {
        let mut body = json!({ "model": self.model, "input": texts });
        // Of OpenAI's models only these can shorten their vectors; the others reject the field.
        if self.dimensions.is_some() && self.model.contains("text-embedding-3") {
            body["dimensions"] = json!(self.dimensions);
        }
        let mut request = Outbound::new(Method::POST, self.url.clone()).json(&body);
        // The operator set this URL, so it may be a private address.
        request.trusted = true;
        request.timeout = Duration::from_secs(120);
        request.max_body = 16 << 20;
        if let Some(key) = &self.key {
            request = request.header("authorization", &format!("Bearer {}", key.expose()))?;
        }
        let answer =
            runtime.egress.send(request).await.map_err(|error| failed(&error.message).transient(true))?;
        if !answer.status.is_success() {
            let status = answer.status.as_u16();
            let error = failed(&format!("HTTP {status}{}", self.reason(&answer.body)));
            return Err(error.with("provider_status_code", status).transient(status == 429 || status >= 500));
        }
        let EmbeddingResponse { mut data } = serde_json::from_slice(&answer.body)
            .map_err(|_| failed("its response holds no list of vectors"))?;
        data.sort_by_key(|item| item.index);
        let length = self.dimensions.or(data.first().map(|item| item.embedding.len())).unwrap_or(0);
        if data.len() != texts.len() || length == 0 {
            return Err(failed("it did not return one vector for each text"));
        }
        match data.iter().map(|item| item.embedding.len()).find(|found| *found != length) {
            Some(found) => Err(failed(&format!(
                "it returned {found} dimensions instead of {length}. Check EMBEDDING_DIMENSIONS"
            ))),
            None => Ok(data.into_iter().map(|item| item.embedding).collect()),
        }
    }

    /// The provider's own message, without the key that it may quote.
    fn reason(&self, body: &[u8]) -> String {
        let Ok(ErrorBody { error: Reason::Plain(said) | Reason::Described { message: said } }) =
            serde_json::from_slice(body)
        else {
            return String::new();
        };
        let mut secrets = Redactor::new();
        if let Some(key) = &self.key {
            secrets.add(key);
        }
        format!(": {}", cleaned(&secrets, &said).chars().take(300).collect::<String>())
    }
}

/// Handles `POST /embeddings`.
async fn create(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    // The model belongs to the server, so the action is allowed if it is in any project.
    let mut projects = crate::listing::projects_of(&runtime, &caller).await?.into_iter();
    if !caller.principal.is_unlimited()
        && !projects.any(|project| caller.may_any(CREATE, &project, "embedding"))
    {
        return Err(Error::forbidden(CREATE, &formwork_iam::Srn::any_global("embedding")));
    }
    let CreateBody { input: one, inputs: many } = call.body()?;
    let texts: Vec<&str> = one.iter().chain(many.iter().flatten()).map(String::as_str).collect();
    if texts.is_empty() || texts.len() > MOST_INPUTS || texts.contains(&"") {
        return Err(Error::invalid(format!(
            "Give `input`, or 1 to {MOST_INPUTS} `inputs`; none may be empty"
        )));
    }
    let embedder = Embedder::required(&runtime)?;
    let mut vectors = embedder.embed(&runtime, &texts).await?;
    let mut answer = json!({});
    if one.is_some() {
        answer["embedding"] = json!(vectors.remove(0));
    }
    if many.is_some() {
        answer["embeddings"] = json!(vectors);
    }
    Ok(Reply::Json(200, answer))
}

pub(super) fn route() -> Route {
    Route::new(Method::POST, "/embeddings", "createEmbeddings", "Compute the vectors of texts", create)
        .permission(CREATE)
        .body(&[("input", "string", "One text."), ("inputs", "array", "Several texts.")])
        .answers(200)
        .refuses(&[502, 503])
        .patient()
}
