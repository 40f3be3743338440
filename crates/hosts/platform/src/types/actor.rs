//! `actor`: who takes part in conversations, an end user or a persona with an agent or a chat
//! behind it.

use crate::definition::{Act, Definition, DependentRule, Dependents, PlatformType};
use crate::findings::Findings;
use crate::node::Node;
use crate::route::{RestRoute, UpdateMode};
use crate::tags;
use crate::types::text;
use formwork_core_model::{ErrorCode, Json, Path};
use formwork_store_core::{DomainError, DomainTx, UniqueKey};

pub(crate) struct Actor;

static ROUTE: RestRoute = RestRoute {
    type_name: "actor",
    path: "/actors",
    id_param: "actor_id",
    module: "actors",
    create: Some("CreateActor"),
    list: "ListActors",
    get: "GetActor",
    update: Some("UpdateActor"),
    delete: Some("DeleteActor"),
    gated_as: &[
        ("GetActorTags", "actors:GetActor"),
        ("ReplaceActorTags", "actors:UpdateActor"),
        ("MergeActorTags", "actors:UpdateActor"),
    ],
    update_modes: &[UpdateMode::Patch],
    list_filters: &["project_id", "external_id", "agent_id", "chat_id"],
    answers_existing: true,
    actions: &tags::actions(["GetActorTags", "ReplaceActorTags", "MergeActorTags"]),
    ..RestRoute::USUAL
};

/// An actor's messages cannot lose their author. Conversations and sessions go on without theirs.
static DEPENDENTS: [Dependents; 3] = [
    Dependents::blocking("message", &["actor_id"], ErrorCode::ActorHasMessages, "messageCount"),
    Dependents { type_name: "conversation", fields: &["actor_id"], rule: DependentRule::Detach },
    Dependents { type_name: "session", fields: &["actor_id"], rule: DependentRule::Detach },
];

impl PlatformType for Actor {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "actor",
            noun: "Actor",
            id_prefix: "actor",
            doc: "A participant in conversations.",
            properties: vec![
                ("name", text("Its name; not blank.").required()),
                ("external_id", text("Its id in the system it comes from; unique.").nullable()),
                ("instructions", text("How it behaves.").nullable()),
                (
                    "agent_id",
                    text("The agent that speaks for it; excludes `chat_id`.").nullable().refers_to("agent"),
                ),
                (
                    "chat_id",
                    text("The chat that speaks for it; excludes `agent_id`.").nullable().refers_to("chat"),
                ),
            ],
            srn_type: "actor",
            dependents: &DEPENDENTS,
            // The external id is a unique key, so it cannot be secret.
            non_secret_properties: &["external_id"],
            // Adds `tags`, which the REST API accepts and templates cannot declare.
            rest_properties: vec![("tags", tags::property())],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Reads, replaces or merges the tags.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        tags::act(tx, &act)
    }

    /// Checks the name and the tags, and that `agent_id` and `chat_id` are not both set.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        if properties.member("name").and_then(Node::text).is_some_and(|name| name.trim().is_empty()) {
            let message = "Actor field 'name' must be a non-empty string";
            findings.error(ErrorCode::InvalidValue, Path::of(["name"]), message);
        }
        if properties.member("agent_id").is_some() && properties.member("chat_id").is_some() {
            findings.coded(
                ErrorCode::AgentAndChatExclusive,
                ErrorCode::ConflictingProperties,
                Path::root(),
                "agentId and chatId are mutually exclusive",
            );
        }
        tags::check(properties, findings);
    }

    /// Makes the external id, if there is one, unique in the project.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        external_key(properties).into_iter().collect()
    }
}

/// The unique key for an actor's external id, if it has one.
fn external_key(properties: &Json) -> Option<UniqueKey> {
    let id = properties.get("external_id")?.as_str()?;
    Some(UniqueKey { key: "external_id".to_owned(), value: id.to_owned() })
}
