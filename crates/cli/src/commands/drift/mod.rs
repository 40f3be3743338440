//! `drift`: reports out-of-band changes, or writes them into the source.

mod absorb;
mod all;
mod choices;
mod declared;
mod findings;
mod offer;
mod sharing;
mod source;

pub(super) use offer::offer_to_absorb;

use crate::args::Drift;
use crate::commands::answer::{items, print_output, project_query, read_json};
use crate::commands::known_project;
use crate::commands::unread::Gaps;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{drift, json, notice};
use formwork_api::view::{DriftReport, decode};
use formwork_api::{Client, ClientError, SourcePlace};
use formwork_core_model::SourceRange;
use serde_json::Value;
use source::Source;
use std::io::IsTerminal as _;

pub(crate) async fn run(session: &Session, arguments: &Drift) -> Result<Exit, CommandError> {
    let source = Source::from_arguments(session, arguments)?;
    if arguments.absorb
        && let Some(source) = &source
    {
        check_state(session, arguments, Some(source)).await?;
        return absorb::run(session, arguments, source).await;
    }
    let found = report(session, arguments, source.as_ref()).await?;
    let apply = if arguments.all.is_given() {
        let Drift { all, var_files, property, project_id, .. } = arguments;
        Some(super::forma::all::apply_command(all.from.as_deref(), var_files, property, project_id.as_ref()))
    } else {
        source.filter(|source| source.forma().is_some()).map(|source| source.apply_command(arguments))
    };
    let report = print(arguments, &found, apply.as_deref())?;
    // Gaps are resources or stacks that could not be checked. They take precedence in the exit code.
    let gaps = Gaps::of_drift(&report);
    gaps.report_busy(session, "drift check", &report.busy).await;
    let found = if arguments.detailed_exitcode && report.drifted { Exit::Changes } else { Exit::Done };
    Ok(gaps.exit().unwrap_or(found))
}

/// Prints a report, and returns it decoded. `apply` is the command that applies the checked source.
pub(super) fn print(
    arguments: &Drift,
    found: &Value,
    apply: Option<&str>,
) -> Result<DriftReport, CommandError> {
    print_if_piped(arguments, found)?;
    let report: DriftReport = decode(found)?;
    drift::print(&report, if arguments.diff { drift::Values::Diff } else { drift::Values::Short }, apply);
    Ok(report)
}

/// The drift report for the MCP server, with the proposed source edits as its member `absorb`. Nothing is written or
/// printed.
#[cfg(feature = "mcp")]
pub(super) async fn survey(session: &Session, arguments: &Drift) -> Result<Value, CommandError> {
    let source = Source::from_arguments(session, arguments)?;
    let mut found = report(session, arguments, source.as_ref()).await?;
    if let Some(source) = source
        && found["drifted"] == true
    {
        let proposed = Box::pin(absorb::proposed(session, arguments, &source)).await;
        found["absorb"] =
            proposed.unwrap_or_else(|error| serde_json::json!({ "failure": error.to_string() }));
    }
    Ok(found)
}

/// The report on the stacks that the arguments select, with the locations in the source.
async fn report(
    session: &Session,
    arguments: &Drift,
    source: Option<&Source>,
) -> Result<Value, CommandError> {
    if arguments.all.is_given() {
        return Box::pin(all::report(session, arguments)).await;
    }
    let mut found = match (arguments.stack(), arguments.formation(), source.and_then(Source::forma)) {
        (Some(stack), ..) => {
            let roots = declared::with_roots(session, arguments, source.and_then(Source::forma)).await?;
            let found = declared::of_stack(session, arguments, stack, roots.as_ref()).await;
            if matches!(&found, Err(ClientError::Api(error)) if error.status == 404) {
                super::stacks::note_unknown(session, stack, arguments.project_id.as_deref()).await;
            }
            found?
        }
        (_, Some(formation), _) => {
            fetch(session, arguments, &format!("/formations/{}/drift", Client::segment(formation))).await?
        }
        (None, None, Some(forma)) => declared::report(session, arguments, forma, &[]).await?,
        (None, None, None) => {
            let found = fetch(session, arguments, "/drift").await?;
            warn_of_empty_environment(&found);
            found
        }
    };
    check_state(session, arguments, source).await?;
    if let Some(source) = source {
        locate(&decode(&found)?, &mut found, &|stack, type_name, label, property| {
            source.place(stack, type_name, label, property)
        });
    }
    Ok(found)
}

/// Fails if the state has never seen the project. The server checks a stack or a formation that is named.
async fn check_state(
    session: &Session,
    arguments: &Drift,
    source: Option<&Source>,
) -> Result<(), CommandError> {
    let labels = source.and_then(Source::forma).map_or_default(known_project::stacks_of);
    if labels.is_empty() && arguments.stack().or(arguments.formation()).is_some() {
        return Ok(());
    }
    known_project::check(session, &labels, arguments.project_id.as_deref()).await
}

/// Warns if the report has no stack of the selected environment, which must not look as if it had been checked.
fn warn_of_empty_environment(report: &Value) {
    let is_empty = ["stacks", "busy"].iter().all(|list| report[*list].as_array().is_none_or(Vec::is_empty));
    if let Some(name) = crate::context::context().environment()
        && is_empty
    {
        notice::warn(&format!("nothing was checked: no stack of the environment `{name}` was found"));
    }
}

fn stack_path(stack: &str) -> String {
    format!("/stacks/{}/drift", Client::segment(stack))
}

/// Requests a report, however long its reads take.
async fn fetch(session: &Session, arguments: &Drift, path: &str) -> Result<Value, ClientError> {
    let query = project_query(arguments.project_id.as_deref());
    let client = session.client().clone().with_timeout(None);
    read_json(&client, path, &query).await
}

/// Prints the JSON document, unless stdout is a terminal, where it would bury the readable report, and
/// `--json` was not passed.
fn print_if_piped(arguments: &Drift, document: &Value) -> Result<(), CommandError> {
    print_output(&arguments.output, document, || {
        if std::io::stdout().is_terminal() { Ok(()) } else { json::print(document) }
    })
}

/// Finds the location of a resource by its stack, type and label, or that of one of its properties.
type FindPlace<'a> = &'a dyn Fn(&str, &str, &str, Option<&str>) -> Option<SourceRange>;

/// Adds the locations in the current source to `json`, which `report` was decoded from.
fn locate(report: &DriftReport, json: &mut Value, find: FindPlace<'_>) {
    for (stack, json) in report.stacks.iter().flatten().zip(items(json, "stacks")) {
        locate(stack, json, find);
    }
    let stack = report.stack.as_deref().unwrap_or_default();
    for (resource, json) in report.resources.iter().zip(items(json, "resources")) {
        let put = |into: &mut Value, property: Option<&str>| {
            if let Some(place) = find(stack, &resource.resource_type, &resource.logical_id, property) {
                into["place"] = serde_json::json!(SourcePlace::from(&place));
            }
        };
        put(json, None);
        for (change, json) in resource.changes.iter().zip(items(json, "changes")) {
            // Convert the JSON pointer to a property name.
            let name = change.path.replacen('/', "", 1).replace("~1", "/").replace("~0", "~");
            put(json, Some(&name));
        }
    }
}
