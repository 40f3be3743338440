//! Views of formations, with credentials masked.

use super::masked::MaskedTemplate;
use super::purge::{credential_outputs, without};
use super::{Deploy, FormationViews};
use crate::operations::{OperationView, operation_view};
use crate::records::formations::{FormationRecord, FormationStatus, TYPE, live_link};
use crate::records::selection;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_core_model::{
    Diagnostics, Failure, Json, OperationId, ProjectId, Row, RowStatus, StackId, Timestamp,
};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_platform::page_where;
use formwork_services::error::ControlError;
use formwork_services::request::input::TemplateInput;
use formwork_services::services::Services;
use formwork_store_core::{ListQuery, Page, StoredObject, UniqueKey};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A formation, safe to show.
#[derive(Clone, Debug)]
pub struct FormationView {
    /// Its id.
    pub id: StackId,
    /// Its project.
    pub project_id: ProjectId,
    /// Its name.
    pub name: String,
    /// Its template, expressions as written, credentials masked.
    pub template: Arc<Json>,
    /// Its outputs.
    pub outputs: Option<Json>,
    /// Its status.
    pub status: FormationStatus,
    /// Static annotations.
    pub metadata: Option<Json>,
    /// The template's metadata, resolved.
    pub resolved_metadata: Option<Json>,
    /// The parameters of the last deploy, `no_echo` ones as `***`.
    pub resolved_parameters: Option<Json>,
    /// Why it failed, or what was left over.
    pub error: Option<Failure>,
    /// Its resources, tombstones included; `None` in lists.
    pub resources: Option<Vec<Row>>,
    /// The running operation, if any.
    pub operation: Option<OperationId>,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
}

/// Filters the rows to show. A row that never had an object explains why a deploy failed or which steps it did
/// not reach, and is irrelevant once a deploy has succeeded.
fn rows_to_show(mut rows: Vec<Row>, status: FormationStatus) -> Vec<Row> {
    // A resource may have been renamed to the logical id of a deleted one, and an id is shown only once.
    let live: BTreeSet<_> = rows.iter().filter(|row| row.is_live()).map(|row| row.label.clone()).collect();
    rows.retain(|row| row.is_live() || !live.contains(&row.label));
    if matches!(status, FormationStatus::Creating | FormationStatus::Updating | FormationStatus::Failed) {
        return rows;
    }
    let never_was = |row: &Row| {
        matches!(row.status, RowStatus::Pending | RowStatus::Failed)
            && row.current.is_none()
            && row.deposed.is_empty()
            && row.intent.is_none()
    };
    rows.retain(|row| !never_was(row));
    rows
}

/// The record of a formation that is not deleted.
pub async fn load_formation(
    services: &Services,
    principal: &Principal,
    id: &StackId,
) -> Result<FormationRecord, ControlError> {
    let missing = || ControlError::not_found("Formation", id.as_str());
    let object = services.reader.object(id.as_str()).await?.filter(|object| object.type_name == TYPE);
    let record = FormationRecord::decode(object.ok_or_else(missing)?)?;
    if record.doc.status == FormationStatus::Deleted || !authorise::sees(principal, &record.project) {
        return Err(missing());
    }
    selection::check_formation_environment(principal, &record)?;
    Ok(record)
}

impl FormationViews {
    /// One formation with its resources.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn get<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
    ) -> BoxFuture<'a, Result<FormationView, ControlError>> {
        Box::pin(async move {
            let record = load_formation(&self.services, principal, id).await?;
            let question = record.access_request("formations:GetFormation");
            authorise::check_allowed(principal, &question)?;
            self.authoriser.audit_read(principal, &question, id.as_str()).await?;
            let rows = self.services.reader.rows(id).await?;
            self.view(record, Some(rows))
        })
    }

    /// The formation that the principal has just deployed. The permission to deploy includes seeing the result.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`.
    pub fn deployed<'a>(
        &'a self,
        principal: &'a Principal,
        deploy: &'a Deploy,
    ) -> BoxFuture<'a, Result<FormationView, ControlError>> {
        Box::pin(async move {
            let record = load_formation(&self.services, principal, &deploy.formation).await?;
            let rows = self.services.reader.rows(&deploy.formation).await?;
            self.view(record, Some(rows))
        })
    }

    /// A page of the formations that the principal could get one by one, oldest first, without their
    /// resources.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<FormationView>, ControlError>> {
        Box::pin(async move {
            let projects = self.projects_to_list(principal, project).await?;
            if projects.as_ref().is_some_and(Vec::is_empty) {
                return Ok(Page { items: Vec::new(), total: 0 });
            }
            let query = ListQuery {
                type_name: TYPE.to_owned(),
                projects: projects.unwrap_or_default(),
                linked: Some(live_link()),
                limit,
                offset,
            };
            let may_get = |object: &StoredObject| {
                object.project.as_ref().is_some_and(|project| {
                    let srn = Srn::new(project, FORMATION_SRN_TYPE, &object.id);
                    authorise::may(principal, &AccessRequest::new("formations:GetFormation", project, srn))
                })
            };
            // A damaged record stays, so that it is reported.
            let is_selected = |object: &StoredObject| {
                principal.via.selection.is_none()
                    || FormationRecord::decode(object.clone())
                        .ok()
                        .is_none_or(|record| selection::lists_formation(principal, &record))
            };
            let page = if principal.is_unlimited() && principal.via.selection.is_none() {
                self.services.reader.objects(&query).await?
            } else {
                page_where(&*self.services.reader, query, |object| Ok(may_get(object) && is_selected(object)))
                    .await?
            };
            let items =
                page.items.into_iter().map(|object| self.view(FormationRecord::decode(object)?, None));
            Ok(Page { items: items.collect::<Result<_, _>>()?, total: page.total })
        })
    }

    /// The formation with this name, without its resources, if the principal could list it. Without a project, it
    /// is looked up in the principal's default one.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` if there is no default project.
    pub fn find<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Option<FormationView>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            if self.projects_to_list(principal, Some(&project)).await?.as_ref().is_some_and(Vec::is_empty) {
                return Ok(None);
            }
            let key = UniqueKey { key: "name".to_owned(), value: name.to_owned() };
            let Some(object) = self.services.reader.find_object(Some(&project), TYPE, &key).await? else {
                return Ok(None);
            };
            let record = FormationRecord::decode(object)?;
            let is_listed = record.doc.status != FormationStatus::Deleted
                && authorise::may(principal, &record.access_request("formations:GetFormation"));
            is_listed.then(|| self.view(record, None)).transpose()
        })
    }

    /// A page of a formation's operations, oldest first, with their events.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn operations<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<OperationView>, ControlError>> {
        Box::pin(async move {
            let record = load_formation(&self.services, principal, id).await?;
            authorise::check_allowed(principal, &record.access_request("formations:ListFormationEvents"))?;
            let page = self.services.reader.operations(id, limit, offset).await?;
            let mut items = Vec::with_capacity(page.items.len());
            for record in page.items {
                items.push(operation_view(&*self.services.reader, &self.services, principal, record).await?);
            }
            Ok(Page { items, total: page.total })
        })
    }

    /// Audits a list of formations, and returns the projects that it may cover; `None` for all.
    async fn projects_to_list(
        &self,
        principal: &Principal,
        project: Option<&ProjectId>,
    ) -> Result<Option<Vec<ProjectId>>, ControlError> {
        let action = "formations:ListFormations";
        let projects = self.authoriser.reach(principal, project, action, FORMATION_SRN_TYPE).await?;
        self.authoriser.audit_list(principal, projects.as_deref(), action, FORMATION_SRN_TYPE).await?;
        Ok(projects)
    }

    /// Builds the view of a record, without the outputs that are credentials.
    fn view(&self, record: FormationRecord, rows: Option<Vec<Row>>) -> Result<FormationView, ControlError> {
        let readable = self.cached_masked_template(&record)?;
        let FormationRecord { id, project, doc, created_at, updated_at, .. } = record;
        let rows = rows.map(|rows| rows_to_show(rows, doc.status));
        Ok(FormationView {
            id,
            project_id: project,
            name: doc.name,
            template: Arc::clone(&readable.template),
            outputs: doc.outputs.map(|outputs| without(outputs, &readable.credentials)),
            status: doc.status,
            metadata: doc.metadata,
            resolved_metadata: doc.resolved_metadata,
            resolved_parameters: doc.resolved_parameters,
            error: doc.error,
            resources: rows,
            operation: doc.pending.map(|pending| pending.operation),
            created_at,
            updated_at,
        })
    }

    fn cached_masked_template(&self, record: &FormationRecord) -> Result<Arc<MaskedTemplate>, ControlError> {
        if let Some(readable) = self.masked_templates.get(&record.id, record.original.version()) {
            return Ok(readable);
        }
        let (template, found) = self.check_and_mask(record.template(&self.services.key)?);
        let outputs = record.doc.outputs.as_ref();
        let credentials = outputs.map_or_default(|outputs| credential_outputs(&found, outputs));
        let readable = Arc::new(MaskedTemplate { template: Arc::new(template), credentials });
        let bytes = record.doc.template.as_ref().map_or(0, |sealed| sealed.as_str().len());
        self.masked_templates.put(&record.id, record.original.version(), &readable, bytes);
        Ok(readable)
    }

    /// A stored template with its declared credentials masked. One that no longer parses, since
    /// rules may have become stricter, is not shown at all rather than shown unmasked.
    pub(crate) fn masked(&self, template: Json) -> Json {
        self.check_and_mask(template).0
    }

    /// A stored template with its declared credentials masked, and its diagnostics.
    fn check_and_mask(&self, template: Json) -> (Json, Diagnostics) {
        let (template, found) = self.templates.check_template(&TemplateInput::Json(template));
        let masked =
            template.map_or(Json::Null, |template| template.credentials_masked(&*self.services.catalog));
        (masked, found)
    }
}
