//! `session`: one conversation with one agent, with or without a person.

mod fork;

use super::{check_text_members, tool::is_header_name};
use crate::definition::{Act, Definition, Env, Extra, PlatformType, WriteContext};
use crate::document::Document;
use crate::draft::{self, WriteInput};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::properties::Completeness;
use crate::rewrite::rewrite;
use crate::route::{ActionBody, RestAction, RestRoute, UpdateMode};
use crate::tags;
use crate::types::{boolean, integer, object, text};
use crate::view::iso;
use formwork_core_model::setting_names::has_credential_word;
use formwork_core_model::{ErrorCode, ImmutableRule, Json, Path, Timestamp};
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, StoredObject};
use serde_json::{Map, json};

pub(crate) struct Session;

/// Where the system part names the session's conversation.
pub(super) const CONVERSATION_ID: &str = "conversation_id";
/// When somebody last wrote.
pub(super) const LAST_ACTIVITY: &str = "last_activity_at";
/// Since when a reply is being generated.
const GENERATING_AT: &str = "generating_at";
/// Context keys that the platform sets itself.
const RESERVED_CONTEXT: &[&str] = &["sessionId", "actorId", "actorExternalId"];
/// How many sessions are looked at in one go.
const PAGE: usize = 200;

const TAGS: [RestAction; 3] = tags::actions(["GetSessionTags", "ReplaceSessionTags", "MergeSessionTags"]);

static ROUTE: RestRoute = RestRoute {
    type_name: "session",
    path: "/sessions",
    id_param: "session_id",
    module: "agents",
    create: Some("CreateSession"),
    list: "ListSessions",
    get: "GetSession",
    update: Some("UpdateSession"),
    delete: Some("DeleteSession"),
    gated_as: &[
        ("GetSessionTags", "agents:GetSession"),
        ("ReplaceSessionTags", "agents:UpdateSession"),
        ("MergeSessionTags", "agents:UpdateSession"),
        (fork::FORK, "agents:CreateSession"),
        (fork::FORKS, "agents:ListSessions"),
    ],
    update_modes: &[UpdateMode::Patch],
    list_filters: &["project_id", "agent_id", "actor_id", "status"],
    actions: &[
        RestAction::post("fork", fork::FORK)
            .taking(ActionBody::Fields(&fork::FIELDS))
            .answering(201)
            .reading(),
        RestAction::list("forks", fork::FORKS, fork::FORKED),
        TAGS[0],
        TAGS[1],
        TAGS[2],
    ],
    ..RestRoute::USUAL
};

static EXTRAS: [Extra; 5] = [
    Extra::new(CONVERSATION_ID, "string").never_null(),
    Extra::new(GENERATING_AT, "string"),
    Extra::new(LAST_ACTIVITY, "string").never_null(),
    Extra::new(fork::FROM, "string"),
    Extra::new(fork::POSITION, "integer"),
];

impl PlatformType for Session {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "session",
            noun: "Session",
            id_prefix: "sess",
            doc: "One agent in one conversation.",
            properties: vec![
                ("agent_id", text("The agent; cannot change.").required().refers_to("agent").create_only()),
                ("name", text("Its name.").nullable()),
                (
                    "actor_id",
                    text("Who talks with the agent; cannot change.")
                        .nullable()
                        .refers_to("actor")
                        .create_only(),
                ),
                ("auto_generate", boolean("Whether each message is answered by itself.").default(false)),
                (
                    "inactivity_ttl_seconds",
                    integer("After how long without a message it expires; 0 is never.").default(0),
                ),
                ("tool_context", object("Strings that are sent to tools, by header name.").nullable()),
            ],
            // An agent can allow an actor one open session only, so the old one must go before the
            // new one can be.
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            srn_type: "session",
            extra_fields: &EXTRAS,
            // These cannot be secret: the checks for an open session read them without decrypting.
            non_secret_properties: &["agent_id", "actor_id", "inactivity_ttl_seconds", "status"],
            // The conversation is deleted with the session.
            owned_members: &[CONVERSATION_ID],
            // Adds the properties that the REST API accepts and templates cannot declare.
            rest_properties: vec![
                ("status", text("Whether it accepts messages.").one_of(&["open", "closed"]).default("open")),
                ("tags", tags::property()),
                ("message_delay_seconds", integer("How long to wait for further messages.").nullable()),
            ],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks the two durations, the tags and the tool context.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        super::check_least(properties, "inactivity_ttl_seconds", 0, &Path::root(), findings);
        super::check_least(properties, "message_delay_seconds", 0, &Path::root(), findings);
        tags::check(properties, findings);
        check_tool_context(properties, findings);
    }

    /// The credentials in the tool context.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        context_credentials(properties)
    }

    /// Indexes the session under its conversation, and under the session that it was forked from.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        super::queued::links(system, &[CONVERSATION_ID, fork::FROM])
    }

    /// Forks the session, or reads, replaces or merges its tags.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        match act.operation {
            fork::FORK => fork::fork(tx, &act),
            _ => tags::act(tx, &act),
        }
    }

    /// Enforces the agent's `single_session_per_actor` when a session opens, and creates a new session's
    /// conversation.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        if context.changes("status") && context.after["status"] == "open" {
            refuse_second(tx, context)?;
        }
        if context.before.is_none() {
            let conversation = start_conversation(tx, context)?;
            context.system.insert(CONVERSATION_ID.to_owned(), json!(conversation));
            let now = iso(tx.now()?);
            context.system.insert(LAST_ACTIVITY.to_owned(), json!(now));
        }
        Ok(())
    }
}

/// `tool_context`: texts under header names. Keys that the platform sets itself are reported.
pub(super) fn check_tool_context(properties: Node<'_>, findings: &mut Findings) {
    let at = Path::of(["tool_context"]);
    let context = properties.member("tool_context");
    check_text_members(context, &at, findings);
    for (name, _) in context.map_or_default(Node::members) {
        if !is_header_name(name) {
            let message = format!("tool_context keys must be valid header names; invalid: '{name}'");
            let code = ErrorCode::InvalidToolContextKey;
            findings.coded(code, ErrorCode::InvalidValue, at.clone(), message);
        } else if RESERVED_CONTEXT.contains(&name) {
            let message = format!("The platform sets '{name}' itself; the value here has no effect");
            findings.warning(ErrorCode::InvalidValue, at.key(name), message);
        }
    }
}

/// The paths of the values in a `tool_context` whose keys are named like credentials.
pub(super) fn context_credentials(properties: Node<'_>) -> Vec<Path> {
    let members = properties.member("tool_context").map_or_default(Node::members).into_iter();
    // A value that is only a reference or a parameter is secret if its source is.
    members
        .filter(|(name, value)| has_credential_word(name) && (!value.is_expression() || value.is_formula()))
        .map(|(name, _)| Path::of(["tool_context", name]))
        .collect()
}

/// Clears `generating_at` of the session that waits for this generation, which has ended or paused.
pub fn end_reply(tx: &mut dyn DomainTx, env: Env<'_>, generation: &StoredObject) -> Result<(), DomainError> {
    let session = generation.doc["system"]["session_id"].as_str().map(|id| tx.get(id)).transpose()?.flatten();
    let Some(session) = session.filter(|session| session.doc["system"]["generation_id"] == generation.id)
    else {
        return Ok(());
    };
    rewrite(tx, env, &session, |session| drop(session.system.shift_remove(GENERATING_AT))).map(drop)
}

/// When the session expires through inactivity; `None` is never.
pub(super) fn expires(session: &Document) -> Option<Timestamp> {
    let seconds = session.properties.get("inactivity_ttl_seconds").and_then(Json::as_i64)?;
    let last = session.system.get(LAST_ACTIVITY).and_then(Json::as_str)?;
    let last: jiff::Timestamp = last.parse().ok()?;
    let last = last.as_millisecond();
    (seconds > 0).then(|| Timestamp(last.saturating_add(seconds.saturating_mul(1000))))
}

/// Refuses a second open session of the same actor and agent, if the agent has `single_session_per_actor`.
fn refuse_second(tx: &mut dyn DomainTx, context: &WriteContext<'_>) -> Result<(), DomainError> {
    let text = |name: &str| context.after.get(name).and_then(Json::as_str);
    let (Some(agent_id), Some(actor_id)) = (text("agent_id"), text("actor_id")) else { return Ok(()) };
    let agent = tx.get(agent_id)?;
    let single = agent.as_ref().and_then(|agent| agent.doc.pointer("/properties/single_session_per_actor"));
    if single != Some(&Json::Bool(true)) {
        return Ok(());
    }
    // The store can filter by one link, so the actor's sessions are scanned for this agent.
    let mut query = ListQuery::of_type("session")
        .in_project(context.project)
        .linked_to("actor_id", actor_id)
        .page(PAGE, 0);
    let now = tx.now()?;
    loop {
        let page = tx.list(&query)?;
        query.offset += page.items.len();
        for other in &page.items {
            if other.id != context.id && is_open_with(other, agent_id, now)? {
                let message =
                    format!("Actor '{actor_id}' has an open session with agent '{agent_id}' already.");
                let refusal = Refusal::new(ErrorCode::SingleSessionConflict, message);
                return Err(refusal.meta(json!({ "session_id": other.id })).into());
            }
        }
        if page.items.is_empty() || query.offset >= page.total {
            return Ok(());
        }
    }
}

/// Whether a session is with this agent, and is neither closed nor expired.
fn is_open_with(session: &StoredObject, agent_id: &str, now: Timestamp) -> Result<bool, DomainError> {
    let session = Document::from_object(session)?;
    let of = |name: &str| session.properties.get(name).and_then(Json::as_str);
    let expired = expires(&session).is_some_and(|end| end < now);
    Ok(of("agent_id") == Some(agent_id) && of("status") == Some("open") && !expired)
}

/// Creates the conversation of a new session, and returns its id.
fn start_conversation(tx: &mut dyn DomainTx, context: &WriteContext<'_>) -> Result<String, DomainError> {
    let Some(entry) = context.env.catalog.entry("conversation") else { return Ok(String::new()) };
    let properties = json!({ "actor_id": context.after.get("actor_id") });
    let given = WriteInput::plain(properties, Completeness::Whole, context.actor);
    Ok(draft::create(tx, context.env, entry, None, Some(context.project), &given)?.object.id)
}
