//! `/operations`: show an operation (one run of a plan), follow its events, or cancel it.

use super::{Admitted, BodyReader, Id, RouteResult, json, ok};
use crate::endpoint::{Endpoint, PAGING};
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::routing::{get, post};
use crate::{stream, views};
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use formwork_api::{self as wire, CancelOperation, EventPage};
use formwork_core_model::OperationId;

const AFTER: Parameter = Parameter::integer(
    "after",
    "The sequence number after which to begin; 0 if not given. A `Last-Event-ID` header wins.",
);
/// How a client says where its stream broke off.
const LAST_EVENT_ID: &str = "last-event-id";

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let route = |path: &str, id: &str, summary: &str, handler| {
        Endpoint::new(path, id, summary, handler).refuses(&[401, 404])
    };
    vec![
        route("/operations/{operation_id}", "getOperation", "Get an operation", get(show))
            .returns::<wire::Operation>(200),
        route(
            "/operations/{operation_id}/cancel",
            "cancelOperation",
            "Ask an operation to stop",
            post(cancel),
        )
        .may_take::<CancelOperation>()
        .returns::<wire::Operation>(202)
        .refuses(&[400, 409, 413]),
        route(
            "/operations/{operation_id}/events",
            "listOperationEvents",
            "List an operation's events; with `Accept: text/event-stream`, follow them",
            get(events),
        )
        .query([AFTER, PAGING[0]])
        .returns::<EventPage>(200)
        .refuses(&[400, 503]),
    ]
}

/// Returns an operation, with its restore report and its emergency reason if it has them.
async fn show(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    let view = app.control.operations.get(&principal, &id.into()).await?;
    let report = app.control.instance.restore_report(&view.record.id).await?;
    let emergency = app.control.history.emergency(&view.record).await?;
    if report.is_none() && emergency.is_none() {
        return ok(&views::operation(&view));
    }
    let mut operation = serde_json::json!(views::operation(&view));
    if let Some(report) = report {
        operation["restore"] = serde_json::json!(report);
    }
    if let Some(reason) = emergency {
        operation["emergency"] = reason.into();
    }
    ok(&operation)
}

async fn cancel(Admitted { app, principal, .. }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let reader = BodyReader::open(app.options.body).or_empty();
    let body: CancelOperation = reader.read(&app, &principal, request).await?;
    let id = app.control.operations.resolve_invocation(&principal, id.into()).await?;
    app.control.operations.cancel(&principal, &id, body.force).await?;
    json(StatusCode::ACCEPTED, &views::operation(&app.control.operations.get(&principal, &id).await?))
}

/// Returns a page of an operation's events, or streams them if the client accepts `text/event-stream`.
async fn events(Admitted { app, principal, query }: Admitted, Id(id): Id, headers: HeaderMap) -> RouteResult {
    let id = OperationId::from(id);
    let after = cursor(&headers, &query)?;
    if wants_stream(&headers) {
        return stream::follow(app, principal, id, after).await;
    }
    let limit = query.slice()?.limit;
    // One more than the limit is read, to learn whether this is the last page.
    let (record, mut events) = app.control.operations.progress(&principal, &id, after, limit + 1).await?;
    let complete = events.len() <= limit && record.status.is_final();
    events.truncate(limit);
    let next_after = events.last().map_or(after, |event| event.sequence);
    let data = events.into_iter().map(views::operation_event).collect();
    ok(&EventPage { data, next_after, complete })
}

/// The sequence number after which events are wanted. `Last-Event-ID` overrides the query.
fn cursor(headers: &HeaderMap, query: &Query) -> Result<u64, ApiFailure> {
    match headers.get(LAST_EVENT_ID) {
        Some(value) => {
            let number = value.to_str().ok().and_then(|text| text.trim().parse().ok());
            number.ok_or_else(|| ApiFailure::validation("`Last-Event-ID` must be a sequence number"))
        }
        None => Ok(query.number(AFTER.name)?.unwrap_or(0)),
    }
}

fn wants_stream(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    accepted
        .flat_map(|value| value.split(','))
        .filter_map(|kind| kind.split(';').next())
        .any(|kind| kind.trim().eq_ignore_ascii_case("text/event-stream"))
}
