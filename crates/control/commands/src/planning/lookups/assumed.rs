//! The outputs and the reads of data sources that a saved plan assumed. The guard `assumptions` has them repeated here, since
//! that needs the planner.
//!
//! The reads are its forma's lookups, and the declared data sources whose values can reach a replacement. Which attributes of a
//! lookup the forma has used is not known, so nearly all count.

use super::answers::has_changed;
use super::outputs::{formation_outputs, stack_outputs};
use super::{DataLookups, LookUp, WantedOutputs};
use crate::planning::common::resource_of_step;
use crate::planning::losses::{ValueSources, destroying_steps};
use crate::records::formations::names::active_outputs;
use crate::records::stacks::StackDoc;
use async_trait::async_trait;
use formwork_core_model::{
    Action, ErrorCode, Json, Plan, ProjectId, Ref, RefTarget, Secret, Segment, Step, references_in,
    sha256_hex,
};
use formwork_deploy::assess::{FrontEndChecks, GuardContext};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::shared::outdated::AssumedRead;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_forma_model::{Forma, Lookup, LookupKind, Resource, stack_id, wire};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::{HistoryKey, Record as _};
use serde::Deserialize;
use serde_json::json;
use std::time::Duration;

/// The pause between two reads of an answer that differs from the saved one. A time in seconds changes meanwhile.
const PAUSE: Duration = Duration::from_millis(1_100);

/// A lookup as the client sent it.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Question {
    target: Json,
    arguments: Json,
}

/// The lookups of outputs that a saved plan assumes. That of a single forma has none if it only creates objects. `earlier` has
/// the plan's [own outputs](DataLookups::own_outputs).
pub(crate) fn assumed_outputs(plan: &Plan, lookups: &[Lookup], earlier: &[Lookup]) -> Vec<Json> {
    let changes_existing = |step: &Step| {
        step.action == Action::Forget || step.action.has_effect() && step.action != Action::Create
    };
    if plan.order.is_none() && !plan.steps.iter().any(changes_existing) {
        return Vec::new();
    }
    let outputs = lookups.iter().filter(|lookup| lookup.kind != LookupKind::Data);
    outputs
        .map(|lookup| json!(earlier.iter().find(|earlier| earlier.asks_as(lookup)).unwrap_or(lookup)))
        .collect()
}

#[async_trait]
impl FrontEndChecks for DataLookups {
    /// The caller learns only whether outputs differ, and so needs no permission to read them.
    async fn check_lookups(&self, context: &GuardContext<'_>) -> Result<(), ControlError> {
        let project = &context.plan.project;
        for assumed in &context.options.assumed.outputs {
            let lookup = Lookup::deserialize(assumed)
                .map_err(|_| ControlError::new(ErrorCode::InternalError, "A saved lookup cannot be read."))?;
            if self.comparable(project, &lookup).await? != lookup.values {
                return Err(self.changed_outputs(project, &lookup).await?);
            }
        }
        self.check_reads(context).await
    }
}

impl DataLookups {
    /// The present answers to a merged forma's lookups of its own stacks. The forma has the planned
    /// answers, so only these can show that somebody else has changed an output.
    ///
    /// # Errors
    /// The store fails.
    pub(crate) async fn own_outputs(
        &self,
        project: &ProjectId,
        forma: &Forma,
    ) -> Result<Vec<Lookup>, ControlError> {
        let mut answers = Vec::new();
        for lookup in &forma.lookups {
            if lookup.kind == LookupKind::Stack && forma.part_of(&lookup.name).is_some() {
                let values = self.comparable(project, lookup).await?;
                answers.push(Lookup { values, ..lookup.clone() });
            }
        }
        Ok(answers)
    }

    /// The error for a lookup whose outputs have changed. While an operation runs on their stack or formation, they may yet
    /// return.
    async fn changed_outputs(
        &self,
        project: &ProjectId,
        lookup: &Lookup,
    ) -> Result<ControlError, ControlError> {
        let key = HistoryKey::of_stack(project, &lookup.name);
        if let Some(last) = self.services.reader.history(&key, None, 1).await?.pop()
            && last.operation?.finished_at.is_none()
        {
            let message = format!(
                "An operation is changing {lookup}, which the plan uses. Try again when it has ended."
            );
            return Ok(ControlError::new(ErrorCode::OperationInProgress, message));
        }
        let message = format!("The plan was made with {lookup}, which have changed since. Plan again.");
        Ok(ControlError::new(ErrorCode::PlanOutdated, message))
    }

    /// The answer that a lookup of outputs would get. If it would fail, a list with the answer for each output alone, or else
    /// its declaration, since one output without a value must not hide that another has changed.
    async fn comparable(&self, project: &ProjectId, lookup: &Lookup) -> Result<Json, ControlError> {
        if let Some(values) = self.present_outputs(project, lookup).await? {
            return Ok(values);
        }
        let mut each = Vec::new();
        if lookup.kind == LookupKind::Stack
            && let Some(record) =
                StackDoc::load(&*self.services.reader, stack_id(project, &lookup.name).as_str()).await?
        {
            let wanted = WantedOutputs::new(lookup.kind, &lookup.name, &lookup.arguments)?;
            for (name, declared) in &record.doc.outputs {
                if wanted.has(name) {
                    let alone = Lookup { arguments: json!([name]), ..wanted.asked.clone() };
                    let answer = self.present_outputs(project, &alone).await?;
                    each.push(
                        answer.unwrap_or_else(|| json!([name, sha256_hex(declared.to_string().as_bytes())])),
                    );
                }
            }
        }
        Ok(Json::Array(each))
    }

    /// The answer that a lookup of outputs would get; `None` if it would fail.
    async fn present_outputs(
        &self,
        project: &ProjectId,
        lookup: &Lookup,
    ) -> Result<Option<Json>, ControlError> {
        let wanted = WantedOutputs::new(lookup.kind, &lookup.name, &lookup.arguments)?;
        let answer = if lookup.kind == LookupKind::Stack {
            stack_outputs(&self.services, None, project, wanted).await
        } else {
            let Some(outputs) = active_outputs(&self.services, project, &lookup.name).await? else {
                return Ok(None);
            };
            formation_outputs(&self.services, wanted, outputs)
        };
        match answer {
            Ok(answer) => Ok(Some(answer.values)),
            Err(error) if error.code == ErrorCode::ValidationFailed => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The reads that a plan must repeat; none unless it can lose data.
    ///
    /// Each is made once here, with the permissions of the caller. Whoever applies the plan may have more, and must not be
    /// made to run a program or read a file that the caller could not.
    ///
    /// # Errors
    /// Those of a lookup.
    pub(crate) async fn reads_to_repeat(
        &self,
        principal: &Principal,
        forma: &Forma,
        options: &RequestOptions,
        plan: &Plan,
        changes: &[PlanChange],
    ) -> Result<Vec<AssumedRead>, ControlError> {
        let destroying = destroying_steps(plan, changes);
        let mut reads = Vec::new();
        if destroying.is_empty() {
            return Ok(reads);
        }
        let take_over = options.take_over || !forma.selection.readdress.is_empty();
        for (lookup, question) in forma.lookups.iter().zip(&forma.lookup_questions) {
            // Capabilities are skipped: any new API of the target would outdate the plan, which shows their effect.
            if lookup.kind != LookupKind::Data || lookup.is_of_capabilities() {
                continue;
            }
            let Question { target, arguments } = Question::deserialize(question.expose()).unwrap_or_default();
            let mut read = AssumedRead {
                type_name: lookup.name.clone(),
                target,
                arguments,
                take_over,
                attributes: None,
                values: Json::Null,
            };
            read.values = counted(&read, lookup.values.clone());
            // Only to check that the caller may make this read.
            self.present_answer(principal, &plan.project, &read).await?;
            reads.push(read);
        }
        // The declared data sources count only if their values reach a step that loses data.
        let causes = ValueSources::from_plan(plan).behind(destroying.iter().map(|step| &step.row).collect());
        for mut read in declared_reads(forma, plan, &causes, take_over) {
            match self.present_answer(principal, &plan.project, &read).await {
                Ok(values) => read.values = values,
                // Only its plan can read it, for example at a target that this plan creates.
                Err(error) if matches!(error.code, ErrorCode::ValidationFailed | ErrorCode::Forbidden) => {
                    continue;
                }
                Err(error) => return Err(error),
            }
            reads.push(read);
        }
        Ok(reads)
    }

    /// Repeats the reads of a saved plan. A preview leaves out those that its caller may not make.
    async fn check_reads(&self, context: &GuardContext<'_>) -> Result<(), ControlError> {
        let principal: &Principal = context.caller;
        let project = &context.plan.project;
        let mut differing = Vec::new();
        for read in &context.options.assumed.reads {
            match self.present_answer(principal, project, read).await {
                Ok(first) if first == read.values => {}
                Ok(first) => differing.push((read, first)),
                Err(error) if context.intent != Intent::Run && error.code == ErrorCode::Forbidden => {}
                Err(error) => return Err(error),
            }
        }
        // Read each differing answer once more, to tell real changes from parts that differ at every read.
        if !differing.is_empty() {
            tokio::time::sleep(PAUSE).await;
        }
        for (read, first) in differing {
            if has_changed(&read.values, &first, &self.present_answer(principal, project, read).await?) {
                let message = format!(
                    "The plan can lose data, and was made with an answer of `{}` that has changed since. Plan again.",
                    read.type_name
                );
                return Err(ControlError::new(ErrorCode::PlanOutdated, message));
            }
        }
        Ok(())
    }

    /// Reads the data source again, and returns the part of its answer that is compared.
    async fn present_answer(
        &self,
        principal: &Principal,
        project: &ProjectId,
        read: &AssumedRead,
    ) -> Result<Json, ControlError> {
        // The effects of a read are not those of the operation, so it has an authorisation of its own.
        let caller = self.pipeline.authoriser.authorise_lookup(principal, project, Purpose::Plan).await?;
        let request = LookUp {
            project_id: Some(project.clone()),
            kind: LookupKind::Data,
            name: read.type_name.clone(),
            target: Secret::new(read.target.clone()),
            arguments: Secret::new(read.arguments.clone()),
            take_over: read.take_over,
        };
        let answer = Box::pin(self.read_data(&caller, project, &request)).await?;
        Ok(counted(read, answer.values))
    }
}

/// The reads of the declared data sources among some steps, without their answers. Only the attributes that the other
/// steps refer to count.
fn declared_reads(forma: &Forma, plan: &Plan, steps: &[&Step], take_over: bool) -> Vec<AssumedRead> {
    let sources: Vec<&Step> =
        steps.iter().copied().filter(|step| plan.is_data_source(&step.type_name)).collect();
    if sources.is_empty() {
        return Vec::new();
    }
    let declaration = |step: &Step| resource_of_step(forma, plan, step);
    let mut used = Vec::new();
    for step in steps {
        if step.is_target() {
            let declared = forma.targets.iter().filter(|target| target.label.as_str() == step.label.as_str());
            used.extend(declared.flat_map(|target| references_in(&target.config)));
        } else if let Some(resource) = declaration(step) {
            used.extend(references_in(&resource.properties));
        }
    }
    let mut reads = Vec::new();
    for source in sources.into_iter().filter_map(declaration) {
        let to_source: Vec<&Ref> =
            used.iter().copied().filter(|reference| refers_to(reference, source)).collect();
        if to_source.is_empty() {
            continue;
        }
        reads.push(AssumedRead {
            type_name: source.type_name.to_string(),
            target: target_of(forma, source),
            arguments: wire::write_value(&source.properties),
            take_over,
            attributes: to_source.into_iter().map(attribute).collect(),
            values: Json::Null,
        });
    }
    reads
}

fn refers_to(reference: &Ref, resource: &Resource) -> bool {
    let RefTarget::Resource { stack, type_name, label } = &reference.to else { return false };
    *label == resource.label
        && stack.as_ref().is_none_or(|key| *key.name == *resource.stack)
        && type_name.as_ref().is_none_or(|name| *name == resource.type_name)
}

/// The attribute that a reference reads; `None` if it depends on all of them.
fn attribute(reference: &Ref) -> Option<String> {
    let path = reference.path.property()?;
    if let Segment::Key(name) = path.segments().first()? { Some(name.to_string()) } else { None }
}

/// A resource's target as a lookup names it: by its declaration, or else by its label.
fn target_of(forma: &Forma, resource: &Resource) -> Json {
    let Some(target) = forma.targets.iter().find(|target| target.label == resource.target) else {
        return resource.target.as_str().into();
    };
    let mut document = wire::write(&Forma { targets: vec![target.clone()], ..Forma::default() });
    document["Targets"][0].take()
}

/// The part of a read's answer that is compared.
fn counted(read: &AssumedRead, mut values: Json) -> Json {
    let Some(members) = values.as_object_mut() else { return values };
    if let Some(attributes) = &read.attributes {
        members.retain(|name, _| attributes.contains(name));
    }
    // A source without arguments names the caller, or the target's place, which has a check of its own. A plan is often
    // applied under another role than it was made with.
    if read.arguments.as_object().is_none_or(|arguments| arguments.values().all(Json::is_null)) {
        members.retain(|_, value| !value.is_string() && !value.is_null());
    }
    values
}
