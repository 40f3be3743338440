//! Builds the question to a provider about one resource, and looks up its answer.

use super::{MarkedTarget, ProviderRound, QuestionState, ReferenceValues};
use crate::change::{DeclaredProperties, awaited_by};
use crate::opinion::{Question, QuestionKey, QuestionTarget, QuestionValue};
use crate::planning::case::DeclaredResource;
use crate::planning::draft::PlanDraft;
use crate::planning::draws::Draws;
use crate::planning::request_index::Referent;
use crate::planning::resolve::{Resolver, SecretSource, Sources};
use formwork_core_model::{Diagnostics, Label, NativeId, Planned, PlannedLeaf, Ref, Stored, TargetName};
use std::sync::Arc;

impl<'w, 'a> ProviderRound<'w, 'a> {
    /// Looks up the answer to a question, and notes the question if there is none.
    pub(crate) fn ask(
        &mut self,
        draft: &PlanDraft<'_, 'a>,
        case: &DeclaredResource<'_, 'a>,
        planned: Planned,
        object: Option<(&NativeId, &Stored)>,
        previous: Option<&'a Stored>,
        values: ReferenceValues,
    ) -> QuestionState<'w> {
        let Some((target, target_mark)) = self.question_target(draft, case) else {
            return QuestionState::Impossible;
        };
        let resource = case.resource();
        let stack = &self.index.stack(case.node.stack).id;
        let pending_dependencies = if case.node.is_group() {
            draft.has_pending_depends_on(case)
        } else {
            case.node.abilities.dry_runs && draft.has_pending_dependencies(case)
        };
        let key = QuestionKey(self.index.request.key.token(&[
            stack.as_str().as_bytes(),
            resource.label.as_str().as_bytes(),
            resource.type_name.as_str().as_bytes(),
            target.name.as_str().as_bytes(),
            &target_mark,
            object.map_or("", |(native_id, _)| native_id.as_str()).as_bytes(),
            &[u8::from(pending_dependencies)],
            &serde_json::to_vec(&planned).unwrap_or_default(),
            &serde_json::to_vec(&resource.handling.requested.as_deref()).unwrap_or_default(),
        ]));
        if let Some(opinion) = self.opinions.answers.get(&key) {
            return QuestionState::Answered(opinion);
        }
        if self.opinions.withheld.contains(&key) {
            return QuestionState::Impossible;
        }
        if self.questions.last().is_some_and(|question| question.key == key) {
            return QuestionState::Open;
        }
        // A dependency is a new group whose outputs the next round will know, so this question would be asked again.
        if draft.links.nodes.successors(case.index as usize).iter().any(|on| self.awaited.contains(on)) {
            return QuestionState::Open;
        }
        let properties = self.question_value(draft, case.index, planned, previous, values);
        let needs_dummy_value = object.is_some()
            && Draws::new(draft, &self.foreseen).are_awaited_by(case.node.stack, &properties.planned);
        let dummy_value =
            needs_dummy_value.then(|| Box::new(self.with_dummy_values(draft, case, &properties, previous)));
        let dummy_value_secret_source = dummy_value
            .as_deref()
            .and_then(|value| self.forbidden_secret_source(case, &properties.planned, value));
        let question = Question {
            dummy_value: dummy_value.filter(|_| dummy_value_secret_source.is_none()),
            dummy_value_secret_source,
            key,
            stack: stack.clone(),
            label: resource.label.clone(),
            type_name: resource.type_name.clone(),
            target,
            properties,
            object: object.map(|(native_id, properties)| (native_id.clone(), properties.clone())),
            pending_dependencies,
            is_confined: false,
            requested: resource.handling.requested.clone(),
            dependencies: draft
                .references(case.index)
                .iter()
                .filter_map(|row| row.existing().cloned())
                .collect(),
        };
        self.questions.push(question);
        QuestionState::Open
    }

    /// The properties of an update, with dummy values for the values that generators are yet to draw.
    fn with_dummy_values(
        &self,
        draft: &PlanDraft<'_, 'a>,
        case: &DeclaredResource<'_, 'a>,
        asked: &QuestionValue,
        previous: Option<&'a Stored>,
    ) -> QuestionValue {
        let (resolved, sources) =
            self.resolve_quietly(draft, case.index, previous, ReferenceValues::DummyValue);
        let resolved = resolved.to_planned();
        // The known parts stay as they are asked, since they may have been merged with the object's values.
        let planned = asked.planned.map_leaves(|path, leaf| {
            let dummy_value =
                if matches!(leaf, PlannedLeaf::Unknown { .. }) { resolved.at(path) } else { None };
            dummy_value.unwrap_or_else(|| Planned::Leaf(leaf.clone()))
        });
        QuestionValue { planned, secrets: sources.into_inner(), row: asked.row.clone() }
    }

    /// The resource of another stack whose secret a caller who may only plan would get with some dummy values.
    fn forbidden_secret_source(
        &self,
        case: &DeclaredResource<'_, '_>,
        asked: &Planned,
        dummy_value: &QuestionValue,
    ) -> Option<Label> {
        if !self.opinions.restricted {
            return None;
        }
        let stack = &self.index.stack(case.node.stack).id;
        let secret_source =
            dummy_value.new_secret_source(stack, case.row).map(|secret_source| secret_source.label.clone());
        secret_source.or_else(|| self.newly_awaited_group(case, asked))
    }

    /// A group in another stack whose output a value waits for, and to which its resource has no applied reference. The dummy value
    /// for that output may contain the group's real secrets.
    fn newly_awaited_group(&self, case: &DeclaredResource<'_, '_>, value: &Planned) -> Option<Label> {
        let stack = case.node.stack;
        let group_of = |reference: &Ref| {
            let Referent::Node(node) = self.index.find(stack, &reference.to) else { return None };
            let source = self.index.node(node);
            let id = self.index.find_row(stack, &reference.to).map(|row| &self.index.request.rows[row].id);
            let is_applied = case.row.zip(id).is_some_and(|(row, id)| row.references.contains(id));
            (source.is_group() && source.stack != stack && !is_applied).then(|| source.resource.label.clone())
        };
        awaited_by(value).find_map(group_of)
    }

    /// The target for a question, and a fingerprint of its declaration if the plan changes it.
    fn question_target(
        &mut self,
        draft: &PlanDraft<'_, 'a>,
        case: &DeclaredResource<'_, '_>,
    ) -> Option<MarkedTarget> {
        let name = case.resource().target.clone().unwrap_or_else(|| TargetName::from(""));

        let node = match self.index.find_target(case.node.stack, &name) {
            Referent::Node(node) if draft.is_pending(node) => node,
            _ => return Some((Arc::new(QuestionTarget { name, declared: None }), Vec::new())),
        };
        if let Some(known) = self.targets.get(&node) {
            return known.clone();
        }
        let previous = self.index.object_of(node).map(|(object, _)| &object.sent);
        let planned = self.planned_quietly(draft, node, previous);
        let target = planned.is_known().then(|| {
            let mark = self.index.request.key.token(&[&serde_json::to_vec(&planned).unwrap_or_default()]);
            let declared =
                Some(self.question_value(draft, node, planned, previous, ReferenceValues::Planned));
            (Arc::new(QuestionTarget { name, declared }), mark.to_vec())
        });
        self.targets.insert(node, target.clone());
        target
    }

    /// Pairs a resource's planned properties with the sources of their secrets' plaintexts.
    fn question_value(
        &self,
        draft: &PlanDraft<'_, 'a>,
        node: u32,
        planned: Planned,
        previous: Option<&'a Stored>,
        values: ReferenceValues,
    ) -> QuestionValue {
        let has_secrets = planned.leaves().any(|leaf| !matches!(leaf, PlannedLeaf::Unknown { .. }));
        let secrets = if has_secrets {
            self.resolve_quietly(draft, node, previous, values).1.into_inner()
        } else {
            Vec::new()
        };
        let row = self.index.row_of(Referent::Node(node)).map(|row| row.id.clone());
        QuestionValue { planned, secrets, row }
    }

    /// The properties of a resource as the plan so far has them. Nothing is reported.
    pub(crate) fn planned_quietly(
        &self,
        draft: &PlanDraft<'_, 'a>,
        node: u32,
        previous: Option<&'a Stored>,
    ) -> Planned {
        self.resolve_quietly(draft, node, previous, ReferenceValues::Planned).0.to_planned()
    }

    /// Resolves a declaration once more, for the sources of its secrets or with other values. Its errors were reported
    /// the first time.
    pub(crate) fn resolve_quietly(
        &self,
        draft: &PlanDraft<'_, 'a>,
        index: u32,
        previous: Option<&'a Stored>,
        values: ReferenceValues,
    ) -> (DeclaredProperties<'a>, Sources) {
        let sources = Sources::default();
        let Some(case) = DeclaredResource::new(self.index, index) else {
            return (DeclaredProperties::default(), sources);
        };
        let mut unreported = Diagnostics::default();
        let mut resolver =
            Resolver::new(draft, &self.foreseen, &case, previous, SecretSource::MustSend, &mut unreported);
        resolver.values = values;
        resolver.sources = Some(&sources);
        let properties = resolver.properties();
        (properties, sources)
    }
}
