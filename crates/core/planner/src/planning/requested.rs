//! Replacing an object because the user asks for it, whether or not anything changed.

use super::case::DeclaredResource;
use super::cause::declaration_place;
use super::declare::PendingChange;
use super::draft::PlanDraft;
use super::resolve::SecretSource;
use crate::change::{ChangeDecision, ExistingObject, decide};
use formwork_core_model::{
    Certainty, Condition, DeletionPolicy, Diagnostic, DiagnosticCode, ErrorCode, LookupRule, Object, PatchOp,
    Path, PlanOverrides, Row,
};

/// Requests that the next plan replaces a resource, by marking its whole object as immutable.
pub fn request_replacement(handling: &mut PlanOverrides) {
    handling.fixed = vec![Path::root()];
}

/// Whether [`request_replacement`] was called for a resource.
pub(crate) fn is_requested(handling: &PlanOverrides) -> bool {
    handling.fixed.iter().any(Path::is_root)
}

/// Whether the new object would collide with the old one: the old one is retained, and its unique
/// properties do not change.
fn collides_with_retained(case: &DeclaredResource<'_, '_>, object: &Object, patch: &[PatchOp]) -> bool {
    let unique = match &case.capabilities.lookup {
        LookupRule::ByNativeId(path) => std::slice::from_ref(path),
        LookupRule::ByUnique(paths) => paths,
        LookupRule::Token | LookupRule::None => return false,
    };
    let stays = |path: &Path| {
        object.sent.at(path).is_some()
            && !patch.iter().any(|change| change.path.contains(path) || path.contains(&change.path))
    };
    case.replacement_policy(object) == DeletionPolicy::Retain
        && case.certainty() == Certainty::Certain
        && !unique.is_empty()
        && unique.iter().all(stays)
        // Another create-only value may be a parent, within which alone the name is unique.
        && !patch.iter().any(|change| change.immutable)
}

impl<'a> PlanDraft<'_, 'a> {
    /// Reports a replacement whose new object would have the same name as the retained old one.
    pub(super) fn reject_name_of_retained(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        let text = format!(
            "Cannot replace `{}`: its old object is retained, and the new one would have the same name",
            resource.label
        );
        let error = Diagnostic::error(DiagnosticCode::BlockedDeletion, resource.path.clone(), text)
            .refined(ErrorCode::SharedObject);
        let hint = "give it another name, or first lift `retain` in an apply of its own";
        self.found.push(error.at(declaration_place(self.world, resource)).hint(hint));
    }

    /// Replaces an object even if it matches its declaration. `why` continues a sentence that begins with its
    /// label.
    pub(crate) fn replace_regardless(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        row: &'a Row,
        object: &'a Object,
        why: &str,
    ) {
        self.reject_missing_previous(case, Some(&object.sent));
        let (properties, inputs) = self.resolved(case, Some(&object.sent), SecretSource::MustSend);
        let existing = ExistingObject {
            schema: case.schema,
            capabilities: case.capabilities,
            ownership: self.world.stack(case.node.stack).ownership,
            object,
            observed: case.observed(),
            certainty: case.certainty(),
            adopts: case.adopts,
        };
        let patch = match decide(&existing, &properties) {
            ChangeDecision::NoOp | ChangeDecision::Record => Vec::new(),
            ChangeDecision::Update { patch }
            | ChangeDecision::Replace { patch, .. }
            | ChangeDecision::Undetermined { patch, .. } => patch,
        };
        if is_requested(&case.resource().handling) && collides_with_retained(case, object, &patch) {
            self.reject_name_of_retained(case);
        }
        let why = format!("`{}` {why}", case.resource().label);
        self.replace(
            case,
            PendingChange { row, object, properties, declared: None, inputs },
            patch,
            Condition::Always,
            Some(why),
        );
    }
}
