//! `validate`: runs the checks on a forma or a template that need no target.

use super::all;
use super::template;
use super::template_plan::locate_details;
use crate::args::{DEFAULT_FORMA, Validate};
use crate::commands::answer::{print_output, response_body, send_request};
use crate::commands::language::{self, Language};
use crate::commands::request::{Body, template_in};
use crate::commands::template_values;
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{error, json, say};
use formwork_api::view::decode;
use formwork_api::{ApiError, Detail, ErrorDetail, GraphForma, HttpMethod, Validation};
use formwork_client::forma::all::{CheckedAll, check_all};
use formwork_client::forma::{self, Checked, Evaluated, FormaInput};
use formwork_core_model::group::{CallView, is_module_call};
use formwork_core_model::{ErrorCode, Severity, SourceMap};
use formwork_diagnostics::clean;
use formwork_forma::wire::{self, Places};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;

/// The parts of a valid file that were not checked.
#[derive(Default)]
pub(in crate::commands) struct Unchecked {
    /// The lookups, such as reads of data sources, that were not performed.
    pub(in crate::commands) lookups: Vec<String>,
    /// The required variables that have no value.
    variables: Vec<String>,
    /// The labels of the Terraform roots that could not be validated.
    roots: Vec<String>,
}

impl Unchecked {
    /// The sentence that names the variables without a value, if there are any.
    pub(in crate::commands) fn note_on_variables(&self) -> Option<String> {
        let names = clean(&self.variables.join("`, `"));
        (!self.variables.is_empty()).then(|| format!("Nothing was checked that needs a value for `{names}`."))
    }
}

pub(crate) async fn validate(session: &Session, arguments: &Validate) -> Result<Exit, CommandError> {
    if arguments.forma.all.is_given() {
        return Box::pin(validate_all(session, arguments)).await;
    }
    let file = arguments.forma.file.as_deref().unwrap_or(Path::new(DEFAULT_FORMA));
    let unchecked = check(session, arguments).await?;
    let name = file.display().to_string();
    print_valid(arguments, json!({ "valid": true, "file": name }), &name, unchecked)
}

/// Checks each listed forma, and that they can be planned together.
async fn validate_all(session: &Session, arguments: &Validate) -> Result<Exit, CommandError> {
    let CheckedAll { evaluated, members, unchecked, unset } =
        check_all(&context(), all::input(&arguments.forma))?;
    let unchecked = validate_checked(session, arguments, Checked { evaluated, unchecked }, unset).await?;
    let files: Vec<&str> = members.iter().map(|member| member.source.as_str()).collect();
    let subject = match files[..] {
        [only] => only.to_owned(),
        _ => format!("Each of the {} formae", files.len()),
    };
    print_valid(arguments, json!({ "valid": true, "files": files }), &subject, unchecked)
}

/// Prints that `name` is valid, and which of its parts were not checked.
fn print_valid(
    arguments: &Validate,
    mut answer: Value,
    name: &str,
    unchecked: Unchecked,
) -> Result<Exit, CommandError> {
    let note = unchecked.note_on_variables().map_or_default(|note| note + "\n");
    let mut reservation = "";
    if !unchecked.lookups.is_empty() {
        answer["unchecked_lookups"] = unchecked.lookups.into();
        reservation = ", as far as it can be checked without its lookups";
    }
    if !unchecked.roots.is_empty() {
        answer["unchecked_roots"] = unchecked.roots.into();
        reservation = ", but its Terraform root was not validated";
    }
    if !unchecked.variables.is_empty() {
        answer["unset_variables"] = unchecked.variables.into();
    }
    print_output(&arguments.output, &answer, || {
        json::print_text(&format!("{} is valid{reservation}.\n{note}", clean(name)))
    })?;
    Ok(Exit::Done)
}

/// Checks a forma or a template.
pub(in crate::commands) async fn check(
    session: &Session,
    arguments: &Validate,
) -> Result<Unchecked, CommandError> {
    let file = arguments.forma.file.as_deref().unwrap_or(Path::new(DEFAULT_FORMA));
    match Language::from_file(file, false) {
        Language::Forma => validate_forma(session, arguments, file).await,
        Language::Template => {
            validate_template(session, arguments, file).await.map(|()| Unchecked::default())
        }
    }
}

/// Evaluates a forma (a Pkl file) and has the server validate the result.
async fn validate_forma(
    session: &Session,
    arguments: &Validate,
    file: &Path,
) -> Result<Unchecked, CommandError> {
    if !forma::is_json(file) {
        language::reject_other_files(file)?;
    }
    let var_files = &arguments.forma.var_files.paths;
    let properties = &arguments.forma.property;
    let input = FormaInput { file, var_files, properties, command: "apply", mode: "reconcile" };
    let (checked, unset) = forma::check_without_values(&context(), &input)?;
    validate_checked(session, arguments, checked, unset).await
}

/// Has the server validate a forma, if it could be evaluated. `variables` are those that have a dummy value.
async fn validate_checked(
    session: &Session,
    arguments: &Validate,
    Checked { evaluated, unchecked }: Checked,
    variables: Vec<String>,
) -> Result<Unchecked, CommandError> {
    let Some(Evaluated { forma, drawn }) = evaluated else {
        return Ok(Unchecked { lookups: unchecked, variables, roots: Vec::new() });
    };
    let body = json!(GraphForma {
        project_id: arguments.project_id.clone(),
        forma: wire::write(&forma),
        places: Some(Places::from_source_map(&forma.source_map).to_json()),
    });
    session.supervision().map_or(Ok(()), |supervision| supervision.check_allowed(&body["forma"]))?;
    let query = query("validate", arguments);
    let answer =
        send_request(session, HttpMethod::Post, "/commands/graph", &query, Some(&body), &drawn).await;
    if let Err(failure) = answer {
        if variables.is_empty() {
            return Err(failure);
        }
        warn_if_caused_by_dummy_values(failure)?;
    }
    let is_root = |resource: &formwork_forma::Resource| {
        is_module_call(&resource.type_name) && CallView::new(&resource.properties).is_root()
    };
    let mut roots = Vec::new();
    // An assistant's check starts no program.
    if session.supervision().is_none() && forma.resources.iter().any(is_root) {
        roots = Box::pin(validate_roots(body, &drawn)).await?;
    }
    Ok(Unchecked { lookups: unchecked, variables, roots })
}

/// Prints the server's objections as warnings if real values may cure them all. Any other failure is returned.
fn warn_if_caused_by_dummy_values(failure: CommandError) -> Result<(), CommandError> {
    let CommandError::Refused { error: refusal, map } = &failure else { return Err(failure) };
    let mut details = refusal.body.known_meta().details;
    let is_doubtful =
        |detail: &Detail| forma::may_depend_on_values(&error::diagnostic(detail, Severity::Error, None), map);
    if details.is_empty() || !details.iter().all(is_doubtful) {
        return Err(failure);
    }
    for detail in &mut details {
        detail.message = format!("{}: {}", forma::NOT_CHECKED, detail.message);
    }
    error::print_details_in(&details, Severity::Warning, map);
    Ok(())
}

/// Validates the Terraform roots of a forma on this machine, which has their checkouts. Prints the warnings, and returns the
/// roots that could not be validated.
async fn validate_roots(mut body: Value, sources: &Arc<SourceMap>) -> Result<Vec<String>, CommandError> {
    if let Some(members) = body.as_object_mut() {
        members.shift_remove("project_id");
    }
    let local = formwork_client::session::Session::stateless(&context()).await?;
    let client = local.client().clone().with_timeout(None);
    let answer = client.request(HttpMethod::Post, "/commands/graph", &[("roots", "true")], Some(&body)).await;
    local.leave().await;
    let answer = response_body(answer, sources)?;
    error::print_details_in(&decode::<Vec<Detail>>(&answer["warnings"])?, Severity::Warning, sources);
    Ok(decode(&answer["unchecked_roots"])?)
}

/// The query that sets `flag`. `providers` is sent only if it is set, because a server that does not know it rejects
/// it.
fn query(flag: &'static str, arguments: &Validate) -> Vec<(&'static str, &'static str)> {
    std::iter::once(flag)
        .chain(arguments.providers.then_some("providers"))
        .map(|name| (name, "true"))
        .collect()
}

/// Has the server validate a template, and prints the warnings. An invalid template is an error.
async fn validate_template(session: &Session, arguments: &Validate, file: &Path) -> Result<(), CommandError> {
    let source = template_in(file)?;
    let parameters =
        template_values::template_parameters(&source, &arguments.forma.var_files, &arguments.forma.property)?;
    let body =
        Body::default().with("template", Some(source.text.as_str())).with("parameters", parameters).build();
    let map = template::source_map(&source);
    let query = query("offline", arguments);
    let mut answer =
        (send_request(session, HttpMethod::Post, "/formations/validate", &query, Some(&body), &map).await)
            .map_err(|error| template::in_file(error, &source.name))?;
    for key in ["errors", "warnings"] {
        locate_details(&mut answer, key, &source.name);
    }
    let Validation { valid, errors, warnings, left_out } = decode(&answer)?;
    error::print_details_in(&warnings, Severity::Warning, &map);
    if let Some(supervision) = session.supervision() {
        supervision.warnings.add(warnings);
    }
    if let Some(count) = left_out {
        say(format_args!("{count} more errors and warnings are not shown"));
    }
    if valid {
        return Ok(());
    }
    let body = ErrorDetail {
        code: ErrorCode::ValidationFailed.as_str().to_owned(),
        message: format!("`{}` is not valid", source.name),
        meta: Some(json!({ "details": errors })),
    };
    Err(CommandError::Refused { error: Box::new(ApiError { status: 400, body }), map })
}
