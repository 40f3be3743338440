//! Finds the properties that are bound to a generator but keep their first value, by `setOnce` or `ignoreChanges`.

use super::{locate, referent};
use crate::planning::common::keyed_resources;
use formwork_core_model::generator::draws_again;
use formwork_core_model::{
    Action, Desired, Diagnostic, ErrorCode, ExprLeaf, Lifecycle, Path, Plan, ResourceDesired, Step, Stored,
};
use formwork_planner::IgnoredChanges;
use std::collections::BTreeSet;
use std::convert::Infallible;

/// The paths at or below which an update sends a resource no new value.
pub(super) fn kept_paths(resource: &ResourceDesired) -> Vec<Path> {
    let mut paths = Vec::new();
    // Collect the `setOnce` paths, and build a value of the same shape to match `ignoreChanges` patterns
    // against.
    let Ok(outline) = resource.properties.try_map(&mut |path, leaf| {
        if matches!(leaf, ExprLeaf::Once(_)) {
            paths.push(path.clone());
        }
        Ok::<_, Infallible>(Some(Stored::Plain(true.into())))
    });
    let outline = outline.unwrap_or_default();
    let of_provider = outline.at(&Path::of([Lifecycle::PROPERTY])).and_then(Stored::into_plain);
    let ignored = IgnoredChanges::from_metadata(&resource.metadata)
        .or_else(|| IgnoredChanges::of_provider(&of_provider?));
    paths.extend(ignored.iter().flat_map(|ignored| ignored.paths_in(&outline)));
    paths
}

/// A warning for each such property whose generator draws in a plan.
pub(super) fn keeper_warnings(desired: &Desired, plan: &Plan) -> Vec<Diagnostic> {
    let drawing: BTreeSet<_> = plan.steps.iter().filter(|step| draws_again(step)).map(Step::key).collect();
    let mut warnings = Vec::new();
    if drawing.is_empty() {
        return warnings;
    }
    let creates = plan.steps.iter().filter(|step| step.action == Action::Create);
    let created: BTreeSet<_> = creates.map(Step::key).collect();
    for (key, resource) in keyed_resources(desired) {
        if created.contains(&key) {
            continue;
        }
        let kept = kept_paths(resource);
        resource.properties.for_each_leaf(&mut |path, leaf| {
            let bound = leaf.references();
            let mut sources = bound.iter().filter_map(|reference| referent(&key.0, reference));
            let Some((_, _, generator)) = sources.find(|source| drawing.contains(source)) else { return };
            if kept.iter().any(|kept| kept.contains(path)) {
                let message = format!("`{}.{path}` keeps an earlier value of `{generator}`", resource.label);
                let (full, place) = locate(desired, resource, path);
                let warning = Diagnostic::warning(ErrorCode::InvalidValue, full, message).at(place);
                warnings.push(warning.hint("for the new one, remove its `setOnce` or `ignoreChanges`"));
            }
        });
    }
    warnings
}
