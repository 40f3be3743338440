//! Writes to an agent's memories: single facts, and the facts of a finished turn.
//!
//! Extraction asks a model for the facts in an agent's latest exchange.

use super::embeddings::Embedder;
use super::passages::{Filters, Passage, gather};
use super::vectors;
use crate::models::{self, Binding, Message, Prompt};
use crate::usage::Attribution;
use crate::{Caller, Code, Error, Record, Result, Runtime};
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use serde_json::json;

const CREATE: &str = "memories:CreateMemoryEntry";
const UPDATE: &str = "memories:UpdateMemoryEntry";
/// A fact with at least this cosine similarity to an entry is a duplicate.
const DUPLICATE: f64 = 0.95;
/// A fact with at least this cosine similarity to an entry is about the same subject, and may be merged into it.
const RELATED: f64 = 0.75;
const LONGEST_FACT: usize = 16 << 10;
const MOST_FACTS: usize = 20;

const MERGE: &str = "You get an old and a new fact about the same subject. Write one short fact that replaces both. \
                     Where they disagree, the new one is right. Reply with that fact alone.";
const EXTRACT: &str = "List the facts in this exchange that will still be useful in later conversations, each as one \
                       sentence that stands on its own.";
const AS_ARRAY: &str = "Reply with a JSON array of strings and nothing else; with [] if there are none.";

/// The effect of writing a fact to a memory.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Created,
    Updated,
    Skipped,
}

/// The properties of an agent that extraction reads.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Extracting {
    knowledge_config: Config,
    boundary_policy: Json,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Config {
    write_memory_id: Option<String>,
    extraction: Option<Extraction>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Extraction {
    Switch(bool),
    Settings(Settings),
}

#[derive(Default, Deserialize)]
struct Settings {
    enabled: Option<bool>,
    ai_provider_id: Option<String>,
    model: Option<String>,
    prompt: Option<String>,
}

/// Writes an entry and answers `{action, …}`. It checks the permission; `agent` holds the properties of the writing
/// agent, or null.
pub async fn write_memory(
    runtime: &Runtime,
    caller: &Caller,
    attribution: &Attribution,
    agent: &Json,
    memory_id: &str,
    content: &str,
) -> Result<Json> {
    let source = if agent.is_null() { "orchestration" } else { "agent" };
    let (action, entry_id) =
        Writer { runtime, caller, attribution, agent, source, details: Details::default() }
            .write(memory_id, content)
            .await?;
    Ok(json!({ "action": action, "entry_id": entry_id, "memory_id": memory_id }))
}

/// The optional fields of a new entry.
#[derive(Debug, Default)]
pub struct Details {
    /// Its tags.
    pub tags: Option<Vec<String>>,
    /// Its metadata.
    pub metadata: Option<serde_json::Map<String, Json>>,
}

/// Writes an entry with this `source_type` for a run, and answers with the action. It checks the permission.
pub async fn write_entry(
    runtime: &Runtime,
    caller: &Caller,
    attribution: &Attribution,
    memory_id: &str,
    source: &'static str,
    content: &str,
    details: Details,
) -> Result<Json> {
    let writer = Writer { runtime, caller, attribution, agent: &Json::Null, source, details };
    Ok(json!(writer.write(memory_id, content).await?.0))
}

/// Writes facts to a memory as a caller. `agent` is null if no agent is writing.
struct Writer<'a> {
    runtime: &'a Runtime,
    caller: &'a Caller,
    attribution: &'a Attribution,
    agent: &'a Json,
    source: &'static str,
    details: Details,
}

impl Writer<'_> {
    /// Skips a duplicate fact, merges a related one into its entry, or creates an entry. Returns the action and the
    /// entry's id.
    async fn write(&self, memory_id: &str, content: &str) -> Result<(Action, String)> {
        let Self { runtime, caller, .. } = *self;
        let memory = runtime.get(&self.attribution.caller.project, "memory", memory_id).await?;
        let permit = runtime.authorise(caller, CREATE, &memory).await?;
        let content = content.trim();
        if content.is_empty() || content.len() > LONGEST_FACT {
            return Err(Error::invalid(format!("`content` must be a text of 1 to {LONGEST_FACT} bytes")));
        }
        let actor = caller.actor().clone();
        // The similarity of the closest entry decides between skipping, merging and creating.
        match self.nearest(&memory, content).await? {
            Some((near, score)) if score >= DUPLICATE => return Ok((Action::Skipped, near.part.object.id)),
            Some((near, score)) if score >= RELATED && self.may_merge(&near) => {
                let merged = self.merge_facts(&near.text, content).await?;
                let permit = runtime.authorise(caller, UPDATE, &near.part).await?;
                let entry = runtime.write(move |tx| {
                    tx.audit(permit)?;
                    tx.update(near.part, json!({ "content": merged }), &actor)
                });
                return Ok((Action::Updated, entry.await?.object.id));
            }
            _ => {}
        }
        let Details { tags, metadata } = &self.details;
        let properties = json!({ "memory_id": memory_id, "content": content, "source_type": self.source, "tags": tags, "metadata": metadata });
        let generation = json!(self.attribution.generation_id);
        let entry = runtime.write(move |tx| {
            tx.audit(permit)?;
            let entry = tx.create(&memory.project, "memory_entry", None, properties, &actor)?;
            tx.rewrite(&entry, |_, system| drop(system.insert("source_generation_id".to_owned(), generation)))
        });
        Ok((Action::Created, entry.await?.object.id))
    }

    /// The entry that is most similar to a text, with its score. Without an embedding model, only the same words match.
    async fn nearest(&self, memory: &Record, content: &str) -> Result<Option<(Passage, f64)>> {
        let filters = Filters { memory_ids: vec![memory.id.clone()], ..Filters::default() };
        // Compare with all entries, whether or not the caller may read them. `false` leaves documents out.
        let mut entries = gather(self.runtime, &memory.project, &filters, false, &|_, _| true).await?;
        let plain = |text: &str| text.to_lowercase().split_whitespace().collect::<Vec<_>>().join(" ");
        let wanted = plain(content);
        if let Some(at) = entries.iter().position(|entry| plain(&entry.text) == wanted) {
            return Ok(Some((entries.swap_remove(at), 1.0)));
        }
        let Some(embedder) = Embedder::configured(self.runtime)? else { return Ok(None) };
        vectors::score(self.runtime, &embedder, &memory.project, &mut entries, content).await?;
        let scored = entries.into_iter().filter_map(|entry| entry.score.map(|score| (entry, score)));
        Ok(scored.max_by(|one, other| one.1.total_cmp(&other.1)))
    }

    /// Whether a model may rewrite this entry. It never rewrites one that a person or a template wrote.
    fn may_merge(&self, entry: &Passage) -> bool {
        !self.agent.is_null() && !entry.is_manual && self.caller.may(UPDATE, &entry.part)
    }

    /// Asks the agent's model to combine two facts. Falls back to the new fact if the answer is empty or too long.
    async fn merge_facts(&self, old: &str, new: &str) -> Result<String> {
        let asked = format!("Old: {old}\nNew: {new}");
        let merged = self.ask(&Binding::from_properties(self.agent), MERGE.to_owned(), asked).await?;
        let merged = merged.trim();
        Ok(if merged.is_empty() || merged.len() > LONGEST_FACT { new } else { merged }.to_owned())
    }

    /// Makes one model call, and returns its text.
    async fn ask(&self, binding: &Binding, instructions: String, text: String) -> Result<String> {
        let prompt = Prompt {
            instructions: Some(instructions),
            messages: vec![Message::user(text)],
            ..Prompt::default()
        };
        Ok(models::complete(self.runtime, self.attribution, binding, &prompt, None).await?.content)
    }
}

/// A turn that an agent completed.
pub struct Turn {
    /// Who asked.
    pub caller: Caller,
    /// Whose usage it is.
    pub attribution: Attribution,
    /// The properties of the version that ran.
    pub agent: Json,
    /// The request's `extract`.
    pub extract: Option<bool>,
    /// The input messages.
    pub messages: Vec<Message>,
    /// The agent's answer.
    pub answer: String,
}

/// Extracts facts from a completed turn into the agent's memory, if extraction is on. The counts or the error are
/// stored as the generation's `extraction`.
pub async fn after_turn(runtime: &Runtime, turn: Turn) {
    let Ok(agent) = Extracting::deserialize(crate::records::present(&turn.agent)) else {
        return tracing::warn!("an agent's `knowledge_config` is unreadable, so no facts are extracted");
    };
    let (is_on, settings) = match agent.knowledge_config.extraction {
        Some(Extraction::Settings(settings)) => (settings.enabled != Some(false), settings),
        other => (matches!(other, Some(Extraction::Switch(true))), Settings::default()),
    };
    if !turn.extract.unwrap_or(is_on) {
        return;
    }
    let Some(memory_id) = agent.knowledge_config.write_memory_id else { return };
    let summary = extract(runtime, &turn, &agent.boundary_policy, settings, &memory_id).await;
    let summary = summary.unwrap_or_else(|error| json!({ "error": error.to_json() }));
    let project = turn.attribution.caller.project;
    let id = turn.attribution.generation_id.unwrap_or_default();
    let saved = runtime.write(move |tx| {
        let Some(generation) = tx.find(&project, "generation", &id)? else { return Ok(()) };
        tx.rewrite(&generation, |_, system| drop(system.insert("extraction".to_owned(), summary))).map(drop)
    });
    if let Err(error) = saved.await {
        tracing::warn!(%error, "the result of an extraction was not saved");
    }
}

/// Asks a model for the facts in the last exchange, writes each, and returns the counts of the outcomes.
async fn extract(
    runtime: &Runtime,
    turn: &Turn,
    boundary: &Json,
    settings: Settings,
    memory_id: &str,
) -> Result<Json> {
    let Turn { attribution, agent, .. } = turn;
    let caller = runtime.refresh(&turn.caller, &attribution.caller.project).await?;
    let caller = caller.bounded(boundary);
    let writer = Writer {
        runtime,
        caller: &caller,
        attribution,
        agent,
        source: "extraction",
        details: Details::default(),
    };
    let Settings { ai_provider_id, model, prompt, .. } = settings;
    let mut binding = Binding { ai_provider_id, model, ..Binding::default() };
    // Without a provider of its own, extraction uses the agent's provider or route.
    if binding.ai_provider_id.is_none() {
        let own = Binding::from_properties(agent);
        binding = Binding { model: binding.model.or(own.model), ..own };
    }
    let asked = turn.messages.iter().rev().find_map(|message| match message {
        Message::User { content, .. } => Some(content.as_str()),
        _ => None,
    });
    let exchange = format!("User: {}\nAssistant: {}", asked.unwrap_or_default(), turn.answer);
    let instructions = format!("{}\n{AS_ARRAY}", prompt.as_deref().unwrap_or(EXTRACT));
    let facts = facts_in(&writer.ask(&binding, instructions, exchange).await?).ok_or_else(|| {
        Error::new(Code::AiProviderError, "The model did not list the facts as a JSON array of strings")
    })?;
    let mut done = Vec::new();
    for fact in &facts {
        done.push(writer.write(memory_id, fact).await?.0);
    }
    let [created, updated, skipped] = [Action::Created, Action::Updated, Action::Skipped]
        .map(|action| done.iter().filter(|done| **done == action).count());
    Ok(json!({ "candidates": facts.len(), "created": created, "updated": updated, "skipped": skipped }))
}

/// The array in a model's reply, which may be wrapped in prose or a code fence.
fn facts_in(reply: &str) -> Option<Vec<String>> {
    let facts: Vec<String> = serde_json::from_str(reply.get(reply.find('[')?..=reply.rfind(']')?)?).ok()?;
    Some(facts.into_iter().filter(|fact| !fact.trim().is_empty()).take(MOST_FACTS).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_are_found_inside_a_fence_and_are_limited() {
        assert_eq!(facts_in("Sure:\n```json\n[\"a\", \" \"]\n```"), Some(vec!["a".to_owned()]));
        assert_eq!(facts_in(&json!(vec!["x"; 30]).to_string()).map(|facts| facts.len()), Some(MOST_FACTS));
        for reply in ["none", "] [", "[1]"] {
            assert_eq!(facts_in(reply), None, "{reply}");
        }
    }
}
