//! Builds the URL for each kind of AI provider, chooses its protocol, and authenticates requests to it.

use super::settings::{Api, Kind, Settings};
use crate::cloud_auth::{self, AwsKeys, ServiceAccount};
use crate::egress::Outbound;
use crate::{Error, Result, Runtime};
use formwork_http::Url;
use formwork_model::Secret;
use formwork_platform::models::ModelFacts;
use formwork_secret::Redactor;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;

const UNRESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const GOOGLE_SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const VERTEX_REGION: &str = "us-central1";

/// The AWS region for Bedrock.
fn region(settings: &Settings) -> &str {
    settings.config.region.as_deref().unwrap_or("us-east-1")
}

/// The Vertex AI location. A model that the default region serves stays there, since `global` may send data anywhere.
fn location(settings: &Settings) -> &str {
    let names_region = settings.base_url.as_ref().is_some_and(|url| url.expose().contains(VERTEX_REGION));
    let is_global = ModelFacts::from_model(&settings.model).is_global_at_vertex() && !names_region;
    settings.config.location.as_deref().unwrap_or(if is_global { "global" } else { VERTEX_REGION })
}

/// Whether a version of Azure's API is a date, which the paths below `/openai/v1` refuse.
fn is_dated(version: &str) -> bool {
    version.starts_with(|first: char| first.is_ascii_digit())
}

/// Whether to use Azure's older `/openai/deployments/…` paths: the API version is a date, and the base URL does not fix
/// the path.
fn takes_dated_path(settings: &Settings, base: &Url) -> bool {
    let path = base.path().trim_end_matches('/');
    let has_date = settings.config.api_version.as_deref().is_some_and(is_dated)
        || base.query_pairs().any(|(name, version)| name == "api-version" && is_dated(&version));
    settings.kind == Kind::Azure && has_date && (path.is_empty() || path.ends_with("/openai"))
}

/// Validates a setting that becomes a label of a host name. Other characters could send the API key to another host.
fn label<'a>(settings: &Settings, name: &str, value: &'a str) -> Result<&'a str> {
    if value.is_empty()
        || !value.chars().all(|character| character.is_ascii_alphanumeric() || character == '-')
    {
        return Err(
            settings.misconfigured(&format!("has a `config.{name}` that is not letters, digits and `-`"))
        );
    }
    Ok(value)
}

/// Percent-encodes a name as one path segment. A request can name the model, and must not reach other paths with the
/// API key.
fn segment(name: &str) -> Result<String> {
    if matches!(name, "" | "." | "..") {
        return Err(Error::invalid(format!("`{name}` is not the name of a model or a project")));
    }
    Ok(utf8_percent_encode(name, UNRESERVED).to_string())
}

/// The provider's `base_url`, or else its vendor's address. Fails if a required API key is missing. `ollama` is the
/// operator's `OLLAMA_BASE_URL`.
pub(super) fn base(settings: &Settings, ollama: Option<String>) -> Result<Url> {
    let has_key = settings.secret_id.is_some() || settings.config.api_key.is_some();
    let needs_key = match settings.kind {
        Kind::Bedrock | Kind::Vertex => true,
        Kind::Ollama | Kind::Gateway | Kind::Custom => false,
        _ => settings.base_url.is_none(),
    };
    if needs_key && !has_key {
        return Err(settings.misconfigured(
            "has no API key: set `secret_id`. Formwork never uses the server's own credentials.",
        ));
    }
    let base = match &settings.base_url {
        Some(own) => Url::parse(own.expose()),
        None => Url::parse(&vendor(settings, ollama)?),
    };
    let base = base.ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    base.ok_or_else(|| settings.misconfigured("has an address that is not an http or https URL"))
}

/// The default base URL for the provider's kind.
fn vendor(settings: &Settings, ollama: Option<String>) -> Result<String> {
    Ok(match settings.kind {
        Kind::Ollama => ollama.unwrap_or_else(|| "http://localhost:11434".to_owned()),
        Kind::Openai => "https://api.openai.com/v1".to_owned(),
        Kind::Xai => "https://api.x.ai/v1".to_owned(),
        Kind::Groq => "https://api.groq.com/openai/v1".to_owned(),
        Kind::Anthropic => "https://api.anthropic.com".to_owned(),
        Kind::Google => "https://generativelanguage.googleapis.com".to_owned(),
        Kind::Vertex => match label(settings, "location", location(settings))? {
            "global" => "https://aiplatform.googleapis.com".to_owned(),
            area @ ("eu" | "us") => format!("https://aiplatform.{area}.rep.googleapis.com"),
            region => format!("https://{region}-aiplatform.googleapis.com"),
        },
        Kind::Bedrock => {
            let region = label(settings, "region", region(settings))?;
            let domain = match region.split('-').next() {
                Some("cn") => "amazonaws.com.cn",
                Some("eusc") => "amazonaws.eu",
                _ => "amazonaws.com",
            };
            format!("https://bedrock-runtime.{region}.{domain}")
        }
        Kind::Azure => {
            let missing =
                || settings.misconfigured("has no address: set `config.resourceName` or `base_url`");
            let name = settings.config.resource_name.as_deref().ok_or_else(missing)?;
            format!("https://{}.openai.azure.com", label(settings, "resourceName", name)?)
        }
        Kind::Gateway | Kind::Custom => return Err(settings.misconfigured("has no address: set `base_url`")),
    })
}

/// The protocol that is tried first. Other servers than the vendor's often have only chat completions.
pub(super) fn api(settings: &Settings, base: &Url) -> Api {
    match (settings.kind, settings.config.api) {
        (Kind::Anthropic, _) => Api::Messages,
        (Kind::Google | Kind::Vertex, _) => Api::Gemini,
        (Kind::Bedrock, _) => Api::Converse,
        (_, Some(chosen)) => chosen,
        (Kind::Openai | Kind::Xai, None) if settings.base_url.is_none() => Api::Responses,
        (Kind::Azure, None)
            if !base.path().contains("/deployments/") && !takes_dated_path(settings, base) =>
        {
            Api::Responses
        }
        _ => Api::ChatCompletions,
    }
}

/// The credential in a provider's secret.
pub(super) enum Credential {
    None,
    Key(Secret<String>),
    Aws(AwsKeys),
    Google(ServiceAccount),
}

#[derive(Deserialize)]
struct WrappedKey {
    #[serde(rename = "apiKey")]
    api_key: String,
}

impl Credential {
    /// Reads the secret, or else `config.apiKey`, and adds it to `secrets`.
    pub(super) fn from_settings(
        settings: &Settings,
        secret: Option<&Secret<String>>,
        secrets: &mut Redactor,
    ) -> Result<Self> {
        let Some(secret) = secret.or(settings.config.api_key.as_ref()) else { return Ok(Self::None) };
        secrets.add(secret);
        let text = secret.expose().trim();
        // Only Bedrock and Vertex take JSON: an object with `apiKey`, or the cloud's own credentials.
        if !matches!(settings.kind, Kind::Bedrock | Kind::Vertex) || !text.starts_with('{') {
            return Ok(Self::Key(Secret::new(text.to_owned())));
        }
        if let Ok(WrappedKey { api_key }) = serde_json::from_str(text) {
            let key = Secret::new(api_key);
            secrets.add(&key);
            return Ok(Self::Key(key));
        }
        let (read, wanted) = if settings.kind == Kind::Bedrock {
            (serde_json::from_str(text).ok().map(Self::Aws), "JSON with `accessKeyId` and `secretAccessKey`")
        } else {
            (ServiceAccount::parse(secret).ok().map(Self::Google), "the key file of a service account")
        };
        read.ok_or_else(|| {
            settings.misconfigured(&format!("has a secret that is neither an API key nor {wanted}"))
        })
    }

    /// Authenticates a finished request.
    pub(super) async fn apply(
        &self,
        runtime: &Runtime,
        settings: &Settings,
        request: Outbound,
        secrets: &mut Redactor,
    ) -> Result<Outbound> {
        match (self, settings.kind) {
            (Self::None, _) => Ok(request),
            (Self::Key(key), Kind::Anthropic) => request.header("x-api-key", key.expose()),
            (Self::Key(key), Kind::Azure) => request.header("api-key", key.expose()),
            (Self::Key(key), Kind::Google | Kind::Vertex) => request.header("x-goog-api-key", key.expose()),
            (Self::Key(key), _) => {
                request.header("authorization", Secret::new(format!("Bearer {}", key.expose())).expose())
            }
            (Self::Aws(keys), _) => {
                cloud_auth::sign(request, keys, region(settings), "bedrock", runtime.now(), secrets)
            }
            (Self::Google(account), _) => account.authorise(runtime, request, GOOGLE_SCOPE, secrets).await,
        }
    }
}

/// The URL to post to. A base keeps its path and its query.
pub(super) fn url(
    settings: &Settings,
    base: &Url,
    credential: &Credential,
    api: Api,
    stream: bool,
) -> Result<Url> {
    let mut url = base.clone();
    let path = base.path().trim_end_matches('/');
    let is_dated_path = takes_dated_path(settings, base);
    // Add the version prefix that the base URL lacks.
    let version = match settings.kind {
        Kind::Ollama | Kind::Anthropic if !path.ends_with("/v1") => "/v1",
        Kind::Azure if path.is_empty() && is_dated_path => "/openai",
        Kind::Azure if path.is_empty() => "/openai/v1",
        Kind::Azure if path.ends_with("/openai") && !is_dated_path => "/v1",
        Kind::Google if path.is_empty() => "/v1beta",
        Kind::Vertex if path.is_empty() => "/v1",
        _ => "",
    };
    let last = match api {
        Api::ChatCompletions if is_dated_path => {
            format!("deployments/{}/chat/completions", segment(&settings.model)?)
        }
        Api::ChatCompletions => "chat/completions".to_owned(),
        Api::Responses => "responses".to_owned(),
        Api::Messages => "messages".to_owned(),
        Api::Converse => {
            format!("model/{}/converse{}", segment(&settings.model)?, if stream { "-stream" } else { "" })
        }
        Api::Gemini => {
            let method = if stream { "streamGenerateContent" } else { "generateContent" };
            format!("{}:{method}", gemini_model(settings, path, credential)?)
        }
    };
    url.set_path(&format!("{path}{version}/{last}"));
    if api == Api::Gemini && stream {
        url.query_pairs_mut().append_pair("alt", "sse");
    }
    if let (Kind::Azure, Some(version)) = (settings.kind, &settings.config.api_version)
        && !(is_dated(version) && path.ends_with("/openai/v1"))
    {
        url.query_pairs_mut().append_pair("api-version", version);
    }
    // An API key of Vertex belongs to no location.
    if settings.kind == Kind::Vertex
        && settings.base_url.is_none()
        && matches!(credential, Credential::Key(_))
    {
        url.set_host(Some("aiplatform.googleapis.com"))
            .map_err(|error| Error::internal(error.to_string()))?;
    }
    Ok(url)
}

/// The path of a model below the base, with the parts that the base lacks.
fn gemini_model(settings: &Settings, base: &str, credential: &Credential) -> Result<String> {
    let (collection, name) = match settings.model.split_once('/') {
        Some((collection @ ("models" | "tunedModels" | "endpoints"), name)) => (collection, name),
        _ => ("models", settings.model.as_str()),
    };
    let model = format!("{collection}/{}", segment(name)?);
    if settings.kind != Kind::Vertex || base.contains("/publishers/") {
        return Ok(model);
    }
    let publisher = if collection == "models" { "publishers/google/" } else { "" };
    match credential {
        Credential::Google(account) if !base.contains("/projects/") => {
            let project = settings.config.project.as_ref().or(account.project_id.as_ref());
            let project =
                project.ok_or_else(|| settings.misconfigured("has no project: set `config.project`"))?;
            Ok(format!(
                "projects/{}/locations/{}/{publisher}{model}",
                segment(project)?,
                segment(location(settings))?
            ))
        }
        _ => Ok(format!("{publisher}{model}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::Json;
    use serde_json::json;

    const ACCOUNT: &str = r#"{"client_email": "a@b", "private_key": "k", "project_id": "own"}"#;

    fn address(kind: Kind, own: Option<&str>, config: &Json, secret: &str, model: &str) -> Result<String> {
        let settings = Settings {
            id: "p".into(),
            kind,
            model: model.into(),
            secret_id: Some("s".into()),
            base_url: own.map(|url| Secret::new(url.to_owned())),
            config: Deserialize::deserialize(config).expect("a config"),
        };
        let base = base(&settings, None)?;
        let credential = Credential::from_settings(
            &settings,
            Some(&Secret::new(secret.to_owned())),
            &mut Redactor::new(),
        )?;
        Ok(url(&settings, &base, &credential, api(&settings, &base), false)?.into())
    }

    #[test]
    fn each_kind_has_its_vendors_address_and_protocol() {
        let config = json!({ "resourceName": "acme", "region": "eu-west-1", "location": "europe-west4" });
        let kinds = [
            (Kind::Openai, "key"),
            (Kind::Xai, "key"),
            (Kind::Groq, "key"),
            (Kind::Ollama, "key"),
            (Kind::Anthropic, "key"),
            (Kind::Azure, "key"),
            (Kind::Google, "key"),
            (Kind::Vertex, "key"),
            (Kind::Vertex, ACCOUNT),
            (Kind::Bedrock, "key"),
        ];
        assert_eq!(
            kinds.map(|(kind, secret)| address(kind, None, &config, secret, "m:0").expect("an address")),
            [
                "https://api.openai.com/v1/responses",
                "https://api.x.ai/v1/responses",
                "https://api.groq.com/openai/v1/chat/completions",
                "http://localhost:11434/v1/chat/completions",
                "https://api.anthropic.com/v1/messages",
                "https://acme.openai.azure.com/openai/v1/responses",
                "https://generativelanguage.googleapis.com/v1beta/models/m%3A0:generateContent",
                "https://aiplatform.googleapis.com/v1/publishers/google/models/m%3A0:generateContent",
                "https://europe-west4-aiplatform.googleapis.com/v1/projects/own/locations/europe-west4/publishers/\
                 google/models/m%3A0:generateContent",
                "https://bedrock-runtime.eu-west-1.amazonaws.com/model/m%3A0/converse",
            ]
        );
    }

    #[test]
    fn a_base_url_keeps_its_path_and_query_and_gets_its_version_once() {
        for (kind, base, expected) in [
            (Kind::Ollama, "http://h/v1/", "http://h/v1/chat/completions"),
            (Kind::Openai, "https://h/ai?v=2", "https://h/ai/chat/completions?v=2"),
            (Kind::Anthropic, "https://h/", "https://h/v1/messages"),
            (Kind::Azure, "https://h/openai", "https://h/openai/v1/responses"),
            (
                Kind::Azure,
                "https://h/openai/deployments/d",
                "https://h/openai/deployments/d/chat/completions",
            ),
            (
                Kind::Vertex,
                "https://h/x/publishers/google",
                "https://h/x/publishers/google/models/m:generateContent",
            ),
        ] {
            assert_eq!(address(kind, Some(base), &json!({}), "key", "m").as_deref(), Ok(expected));
        }
        assert!(address(Kind::Ollama, Some("h:11434"), &json!({}), "key", "m").is_err());
    }

    #[test]
    fn a_dated_version_of_azures_api_never_goes_to_the_path_without_dates() {
        let dated = json!({ "apiVersion": "2024-10-21" });
        let deployment = "https://h/openai/deployments/m/chat/completions?api-version=2024-10-21";
        for (base, config, expected) in [
            ("https://h", &dated, deployment),
            ("https://h/openai/", &dated, deployment),
            ("https://h/openai/deployments/m", &dated, deployment),
            ("https://h?api-version=2024-10-21", &json!({}), deployment),
            ("https://h/openai/v1", &dated, "https://h/openai/v1/responses"),
            (
                "https://h",
                &json!({ "apiVersion": "2025-04-01-preview", "api": "responses" }),
                "https://h/openai/responses?api-version=2025-04-01-preview",
            ),
            (
                "https://h",
                &json!({ "apiVersion": "preview" }),
                "https://h/openai/v1/responses?api-version=preview",
            ),
        ] {
            assert_eq!(address(Kind::Azure, Some(base), config, "key", "m").as_deref(), Ok(expected));
        }
    }

    #[test]
    fn vertex_is_global_by_default_only_for_a_model_that_needs_it() {
        for (model, config, host, place) in [
            ("gemini-3-pro-preview", json!({}), "", "global"),
            ("gemini-2.5-pro", json!({}), "us-central1-", "us-central1"),
            ("gemini-3-pro-preview", json!({ "location": "europe-west4" }), "europe-west4-", "europe-west4"),
        ] {
            let url = address(Kind::Vertex, None, &config, ACCOUNT, model).expect("an address");
            let start = format!("https://{host}aiplatform.googleapis.com/v1/projects/own/locations/{place}/");
            assert!(url.starts_with(&start), "{url}");
        }
    }

    #[test]
    fn no_setting_or_model_name_leads_to_another_host_or_path() {
        let config =
            json!({ "resourceName": "h.example/#", "region": "h.example/#", "location": "h.example/#" });
        for kind in [Kind::Azure, Kind::Bedrock, Kind::Vertex] {
            assert!(address(kind, None, &config, "key", "m").is_err(), "{kind:?}");
        }
        assert!(address(Kind::Bedrock, None, &json!({}), "key", "..").is_err());
        let url = address(Kind::Google, None, &json!({}), "key", "models/../files?x").expect("an address");
        assert!(url.ends_with("/v1beta/models/..%2Ffiles%3Fx:generateContent"), "{url}");
    }
}
