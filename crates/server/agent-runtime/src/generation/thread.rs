//! A generation's session or conversation. Both change in the generation's own transactions, so a crash cannot leave
//! a session waiting for a generation that has ended, or lose a reply.

use super::messages::Role;
use super::state::{Held, State};
use crate::models::{Message, Reasoning};
use crate::records::merge;
use crate::{Result, Tx};
use formwork_model::{Json, ProjectId};
use formwork_platform::append_message;
use formwork_platform::records::{self, iso};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;

/// The system part of a session.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SessionState {
    pub(crate) conversation_id: Option<String>,
    /// The generation whose reply the session expects. Only that one is added, whichever process runs it.
    pub(crate) generation_id: Option<String>,
    generating_at: Option<String>,
    last_activity_at: Option<String>,
}

/// The system part of a message.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct MessageMetadata {
    pub(crate) role: Role,
    pub(crate) actor_id: Option<String>,
    pub(crate) agent_id: Option<String>,
    pub(crate) generation_id: Option<String>,
    /// The tool calls and results that led to a reply.
    pub(crate) steps: Vec<Message>,
    /// The reasoning data that the provider attached to the reply's text.
    pub(crate) reasoning: Option<Reasoning>,
}

/// Marks a session as waiting for this generation's reply. A resumed generation (`is_new` is false) does so only if the
/// session still expects it.
pub(super) fn expect_reply(
    tx: &mut Tx<'_>,
    project: &ProjectId,
    session: &str,
    generation: &str,
    is_new: bool,
) -> Result<()> {
    let Some(session) = tx.find(project, "session", session)? else { return Ok(()) };
    if is_new || session.system_part::<SessionState>()?.generation_id.as_deref() == Some(generation) {
        let generation_id = Some(generation.to_owned());
        let generating_at = Some(iso(tx.now()?));
        let waiting = SessionState { generation_id, generating_at, ..SessionState::default() };
        tx.rewrite(&session, |_, system| merge(system, &waiting))?;
    }
    Ok(())
}

/// The message that a generation adds to its conversation when it ends or pauses.
#[derive(Serialize, Deserialize)]
pub(super) struct Reply {
    project: ProjectId,
    session_id: Option<String>,
    conversation_id: Option<String>,
    /// A follow-up is added even if the session has gone on, since its call has had its effect.
    is_follow_up: bool,
    said: MessageMetadata,
    /// `None` adds no message.
    content: Option<String>,
}

/// The result of adding a [`Reply`] to its conversation.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Added {
    /// There was nothing to add, or nothing to add it to.
    #[default]
    Nothing,
    /// The new message, as the routes show it.
    Message(Json),
    /// The session expects a newer generation.
    Superseded,
}

impl Reply {
    /// Builds the reply, or `None` without a session or conversation. `content` is the answer, if there is one. A
    /// generation that `failed` still adds the calls that it made.
    pub(super) fn new(state: &State, content: Option<String>, failed: bool) -> Option<Self> {
        let attribution = &state.settings.attribution;
        attribution.session_id.as_ref().or(state.settings.conversation_id.as_ref())?;
        let mut steps: Vec<Message> = state
            .told
            .iter()
            .map(Message::user)
            .chain(drop_unanswered_calls(state.response_messages()))
            .collect();
        if failed {
            withdraw_pending_results(&mut steps, &state.held);
        }
        let is_follow_up = state.follows.is_some();
        let last = state.steps.last().filter(|step| step.calls.is_empty() && !failed);
        Some(Self {
            project: attribution.caller.project.clone(),
            session_id: attribution.session_id.clone(),
            conversation_id: state.settings.conversation_id.clone(),
            is_follow_up,
            // After a failure, an empty message carries the calls.
            content: content.or((failed && !steps.is_empty()).then(String::new)),
            said: MessageMetadata {
                role: Role::Assistant,
                actor_id: None,
                agent_id: attribution.agent_id.clone(),
                generation_id: Some(state.generation_id.clone()),
                steps,
                reasoning: last.and_then(|step| step.reasoning.clone()),
            },
        })
    }

    /// Appends the reply to its conversation. If the session expects a newer generation, only the tool calls are added.
    pub(super) fn write(mut self, tx: &mut Tx<'_>) -> Result<Added> {
        let mut is_superseded = false;
        if let Some(id) = &self.session_id {
            let Some(session) = tx.find(&self.project, "session", id)? else { return Ok(Added::Nothing) };
            let state: SessionState = session.system_part()?;
            is_superseded = !self.is_follow_up && state.generation_id != self.said.generation_id;
            if is_superseded {
                if self.content.is_none() || self.said.steps.is_empty() {
                    return Ok(Added::Superseded);
                }
                // The answer is not wanted any more, but the calls have had their effects.
                self.content = Some(String::new());
                self.said.reasoning = None;
            }
            let active = SessionState { last_activity_at: Some(iso(tx.now()?)), ..SessionState::default() };
            tx.rewrite(&session, |_, system| merge(system, &active))?;
            self.conversation_id = state.conversation_id;
        }
        let Some(id) = self.conversation_id else { return Ok(Added::Nothing) };
        let Some(content) = self.content else { return Ok(Added::Nothing) };
        if tx.find(&self.project, "conversation", &id)?.is_none() {
            return Ok(Added::Nothing);
        }
        let mut about = serde_json::Map::new();
        merge(&mut about, &self.said);
        let message = append_message(tx.raw, tx.env.key, &id, &content, about)?;
        Ok(if is_superseded { Added::Superseded } else { Added::Message(records::shown(&message)?) })
    }
}

/// Replaces the "pending approval" results of held calls with errors. A failed generation never creates its approvals.
fn withdraw_pending_results(steps: &mut [Message], held: &[Held]) {
    for step in steps {
        if let Message::Tool { content, .. } = step
            && held.iter().any(|call| content["approval_id"] == call.approval_id)
        {
            let message = "The call did not run. Its reply ended before an approval was requested.";
            *content = json!({ "error": { "message": message } });
        }
    }
}

/// Drops tool calls that have no result, since providers reject those, and then assistant messages without calls.
fn drop_unanswered_calls(messages: Vec<Message>) -> impl Iterator<Item = Message> {
    let ids = messages.iter().filter_map(|message| match message {
        Message::Tool { tool_call_id, .. } => Some(tool_call_id.clone()),
        _ => None,
    });
    let ids: BTreeSet<String> = ids.collect();
    messages.into_iter().filter_map(move |mut message| {
        if let Message::Assistant { tool_calls, .. } = &mut message {
            tool_calls.retain(|call| ids.contains(&call.id));
            tool_calls.first()?;
        }
        Some(message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::models::ToolCall;

    #[test]
    fn a_result_does_not_name_an_approval_that_was_never_filed() {
        let held = Held {
            approval_id: "apr_1".to_owned(),
            guardrail_id: "guard".to_owned(),
            policy_version: None,
            expires_at: 0,
            call: ToolCall { id: "c".to_owned(), tool_name: "pay".to_owned(), args: json!({}) },
            tool_id: None,
            action: None,
            destination: None,
            parameters: Json::Null,
            reasoning: String::new(),
        };
        let result = |content: Json| Message::Tool {
            tool_call_id: "c".to_owned(),
            tool_name: "pay".to_owned(),
            content,
        };
        let mut steps =
            [json!("paid"), json!({ "status": "pending_approval", "approval_id": "apr_1" })].map(result);
        withdraw_pending_results(&mut steps, &[held]);
        assert_eq!(steps[0], result(json!("paid")));
        let told = json!(steps[1]).to_string();
        assert!(told.contains("did not run") && !told.contains("apr_1"), "{told}");
    }
}
