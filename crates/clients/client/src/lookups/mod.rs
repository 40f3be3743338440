//! Answers the lookups of formae.
//!
//! `@formae/lookup.pkl` reads `lookup:<question>`. The evaluation waits on its own thread while the server answers, so a
//! lookup can depend on another, and the forma is evaluated once.

mod gate;
mod reader;
mod states;
mod targets;

pub(crate) use gate::{Gate, LookupTrace, StackSource, Stop, UnknownOutputs};
pub(crate) use reader::{LookupReader, diagnostic};
pub(crate) use targets::InformedSources;

use crate::reads;
use formwork_api::view::decode;
use formwork_api::{
    Client, ClientError, HttpMethod, LookupAnswer, LookupRequest, StackOutputs, TransportError,
};
use formwork_forma::{Forma, Lookup, LookupKind};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;
use tokio::runtime::Handle;

/// The source of the answers to one command's lookups. Its clones share them, so each distinct lookup is made once.
///
/// The default answers none: a forma with a lookup fails to evaluate.
#[derive(Clone, Default)]
pub struct Lookups {
    source: AnswerSource,
    state: Arc<Mutex<SharedAnswers>>,
    check: Option<LookupCheck>,
    /// Whether the caller decides about the errors of a chart that has looked up too early.
    lets_charts_wait: bool,
    is_unlinked: bool,
    /// The rules for a forma that is one among several.
    gate: Option<Arc<Gate>>,
    pub(crate) checkouts: crate::state_addresses::Checkouts,
}

/// Decides whether a lookup may be made. The error is a clause that says why not.
pub type LookupCheck = Arc<dyn Fn(&LookupRequest) -> Result<(), String> + Send + Sync>;

#[derive(Clone, Default)]
enum AnswerSource {
    #[default]
    None,
    /// Dummy values are used, to check the rest of the forma.
    DummyValues,
    /// Every value that needs a lookup fails, so that the other errors are known not to depend on one.
    Failing,
    Server(Arc<Server>),
}

struct Server {
    client: Client,
    runtime: Handle,
    options: LookupOptions,
}

/// The choices of a command that affect its lookups.
#[derive(Clone, Debug, Default)]
pub struct LookupOptions {
    /// The project; the default one if `None`.
    pub project_id: Option<String>,
    /// Whether a target may lead to another place than the one that has its resources.
    pub take_over: bool,
    /// Whether to prefer the answers that stacks were last applied with, as a destroy must.
    pub as_applied: bool,
}

#[derive(Default)]
struct SharedAnswers {
    answers: Vec<(LookupRequest, Lookup)>,
    /// The answers that stacks were last applied with, each with the label of its stack.
    recorded: Vec<(LookupRequest, Vec<(String, Lookup)>)>,
    /// The stacks whose records count. All do, until the forma's own are known.
    stacks: Option<BTreeSet<String>>,
    /// The subjects of the lookups that no server was asked for.
    unanswered: BTreeSet<String>,
}

impl Lookups {
    /// Asks a server. The runtime must have worker threads, since the caller's thread waits for the evaluation.
    pub fn through(client: &Client, runtime: Handle, options: LookupOptions) -> Self {
        let server = Server { client: client.clone(), runtime, options };
        Self { source: AnswerSource::Server(Arc::new(server)), ..Self::default() }
    }

    /// Makes only the lookups that pass a check.
    #[must_use]
    pub fn checked_by(self, check: LookupCheck) -> Self {
        Self { check: Some(check), ..self }
    }

    /// Keeps a chart that fails after a `lookup` from failing its forma. The caller must then
    /// [decide](formwork_forma::Forma::hold_charts) whether it waits.
    #[must_use]
    pub fn letting_charts_wait(self) -> Self {
        Self { lets_charts_wait: true, ..self }
    }

    /// Gives dummy values for all values, so that the rest of a forma can be checked.
    pub(crate) fn standing_in() -> Self {
        Self { source: AnswerSource::DummyValues, ..Self::default() }
    }

    /// Lets every value that needs a lookup fail, without ending the evaluation.
    pub(crate) fn failing() -> Self {
        Self { source: AnswerSource::Failing, ..Self::default() }
    }

    /// The same answers, for one forma among several. The records that count are not [narrowed](Self::narrow_to) yet.
    pub(crate) fn for_forma(&self, gate: &Arc<Gate>) -> Self {
        self.state.lock().stacks = None;
        Self { gate: Some(Arc::clone(gate)), ..self.clone() }
    }

    /// Lists the stacks that the caller may see, with the files that they were applied from.
    pub(crate) fn applied_stacks(
        &self,
    ) -> Pin<Box<dyn Future<Output = Result<Vec<StackOutputs>, ClientError>> + Send>> {
        let source = self.source.clone();
        Box::pin(async move {
            let AnswerSource::Server(server) = source else { return Ok(Vec::new()) };
            let project_id = server.options.project_id.as_deref();
            let stacks = reads::get::<Option<_>>(&server.client, "/outputs", &[], project_id);
            Ok(stacks.await?.unwrap_or_default())
        })
    }

    /// The lookups that were met and not performed, as messages name them.
    pub fn unanswered(&self) -> Vec<String> {
        self.state.lock().unanswered.iter().cloned().collect()
    }

    /// From now on, uses only the records of a forma's own stacks. Returns whether that changes an answer, in which case
    /// the forma must be evaluated again.
    pub fn narrow_to(&self, forma: &Forma) -> bool {
        let declared = forma.stacks.iter().map(|stack| stack.label.to_string());
        let own =
            Some(declared.chain(forma.resources.iter().map(|resource| resource.stack.to_string())).collect());
        let mut state = self.state.lock();
        let before = std::mem::replace(&mut state.stacks, own);
        let differs = |all: &[_]| agreed(all, before.as_ref()) != agreed(all, state.stacks.as_ref());
        state.recorded.iter().any(|(_, all)| differs(all))
    }

    /// Whether the answers that stacks were last applied with are preferred to current ones.
    fn is_as_applied(&self) -> bool {
        matches!(&self.source, AnswerSource::Server(server) if server.options.as_applied)
    }

    /// Answers a lookup from the recorded answers if the options prefer them, else from the cache or the server.
    fn answer(&self, server: &Server, question: &LookupRequest) -> Result<Lookup, ClientError> {
        let mut state = self.state.lock();
        if server.options.as_applied {
            if state.recorded.iter().all(|(known, _)| known != question) {
                let all = server.ask(question, true)?.recorded.into_iter();
                let all = all
                    .map(|record| Ok((record.stack, read(record.lookup)?)))
                    .collect::<Result<_, ClientError>>()?;
                state.recorded.push((question.clone(), all));
            }
            let all = state.recorded.iter().find(|(known, _)| known == question);
            if let Some(lookup) = all.and_then(|(_, all)| agreed(all, state.stacks.as_ref())) {
                return Ok(server.completed(question, lookup.clone()));
            }
        }
        if let Some((_, lookup)) = state.answers.iter().find(|(known, _)| known == question) {
            return Ok(lookup.clone());
        }
        let lookup = read(server.ask(question, false)?.lookup.unwrap_or_default())?;
        state.answers.push((question.clone(), lookup.clone()));
        Ok(lookup)
    }
}

impl Server {
    /// A recorded answer in which the outputs that were unknown at its apply have their present values, if there are any.
    /// The forma did not read them then, but may have been edited since.
    fn completed(&self, question: &LookupRequest, mut recorded: Lookup) -> Lookup {
        let Some(values) = recorded.values.as_object_mut() else { return recorded };
        if values.values().any(Lookup::is_unknown)
            && let Ok(LookupAnswer { lookup: Some(present), .. }) = self.ask(question, false)
        {
            for (name, value) in values.iter_mut().filter(|(_, value)| Lookup::is_unknown(value)) {
                if let Some(known) = present.values.get(name) {
                    value.clone_from(known);
                }
            }
        }
        recorded
    }

    /// Sends a lookup to the server and blocks until it answers. With `recorded`, the server returns the answers that
    /// stacks were last applied with. Those need the permission to destroy, which a drift check may lack: its caller then
    /// gets only the present answer.
    fn ask(&self, question: &LookupRequest, recorded: bool) -> Result<LookupAnswer, ClientError> {
        let mut request = question.clone();
        request.project_id.clone_from(&self.options.project_id);
        request.take_over = self.options.take_over;
        request.recorded = recorded;
        // The request may take only the time that the evaluation has left.
        let left = pkl_core::host::deadline().map(|end| end.saturating_duration_since(Instant::now()));
        let client = self.client.clone().with_timeout(left);
        let body = serde_json::json!(request);
        match self.runtime.block_on(client.request(HttpMethod::Post, "/lookups", &[], Some(&body))) {
            Err(error) if recorded && error.api().is_some_and(|refusal| refusal.status == 403) => {
                self.ask(question, false)
            }
            answer => Ok(decode(&answer?.body.unwrap_or_default())?),
        }
    }
}

/// The answer that all of these stacks were applied with; `None` if there is none, or they differ.
fn agreed<'a>(all: &'a [(String, Lookup)], stacks: Option<&BTreeSet<String>>) -> Option<&'a Lookup> {
    let mut counted = all.iter().filter(|(stack, _)| stacks.is_none_or(|own| own.contains(stack)));
    let (_, first) = counted.next()?;
    counted.all(|(_, other)| other.values == first.values).then_some(first)
}

/// Converts the server's answer. One without values is an error, since a forma would take it for an empty result.
fn read(lookup: formwork_api::Lookup) -> Result<Lookup, ClientError> {
    let kind = if lookup.values.is_object() { LookupKind::parse(&lookup.kind) } else { None };
    let kind = kind.ok_or(TransportError::Unexpected { status: 200, source: None })?;
    let formwork_api::Lookup { name, target, arguments, values, references, .. } = lookup;
    Ok(Lookup { kind, name, target, arguments, values, references })
}
