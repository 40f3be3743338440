//! The route that turns a generation into a test case: an item of an eval's dataset.

use super::schema;
use crate::route::{Call, Reply, Route};
use crate::{Error, Result, Runtime};
use formwork_http::Method;
use formwork_model::{ErrorCode, Json};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;

const ADD: &str = "evaluations:CreateDataset";

#[derive(Deserialize)]
struct Request {
    generation_id: String,
    expected_output: Option<String>,
    metadata: Option<Json>,
}

#[derive(Deserialize)]
struct Generation {
    input: Option<Vec<InputMessage>>,
    output: Option<Output>,
}

#[derive(Serialize, Deserialize)]
struct InputMessage {
    role: String,
    #[serde(default)]
    content: Json,
    #[serde(default, skip_serializing)]
    images: Vec<Json>,
}

#[derive(Deserialize)]
struct Output {
    content: Option<String>,
}

/// Creates a dataset item from a generation's input messages. The expected output defaults to the generation's answer.
async fn create(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let Request { generation_id: id, expected_output, metadata } = call.body()?;
    let dataset = runtime.named(&caller, "dataset", call.id(0)).await?;
    let permit = runtime.authorise(&caller, ADD, &dataset).await?;
    let generation = runtime.readable(&caller, "generations:GetGeneration", "generation", &id).await?;
    if generation.project != dataset.project {
        return Err(Error::invalid(format!("Generation '{id}' is not in the dataset's project.")));
    }
    let Ok(Generation { input: Some(mut input), output }) = generation.properties() else {
        let message = format!("The messages of generation '{id}' were not kept.");
        return Err(Error::wire(ErrorCode::GenerationContentUnavailable, message));
    };
    if input.iter().any(|said| !said.images.is_empty()) {
        return Err(Error::invalid(format!("Generation '{id}' was given images, which are not kept.")));
    }
    // An item holds what was said, without earlier tool calls and their results.
    input.retain(|said| said.role != "tool" && said.content != "");
    let expected = expected_output.or(output.and_then(|output| output.content));
    let properties = json!({ "dataset_id": dataset.id, "input": input, "expected_output": expected, "metadata": metadata });
    let actor = caller.actor().clone();
    let item = runtime.write(move |tx| {
        tx.audit(permit)?;
        let item = tx.create(&dataset.project, "dataset_item", None, properties, &actor)?;
        tx.rewrite(&item, |_, system| drop(system.insert("source_generation_id".to_owned(), json!(id))))
    });
    Ok(Reply::Json(201, item.await?.shown()?))
}

pub(super) fn routes() -> Vec<Route> {
    let path = "/datasets/{dataset_id}/items/from-generation";
    let summary = "Add a generation's input to a dataset";
    let route = Route::new(Method::POST, path, "createDatasetItemFromGeneration", summary, create).body(&[
        ("generation_id*", "string", "The generation."),
        ("expected_output", "string", "The expected answer; by default the generation's."),
        ("metadata", "object", "Anything else about the item."),
    ]);
    vec![route.permission(ADD).answers_with(201, Some(schema("DatasetItem"))).refuses(&[409])]
}
