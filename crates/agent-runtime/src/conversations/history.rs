//! A conversation's stored messages as a model's turns, and a model's reply as a stored message.

use crate::generation::Outcome;
use crate::models::Message;
use crate::{Caller, Error, Record, Result, Runtime, Tx};
use formwork_model::Json;
use formwork_platform::{append_message, records};
use formwork_store_core::{Link, ListQuery};
use serde::Deserialize as _;
use serde_json::{Map, json};
use std::collections::{BTreeSet, HashMap};

/// The most messages that a model is shown.
const MOST: usize = 500;
/// Where a reply's system part keeps the tool calls and results that led to it.
const STEPS: &str = "steps";

/// Whether turns say who spoke.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Speakers {
    /// One person and one agent.
    Two,
    /// Several take part: the turns of people and of other agents begin with their names.
    Named,
}

/// The actor that a session or conversation is with.
pub(super) async fn actor(runtime: &Runtime, of: &Record) -> Result<Option<Record>> {
    let Some(id) = of.text("actor_id") else { return Ok(None) };
    runtime.find(&of.project, "actor", id).await
}

/// The last `max_context_messages` of a conversation, as this agent sees them.
pub(super) async fn read(
    runtime: &Runtime,
    caller: &Caller,
    agent: &Record,
    conversation_id: &str,
    speakers: Speakers,
) -> Result<Vec<Message>> {
    let wanted = agent.get("max_context_messages").as_u64().and_then(|most| usize::try_from(most).ok());
    let mut query = ListQuery {
        type_name: "message".to_owned(),
        projects: vec![agent.project.clone()],
        linked: Some(Link { field: "conversation_id".to_owned(), to: conversation_id.to_owned() }),
        limit: wanted.unwrap_or(MOST).clamp(1, MOST),
        offset: 0,
    };
    let mut page = runtime.reader.objects(&query).await?;
    if page.total > query.limit {
        query.offset = page.total - query.limit;
        page = runtime.reader.objects(&query).await?;
    }
    let (mut turns, mut names) = (Vec::new(), HashMap::new());
    for message in page.items.into_iter().filter_map(Record::of) {
        let text = text(runtime, caller, &message).await?;
        let author = message.system("agent_id").as_str();
        let is_own = speakers == Speakers::Two || author.is_none_or(|author| author == agent.id);
        if message.system("role") == "assistant" && is_own {
            turns.extend(Vec::<Message>::deserialize(message.system(STEPS)).unwrap_or_default());
            turns.extend((!text.is_empty()).then(|| Message::assistant(text)));
            continue;
        }
        let speaker = author.or(message.system("actor_id").as_str()).filter(|_| speakers == Speakers::Named);
        let Some(id) = speaker else {
            turns.push(Message::user(text));
            continue;
        };
        if !names.contains_key(id) {
            let found = runtime.reader.object(id).await?.and_then(Record::of);
            let name = found.as_ref().and_then(|it| it.text("name")).unwrap_or("participant");
            names.insert(id.to_owned(), name.to_owned());
        }
        turns.push(Message::user(format!("[{}]: {text}", names[id])));
    }
    if turns.is_empty() {
        return Err(Error::invalid("There is no message to reply to. Add one first"));
    }
    Ok(turns)
}

/// A message's own text, or that of the document that it shows.
async fn text(runtime: &Runtime, caller: &Caller, message: &Record) -> Result<String> {
    let Some(id) = message.text("document_id") else {
        return Ok(message.text("message").unwrap_or_default().to_owned());
    };
    let document = runtime.find(&message.project, "document", id).await?;
    let document = document.filter(|document| caller.may("documents:GetDocument", document));
    let content = document.as_ref().and_then(|document| document.text("content"));
    Ok(content.map_or_else(|| format!("(The document {id} is not available.)"), str::to_owned))
}

/// Adds a completed reply to a conversation, and returns the message as the routes show it.
pub(super) fn append(
    tx: &mut Tx<'_>,
    conversation_id: &str,
    agent_id: &str,
    reply: &Outcome,
) -> Result<Json> {
    let about = Map::from_iter([
        ("role".to_owned(), json!("assistant")),
        ("agent_id".to_owned(), json!(agent_id)),
        ("generation_id".to_owned(), json!(reply.generation_id)),
        (STEPS.to_owned(), json!(steps(&reply.response_messages))),
    ]);
    Ok(records::shown(&append_message(tx.raw, tx.key, conversation_id, &reply.content, about)?)?)
}

/// The tool calls that have results, and those results. Providers reject a history with a call that has none.
fn steps(messages: &[Message]) -> Vec<Message> {
    let answered: BTreeSet<&str> = messages
        .iter()
        .filter_map(|message| match message {
            Message::Tool { tool_call_id, .. } => Some(tool_call_id.as_str()),
            _ => None,
        })
        .collect();
    let kept = messages.iter().cloned().filter_map(|mut message| {
        if let Message::Assistant { tool_calls, .. } = &mut message {
            tool_calls.retain(|call| answered.contains(call.id.as_str()));
            tool_calls.first()?;
        }
        Some(message)
    });
    kept.collect()
}
