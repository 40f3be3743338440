//! Applies the marks of Argo CD and Flux to a source's objects. This happens after the user's rules, which can remove
//! or override the marks.

use super::objects::Object;
use super::warning;
use crate::helm::annotations::events;
use crate::marks::{MAY_DELETE_ANNOTATION, Mark, Unfollowed, is_hook_outside_sync};
use formwork_core_model::Diagnostic;

/// Retains or protects the objects that are marked against pruning, and leaves out the hooks that are not due. Returns
/// a warning for each kind of mark that is not followed. A chart loses no object, since Helm would install them all.
pub(super) fn apply(objects: &mut [Object], source: &str, is_chart: bool) -> Vec<Diagnostic> {
    let mut unfollowed = Unfollowed::new();
    for object in objects.iter_mut().filter(|object| !object.is_omitted) {
        let name = object.to_string();
        if !is_chart && is_hook_outside_sync(&object.manifest) {
            object.is_omitted = true;
            unfollowed.add_left_out(&object.manifest, &name, &());
            continue;
        }
        unfollowed.add(&object.manifest, &name, &());
        // A chart's hook is not a resource, and its delete policy decides.
        let is_resource = !is_chart || events(&object.manifest).is_none();
        if is_resource && let Some(mark) = Mark::against_pruning(&object.manifest) {
            guard(object, mark, is_chart);
        }
    }
    let warnings = unfollowed.warnings().into_iter();
    warnings.map(|(message, ())| warning("", format!("In the source `{source}`, {message}"))).collect()
}

/// Retains or protects a marked object, unless a rule has overridden that.
fn guard(object: &mut Object, mark: Mark, is_chart: bool) {
    let options = &mut object.options;
    let is_confirmed = mark.asks_for_confirmation() && options.protect == Some(false);
    if options.retain == Some(false) || is_confirmed {
        // A delete is sent no properties, so the override is recorded on the object.
        object.annotate(MAY_DELETE_ANNOTATION, "true");
    } else if !mark.asks_for_confirmation() {
        options.retain = Some(true);
        // As with Helm's `keep`, a new installation finds the object of the last one.
        if is_chart {
            options.adopt.get_or_insert(true);
        }
    } else if options.retain.is_none() {
        options.protect = Some(true);
    }
}
