//! `ai_provider`: a model vendor with the key to reach it.

use crate::definition::{Definition, Dependents, PlatformType};
use crate::findings::Findings;
use crate::node::Node;
use crate::route::{RestRoute, UpdateMode};
use crate::types::{object, text};
use formwork_core_model::{ErrorCode, Path};

pub(crate) struct AiProvider;

const PROVIDERS: &[&str] = &[
    "openai",
    "anthropic",
    "google",
    "xai",
    "groq",
    "ollama",
    "azure",
    "bedrock",
    "vertex",
    "gateway",
    "custom",
];

static ROUTE: RestRoute = RestRoute {
    type_name: "ai_provider",
    path: "/ai-providers",
    id_param: "ai_provider_id",
    module: "ai-providers",
    create: Some("CreateAiProvider"),
    list: "ListAiProviders",
    get: "GetAiProvider",
    update: Some("UpdateAiProvider"),
    delete: Some("DeleteAiProvider"),
    update_modes: &[UpdateMode::Patch],
    force: true,
    ..RestRoute::USUAL
};

/// Its own prices are deleted with it. `force` never overrides agents and chats.
static DEPENDENTS: [Dependents; 4] = [
    Dependents::cascading("provider_price", &["ai_provider_id"]),
    Dependents::blocking(
        "agent",
        &["ai_provider_id", "knowledge_config.extraction.ai_provider_id"],
        ErrorCode::AiProviderHasDependents,
        "agentCount",
    ),
    Dependents::blocking("chat", &["ai_provider_id"], ErrorCode::AiProviderHasDependents, "chatCount"),
    Dependents::blocking(
        "model_route",
        &["targets.ai_provider_id"],
        ErrorCode::AiProviderHasDependents,
        "modelRouteCount",
    ),
];

impl PlatformType for AiProvider {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "AI provider",
            noun: "AI provider",
            id_prefix: "aip",
            doc: "A vendor of language models, and how to reach it.",
            properties: vec![
                ("name", text("Its name, which need not be unique.").required()),
                ("provider", text("The vendor.").required().one_of(PROVIDERS)),
                ("default_model", text("The model of agents and chats that name none.").nullable()),
                ("secret_id", text("The secret that holds the API key.").nullable().refers_to("secret")),
                ("base_url", text("Where the API is, if not at the vendor's own address.").nullable()),
                ("config", object("Further settings for the vendor.").nullable()),
            ],
            srn_type: "aiProvider",
            dependents: &DEPENDENTS,
            ..Definition::usual(&ROUTE)
        }
    }

    /// Warns about keys of `config` that are reserved, or that this kind of provider ignores.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        crate::models::check_config(properties, findings);
    }

    /// Treats `config.apiKey` as a credential, which is stored encrypted.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        let key = properties.member("config").and_then(|config| config.member("apiKey"));
        // A value that is only a reference or a parameter is secret if its source is.
        let is_credential = key.is_some_and(|key| !key.is_expression() || key.is_formula());
        if is_credential { vec![Path::of(["config", "apiKey"])] } else { Vec::new() }
    }
}
