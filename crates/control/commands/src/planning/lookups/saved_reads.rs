//! The reads of data sources that a saved plan repeats before it deletes or replaces anything.
//!
//! They are its forma's lookups, and the declared data sources whose values can reach a replacement. Which attributes of a
//! lookup the forma has used is not known, so nearly all count.

use super::answers::has_changed;
use super::{LookUp, SavedLookups};
use crate::planning::losses::{ValueSources, destroying_steps};
use crate::records::stacks::outputs::references;
use formwork_core_model::{ErrorCode, Json, Plan, ProjectId, Ref, RefPath, RefTarget, Secret, Segment, Step};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_forma_model::{Forma, LookupKind, Resource, stack_id, wire};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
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

/// A read with its answer. It may hold credentials, so it is stored only encrypted, and has no `Debug`.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedRead {
    type_name: String,
    target: Json,
    arguments: Json,
    take_over: bool,
    /// The attributes that count; `None` for all.
    attributes: Option<BTreeSet<String>>,
    values: Json,
}

impl SavedRead {
    /// The part of an answer that is compared.
    fn counted(&self, mut values: Json) -> Json {
        let Some(members) = values.as_object_mut() else { return values };
        if let Some(attributes) = &self.attributes {
            members.retain(|name, _| attributes.contains(name));
        }
        // A source without arguments names the caller, or the target's place, which has a check of its own. A plan is often
        // applied under another role than it was made with.
        if self.arguments.as_object().is_none_or(|arguments| arguments.values().all(Json::is_null)) {
            members.retain(|_, value| !value.is_string() && !value.is_null());
        }
        values
    }
}

impl SavedLookups {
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
    ) -> Result<Vec<SavedRead>, ControlError> {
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
            let mut read = SavedRead {
                type_name: lookup.name.clone(),
                target,
                arguments,
                take_over,
                attributes: None,
                values: Json::Null,
            };
            read.values = read.counted(lookup.values.clone());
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
    ///
    /// # Errors
    /// `PLAN_OUTDATED` if an answer has changed; those of a lookup.
    pub(crate) async fn check_answers_unchanged(
        &self,
        principal: &Principal,
        project: &ProjectId,
        reads: &[SavedRead],
        is_preview: bool,
    ) -> Result<(), ControlError> {
        let mut differing = Vec::new();
        for read in reads {
            match self.present_answer(principal, project, read).await {
                Ok(first) if first == read.values => {}
                Ok(first) => differing.push((read, first)),
                Err(error) if is_preview && error.code == ErrorCode::Forbidden => {}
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
        read: &SavedRead,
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
        let answer = Box::pin(self.data.read_data(&caller, project, &request)).await?;
        Ok(read.counted(answer.values))
    }
}

/// The reads of the declared data sources among some steps, without their answers. Only the attributes that the other
/// steps refer to count.
fn declared_reads(forma: &Forma, plan: &Plan, steps: &[&Step], take_over: bool) -> Vec<SavedRead> {
    let sources: Vec<&Step> =
        steps.iter().copied().filter(|step| plan.is_data_source(&step.type_name)).collect();
    if sources.is_empty() {
        return Vec::new();
    }
    let declaration = |step: &Step| {
        forma.resources.iter().find(|resource| {
            resource.label == step.label
                && resource.type_name == step.type_name
                && stack_id(&plan.project, &resource.stack) == step.stack
        })
    };
    let mut used = Vec::new();
    for step in steps {
        if step.is_target() {
            let declared = forma.targets.iter().filter(|target| target.label.as_str() == step.label.as_str());
            used.extend(declared.flat_map(|target| references(&target.config)));
        } else if let Some(resource) = declaration(step) {
            used.extend(references(&resource.properties));
        }
    }
    let mut reads = Vec::new();
    for source in sources.into_iter().filter_map(declaration) {
        let to_source: Vec<&Ref> = used.iter().filter(|reference| refers_to(reference, source)).collect();
        if to_source.is_empty() {
            continue;
        }
        reads.push(SavedRead {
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
    match &reference.path {
        RefPath::Output(name) => Some(name.to_string()),
        RefPath::Property(path) => match path.segments().first()? {
            Segment::Key(name) => Some(name.to_string()),
            Segment::Index(_) => None,
        },
        RefPath::NativeId => None,
    }
}

/// A resource's target as a lookup names it: by its declaration, or else by its label.
fn target_of(forma: &Forma, resource: &Resource) -> Json {
    let Some(target) = forma.targets.iter().find(|target| target.label == resource.target) else {
        return resource.target.as_str().into();
    };
    let mut document = wire::write(&Forma { targets: vec![target.clone()], ..Forma::default() });
    document["Targets"][0].take()
}
