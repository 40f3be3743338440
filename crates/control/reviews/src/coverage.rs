//! The changes that the approval of an apply covers, in a form that a merge of other changes leaves equal.

use crate::Reviews;
use crate::proposal::{Proposal, Proposed, unreadable};
use formwork_commands::records::stacks::settings::SettingChange;
use formwork_core_model::{Digest, Json, digest_of, is_target_stack};
use formwork_deploy::approval::ReviewRecord;
use formwork_deploy::assess::comparison::ResourceChanges;
use formwork_forma_model::wire::write_value;
use formwork_services::error::ControlError;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;

/// The part of a review's stored request that has its [`Coverage`].
#[derive(Deserialize)]
struct StoredCoverage {
    coverage: Option<Coverage>,
}

/// All that two plans must share for one approval to hold for both.
#[derive(Serialize, Deserialize)]
pub(crate) struct Coverage {
    pub(crate) resources: ResourceChanges,
    on_failure: BTreeSet<String>,
    /// Of a template's outputs and metadata, with the values of its parameters.
    template_results: Digest,
    /// Of the declarations and values of a template's parameters.
    parameters: Option<Digest>,
    settings: Digest,
    /// The outputs of a forma that change, by name. A setting has only a mask for a secret one.
    outputs: Vec<(String, Digest)>,
    /// Of the marks of its objects. A run compares them by itself.
    objects: Digest,
    force: bool,
    cascade: bool,
}

impl Coverage {
    /// Describes the first difference of a plan from the approved one.
    pub(crate) fn first_difference(&self, planned: &Self) -> Option<String> {
        if let Some(difference) = self.resources.first_difference(&planned.resources) {
            return Some(difference);
        }
        if self.on_failure != planned.on_failure {
            return Some("it has another `--on-failure`".to_owned());
        }
        // With the same parameters and the same edits, any other difference is one that is deployed already.
        let has_same_edits = self.parameters == planned.parameters && self.settings == planned.settings;
        if self.template_results != planned.template_results && !has_same_edits {
            return Some("it has other outputs or metadata".to_owned());
        }
        if self.settings != planned.settings {
            return Some("it changes other settings or outputs of a stack".to_owned());
        }
        let (name, _) = planned.outputs.iter().find(|output| !self.outputs.contains(output))?;
        Some(format!("it gives the output `{name}` another value"))
    }

    /// Whether a later submission can take this one's place, and keep its approvals.
    pub(crate) fn is_repeated_by(&self, later: &Self) -> bool {
        self.first_difference(later).is_none()
            && self.objects == later.objects
            && self.force == later.force
            && self.cascade == later.cascade
    }

    /// Makes a source plan under the conditions of the submission. Any further change that they allow is a difference.
    pub(crate) fn impose_on(&self, source: &mut Proposal) {
        let Some(options) = source.options_of_apply() else { return };
        options.force |= self.force;
        options.cascade |= self.cascade;
        options.repeatable_questions.clone_from(&self.resources.questions);
    }
}

impl Reviews {
    /// The coverage of a planned proposal; `None` unless that applies a forma or a template.
    pub(crate) fn coverage(&self, proposal: &Proposal, proposed: &Proposed) -> Option<Coverage> {
        let planned = &proposed.planned;
        let plan = &planned.plan;
        let digest = |value: Json| digest_of(&self.services.key, &value);
        let mut outputs = Vec::new();
        let mut template_results = Json::Null;
        let mut parameters = None;
        let options = match proposal {
            Proposal::Apply(request) => {
                for output in request.forma.all_outputs() {
                    let name: &str = output.name;
                    let is_of_output = |change: &SettingChange| {
                        change.kind == "output"
                            && change.name == name
                            && change.stack.as_deref() == output.stack
                    };
                    if planned.settings.iter().any(is_of_output) {
                        outputs.push((
                            name.to_owned(),
                            digest(json!([output.stack, write_value(output.value)])),
                        ));
                    }
                }
                &request.options
            }
            Proposal::Deploy { plan: request, .. } => {
                let values = request.parameters.as_ref().map(|parameters| &parameters.0);
                parameters = Some(digest(json!([proposed.preamble, request.revision, values])));
                template_results =
                    plan.stacks.iter().map(|stack| json!([stack.outputs, stack.metadata])).collect();
                &request.options
            }
            _ => return None,
        };
        let stacks = plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id));
        let settings =
            planned.settings.iter().map(|change| json!(SettingChange { place: None, ..change.clone() }));
        Some(Coverage {
            resources: planned.reviewed.clone(),
            on_failure: stacks.map(|stack| json!([stack.on_failure, plan.restore]).to_string()).collect(),
            template_results: digest(template_results),
            parameters,
            settings: digest(settings.collect()),
            outputs,
            objects: digest(planned.reviewed.objects.by_name()),
            force: options.force,
            cascade: options.cascade,
        })
    }

    /// The coverage of an open review; `None` for another command than an apply.
    pub(crate) async fn stored_coverage(&self, id: &str) -> Result<Option<Coverage>, ControlError> {
        let Some(request) = self.services.reader.object(&ReviewRecord::request_id(id)).await? else {
            return Ok(None);
        };
        let stored: StoredCoverage = request.decode().map_err(|_| unreadable())?;
        Ok(stored.coverage)
    }
}
