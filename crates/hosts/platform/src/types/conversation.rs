//! `conversation`: a list of messages that several may write.

use super::message;
use crate::definition::{Act, Definition, Dependents, PlatformType};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::route::{ActionBody, ActionField, RelatedList, RestAction, RestRoute, UpdateMode};
use crate::tags;
use crate::types::text;
use crate::view;
use formwork_core_model::{ErrorCode, ImmutableRule, Json, Kind};
use formwork_store_core::{DomainError, DomainTx};

pub(crate) struct Conversation;

const MESSAGES: &str = "ListConversationMessages";
/// Its messages, whichever session they were sent through.
const SAID: RelatedList = RelatedList { type_name: "message", field: "conversation_id", as_tree: false };
const TAGS: [RestAction; 3] =
    tags::actions(["GetConversationTags", "ReplaceConversationTags", "MergeConversationTags"]);

const ADD: &str = "AddConversationMessage";

static MESSAGE: [ActionField; 5] = [
    ActionField::required("message", Kind::String, "The text."),
    ActionField::required("role", Kind::String, "`user` or `assistant`."),
    ActionField::optional("actor_id", Kind::String, "Who says it."),
    ActionField::optional(
        "position",
        Kind::Integer,
        "The number of messages before it. A message can only be added at the end.",
    ),
    ActionField::optional("metadata", Kind::Object, "Anything else about it."),
];

static ROUTE: RestRoute = RestRoute {
    type_name: "conversation",
    path: "/conversations",
    id_param: "conversation_id",
    module: "conversations",
    create: Some("CreateConversation"),
    list: "ListConversations",
    get: "GetConversation",
    update: Some("UpdateConversation"),
    delete: Some("DeleteConversation"),
    gated_as: &[
        ("GetConversationTags", "conversations:GetConversation"),
        ("ReplaceConversationTags", "conversations:UpdateConversation"),
        (ADD, "conversations:UpdateConversation"),
        (MESSAGES, "conversations:GetConversation"),
        ("MergeConversationTags", "conversations:UpdateConversation"),
    ],
    update_modes: &[UpdateMode::Patch],
    list_filters: &["project_id", "actor_id"],
    actions: &[
        RestAction::list("messages", MESSAGES, SAID),
        RestAction::post("messages", ADD).taking(ActionBody::Fields(&MESSAGE)).answering(201),
        TAGS[0],
        TAGS[1],
        TAGS[2],
    ],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] = [Dependents::cascading("message", &["conversation_id"])];

impl PlatformType for Conversation {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "conversation",
            noun: "Conversation",
            id_prefix: "conv",
            doc: "A list of messages that several may write.",
            properties: vec![
                ("name", text("Its name.").nullable()),
                ("status", text("Whether it accepts messages.").one_of(&["open", "closed"]).default("open")),
                (
                    "actor_id",
                    text("Whom it is with; cannot change.").nullable().refers_to("actor").create_only(),
                ),
            ],
            on_immutable: ImmutableRule::Replace,
            srn_type: "conversation",
            dependents: &DEPENDENTS,
            // Adds `tags`, which the REST API accepts and templates cannot declare.
            rest_properties: vec![("tags", tags::property())],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Adds a message, or reads, replaces or merges the tags.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        if act.operation == ADD { add(tx, &act) } else { tags::act(tx, &act) }
    }

    /// Checks the tags.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        tags::check(properties, findings);
    }
}

/// `POST …/messages`: checks the role, actor and position, appends the message, and returns it.
fn add(tx: &mut dyn DomainTx, act: &Act<'_>) -> Result<Json, DomainError> {
    let invalid = |message: String| Err(Refusal::invalid(message).into());
    let id = &act.object.id;
    let text = |name: &str| act.body.get(name).and_then(Json::as_str);
    if act.object.doc["properties"]["status"] == "closed" {
        return Err(Refusal::new(ErrorCode::SessionClosed, format!("Conversation '{id}' is closed.")).into());
    }
    match text("role") {
        Some("user" | "assistant") => {}
        Some("system") => {
            let message = "A system message is not allowed: set the agent's `instructions` instead.";
            return Err(Refusal::new(ErrorCode::SystemMessageNotAllowed, message).into());
        }
        _ => return invalid("`role` must be `user` or `assistant`".to_owned()),
    }
    if let Some(actor) = text("actor_id")
        && !tx
            .get(actor)?
            .is_some_and(|stored| stored.type_name == "actor" && stored.project == act.object.project)
    {
        return Err(Refusal::new(ErrorCode::ActorNotFound, format!("Actor not found: {actor}")).into());
    }
    // A position is only a precondition: it must equal the number of messages so far.
    if let (Some(position), Some(project)) =
        (act.body.get("position").filter(|value| !value.is_null()), &act.object.project)
    {
        let count = message::count_messages(tx, project, id)?;
        if Node::Plain(position).integer() != i64::try_from(count).ok() {
            return invalid(format!(
                "A message can only be added at the end: omit `position`, or give {count}"
            ));
        }
    }
    let about = act.body.iter().filter(|(name, _)| ["role", "actor_id", "metadata"].contains(&name.as_str()));
    let about = about.map(|(name, value)| (name.clone(), value.clone())).collect();
    view::shown(
        act.env.catalog,
        &message::append_message(tx, act.env, id, text("message").unwrap_or_default(), about)?,
    )
}
