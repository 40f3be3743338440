//! Builds a plan from a request.

use super::ambiguity::reject_possible_renames;
use super::coverage::order_covering_last;
use super::draft::{PlanDraft, Slots};
use super::early_deletes::referrers_first;
use super::hooks::add_hooks;
use super::ignoring::observations_without_ignored;
use super::inputs::Binder;
use super::links::{Links, for_each_ref, missing_in_stack, several, target_text};
use super::live_secrets::{conceal_old_values, concealed_imports};
use super::move_step::source_stacks;
use super::request_index::{Referent, RequestIndex};
use super::resolve::SecretSource;
use super::tiers::order_by_tiers;
use crate::graph::unknown_reference;
use crate::{Opinions, PlanOutput, PlanRequest, Question};
use formwork_core_model::{
    Diagnostic, DiagnosticCode, Diagnostics, Expr, Inputs, PLAN_FORMAT, Path, Plan, PlannedStack, Ref,
    Visibility,
};
use indexmap::IndexMap;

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
    let mut world = RequestIndex::new(request, &mut found);
    world.report_new_labels(&mut found);
    // Hide the changes at `ignoreChanges` paths from everything that follows.
    let quiet = observations_without_ignored(&world);
    world.use_observations(&quiet);
    let links = Links::new(&world, &mut found);
    report_outputs(&world, &mut found);
    if found.has_errors() {
        return Err(found);
    }
    let Some(mut links) = links else { return Err(found) };
    // A resource such as a grant on all tables is planned after the objects that it covers.
    links.order = order_covering_last(&world, &links);
    reject_possible_renames(&world, opinions, questions, &mut found);
    if found.has_errors() {
        return Err(found);
    }
    // Each resource is planned after its dependencies, so that their outcomes are known. Removals follow.
    let mut draft = PlanDraft::new(&world, &links, opinions, &mut found);
    // Settle the earlier calls whose outcome is unknown before anything else.
    draft.add_resolves();
    draft.queue_undeclared_cleanups();
    for node in &links.order {
        draft.declare(*node);
        draft.reject_empty_placeholders(*node);
    }
    questions.append(&mut draft.consultation.questions);
    draft.report_opinions();
    let findings = draft.plugin_findings();
    let handover = draft.handover();
    // Add the deletes, and the waits that depend on all steps.
    draft.delete_unresolved_children();
    draft.record_gained_policies();
    draft.add_removals();
    draft.wait_for_covered();
    draft.warn_of_renames();
    draft.warn_of_unused_aliases();
    draft.warn_of_other_addresses();
    // Collect the data that is shown beside the plan.
    let partial_texts = draft.partial_texts();
    let provider_values = draft.provider_values();
    let announced = draft.announced_hooks();
    // All steps exist. The remaining passes reorder and annotate them.
    let PlanDraft { steps, mut bases, mut slots, types, .. } = draft;
    let steps = referrers_first(&world, steps, &mut bases, &mut found);
    let stacks = planned_stacks(&world, &mut slots);
    if found.has_errors() {
        return Err(found);
    }
    let mut steps = order_by_tiers(&world, steps, &mut bases);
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
    };
    add_hooks(&world, &mut plan, &announced);
    Ok(PlanOutput {
        plan,
        secrets: slots.secrets,
        handover,
        warnings: found,
        findings,
        partial_texts,
        provider_values,
    })
}

/// The stacks in id order, with their outputs and metadata.
fn planned_stacks(world: &RequestIndex<'_>, slots: &mut Slots) -> Vec<PlannedStack> {
    let mut stacks: Vec<PlannedStack> = Vec::with_capacity(world.request.desired.stacks.len());
    for (at, stack) in world.request.desired.stacks.iter().enumerate() {
        let mut bind = |expr: &Expr| -> Inputs {
            let mut binder = Binder {
                world,
                stack: at,
                slots,
                previous: None,
                secret_source: SecretSource::Lost,
                secrecy: None,
            };
            binder.bind(expr)
        };
        let outputs: IndexMap<_, _> =
            stack.outputs.iter().map(|(name, expr)| (name.clone(), bind(expr))).collect();
        stacks.push(PlannedStack {
            id: stack.id.clone(),
            key: stack.key.clone(),
            on_failure: stack.on_failure,
            ownership: stack.ownership,
            outputs,
            metadata: stack.metadata.as_ref().map(&mut bind),
        });
    }
    stacks.extend(source_stacks(world));
    stacks.sort_by(|left, right| left.id.cmp(&right.id));
    stacks
}

/// Whether a reference in an output or in metadata will have no value because it is secret. An opaque one is masked instead.
fn is_withheld(world: &RequestIndex<'_>, stack: usize, reference: &Ref) -> bool {
    reference.visibility == Visibility::Clear
        && (world.is_never_reported(stack, reference)
            || world.leads_to_secret(stack, std::slice::from_ref(reference)))
}

/// Reports unknown, ambiguous and secret references in outputs and metadata.
fn report_outputs(world: &RequestIndex<'_>, found: &mut Diagnostics) {
    let source = &world.request.desired.source_map;
    for (at, stack) in world.request.desired.stacks.iter().enumerate() {
        let outputs = stack.outputs.iter().map(|(name, expr)| (Path::of(["outputs", name]), expr));
        let metadata = stack.metadata.iter().map(|expr| (Path::of(["metadata"]), expr));
        for (path, expr) in outputs.chain(metadata) {
            for_each_ref(expr, &mut |reference| {
                let to = target_text(&reference.to);
                match world.find(at, &reference.to) {
                    Referent::Node(_) | Referent::Row(_) if is_withheld(world, at, reference) => {
                        let message = format!(
                            "`{path}` refers to `{reference}`, which is secret, so it will be left out"
                        );
                        let warning =
                            Diagnostic::warning(DiagnosticCode::ExposedCredential, path.clone(), message);
                        found.push(
                            warning
                                .at(source.place(&path))
                                .hint("remove it, or refer to a value that is not secret"),
                        );
                    }
                    Referent::Node(_) | Referent::Row(_) => {}
                    Referent::Several => found.push(several(&to, &path).at(source.place(&path))),
                    Referent::Nothing => {
                        let nodes = world.nodes.iter().filter(|node| node.stack == at);
                        let labels = nodes.map(|node| node.resource.label.as_str());
                        let detail = missing_in_stack(&reference.to);
                        found.push(Diagnostic { detail, ..unknown_reference(&to, labels, &path, source) });
                    }
                }
            });
        }
    }
}
