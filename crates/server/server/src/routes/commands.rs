//! `/commands/…`: list commands, show their progress and cancel them. A command is an operation such as an apply.

use super::history::provenance;
use super::{Admitted, BodyReader, Id, RouteResult, json, ok};
use crate::app::App;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::routing::{get, post};
use crate::views;
use axum::extract::Request;
use axum::http::StatusCode;
use formwork_api as wire;
use formwork_control::{
    CancelSelector, ChangeCounts, CommandQuery, CommandView, HistoryFilter, Principal, Provenance,
};
use formwork_core_model::ProjectId;

const PROJECT: Parameter =
    Parameter::string("project_id", "Those of this project; of the default one if not given.");
const QUERY: Parameter =
    Parameter::string("query", "Those that it finds: `status:Failed client:me`. All if not given.");
const ID: Parameter =
    Parameter::string("id", "Only this command, with the state of each resource. Excludes `query`.");
const MAX_RESULTS: Parameter =
    Parameter::integer("max_results", "How many at most: 50 if not given, never more than 200; 0 is 200.");

const SINCE: Parameter = Parameter::string("since", "Only those that began at or after this RFC 3339 time.");
const UNTIL: Parameter = Parameter::string("until", "Only those that began before this RFC 3339 time.");
const STACK: Parameter = Parameter::string(
    "stack",
    "Only those on the stack or formation of this name, each with the state and the changes of its part there.",
);
const RESOURCE: Parameter = Parameter::string(
    "resource",
    "Only those that changed this resource: `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.",
);
const BEFORE: Parameter =
    Parameter::string("before", "For the next page: the id of the last command of this one.");
const SOURCE_PROJECT: Parameter = Parameter::string(
    "source_project",
    "Only those started in the project with this id in its `formwork.json`. With `stack`, also those started in none.",
);
const FILTERS: [Parameter; 6] = [SINCE, UNTIL, STACK, RESOURCE, SOURCE_PROJECT, BEFORE];

/// How many commands a list shows, and the most.
const DEFAULT_RESULTS: usize = 50;
const MOST: usize = 200;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/commands/status", "listCommands", "List commands, newest first", get(list))
            .query([PROJECT, QUERY, MAX_RESULTS, ID])
            .query(FILTERS)
            .returns::<wire::CommandStatuses>(200)
            .refuses(&[400, 401, 403, 404]),
        Endpoint::new(
            "/commands/{command_id}/status",
            "getCommandStatus",
            "Get a command with the state of each resource",
            get(show),
        )
        .returns::<wire::CommandStatuses>(200)
        .refuses(&[401, 404]),
        Endpoint::new("/commands/cancel", "cancelCommands", "Ask commands to stop", post(cancel))
            .may_take::<wire::CancelCommands>()
            .returns::<wire::CanceledCommands>(202)
            .refuses(&[400, 401, 403, 404, 409, 413]),
    ]
}

/// `GET /commands/status`: the commands that match, newest first, or the one that `id` names.
async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    if let Some(id) = query.text(ID.name) {
        if query.text(QUERY.name).is_some() {
            return Err(ApiFailure::validation("Pass either `id` or `query`, not both"));
        }
        let mut command = app.control.operations.command(&principal, &id.into()).await?;
        if let Some(stack) = query.text(STACK.name) {
            command.narrow_to(stack);
        }
        return statuses(&app, &principal, &[command], false).await;
    }
    let asked =
        CommandQuery { project_id: query.project(), query: query.text(QUERY.name).map(str::to_owned) };
    let most = match query.number(MAX_RESULTS.name)?.unwrap_or(DEFAULT_RESULTS) {
        0 => MOST,
        most if most <= MOST => most,
        _ => return Err(ApiFailure::validation(format!("`max_results` must be between 0 and {MOST}"))),
    };
    let found = app.control.history.commands(&principal, &asked, &filter(&query)?, most).await?;
    statuses(&app, &principal, &found.commands, found.more).await
}

/// Reads the filter of the history from a query.
fn filter(query: &Query) -> Result<HistoryFilter, ApiFailure> {
    Ok(HistoryFilter {
        since: query.time(SINCE.name)?,
        until: query.time(UNTIL.name)?,
        stack: query.text(STACK.name).map(str::to_owned),
        resource: query.text(RESOURCE.name).map(str::to_owned),
        source_project: query.text(SOURCE_PROJECT.name).map(str::to_owned),
        before: query.text(BEFORE.name).map(Into::into),
    })
}

async fn show(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    let command = app.control.operations.command(&principal, &id.into()).await?;
    statuses(&app, &principal, &[command], false).await
}

/// The response that lists these commands, each with its provenance. `more` says whether there are further ones.
async fn statuses(app: &App, principal: &Principal, found: &[CommandView], more: bool) -> RouteResult {
    let records: Vec<_> = found.iter().map(|command| &command.record).collect();
    let provenances = app.control.history.provenances(principal, &records).await?;
    let mut commands = Vec::new();
    for (command, about) in found.iter().zip(provenances) {
        let ChangeCounts { resources: changes, objects: object_changes } = command.changes.clone();
        let about = about.map(|about| provenance(Provenance { changes, object_changes, ..about }));
        commands.push(views::command(command, about));
    }
    ok(&wire::CommandStatuses { commands, more })
}

/// `POST /commands/cancel`: asks one command, or those that a query finds, to stop.
async fn cancel(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::open(app.options.body).or_empty();
    let body: wire::CancelCommands = reader.read(&app, &principal, request).await?;
    let which = match (body.command_id, body.query) {
        (Some(id), None) => CancelSelector::One(id.into()),
        (None, query) => {
            CancelSelector::Found(CommandQuery { project_id: body.project_id.map(ProjectId::from), query })
        }
        (Some(_), Some(_)) => {
            return Err(ApiFailure::validation("Pass either `command_id` or `query`, not both"));
        }
    };
    let canceled = app.control.operations.cancel_commands(&principal, &which, body.force).await?;
    let command_ids = canceled.iter().map(ToString::to_string).collect();
    json(StatusCode::ACCEPTED, &wire::CanceledCommands { command_ids, forced: body.force })
}
