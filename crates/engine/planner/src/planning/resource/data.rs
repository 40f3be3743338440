//! Data sources: rows that are only read.
//!
//! One is read while planning if its inputs are known and nothing that it depends on changes. A `Record` step then stores
//! exactly the values that the plan was made with. Otherwise a `Read` step reads it during the apply.

use super::ResourcePlanner;
use crate::opinion::data_id;
use crate::planning::case::DeclaredResource;
use crate::planning::cause::cause_about;
use crate::planning::consult::QuestionState;
use crate::planning::draft::NativeIdEffect;
use crate::planning::live_secrets::concealed_arguments;
use crate::planning::resolve::SecretSource;
use formwork_core_model::{Action, ErrorCode, Object, Patch, PatchOp, Path, Planned, Stored, same};
use indexmap::IndexSet;

impl<'a> ResourcePlanner<'_, '_, 'a> {
    /// Plans a declared data source.
    pub(super) fn read_data(&mut self, case: &DeclaredResource<'_, 'a>) {
        let resource = case.resource();
        if case.row.is_some_and(|row| self.has_objects(row)) {
            let text = format!("`{}` is a managed resource, and cannot become a data source", resource.label);
            let error = self
                .index
                .resource_error(resource, ErrorCode::InvalidValue, text)
                .refined(ErrorCode::ManagedAsDataSource);
            self.found.push(error.hint("give the data source another name"));
            return;
        }
        let previous = case.object().map(|object| &object.sent);
        let planned = self.resolve_properties(case, previous, SecretSource::MustSend).to_planned();
        let target = resource.target.as_ref().map_or("", |name| name.as_str());
        // The stored read, if it was made with the same inputs, type and target.
        let applied: Option<&Object> = case.object().filter(|object| {
            let is_as_sent =
                planned.comparable().is_some_and(|inputs| same(&inputs, &object.sent.comparable()));
            is_as_sent && object.type_name == resource.type_name && object.target.name.as_str() == target
        });
        let asked = self.provider_round.read_data_source(self.draft, case, &planned);
        // The native id is a hash of the values, so an equal id means that the state has them already.
        let (values, is_stored) = match asked {
            QuestionState::Answered(opinion) => {
                let values = opinion.values.as_ref();
                (
                    values,
                    applied.zip(values).is_some_and(|(object, values)| object.native_id == data_id(values)),
                )
            }
            QuestionState::Open => (None, applied.is_some()),
            QuestionState::Impossible => (None, false),
        };
        // After a failed read the values are recorded even if they are the same, which clears the failure.
        let is_stored = is_stored && case.row.is_none_or(|row| row.failure.is_none());
        let is_unchanged = |(row, object)| is_stored && self.draft.amendments(case, row, object).is_empty();
        if case.row.zip(applied).is_some_and(is_unchanged) {
            let step = self.draft.step(case, Action::NoOp);
            self.draft.push_with_outcome(case, step, NativeIdEffect::Stays, true);
            return;
        }
        let mut step = self.draft.step(case, if values.is_some() { Action::Record } else { Action::Read });
        step.cause = cause_about(
            self.index,
            resource,
            if values.is_some() { "was read" } else { "is read during the apply" },
        );
        if values.is_none()
            && let Some(previous) = previous
        {
            step.patch = Patch::Final(self.changed_arguments(case, previous, &planned));
        }
        step.before = values.cloned();
        step.after = Some(planned);
        step.inputs = Some(self.bind(case, previous, SecretSource::MustSend));
        let identity = if values.is_some() { NativeIdEffect::Stays } else { NativeIdEffect::MayChange };
        self.draft.push_with_outcome(case, step, identity, values.is_some());
    }

    /// The arguments that differ from those of the last read, or may do so. They are only shown.
    fn changed_arguments(
        &self,
        case: &DeclaredResource<'_, 'a>,
        previous: &Stored,
        planned: &Planned,
    ) -> Vec<PatchOp> {
        let previous = concealed_arguments(self.index, case.node.stack, previous, planned);
        let mut names = IndexSet::new();
        names.extend(planned.members().into_iter().flatten().map(|(name, _)| name));
        names.extend(previous.members().into_iter().flatten().map(|(name, _)| name));
        let mut patch = Vec::new();
        for name in names {
            let path = Path::root().key(name);
            let before = previous.at(&path);
            let after = planned.at(&path);
            let both = before.as_ref().zip(after.as_ref().and_then(Planned::comparable));
            if !both.is_some_and(|(before, after)| same(&before.comparable(), &after)) {
                patch.push(PatchOp::new(path, before, after));
            }
        }
        self.draft.locate(case.resource(), &mut patch);
        patch
    }

    /// Whether a row has, or may have, a managed object.
    fn has_objects(&self, row: &formwork_core_model::Row) -> bool {
        row.intent.is_some()
            || row.current.as_ref().is_some_and(|object| !self.index.abilities(&object.type_name).data_source)
    }
}
