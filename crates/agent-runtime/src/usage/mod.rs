//! Usage, prices and quotas.

mod prices;
mod quotas;
mod reports;
mod totals;
mod window;

pub use quotas::admit;
pub(crate) use quotas::{admit_request, fill_quota};

use crate::models::Tokens;
use crate::route::Route;
use crate::{Caller, Result, Runtime, StoredCaller, Tx};
use formwork_model::ProjectId;
use formwork_platform::records::new_id;
use formwork_store_core::{Link, ListQuery, NewObject, StoredObject};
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
#[derive(Debug, Serialize)]
struct Component {
    #[serde(rename = "component")]
    name: &'static str,
    quantity: u64,
    unit: &'static str,
    billable: bool,
    unit_price: Option<f64>,
    cost_usd: Option<f64>,
    price_id: Option<String>,
}

/// What is kept in memory.
#[derive(Debug, Default)]
pub struct State {}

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
    let book = prices::Book::read(tx, project, used, now)?;
    let Tokens { input_tokens, cached_tokens, output_tokens } = used.tokens;
    let counted = [(INPUT, input_tokens), (OUTPUT, output_tokens), (CACHED, cached_tokens)];
    let counted = counted.into_iter().filter(|(name, quantity)| *name != CACHED || *quantity > 0);
    let components: Vec<Component> = counted.map(|(name, quantity)| book.component(name, quantity)).collect();
    let cost = components.iter().filter_map(|it| it.cost_usd).reduce(|sum, more| sum + more);
    let added = totals::Total {
        tokens: input_tokens.saturating_add(cached_tokens).saturating_add(output_tokens),
        cost_usd: cost.unwrap_or(0.0),
        unpriced: u64::from(components.iter().any(|it| it.quantity > 0 && it.cost_usd.is_none())),
        ..totals::Total::default()
    };
    let (agent, actor) = (attribution.agent_id.as_deref(), attribution.actor_id.as_deref());
    for subject in [Some(project.as_str()), agent, actor].into_iter().flatten() {
        totals::add(tx, project, subject, now, &added)?;
    }
    let event = json!({
        "orchestration_run_id": lineage.orchestration_run_id, "node_id": lineage.node_id,
        "trigger_id": lineage.trigger_id, "agent_id": agent, "actor_id": actor,
        "generation_id": attribution.generation_id, "trace_id": attribution.trace_id,
        "session_id": attribution.session_id, "action_id": attribution.action_id,
        "ai_provider_id": used.ai_provider_id, "provider": used.provider, "model": used.model,
        "meter_type": METER, "cost_usd": cost, "components": components,
    });
    let link =
        |field: &&str| Some(Link { field: (*field).to_owned(), to: event[*field].as_str()?.to_owned() });
    let links = INDEXED.iter().filter_map(link).collect();
    let (id, type_name, project) = (new_id("usage"), EVENT.to_owned(), Some(project.clone()));
    tx.raw.insert(NewObject { id, type_name, project, doc: event, keys: Vec::new(), links })?;
    Ok(())
}

/// The projects that a credential reaches, oldest first.
pub(crate) async fn projects_of(runtime: &Runtime, caller: &Caller) -> Result<Vec<ProjectId>> {
    if let Some(scope) = &caller.principal.scope {
        return Ok(vec![scope.clone()]);
    }
    let mut all = Vec::new();
    let keep = |project: StoredObject| all.push(ProjectId::from(project.id));
    scan(runtime, query("project", Vec::new(), None), keep).await?;
    Ok(all)
}

/// The first page of a type's objects in these projects, or in all if there are none.
fn query(type_name: &str, projects: Vec<ProjectId>, linked: Option<(&str, &str)>) -> ListQuery {
    let linked = linked.map(|(field, to)| Link { field: field.to_owned(), to: to.to_owned() });
    ListQuery { type_name: type_name.to_owned(), projects, linked, limit: 500, offset: 0 }
}

/// Visits everything that a query means, oldest first, with one page in memory.
async fn scan(
    runtime: &Runtime,
    mut query: ListQuery,
    mut visit: impl FnMut(StoredObject) + Send,
) -> Result<()> {
    loop {
        let items = runtime.reader.objects(&query).await?.items;
        let count = items.len();
        items.into_iter().for_each(&mut visit);
        if count < query.limit {
            return Ok(());
        }
        query.offset += count;
    }
}

pub(crate) fn routes() -> Vec<Route> {
    [reports::routes(), prices::routes()].into_iter().flatten().collect()
}
