//! `/audit`, `/audit/events` and `/audit-log`: read the log of access decisions. The last has the form of SOAT, an
//! agent platform with a compatible API.

use super::{Admitted, RouteResult, ok, page};
use crate::endpoint::{Endpoint, PAGING};
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::routing::get;
use crate::views;
use formwork_api as wire;
use formwork_control::{AuditEvent, AuditFilter, AuditKind, AuditRecord};
use formwork_core_model::Json;
use serde_json::json;

const PROJECT: Parameter = Parameter::string("project_id", "Only those of this project.");
const ACTION: Parameter = Parameter::string("action", "Only those of this action.");
const CALLER: Parameter =
    Parameter::string("caller", "Only those of the caller with this id, or with this text in its name.");
const KIND: Parameter = Parameter::string("kind", "Only those of this kind.");
const STACK: Parameter = Parameter::string("stack", "Only those about this stack.");
const FORMATION: Parameter =
    Parameter::string("formation_id", "Only those about this formation, or else about `stack`.");
const ALLOWED: Parameter = Parameter::boolean("allowed", "Only those with this decision.");
const SINCE: Parameter = Parameter::string("since", "Only those at or after this RFC 3339 time.");
const UNTIL: Parameter = Parameter::string("until", "Only those before this RFC 3339 time.");
const PRINCIPAL: Parameter = Parameter::string("principal_id", "Only those of the caller with this id.");
const RESOURCE_ID: Parameter =
    Parameter::string("resource_public_id", "Only those about the object with this id.");
const RESOURCE_SRN: Parameter =
    Parameter::string("resource_srn", "Only those whose SRN begins with this text.");
const FROM: Parameter = Parameter { name: "from", ..SINCE };
const TO: Parameter = Parameter::string("to", "Only those at or before this RFC 3339 time.");
/// The filters of `/audit-log`, beside the project.
const SEARCH: [Parameter; 6] = [ACTION, PRINCIPAL, RESOURCE_ID, RESOURCE_SRN, FROM, TO];
const BEFORE: Parameter = Parameter::integer("before", "The `next` of the previous page.");
const LIMIT: Parameter = PAGING[0];
/// How many of the newest entries are searched, and how many are read at once.
const SEARCHED: usize = 10_000;
const AT_ONCE: usize = 500;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/audit", "listAuditEntries", "List decisions on writes, newest first", get(list))
            .permission("audit:ListAuditEntries")
            .query([PROJECT])
            .returns_page::<wire::AuditEntry>()
            .refuses(&[400, 401, 403]),
        Endpoint::new(
            "/audit/events",
            "listAuditEvents",
            "Search a project's audit log, with the meaning and the caller's name of each entry",
            get(events),
        )
        .permission("audit:ListAuditEntries")
        .query([PROJECT, CALLER, KIND, STACK, FORMATION, ALLOWED, SINCE, UNTIL, BEFORE, LIMIT])
        .returns::<wire::AuditEvents>(200)
        .refuses(&[400, 401, 403]),
        Endpoint::new("/audit-log", "searchAuditLog", "List decisions by action, newest first", get(search))
            .permission("audit:ListAuditEntries")
            .query([PROJECT])
            .query(SEARCH)
            .query(PAGING)
            .answers(200, json!({ "type": "object" }))
            .refuses(&[400, 401, 403]),
    ]
}

/// `GET /audit`: a page of entries, newest first.
async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let found = app
        .control
        .audit_log
        .entries(&principal, query.project().as_ref(), slice.limit, slice.offset)
        .await?;
    page(found.items, found.total, slice, views::audit_entry)
}

/// `GET /audit/events`: filtered entries, each with its kind and its caller's name.
async fn events(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let filter = AuditFilter {
        caller: query.text(CALLER.name).map(str::to_owned),
        kind: query.text(KIND.name).map(kind_named).transpose()?,
        stack: query.text(STACK.name).map(str::to_owned),
        formation: query.text(FORMATION.name).map(str::to_owned),
        allowed: query.text(ALLOWED.name).map(|_| query.flag(ALLOWED.name, true)).transpose()?,
        since: query.time(SINCE.name)?,
        until: query.time(UNTIL.name)?,
        before: query.number(BEFORE.name)?,
    };
    let limit = query.slice()?.limit;
    let found = app.control.audit_log.events(&principal, query.project().as_ref(), &filter, limit).await?;
    let view =
        wire::AuditEvents { data: found.items.into_iter().map(event_view).collect(), next: found.next };
    ok(&view)
}

fn kind_named(name: &str) -> Result<AuditKind, ApiFailure> {
    AuditKind::ALL.into_iter().find(|kind| kind.as_str() == name).ok_or_else(|| {
        let known = AuditKind::ALL.map(AuditKind::as_str).join(", ");
        ApiFailure::validation(format!("`kind` must be one of {known}"))
    })
}

fn event_view(AuditEvent { kind, stack, caller, entry }: AuditEvent) -> wire::AuditEvent {
    let caller = wire::AuditCaller {
        kind: caller.kind.map(str::to_owned),
        name: caller.name,
        credential: caller.credential,
    };
    wire::AuditEvent { kind: kind.as_str().to_owned(), stack, caller, entry: views::audit_entry(entry) }
}

/// `GET /audit-log`: a page of entries, with SOAT's filters and field names.
async fn search(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let log = &app.control.audit_log;
    let project = query.project();
    let mut found = Vec::new();
    let mut total = 0;
    let mut truncated = false;
    // The log takes no filter but the project, so a search scans it in pages, up to `SEARCHED` entries.
    if SEARCH.iter().any(|filter| query.text(filter.name).is_some()) {
        let matches_filter = search_filter(&query)?;
        for offset in (0..SEARCHED).step_by(AT_ONCE) {
            let page = log.entries(&principal, project.as_ref(), AT_ONCE, offset).await?;
            for entry in page.items.into_iter().filter(&matches_filter) {
                if total >= slice.offset && found.len() < slice.limit {
                    found.push(entry);
                }
                total += 1;
            }
            truncated = page.total > offset + AT_ONCE;
            if !truncated {
                break;
            }
        }
    } else {
        let page = log.entries(&principal, project.as_ref(), slice.limit, slice.offset).await?;
        found = page.items;
        total = page.total;
    }
    let data: Vec<Json> = found.into_iter().map(with_soat_names).collect();
    let page = json!({ "data": data, "total": total, "limit": slice.limit, "offset": slice.offset, "truncated": truncated });
    ok(&page)
}

/// Builds the test for an entry from the query's filters, all of which must match.
fn search_filter(query: &Query) -> Result<impl Fn(&AuditRecord) -> bool, ApiFailure> {
    let action = query.text(ACTION.name);
    let from = query.time(FROM.name)?;
    let to = query.time(TO.name)?;
    Ok(move |entry: &AuditRecord| {
        let srn = entry.detail["srn"].as_str().unwrap_or_default();
        // SOAT's `guardrails:Evaluate` means decisions on tool calls. Formwork's action also covers trial runs of a
        // guardrail, whose entries have no `decision`.
        let is_on_call =
            entry.action == "guardrails:EvaluateGuardrail" && entry.detail["decision"].is_string();
        action.is_none_or(|action| entry.action == action || (action == "guardrails:Evaluate" && is_on_call))
            && query.text(PRINCIPAL.name).is_none_or(|id| entry.actor == id)
            && query.text(RESOURCE_ID.name).is_none_or(|id| entry.subject == id)
            && query.text(RESOURCE_SRN.name).is_none_or(|start| srn.starts_with(start))
            && from.is_none_or(|from| entry.at >= from)
            && to.is_none_or(|to| entry.at <= to)
    })
}

/// An entry as JSON, with SOAT's names for its fields added.
fn with_soat_names(entry: AuditRecord) -> Json {
    let principal_type = match entry.actor.split_once('_') {
        Some(("user", _)) => Some("user"),
        Some(("key", _)) => Some("api_key"),
        _ => None,
    };
    let mut shown = json!(views::audit_entry(entry));
    shown["principal_type"] = json!(principal_type);
    for (name, ours) in [
        ("created_at", "/at"),
        ("principal_id", "/actor"),
        ("resource_public_id", "/subject"),
        ("resource_srn", "/detail/srn"),
    ] {
        shown[name] = shown.pointer(ours).cloned().unwrap_or_default();
    }
    shown
}
