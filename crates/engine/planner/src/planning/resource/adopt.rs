//! Import: a declared resource adopts an existing object.
//!
//! A resource with an `import` manages exactly that object, or planning fails. One step adopts the object. It
//! is then compared like any other, and a difference from the declaration becomes an update. If it does not exist, it is
//! created only where the declaration determines its id.

use super::ResourcePlanner;
use crate::planning::case::DeclaredResource;
use crate::planning::cause::{cause_about, declaration_place};
use crate::planning::draft::NativeIdEffect;
use crate::planning::request_index::{ReadResult, matches_target};
use crate::planning::resolve::SecretSource;
use crate::planning::tiers::text_at;
use crate::{Import, ImportKey};
use formwork_core_model::{
    Action, CauseKind, Certainty, Diagnostic, DiagnosticDetail, ErrorCode, Guard, Metadata, NativeId, Object,
    OnFailure, PatchOp, Row, Step, Undo, fingerprint,
};

/// Whether creating a resource makes the very object that it imports.
fn declares_id(case: &DeclaredResource<'_, '_>, native_id: &NativeId) -> bool {
    case.rules.declares_id(native_id, &|path| text_at(&case.resource().properties, path))
}

/// The metadata that marks an adopted object as tainted. The next step replaces it.
///
/// It is an annotation and not a field of the step, because the hashes of released plans cover it.
fn tainted_mark() -> Metadata {
    Metadata::from(Some(serde_json::json!({ "Tainted": true })))
}

/// The certainty of the object that a step adopts.
pub fn adopted_certainty(step: &Step) -> Certainty {
    let is_tainted = matches!(step.action, Action::Adopt { .. }) && step.metadata == tainted_mark();
    if is_tainted { Certainty::Tainted } else { Certainty::Certain }
}

impl<'a> ResourcePlanner<'_, '_, 'a> {
    /// Plans a resource that has an `import`. Returns `false` if it has none, or already manages the object
    /// and is planned like any other resource.
    pub(super) fn plan_import(&mut self, case: &DeclaredResource<'_, 'a>) -> bool {
        let Some(native_id) = &case.resource().import else { return false };
        let found = self.index.request.imports.get(&ImportKey::new(case.resource(), native_id));
        // An object that was renamed by hand is gone under its old id, and is imported under the new one.
        let is_succeeded = matches!(case.seen, ReadResult::Gone) && found.is_some();
        match case.object().filter(|object| !is_succeeded || object.native_id == *native_id) {
            Some(object) if object.native_id != *native_id => {
                let why = format!("already manages `{}`", object.native_id);
                self.reject_import(case, native_id, &why, Some(Remedy::RemoveImport));
            }
            // The declaration was not recorded if the operation that adopted the object ended just after that.
            Some(object) if matches!(found, Some(Import::Adopted)) => {
                self.record_as_it_is(case, object, object.sent != object.echo);
            }
            // The row has the imported object, but the read did not find it.
            Some(_) if matches!(case.seen, ReadResult::Gone) => {
                self.reject_import(
                    case,
                    native_id,
                    "no longer has that object, which was deleted outside Formwork",
                    Some(Remedy::RemoveImport),
                );
            }
            Some(_) => match found {
                Some(Import::Refused(why)) => self.reject_import(case, native_id, why, None),
                _ => return false,
            },
            // There may be no object to adopt, but a create would make the one with this very id.
            None if (case.is_resolving() || matches!(found, Some(Import::Gone(_))))
                && declares_id(case, native_id) =>
            {
                self.create(case, CauseKind::Other, "has no object to adopt", None);
            }
            None => match self.importable(case, native_id) {
                Ok(row) => self.adopt(case, native_id, row),
                Err(why) => {
                    let is_missing = matches!(found, Some(Import::Gone(gone)) if *gone == why);
                    self.reject_import(case, native_id, &why, is_missing.then_some(Remedy::CorrectOrCreate));
                }
            },
        }
        true
    }

    /// The row as it will be after the import, or the reason why the import is not possible.
    fn importable(
        &self,
        case: &DeclaredResource<'_, 'a>,
        native_id: &'a NativeId,
    ) -> Result<&'a Row, String> {
        let type_name = &case.resource().type_name;
        if case.is_resolving() {
            return Err("has an earlier create whose outcome is unknown: resolve that first".to_owned());
        }
        if !case.capabilities.read {
            return Err(format!("is of type `{type_name}`, whose objects cannot be read"));
        }
        let key = ImportKey::new(case.resource(), native_id);
        if let Some(other) = self.adopted.get(&key) {
            let label = &self.index.node(*other).resource.label;
            return Err(format!("is declared to be the same object as `{label}`"));
        }
        // The caller reports in `imports` whether another target leads to the same object.
        let owns = |row: &&Row| row.has(type_name, native_id) && matches_target(row, case.resource());
        if let Some(owner) = self.index.request.rows.iter().find(owns) {
            return Err(format!("would take it from `{}` of the same stack", owner.label));
        }
        match self.index.request.imports.get(&key) {
            Some(Import::Free(row) | Import::AsItIs(row)) => Ok(row),
            Some(Import::Gone(why) | Import::Refused(why)) => Err(why.clone()),
            Some(Import::Adopted) | None => Err("was not looked up".to_owned()),
        }
    }

    /// Adds the step that adopts an object, and then the steps that make it match the declaration.
    fn adopt(&mut self, case: &DeclaredResource<'_, 'a>, native_id: &'a NativeId, row: &'a Row) {
        let Some((object, (seen, _))) =
            row.current.as_ref().and_then(|object| Some((object, object.observed.as_ref()?)))
        else {
            return self.reject_import(case, native_id, "was not read", None);
        };
        self.adopted.insert(ImportKey::new(case.resource(), native_id), case.index);
        let mut step = self.draft.step(case, Action::Adopt { native_id: native_id.clone() });
        step.guard = Guard::Unchanged {
            native_id: native_id.clone(),
            generation: row.generation,
            // The row has sent nothing yet, so a narrowed guard covers nothing but the object's existence.
            baseline: Some(if case.node.abilities.plans {
                crate::declared_fingerprint(seen, &formwork_core_model::Stored::empty_object())
            } else {
                fingerprint(seen)
            }),
        };
        step.undo = match self.index.stack(case.node.stack).on_failure {
            OnFailure::RollBack => Undo::Release,
            OnFailure::Continue => Undo::Nothing,
        };
        step.before = Some(seen.clone());
        step.cause = cause_about(self.index, case.resource(), &format!("takes over `{native_id}`"));
        if object.certainty == Certainty::Tainted {
            step.metadata = tainted_mark();
        }
        self.draft.push_with_outcome(case, step, NativeIdEffect::Stays, false);
        let key = ImportKey::new(case.resource(), native_id);
        if matches!(self.index.request.imports.get(&key), Some(Import::AsItIs(_))) {
            return self.record_as_it_is(case, object, false);
        }
        // Plan the rest as if the row had the object already.
        let adopted =
            DeclaredResource { row: Some(row), seen: ReadResult::Present(seen), adopts: true, ..*case };
        self.compare(&adopted, row, object);
    }

    /// Records the declaration of an adopted object as sent, without comparing the two, unless that was done before.
    fn record_as_it_is(&mut self, case: &DeclaredResource<'_, 'a>, object: &'a Object, is_done: bool) {
        let mut step = self.draft.step(case, if is_done { Action::NoOp } else { Action::Record });
        if !is_done {
            let (properties, inputs) = self.resolved(case, Some(&object.sent), SecretSource::MustSend);
            step.before = Some(object.echo.clone());
            step.after = Some(properties.to_planned());
            step.inputs = Some(inputs);
            step.cause = cause_about(self.index, case.resource(), "is adopted as it is");
        }
        self.draft.push_with_outcome(case, step, NativeIdEffect::Stays, true);
    }

    /// Reports an import that would require a replacement. An imported object is never replaced.
    pub(super) fn reject_replacing(&mut self, case: &DeclaredResource<'_, '_>, patch: &[PatchOp]) {
        let Some(native_id) = &case.resource().import else { return };
        let fixed: Vec<String> = (patch.iter().filter(|change| change.immutable))
            .map(|change| format!("`{}`", change.path))
            .collect();
        let why = if fixed.is_empty() {
            "would have to replace it".to_owned()
        } else {
            format!("would have to replace it, since {} cannot be changed", fixed.join(", "))
        };
        let remedy =
            if case.resource().handling.found { Remedy::MatchOrRelabel } else { Remedy::MatchOrRemoveImport };
        self.reject_import(case, native_id, &why, Some(remedy));
    }

    /// Reports that a resource cannot import an object. `why` continues a sentence that begins with "it".
    fn reject_import(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        native_id: &NativeId,
        why: &str,
        remedy: Option<Remedy>,
    ) {
        let resource = case.resource();
        let path = resource.path.key("import");
        let verb = if resource.handling.found { "adopt" } else { "import" };
        let text = format!("`{}` cannot {verb} `{native_id}`: it {why}", resource.label);
        let place = self.index.request.desired.source_map.place(&path);
        let place = place.or_else(|| declaration_place(self.index, resource));
        let mut error = Diagnostic::error(ErrorCode::ImportRefused, path, text).at(place);
        if let Some(remedy) = remedy {
            error.hint = Some(remedy.hint().to_owned());
            error.detail = remedy.detail();
        }
        self.found.push(error);
    }
}

/// The way out of a refused import.
#[derive(Clone, Copy)]
enum Remedy {
    RemoveImport,
    MatchOrRemoveImport,
    MatchOrRelabel,
    CorrectOrCreate,
}

impl Remedy {
    /// The hint, in the words of a template.
    fn hint(self) -> &'static str {
        match self {
            Self::RemoveImport => "take `import` off",
            Self::MatchOrRemoveImport => "declare the object's current values, or take `import` off",
            Self::MatchOrRelabel => "declare the object's current values, or use another label",
            Self::CorrectOrCreate => "check the id, or take `import` off to create a new object",
        }
    }

    /// The detail from which a forma's hint is worded, if that differs.
    fn detail(self) -> Option<DiagnosticDetail> {
        match self {
            Self::RemoveImport => Some(DiagnosticDetail::StaleImport),
            Self::MatchOrRemoveImport => Some(DiagnosticDetail::MismatchedImport),
            Self::MatchOrRelabel => None,
            Self::CorrectOrCreate => Some(DiagnosticDetail::MissingImport),
        }
    }
}
