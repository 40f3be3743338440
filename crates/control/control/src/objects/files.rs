//! The routes of files and price lists that go beyond CRUD.

use super::Resources;
use super::resources::{caller, named_project, within};
use formwork_access::authorise::AccessRequest;
use formwork_access::projects::check_project_exists;
use formwork_core_model::{Json, ProjectId, TypeName};
use formwork_iam::{Context, Srn};
use formwork_identity::Principal;
use formwork_platform::FileBytes;
use formwork_services::error::ControlError;
use formwork_services::request::input::JsonMap;
use futures_util::future::BoxFuture;

const FILE: &str = "file";

impl Resources {
    /// Creates a file with its content. Its project is the body's `project_id`, or the credential's.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`, `VALIDATION_FAILED`, `NAME_CONFLICT`.
    pub fn upload_file<'a>(
        &'a self,
        principal: &'a Principal,
        mut body: JsonMap,
    ) -> BoxFuture<'a, Result<Json, ControlError>> {
        Box::pin(async move {
            let named = named_project(&mut body)?;
            let body = Json::Object(body);
            let project =
                self.authoriser.project_to_write(principal, named.as_ref(), "files:UploadFile").await?;
            let request =
                AccessRequest { context: Context::of_properties(&body), ..Self::uploading(&project) };
            let permit = self.authoriser.permit(principal, &request, "").await?;
            check_project_exists(&self.services, &project).await?;
            let platform = self.platform_for_create(permit, "", Json::Null, &project);
            Ok(platform.rest_upload(&caller(principal), &project, body).await?)
        })
    }

    /// The access request for uploading files to a project.
    pub(crate) fn uploading(project: &ProjectId) -> AccessRequest<'_> {
        AccessRequest::new("files:UploadFile", project, Srn::any(project, FILE))
    }

    /// The bytes of a file. Those of a trace's `file_id` are its steps, for whoever may read the trace.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also if the principal may not see them.
    pub fn download_file<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<FileBytes, ControlError>> {
        Box::pin(async move {
            let type_name = TypeName::from(FILE);
            if let Some(trace) = id.strip_prefix("file_").filter(|rest| rest.starts_with("trace_")) {
                let steps = self.get(principal, &"trace".into(), trace).await?["steps"].take();
                if !steps.is_array() {
                    return Err(self.resource_missing(&type_name, id).await);
                }
                return Ok(FileBytes {
                    bytes: steps.to_string().into_bytes(),
                    filename: Some(format!("{trace}.json")),
                    content_type: Some("application/json".to_owned()),
                });
            }
            let access = self.access(&type_name)?;
            let object = self.resource(principal, &type_name, id).await?;
            let request = access.doing(principal, "DownloadFile", &object);
            self.check_read(principal, &request, &type_name, id).await?;
            Ok(self.platform.rest_download(within(&object).as_deref(), id).await?)
        })
    }

    /// Sets prices of a project atomically.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`; `NAME_CONFLICT` for a change of one that is in effect.
    pub fn set_project_prices<'a>(
        &'a self,
        principal: &'a Principal,
        project: &'a ProjectId,
        prices: Vec<Json>,
    ) -> BoxFuture<'a, Result<Vec<Json>, ControlError>> {
        Box::pin(async move {
            let request = Self::pricing(project);
            let permit = self.authoriser.permit(principal, &request, project.as_str()).await?;
            check_project_exists(&self.services, project).await?;
            self.check_prices_need_no_approval(principal, &request.action, project, &prices).await?;
            let detail = serde_json::json!({ "prices": prices.len() });
            let platform = self.platform_for_create(permit, project.as_str(), detail, project);
            Ok(platform.rest_set_prices(&caller(principal), project, prices).await?)
        })
    }

    /// The access request for setting the prices of a project.
    pub(crate) fn pricing(project: &ProjectId) -> AccessRequest<'_> {
        AccessRequest::new("projects:ManageProjectPrices", project, Srn::any(project, "*"))
    }
}
