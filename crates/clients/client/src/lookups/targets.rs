//! Answers the questions that the sources of a forma ask about their targets, such as a cluster's capabilities.

use super::{AnswerSource, Lookups, Server};
use crate::reads;
use formwork_api::{FormaResource, LookupRequest};
use formwork_core_model::{Json, Secret};
use formwork_forma::expansion::{
    Expander, Expansion, ExpansionContext, SourceCall, StoredResource, TargetAnswer, TargetReader,
};
use formwork_forma::observers::Completeness;
use formwork_forma::{Forma, Lookup, LookupKind, wire};
use parking_lot::Mutex;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// An expander whose sources can ask the server about their targets.
pub(crate) struct InformedSources {
    expander: Arc<dyn Expander>,
    lookups: Lookups,
    log: Mutex<Log>,
}

/// The server's answers, and their use. They are kept by the labels of targets, because the targets' configurations
/// differ in an evaluation that has dummy values for secrets.
#[derive(Default)]
struct Log {
    capabilities: BTreeMap<String, TargetAnswer>,
    /// The capabilities of each stack's last apply.
    applied: BTreeMap<String, BTreeMap<String, Json>>,
    /// The resources that each query selects.
    stored: BTreeMap<String, Option<Vec<FormaResource>>>,
    /// The lookups of the running evaluation.
    recorded: BTreeMap<String, CapabilityUse>,
    /// Whether the running evaluation has dummy values for secrets, which must not be sent anywhere.
    is_repeating: bool,
}

/// The use that the sources of one evaluation have made of a target's capabilities.
#[derive(Default)]
struct CapabilityUse {
    type_name: String,
    /// The values that each source has seen, by its label.
    seen: BTreeMap<String, Json>,
    /// The labels of the sources whose values are only a guess.
    guessing: BTreeSet<String>,
    /// The member [`Lookup::RELIED_ON`].
    relied_on: BTreeMap<String, BTreeMap<String, String>>,
}

impl CapabilityUse {
    /// Merges the values that the sources have seen into one record for the forma. If the target did not answer, each
    /// source has seen the values of its own stack's last apply. The longest values are kept, and a source that has
    /// seen others is listed as guessing.
    fn values(&self) -> Json {
        let fullest = self.seen.values().max_by_key(|values| values.to_string().len());
        let mut guessing: BTreeSet<&String> = self.guessing.iter().collect();
        guessing
            .extend(self.seen.iter().filter(|(_, values)| Some(*values) != fullest).map(|(label, _)| label));
        let mut values = fullest.cloned().unwrap_or_else(|| json!({}));
        if !guessing.is_empty() {
            values[Lookup::GUESSING_SOURCES] = json!(guessing);
        }
        if !self.relied_on.is_empty() {
            values[Lookup::RELIED_ON] = json!(self.relied_on);
        }
        values
    }
}

impl InformedSources {
    pub(crate) fn new(expander: Arc<dyn Expander>, lookups: &Lookups) -> Self {
        Self { expander, lookups: lookups.clone(), log: Mutex::default() }
    }

    fn server(&self) -> Option<&Server> {
        match &self.lookups.source {
            AnswerSource::Server(server) => Some(server),
            AnswerSource::None | AnswerSource::DummyValues | AnswerSource::Failing => None,
        }
    }

    /// Forgets the lookups of earlier evaluations.
    pub(crate) fn begin(&self) {
        self.log.lock().recorded.clear();
    }

    /// Runs an evaluation that gets only the answers which are known already.
    pub(crate) fn repeating(&self, evaluate: impl FnOnce()) {
        self.log.lock().is_repeating = true;
        evaluate();
        self.log.lock().is_repeating = false;
    }

    /// Gives a forma the lookups since [`begin`](Self::begin). A saved plan never repeats them, so they need no questions.
    pub(crate) fn add_recorded(&self, forma: &mut Forma) {
        for (target, record) in &self.log.lock().recorded {
            forma.lookups.push(Lookup {
                kind: LookupKind::Data,
                name: record.type_name.clone(),
                target: Some(target.clone()),
                arguments: json!({}),
                values: record.values(),
                references: Vec::new(),
            });
            forma.lookup_questions.push(Secret::new(json!({})));
        }
    }

    /// The server to send a question to, or the reason why it is not sent.
    fn server_for(&self, question: &LookupRequest) -> Result<&Server, String> {
        let server = self.server().ok_or("this command performs no lookups")?;
        if self.log.lock().is_repeating {
            return Err("the target differs between two evaluations".to_owned());
        }
        self.lookups.check.as_ref().map_or(Ok(()), |check| check(question))?;
        Ok(server)
    }

    /// Sends a question about a target to the server, and classifies the outcome.
    fn ask(&self, question: &LookupRequest) -> TargetAnswer {
        let server = match self.server_for(question) {
            Ok(server) => server,
            Err(reason) => return TargetAnswer::Failed(reason),
        };
        match self.lookups.answer(server, question) {
            Ok(lookup) => match lookup.values[Lookup::FAILURE].as_str().map(str::to_owned) {
                Some(reason) => TargetAnswer::Failed(reason),
                None => TargetAnswer::Values(lookup.values),
            },
            // A server that has the type gives any other reason in its answer.
            Err(error) if error.api().is_some_and(|refusal| matches!(refusal.status, 400 | 404)) => {
                TargetAnswer::Unsupported
            }
            Err(error) => TargetAnswer::Failed(error.to_string()),
        }
    }

    /// The wanted resources of a source's stack that match the further `terms` of a query. `None` if they cannot be listed.
    fn stored_in_stacks(
        &self,
        call: &SourceCall<'_>,
        terms: &str,
        is_wanted: impl Fn(&&FormaResource) -> bool,
    ) -> Option<Vec<StoredResource>> {
        let Server { client, runtime, options } = self.server()?;
        let project_id = options.project_id.as_deref();
        let list = |query: &String| {
            runtime.block_on(reads::get(client, "/resources", &[("query", query)], project_id)).ok()
        };
        let mut log = self.log.lock();
        let mut found = Vec::new();
        for stack in stack_labels(call) {
            let query = format!("stack:{}{terms}", Json::from(stack));
            let listed = log.stored.entry(query).or_insert_with_key(list).as_ref()?;
            found.extend(listed.iter().filter(&is_wanted).filter_map(|resource| {
                Some(StoredResource {
                    type_name: resource.type_name.clone(),
                    properties: resource.properties.clone()?,
                })
            }));
        }
        Some(found)
    }
}

impl Expander for InformedSources {
    /// Expands a source with the wrapped expander. If there is a server, the source can ask it about its target.
    fn expand(&self, call: &SourceCall<'_>) -> Expansion {
        if self.server().is_none() {
            return self.expander.expand(call);
        }
        let expansion_context = ExpansionContext { reader: Some(self), ..call.expansion_context };
        let mut expansion = self.expander.expand(&SourceCall { expansion_context, ..*call });
        expansion.seen.may_wait = self.lookups.lets_charts_wait;
        if !expansion.seen.may_wait && expansion.seen.completeness == Completeness::Failed {
            expansion.seen.completeness = Completeness::Whole;
        }
        expansion
    }
}

impl TargetReader for InformedSources {
    /// Asks the server for the capabilities of the source's target, once for each target.
    fn capabilities(&self, call: &SourceCall<'_>, type_name: &str) -> TargetAnswer {
        let target = call.expansion_context.target;
        if let Some(known) = self.log.lock().capabilities.get(target) {
            return known.clone();
        }
        let answer = self.ask(&question(call, type_name));
        let mut log = self.log.lock();
        if !log.is_repeating {
            log.capabilities.insert(target.to_owned(), answer.clone());
        }
        answer
    }

    /// The capabilities that the source's stack was last applied with, from the server's records.
    fn applied_capabilities(&self, call: &SourceCall<'_>, type_name: &str) -> Option<Json> {
        let target = call.expansion_context.target;
        if !self.log.lock().applied.contains_key(target) {
            let question = question(call, type_name);
            let answer = self.server_for(&question).ok()?.ask(&question, true);
            let records = answer.map_or_default(|answer| answer.recorded);
            let by_stack = records.into_iter().map(|record| (record.stack, record.lookup.values)).collect();
            self.log.lock().applied.insert(target.to_owned(), by_stack);
        }
        let log = self.log.lock();
        let by_stack = log.applied.get(target)?;
        stack_labels(call).find_map(|stack| by_stack.get(stack)).cloned()
    }

    /// Logs the capabilities that a source was expanded with, for `add_recorded`. A repeated evaluation logs nothing.
    fn record(&self, call: &SourceCall<'_>, type_name: &str, mut values: Json, is_guess: bool) {
        let mut log = self.log.lock();
        let Some(members) = values.as_object_mut() else { return };
        if log.is_repeating {
            return;
        }
        members.shift_remove(Lookup::GUESSING_SOURCES);
        members.shift_remove(Lookup::RELIED_ON);
        let record = log.recorded.entry(call.expansion_context.target.to_owned()).or_default();
        type_name.clone_into(&mut record.type_name);
        record.seen.insert(call.label.to_owned(), values);
        if is_guess {
            record.guessing.insert(call.label.to_owned());
        }
    }

    /// Logs an object that the source leaves out only because it exists already, so that no plan deletes it.
    fn rely_on(&self, call: &SourceCall<'_>, type_name: &str, native_id: &str) {
        let mut log = self.log.lock();
        if !log.is_repeating
            && let Some(record) = log.recorded.get_mut(call.expansion_context.target)
        {
            let of_type = record.relied_on.entry(type_name.to_owned()).or_default();
            of_type.insert(native_id.to_owned(), call.label.to_owned());
        }
    }

    /// Lists the properties of the stack's stored resources of a type whose native ids begin with `id_prefix`: those at
    /// the source's target, and those that the source produced. `None` if they cannot be listed.
    fn stored(&self, call: &SourceCall<'_>, type_name: &str, id_prefix: &str) -> Option<Vec<Json>> {
        // A term that matches everything is an error.
        let ids = if id_prefix.is_empty() { String::new() } else { format!(" native_id:{id_prefix}*") };
        let terms = format!(" type:{}{ids}", Json::from(type_name));
        let found = self.stored_in_stacks(call, &terms, |resource| {
            resource.target == call.expansion_context.target || resource.group.as_deref() == Some(call.label)
        });
        Some(found?.into_iter().map(|resource| resource.properties).collect())
    }

    fn own_resources(&self, call: &SourceCall<'_>) -> Option<Vec<StoredResource>> {
        self.stored_in_stacks(call, "", |resource| resource.group.as_deref() == Some(call.label))
    }

    fn look_up(&self, call: &SourceCall<'_>, type_name: &str, arguments: Json) -> TargetAnswer {
        let mut question = question(call, type_name);
        question.arguments = Some(arguments);
        self.ask(&question)
    }

    fn is_repeating(&self) -> bool {
        self.log.lock().is_repeating
    }
}

/// The label of a source's stack, and the one that it had before.
fn stack_labels<'a>(call: &SourceCall<'a>) -> impl Iterator<Item = &'a str> + use<'a> {
    std::iter::once(call.stack).chain(call.expansion_context.stack_alias)
}

impl fmt::Debug for InformedSources {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("InformedSources").finish_non_exhaustive()
    }
}

/// The lookup of a type without arguments at a source's target.
fn question(call: &SourceCall<'_>, type_name: &str) -> LookupRequest {
    let target = match call.expansion_context.declared_target {
        Some(declared) => {
            wire::write(&Forma { targets: vec![declared.clone()], ..Forma::default() })["Targets"][0].take()
        }
        None => call.expansion_context.target.into(),
    };
    LookupRequest {
        kind: LookupKind::Data.as_str().to_owned(),
        name: type_name.to_owned(),
        target: Some(target),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lack_of_an_answer_in_one_stack_does_not_replace_the_answer_of_another() {
        for (old, new) in [("a", "b"), ("b", "a")] {
            let seen = [(old.to_owned(), json!({ "version": "1" })), (new.to_owned(), json!({}))];
            let record = CapabilityUse { seen: seen.into(), ..CapabilityUse::default() };
            assert_eq!(record.values(), json!({ "version": "1", Lookup::GUESSING_SOURCES: [new] }));
        }
    }
}
