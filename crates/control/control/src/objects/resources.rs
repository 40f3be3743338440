//! CRUD for the types of the platform, through the same functions and rules as a deploy.
//!
//! *SOAT* is the product with whose API the routes of these types are compatible.

use super::Resources;
use formwork_access::actions::{Access, Target, Verb};
use formwork_access::authorise::{self, AccessRequest, Permit, forbidden};
use formwork_access::projects::check_project_exists;
use formwork_access::write_check::{CheckedObject, WriteCheck};
use formwork_core_model::{ErrorCode, Json, ProjectId, TypeName};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_platform::{
    ActionMethod, Caller, CallerKind, Made, MaySee, Platform, PlatformError, RelatedList, RestAction,
    RestList, RestParent, RestRoute, shown_properties,
};
use formwork_rules::Backoff;
use formwork_services::error::ControlError;
use formwork_services::request::input::JsonMap;
use formwork_store_core::{AuditRecord, Page, StoredObject};
use futures_util::future::BoxFuture;
use rand::RngExt as _;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a write is retried after version conflicts.
const RETRY_TIMEOUT: Duration = Duration::from_secs(8);
/// The upper limits of the random pauses between those attempts.
const BACKOFF: Backoff = Backoff::from_millis(1, 100);

impl Resources {
    /// Creates a resource. Its project is the body's `project_id`, else its owner's, else the credential's.
    ///
    /// # Errors
    /// Those of the type, `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`.
    pub fn create<'a>(
        &'a self,
        principal: &'a Principal,
        type_name: &'a TypeName,
        body: Json,
    ) -> BoxFuture<'a, Result<Made, ControlError>> {
        Box::pin(async move {
            let access = self.access(type_name)?;
            let (named, body) =
                if Platform::is_global(type_name) { (None, body) } else { split_project(body)? };
            let named = match named {
                None => self.project_of_owner(principal, type_name, &body).await?,
                named => named,
            };
            // In SOAT such a key reaches every project. Here each key has one, so it gets the default project.
            let is_loose_key = type_name.as_str() == formwork_platform::ApiKeyRecord::TYPE
                && principal.scope.is_none()
                && principal.default_project.is_none();
            let named = named.or_else(|| is_loose_key.then(|| self.services.default_project.clone()));
            let project = self.home(principal, type_name, named.as_ref(), &access).await?;
            let request = access.writing(principal, Verb::Create, project.as_ref(), Target::New(&body))?;
            let permit = self.authoriser.permit(principal, &request, "").await?;
            if let Some(project) = &project {
                check_project_exists(&self.services, project).await?;
            }
            self.check_inline_tools(principal, type_name, project.as_ref(), &body).await?;
            let owner = self.authoriser.owner_of_new_key(principal, type_name, &body).await?;
            let record = permit.record("", owner);
            // The create's own transaction writes the audit record, and checks that the project still exists.
            let decided = WriteCheck { record, made_in: project.clone(), about: None };
            let platform = self.platform.with_hooks(Arc::new(decided));
            let made =
                platform.rest_create(&caller(principal), type_name, project.as_ref(), body, None).await?;
            if made.existed {
                // A create must not reveal an existing object to a caller who may not read it.
                let id = made.shown["id"].as_str().unwrap_or_default();
                let object = self.resource(principal, type_name, id).await?;
                let reading = access.getting(principal, &object);
                if !authorise::may(principal, &reading) {
                    let srn = project.as_ref().map_or_else(
                        || Srn::any_global(access.srn_type()),
                        |project| Srn::unknown(project, access.srn_type()),
                    );
                    return Err(forbidden(principal, &AccessRequest { srn, ..reading }));
                }
            }
            Ok(made)
        })
    }

    /// Requires the permission to create a tool if an agent's body defines one, since a tool can send the project's
    /// secrets anywhere.
    async fn check_inline_tools(
        &self,
        principal: &Principal,
        type_name: &TypeName,
        project: Option<&ProjectId>,
        body: &Json,
    ) -> Result<(), ControlError> {
        if type_name.as_str() != "agent" {
            return Ok(());
        }
        let bindings = body["tool_bindings"].as_array();
        let tool =
            bindings.into_iter().flatten().map(|binding| &binding["tool"]).find(|tool| !tool.is_null());
        let Some(tool) = tool else { return Ok(()) };
        let access = self.access(&"tool".into())?;
        let request = access.writing(principal, Verb::Create, project, Target::New(tool))?;
        self.authoriser.permit(principal, &request, "").await.map(drop)
    }

    /// The project of the object that a new one belongs to, such as a session's agent, if the principal may
    /// create the new one there. Otherwise the request goes on as if that object did not exist.
    async fn project_of_owner(
        &self,
        principal: &Principal,
        type_name: &TypeName,
        body: &Json,
    ) -> Result<Option<ProjectId>, ControlError> {
        let Some((owner, property)) = Platform::owner(type_name) else { return Ok(None) };
        let Some(id) = body[&property].as_str() else { return Ok(None) };
        let found =
            self.services.reader.object(id).await?.filter(|object| object.type_name == owner.as_str());
        let Some(project) = found.and_then(|object| object.project) else { return Ok(None) };
        let request =
            self.access(type_name)?.writing(principal, Verb::Create, Some(&project), Target::New(body))?;
        Ok(authorise::may(principal, &request).then(|| project.clone()))
    }

    /// The project of a new resource; `None` for a global type.
    pub(crate) async fn home(
        &self,
        principal: &Principal,
        type_name: &TypeName,
        named: Option<&ProjectId>,
        access: &Access,
    ) -> Result<Option<ProjectId>, ControlError> {
        if Platform::is_global(type_name) {
            return Ok(None);
        }
        let action = access.action(Verb::Create)?;
        self.authoriser.project_to_write(principal, named, &action).await.map(Some)
    }

    /// The project of the parent resource of a nested route. If `id` is given, it must be a child of that
    /// parent. Permissions are checked on the child, not here.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`.
    pub fn parent_project<'a>(
        &'a self,
        principal: &'a Principal,
        route: &'a RestRoute,
        parent: &'a RestParent,
        parent_id: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Option<ProjectId>, ControlError>> {
        Box::pin(async move {
            let found = self.resource(principal, &parent.type_name.into(), parent_id).await?;
            let Some(id) = id else { return Ok(found.project) };
            let item = self.resource(principal, &route.type_name.into(), id).await?;
            if shown_properties(&item)[parent.property].as_str() == Some(parent_id) {
                return Ok(found.project);
            }
            // The same error as for a missing resource, so that the two cannot be distinguished.
            Err(self.resource_missing(&route.type_name.into(), id).await)
        })
    }

    /// Requires permission to read the parent of a nested list that came back empty: an empty list would
    /// reveal that the parent exists.
    ///
    /// # Errors
    /// The error for a missing resource.
    pub fn check_parent_visible<'a>(
        &'a self,
        principal: &'a Principal,
        parent: &'a RestParent,
        parent_id: &'a str,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let type_name: TypeName = parent.type_name.into();
            let found = self.resource(principal, &type_name, parent_id).await?;
            if authorise::may(principal, &self.access(&type_name)?.getting(principal, &found)) {
                return Ok(());
            }
            Err(self.resource_missing(&type_name, parent_id).await)
        })
    }

    /// Runs one of a route's actions on a resource.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, and the type's own errors.
    pub fn act_on<'a>(
        &'a self,
        principal: &'a Principal,
        type_name: &'a TypeName,
        id: &'a str,
        action: &'a RestAction,
        body: Json,
    ) -> BoxFuture<'a, Result<Json, ControlError>> {
        Box::pin(retry_on_conflict(id, move || self.act_once(principal, type_name, id, action, body.clone())))
    }

    /// One attempt at an action. A denied read looks like a missing resource; a write is authorised again in its
    /// transaction.
    async fn act_once(
        &self,
        principal: &Principal,
        type_name: &TypeName,
        id: &str,
        action: &RestAction,
        body: Json,
    ) -> Result<Json, ControlError> {
        let access = self.access(type_name)?;
        let object = self.resource(principal, type_name, id).await?;
        let request = access.doing(principal, action.operation, &object);
        if action.reads && !authorise::may(principal, &access.getting(principal, &object)) {
            return Err(self.resource_missing(type_name, id).await);
        }
        let caller = caller(principal);
        let within = within(&object);
        if action.method == ActionMethod::Get {
            self.check_read(principal, &request, type_name, id).await?;
            return Ok(self
                .platform
                .rest_act(&caller, type_name, within.as_deref(), id, action, body)
                .await?);
        }
        let permit = self.authoriser.permit(principal, &request, id).await?;
        let accompanied = self.rechecking(permit, Json::Null, principal, &object);
        let acted =
            accompanied.platform.rest_act(&caller, type_name, within.as_deref(), id, action, body).await;
        self.audited(acted, accompanied.record).await
    }

    /// A page of the resources that one of a route's actions lists: those that the principal could get
    /// one by one.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also if the principal may not see the resource itself.
    pub fn list_related<'a>(
        &'a self,
        principal: &'a Principal,
        type_name: &'a TypeName,
        id: &'a str,
        action: &'a RestAction,
        listed: &'a RelatedList,
        slice: (usize, usize),
    ) -> BoxFuture<'a, Result<Page<Json>, ControlError>> {
        Box::pin(async move {
            let access = self.access(type_name)?;
            let object = self.resource(principal, type_name, id).await?;
            let request = access.doing(principal, action.operation, &object);
            self.check_read(principal, &request, type_name, id).await?;
            let items = self.access(&listed.type_name.into())?;
            let reads_all = object
                .project
                .as_ref()
                .is_some_and(|project| authorise::may(principal, &items.getting_any(project)));
            let may_see = |item: &StoredObject| authorise::may(principal, &items.getting(principal, item));
            let may_see: Option<MaySee<'_>> = if reads_all { None } else { Some(&may_see) };
            Ok(self.platform.rest_related(listed, &object, slice, may_see).await?)
        })
    }

    /// One resource.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also if the principal may not see it; `FORBIDDEN` for a type that is
    /// for admins only.
    pub fn get<'a>(
        &'a self,
        principal: &'a Principal,
        type_name: &'a TypeName,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Json, ControlError>> {
        Box::pin(async move {
            // In SOAT a message's text is a document, so its clients read it as one.
            if type_name.as_str() == "document" && id.starts_with("msg_") {
                let mut message = self.get(principal, &TypeName::from("message"), id).await?;
                let members = ["id", "project_id", "content", "created_at", "updated_at"];
                return Ok(members.into_iter().map(|name| (name, message[name].take())).collect());
            }
            let access = self.access(type_name)?;
            if access.admin_only() && !principal.is_admin() {
                return Err(access.only_for_admins(principal, Some(id)));
            }
            let object = self.resource(principal, type_name, id).await?;
            let request = access.getting(principal, &object);
            self.check_read(principal, &request, type_name, id).await?;
            Ok(self.platform.rest_get(type_name, within(&object).as_deref(), id).await?)
        })
    }

    /// A page of a type's resources, oldest first.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a filter that the type does not have; `FORBIDDEN` for a type that is
    /// for admins only.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        type_name: &'a TypeName,
        mut filters: BTreeMap<String, String>,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<Json>, ControlError>> {
        Box::pin(async move {
            let access = self.access(type_name)?;
            if access.admin_only() && !principal.is_admin() {
                return Err(access.only_for_admins(principal, None));
            }
            let named = filters.remove("project_id").map(ProjectId::from);
            let projects =
                self.authoriser.reach(principal, named.as_ref(), &access.list(), access.srn_type()).await?;
            if !Platform::is_global(type_name) {
                self.authoriser
                    .audit_list(principal, projects.as_deref(), &access.list(), access.srn_type())
                    .await?;
            }
            // Skip the check of each object if the caller may read all of them.
            let reads_all = |projects: &Vec<ProjectId>| {
                projects.iter().all(|project| authorise::may(principal, &access.getting_any(project)))
            };
            let reads_all = match &projects {
                None => true,
                Some(_) if Platform::is_global(type_name) => false,
                Some(projects) => reads_all(projects),
            };
            let filters = filters.into_iter().collect();
            let query =
                RestList { type_name: type_name.clone(), projects, filters, limit: Some(limit), offset };
            if reads_all {
                return Ok(self.platform.rest_list(query).await?);
            }
            let may_see =
                |object: &StoredObject| authorise::may(principal, &access.getting(principal, object));
            Ok(self.platform.rest_list_where(query, Some(&may_see)).await?)
        })
    }

    /// Changes the properties of a resource that the body names.
    ///
    /// # Errors
    /// Those of the type, `FORBIDDEN`, `RESOURCE_NOT_FOUND`.
    pub fn update<'a>(
        &'a self,
        principal: &'a Principal,
        type_name: &'a TypeName,
        id: &'a str,
        body: Json,
    ) -> BoxFuture<'a, Result<Json, ControlError>> {
        Box::pin(retry_on_conflict(id, move || self.change_once(principal, type_name, id, body.clone())))
    }

    /// One attempt at an update. It fails with a version conflict if the object changes after it was authorised.
    async fn change_once(
        &self,
        principal: &Principal,
        type_name: &TypeName,
        id: &str,
        body: Json,
    ) -> Result<Json, ControlError> {
        let access = self.access(type_name)?;
        let object = self.resource(principal, type_name, id).await?;
        let request =
            access.writing(principal, Verb::Update, object.project.as_ref(), Target::Stored(&object))?;
        let permit = self.authoriser.permit(principal, &request, id).await?;
        self.check_inline_tools(principal, type_name, object.project.as_ref(), &body).await?;
        self.pipeline.approvals.check_object(principal, &request.action, &object).await?;
        let accompanied = self.rechecking(permit, Json::Null, principal, &object);
        let caller = caller(principal);
        let projects = within(&object);
        let seen = Some(object.version);
        let platform = accompanied.platform;
        let changed = platform.rest_update(&caller, type_name, projects.as_deref(), id, body, seen);
        self.audited(changed.await, accompanied.record).await
    }

    /// Deletes a resource. With `force`, the delete cascades as the type documents.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, and the type's own errors.
    pub fn delete<'a>(
        &'a self,
        principal: &'a Principal,
        type_name: &'a TypeName,
        id: &'a str,
        force: bool,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(retry_on_conflict(id, move || self.delete_once(principal, type_name, id, force)))
    }

    /// One attempt at a delete, after checking the permission and that no approval is needed.
    async fn delete_once(
        &self,
        principal: &Principal,
        type_name: &TypeName,
        id: &str,
        force: bool,
    ) -> Result<(), ControlError> {
        let access = self.access(type_name)?;
        let object = self.resource(principal, type_name, id).await?;
        let request =
            access.writing(principal, Verb::Delete, object.project.as_ref(), Target::Stored(&object))?;
        let permit = self.authoriser.permit(principal, &request, id).await?;
        self.check_deletion_needs_no_approval(principal, &request.action, &object, force).await?;
        let accompanied = self.rechecking(permit, serde_json::json!({ "force": force }), principal, &object);
        let caller = caller(principal);
        let within = within(&object);
        let deleted =
            accompanied.platform.rest_delete(&caller, type_name, within.as_deref(), id, force).await;
        self.audited(deleted, accompanied.record).await
    }

    /// The object with this type and id, if the credential can access its project.
    pub(crate) async fn resource(
        &self,
        principal: &Principal,
        type_name: &TypeName,
        id: &str,
    ) -> Result<StoredObject, ControlError> {
        let found = self.services.reader.object(id).await?;
        let in_reach = found.filter(|object| object.type_name == type_name.as_str()).filter(|object| {
            object.project.as_ref().is_none_or(|project| authorise::sees(principal, project))
        });
        match in_reach {
            Some(object) => Ok(object),
            None => Err(self.resource_missing(type_name, id).await),
        }
    }

    /// Audits a read of an object. A caller who may not read it is told that it does not exist.
    pub(super) async fn check_read(
        &self,
        principal: &Principal,
        request: &AccessRequest<'_>,
        type_name: &TypeName,
        id: &str,
    ) -> Result<(), ControlError> {
        self.authoriser.audit_read(principal, request, id).await?;
        if authorise::may(principal, request) {
            Ok(())
        } else {
            Err(self.resource_missing(type_name, id).await)
        }
    }

    /// The platform's error for a missing id. It is also used for objects that the caller may not see.
    pub(crate) async fn resource_missing(&self, type_name: &TypeName, id: &str) -> ControlError {
        // Searching no project makes the platform return its own not-found error.
        match self.platform.rest_get(type_name, Some(&[]), id).await {
            Err(error) => error.into(),
            Ok(_) => ControlError::not_found("Resource", id),
        }
    }

    /// The platform for one create. Its transaction audits the permit and checks that the project still
    /// exists.
    pub(crate) fn platform_for_create(
        &self,
        permit: Permit,
        subject: &str,
        detail: Json,
        project: &ProjectId,
    ) -> Platform {
        let record = permit.record(subject, detail);
        self.platform.with_hooks(Arc::new(WriteCheck { record, made_in: Some(project.clone()), about: None }))
    }

    /// The platform for one write to an object. Its transaction audits the permit and checks it again against
    /// the current object.
    fn rechecking(
        &self,
        permit: Permit,
        detail: Json,
        principal: &Principal,
        object: &StoredObject,
    ) -> AuditedPlatform {
        let record = permit.record(&object.id, detail);
        let about = CheckedObject {
            principal: principal.clone(),
            object: object.clone(),
            catalog: Arc::clone(&self.services.catalog),
        };
        let decided = WriteCheck { record: record.clone(), made_in: None, about: Some(about) };
        AuditedPlatform { platform: self.platform.with_hooks(Arc::new(decided)), record }
    }

    /// Converts the result of a call. If the check in the transaction denied the write, audits the denial.
    async fn audited<T>(
        &self,
        outcome: Result<T, PlatformError>,
        record: AuditRecord,
    ) -> Result<T, ControlError> {
        let error = match outcome {
            Ok(done) => return Ok(done),
            Err(error) => ControlError::from(error),
        };
        if error.code == ErrorCode::Forbidden {
            self.store.audit(AuditRecord { allowed: false, ..record }).await?;
        }
        Err(error)
    }

    /// The actions and resource names of a type.
    pub(crate) fn access(&self, type_name: &TypeName) -> Result<Access, ControlError> {
        Access::from_type(&self.services.catalog, type_name)
    }
}

/// The platform for one call, with the audit record of that call.
struct AuditedPlatform {
    platform: Platform,
    record: AuditRecord,
}

/// Runs a write of the object `id`. An access decision holds for one version of the object, so after a concurrent change
/// the write is authorised and tried again, following a random pause. The caller specified no version, so a conflict that
/// lasts is reported as contention.
async fn retry_on_conflict<T, F>(id: &str, write: impl Fn() -> F) -> Result<T, ControlError>
where
    F: Future<Output = Result<T, ControlError>>,
{
    let began = Instant::now();
    for retries in 0.. {
        match write().await {
            Err(error) if error.code == ErrorCode::VersionConflict => {}
            outcome => return outcome,
        }
        if began.elapsed() >= RETRY_TIMEOUT {
            break;
        }
        let pause = Duration::from_millis(rand::rng().random_range(0..=BACKOFF.delay_millis(retries)));
        formwork_services::log::retry("a write of an object", ErrorCode::VersionConflict, pause);
        tokio::time::sleep(pause).await;
    }
    let message = format!(
        "Nothing was changed: other requests kept changing '{id}' at the same time. Try again later."
    );
    Err(ControlError::new(ErrorCode::WriteContended, message))
}

/// Takes `project_id` out of a body.
fn split_project(body: Json) -> Result<(Option<ProjectId>, Json), ControlError> {
    let Json::Object(mut members) = body else {
        return Err(ControlError::validation("The body must be a JSON object"));
    };
    let named = named_project(&mut members)?;
    Ok((named, Json::Object(members)))
}

/// Removes `project_id` from the members of a body and returns it.
///
/// # Errors
/// `VALIDATION_FAILED` for anything but an id.
pub(crate) fn named_project(members: &mut JsonMap) -> Result<Option<ProjectId>, ControlError> {
    match members.shift_remove("project_id") {
        None => Ok(None),
        Some(Json::String(id)) => Ok(Some(id.into())),
        Some(_) => Err(ControlError::validation("`project_id` must be a string")),
    }
}

/// The projects in which a call may look for the object: only the one that it was authorised in.
pub(crate) fn within(object: &StoredObject) -> Option<Vec<ProjectId>> {
    object.project.clone().map(|project| vec![project])
}

/// The principal as the platform knows it: a user, or an API key.
pub(crate) fn caller(principal: &Principal) -> Caller {
    let kind = if principal.actor == principal.owner { CallerKind::User } else { CallerKind::ApiKey };
    Caller { actor: principal.actor.clone(), kind }
}
