//! Converts the stored messages of a conversation into the turns that are sent to a model.
//!
//! If a tool call of a generation waits for a person's approval, the decision starts a follow-up.

use crate::generation::{self, FollowUp, MessageMetadata, Origin, Role, SessionState};
use crate::guardrails::approvals::APPROVAL;
use crate::guardrails::{Approval, ApprovalSubject, Status};
use crate::models::Message;
use crate::{Caller, Code, Error, Record, Result, Runtime};
use formwork_model::ProjectId;
use formwork_store_core::ListQuery;
use serde::Deserialize;
use serde_json::json;
use std::collections::{HashMap, HashSet};

/// The most messages that a model is shown.
const MAX_MESSAGES: usize = 500;

/// Whether turns say who spoke.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Speakers {
    /// One person and one agent.
    Two,
    /// Several take part: the turns of people and of other agents begin with their names.
    Named,
}

/// An actor: the record of the end user with whom a session or conversation is held.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Actor {
    #[serde(skip)]
    pub(super) id: Option<String>,
    pub(super) external_id: Option<String>,
    pub(super) instructions: Option<String>,
}

impl Actor {
    /// Loads an actor. If it is not named or does not exist, returns the default, which has no id.
    pub(super) async fn load(runtime: &Runtime, project: &ProjectId, id: Option<&str>) -> Result<Self> {
        let Some(id) = id else { return Ok(Self::default()) };
        let Some(actor) = runtime.find(project, "actor", id).await? else { return Ok(Self::default()) };
        Ok(Self { id: Some(actor.id.clone()), ..runtime.open_as(&actor)? })
    }
}

#[derive(Deserialize)]
struct Content {
    message: Option<String>,
    document_id: Option<String>,
}

/// The last `max_context_messages` of a conversation, as this agent sees them.
pub(super) async fn read(
    runtime: &Runtime,
    caller: &Caller,
    agent: &Record,
    conversation_id: &str,
    speakers: Speakers,
) -> Result<Vec<Message>> {
    let turns = turns(runtime, caller, agent, conversation_id, speakers).await?;
    if turns.is_empty() {
        return Err(Error::invalid("There is no message to reply to. Add one first"));
    }
    Ok(turns)
}

/// Replaces a follow-up's history with the current messages of its session or conversation. Fails if that was deleted.
pub(crate) async fn catch_up(runtime: &Runtime, follow_up: &mut FollowUp) -> Result<()> {
    let attribution = &follow_up.settings.attribution;
    let conversation = &follow_up.settings.conversation_id;
    let project = &attribution.caller.project;
    for (noun, id) in [("session", &attribution.session_id), ("conversation", conversation)] {
        if let Some(id) = id
            && runtime.find(project, noun, id).await?.is_none()
        {
            let message = format!(
                "The {noun} '{id}' was deleted while its call waited. Run `formwork reject-approval`."
            );
            return Err(Error::new(Code::ApprovalOutdated, message));
        }
    }
    let (conversation, speakers) = match &attribution.session_id {
        Some(id) => {
            let session = runtime.find(project, "session", id).await?;
            let state = session.map(|session| session.system_part::<SessionState>()).transpose()?;
            (state.and_then(|state| state.conversation_id), Speakers::Two)
        }
        None => (conversation.clone(), Speakers::Named),
    };
    let Some(conversation) = conversation else { return Ok(()) };
    let Some(agent) = &attribution.agent_id else { return Ok(()) };
    // Documents in the history are read with the current permissions of whoever started the first generation.
    let caller = runtime.restore(&attribution.caller).await?;
    let agent = runtime.get(project, "agent", agent).await?;
    let turns = turns(runtime, &caller, &agent, &conversation, speakers).await?;
    if !turns.is_empty() {
        follow_up.history = turns;
    }
    Ok(())
}

/// Loads the latest messages of a conversation as turns, from this agent's point of view. The result may be empty.
async fn turns(
    runtime: &Runtime,
    caller: &Caller,
    agent: &Record,
    conversation_id: &str,
    speakers: Speakers,
) -> Result<Vec<Message>> {
    let mut query = ListQuery::of_type("message")
        .in_project(&agent.project)
        .linked_to("conversation_id", conversation_id)
        .page(generation::context_size(agent).unwrap_or(MAX_MESSAGES).clamp(1, MAX_MESSAGES), 0);
    let mut page = runtime.reader.objects(&query).await?;
    // The list is oldest first, so the latest messages are on its last page.
    if page.total > query.limit {
        query.offset = page.total - query.limit;
        page = runtime.reader.objects(&query).await?;
    }
    let mut turns = Vec::new();
    let mut names = HashMap::new();
    let mut messages = Vec::new();
    for message in page.items.into_iter().filter_map(Record::from_object) {
        messages.push((message.system_part::<MessageMetadata>()?, message));
    }
    let mut replied = HashSet::new();
    for (said, _) in messages.iter_mut().rev() {
        // A generation can add its tool calls while it runs, and again with their results when it ends. Keep only the
        // steps of each generation's last message.
        if said.generation_id.clone().is_some_and(|id| !replied.insert(id)) {
            said.steps.clear();
        }
    }
    for (mut said, message) in messages {
        let content = text(runtime, caller, &message).await?;
        let is_own =
            speakers == Speakers::Two || said.agent_id.as_ref().is_none_or(|author| *author == agent.id);
        // The agent's own replies become assistant turns, with their tool calls. All others become user turns.
        if said.role == Role::Assistant && is_own {
            for step in &mut said.steps {
                update_pending_result(
                    runtime,
                    &message.project,
                    said.generation_id.as_deref(),
                    &replied,
                    step,
                )
                .await?;
            }
            turns.extend(said.steps);
            if !content.is_empty() {
                turns.push(Message::Assistant { content, tool_calls: Vec::new(), reasoning: said.reasoning });
            }
            continue;
        }
        // Another agent's message without text holds only tool calls, which this agent is not shown.
        if content.is_empty() && said.agent_id.is_some() {
            continue;
        }
        let speaker_id = if speakers == Speakers::Named { said.agent_id.or(said.actor_id) } else { None };
        let Some(id) = speaker_id else {
            turns.push(Message::user(content));
            continue;
        };
        if !names.contains_key(&id) {
            let found = runtime.record(&id).await?;
            let name = found.as_ref().and_then(|speaker| speaker.text("name")).unwrap_or("participant");
            names.insert(id.clone(), name.to_owned());
        }
        turns.push(Message::user(format!("[{}]: {content}", names[&id])));
    }
    Ok(turns)
}

/// Replaces a "pending approval" tool result with the approval's outcome, unless a follow-up has reported it or still
/// can. `replied` holds the ids of the generations that have a message in the history.
async fn update_pending_result(
    runtime: &Runtime,
    project: &ProjectId,
    generation: Option<&str>,
    replied: &HashSet<String>,
    step: &mut Message,
) -> Result<()> {
    #[derive(Deserialize)]
    #[serde(tag = "status", rename_all = "snake_case")]
    enum Told {
        PendingApproval { approval_id: String },
    }
    let Message::Tool { content, .. } = step else { return Ok(()) };
    let Ok(Told::PendingApproval { approval_id }) = Told::deserialize(&*content) else { return Ok(()) };
    let Some(approval) = runtime.find(project, APPROVAL, &approval_id).await? else { return Ok(()) };
    let Approval { subject, status, resolution_reason, follow_up_generation_id, .. } =
        approval.properties()?;
    // A tool could return a result of the same shape, so the approval must belong to this generation.
    let is_own = matches!(&subject, ApprovalSubject::ToolCall { generation_id, .. } if generation_id.as_deref() == generation);
    if !is_own || status == Status::Pending {
        return Ok(());
    }
    // Continue only if the follow-up failed without adding a message.
    if let Some(id) = follow_up_generation_id {
        let follow_up =
            if replied.contains(&id) { None } else { runtime.find(project, "generation", &id).await? };
        let has_failed = follow_up
            .is_some_and(|record| Origin::from_generation(&record).is_ok_and(|origin| origin.has_failed()));
        if !has_failed {
            return Ok(());
        }
    }
    let note = match status {
        Status::Approved => "The call was interrupted. It may have had its effect.",
        _ => "The call did not run.",
    };
    *content =
        json!({ "status": status, "approval_id": approval_id, "reason": resolution_reason, "note": note });
    Ok(())
}

/// A message's own text, or that of the document that it shows.
async fn text(runtime: &Runtime, caller: &Caller, message: &Record) -> Result<String> {
    let Content { message: text, document_id } = message.properties()?;
    let Some(id) = document_id else { return Ok(text.unwrap_or_default()) };
    let document = runtime.find(&message.project, "document", &id).await?;
    let document = document.filter(|document| caller.may("documents:GetDocument", document));
    let content = document.as_ref().and_then(|document| document.text("content"));
    Ok(content.map_or_else(|| format!("(The document {id} is not available.)"), str::to_owned))
}
