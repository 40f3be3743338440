//! `eval_run`: one run of an eval. Templates cannot declare it.

use super::super::queued::{self, CancelSpelling};
use crate::definition::{Act, Definition, Dependents, Extra, PlatformCatalog, PlatformType, WriteContext};
use crate::document::{Document, VERSION};
use crate::findings::Refusal;
use crate::route::{RelatedList, RestAction, RestParent, RestRoute};
use crate::types::text;
use crate::versions::find_version;
use formwork_core_model::{ErrorCode, Json, Kind, ProjectId, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, ListQuery, StoredObject};
use serde_json::json;

pub(crate) struct EvalRun;

const PINNED: &str = "agent_version";
const ITEMS: &str = "item_count";
/// The most items of a run that a request waits for.
const MOST_AWAITED: usize = 25;
const RESULTS: RelatedList = RelatedList { type_name: "eval_result", field: "eval_run_id", as_tree: false };
const CANCELLING: CancelSpelling =
    CancelSpelling { status: "canceled", ended_at: "finished_at", refusal: ErrorCode::ValidationFailed };

static ROUTE: RestRoute = RestRoute {
    type_name: "eval_run",
    path: "/evals/{eval_id}/runs",
    id_param: "run_id",
    parent: Some(RestParent { type_name: "eval", property: "eval_id" }),
    module: "evaluations",
    create: Some("RunEval"),
    list: "ListEvalRuns",
    get: "GetEvalRun",
    // Runs are a part of their eval.
    gated_as: &[
        ("ListEvalRuns", "evaluations:GetEval"),
        ("GetEvalRun", "evaluations:GetEval"),
        ("ListEvalResults", "evaluations:GetEval"),
        ("CancelEvalRun", "evaluations:RunEval"),
    ],
    list_filters: &["eval_id", "status"],
    actions: &[
        RestAction::post("cancel", "CancelEvalRun"),
        RestAction::list("results", "ListEvalResults", RESULTS),
    ],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] = [Dependents::cascading("eval_result", &["eval_run_id"])];

static EXTRAS: [Extra; 11] = [
    queued::SHOWN,
    Extra::new(PINNED, "integer"),
    Extra::new(ITEMS, "integer").never_null(),
    Extra::new("completed_count", "integer"),
    Extra::new("errored_count", "integer"),
    Extra::new("passed", "boolean"),
    Extra::new("aggregate_scores", "object"),
    Extra::new("error", "object"),
    Extra::new("trigger_id", "string"),
    Extra::new("started_at", "string"),
    Extra::new("finished_at", "string"),
];

impl PlatformType for EvalRun {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let optional = |kind: Kind, doc: &'static str| PropertySchema::new(kind, doc).nullable();
        Definition {
            title: "eval run",
            noun: "Eval run",
            id_prefix: "evrun",
            doc: "One run of an eval.",
            properties: vec![
                ("eval_id", text("The eval to run.").required().refers_to("eval")),
                (
                    PINNED,
                    optional(
                        Kind::Integer,
                        "The agent's version (default: the stable one, else the current).",
                    ),
                ),
                (
                    "baseline_run_id",
                    optional(Kind::String, "A completed run of the same eval to compare with."),
                ),
                (
                    "wait",
                    optional(Kind::Boolean, "Whether to answer only when the run ends (at most 25 items)."),
                ),
            ],
            srn_type: "eval",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            // Access policies address a run by the resource name (SRN) of its eval.
            srn_parent: Some("eval_id"),
            is_queued: true,
            system_filters: &[queued::STATUS],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Cancels the run.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        queued::cancel(tx, &act, &CANCELLING)
    }

    /// Gives a new run the status `queued`, and records the number of cases and the agent's version at this moment.
    /// Rejects an empty dataset, `wait` on a large one, and an invalid baseline.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        queued::queue(context.system);
        let id = context.after.get("eval_id").and_then(Json::as_str).unwrap_or_default();
        let Some(eval) = tx.get(id)? else { return Err(DomainError::NotFound { id: id.to_owned() }) };
        let eval = Document::from_object(&eval)?;
        let named = |name: &str| eval.properties.get(name).and_then(Json::as_str).unwrap_or_default();
        let items = count(tx, context.project, named("dataset_id"))?;
        if items == 0 {
            let message = format!("Dataset '{}' has no items to run the eval on.", named("dataset_id"));
            return Err(Refusal::invalid(message).into());
        }
        if context.after["wait"] == true && items > MOST_AWAITED {
            return Err(invalid(format!(
                "The dataset has {items} items, and `wait` allows {MOST_AWAITED}. Start the run without `wait`."
            )));
        }
        check_baseline(tx, id, &context.after["baseline_run_id"])?;
        context.system.insert(ITEMS.to_owned(), json!(items));
        // The eval may name another agent later; a promotion gate must know which one was tested.
        context.system.insert("agent_id".to_owned(), json!(named("agent_id")));
        if let Some(agent) = tx.get(named("agent_id"))? {
            let version = pinned_version(tx, context.env.catalog, &agent, &context.after[PINNED])?;
            context.system.insert(PINNED.to_owned(), version);
        }
        Ok(())
    }
}

fn invalid(message: String) -> DomainError {
    Refusal::invalid(message).into()
}

/// The version that was asked for, else the stable one of a release, else the current one.
fn pinned_version(
    tx: &mut dyn DomainTx,
    catalog: &PlatformCatalog,
    agent: &StoredObject,
    asked: &Json,
) -> Result<Json, DomainError> {
    if asked.is_null() {
        let system = &agent.doc["system"];
        return Ok(system["active_release"].get("stable_version").unwrap_or(&system[VERSION]).clone());
    }
    match asked.as_u64() {
        Some(number) if find_version(tx, catalog, agent, number)?.is_some() => Ok(json!(number)),
        _ => Err(invalid(format!("Agent '{}' has no version {asked}.", agent.id))),
    }
}

/// Checks that the baseline, if there is one, is a completed run of the same eval.
fn check_baseline(tx: &mut dyn DomainTx, eval: &str, baseline: &Json) -> Result<(), DomainError> {
    let Some(id) = baseline.as_str() else { return Ok(()) };
    let fits = |run: &StoredObject| {
        run.type_name == "eval_run"
            && run.doc["properties"]["eval_id"] == eval
            && run.doc["system"][queued::STATUS] == "completed"
    };
    if tx.get(id)?.as_ref().is_some_and(fits) {
        return Ok(());
    }
    Err(invalid(format!("`baseline_run_id` '{id}' is not a completed run of eval '{eval}'.")))
}

/// The number of items in a dataset.
fn count(tx: &mut dyn DomainTx, project: &ProjectId, dataset: &str) -> Result<usize, DomainError> {
    let query =
        ListQuery::of_type("dataset_item").in_project(project).linked_to("dataset_id", dataset).page(1, 0);
    Ok(tx.list(&query)?.total)
}
