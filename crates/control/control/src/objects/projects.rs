//! Creating, listing, changing and deleting projects.
//!
//! A *project* is a tenant of the server.

use formwork_access::authorise::{self, AccessRequest};
use formwork_access::projects::{
    Project, ProjectDoc, TYPE, all, check_project_exists, load_project, missing, project_ids,
};
use formwork_access::{Authoriser, membership};
use formwork_commands::records::stacks::absent_roots;
use formwork_core_model::{Catalog as _, ErrorCode, Json, ProjectId};
use formwork_iam::{Context, Srn};
use formwork_identity::Principal;
use formwork_platform::{Platform, ProjectChange};
use formwork_services::error::ControlError;
use formwork_services::records::ids;
use formwork_services::request::input::check_name;
use formwork_services::services::Services;
use formwork_store_core::{
    AuditRecord, DomainError, DomainTx, ListQuery, NewObject, Page, Record as _, Store, UniqueKey,
};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// The name of the project used by requests that name none.
const DEFAULT: &str = "default";

/// Creates, lists, updates and deletes projects.
pub struct Projects {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
    platform: Arc<Platform>,
}

impl Projects {
    /// The project of a request that names none.
    pub fn default_id(&self) -> &ProjectId {
        &self.services.default_project
    }

    pub(crate) fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        platform: &Arc<Platform>,
        authoriser: &Arc<Authoriser>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            store: store.clone(),
            platform: platform.clone(),
        }
    }

    /// Creates a project. Admins only.
    ///
    /// # Errors
    /// `NAME_CONFLICT`, `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn create<'a>(
        &'a self,
        principal: &'a Principal,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Project, ControlError>> {
        Box::pin(async move {
            let request = AccessRequest::global("projects:CreateProject", Srn::any_global(TYPE));
            let permit = self.authoriser.permit(principal, &request, "").await?;
            check_name(name)?;
            let object = named(name);
            let record = permit.record(&object.id, serde_json::json!({ "name": name }));
            // Record the creation as the first entry of the new project's own audit log.
            let record = AuditRecord { project: Some(object.id.as_str().into()), ..record };
            insert_project(&*self.store, object, Some(record)).await
        })
    }

    /// The projects that the principal may list and could get one by one, oldest first.
    ///
    /// # Errors
    /// The store fails.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<Project>, ControlError>> {
        Box::pin(async move {
            if principal.is_unlimited() && principal.scope.is_none() {
                let page = self.services.reader.objects(&all(limit, offset)).await?;
                let items = page.items.into_iter().map(Project::from_object).collect::<Result<_, _>>()?;
                return Ok(Page { items, total: page.total });
            }
            let candidates = match &principal.scope {
                Some(scope) => vec![scope.clone()],
                None => project_ids(&self.services).await?,
            };
            let sees = |id: &ProjectId| {
                ["projects:ListProjects", "projects:GetProject"]
                    .iter()
                    .all(|action| may_read(principal, action, id))
            };
            let seen: Vec<_> = candidates.into_iter().filter(sees).collect();
            let mut items = Vec::new();
            for id in seen.iter().skip(offset).take(limit) {
                items.extend(
                    self.services.reader.object(id.as_str()).await?.map(Project::from_object).transpose()?,
                );
            }
            Ok(Page { items, total: seen.len() })
        })
    }

    /// One project.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also if the principal may not see it.
    pub fn get<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a ProjectId,
    ) -> BoxFuture<'a, Result<Project, ControlError>> {
        Box::pin(async move {
            let request = project_request("projects:GetProject", id);
            self.authoriser.audit_read(principal, &request, id.as_str()).await?;
            if may_read(principal, &request.action, id) {
                load_project(&self.services, id).await
            } else {
                Err(missing(id))
            }
        })
    }

    /// Changes a project's name and settings. Those that the body omits are unchanged.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`, `VALIDATION_FAILED`, `NAME_CONFLICT`, and errors from invalid
    /// settings.
    pub fn update<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a ProjectId,
        body: Json,
    ) -> BoxFuture<'a, Result<Project, ControlError>> {
        Box::pin(async move {
            let permit = self.authoriser.permit(principal, &Self::updating(id), id.as_str()).await?;
            check_project_exists(&self.services, id).await?;
            let change = ProjectChange::parse(body)?;
            if let Some(name) = change.name() {
                check_name(name)?;
                if self.services.default_project == *id && name != DEFAULT {
                    return Err(ControlError::validation(
                        "The default project cannot be renamed: it serves requests that name no project.",
                    ));
                }
            }
            let set: Vec<&str> = change.names().collect();
            let record = permit.record(id.as_str(), serde_json::json!({ "set": set }));
            let project = id.clone();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                change.apply(tx, &project)?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            load_project(&self.services, id).await
        })
    }

    /// The access request for updating a project.
    pub(crate) fn updating(id: &ProjectId) -> AccessRequest<'_> {
        project_request("projects:UpdateProject", id)
    }

    /// Purges the content of generations and traces that are older than their project's retention period.
    /// Returns how many were purged.
    ///
    /// # Errors
    /// The store fails.
    pub fn purge_expired_content(&self) -> BoxFuture<'_, Result<usize, ControlError>> {
        Box::pin(async move { Ok(self.platform.purge_expired_content(self.services.clock.now()).await?) })
    }

    /// Deletes an empty project, and the tokens that are confined to it. Admins only.
    ///
    /// # Errors
    /// `PROJECT_HAS_DEPENDENTS`, `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn delete<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a ProjectId,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let permit = self
                .authoriser
                .permit(principal, &project_request("projects:DeleteProject", id).for_admins(), id.as_str())
                .await?;
            let name = load_project(&self.services, id).await?.name;
            if self.services.default_project == *id {
                return Err(ControlError::new(
                    ErrorCode::DefaultProjectProtected,
                    "The default project cannot be deleted: it serves requests that name no project.",
                ));
            }
            let project = id.clone();
            let types: Vec<String> = self.services.catalog.names().iter().map(ToString::to_string).collect();
            let record = permit.record(id.as_str(), serde_json::json!({ "name": name }));
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                // Every create checks in its own transaction that the project exists, so none can slip in
                // between this check and the delete.
                for type_name in types
                    .iter()
                    .map(String::as_str)
                    .chain(["formation", formwork_commands::records::stacks::STACK])
                {
                    check_has_none(tx, &project, type_name)?;
                }
                formwork_identity::tokens::revoke_all_of(tx, &project)?;
                formwork_deploy::approval::delete_all(tx, &project)?;
                formwork_deploy::shared::history::confirmations::delete_all(tx, &project)?;
                formwork_deploy::sent_code::delete_all(tx, &project)?;
                formwork_deploy::start::input_files::delete_all(tx, &project)?;
                formwork_deploy::shared::secrets::former_secrets::delete_all(tx, &project)?;
                for root in tx.list(&ListQuery::of_type(absent_roots::TYPE).in_project(&project))?.items {
                    tx.delete(&root.id)?;
                }
                tx.delete(&formwork_deploy::assess::rules::StoredRules::id(&project))?;
                tx.delete(project.as_str())?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(())
        })
    }

    /// The id of the project with this id or name. Any other text is returned as an id, so that a request which uses it
    /// fails like one that names an unknown project. So is the name of a project in which the caller may do nothing.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a text that cannot be a name.
    pub fn id_of<'a>(
        &'a self,
        principal: &'a Principal,
        given: &'a str,
    ) -> BoxFuture<'a, Result<ProjectId, ControlError>> {
        Box::pin(async move {
            check_name(given)?;
            let is_id =
                self.services.reader.object(given).await?.is_some_and(|object| object.type_name == TYPE);
            let key = UniqueKey { key: "name".to_owned(), value: given.to_owned() };
            let named = if is_id { None } else { self.services.reader.find_object(None, TYPE, &key).await? };
            let named = named.map(|object| ProjectId::from(object.id));
            Ok(named.filter(|id| membership::is_member(principal, id)).unwrap_or_else(|| given.into()))
        })
    }

    /// Checks the project that a caller has chosen as its default, before an empty result says that there is nothing in it.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, alike for an unknown project and for one in which the caller may do nothing.
    pub fn check_default_project<'a>(
        &'a self,
        principal: &'a Principal,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            // A credential that is confined to another project gets its own error from the route.
            let Some(id) = principal.default_project.as_ref().filter(|id| authorise::sees(principal, id))
            else {
                return Ok(());
            };
            if membership::is_member(principal, id) {
                check_project_exists(&self.services, id).await
            } else {
                Err(missing(id))
            }
        })
    }

    /// Resolves the project of a request.
    ///
    /// # Errors
    /// The request names none and there is no default, or the credential is confined to another project.
    pub fn named(&self, principal: &Principal, named: Option<&ProjectId>) -> Result<ProjectId, ControlError> {
        authorise::project_of(principal, named)
    }
}

/// The project `default`, created if it does not exist.
pub(crate) async fn default_project(store: &dyn Store) -> Result<Project, ControlError> {
    let key = UniqueKey { key: "name".to_owned(), value: DEFAULT.to_owned() };
    if let Some(found) = store.reader().find_object(None, TYPE, &key).await? {
        return Project::from_object(found);
    }
    match insert_project(store, named(DEFAULT), None).await {
        // Another process created it concurrently.
        Err(error) if error.code == ErrorCode::NameConflict => store
            .reader()
            .find_object(None, TYPE, &key)
            .await?
            .map_or_else(|| Err(ControlError::not_found("Project", DEFAULT)), Project::from_object),
        created => created,
    }
}

/// Stores a new project and its audit record in one transaction, and reads it back.
async fn insert_project(
    store: &dyn Store,
    object: NewObject,
    record: Option<AuditRecord>,
) -> Result<Project, ControlError> {
    let id = object.id.clone();
    let job = Box::new(move |tx: &mut dyn DomainTx| {
        tx.insert(object)?;
        record.map_or(Ok(()), |record| tx.audit(record)).map(|()| Json::Null)
    });
    store.domain(None, None, job).await?;
    let created = store.reader().object(&id).await?;
    created.map_or_else(|| Err(ControlError::not_found("Project", &id)), Project::from_object)
}

/// Fails if a project has any object of a type.
fn check_has_none(tx: &mut dyn DomainTx, project: &ProjectId, type_name: &str) -> Result<(), DomainError> {
    let live = (type_name == "formation").then(formwork_commands::records::formations::live_link);
    let query = ListQuery::of_type(type_name).in_project(project).linked(live).page(1, 0);
    let total = tx.list(&query)?.total;
    if total == 0 {
        return Ok(());
    }
    Err(DomainError::Refused {
        code: ErrorCode::ProjectHasDependents.as_str().to_owned(),
        message: format!("Project '{project}' still has {total} resource(s) of type '{type_name}'."),
        meta: Some(serde_json::json!({ "resource_type": type_name, "count": total })),
    })
}

/// Whether a caller may list or get a project. Any permission in it implies that, since requests name it by
/// its id.
fn may_read(principal: &Principal, action: &str, id: &ProjectId) -> bool {
    let request = project_request(action, id);
    authorise::may(principal, &request)
        || !principal.subject.is_denied(action, &request.srn, &Context::new())
            && membership::is_member(principal, id)
}

fn project_request<'a>(action: &'a str, id: &'a ProjectId) -> AccessRequest<'a> {
    AccessRequest::new(action, id, Srn::new(id, TYPE, id.as_str()))
}

/// The record of a new project.
fn named(name: &str) -> NewObject {
    ProjectDoc { name: name.to_owned() }.new_object(&ids::mint("proj"), None)
}
