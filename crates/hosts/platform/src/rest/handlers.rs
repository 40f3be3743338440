//! Creates, reads, updates and deletes objects over REST, by the same rules as a deploy. `CallHooks` holds
//! the hooks that check access again inside its transaction.

use crate::body;
use crate::call_hooks::{CallHooks, with_hooks};
use crate::caller::Caller;
use crate::definition::{Env, RevealedSecrets, TypeEntry};
use crate::deletion;
use crate::draft::{self, WriteInput};
use crate::failure::JobFailure;
use crate::findings::Refusal;
use crate::platform::Platform;
use crate::properties::Completeness;
use crate::registry;
use crate::rest::PlatformError;
use crate::view::representation;
use formwork_core_model::{ClientToken, ErrorCode, Json, ProjectId, TypeName};
use formwork_store_core::{DomainError, DomainJob, DomainTx, StoredObject};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::{Arc, OnceLock};

/// The answer to a create.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Made {
    /// The object as the routes show it.
    pub shown: Json,
    /// Whether it was there before: some types answer a create with the object it means.
    pub existed: bool,
}

/// Prints only the id, because the object may hold secrets that are returned once.
impl std::fmt::Debug for Made {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut shown = formatter.debug_struct("Made");
        shown.field("id", &self.shown["id"]).field("existed", &self.existed).finish_non_exhaustive()
    }
}

impl Platform {
    /// Creates an object in a project, or in none if its type is global. Returns it, and whether it existed already.
    /// A repeated `idempotency` token gets the first outcome, without the secrets that are returned only once.
    ///
    /// # Errors
    /// [`PlatformError`].
    pub fn rest_create<'a>(
        &'a self,
        caller: &'a Caller,
        type_name: &'a TypeName,
        project: Option<&'a ProjectId>,
        body: Json,
        idempotency: Option<ClientToken>,
    ) -> BoxFuture<'a, Result<Made, PlatformError>> {
        Box::pin(async move {
            let entry = served(type_name)?;
            let home = home(entry, project)?;
            let properties = body::of_create(entry, home.as_ref(), body)?;
            let given = WriteInput::plain(properties, Completeness::Whole, &caller.actor);
            let token = idempotency.map(|token| self.rest_token(token, entry, home.as_ref()));
            let key = self.key.clone();
            // The job's outcome is stored under the token, so secrets that are returned once must bypass it.
            let told = Arc::new(OnceLock::<RevealedSecrets>::new());
            let tell = Arc::clone(&told);
            let job: DomainJob = Box::new(move |tx| {
                // Some types return an existing object, such as the actor with the same external id.
                if entry.definition().route.answers_existing
                    && let Some(key) = entry.kind().build_unique_keys(given.properties.expose()).first()
                    && let Some(object) = tx.find(home.as_ref(), entry.name(), key)?
                {
                    return Ok(json!(Made { shown: representation(entry, &object)?, existed: true }));
                }
                let made = draft::create(tx, Env::new(&key), entry, None, home.as_ref(), &given)?;
                tell.get_or_init(|| made.revealed);
                Ok(json!(Made { shown: representation(entry, &made.object)?, existed: false }))
            });
            let answer = self.rest_run(entry, token, job).await?;
            // This is either this call's result, or the stored result of an earlier call of this function with the same
            // token.
            let mut made = Made::deserialize(answer)
                .map_err(|error| PlatformError::from(DomainError::Fault(Box::new(error))))?;
            for (name, secret) in told.get().into_iter().flatten() {
                made.shown[*name] = json!(secret.expose());
            }
            Ok(made)
        })
    }

    /// One object, if it is in one of these projects (`None`: in any).
    ///
    /// # Errors
    /// [`PlatformError`].
    pub async fn rest_get(
        &self,
        type_name: &TypeName,
        projects: Option<&[ProjectId]>,
        id: &str,
    ) -> Result<Json, PlatformError> {
        let entry = served(type_name)?;
        let found = self.store.reader().object(id).await?;
        let object =
            found.filter(|object| is_visible(object, entry, projects)).ok_or_else(|| entry.not_found(id))?;
        Ok(representation(entry, &object)?)
    }

    /// Changes the properties that the body names; `null` clears one. With `expected_version`, only if
    /// the object is at that version.
    ///
    /// # Errors
    /// [`PlatformError`].
    pub fn rest_update<'a>(
        &'a self,
        caller: &'a Caller,
        type_name: &'a TypeName,
        projects: Option<&'a [ProjectId]>,
        id: &'a str,
        body: Json,
        expected_version: Option<u64>,
    ) -> BoxFuture<'a, Result<Json, PlatformError>> {
        Box::pin(async move {
            let entry = served(type_name)?;
            let (properties, cleared) = body::of_update(entry, body)?;
            let given = WriteInput::plain(properties, Completeness::Partial, &caller.actor);
            let key = self.key.clone();
            let id = id.to_owned();
            let projects = projects.map(<[_]>::to_vec);
            let call_hooks = self.call_hooks.clone();
            let job: DomainJob = Box::new(move |tx| {
                let object = find_permitted(tx, entry, projects.as_deref(), &id, call_hooks.as_deref())?;
                // The version is compared after the access check.
                if let Some(expected) = expected_version.filter(|expected| *expected != object.version) {
                    return Err(DomainError::VersionConflict { id, expected, found: object.version });
                }
                let object = draft::update(tx, Env::new(&key), entry, object, &given, &cleared)?;
                if let Some(call_hooks) = &call_hooks {
                    // Access must also hold for the changed object, or the whole transaction fails.
                    call_hooks.changed(&object)?;
                }
                representation(entry, &object)
            });
            self.rest_run(entry, None, job).await
        })
    }

    /// Deletes an object. `force` overrides what the type's routes document as overridable.
    ///
    /// # Errors
    /// [`PlatformError`].
    pub fn rest_delete<'a>(
        &'a self,
        _caller: &'a Caller,
        type_name: &'a TypeName,
        projects: Option<&'a [ProjectId]>,
        id: &'a str,
        force: bool,
    ) -> BoxFuture<'a, Result<(), PlatformError>> {
        Box::pin(async move {
            let entry = served(type_name)?;
            let key = self.key.clone();
            let id = id.to_owned();
            let projects = projects.map(<[_]>::to_vec);
            let call_hooks = self.call_hooks.clone();
            let job: DomainJob = Box::new(move |tx| {
                let object = find_permitted(tx, entry, projects.as_deref(), &id, call_hooks.as_deref())?;
                if let Some(call_hooks) = &call_hooks {
                    // The caller must also be allowed to delete the objects that the delete cascades to.
                    call_hooks.along(&deletion::along(tx, &object, force)?)?;
                }
                deletion::delete(tx, &key, &object, force)?;
                Ok(Json::Null)
            });
            self.rest_run(entry, None, job).await.map(drop)
        })
    }

    /// Runs a job in one transaction, with the call's hooks and an optional idempotency token.
    pub(super) async fn rest_run(
        &self,
        entry: &TypeEntry,
        token: Option<ClientToken>,
        job: DomainJob,
    ) -> Result<Json, PlatformError> {
        let job = with_hooks(job, self.call_hooks.clone());
        let answer = self.store.domain(None, token, job).await;
        answer.map_err(|failure| JobFailure::from_failure(failure, Some(entry)).into())
    }

    /// Derives an idempotency token from the caller's, so that no other type, project or deploy shares it.
    fn rest_token(&self, token: ClientToken, entry: &TypeEntry, project: Option<&ProjectId>) -> ClientToken {
        let project = project.map_or("", ProjectId::as_str);
        let parts = [b"platform-rest", &token.0[..], entry.name().as_bytes(), project.as_bytes()];
        ClientToken(self.key.token(&parts))
    }
}

/// The type that a route serves.
pub(super) fn served(type_name: &TypeName) -> Result<&'static TypeEntry, Refusal> {
    let missing = || Refusal::new(ErrorCode::ResourceNotFound, format!("No such type: {type_name}"));
    registry::catalog().entry(type_name.as_str()).map(Arc::as_ref).ok_or_else(missing)
}

/// The project of a new object: `None` for a global type, and required for any other.
fn home(entry: &TypeEntry, project: Option<&ProjectId>) -> Result<Option<ProjectId>, Refusal> {
    if entry.is_global() {
        return Ok(None);
    }
    let message = "Missing required field(s): project_id";
    let missing = || Refusal::invalid(message).meta(json!({ "missingFields": ["project_id"] }));
    Ok(Some(project.ok_or_else(missing)?.clone()))
}

/// Whether an object is of this type and in one of the caller's projects (`None`: all). The admin role that global
/// objects need has been checked earlier.
pub(super) fn is_visible(object: &StoredObject, entry: &TypeEntry, projects: Option<&[ProjectId]>) -> bool {
    let in_reach = |projects: &[ProjectId]| object.project.as_ref().is_some_and(|own| projects.contains(own));
    object.type_name == entry.name() && (entry.is_global() || projects.is_none_or(in_reach))
}

/// The object that a write is about. The access decision is checked again here, in the transaction, against the stored
/// object.
pub(super) fn find_permitted(
    tx: &mut dyn DomainTx,
    entry: &TypeEntry,
    projects: Option<&[ProjectId]>,
    id: &str,
    call_hooks: Option<&dyn CallHooks>,
) -> Result<StoredObject, DomainError> {
    let object = tx.get(id)?.filter(|object| is_visible(object, entry, projects));
    let object = object.ok_or_else(|| DomainError::NotFound { id: id.to_owned() })?;
    if let Some(call_hooks) = call_hooks {
        call_hooks.found(&object)?;
    }
    Ok(object)
}
