//! Creates, updates and deletes an object: plans with the final values, records the start, applies, and interprets the
//! provider's response.
//!
//! A tainted object was left by a failed create. It is reported with its id, so that it stays in the state.
//! An object's notes are Formwork's own data beside the provider's state. A create fails if its object exists, unless
//! the host or the declaration lets it take over that.

use super::Bridge;
use super::existing::{Found, Lookup, Setting, with_takeover};
use super::expiry::start_of_lifetime;
use super::jobs::Job;
use super::new_parents::Origin;
use super::opinion::plan;
use super::read_back::note_read_forms;
use crate::calls::{Applied, Copies, Planned, ProviderSession};
use crate::failure::Failure;
use crate::local_files::{SeenFile, not_deleted};
use crate::object::{ImportKey, Notes, Object};
use crate::object_names::{FILENAME, usual_type};
use crate::receipts::{ChangeOutcome, ChangeStart};
use crate::type_facts::{ExistenceProbe, FACTS};
use crate::value::changes::same;
use crate::value::{Value, omitted};
use formwork_core_model::Overwrites;
use formwork_model::{FindingCode, Json, NativeId, OperationErrorCode as Code, Secret, TypeName};
use formwork_plugin::{CreateRequest, DeleteRequest, Operation, Private, ProgressResult, UpdateRequest};

const MAY_BE_LEFT: &str =
    "The provider returned no object, but may have left part of one; check before you apply again.";

/// A change that Formwork asked for.
#[expect(clippy::large_enum_variant, reason = "there is one for each running change")]
pub(super) enum Change {
    Create(CreateRequest),
    Update(UpdateRequest, Option<Private>),
    Delete(DeleteRequest, Option<Private>),
}

impl Change {
    pub(super) fn operation(&self) -> Operation {
        match self {
            Self::Create(_) => Operation::Create,
            Self::Update(..) => Operation::Update,
            Self::Delete(..) => Operation::Delete,
        }
    }

    /// The object's type, and its target's configuration.
    pub(super) fn type_and_target(&self) -> (&TypeName, &Secret<Json>) {
        match self {
            Self::Create(request) => (&request.resource_type, &request.target_config),
            Self::Update(request, _) => (&request.resource_type, &request.target_config),
            Self::Delete(request, _) => (&request.resource_type, &request.target_config),
        }
    }
}

impl Bridge {
    /// Applies a change. An `Err` means that nothing was sent.
    pub(super) async fn apply_change(&self, job: &Job, change: &Change) -> Result<ChangeOutcome, Failure> {
        match change {
            Change::Create(request) => self.create_object(job, request).await,
            Change::Update(request, private) => self.update_object(job, request, private.as_ref()).await,
            Change::Delete(request, private) => self.delete_object(job, request, private.as_ref()).await,
        }
    }

    /// Plans and applies a create. If it fails without returning an object, looks for one that it may have left.
    async fn create_object(&self, job: &Job, request: &CreateRequest) -> Result<ChangeOutcome, Failure> {
        let CreateRequest { resource_type, target_config, secret_paths, .. } = request;
        let mut properties = request.properties.clone().into_exposed();
        let overwrites = Overwrites::take_from(&mut properties);
        let copies = Copies::take_from(&mut properties);
        let properties = Secret::new(properties);
        let properties = properties.expose();
        let (mut session, declared) =
            self.session_for(resource_type, target_config, properties, &[], secret_paths).await?;
        session.copies = copies;
        // A create is planned and applied against a null prior state.
        let nothing = Object::default();
        let planned = match self.0.recent_plans.take(&session, &declared) {
            Some(planned) => planned,
            None => plan(&mut session, &nothing, &declared, None).await?,
        };
        let origin = Origin::new(job.operation.clone(), &request.target_config);
        let parents = &self.0.jobs.new_parents;
        let provider_type = session.kind.name.clone();
        let setting = Setting::from_config(&session, &planned.config)
            .filter(|setting| !parents.has(&origin, &provider_type, setting.parent()));
        // A setting of a new parent needs no lookup.
        let lookup = Lookup::from_config(&session, &planned.config)
            .filter(|lookup| setting.is_some() || !matches!(lookup, Lookup::Setting(_)));
        let name = lookup.as_ref().map(|lookup| lookup.name(&session, &planned));
        // Of two creates with one name, the second must see the first's object, or it would claim it.
        let mut _turn = None;
        let mut found = Found::Nothing { absent: None };
        if let (Some(lookup), Some(name)) = (&lookup, &name) {
            _turn = Some(self.0.jobs.lock_name(name).await);
            found = match self.0.recent_plans.take_found(&session, name) {
                Some(found) => found,
                None => Box::pin(self.look(lookup, &session, &planned, &request.target_config)).await,
            };
            if let Found::Other { import_id, state } = &found {
                let is_own = overwrites.is_own(properties)
                    || parents.has_named(&origin, name)
                    || parents.has_parent_of(&origin, &provider_type, state);
                let is_forced = overwrites.is_forced && import_id.is_none();
                if !is_own && !is_forced {
                    return Ok(already_exists(import_id.as_deref()));
                }
            }
        }
        let absent = if let Found::Nothing { absent } = &found { absent.clone() } else { None };
        let start = ChangeStart { absent, hidden: declared.notes(&planned.object.state).hidden };
        let created_at = start_of_lifetime(&provider_type);
        let answer = job.apply(&mut session, &nothing, &planned, start.clone()).await?;
        let unique = job.token.to_string();
        let (message, is_answered) = match answer {
            Ok(Applied { mut object, errors }) if !object.state.is_null() => {
                let token = Some(job.token);
                let sent = object.notes.sent.clone();
                object.notes = Notes { sent, token, created_at, ..declared.notes(&object.state) };
                let existed = match found {
                    Found::Nothing { .. } => lookup
                        .is_none_or(|lookup| lookup.was_about(&object, &planned.config))
                        .then_some(false),
                    // The type is not known to overwrite, unless the new object turns out to be a setting.
                    Found::Unknown
                        if ExistenceProbe::from_config(&provider_type, &planned.config).is_none() =>
                    {
                        object.notes.may_have_replaced =
                            setting.is_some_and(|setting| setting.is_id_of(&object));
                        Some(false)
                    }
                    Found::Unknown | Found::Expected => None,
                    Found::Equal | Found::Other { .. } => Some(true),
                };
                tracing::debug!(
                    target: "formwork::inference",
                    provider_type, ?existed,
                    "judged whether a create took over an object"
                );
                if existed == Some(false) || parents.has_parent_of(&origin, &provider_type, &object.state) {
                    parents.add(origin, &provider_type, &object.state, name);
                } else if existed == Some(true) {
                    object.notes.taken_over_in.clone_from(&job.step);
                    object.notes.was_as_declared = matches!(found, Found::Equal);
                } else {
                    object.notes.maybe_taken_over_in.clone_from(&job.step);
                }
                let native_id = session.native_id(&object, &unique);
                return Ok(if errors.is_empty() {
                    note_read_forms(&session, &planned, None, &mut object).await;
                    succeeded(&session, Operation::Create, native_id, &object)
                } else {
                    tainted(&session, native_id, &object, Failure::Rejected(errors).to_string())
                });
            }
            Ok(Applied { errors, .. }) if errors.is_empty() => {
                ("The create reported no error".to_owned(), true)
            }
            Ok(Applied { errors, .. }) => (Failure::Rejected(errors).to_string(), true),
            Err(failure) => (failure.to_string(), false),
        };
        // The provider may have crashed or been stopped, so this may be another process.
        let mut leftover = None;
        // An object that "already exists" is somebody else's, and was created since the lookup.
        if start.absent.is_some()
            && !message.to_lowercase().contains("already")
            && let Ok(mut again) = self.session(session.kind.clone(), &request.target_config).await
        {
            leftover = claim_leftover(&mut again, &start, &unique, &message).await;
        }
        // `InternalFailure` reports an unknown outcome, and `InvalidRequest` a definite failure.
        Ok(match leftover {
            Some(Some(outcome)) => outcome,
            _ if !is_answered => failed(Operation::Create, Code::InternalFailure, message),
            Some(None) => failed(Operation::Create, Code::InvalidRequest, message),
            None => failed(
                Operation::Create,
                Code::InvalidRequest,
                format!("{}. {MAY_BE_LEFT}", message.trim_end_matches('.')),
            ),
        })
    }

    /// Plans and applies an update. Fails without sending it if the provider's plan has become a replacement.
    async fn update_object(
        &self,
        job: &Job,
        request: &UpdateRequest,
        private: Option<&Private>,
    ) -> Result<ChangeOutcome, Failure> {
        let UpdateRequest { resource_type, target_config, secret_paths, .. } = request;
        let mut properties = request.desired_properties.clone().into_exposed();
        let copies = Copies::take_from(&mut properties);
        let properties = Secret::new(properties);
        let properties = properties.expose();
        let (mut session, declared) =
            self.session_for(resource_type, target_config, properties, &[], secret_paths).await?;
        session.copies = copies;
        let native_id = request.native_id.clone();
        let Some(mut prior) = session.find(&native_id, private).await? else {
            return Ok(failed(Operation::Update, Code::NotFound, "the object no longer exists"));
        };
        let planned = plan(&mut session, &prior, &declared, None).await?;
        if let Some(path) = planned.replace_paths.first() {
            return Err(Failure::rejected(format!(
                "the provider now wants to replace the object because of `{path}`, so nothing was changed; plan again"
            )));
        }
        // The provider plans no change, so nothing is sent and only the notes are refreshed.
        if same(&prior.state, &planned.object.state) {
            let Notes { hidden, config, .. } = declared.notes(&prior.state);
            prior.notes = Notes { hidden, config, token: None, ..prior.notes };
            return Ok(succeeded(&session, Operation::Update, native_id, &prior));
        }
        let Applied { mut object, errors } =
            match job.apply(&mut session, &prior, &planned, ChangeStart::default()).await? {
                Ok(applied) => applied,
                Err(failure) => {
                    return Ok(failed(Operation::Update, Code::InternalFailure, failure.to_string()));
                }
            };
        if errors.is_empty() && !object.state.is_null() {
            let token = Some(job.token);
            let sent = object.notes.sent.clone();
            let taken_over_in = prior.notes.taken_over_in.take();
            let maybe_taken_over_in = prior.notes.maybe_taken_over_in.take();
            object.notes =
                Notes { sent, token, taken_over_in, maybe_taken_over_in, ..declared.notes(&object.state) };
            object.notes.created_at = prior.notes.created_at;
            object.notes.may_have_replaced = prior.notes.may_have_replaced;
            note_read_forms(&session, &planned, Some(&prior), &mut object).await;
            return Ok(succeeded(&session, Operation::Update, native_id, &object));
        }
        let message = if errors.is_empty() {
            "the object vanished during the update".to_owned()
        } else {
            Failure::Rejected(errors).to_string()
        };
        // Even an unchanged state does not prove that nothing changed: the next read decides.
        let mut outcome = failed(Operation::Update, Code::NotStabilized, message);
        if !object.state.is_null() {
            object.notes.sent = prior.notes.sent;
            object.notes.hidden.extend(&declared.notes(&object.state).hidden);
            outcome.stored = Some(session.stored(&object));
        }
        Ok(outcome)
    }

    /// Applies a delete. A rollback keeps an object that its create took over, or may have taken over.
    async fn delete_object(
        &self,
        job: &Job,
        request: &DeleteRequest,
        private: Option<&Private>,
    ) -> Result<ChangeOutcome, Failure> {
        let mut session = self.session(self.kind(&request.resource_type)?, &request.target_config).await?;
        let deleted =
            ChangeOutcome { result: ProgressResult::deleted(request.native_id.clone()), stored: None };
        let Some(mut prior) = session.find(&request.native_id, private).await? else { return Ok(deleted) };
        if has_movable_stages(&session.kind.name, &prior) {
            let Some(present) = session.read(&prior).await? else { return Ok(deleted) };
            prior = present;
        }
        if job.operation.as_ref().is_some_and(|id| id.as_str().ends_with("_restore")) {
            spare_contents(&session.kind.name, &mut prior);
        }
        // A delete in the step that created the object is a rollback.
        if job.step.is_some() && job.step == prior.notes.taken_over_in {
            let message = "the object existed before its create, so it was not deleted";
            return Ok(failed(Operation::Delete, Code::AlreadyExists, message));
        }
        // It stays in the state, with the objects that it needs, so that a destroy can still delete them all.
        if job.step.is_some() && job.step == prior.notes.maybe_taken_over_in {
            return Err(Failure::rejected(
                "kept, because it may have existed before this operation. Destroy it, or run `formwork state rm`",
            ));
        }
        let planned = if self.0.installed.index.capabilities.plan_destroy {
            session.plan(&prior, Value::Null).await?
        } else {
            Planned::deletion(&prior)
        };
        let file = match prior.state.get(FILENAME) {
            Value::String(name) if usual_type(&session.kind.name) == "local_file" => {
                let target = self.target(&request.target_config)?;
                SeenFile::at(self.directory(&target).join(name))
            }
            _ => None,
        };
        let (code, message) = match job.apply(&mut session, &prior, &planned, ChangeStart::default()).await? {
            Ok(Applied { errors, .. }) if !errors.is_empty() => {
                (Code::InvalidRequest, Failure::Rejected(errors).to_string())
            }
            Ok(_) if file.as_ref().is_some_and(SeenFile::is_untouched) => {
                let message = not_deleted(file.as_ref().as_slice(), false);
                return Ok(failed(Operation::Delete, Code::InvalidRequest, message));
            }
            Ok(Applied { object, .. }) if object.state.is_null() => return Ok(deleted),
            Ok(_) => (Code::InvalidRequest, "the provider reported no error, but kept the object".to_owned()),
            Err(failure) => (Code::InternalFailure, failure.to_string()),
        };
        // Some providers fail to delete an object that is gone already.
        let is_gone = session.process.is_usable() && matches!(session.read(&prior).await, Ok(None));
        Ok(if is_gone { deleted } else { failed(Operation::Delete, code, message) })
    }
}

/// Whether an object is a secret's version with stages of the user's own.
fn has_movable_stages(provider_type: &str, object: &Object) -> bool {
    let Some(fact) = FACTS.movable_stages.for_type(provider_type) else { return false };
    let is_own = |stage: &Value| matches!(stage, Value::String(name) if *name != fact.standard);
    matches!(object.state.get(&fact.attribute), Value::Set(stages) if stages.iter().any(is_own))
}

/// Switches off the attributes by which providers let a delete take an object's contents along. A restore keeps a new bucket that has
/// gained data.
fn spare_contents(provider_type: &str, object: &mut Object) {
    let Value::Map(attributes) = &mut object.state else { return };
    let Some(forcing) = FACTS.forced_deletes.for_type(provider_type) else { return };
    for name in &forcing.attributes {
        if let Some(Value::Bool(forces)) = attributes.get_mut(name) {
            *forces = false;
        }
    }
}

/// Looks for an object that a failed or interrupted create left behind. An object whose identity was absent before
/// belongs to that create, and becomes tainted. `Some(None)` means that there is none, and `None` that it cannot be
/// known.
pub(super) async fn claim_leftover(
    session: &mut ProviderSession,
    start: &ChangeStart,
    unique: &str,
    message: &str,
) -> Option<Option<ChangeOutcome>> {
    let key = match start.absent.clone()? {
        Json::String(id) => ImportKey::Id(id),
        identity => ImportKey::Identity(identity),
    };
    let found = session.import(key).await.ok()?;
    Some(found.map(|mut object| {
        object.notes.hidden = start.hidden.clone();
        tainted(session, session.native_id(&object, unique), &object, message.to_owned())
    }))
}

/// An object's properties as the host gets them: without secrets, and with the output that reports a takeover.
fn reported_properties(session: &ProviderSession, object: &Object) -> Json {
    let properties = omitted::redacted(&session.kind.schema.block, &object.state, &object.notes.hidden);
    with_takeover(session.with_address(properties), object)
}

/// The outcome of a successful change, with the provider's warnings as its message.
fn succeeded(
    session: &ProviderSession,
    operation: Operation,
    native_id: NativeId,
    object: &Object,
) -> ChangeOutcome {
    let mut result = ProgressResult::success(operation, native_id, reported_properties(session, object));
    result.status_message = Some(session.warnings.join("; ")).filter(|warnings| !warnings.is_empty());
    ChangeOutcome { result, stored: Some(session.stored(object)) }
}

/// The outcome of a create that failed but left an object.
fn tainted(
    session: &ProviderSession,
    native_id: NativeId,
    object: &Object,
    message: String,
) -> ChangeOutcome {
    let mut result = ProgressResult::failure(Operation::Create, Code::NotStabilized, message);
    result.native_id = Some(native_id);
    result.resource_properties = Some(reported_properties(session, object));
    ChangeOutcome { result, stored: Some(session.stored(object)) }
}

/// The outcome of a create that has found somebody else's object.
fn already_exists(import_id: Option<&str>) -> ChangeOutcome {
    let mut outcome =
        failed(Operation::Create, Code::AlreadyExists, FindingCode::AlreadyExists.message(None));
    outcome.result.native_id = import_id.map(NativeId::new);
    outcome
}

/// The outcome of a failed change that has no state to store.
pub(super) fn failed(operation: Operation, code: Code, message: impl Into<String>) -> ChangeOutcome {
    ChangeOutcome { result: ProgressResult::failure(operation, code, message), stored: None }
}
