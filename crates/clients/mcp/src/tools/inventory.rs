//! The tools that read the state: `list_resources`, `get_resource`, `blame` and `extract`.
//!
//! A *stack* is a group of resources that is declared in Pkl. The server lists formations separately.

use super::Call;
use crate::{Failure, Get, Job, limit};
use formwork_api::view::Refusal;
use formwork_api::{
    Blame, ExtractedForma, FormaResource, FormaStack, FormaTarget, Page, StackOutputs, StateEntry,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// The most resources that are requested for one page.
const PAGE: usize = 100;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Query {
    query: Option<String>,
    #[serde(default)]
    offset: usize,
}

/// The tool `list_resources`: a page of the resources that match a query, or an overview if there is no query.
pub(super) async fn list(call: &Call<'_>, Query { query, offset }: Query) -> Result<Value, Failure> {
    let Some(query) = query.filter(|query| !query.trim().is_empty()) else {
        return overview(call, offset).await;
    };
    // One more than a page shows whether the list goes on.
    let most = (PAGE + 1).to_string();
    let skipped = offset.to_string();
    let search = [("query", Some(&*query)), ("limit", Some(&*most)), ("offset", Some(&*skipped))];
    let requests = vec![Get::new("/resources/summary", &search), all_formations()];
    let (found, formations): (Vec<FormaResource>, Option<Page<Formation>>) =
        call.job(Job::Read(requests)).await?.decode()?;
    // The search covers only stacks. If `stack:NAME` finds nothing, the name may be that of a formation.
    let only_stack = query.trim().strip_prefix("stack:").map(|name| name.trim_matches('"'));
    if let Some(name) = only_stack
        && found.is_empty()
        && let Some(formation) = formation(call, name).await?
    {
        let entry = |entry: &StateEntry| {
            limit::without_empty(json!({ "address": entry.address, "target": entry.target, "id": entry.id }))
        };
        let entries = of_formation(call, &formation, None).await?.iter().map(entry).collect();
        return Ok(limit::page_of(json!({}), "resources", entries, offset));
    }
    let is_partial =
        formations.is_some_and(|page| !page.data.is_empty()) && (only_stack.is_none() || found.is_empty());
    let note =
        "Formations were not searched. The query `stack:NAME`, with no other term, lists one's resources.";
    let head = limit::without_empty(json!({ "note": is_partial.then_some(note) }));
    let total = (found.len() <= PAGE).then(|| offset.saturating_add(found.len()));
    let entry = |resource: &FormaResource| {
        let address = format!("{}/{}/{}", resource.stack, resource.type_name, resource.label);
        limit::without_empty(
            json!({ "address": address, "target": resource.target, "id": resource.native_id }),
        )
    };
    Ok(limit::page(head, "resources", found.iter().take(PAGE).map(entry), offset, total))
}

#[derive(Deserialize)]
pub(super) struct Formation {
    pub(super) id: String,
    pub(super) name: String,
    status: String,
    outputs: Option<Value>,
}

/// The request for the first 100 formations. Its response is null if the caller may not list them.
pub(super) fn all_formations() -> Get {
    Get::new("/formations", &[("limit", Some("100"))]).optional()
}

fn no_such_stack() -> Failure {
    Failure::not_found("There is no such stack or formation.").hint("`list_resources` lists them")
}

/// Fails if the caller may list stacks, and no stack or formation has this name.
pub(super) async fn ensure_stack_exists(call: &Call<'_>, name: &str) -> Result<(), Failure> {
    let stacks: Option<Vec<FormaStack>> =
        call.get(Get::new("/stacks", &[]).for_stack(name).optional()).await?;
    if stacks.is_none_or(|all| all.iter().any(|stack| stack.label == name)) {
        return Ok(());
    }
    formation(call, name).await?.map(drop).ok_or_else(no_such_stack)
}

/// Lists the stacks, targets and formations, without their resources.
async fn overview(call: &Call<'_>, offset: usize) -> Result<Value, Failure> {
    let requests = vec![Get::new("/stacks", &[]), Get::new("/targets", &[]).optional(), all_formations()];
    let (stacks, targets, formations): (Vec<FormaStack>, Option<Vec<FormaTarget>>, Option<Page<Formation>>) =
        call.job(Job::Read(requests)).await?.decode()?;
    let targets = targets
        .iter()
        .flatten()
        .map(|target| json!({ "label": target.label, "namespace": target.namespace }));
    let formations = formations
        .iter()
        .flat_map(|page| &page.data)
        .map(|formation| json!({ "name": formation.name, "status": formation.status }));
    let head =
        json!({ "targets": targets.collect::<Vec<_>>(), "formations": formations.collect::<Vec<_>>() });
    let stack = |stack: &FormaStack| {
        limit::without_empty(
            json!({ "stack": stack.label, "resources": stack.resources, "description": stack.description }),
        )
    };
    Ok(limit::page_of(limit::without_empty(head), "stacks", stacks.iter().map(stack).collect(), offset))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Resource {
    address: Option<String>,
    stack: Option<String>,
    offset: Option<usize>,
}

/// The tool `get_resource`: the stored properties of the resource at `address`, or the outputs of `stack`.
pub(super) async fn get(
    call: &Call<'_>,
    Resource { address, stack, offset }: Resource,
) -> Result<Value, Failure> {
    let document = match (address, stack) {
        (Some(address), None) => entry(call, &address).await?,
        (None, Some(stack)) => outputs(call, &stack).await?,
        _ => return Err(Failure::invalid("Pass either `address` or `stack`.")),
    };
    Ok(limit::whole_or_part(limit::without_empty(document), offset))
}

/// The formation with this name, if the caller may see one.
async fn formation(call: &Call<'_>, name: &str) -> Result<Option<Formation>, Failure> {
    let found: Option<Page<Formation>> =
        call.get(Get::new("/formations", &[("name", Some(name))]).optional()).await?;
    Ok(found.into_iter().flat_map(|page| page.data).find(|formation| formation.name == name))
}

/// A formation's resources, or the one with this logical id.
async fn of_formation(
    call: &Call<'_>,
    formation: &Formation,
    label: Option<&str>,
) -> Result<Vec<StateEntry>, Failure> {
    call.get(Get::new("/state", &[("formation_id", Some(&formation.id)), ("address", label)])).await
}

/// The resource with this logical id, in whichever formation has one.
async fn in_any_formation(call: &Call<'_>, label: &str) -> Result<Option<StateEntry>, Failure> {
    let formations: Option<Page<Formation>> = call.get(all_formations()).await?;
    let formations = formations.map_or_default(|page| page.data);
    let request =
        |formation: &Formation| Get::new("/state", &[("formation_id", Some(&formation.id))]).optional();
    let requests = formations.iter().map(request).collect();
    let all: Vec<Option<Vec<StateEntry>>> = call.job(Job::Read(requests)).await?.decode()?;
    let owners: Vec<&Formation> = (formations.iter().zip(&all))
        .filter(|(_, entries)| entries.iter().flatten().any(|entry| entry.label == label))
        .map(|(formation, _)| formation)
        .collect();
    match owners[..] {
        [] => Ok(None),
        // The listed entries have no properties, so the resource is requested again by its address.
        [only] => Ok(of_formation(call, only, Some(label)).await?.pop()),
        [one, other, ..] => Err(Failure::invalid(format!(
            "The address is ambiguous: it fits `{}/{label}` and `{}/{label}`.",
            one.name, other.name
        ))),
    }
}

/// Finds the resource at an address, in a stack or in a formation, and returns its stored data.
async fn entry(call: &Call<'_>, address: &str) -> Result<Value, Failure> {
    let mut found: Result<Vec<StateEntry>, Failure> =
        call.get(Get::new("/state", &[("address", Some(address))])).await;
    // The address may begin with the name of a formation.
    if found.is_err()
        && let Some((name, rest)) = address.split_once('/')
        && let Ok(Some(formation)) = formation(call, name).await
    {
        found = of_formation(call, &formation, rest.rsplit('/').next()).await;
    }
    // A bare label may be a logical id in any formation.
    if found.as_ref().is_err_and(|failure| failure.refusal == Some(Refusal::UnknownAddress))
        && !address.contains('/')
        && let Some(entry) = in_any_formation(call, address).await?
    {
        found = Ok(vec![entry]);
    }
    let entry = found?.pop().ok_or_else(|| Failure::not_found("There is no resource with this address."))?;
    Ok(json!({
        "address": entry.address,
        "id": entry.id,
        "target": entry.target,
        "status": entry.status,
        "deletion_policy": entry.deletion_policy,
        "properties": entry.properties,
        "outputs": entry.attributes,
    }))
}

/// The outputs of a stack, or the outputs and the resources of a formation.
async fn outputs(call: &Call<'_>, stack: &str) -> Result<Value, Failure> {
    let all: Vec<StackOutputs> = call.get(Get::new("/outputs", &[]).for_stack(stack)).await?;
    if let Some(own) = all.into_iter().find(|outputs| outputs.stack == stack) {
        return Ok(json!({ "outputs": own.outputs, "secret": own.secret, "unavailable": own.unavailable }));
    }
    let formation = formation(call, stack).await?.ok_or_else(no_such_stack)?;
    let entries = of_formation(call, &formation, None).await?;
    let resources: Vec<String> =
        entries.iter().map(|entry| format!("{stack}/{}/{}", entry.type_name, entry.label)).collect();
    Ok(json!({ "outputs": formation.outputs, "resources": resources }))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct BlameArguments {
    address: String,
    offset: Option<usize>,
}

/// The tool `blame`: the operation and the source line that set each property of a resource, and its drift.
pub(super) async fn blame(
    call: &Call<'_>,
    BlameArguments { address, offset }: BlameArguments,
) -> Result<Value, Failure> {
    let blame: Blame =
        call.get(Get::new("/blame", &[("address", Some(&address)), ("live", Some("true"))])).await?;
    let properties = blame.properties.iter().map(|property| {
        limit::without_empty(json!({
            "path": property.path,
            "value": property.value,
            "before": property.before,
            "operation_id": property.operation_id,
            "at": property.file.as_ref().zip(property.line).map(|(file, line)| format!("{file}:{line}")),
            "reverted_drift": property.reverted_drift.then_some(true),
        }))
    });
    let operations = blame.operations.iter().map(|operation| {
        let about = operation.provenance.clone().unwrap_or_default();
        limit::without_empty(json!({
            "id": operation.id,
            "started": operation.started_at,
            "by": about.person.as_ref().unwrap_or(&operation.actor),
            "mcp_client": about.mcp_client,
            "emergency": about.emergency,
            "commit": about.commit,
            "message": about.message,
        }))
    });
    let document = json!({
        "address": blame.address,
        "properties": properties.collect::<Vec<_>>(),
        "operations": operations.collect::<Vec<_>>(),
        "drift": blame.drift,
    });
    Ok(limit::whole_or_part(limit::without_empty(document), offset))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Extract {
    query: String,
    #[serde(default)]
    offset: usize,
}

/// The tool `extract`: Pkl source for the resources that match a query, with reports of what it does not preserve.
pub(super) async fn extract(call: &Call<'_>, Extract { query, offset }: Extract) -> Result<Value, Failure> {
    let request = Get::new("/extract", &[("query", Some(&query)), ("secrets", Some("keep"))]);
    let for_person = |failure: Failure| {
        if failure.refusal != Some(Refusal::ExtractOfFormation) {
            return failure;
        }
        Failure::invalid("This tool does not extract a formation.").hint_for_person(Some(
            "the person can run `formwork extract` with `--output-schema formation`".to_owned(),
        ))
    };
    let ExtractedForma { files, mut reports, packages, .. } = call.get(request).await.map_err(for_person)?;
    let is_unsafe = |loss: &str| matches!(loss, "would-replace" | "would-delete" | "invalid");
    reports.sort_by_key(|report| !is_unsafe(&report.loss));
    let mut head =
        json!({ "is_safe": !reports.iter().any(|report| is_unsafe(&report.loss)), "packages": packages });
    if offset == 0 {
        head["reports"] = json!(reports);
    }
    let text: String = files.into_iter().map(|file| file.text).collect();
    Ok(limit::source(limit::without_empty(head), &text, offset))
}
