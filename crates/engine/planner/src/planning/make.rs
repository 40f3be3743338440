//! Builds a plan from a request.

use super::ambiguity::reject_possible_renames;
use super::checks::Checks;
use super::consult::Consultation;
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
    let mut world = RequestIndex::new(request, &mut found);
    world.report_new_labels(&mut found);
    let observations = observations_without_ignored(&world);
    world.use_observations(&observations);
    let Some(links) = link_resources(&world, &mut found) else { return Err(found) };
    reject_possible_renames(&world, opinions, questions, &mut found);
    if found.has_errors() {
        return Err(found);
    }

    // The work that earlier operations have left unfinished comes before anything else.
    let policies = UndeclaredPolicies::new(&world);
    let mut draft = PlanDraft::new(&world, &links);
    draft.add_resolves(&policies);
    draft.queue_undeclared_cleanups(&policies);

    // Plan the declared resources, with the help of their providers.
    let mut consultation = Consultation::new(&world, opinions);
    let mut slots = ResourcePlanner::new(&mut draft, &mut consultation, &mut found).plan_all();
    questions.extend(consultation.take_questions());
    consultation.report_opinions(&draft, &mut found);

    // Add the deletes, and then the waits and warnings that depend on all steps.
    draft.delete_unresolved_children();
    plan_removals(&mut draft, &policies, &mut found);
    wait_for_covered(request.hints, &mut draft.steps);
    Checks::new(&world, &mut found).warn_of_likely_mistakes(&draft.steps);

    // Collect the data that is shown beside the plan, before the steps get other ids.
    let partial_texts = partial_texts(&draft, consultation.foreseen());
    let watched = watched_values(&draft, consultation.foreseen());
    let provider_values = consultation.provider_values(&draft);

    // The remaining passes reorder and annotate the steps.
    let PlanDraft { steps, mut bases, types, .. } = draft;
    let steps = referrers_first(&world, steps, &mut bases, &mut found);
    let stacks = planned_stacks(&world, &mut slots);
    if found.has_errors() {
        return Err(found);
    }
    let steps = order_by_tiers(&world, steps, &mut bases);
    let mut steps = publish_last(&world, &links, steps, &mut bases);
    conceal_old_values(&world, &mut steps);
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
    };
    add_hooks(&world, &mut plan, &consultation.announced_hooks());
    Ok(PlanOutput {
        needed_drift: world.needed_drift(&plan),
        plan,
        secrets: slots.secrets,
        handover: consultation.handover(),
        warnings: found,
        findings: consultation.plugin_findings(),
        partial_texts,
        provider_values,
        watched,
        reports: consultation.reports(),
    })
}

/// The dependencies of the resources, and the order in which they are planned; `None` if there is any error so far.
fn link_resources(world: &RequestIndex<'_>, found: &mut Diagnostics) -> Option<Links> {
    let links = Links::new(world, found);
    report_outputs(world, found);
    if found.has_errors() {
        return None;
    }
    let mut links = links?;
    // A resource such as a grant on all tables is planned after the objects that it covers.
    links.order = order_covering_last(world, &links);
    Some(links)
}
