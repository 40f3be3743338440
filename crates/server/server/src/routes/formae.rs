//! `/commands`, `/extract`, `/admin/discover`: the routes of the forma workflow.
//!
//! Clients evaluate a forma and send it as JSON.

use super::{Admitted, BodyReader, RouteResult, command_form, detached, large_answer, ok};
use crate::app::App;
use crate::body::{RejectedBody, shaped};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::request_options::{
    ON_FAILURE, REFRESH, SOURCE_ENVIRONMENT, SOURCE_MOVED, SOURCE_PROJECT, TAKE_OVER, UNKNOWN_OUTCOMES,
};
use crate::routing::{get, post};
use crate::{request_options, routes, views};
use axum::extract::Request;
use axum::http::StatusCode;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use formwork_api as wire;
use formwork_control as control;
use formwork_control::{DiffBasis, ExtractFormat, Gate, Principal, RequestOptions};
use formwork_core_model::{FileContent, Json, Mode, OnFailure, ProjectId, Secret, TypeName};
use formwork_forma_model::Forma;
use formwork_forma_model::extract::{ExtractedFile, Loss, Report, SecretsAs, Split};
use formwork_forma_model::versions::SchemaLocation;
use formwork_forma_model::wire::{Places, from_json};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

pub(super) const PROJECT: Parameter =
    Parameter::string("project_id", "Those of this project; of the default one if not given.");

const VALIDATE: Parameter = Parameter::boolean(
    "validate",
    "Also check the forma against the schemas and rules of its types. No provider is called.",
);

const LAST_SYNC: Parameter = Parameter::boolean(
    "last_sync",
    "Also list the `divergences` from the stored state and the last sync. No provider is called.",
);

const LIVE: Parameter = Parameter::boolean(
    "live",
    "Like `last_sync`, but the objects are read. That finds drift even if a plan would be refused.",
);

const ROOTS: Parameter = Parameter::boolean(
    "roots",
    "Only validate the Terraform roots, in their checkouts on the server's machine. For admins. The answer has `warnings` \
          and `unchecked_roots` in place of the graph.",
);

pub(super) const PROVIDERS: Parameter = Parameter::boolean(
    "providers",
    "Also start the Terraform providers, without credentials, and run their own validation.",
);

pub(super) const QUERY: Parameter =
    Parameter::string("query", "Those that it finds: `stack:site -type:AWS::*`. All if not given.");

const TYPES: Parameter =
    Parameter::string("types", "Scan only these types, separated by commas. A `*` matches any text.");

const SPLIT: Parameter =
    Parameter::string("split", "A file for each `stack` or `type`; one (`none`) if not given.");

const NEW_STACK: Parameter =
    Parameter::string("new_stack", "The stack for unmanaged resources; `main` by default.");

const OUTPUT_SCHEMA: Parameter = Parameter::string(
    "output_schema",
    "A forma in `pkl` (if not given), an evaluated one in `json` or `yaml`, or the template of a `formation`.",
);

const SCHEMA_LOCATION: Parameter = Parameter::string(
    "schema_location",
    "Whether schema packages are those of the installed plugins (`local`, if not given) or published ones (`remote`).",
);

const SECRETS: Parameter = Parameter::string(
    "secrets",
    "Whether a forma in Pkl is to `ask` for each secret (if not given), or to `keep` the one that is there.",
);

const AS_SAVED: Parameter = Parameter::boolean(
    "as_saved",
    "With `plan` and `simulate`: show the plan without checking it against the state, so also if it is outdated.",
);

const TERRAFORM_PLAN: Parameter = Parameter::boolean(
    "terraform_plan",
    "With `forma` and `simulate` in an apply: also return the plan in the format of `terraform show -json`, without secrets.",
);

const PLANNED_OUTPUTS: Parameter = Parameter::boolean(
    "planned_outputs",
    "With a merged `forma` and `simulate` in an apply: return only the outputs that the plan gives its stacks.",
);

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/commands", "submitCommand", "Apply or destroy a forma", post(submit))
            .permission("stacks:ApplyStack")
            .query([UNKNOWN_OUTCOMES, SOURCE_PROJECT, SOURCE_MOVED, SOURCE_ENVIRONMENT, TAKE_OVER])
            .query([REFRESH, AS_SAVED, ON_FAILURE, TERRAFORM_PLAN, PLANNED_OUTPUTS])
            .takes::<wire::FormaCommand>()
            .form(command_form::schema())
            .starts_command()
            .refuses(&[413]),
        Endpoint::new(
            "/admin/discover",
            "discoverResources",
            "Discover unmanaged resources on targets",
            post(discover),
        )
        .permission("stacks:ApplyStack")
        .query([TYPES])
        .may_take::<wire::Discover>()
        .returns::<wire::DiscoverAnswer>(200)
        .refuses(&[400, 401, 403, 404])
        .patient(),
        Endpoint::new("/extract", "extractForma", "Generate a forma from existing resources", get(extract))
            .permission("stacks:ListStacks")
            .query([PROJECT, QUERY, SPLIT, NEW_STACK, OUTPUT_SCHEMA, SCHEMA_LOCATION, SECRETS])
            .returns::<wire::ExtractAnswer>(200)
            .refuses(&[400, 401, 403, 404])
            .patient(),
        Endpoint::new("/commands/graph", "graphForma", "Get the graph of a forma", post(graph))
            .permission("stacks:PlanStack")
            .query([VALIDATE, PROVIDERS, ROOTS, LAST_SYNC, LIVE])
            .takes::<wire::GraphForma>()
            .returns::<wire::Graph>(200)
            .refuses(&[400, 401, 403, 413])
            .patient(),
    ]
}

/// `POST /commands`: reads a command from JSON or from a multipart form, and runs it.
async fn submit(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::ApplyForma, app.options.forma_body);
    if command_form::is_form(request.headers()) {
        return command_form::submit(&app, principal, &reader, request, &query).await;
    }
    match read_command(&app, request).await {
        Ok(command) => run(app, principal, command, &query).await,
        Err(refused) => Err(reader.refusal(&app, &principal, refused).await),
    }
}

/// Reads a command from JSON. Its forma, places and uploads may be large, and deserialising would copy them, so they are moved.
async fn read_command(app: &App, request: Request) -> Result<wire::FormaCommand, RejectedBody> {
    let (parts, body) = request.into_parts();
    let mut body = crate::body::read_command(&parts.headers, body, &app.options).await?;
    let mut take = |name: &str| body.get_mut(name).map(Json::take).filter(|value| !value.is_null());
    let forma = take("forma");
    let places = take("places");
    let uploads = take("uploads");
    Ok(wire::FormaCommand { forma, places, uploads, ..shaped(body)? })
}

/// Applies or destroys, as the body says.
pub(super) async fn run(
    app: App,
    principal: Principal,
    body: wire::FormaCommand,
    query: &Query,
) -> RouteResult {
    let mut options = request_options::of_forma(query, body.forma.as_ref())?;
    request_options::check_restorable(&options, Some(&body))?;
    if query.flag(PLANNED_OUTPUTS.name, false)? {
        return planned_outputs(&app, &principal, body, options).await;
    }
    options.wants_reports = query.flag(TERRAFORM_PLAN.name, false)?;
    if options.wants_reports {
        if !(body.command == wire::FormaCommandKind::Apply && body.simulate && body.forma.is_some()) {
            return Err(ApiFailure::validation(
                "`terraform_plan` requires an apply with `forma` and `simulate`",
            ));
        }
        // Only an object that is read gets a report.
        options.refresh = control::Refresh::All;
    }
    match body.command {
        // An apply has either a forma or a plan file, and never a query.
        wire::FormaCommandKind::Apply => match (body.forma.is_some(), body.plan.is_some(), &body.query) {
            (true, false, None) => apply(&app, principal, body, options).await,
            (false, true, None) if body.simulate && query.flag(AS_SAVED.name, false)? => {
                let text = body.plan.unwrap_or_default();
                answer(None, app.control.formae.show_plan_file(&principal, &text).await?, None)
            }
            (false, true, None) => apply_plan(&app, principal, body, options).await,
            _ => Err(ApiFailure::validation("Apply requires exactly one of `forma` and `plan`")),
        },
        wire::FormaCommandKind::Destroy => destroy(&app, principal, body, options).await,
    }
}

/// Plans a merged forma, and returns only the outputs that its stacks would have.
async fn planned_outputs(
    app: &App,
    principal: &Principal,
    body: wire::FormaCommand,
    options: RequestOptions,
) -> RouteResult {
    let misuse =
        || ApiFailure::validation("`planned_outputs` requires an apply with a merged `forma` and `simulate`");
    if !(body.command == wire::FormaCommandKind::Apply && body.simulate && body.forma.is_some()) {
        return Err(misuse());
    }
    let request = apply_request(app, principal, body, options)?;
    if !request.forma.is_merged() {
        return Err(misuse());
    }
    let planned = app.control.formae.plan_outputs(principal, &request).await?;
    let changed = planned.changed_resources.into_iter();
    let view = wire::PlannedOutputs {
        outputs: planned.outputs,
        changed_resources: changed.map(|(stack, labels)| (stack, labels.into_iter().collect())).collect(),
        unknown_inputs: planned.unknown_inputs,
        changed_targets: planned.changed_targets.into_iter().collect(),
    };
    ok(&wire::PlannedOutputsAnswer { planned_outputs: Some(view) })
}

/// Converts the body of an apply to the request of its use case.
pub(super) fn apply_request(
    app: &App,
    principal: &Principal,
    body: wire::FormaCommand,
    options: RequestOptions,
) -> Result<control::ApplyForma, ApiFailure> {
    let named = body.project_id.map(ProjectId::from);
    let project = app.control.projects.named(principal, named.as_ref())?;
    let mode = body.mode.ok_or_else(|| ApiFailure::validation("`mode` is needed: `reconcile` or `patch`"))?;
    Ok(control::ApplyForma {
        project_id: named,
        forma: forma(body.forma.unwrap_or_default(), body.places, &project)?,
        mode: match mode {
            wire::FormaMode::Reconcile => Mode::Reconcile,
            wire::FormaMode::Patch => Mode::Patch,
        },

        on_failure: match body.on_failure {
            Some(wire::OnFailure::Rollback) => OnFailure::RollBack,
            Some(wire::OnFailure::Keep) | None => OnFailure::Continue,
        },
        options: RequestOptions {
            force: body.force,
            cascade: body.on_dependents == wire::OnDependents::Cascade,
            plan_hash: views::plan_hash(body.plan_hash)?,
            uploads: body.uploads.map(uploads).transpose()?.unwrap_or_default(),
            ..options
        },
    })
}

/// Decodes a body's `uploads`. Their names are only compared with a plan's, and never opened.
fn uploads(json: Json) -> Result<BTreeMap<PathBuf, FileContent>, ApiFailure> {
    let invalid = || ApiFailure::validation("`uploads` must be an object of texts in Base64");
    let Json::Object(files) = json else { return Err(invalid()) };
    let decode = |(name, text): (String, Json)| {
        let bytes = text.as_str().and_then(|text| BASE64_STANDARD.decode(text).ok()).ok_or_else(invalid)?;
        Ok((PathBuf::from(name), Arc::new(Secret::new(bytes))))
    };
    files.into_iter().map(decode).collect()
}

/// Applies a forma. With `simulate` it only plans, and with `plan_out` too it returns the plan as a file.
async fn apply(
    app: &App,
    principal: Principal,
    body: wire::FormaCommand,
    options: RequestOptions,
) -> RouteResult {
    let wanted = (body.simulate, body.plan_out);
    let apply = apply_request(app, &principal, body, options)?;
    match wanted {
        (true, true) => {
            let (planned, text) = app.control.formae.seal_plan(&principal, &apply).await?;
            previewed(app, planned, text).await
        }
        (true, false) => {
            let planned = app.control.formae.plan(&principal, &apply).await?;
            previewed(app, planned, None).await
        }
        (false, true) => Err(ApiFailure::validation("`plan_out` requires `simulate`")),
        (false, false) => {
            let control = app.control.clone();
            applied(detached(async move { control.formae.apply(&principal, apply).await }).await?)
        }
    }
}

/// The response to the preview of an apply, with the plan in Terraform's format if it has a snapshot for that.
async fn previewed(app: &App, mut planned: control::PlannedForma, plan_file: Option<String>) -> RouteResult {
    let Some(mut snapshot) = planned.snapshot.take() else { return answer(None, planned, plan_file) };
    Arc::make_mut(&mut snapshot).is_applyable = planned.changes_anything() && !planned.is_rejected;
    let Some(exporter) = app.options.plan_exporter else {
        return Err(ApiFailure::validation("This server was built without Terraform's format"));
    };
    let written = tokio::task::spawn_blocking(move || exporter(&snapshot)).await;
    let written =
        written.map_err(|_| ApiFailure::internal("The plan could not be written in Terraform's format"))?;
    let mut body = document(None, planned, plan_file);
    body[TERRAFORM_PLAN.name] = written.map_err(ApiFailure::validation)?;
    large_answer::respond(StatusCode::OK, body)
}

/// The error for `unknown_outcomes` in a request for a plan file.
fn decisions_in_plan_file() -> ApiFailure {
    ApiFailure::validation("A plan file cannot include `unknown_outcomes`: send them with `plan`")
}

/// `POST /admin/discover`: lists the unmanaged objects on targets, and the types that could not be listed.
async fn discover(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::ApplyForma, app.options.forma_body).or_empty();
    let body: wire::Discover = reader.read(&app, &principal, request).await?;
    let project = body.project_id.map(ProjectId::from);
    let types: Vec<String> =
        query.text_or_empty(TYPES.name).map_or_default(|types| types.split(',').map(str::to_owned).collect());
    let found = detached(async move {
        app.control
            .discovery
            .discover_types(&principal, project.as_ref(), body.target.as_deref(), &types)
            .await
    });
    let control::DiscoveryReport { found, left_out, coverage } = found.await?;
    let view = |found: control::FoundResource| wire::FoundResource {
        label: found.label,
        type_name: found.type_name.to_string(),
        target: found.target,
        native_id: found.native_id.to_string(),
        properties: found.properties,
    };
    let answer = wire::DiscoverAnswer {
        // The report is incomplete if any type could not be listed.
        incomplete: !left_out.is_empty(),
        targets: coverage.into_iter().map(scanned_target).collect(),
        found: found.into_iter().map(view).collect(),
        left_out: left_out
            .into_iter()
            .map(|(target, skipped)| wire::LeftOut {
                type_name: skipped.type_name.to_string(),
                target,
                reason: skipped.failure.message,
            })
            .collect(),
    };
    ok(&answer)
}

fn scanned_target(coverage: control::TargetCoverage) -> wire::ScannedTarget {
    let names = |types: &[TypeName]| -> Vec<String> { types.iter().map(ToString::to_string).collect() };
    let unsupported = coverage.unsupported.into_iter().map(|unsupported| wire::UnsupportedObjects {
        kind: unsupported.kind,
        count: unsupported.count,
        names: unsupported.names,
    });
    wire::ScannedTarget {
        target: coverage.target,
        scanned: names(&coverage.types.listed),
        unlistable: names(&coverage.types.unlistable),
        excluded: names(&coverage.excluded),
        on_request: names(&coverage.types.on_request),
        hidden: coverage.hidden.into_iter().map(|(name, setting)| (name.to_string(), setting)).collect(),
        defaults: coverage.defaults as u64,
        unsupported: unsupported.collect(),
    }
}

/// The choice that a query parameter names; the default if it is not given.
fn chosen<T: Copy + Default>(
    query: &Query,
    parameter: &Parameter,
    choices: &[(&str, T)],
) -> Result<T, ApiFailure> {
    let Some(given) = query.text(parameter.name) else { return Ok(T::default()) };
    choices.iter().find(|(word, _)| *word == given).map(|(_, choice)| *choice).ok_or_else(|| {
        let words: Vec<&str> = choices.iter().map(|(word, _)| *word).collect();
        ApiFailure::validation(format!("`{}` must be one of `{}`", parameter.name, words.join("`, `")))
    })
}

/// `GET /extract`: generates source files for the resources that a query finds.
async fn extract(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let control::InventoryQuery { project_id, query: wanted } = asked(&query);
    let formats = [
        ("pkl", ExtractFormat::Pkl),
        ("json", ExtractFormat::Json),
        ("yaml", ExtractFormat::Yaml),
        ("formation", ExtractFormat::Formation),
    ];
    let locations = [("local", SchemaLocation::Local), ("remote", SchemaLocation::Remote)];
    let wanted = control::ExtractForma {
        project_id,
        query: wanted,
        split: chosen(
            &query,
            &SPLIT,
            &[("none", Split::None), ("stack", Split::Stack), ("type", Split::Type)],
        )?,
        format: chosen(&query, &OUTPUT_SCHEMA, &formats)?,
        location: chosen(&query, &SCHEMA_LOCATION, &locations)?,
        secrets: chosen(&query, &SECRETS, &[("ask", SecretsAs::Asked), ("keep", SecretsAs::Kept)])?,
        new_stack: query.text(NEW_STACK.name).unwrap_or("main").to_owned(),
    };
    extracted(detached(async move { app.control.extractor.extract(&principal, wanted).await }).await?)
}

/// The response to an extraction.
pub(super) fn extracted(written: control::ExtractedForma) -> RouteResult {
    let control::ExtractedForma { forma, packages, published, provider_versions } = written;
    let file = |file: ExtractedFile| wire::ExtractedFile { path: file.path, text: file.text };
    let answer = wire::ExtractedForma {
        files: forma.files.into_iter().map(file).collect(),
        reports: forma.reports.into_iter().map(extract_report).collect(),
        packages,
        published,
    };
    ok(&wire::ExtractAnswer { forma: answer, provider_versions })
}

fn extract_report(report: Report) -> wire::ExtractReport {
    let loss = report.loss.name();
    let property = if let Loss::Secret { flag } = report.loss { flag } else { None };
    wire::ExtractReport {
        label: report.label,
        type_name: report.type_name,
        stack: report.stack,
        path: Some(report.path).filter(|path| !path.is_empty()),
        loss: loss.to_owned(),
        property,
        message: report.message,
    }
}

/// Applies the plan file in the body.
async fn apply_plan(
    app: &App,
    principal: Principal,
    body: wire::FormaCommand,
    options: RequestOptions,
) -> RouteResult {
    let request = control::ApplyPlanFile {
        project_id: body.project_id.map(ProjectId::from),
        text: body.plan.unwrap_or_default(),
        simulate: body.simulate,
        options,
    };
    let control = app.control.clone();
    applied(detached(async move { control.formae.apply_plan_file(&principal, request).await }).await?)
}

/// Converts the body of a destroy, which selects resources by a forma or by a query, to the request of its use case.
pub(super) fn destroy_request(
    app: &App,
    principal: &Principal,
    body: wire::FormaCommand,
    options: RequestOptions,
) -> Result<control::DestroyForma, ApiFailure> {
    let named = body.project_id.map(ProjectId::from);
    let project = app.control.projects.named(principal, named.as_ref())?;
    let what = match (body.forma, body.query, body.plan) {
        (Some(json), None, None) => control::DestroySelector::Declared(forma(json, body.places, &project)?),
        (None, Some(query), None) => control::DestroySelector::Found(query),
        _ => return Err(ApiFailure::validation("Destroy requires exactly one of `forma` and `query`")),
    };
    Ok(control::DestroyForma {
        project_id: named,
        what,
        simulate: body.simulate,
        options: RequestOptions {
            cascade: body.on_dependents == wire::OnDependents::Cascade,
            plan_hash: views::plan_hash(body.plan_hash)?,
            ..options
        },
    })
}

/// Destroys resources, or plans that. With `simulate` and `plan_out` it returns the plan as a file.
async fn destroy(
    app: &App,
    principal: Principal,
    body: wire::FormaCommand,
    options: RequestOptions,
) -> RouteResult {
    let is_saved = body.simulate && body.plan_out;
    let destroy = destroy_request(app, &principal, body, options)?;
    if is_saved {
        if !destroy.options.decisions.is_empty() {
            return Err(decisions_in_plan_file());
        }
        let (planned, text) = app.control.formae.seal_destroy(&principal, destroy).await?;
        return answer(None, planned, text);
    }
    let control = app.control.clone();
    applied(detached(async move { control.formae.destroy(&principal, &destroy).await }).await?)
}

/// `POST /commands/graph`: a forma's dependency graph. The query can add validation and a comparison with the state.
async fn graph(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let validate = query.flag(VALIDATE.name, false)?;
    let providers = query.flag(PROVIDERS.name, false)?;
    let reader = BodyReader::in_project(Gate::PlanForma, app.options.forma_body);
    let body: wire::GraphForma = reader.read(&app, &principal, request).await?;
    let named = body.project_id.map(ProjectId::from);
    let project = app.control.projects.named(&principal, named.as_ref())?;
    let forma = forma(body.forma, body.places, &project)?;
    if query.flag(ROOTS.name, false)? {
        let result = app.control.formae.validate_roots(&principal, &project, &forma).await?;
        let warnings: Vec<_> = result.found.iter().map(crate::failure::detail).collect();
        return ok(&serde_json::json!({ "warnings": warnings, "unchecked_roots": result.unchecked }));
    }
    if validate || providers {
        app.control.formae.check(&principal, named.as_ref(), &forma, providers).await?;
    }
    let found = app.control.forma_graphs.graph(&principal, named.as_ref(), &forma).await?;
    let basis = if query.flag(LIVE.name, false)? {
        DiffBasis::Live
    } else if query.flag(LAST_SYNC.name, false)? {
        DiffBasis::LastSync
    } else {
        return ok(&found);
    };
    let divergences = app.control.formae.resource_diffs(&principal, named.as_ref(), &forma, basis).await?;
    let mut answer = serde_json::json!(found);
    crate::plan_views::merge(&mut answer, &wire::LastSync { divergences });
    ok(&answer)
}

/// Decodes a body's forma, and attaches its `places`: the source positions for diagnostics.
pub(super) fn forma(json: Json, places: Option<Json>, project: &ProjectId) -> Result<Arc<Forma>, ApiFailure> {
    let with_cause = |error: &dyn std::error::Error| match error.source() {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    };
    let mut forma = from_json(json, project).map_err(|error| ApiFailure::validation(with_cause(&error)))?;
    if let Some(places) = places {
        let places: Places =
            serde_json::from_value(places).map_err(|error| ApiFailure::validation(with_cause(&error)))?;
        let map = places.into_map().map_err(|error| ApiFailure::validation(with_cause(&error)))?;
        forma.source_map = Arc::new(map);
    }
    Ok(Arc::new(forma))
}

/// The response to an apply or a destroy that was planned and perhaps started.
pub(super) fn applied(applied: control::AppliedForma) -> RouteResult {
    answer(applied.operation.map(|id| id.to_string()), applied.planned, None)
}

/// The response to a command: 202 if it has started an operation, and otherwise 200.
fn answer(
    command_id: Option<String>,
    planned: control::PlannedForma,
    plan_file: Option<String>,
) -> RouteResult {
    let status = if command_id.is_some() { StatusCode::ACCEPTED } else { StatusCode::OK };
    large_answer::respond(status, document(command_id, planned, plan_file))
}

/// A plan that starts nothing, as a `FormaAnswer`.
pub fn shown(planned: control::PlannedForma) -> Json {
    document(None, planned, None)
}

/// The body of the response to a command.
fn document(command_id: Option<String>, planned: control::PlannedForma, plan_file: Option<String>) -> Json {
    let changes_required = planned.changes_anything();
    let drift = planned.drift.clone().into_iter().map(routes::drift::resource).collect();
    crate::plan_views::forma(planned, |plan| wire::FormaAnswer {
        command_id,
        changes_required,
        plan,
        drift,
        plan_file,
    })
}

/// Reads the project and the search text of an inventory query.
pub(super) fn asked(query: &Query) -> control::InventoryQuery {
    control::InventoryQuery { project_id: query.project(), query: query.text(QUERY.name).map(str::to_owned) }
}
