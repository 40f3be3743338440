//! Records the token usage and cost of model calls. The submodules hold prices, quotas, thresholds and reports.

mod prices;
mod quotas;
mod reports;
mod thresholds;
mod totals;
mod window;

pub use quotas::admit;
pub(crate) use quotas::{admit_request, count_request, fill_quota};

use crate::listing::new_object;
use crate::route::Route;
use crate::{Caller, Result, StoredCaller, Tx};
use formwork_model::ProjectId;
use formwork_store_core::{Link, NewObject};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The type of the immutable record of one model call.
const EVENT: &str = "usage_event";
/// The fields by which the store finds events.
const INDEXED: [&str; 4] = ["generation_id", "orchestration_run_id", "session_id", "agent_id"];
const METER: &str = "llm_tokens";
const INPUT: &str = "input_tokens";
const CACHED: &str = "cached_tokens";
const OUTPUT: &str = "output_tokens";

/// One measured part of an event, with the price that it had then.
#[derive(Debug, Serialize, Deserialize)]
struct Component {
    #[serde(rename = "component")]
    name: String,
    quantity: u64,
    unit: String,
    billable: bool,
    unit_price: Option<f64>,
    cost_usd: Option<f64>,
    price_id: Option<String>,
}

/// The record of one model call.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct UsageEvent {
    orchestration_run_id: Option<String>,
    node_id: Option<String>,
    trigger_id: Option<String>,
    agent_id: Option<String>,
    actor_id: Option<String>,
    generation_id: Option<String>,
    trace_id: Option<String>,
    session_id: Option<String>,
    action_id: Option<String>,
    ai_provider_id: String,
    provider: String,
    model: String,
    meter_type: String,
    cost_usd: Option<f64>,
    components: Vec<Component>,
}

/// Whose usage a model call is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attribution {
    /// The user or key, the project, and the trigger, run and node.
    pub caller: StoredCaller,
    /// The agent.
    pub agent_id: Option<String>,
    /// The generation.
    pub generation_id: Option<String>,
    /// Its trace.
    pub trace_id: Option<String>,
    /// The session.
    pub session_id: Option<String>,
    /// The platform actor.
    pub actor_id: Option<String>,
    /// The caller's own label.
    pub action_id: Option<String>,
}

impl Attribution {
    /// Usage of a caller in a project, outside any generation.
    pub fn new(caller: &Caller, project: &ProjectId) -> Self {
        Self {
            caller: caller.stored(project),
            agent_id: None,
            generation_id: None,
            trace_id: None,
            session_id: None,
            actor_id: None,
            action_id: None,
        }
    }
}

/// The tokens of one or more calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tokens {
    /// Input tokens that were not read from the provider's cache.
    pub input_tokens: u64,
    /// Input tokens that were.
    pub cached_tokens: u64,
    /// Output tokens.
    pub output_tokens: u64,
}

impl std::ops::AddAssign for Tokens {
    fn add_assign(&mut self, more: Self) {
        self.input_tokens = self.input_tokens.saturating_add(more.input_tokens);
        self.cached_tokens = self.cached_tokens.saturating_add(more.cached_tokens);
        self.output_tokens = self.output_tokens.saturating_add(more.output_tokens);
    }
}

/// One answered call of a model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModelUse {
    /// The `ai_provider` resource.
    pub ai_provider_id: String,
    /// Its `provider` (`openai`).
    pub provider: String,
    /// The model.
    pub model: String,
    /// The tokens.
    pub tokens: Tokens,
}

/// Writes the usage event of a model call, in the transaction that saves its step.
pub fn record(tx: &mut Tx<'_>, attribution: &Attribution, used: &ModelUse) -> Result<()> {
    let Attribution { caller: StoredCaller { project, lineage, .. }, .. } = attribution;
    let now = tx.now()?;
    // Price the call at the current rates. The event keeps them, so later price changes do not alter it.
    let book = prices::Book::read(tx, project, used, now)?;
    let Tokens { input_tokens, cached_tokens, output_tokens } = used.tokens;
    let counted = [(INPUT, input_tokens), (OUTPUT, output_tokens), (CACHED, cached_tokens)];
    let counted = counted.into_iter().filter(|(name, quantity)| *name != CACHED || *quantity > 0);
    let components: Vec<Component> = counted.map(|(name, quantity)| book.component(name, quantity)).collect();
    let cost = components.iter().filter_map(|component| component.cost_usd).reduce(|sum, more| sum + more);
    let added = totals::Total {
        tokens: input_tokens.saturating_add(cached_tokens).saturating_add(output_tokens),
        cost_usd: cost.unwrap_or(0.0),
        unpriced: u64::from(
            components.iter().any(|component| component.quantity > 0 && component.cost_usd.is_none()),
        ),
        ..totals::Total::default()
    };
    // Update the running totals that quotas and thresholds read: the project's, the agent's and the end user's.
    let agent = attribution.agent_id.as_deref();
    let actor = attribution.actor_id.as_deref();
    for subject in [Some(project.as_str()), agent, actor].into_iter().flatten() {
        totals::add(tx, project, subject, now, &added)?;
    }
    thresholds::check(tx, project, now)?;
    let Attribution { agent_id, generation_id, trace_id, session_id, actor_id, action_id, .. } =
        attribution.clone();
    let event = json!(UsageEvent {
        orchestration_run_id: lineage.orchestration_run_id.clone(),
        node_id: lineage.node_id.clone(),
        trigger_id: lineage.trigger_id.clone(),
        agent_id,
        actor_id,
        generation_id,
        trace_id,
        session_id,
        action_id,
        ai_provider_id: used.ai_provider_id.clone(),
        provider: used.provider.clone(),
        model: used.model.clone(),
        meter_type: METER.to_owned(),
        cost_usd: cost,
        components,
    });
    let link =
        |field: &&str| Some(Link { field: (*field).to_owned(), to: event[*field].as_str()?.to_owned() });
    let links = INDEXED.iter().filter_map(link).collect();
    tx.raw.insert(NewObject { links, ..new_object(EVENT, "usage", Some(project), event) })?;
    Ok(())
}

pub(crate) fn routes() -> Vec<Route> {
    [reports::routes(), prices::routes(), thresholds::routes()].into_iter().flatten().collect()
}
