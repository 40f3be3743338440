//! The kinds of request.
//!
//! A kind draws a side, builds a [`Call`](crate::api::Call) that names a part of it, and sends that with the prediction for
//! the rights that it needs. The same request must then succeed on the developer's side and be refused on production's.

mod commands;
mod features;
mod formae;
mod history;
mod lookups;
mod neighbours;
mod reads;
mod rules;
mod state;
mod templates;

use crate::Error;
use crate::api::Routes;
use crate::turn::Turn;

pub(crate) struct Kind {
    pub(crate) name: &'static str,
    /// How often it is drawn, relative to the others.
    pub(crate) weight: usize,
    pub(crate) play: fn(&mut Turn<'_>) -> Result<(), Error>,
    /// The ids of the routes that it judges, separated by spaces.
    routes: &'static str,
}

const fn kind(
    weight: usize,
    name: &'static str,
    play: fn(&mut Turn<'_>) -> Result<(), Error>,
    routes: &'static str,
) -> Kind {
    Kind { name, weight, play, routes }
}

pub(crate) const KINDS: &[Kind] = &[
    kind(24, "a random forma", formae::random, "submitCommand"),
    kind(4, "a plan file, applied by the developer", formae::plan_file, ""),
    kind(1, "an admin's plan file", formae::admins_plan_file, ""),
    kind(2, "a forma's graph", formae::graph, "graphForma"),
    kind(4, "a lookup", lookups::random, "lookUp"),
    kind(5, "an estate's own forma, changed", formae::reapply, ""),
    kind(2, "a forma without a stack", formae::without_stack, ""),
    kind(5, "a destroy", formae::destroy, ""),
    kind(3, "a change to a stack on which production depends", formae::depended_on, ""),
    kind(4, "a state edit", state::edit, "moveInState removeFromState"),
    kind(1, "a Terraform state", state::terraform, "extractTerraformState"),
    kind(2, "a cancel", state::cancel, "cancelOperation cancelCommands"),
    kind(
        3,
        "the work of an agent",
        state::upkeep,
        "synchronizeResources discoverResources reconcileStack checkTtl reapTargets purgeFormationSecretOutputs",
    ),
    kind(8, "a random template", templates::random, "planFormation createFormation updateFormation"),
    kind(3, "a saved plan", templates::saved_plan, "getPlan checkPlan applyPlan"),
    kind(1, "a template's checks", templates::checks, "validateFormation graphFormation"),
    kind(1, "the end of a formation", templates::delete, "deleteFormation"),
    kind(
        3,
        "a read of a formation",
        templates::read,
        "getFormation getFormationDrift listFormationEvents listFormationRevisions getFormationRevision",
    ),
    kind(
        6,
        "a read of a stack",
        reads::of_stack,
        "getStackDrift getStackChanges getStackGraph getStackResource extractForma getCommandStatus getOperation \
         listOperationEvents getDeclaredStackDrift",
    ),
    kind(
        5,
        "a list",
        reads::list,
        "listStacks listStackPolicies listGenerators listStackResources summarizeStackResources listState listStackOutputs listCommands \
         listFormations getOverview searchResources listTargets getStats listProviderUses getProjectDrift",
    ),
    kind(3, "a read of the history", history::read, "getCommandPlan blameResource"),
    kind(1, "a rollback", history::rollback, "rollBackStack"),
    kind(1, "a rotation", history::rotation, "rotateSecret"),
    kind(
        3,
        "a review",
        history::review,
        "submitReview listReviews getReview approveReview rejectReview applyReview listApprovalRequirements requireApproval",
    ),
    kind(2, "a rule", rules::any, "listRules storeRule deleteRule testRule"),
    kind(2, "a secret output", reads::secret_output, "getSecretOutput getTerraformOutputs exportTerraform"),
    kind(5, "any route that reads", reads::any, ""),
];

/// The kinds of the seeds that use the command line.
pub(crate) const COMMANDS: &[Kind] = &[
    kind(4, "a random forma in Pkl", commands::random, ""),
    kind(1, "absorbing drift", commands::absorb, ""),
    kind(1, "another command", commands::other, ""),
];

/// The longer story with which a seed ends, if it has one.
pub(crate) fn story(seed: u64) -> Option<Kind> {
    match seed % 10 {
        3 => Some(kind(1, "an object that production has too", neighbours::twin, "")),
        7 => Some(kind(1, "a neighbour's policy, target and outputs", neighbours::guest, "")),
        _ => None,
    }
}

/// Routes that need no kind, because they show only what is installed. This server takes no code of modules.
const INSTALLED: &str =
    "getFormationSchema listPlugins getPlugin getPluginSchema offerModuleCode sendModuleCode";

/// The tags of routes that need no kind, because no caller has any of their actions: those of the agent platform, and those
/// that manage access. Their own tests cover them, and [`reads::any`] sends those that read.
const OTHER_TAGS: &str = "actors agents ai-providers api-keys approvals audit automation chat chats conversations documents \
    embeddings evals evaluations files generations guardrails hooks ingestion-rules knowledge memories model-routes \
    orchestration-runs orchestrations policies projects quotas secrets sessions system tasks tokens tools traces triggers usage \
    users webhooks workflows auth identity-providers logins sign-on-rules service-accounts datasets exceptions \
    ingestions";

pub(crate) fn claimed_routes() -> impl Iterator<Item = &'static str> {
    KINDS.iter().flat_map(|kind| kind.routes.split_whitespace())
}

/// Fails if the server has a route that is neither judged nor listed here.
pub(crate) fn check_every_route_is_listed(routes: &Routes) -> Result<(), Error> {
    let is_listed = |id: &str, tag: &str| {
        claimed_routes().chain(INSTALLED.split(' ')).any(|listed| listed == id)
            || OTHER_TAGS.split(' ').any(|listed| listed == tag)
    };
    let missing = routes.iter().filter(|(id, route)| !is_listed(id, &route.tag));
    let missing: Vec<String> = missing.map(|(id, route)| format!("`{id}` (tag `{}`)", route.tag)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!(
        "No request uses {}. Add a kind for each in {}, or list it there with a reason.",
        missing.join(", "),
        file!()
    )
    .into())
}
