//! Replacing an object because the user asks for it, whether or not anything changed.

use super::case::Case;
use super::declare::Change;
use super::draft::Draft;
use super::resolve::SecretSource;
use crate::change::{Subject, Verdict, judge};
use formwork_core_model::{Condition, Object, Path, PlanOverrides, Row};

/// Requests that the next plan replaces a resource, by marking its whole object as immutable.
pub fn request_replacement(handling: &mut PlanOverrides) {
    handling.fixed = vec![Path::root()];
}

/// Whether [`request_replacement`] was called for a resource.
pub(crate) fn is_requested(handling: &PlanOverrides) -> bool {
    handling.fixed.iter().any(Path::is_root)
}

impl<'a> Draft<'_, 'a> {
    /// Replaces an object even if it matches its declaration. `why` continues a sentence that begins with its
    /// label.
    pub(crate) fn replace_regardless(
        &mut self,
        case: &Case<'_, 'a>,
        row: &'a Row,
        object: &'a Object,
        why: &str,
    ) {
        self.refuse_missing_previous(case, Some(&object.sent));
        let (bag, inputs) = self.resolved(case, Some(&object.sent), SecretSource::MustSend);
        let subject = Subject {
            schema: case.schema,
            capabilities: case.capabilities,
            ownership: self.world.stack(case.node.stack).ownership,
            object,
            observed: case.observed(),
            certainty: case.certainty(),
        };
        let patch = match judge(&subject, &bag) {
            Verdict::NoOp | Verdict::Record => Vec::new(),
            Verdict::Update { patch }
            | Verdict::Replace { patch, .. }
            | Verdict::Undetermined { patch, .. } => patch,
        };
        let why = format!("`{}` {why}", case.resource().label);
        self.replace(
            case,
            Change { row, object, bag, declared: None, inputs },
            patch,
            Condition::Always,
            Some(why),
        );
    }
}
