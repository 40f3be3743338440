//! What agents write to memories: single facts, and the facts of a finished turn.

use super::embeddings::Embedder;
use super::passages::{Filters, Passage, gather};
use super::vectors;
use crate::generation::Outcome;
use crate::models::{self, Binding, Message, Prompt};
use crate::usage::Attribution;
use crate::{Caller, Error, Record, Result, Runtime};
use formwork_model::Json;
use serde_json::json;

const CREATE: &str = "memories:CreateMemoryEntry";
const UPDATE: &str = "memories:UpdateMemoryEntry";
/// From this cosine on, a fact is one that the memory has.
const DUPLICATE: f64 = 0.95;
/// From this cosine on, two facts are about the same thing.
const RELATED: f64 = 0.75;
const LONGEST_FACT: usize = 16 << 10;
const MOST_FACTS: usize = 20;

const MERGE: &str = "You get an old and a new fact about the same subject. Write one short fact that replaces both. \
                     Where they disagree, the new one is right. Reply with that fact alone.";
const EXTRACT: &str = "List the facts in this exchange that will still be useful in later conversations, each as one \
                       sentence that stands on its own.";
const AS_ARRAY: &str = "Reply with a JSON array of strings and nothing else; with [] if there are none.";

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
    Writer { runtime, caller, attribution, agent, source }.write(memory_id, content).await
}

struct Writer<'a> {
    runtime: &'a Runtime,
    caller: &'a Caller,
    attribution: &'a Attribution,
    agent: &'a Json,
    source: &'static str,
}

impl Writer<'_> {
    async fn write(&self, memory_id: &str, content: &str) -> Result<Json> {
        let Self { runtime, caller, .. } = *self;
        let memory = runtime.get(&self.attribution.caller.project, "memory", memory_id).await?;
        let permit = runtime.authorise(caller, CREATE, &memory).await?;
        let content = content.trim();
        if content.is_empty() || content.len() > LONGEST_FACT {
            return Err(Error::invalid(format!("`content` must be a text of 1 to {LONGEST_FACT} bytes")));
        }
        let done = |action: &str, entry: &Record| json!({ "action": action, "entry_id": entry.id, "memory_id": memory_id });
        let actor = caller.actor().clone();
        match self.nearest(&memory, content).await? {
            Some((near, score)) if score >= DUPLICATE => return Ok(done("skipped", &near.part)),
            Some((near, score)) if score >= RELATED && self.may_merge(&near.part) => {
                let merged = self.merged(&near.text, content).await?;
                let permit = runtime.authorise(caller, UPDATE, &near.part).await?;
                let entry = runtime.write(move |tx| {
                    tx.audit(permit)?;
                    tx.update(near.part, json!({ "content": merged }), &actor)
                });
                return Ok(done("updated", &entry.await?));
            }
            _ => {}
        }
        let properties = json!({ "memory_id": memory_id, "content": content, "source_type": self.source });
        let generation = json!(self.attribution.generation_id);
        let entry = runtime.write(move |tx| {
            tx.audit(permit)?;
            let entry = tx.create(&memory.project, "memory_entry", None, properties, &actor)?;
            tx.rewrite(&entry, |_, system| drop(system.insert("source_generation_id".to_owned(), generation)))
        });
        Ok(done("created", &entry.await?))
    }

    /// The entry that is most like a text. Without embeddings only the same words count.
    async fn nearest(&self, memory: &Record, content: &str) -> Result<Option<(Passage, f64)>> {
        let filters = Filters { memory_ids: vec![memory.id.clone()], ..Filters::default() };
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

    /// A model never rewrites what a person or a template wrote.
    fn may_merge(&self, entry: &Record) -> bool {
        !self.agent.is_null() && entry.text("source_type") != Some("manual") && self.caller.may(UPDATE, entry)
    }

    async fn merged(&self, old: &str, new: &str) -> Result<String> {
        let asked = format!("Old: {old}\nNew: {new}");
        let merged = self.ask(&Binding::of(self.agent), MERGE.to_owned(), asked).await?;
        let merged = merged.trim();
        Ok(if merged.is_empty() || merged.len() > LONGEST_FACT { new } else { merged }.to_owned())
    }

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
    /// What it was asked.
    pub messages: Vec<Message>,
    /// What it answered.
    pub outcome: Outcome,
}

/// Runs in the background after each completed turn of an agent that has a `write_memory_id`. What it did, or why it
/// failed, is kept as the generation's `extraction`.
pub async fn after_turn(runtime: &Runtime, turn: Turn) {
    let config = &turn.agent["knowledge_config"];
    let settings = &config["extraction"];
    let is_on = settings.as_bool().unwrap_or(settings.is_object() && settings["enabled"] != false);
    let Some(memory_id) = config["write_memory_id"].as_str().filter(|_| turn.extract.unwrap_or(is_on)) else {
        return;
    };
    let summary = extract(runtime, &turn, settings, memory_id).await;
    let summary = summary.unwrap_or_else(|error| json!({ "error": error.to_json() }));
    let (project, id) = (turn.attribution.caller.project, turn.outcome.generation_id);
    let saved = runtime.write(move |tx| {
        let Some(generation) = tx.find(&project, "generation", &id)? else { return Ok(()) };
        tx.rewrite(&generation, |_, system| drop(system.insert("extraction".to_owned(), summary))).map(drop)
    });
    if let Err(error) = saved.await {
        tracing::warn!(%error, "the result of an extraction was not saved");
    }
}

async fn extract(runtime: &Runtime, turn: &Turn, settings: &Json, memory_id: &str) -> Result<Json> {
    let Turn { attribution, agent, .. } = turn;
    let caller = runtime.refresh(&turn.caller, &attribution.caller.project).await?;
    let caller = caller.bounded(&agent["boundary_policy"]);
    let writer = Writer { runtime, caller: &caller, attribution, agent, source: "extraction" };
    let mut binding = Binding::of(settings);
    if binding.ai_provider_id.is_none() {
        let own = Binding::of(agent);
        binding = Binding { model: binding.model.or(own.model), ..own };
    }
    let asked = turn.messages.iter().rev().find_map(|message| match message {
        Message::User { content } => Some(content.as_str()),
        _ => None,
    });
    let exchange = format!("User: {}\nAssistant: {}", asked.unwrap_or_default(), turn.outcome.content);
    let instructions = format!("{}\n{AS_ARRAY}", settings["prompt"].as_str().unwrap_or(EXTRACT));
    let facts = facts_in(&writer.ask(&binding, instructions, exchange).await?).ok_or_else(|| {
        Error::new(502, "AI_PROVIDER_ERROR", "The model did not list the facts as a JSON array of strings")
    })?;
    let mut summary = json!({ "candidates": facts.len(), "created": 0, "updated": 0, "skipped": 0 });
    for fact in &facts {
        let written = writer.write(memory_id, fact).await?;
        let count = &mut summary[written["action"].as_str().unwrap_or("skipped")];
        *count = json!(count.as_u64().unwrap_or(0) + 1);
    }
    Ok(summary)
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
