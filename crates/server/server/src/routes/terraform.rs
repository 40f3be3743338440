//! `/extract/terraform` generates a forma that declares the objects of a Terraform state. `/export/terraform` turns a
//! stack into a Terraform configuration and state.

use super::formae::{PROJECT, extracted};
use super::{Admitted, BodyReader, RouteResult, detached, ok};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::routing::{get, post};
use axum::extract::Request;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use formwork_api as wire;
use formwork_control::{ExtractTerraform, Gate, TerraformObject};
use formwork_forma_model::export::{ExportedFile, FileCopy};
use formwork_forma_model::extract::{FoundTarget, Observed, TerraformInstance};

const STACK: Parameter = Parameter::string("stack", "The stack's label. Required.");

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new(
            "/extract/terraform",
            "extractTerraformState",
            "Generate a forma from a Terraform state",
            post(extract),
        )
        .permission("stacks:ApplyStack")
        .takes::<wire::TerraformExtract>()
        .returns::<wire::ExtractAnswer>(200)
        .refuses(&[400, 401, 403, 404, 413])
        .patient(),
        Endpoint::new(
            "/export/terraform",
            "exportTerraform",
            "Export a stack with its secrets as a Terraform configuration and state",
            get(export),
        )
        .permission("stack-secrets:ReadStackSecrets")
        .query([PROJECT, STACK])
        .returns::<wire::TerraformExport>(200)
        .refuses(&[400, 401, 403, 404, 409])
        .patient(),
    ]
}

/// Generates a forma from the targets, resources and outputs that the client has read from a Terraform state.
async fn extract(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::ApplyForma, app.options.forma_body);
    let body: wire::TerraformExtract = reader.read(&app, &principal, request).await?;
    let target = |target: wire::TerraformTarget| FoundTarget {
        label: target.label.as_str().into(),
        namespace: target.namespace.into(),
        config: Observed::Plain(target.config),
        discoverable: true,
        reaping: None,
        place: None,
    };
    let object = |resource: wire::TerraformResource| TerraformObject {
        label: resource.label.as_str().into(),
        type_name: resource.type_name.as_str().into(),
        target: resource.target.as_str().into(),
        group: resource.group.map(Into::into),
        dependencies: resource.dependencies,
        instance: TerraformInstance::new(resource.instance),
    };
    let request = ExtractTerraform {
        project_id: body.project_id.map(Into::into),
        stack: body.stack,
        targets: body.targets.into_iter().map(target).collect(),
        objects: body.resources.into_iter().map(object).collect(),
        outputs: body.outputs,
    };
    extracted(
        detached(async move { app.control.extractor.extract_terraform(&principal, request).await }).await?,
    )
}

/// Exports a stack as Terraform files, in base64. They include its secrets.
async fn export(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let project = query.project();
    let Some(stack) = query.text(STACK.name) else {
        return Err(ApiFailure::validation("`stack` is required"));
    };
    let export = app.control.state.export(&principal, project.as_ref(), stack, app.options.exporter).await?;
    let view = wire::TerraformExport {
        files: export.files.into_iter().map(file_view).collect(),
        copies: export.copies.into_iter().map(copy_view).collect(),
        notes: export.notes,
        resources: u64::try_from(export.resources).unwrap_or(u64::MAX),
    };
    ok(&view)
}

fn file_view(file: ExportedFile) -> wire::ExportFile {
    wire::ExportFile {
        content: BASE64_STANDARD.encode(file.content.expose()),
        path: file.path,
        secret: file.is_secret,
        executable: file.is_executable,
    }
}

fn copy_view(copy: FileCopy) -> wire::ExportCopy {
    wire::ExportCopy {
        from: copy.from,
        to: copy.to,
        secret: copy.is_secret,
        archived: copy.is_archived,
        needed: copy.is_needed,
    }
}
