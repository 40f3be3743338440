//! Creates, updates and deletes: plan with final values, record the start, apply, and judge the answer.

use super::Bridge;
use super::existing::{Probe, with_takeover};
use super::jobs::Job;
use super::opinion::plan;
use crate::calls::{Applied, Planned, Session};
use crate::declared::Declared;
use crate::failure::Failure;
use crate::object::{ImportKey, Notes, Object};
use crate::receipts::{Outcome, Start};
use crate::value::changes::same;
use crate::value::{Value, omitted, state_json};
use formwork_model::{Json, NativeId, OperationErrorCode as Code, Secret, TypeName};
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
    pub(super) fn place(&self) -> (&TypeName, &Secret<Json>) {
        match self {
            Self::Create(request) => (&request.resource_type, &request.target_config),
            Self::Update(request, _) => (&request.resource_type, &request.target_config),
            Self::Delete(request, _) => (&request.resource_type, &request.target_config),
        }
    }
}

impl Bridge {
    /// Makes a change. An `Err` means that nothing was sent.
    pub(super) async fn make(&self, job: &Job, change: &Change) -> Result<Outcome, Failure> {
        match change {
            Change::Create(request) => self.make_object(job, request).await,
            Change::Update(request, private) => self.change_object(job, request, private.as_ref()).await,
            Change::Delete(request, private) => self.remove_object(job, request, private.as_ref()).await,
        }
    }

    async fn make_object(&self, job: &Job, request: &CreateRequest) -> Result<Outcome, Failure> {
        let kind = self.kind(&request.resource_type)?;
        let declared = Declared::new(&kind, request.properties.expose(), &[], &request.secret_paths)?;
        let mut session = self.session_for(kind, &request.target_config, request.properties.expose()).await?;
        session.conceal(request.properties.expose(), &request.secret_paths);
        let nothing = Object::default();
        let planned = match self.0.recent_plans.take(&session, &declared) {
            Some(planned) => planned,
            None => plan(&mut session, &nothing, &declared, None).await?,
        };
        let identity = declared_identity(&session, &declared.config);
        // Of two creates with one identity, the second must see the first's object, or it would claim it.
        let _turn = self.0.jobs.turn_for(&session.kind.name, identity.as_ref()).await;
        let probe = Probe::of(&session.kind.name);
        let relies_on_identity = identity.is_some() && probe.is_some_and(Probe::yields_to_identity);
        let exists = match probe {
            Some(probe) if !relies_on_identity => {
                self.exists(probe, &session, &planned, &request.target_config).await
            }
            _ => Some(false),
        };
        let existed = exists == Some(true);
        let start = Start { absent: identity, existed, hidden: declared.notes(&planned.object.state).hidden };
        let (start, answer) = job.apply(&mut session, &nothing, &planned, start).await?;
        let unique = job.token.to_string();
        let (message, is_answered) = match answer {
            Ok(Applied { mut object, errors }) if !object.state.is_null() => {
                let taken_over_in = if start.existed { job.step.clone() } else { None };
                let token = Some(job.token);
                let sent = object.notes.sent.clone();
                object.notes = Notes { sent, token, taken_over_in, ..declared.notes(&object.state) };
                // A lookup that has failed does not show that there was no object.
                if !start.existed && (exists.is_none() || relies_on_identity && start.absent.is_none()) {
                    object.notes.maybe_taken_over_in.clone_from(&job.step);
                }
                let native_id = session.native_id(&object, &unique);
                return Ok(if errors.is_empty() {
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
        if start.absent.is_some()
            && let Ok(mut again) = self.session(session.kind.clone(), &request.target_config).await
        {
            leftover = claim_leftover(&mut again, &start, &unique, &message).await;
        }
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

    async fn change_object(
        &self,
        job: &Job,
        request: &UpdateRequest,
        private: Option<&Private>,
    ) -> Result<Outcome, Failure> {
        let kind = self.kind(&request.resource_type)?;
        let properties = request.desired_properties.expose();
        let declared = Declared::new(&kind, properties, &[], &request.secret_paths)?;
        let mut session = self.session_for(kind, &request.target_config, properties).await?;
        session.conceal(properties, &request.secret_paths);
        let native_id = request.native_id.clone();
        let Some(mut prior) = session.find(&native_id, private).await? else {
            return Ok(failed(Operation::Update, Code::NotFound, "the object no longer exists".to_owned()));
        };
        let planned = plan(&mut session, &prior, &declared, None).await?;
        if let Some(path) = planned.replace_paths.first() {
            return Err(Failure::rejected(format!(
                "the provider now wants to replace the object because of `{path}`, so nothing was changed; plan again"
            )));
        }
        if same(&prior.state, &planned.object.state) {
            let Notes { sent, write_only, taken_over_in, maybe_taken_over_in, .. } = prior.notes;
            prior.notes = Notes {
                sent,
                write_only,
                taken_over_in,
                maybe_taken_over_in,
                ..declared.notes(&prior.state)
            };
            return Ok(succeeded(&session, Operation::Update, native_id, &prior));
        }
        let Applied { mut object, errors } =
            match job.apply(&mut session, &prior, &planned, Start::default()).await?.1 {
                Ok(applied) => applied,
                Err(failure) => {
                    return Ok(failed(Operation::Update, Code::InternalFailure, failure.to_string()));
                }
            };
        if errors.is_empty() && !object.state.is_null() {
            let token = Some(job.token);
            let sent = object.notes.sent.clone();
            let Notes { taken_over_in, maybe_taken_over_in, .. } = prior.notes;
            object.notes =
                Notes { sent, token, taken_over_in, maybe_taken_over_in, ..declared.notes(&object.state) };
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

    async fn remove_object(
        &self,
        job: &Job,
        request: &DeleteRequest,
        private: Option<&Private>,
    ) -> Result<Outcome, Failure> {
        let mut session = self.session(self.kind(&request.resource_type)?, &request.target_config).await?;
        let deleted = Outcome { result: ProgressResult::deleted(request.native_id.clone()), stored: None };
        let Some(prior) = session.find(&request.native_id, private).await? else { return Ok(deleted) };
        if job.step.is_some() && job.step == prior.notes.taken_over_in {
            let message = "the object existed before its create, so it was not deleted".to_owned();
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
        let (code, message) = match job.apply(&mut session, &prior, &planned, Start::default()).await?.1 {
            Ok(Applied { errors, .. }) if !errors.is_empty() => {
                (Code::InvalidRequest, Failure::Rejected(errors).to_string())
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

/// The identity that a created object will have, if the configuration states all that an import requires.
fn declared_identity(session: &Session, config: &Value) -> Option<Json> {
    let schema = session.kind.schema.identity.as_ref()?;
    let mut required = schema.attributes.iter().filter(|(_, part)| part.required_for_import).peekable();
    required.peek()?;
    if required.any(|(name, _)| config.get(name).is_zero()) {
        return None;
    }
    let members = schema.attributes.keys().map(|name| (name.clone(), config.get(name).clone()));
    Some(state_json::encode(&Value::Map(members.collect()), &schema.value_type()))
}

/// Looks for what a failed or interrupted create left. An object whose identity was absent before is that create's, and
/// becomes tainted. `Some(None)` means that there is none, and `None` that it cannot be known.
pub(super) async fn claim_leftover(
    session: &mut Session,
    start: &Start,
    unique: &str,
    message: &str,
) -> Option<Option<Outcome>> {
    let found = session.import(ImportKey::Identity(start.absent.clone()?)).await.ok()?;
    Some(found.map(|mut object| {
        object.notes.hidden = start.hidden.clone();
        tainted(session, session.native_id(&object, unique), &object, message.to_owned())
    }))
}

fn response(session: &Session, object: &Object) -> Json {
    with_takeover(omitted::redacted(&session.kind.schema.block, &object.state, &object.notes.hidden), object)
}

fn succeeded(session: &Session, operation: Operation, native_id: NativeId, object: &Object) -> Outcome {
    let mut result = ProgressResult::success(operation, native_id, response(session, object));
    result.status_message = Some(session.warnings.join("; ")).filter(|warnings| !warnings.is_empty());
    Outcome { result, stored: Some(session.stored(object)) }
}

fn tainted(session: &Session, native_id: NativeId, object: &Object, message: String) -> Outcome {
    let mut result = ProgressResult::failure(Operation::Create, Code::NotStabilized, message);
    result.native_id = Some(native_id);
    result.resource_properties = Some(response(session, object));
    Outcome { result, stored: Some(session.stored(object)) }
}

pub(super) fn failed(operation: Operation, code: Code, message: String) -> Outcome {
    Outcome { result: ProgressResult::failure(operation, code, message), stored: None }
}
