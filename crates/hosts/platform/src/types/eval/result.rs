//! `eval_result`: how one item of a dataset did in one run. Only eval runs create it.

use crate::definition::{Definition, PlatformType, WriteContext};
use crate::marks::{COPY_OF, copy_links};
use crate::route::RestRoute;
use formwork_core_model::{Json, Kind, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::Map;

pub(crate) struct EvalResult;

static ROUTE: RestRoute = RestRoute {
    type_name: "eval_result",
    path: "/eval-results",
    id_param: "result_id",
    module: "evaluations",
    list: "ListAllEvalResults",
    get: "GetEvalResult",
    // Results are a part of their eval.
    gated_as: &[("ListAllEvalResults", "evaluations:GetEval"), ("GetEvalResult", "evaluations:GetEval")],
    list_filters: &["project_id", "eval_id", "dataset_item_id"],
    ..RestRoute::USUAL
};

impl PlatformType for EvalResult {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let of = |kind: Kind, doc: &'static str| PropertySchema::new(kind, doc);
        Definition {
            title: "eval result",
            noun: "Eval result",
            id_prefix: "evres",
            doc: "The answer to one item of a dataset in one run, and its scores.",
            properties: vec![
                ("eval_id", of(Kind::String, "The eval.").required().refers_to("eval")),
                ("eval_run_id", of(Kind::String, "The run.").required().refers_to("eval_run")),
                ("dataset_item_id", of(Kind::String, "The item, which may have been deleted.").required()),
                ("input", of(Kind::Array, "A copy of the item's messages.").nullable()),
                ("expected_output", of(Kind::String, "A copy of the item's expected answer.").nullable()),
                ("generation_id", of(Kind::String, "The generation that answered.").nullable()),
                ("output", of(Kind::String, "The answer.").nullable()),
                ("scores", of(Kind::Array, "The verdict of each scorer.").required()),
                ("passed", of(Kind::Boolean, "Whether every scorer passed.").required()),
                ("error", of(Kind::String, "Why the item could not be scored.").nullable()),
            ],
            srn_type: "eval",
            // Access policies address a result by the resource name (SRN) of its eval.
            srn_parent: Some("eval_id"),
            ..Definition::usual(&ROUTE)
        }
    }

    /// Notes the generation whose answer it repeats.
    fn prepare_write(
        &self,
        _tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        if let Some(generation) = context.after.get("generation_id") {
            context.system.insert(COPY_OF.to_owned(), generation.clone());
        }
        Ok(())
    }

    /// Indexes it under the generation whose content it repeats.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        copy_links(system)
    }
}
