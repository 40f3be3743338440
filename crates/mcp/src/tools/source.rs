//! `validate` and `drift`, and the arguments that name a source.

use super::Call;
use crate::failure::all_problems;
use crate::{Failure, Job, Source, limit};
use formwork_api::SourcePlace;
use formwork_api::view::{DriftReport, decode};
use serde::Deserialize;
use serde_json::{Map, Value, json};

const DEFAULT_FILE: &str = "main.pkl";

/// The source that a call names. A variable that is not a string is passed as JSON.
pub(super) fn source(file: Option<String>, variables: Map<String, Value>) -> Source {
    let assignment = |(name, value)| match value {
        Value::String(text) => (name, text),
        other => (name, other.to_string()),
    };
    let file = file.filter(|it| !it.is_empty()).unwrap_or_else(|| DEFAULT_FILE.to_owned());
    Source { file, variables: variables.into_iter().map(assignment).collect() }
}

/// `FILE:LINE`.
pub(super) fn at(place: Option<&SourcePlace>) -> Option<String> {
    place.map(|it| format!("{}:{}", it.file.as_deref().unwrap_or("template"), it.line))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Validate {
    file: Option<String>,
    #[serde(default)]
    variables: Map<String, Value>,
}

pub(super) async fn validate(
    call: &Call<'_>,
    Validate { file, variables }: Validate,
) -> Result<Value, Failure> {
    let reply = call.job(Job::Validate(source(file, variables))).await?;
    let warnings = all_problems(&reply.warnings);
    Ok(limit::first(json!({ "valid": true }), "warnings", warnings, "fix these, and call again"))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Drift {
    file: Option<String>,
    #[serde(default)]
    variables: Map<String, Value>,
    stack: Option<String>,
    offset: Option<usize>,
}

/// The member `absorb` of a report.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Absorb {
    edits: Vec<Value>,
    changes: Vec<Value>,
    /// Why no edits could be found.
    failure: Option<String>,
}

pub(super) async fn drift(call: &Call<'_>, arguments: Drift) -> Result<Value, Failure> {
    let Drift { file, variables, stack, offset } = arguments;
    let has_source = file.is_some() || stack.is_none() && call.state.options.root.join(DEFAULT_FILE).exists();
    let source = has_source.then(|| source(file, variables));
    let body = call.job(Job::Drift { source, stack }).await?.body;
    let report: DriftReport = decode(&body).map_err(|_| Failure::unexpected())?;
    let Absorb { edits, mut changes, failure } = decode(&body["absorb"]).unwrap_or_default();
    changes.retain(|it| it["absorbed"] != true);
    let stacks = report.stacks.as_deref().unwrap_or(std::slice::from_ref(&report));
    let drifted = || stacks.iter().flat_map(|stack| stack.resources.iter().map(move |it| (stack, it)));
    let resources: Vec<Value> = drifted()
        .map(|(stack, it)| {
            let changes = it.changes.iter().map(|change| {
                json!({ "path": change.path, "was": change.was, "is": change.is, "at": at(change.place.as_ref()) })
            });
            limit::without_empty(json!({
                "stack": stack.stack.as_ref().or(stack.formation_id.as_ref()),
                "type": it.resource_type,
                "label": it.logical_id,
                "status": it.status,
                "reason": it.reason,
                "changes": changes.collect::<Vec<_>>(),
            }))
        })
        .collect();
    let next = match (report.drifted, has_source, edits.is_empty()) {
        (false, ..) => "",
        (true, false, _) => {
            "To get the edits that keep these changes, pass the `file` that declares the resources."
        }
        (true, true, true) => {
            "No edit was found. Change the source by hand, or ask the person whether to undo the changes."
        }
        (true, true, false) => {
            "To keep the changes, replace `old` with `new` at each `line`, from the last. Then plan and apply."
        }
    };
    let document = json!({
        "drifted": report.drifted,
        "checked": stacks.iter().map(|it| it.checked).sum::<u64>(),
        "incomplete": !report.busy.is_empty() || drifted().any(|(_, it)| it.status == "unreadable"),
        "busy": report.busy,
        "resources": resources,
        "edits": edits,
        "by_hand": changes.into_iter().map(limit::without_empty).collect::<Vec<_>>(),
        "no_edits_because": failure,
        "next": next,
    });
    Ok(limit::whole_or_part(limit::without_empty(document), offset))
}
