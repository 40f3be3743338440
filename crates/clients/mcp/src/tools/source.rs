//! The MCP tools `validate` and `drift`, and the arguments that name a source. *Drift* is a change made outside
//! Formwork, and to *absorb* it is to edit the source to match.

use super::Call;
use super::inventory::{Formation, all_formations};
use crate::failure::all_problems;
use crate::{Failure, Job, Source, limit};
use formwork_api::view::{DriftReport, decode};
use formwork_api::{Page, SourcePlace};
use formwork_core_model::shortened;
use serde::Deserialize;
use serde_json::{Map, Value, json};

const DEFAULT_FILE: &str = "main.pkl";

/// The source that a call names. A variable that is not a string is passed as JSON.
pub(super) fn source(file: Option<String>, variables: Map<String, Value>) -> Result<Source, Failure> {
    if let Some((name, _)) = variables.iter().find(|(_, value)| value.is_null()) {
        let message = format!("The variable `{}` is null.", shortened(name, 100));
        return Err(Failure::invalid(message).hint("pass a value, or leave the variable out"));
    }
    let collections = variables.iter().filter(|(_, value)| value.is_array() || value.is_object());
    let collections = collections.map(|(name, _)| name.clone()).collect();
    let assignment = |(name, value)| match value {
        Value::String(text) => (name, text),
        other => (name, other.to_string()),
    };
    let file = file.filter(|file| !file.is_empty()).unwrap_or_else(|| DEFAULT_FILE.to_owned());
    Ok(Source { file, variables: variables.into_iter().map(assignment).collect(), collections })
}

/// `FILE:LINE`.
pub(super) fn at(place: Option<&SourcePlace>) -> Option<String> {
    place.map(|place| format!("{}:{}", place.file.as_deref().unwrap_or("template"), place.line))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Validate {
    file: Option<String>,
    #[serde(default)]
    variables: Map<String, Value>,
}

/// The tool `validate`: checks a source, and returns its warnings. Errors are the call's failure.
pub(super) async fn validate(
    call: &Call<'_>,
    Validate { file, variables }: Validate,
) -> Result<Value, Failure> {
    let reply = call.job(Job::Validate(source(file, variables)?)).await?;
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

/// The tool `drift`: reports the drifted resources, and the edits of the source that would keep their changes.
pub(super) async fn drift(call: &Call<'_>, arguments: Drift) -> Result<Value, Failure> {
    let Drift { file, variables, stack, offset } = arguments;
    // Without a file or a stack, the default file is used if it exists.
    let has_source = file.is_some() || stack.is_none() && call.state.options.root.join(DEFAULT_FILE).exists();
    let source = has_source.then(|| source(file, variables)).transpose()?;
    let body = call.job(Job::Drift { source, stack }).await?.body;
    let report: DriftReport = decode(&body).map_err(|_| Failure::unexpected())?;
    let Absorb { edits, mut changes, failure } = decode(&body["absorb"]).unwrap_or_default();
    // The changes that no edit covers are left to be made by hand.
    changes.retain(|change| change["absorbed"] != true);
    let stacks = report.stacks.as_deref().unwrap_or(std::slice::from_ref(&report));
    // The report names formations by id, so their names are looked up.
    let has_formations = !report.busy.is_empty() || stacks.iter().any(|stack| stack.formation_id.is_some());
    let formations: Option<Page<Formation>> =
        if has_formations { call.get(all_formations()).await? } else { None };
    let name = |id: &String| {
        formations
            .iter()
            .flat_map(|page| &page.data)
            .find(|formation| formation.id == *id)
            .map_or(id, |formation| &formation.name)
            .clone()
    };
    let drifted =
        || stacks.iter().flat_map(|stack| stack.resources.iter().map(move |resource| (stack, resource)));
    let resources: Vec<Value> = drifted()
        .map(|(stack, resource)| {
            let changes = resource.changes.iter().map(|change| {
                json!({ "path": change.path, "was": change.was, "is": change.is, "at": at(change.place.as_ref()) })
            });
            limit::without_empty(json!({
                "stack": stack.stack.clone().or_else(|| stack.formation_id.as_ref().map(&name)),
                "type": resource.resource_type,
                "label": resource.logical_id,
                "status": resource.status,
                "reason": resource.reason,
                "changes": changes.collect::<Vec<_>>(),
            }))
        })
        .collect();
    let is_incomplete =
        !report.busy.is_empty() || drifted().any(|(_, resource)| resource.status == "unreadable");
    let behind: Vec<Value> = (stacks.iter().filter(|stack| !stack.behind.is_empty()))
        .map(|stack| json!({ "stack": stack.stack, "file": stack.source_file, "upstreams": stack.behind }))
        .collect();
    let next = match (report.drifted, has_source, edits.is_empty()) {
        (true, ..) if resources.is_empty() && !behind.is_empty() => {
            "Plan and apply the `file` of each stack that is `behind`."
        }
        (false, ..) if is_incomplete => {
            "Not everything was checked, so there may be drift. For a `busy` stack, call `get_operation`."
        }
        (false, ..) => "",
        (true, false, _) => {
            "To get the edits that keep these changes, pass the `file` that declares the resources."
        }
        (true, true, true) => {
            "No edit was found. Change the source by hand, or ask the person whether to undo the changes."
        }
        (true, true, false) if edits.iter().any(|edit| edit["masked"] == true) => {
            "To keep the changes, make the edits, from the last. One that is `masked` has a secret blanked: change \
             only what differs between `old` and `new`. Then plan and apply."
        }
        (true, true, false) => {
            "To keep the changes, replace `old` with `new` at each `line`, from the last. Then plan and apply."
        }
    };
    let document = json!({
        "incomplete": is_incomplete,
        "drifted": (report.drifted || !is_incomplete).then_some(report.drifted),
        "checked": stacks.iter().map(|stack| stack.checked).sum::<u64>(),
        "busy": report.busy.iter().map(&name).collect::<Vec<_>>(),
        "resources": resources,
        "behind": behind,
        "edits": edits,
        "by_hand": changes.into_iter().map(limit::without_empty).collect::<Vec<_>>(),
        "no_edits_because": failure,
        "next": next,
    });
    let document = limit::without_empty(document);
    Ok(if offset.is_some() || limit::fits(&document) {
        limit::whole_or_part(document, offset)
    } else {
        abridged(document)
    })
}

/// Shortens a drift report that is too large. It keeps all edits whole or none, since a shortened one would corrupt the
/// source.
fn abridged(mut document: Value) -> Value {
    const ALL: &str = "call again with `offset` 0 to read the whole report, in parts";
    let take = |document: &mut Value, key: &str| document.as_object_mut()?.shift_remove(key);
    let resources = take(&mut document, "resources").and_then(|value| serde_json::from_value(value).ok());
    if !limit::fits_beside_list(&document) {
        take(&mut document, "edits");
        take(&mut document, "by_hand");
        document["next"] = format!("The edits are too long for one result, so none is here: {ALL}.").into();
    }
    let mut document = limit::first(document, "resources", resources.unwrap_or_default(), ALL);
    if document.get("left_out").is_none() {
        document["left_out"] = format!("long values of `resources` end in `…`: {ALL}").into();
    }
    document
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_report_has_whole_edits_or_none_and_counts_the_resources_that_it_lacks() {
        let resources = vec![json!({ "label": "x".repeat(200) }); 90];
        for (length, has_edits) in [(1_000, true), (4_100, false), (50_000, false)] {
            let edits = json!([{ "old": "a", "new": "y".repeat(length) }]);
            let report = abridged(json!({ "resources": resources, "edits": edits, "next": "Apply them." }));
            assert_eq!(report.get("edits"), has_edits.then_some(&edits));
            assert_eq!(report["next"] == "Apply them.", has_edits);
            let missing = 90 - report["resources"].as_array().unwrap().len();
            assert!(report["left_out"].as_str().unwrap().starts_with(&format!("{missing} more resources")));
            assert_eq!(limit::fitted(report.clone()), report);
        }
    }
}
