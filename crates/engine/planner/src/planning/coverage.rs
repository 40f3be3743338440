//! Resources that [cover](CoverageHint) others, as a grant on all tables of a schema does.
//!
//! They are written after the objects that they cover, and again when the plan adds one. These waits are not references,
//! so no row records them.

use super::case::DeclaredResource;
use super::links::Links;
use super::request_index::RequestIndex;
use super::tiers::text_at;
use crate::change::newest::differ_only_in_newest;
use formwork_core_model::{
    Action, Cause, CoverageHint, Guard, Object, Patch, PatchOp, Path, PluginHints, Step, Stored, TargetRev,
    TextAt,
};

/// The declared resources in an order that has dependencies first, and covering resources as late as it can.
pub(super) fn order_covering_last(index: &RequestIndex<'_>, links: &Links) -> Vec<u32> {
    let mut is_late = vec![false; index.nodes.len()];
    let mut early = Vec::with_capacity(links.order.len());
    let mut late = Vec::new();
    for &node in &links.order {
        let covers = !index.request.hints.coverage(&index.node(node).resource.type_name).is_empty();
        if covers || links.nodes.successors(node as usize).iter().any(|on| is_late[*on as usize]) {
            is_late[node as usize] = true;
            late.push(node);
        } else {
            early.push(node);
        }
    }
    early.extend(late);
    early
}

impl DeclaredResource<'_, '_> {
    /// Whether its object has come to cover more without a write. Only an apply that declares it records that.
    pub(super) fn covers_more(&self, object: &Object) -> bool {
        self.resource().handling.follows.is_none()
            && self.observed().is_some_and(|seen| differ_only_in_newest(&object.echo, seen))
    }
}

/// Whether an earlier step gives an object more to cover.
pub(super) fn gains_coverage(
    plugins: &PluginHints,
    steps: &[Step],
    case: &DeclaredResource<'_, '_>,
    object: &Object,
) -> bool {
    let hints = plugins.coverage(&object.type_name);
    if hints.is_empty() || case.adopts {
        return false;
    }
    let properties = |path: &Path| stored_text(&object.sent, path);
    steps.iter().any(|step| extends(hints, &object.target, &properties, step))
}

/// Makes the writes of covering resources wait for the steps that give them more to cover.
pub(super) fn wait_for_covered(plugins: &PluginHints, steps: &mut [Step]) {
    for at in 0..steps.len() {
        let step = &steps[at];
        let hints = plugins.coverage(&step.type_name);
        if hints.is_empty() || step.action == Action::NoOp {
            continue;
        }
        let before = step.before.as_ref().map(|before| |path: &Path| stored_text(before, path));
        let after = step.after.as_ref().map(|after| |path: &Path| text_at(after, path));
        let is_covered = |other: &&Step| {
            before.as_ref().is_some_and(|before| extends(hints, &step.target, before, other))
                || after.as_ref().is_some_and(|after| extends(hints, &step.target, after, other))
        };
        // The steps that add an object which this resource covers, by its old or its new properties.
        let covered: Vec<&Step> = steps.iter().filter(is_covered).collect();
        let Some(first) = covered.first() else { continue };
        let cause = format!("`{}` must also cover `{}`", step.label, first.label);
        let earlier: Vec<_> = covered.iter().map(|other| other.id).filter(|id| *id < step.id).collect();

        let step = &mut steps[at];
        // The object reads differently once those steps have run, which is no change from outside.
        if let Guard::Unchanged { baseline, .. } = &mut step.guard {
            *baseline = None;
        }
        if matches!(step.action, Action::Create | Action::Update | Action::Replace) {
            step.after_steps.extend(earlier);
            step.after_steps.sort_unstable();
            step.after_steps.dedup();
        }
        // An update without changes of its own exists only to cover the new objects.
        if step.action == Action::Update && step.patch == Patch::Final(Vec::new()) {
            step.cause = Cause::new(cause, step.place.clone());
        }
    }
}

/// Whether a step may give more to cover to the object with these hints, target and properties.
fn extends(hints: &[CoverageHint], target: &TargetRev, properties: TextAt<'_>, step: &Step) -> bool {
    let Some(after) = &step.after else { return false };
    if step.target.name != target.name {
        return false;
    }
    hints.iter().any(|hint| {
        let is_extension =
            |change: &PatchOp| hint.extended_by.iter().any(|name| Path::of([name]).contains(&change.path));
        let adds = match (&step.action, &step.patch) {
            (Action::Update, Patch::Final(patch)) => patch.iter().any(is_extension),
            (Action::Create | Action::Replace | Action::Update, _) => true,
            _ => false,
        };
        adds && hint.may_cover(properties, &step.type_name, &|path| text_at(after, path))
    })
}

/// The string at a path, also if it came from a reference.
pub(super) fn stored_text(properties: &Stored, path: &Path) -> Option<String> {
    Some(properties.at(path)?.comparable().as_str()?.to_owned())
}
