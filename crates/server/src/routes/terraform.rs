//! `/extract/terraform`: the forma that declares the objects of a Terraform state.

use super::formae::extracted;
use super::{Answer, Reading, detached};
use crate::endpoint::Endpoint;
use crate::guard::Caller;
use crate::openapi::reference;
use crate::router::App;
use axum::extract::{Request, State};
use axum::http::Method;
use axum::routing::post;
use formwork_api as wire;
use formwork_control::{ExtractTerraform, Gate, TerraformObject};
use formwork_forma_model::extract::{FoundTarget, Observed, TerraformInstance};

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new(
            Method::POST,
            "/extract/terraform",
            "extractTerraformState",
            "Generate a forma from a Terraform state",
            post(extract),
        )
        .tag("formae")
        .permission("stacks:ApplyStack")
        .body(reference("TerraformExtract"))
        .answers(200, reference("ExtractedForma"))
        .refuses(&[400, 401, 403, 404, 413])
        .patient(),
    ]
}

async fn extract(State(app): State<App>, Caller(principal): Caller, request: Request) -> Answer {
    let reading = Reading::in_project(Gate::ApplyForma, app.options.forma_body);
    let body: wire::TerraformExtract = reading.read(&app, &principal, request).await?;
    let target = |target: wire::TerraformTarget| FoundTarget {
        label: target.label.as_str().into(),
        namespace: target.namespace.into(),
        config: Observed::Plain(target.config),
        discoverable: true,
        reaping: None,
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
    let control = app.control.clone();
    extracted(
        detached(async move { control.extractor().extract_terraform(&principal, request).await }).await?,
    )
}
