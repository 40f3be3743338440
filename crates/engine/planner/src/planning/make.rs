//! Builds a plan from a request.

use super::ambiguity::reject_possible_renames;
use super::checks::Checks;
use super::consult::ProviderRound;
use super::coverage::{order_covering_last, wait_for_covered};
use super::draft::PlanDraft;
use super::early_deletes::referrers_first;
use super::hooks::add_hooks;
use super::ignoring::observations_without_ignored;
use super::links::Links;
use super::live_secrets::{conceal_old_values, concealed_imports};
use super::publishing::publish_last;
use super::removal::plan_removals;
use super::request_index::RequestIndex;
use super::resolve::{partial_texts, watched_values};
use super::resource::ResourcePlanner;
use super::safeguards::UndeclaredPolicies;
use super::stacks::{planned_stacks, report_outputs};
use super::tiers::order_by_tiers;
use crate::opinion::{Opinions, Question};
use crate::{PlanOutput, PlanRequest};
use formwork_core_model::{Diagnostics, PLAN_FORMAT, Plan};

/// Builds the plan, and appends the questions that `opinions` does not answer.
pub(crate) fn make(
    request: &PlanRequest<'_>,
    opinions: &Opinions,
    questions: &mut Vec<Question>,
) -> Result<PlanOutput, Diagnostics> {
    // Replace the secrets of imported objects with digests, before any step can copy them.
    let imports = concealed_imports(request);
    let request = &PlanRequest { imports: imports.as_ref().unwrap_or(request.imports), ..*request };
    let mut found = Diagnostics::default();

    // Match the declarations with rows. Changes at `ignoreChanges` paths are hidden from everything that follows.
    let mut index = RequestIndex::new(request, &mut found);
    index.report_new_labels(&mut found);
    let observations = observations_without_ignored(&index);
    index.use_observations(&observations);
    let Some(links) = link_resources(&index, &mut found) else { return Err(found) };
    reject_possible_renames(&index, opinions, questions, &mut found);
    if found.has_errors() {
        return Err(found);
    }

    // The work that earlier operations have left unfinished comes before anything else.
    let policies = UndeclaredPolicies::new(&index);
    let mut draft = PlanDraft::new(&index, &links);
    draft.add_resolves(&policies);
    draft.queue_undeclared_cleanups(&policies);

    // Plan the declared resources, with the help of their providers.
    let mut provider_round = ProviderRound::new(&index, opinions);
    let mut slots = ResourcePlanner::new(&mut draft, &mut provider_round, &mut found).plan_all();
    questions.extend(provider_round.take_questions());
    provider_round.report_opinions(&draft, &mut found);

    // Add the deletes, and then the waits and warnings that depend on all steps.
    draft.delete_unresolved_children();
    plan_removals(&mut draft, &policies, &mut found);
    wait_for_covered(request.hints, &mut draft.steps);
    Checks::new(&index, &mut found).warn_of_likely_mistakes(&draft.steps);

    // Collect the data that is shown beside the plan, before the steps get other ids.
    let partial_texts = partial_texts(&draft, provider_round.foreseen());
    let watched = watched_values(&draft, provider_round.foreseen());
    let provider_values = provider_round.provider_values(&draft);

    // The remaining passes reorder and annotate the steps.
    let PlanDraft { steps, mut bases, types, .. } = draft;
    let steps = referrers_first(&index, steps, &mut bases, &mut found);
    let stacks = planned_stacks(&index, &mut slots);
    if found.has_errors() {
        return Err(found);
    }
    let steps = order_by_tiers(&index, steps, &mut bases);
    let mut steps = publish_last(&index, &links, steps, &mut bases);
    conceal_old_values(&index, &mut steps);
    let mut plan = Plan {
        format: PLAN_FORMAT,
        kind: request.kind,
        project: request.desired.project.clone(),
        stacks,
        steps,
        bases,
        types,
        restore: None,
        order: None,
        files: Vec::new(),
    };
    add_hooks(&index, &mut plan, &provider_round.announced_hooks());
    Ok(PlanOutput {
        needed_drift: index.needed_drift(&plan),
        plan,
        secrets: slots,
        attachments: provider_round.attachments(),
        warnings: found,
        findings: provider_round.plugin_findings(),
        partial_texts,
        provider_values,
        watched,
        reports: provider_round.reports(),
    })
}

/// The dependencies of the resources, and the order in which they are planned; `None` if there is any error so far.
fn link_resources(index: &RequestIndex<'_>, found: &mut Diagnostics) -> Option<Links> {
    let links = Links::new(index, found);
    report_outputs(index, found);
    if found.has_errors() {
        return None;
    }
    let mut links = links?;
    // A resource such as a grant on all tables is planned after the objects that it covers.
    links.order = order_covering_last(index, &links);
    Some(links)
}
