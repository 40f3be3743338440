//! `eval`: an agent, its test cases, and how its answers are scored.

mod result;
mod run;
mod scorers;

use crate::definition::{Definition, Dependents, PlatformType};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::references::{self, Reference};
use crate::route::{RestRoute, UpdateMode};
use crate::types::{array, number, text};
use formwork_core_model::{Json, Path, ProjectId};
use formwork_store_core::{DomainError, DomainTx, UniqueKey};

pub(crate) use result::EvalResult;
pub(crate) use run::EvalRun;

pub(crate) struct Eval;

static ROUTE: RestRoute = RestRoute {
    type_name: "eval",
    path: "/evals",
    id_param: "eval_id",
    module: "evaluations",
    create: Some("CreateEval"),
    list: "ListEvals",
    get: "GetEval",
    update: Some("UpdateEval"),
    delete: Some("DeleteEval"),
    gated_as: &[("UpdateEval", "evaluations:CreateEval")],
    update_modes: &[UpdateMode::Put],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] = [Dependents::cascading("eval_run", &["eval_id"])];

impl PlatformType for Eval {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "eval",
            noun: "Eval",
            id_prefix: "eval",
            doc: "An agent, a dataset to test it on, and the scorers of its answers.",
            properties: vec![
                ("name", text("Its name, which must be unique.").required()),
                ("agent_id", text("The agent.").required().refers_to("agent")),
                ("dataset_id", text("The cases.").required().refers_to("dataset")),
                (
                    "scorers",
                    array("The scorers: objects with a `type`.").required().shaped(super::objects(&["type"])),
                ),
                (
                    "pass_threshold",
                    number("The share of cases that must pass, from 0 to 1; without it nothing is demanded.")
                        .nullable(),
                ),
            ],
            srn_type: "eval",
            dependents: &DEPENDENTS,
            // The name is a unique key, so it cannot be secret.
            non_secret_properties: &["name"],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks the pass threshold and the scorers.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        scorers::check_share(properties, "pass_threshold", &Path::root(), findings);
        scorers::check(properties, findings);
    }

    /// Collects the ids of the tools and providers that scorers use.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        references::at(properties, &["scorers", "tool_id"], "tool", found);
        references::at(properties, &["scorers", "ai_provider_id"], "ai_provider", found);
    }

    /// The error for an id that is not in the project. For the agent and the dataset, it names the property.
    fn refuse_missing_reference(&self, reference: &Reference, usual: Refusal) -> Refusal {
        match reference.type_name.as_str() {
            type_name @ ("agent" | "dataset") => {
                let field = &reference.field;
                let message =
                    format!("{field} '{}' does not reference a {type_name} in this project.", reference.to);
                Refusal::invalid(message)
            }
            _ => usual,
        }
    }

    /// Makes the name unique in the project.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        super::name_key(properties)
    }

    /// Checks the scorers against the stored agent and tools.
    fn check_against_store(
        &self,
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        properties: &Json,
    ) -> Result<(), DomainError> {
        scorers::admit(tx, project, properties)
    }
}
