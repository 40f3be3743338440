//! Plan files: a plan that is applied later, exactly as it was shown.
//!
//! The plan itself is readable. Its secrets, its targets' properties and the other inputs for starting it are encrypted with the
//! instance key and bound to the digest of the rest of the file, so a file that was edited, damaged or created
//! by another instance is rejected.

use crate::apply::ApplyForma;
use crate::apply::snapshot::plan_snapshot;
use crate::apply::unchanged_stacks::{Narrowed, narrow};
use crate::destroy::DestroyForma;
use crate::destroy::saved_destroy::{SavedDestroy, declared_roots};
use crate::formae::Formae;
use crate::planning::lookups::assumed_outputs;
use crate::planning::shared_targets::shared_targets;
use crate::records::effects::sign_policies;
use crate::records::stacks::origin::{Origin, Owners};
use crate::records::stacks::{NamedStack, labels_of, stacks_labelled};
use crate::start::{AppliedForma, PlannedForma, show_or_start};
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::{APPLY, DESTROY};
use formwork_core_model::{
    ErrorCode, Json, Mode, OperationKind, PLAN_FORMAT, Plan, PlanHash, ProjectId, Sealed, Secret,
    SecretSlots, SlotId, StackId, TARGET_TYPE, Timestamp, canonical_bytes, read_stored, sha256_hex,
};
use formwork_deploy::assess::AssessRequest;
use formwork_deploy::assess::guards::modules::ModuleDecisions;
use formwork_deploy::assess::saved_plan::{Saved, SavedInputs};
use formwork_deploy::authorise::{Effects, Purpose};
use formwork_deploy::describe::changes::{StoredSettings, past_changes};
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_engine::progress::{self, Phase};
use formwork_forma_model::Composition;
use formwork_identity::Principal;
use formwork_secret::KeyId;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The version of the file format. Files of versions 1 to 5 have a subset of its members.
const FORMAT: u64 = 6;
/// The member that identifies a plan file and holds its format version.
const MARK: &str = "formwork_plan";
/// The member with the secrets to send. Each is encrypted separately, so no plaintext buffer holds them all.
const SLOTS: &str = "sealed_secrets";
/// The member with the encrypted [`Saved`] inputs.
const REST: &str = "sealed_rest";
/// The members of a target's step that stay readable. They make a whole step, since a client decodes the plan too.
const READABLE_OF_TARGETS: [&str; 8] =
    ["id", "row", "stack", "label", "type_name", "action", "target", "cause"];

/// A request to apply a plan file.
#[derive(Clone, Debug)]
pub struct ApplyPlanFile {
    /// The project. By default, the one in the file.
    pub project_id: Option<ProjectId>,
    /// The file's contents.
    pub text: String,
    /// Whether only to show the plan.
    pub simulate: bool,
    /// The options. Those that shape a plan were settled when it was made, and are ignored.
    pub options: RequestOptions,
}

/// The part of a plan file that is not encrypted.
#[derive(Serialize, Deserialize)]
struct PublicPart {
    formwork_plan: u64,
    instance: KeyId,
    project_id: ProjectId,
    created_at: Timestamp,
    mode: Mode,
    force: bool,
    plan_hash: PlanHash,
    plan: Plan,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    lookups: Vec<formwork_forma_model::Lookup>,
    /// Of a destroy: its [`declared_roots`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    roots: Vec<Json>,
    /// The files of a merged forma, and those that it leaves out.
    #[serde(default, skip_serializing_if = "Composition::is_empty")]
    composition: Composition,
}

/// The encrypted inputs that only the plan of a forma has.
#[derive(Default, Serialize, Deserialize)]
struct SealedPart {
    /// The stacks whose rows it needs.
    stacks: BTreeSet<StackId>,
    /// The owners of its stacks at planning time.
    #[serde(default)]
    owners: Option<Owners>,
    /// The origin of its request. Another environment may have come to use a target that it changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    origin: Option<Origin>,
    /// The extent to which rules checked it when it was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rule_checks: Option<formwork_deploy::assess::rules::RuleChecks>,
    /// The effects of its request, which are authorised again for whoever applies it.
    #[serde(default)]
    effects: Effects,
    /// The answers that its lookups of its own stacks had before the plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier_outputs: Vec<formwork_forma_model::Lookup>,
    /// The request of a destroy, which needs no other inputs but its assumptions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    destroy: Option<SavedDestroy>,
    /// The plan to run, if the readable one conceals live values that contain a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sealed_plan: Option<Plan>,
    /// The whole steps of the readable plan's targets, by their positions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    target_steps: Vec<(usize, Json)>,
}

/// A plan file after it was authenticated and decrypted.
struct PlanFile {
    public: PublicPart,
    secrets: SecretSlots,
    inputs: SavedInputs,
    rest: SealedPart,
    /// The plan as it is readable in the file, if `public` has been given the sealed one.
    concealed: Option<Plan>,
}

impl Formae {
    /// Plans a forma and returns the contents of a plan file for [`apply_plan_file`](Self::apply_plan_file). Nothing
    /// is changed.
    ///
    /// A plan that a guard has rejected gets no file: the checks that need the forma are not repeated when it is applied.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `DRIFTED` for a plan that an apply would reject.
    pub fn seal_plan<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ApplyForma,
    ) -> BoxFuture<'a, Result<(PlannedForma, Option<String>), ControlError>> {
        Box::pin(self.seal_plan_for(principal, request, Intent::Save))
    }

    /// [`seal_plan`](Self::seal_plan), for a file or for a review.
    pub fn seal_plan_for<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ApplyForma,
        intent: Intent,
    ) -> BoxFuture<'a, Result<(PlannedForma, Option<String>), ControlError>> {
        Box::pin(async move {
            let project = formwork_access::authorise::project_of(principal, request.project_id.as_ref())?;
            let after_operation = self.pipeline.assessor.latest_operation(&project).await?;
            let mut earlier_outputs = self.lookups.own_outputs(&project, &request.forma).await?;
            let Narrowed { request, unchanged } = narrow(self, principal, &project, request, intent).await?;
            let request = &*request;
            earlier_outputs.retain(|earlier| request.forma.lookups.iter().any(|own| own.asks_as(earlier)));
            let caller = &self.planner.authorise(principal, &project, Purpose::Plan, &request.forma).await?;
            let preview = self.assess_forma(caller, &project, request, unchanged, intent).await?.preview();
            if !ModuleDecisions::are_all_planned(&preview.prepared, &request.options.decisions) {
                return Err(ControlError::validation(
                    "A saved plan cannot include decisions about `unknown_outcomes`: give them when you apply it.",
                ));
            }
            let of_rows = preview.prepared.rows.iter().map(|row| row.stack.clone());
            let loaded_stacks =
                of_rows.chain(preview.shown.plan.stacks.iter().map(|stack| stack.id.clone())).collect();
            let concealed = preview
                .prepared
                .stack_secrets
                .concealed_plan(&preview.shown.plan, |step| step.row.existing().is_some());
            let snapshot =
                plan_snapshot(&self.pipeline, &self.services.catalog, request, &preview.prepared).await?;
            let (shown, mut inputs, secrets) = self.pipeline.assessor.save(preview, after_operation).await?;
            let planned = PlannedForma {
                lookups: request.forma.lookups.clone(),
                composition: request.forma.composition(),
                snapshot,
                ..shown.into()
            };
            if planned.is_rejected {
                return Ok((planned, None));
            }
            let stacks = stacks_labelled(&self.services, &project, &labels_of(&planned.plan)).await?;
            let sealed_plan = concealed.is_some().then(|| Plan::clone(&planned.plan));
            let public = PublicPart {
                formwork_plan: FORMAT,
                composition: planned.composition.clone(),
                lookups: request.forma.lookups.clone(),
                roots: Vec::new(),
                instance: self.services.key.id(),
                project_id: project,
                created_at: self.services.clock.now(),
                mode: request.mode,
                force: request.options.force,
                plan_hash: planned.hash,
                plan: concealed.unwrap_or_else(|| Plan::clone(&planned.plan)),
            };
            let PlannedForma { plan, changes, .. } = &planned;
            inputs.assumed.reads =
                self.lookups.reads_to_repeat(caller, &request.forma, &request.options, plan, changes).await?;
            let own = SealedPart {
                stacks: loaded_stacks,
                owners: Owners::from_origin(&request.origin(), NamedStack::docs(&stacks)),
                origin: Some(request.origin()),
                rule_checks: planned.rule_checks,
                effects: caller.effects(),
                earlier_outputs,
                destroy: None,
                sealed_plan,
                target_steps: Vec::new(),
            };
            let text = self.seal_parts(public, &secrets, Saved { inputs, own })?;
            Ok((planned, Some(text)))
        })
    }

    /// Plans a destroy and returns the contents of a plan file, as [`seal_plan`](Self::seal_plan) does.
    ///
    /// # Errors
    /// As [`destroy`](Self::destroy).
    pub fn seal_destroy<'a>(
        &'a self,
        principal: &'a Principal,
        request: DestroyForma,
    ) -> BoxFuture<'a, Result<(PlannedForma, Option<String>), ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), DESTROY).await?;
            let after_operation = self.pipeline.assessor.latest_operation(&project).await?;
            let planned = self.destroy_once(principal, &request, Intent::Save).await?.planned;
            if planned.is_rejected {
                return Ok((planned, None));
            }
            let public = PublicPart {
                formwork_plan: FORMAT,
                composition: planned.composition.clone(),
                lookups: Vec::new(),
                roots: declared_roots(&request, &planned.plan),
                instance: self.services.key.id(),
                project_id: planned.plan.project.clone(),
                created_at: self.services.clock.now(),
                mode: Mode::Reconcile,
                force: false,
                plan_hash: planned.hash,
                plan: Plan::clone(&planned.plan),
            };
            let destroy = Some(SavedDestroy::from_request(request, self.pipeline.versions.saved()));
            let assumed = self
                .pipeline
                .assessor
                .assumed_history(&planned.plan, &planned.changes, after_operation)
                .await?;
            let saved = Saved {
                inputs: SavedInputs { assumed, ..SavedInputs::default() },
                own: SealedPart { destroy, rule_checks: planned.rule_checks, ..SealedPart::default() },
            };
            Ok((planned, Some(self.seal_parts(public, &SecretSlots::new(), saved)?)))
        })
    }

    /// Writes the text of a plan file: the public part, then each secret and the rest, encrypted.
    fn seal_parts(
        &self,
        public: PublicPart,
        secrets: &SecretSlots,
        mut rest: Saved<SealedPart>,
    ) -> Result<String, ControlError> {
        let mut document = serde_json::to_value(public).map_err(|_| unwritable())?;
        for (at, step) in document["plan"]["steps"].as_array_mut().into_iter().flatten().enumerate() {
            if step["type_name"] == TARGET_TYPE {
                let readable =
                    READABLE_OF_TARGETS.into_iter().map(|name| (name, step[name].clone())).collect();
                rest.own.target_steps.push((at, std::mem::replace(step, readable)));
            }
        }
        let seal = |under: &Json, slot: &str, value: &[u8]| {
            self.services.key.seal(&associated_data(under, slot), value)
        };
        let slots = secrets.iter().map(|(slot, secret)| {
            (slot.clone(), seal(&document, slot.as_str(), secret.expose().to_string().as_bytes()))
        });
        let slots: Vec<(SlotId, Sealed)> = slots.collect();
        document[SLOTS] = serde_json::to_value(slots).map_err(|_| unwritable())?;
        // Bound to everything written so far, so that removing a secret is detected too.
        let rest = serde_json::to_vec(&rest).map_err(|_| unwritable())?;
        document[REST] = Json::from(seal(&document, REST, &rest).as_str());
        Ok(format!("{document:#}\n"))
    }

    /// Applies a plan file exactly as it was planned.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a file that is not a plan, was damaged or edited, or belongs to another project;
    /// `SECRET_NOT_DECRYPTABLE` for one from another instance; `PLAN_OUTDATED` if the state has changed since
    /// planning; `FORBIDDEN`, `OPERATION_IN_PROGRESS`.
    pub fn apply_plan_file<'a>(
        &'a self,
        principal: &'a Principal,
        request: ApplyPlanFile,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            let PlanFile { public, secrets, mut inputs, rest, .. } = self.decode_plan_file(&request.text)?;
            if let Some(named) = request.project_id.filter(|named| *named != public.project_id) {
                let message =
                    format!("The plan belongs to the project '{}', not to '{named}'.", public.project_id);
                return Err(ControlError::validation(message));
            }
            let assessor = &self.pipeline.assessor;
            let options = assessor
                .options_of_saved(&inputs, &public.project_id, public.created_at, &request.options)
                .await?;
            let options = RequestOptions { dry_run: request.simulate || request.options.dry_run, ..options };
            // A saved destroy is planned again, and must come to the same hash.
            if let Some(saved) = rest.destroy {
                self.pipeline.versions.restore(saved.versions.as_ref()).await?;
                let options = RequestOptions { plan_hash: Some(public.plan_hash), ..options };
                let destroy =
                    saved.into_request(&public.project_id, options).ok_or_else(of_another_version)?;
                return self
                    .destroy(principal, &DestroyForma { simulate: request.simulate, ..destroy })
                    .await;
            }
            let project =
                self.authoriser.project_to_write(principal, Some(&public.project_id), APPLY).await?;
            let labels = labels_of(&public.plan);
            let purpose = if request.simulate { Purpose::Plan } else { Purpose::Apply };
            let caller = &self.planner.authorise_stacks(principal, &project, purpose, labels.clone()).await?;
            // Whoever applies the file needs all permissions that its plan needed.
            caller.authorise(rest.effects).await?;
            self.pipeline.assessor.restore_versions(&public.plan, &inputs).await?;
            sign_policies(&self.services, caller, &project, &mut inputs.records).await?;
            check_project_exists(&self.services, &project).await?;
            // Another project or environment may have come to own its stacks, or to use its targets.
            if let Some(owners) = &rest.owners {
                owners.check_unchanged(&NamedStack::docs(
                    &stacks_labelled(&self.services, &project, &labels).await?,
                ))?;
            }
            if let Some(origin) = &rest.origin {
                origin.check_shared(shared_targets(&self.services, caller, origin, &public.plan).await?)?;
            }
            let mut rows = Vec::new();
            for stack in &rest.stacks {
                rows.extend(progress::during(Phase::LoadingState, self.services.reader.rows(stack)).await?);
            }
            let mut prepared = inputs.into_prepared(public.plan.into(), public.plan_hash, secrets, rows);
            let intent = Intent::of_simulation(request.simulate);
            // If the plan asks for a restore after a failure, prepare what that needs.
            self.restorer.arm(caller, &mut prepared, &options, intent).await?;
            let request = AssessRequest { caller, options: &options, intent };
            let assessed = assessor.assess(prepared, request, &self.lookups).await?;
            let mut applied = show_or_start(&self.pipeline, assessed, OperationKind::Update).await?;
            self.restorer.clone().attend_started(&applied);
            applied.planned.lookups = public.lookups;
            applied.planned.composition = public.composition;
            Ok(applied)
        })
    }

    /// Shows a plan file whatever the state is now, without calling a provider.
    ///
    /// # Errors
    /// As [`apply_plan_file`](Self::apply_plan_file), except `PLAN_OUTDATED`.
    pub fn show_plan_file<'a>(
        &'a self,
        principal: &'a Principal,
        text: &'a str,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(async move {
            let PlanFile { public, inputs, rest, concealed, .. } = self.decode_plan_file(text)?;
            let project = formwork_access::authorise::project_of(principal, Some(&public.project_id))?;
            let caller = self
                .planner
                .authorise_stacks(principal, &project, Purpose::Plan, labels_of(&public.plan))
                .await?;
            caller.authorise(rest.effects).await?;
            let plan = concealed.unwrap_or(public.plan);
            let changes = past_changes(&self.services, &plan, &StoredSettings::default());
            let planned = PlannedForma::past(plan.into(), public.plan_hash, changes);
            Ok(PlannedForma {
                lookups: public.lookups,
                composition: public.composition,
                refresh: inputs.refresh,
                rule_checks: rest.rule_checks,
                ..planned
            })
        })
    }

    /// Parses a plan file, checks its version, instance and integrity, and decrypts its secret parts.
    fn decode_plan_file(&self, text: &str) -> Result<PlanFile, ControlError> {
        let mut document: Json = read_stored(text).map_err(|_| refused("it is not a Formwork plan"))?;
        let format = document[MARK].as_u64();
        match format {
            Some(1..=FORMAT) => {}
            Some(_) => return Err(of_another_version()),
            None => return Err(refused("it is not a Formwork plan")),
        }
        let edited = || refused("it was damaged or edited; plan again");
        let instance: KeyId = serde_json::from_value(document["instance"].clone()).map_err(|_| edited())?;
        if instance != self.services.key.id() {
            return Err(ControlError::new(
                ErrorCode::PlanFromAnotherInstance,
                "The plan file was made by another instance: only the instance that made a plan can apply \
                 it. If the instance key was rotated, plan again.",
            ));
        }
        // Remove the parts in reverse order of writing, since each is bound to the document without it.
        let rest = document.as_object_mut().and_then(|members| members.shift_remove(REST));
        let rest: Sealed = serde_json::from_value(rest.unwrap_or_default()).map_err(|_| edited())?;
        let rest =
            self.services.key.open_own(&associated_data(&document, REST), &rest).map_err(|_| edited())?;
        let slots = document.as_object_mut().and_then(|members| members.shift_remove(SLOTS));
        let slots: Vec<(SlotId, Sealed)> =
            serde_json::from_value(slots.unwrap_or_default()).map_err(|_| edited())?;
        let mut secrets = SecretSlots::new();
        for (slot, sealed) in &slots {
            let opened = self
                .services
                .key
                .open_own(&associated_data(&document, slot.as_str()), sealed)
                .map_err(|_| edited())?;
            let secret = serde_json::from_slice(opened.expose()).map_err(|_| edited())?;
            secrets.insert(slot.clone(), Secret::new(secret));
        }
        let saved = read_stored(&String::from_utf8_lossy(rest.expose())).map_err(|_| of_another_version())?;
        let Saved { mut inputs, own: mut rest } =
            Saved::<SealedPart>::decode(&saved).map_err(|_| of_another_version())?;
        for (at, step) in std::mem::take(&mut rest.target_steps) {
            *document.pointer_mut(&format!("/plan/steps/{at}")).ok_or_else(edited)? = step;
        }
        let mut public: PublicPart = serde_json::from_value(document).map_err(|_| of_another_version())?;
        let concealed = rest.sealed_plan.take().map(|plan| std::mem::replace(&mut public.plan, plan));
        if public.plan.format != PLAN_FORMAT {
            return Err(of_another_version());
        }
        // Documents with the same canonical digest may still hold different plans.
        if public.plan.hash() != public.plan_hash {
            return Err(edited());
        }
        inputs.assumed.outputs = assumed_outputs(&public.plan, &public.lookups, &rest.earlier_outputs);
        Ok(PlanFile { public, secrets, inputs, rest, concealed })
    }
}

fn refused(why: &str) -> ControlError {
    ControlError::validation(format!("The plan file can't be used: {why}."))
}

fn of_another_version() -> ControlError {
    refused("it was made by another version of Formwork; plan again")
}

fn unwritable() -> ControlError {
    ControlError::new(ErrorCode::InternalError, "The plan can't be written.")
}

/// The associated data of an encrypted part: the digest of the file as written before it, and the part's name.
fn associated_data(before: &Json, place: &str) -> Vec<u8> {
    format!("plan-file:{}:{place}", sha256_hex(&canonical_bytes(before))).into_bytes()
}
