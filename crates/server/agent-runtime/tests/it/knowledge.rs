//! Search, embeddings, knowledge in an agent, and what agents remember.

use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::{Provider, Reply};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;

const REFUNDS: &str = "Refunds are possible within 30 days.";
const ADDRESS: &str = "Change your address under My account.";
const KEY: &str = "zz-canary-key";

async fn with_embeddings() -> World {
    let provider = Arc::new(Provider::start());
    let url = provider.base_url();
    let variables = [
        ("EMBEDDING_PROVIDER", "openai"),
        ("EMBEDDING_MODEL", "mini"),
        ("EMBEDDING_BASE_URL", url.as_str()),
        ("EMBEDDING_API_KEY", KEY),
    ];
    World::over(Arc::new(MemStore::new(MemOptions::default())), provider, &variables).await
}

/// A memory with two entries, and a document. Returns the ids of the memory and the document.
async fn stocked(world: &World) -> (String, String) {
    let memory = world.create("/memories", json!({ "name": "handbook", "tags": ["support"] })).await;
    for content in ["Contracts go to a person.", REFUNDS] {
        world.create("/memory-entries", json!({ "memory_id": memory, "content": content })).await;
    }
    let pages = format!("Welcome!\u{c}{ADDRESS}");
    let document = json!({ "content": pages, "path": "/faq/a.md", "chunk_strategy": "page" });
    (memory, world.create("/documents", document).await)
}

async fn found(world: &World, search: Json) -> Vec<String> {
    let answer = world.post("/knowledge/search", search).await.ok();
    let results = answer["results"].as_array().expect("a list").iter();
    results.map(|result| result["content"].as_str().expect("a text").to_owned()).collect()
}

/// The same server for an API key with these statements.
pub(crate) async fn key_with(world: &World, statements: Json) -> World {
    let policy =
        world.create("/policies", json!({ "name": "p", "document": { "statement": statements } })).await;
    let key = world.post("/api-keys", json!({ "name": "k", "policy_ids": [policy] })).await.ok();
    world.bearing(key["key"].as_str().expect("a key"))
}

#[tokio::test]
async fn text_search_needs_no_set_up_and_obeys_the_filters() {
    let Some(world) = World::on_postgres().await else { return };
    let (memory, document) = stocked(&world).await;
    let query = "How do I get a refund?";
    assert_eq!(found(&world, json!({ "query": query, "memory_ids": [memory] })).await, [REFUNDS]);
    assert_eq!(found(&world, json!({ "query": query, "memory_tags": ["sup*"] })).await, [REFUNDS]);
    assert!(found(&world, json!({ "query": query })).await.is_empty(), "memories need a filter");
    assert!(found(&world, json!({ "query": "address", "document_paths": ["/other"] })).await.is_empty());
    assert_eq!(found(&world, json!({ "document_ids": [document], "limit": 1 })).await, ["Welcome!"]);
    let hit = world.post("/knowledge/search", json!({ "query": "changing addresses" })).await.ok();
    let hit = &hit["results"][0];
    assert_eq!(json!([hit["content"], hit["page"], hit["path"]]), json!([ADDRESS, 2, "/faq/a.md"]));
    world.post("/knowledge/search", json!({})).await.refused(400, "VALIDATION_FAILED");
    world.post("/embeddings", json!({ "input": "a" })).await.refused(503, "EMBEDDING_NOT_CONFIGURED");
    assert!(world.provider.requests().is_empty());
}

#[tokio::test]
async fn vectors_are_computed_once_and_again_when_the_text_changes() {
    let world = with_embeddings().await;
    let (_, document) = stocked(&world).await;
    let search = json!({ "query": "change my address", "min_score": 0.4 });
    let embedded = || {
        let requests = world.provider.requests_to("/v1/embeddings");
        requests.iter().map(|seen| seen.body["input"].as_array().expect("a list").len()).sum::<usize>()
    };
    assert_eq!(found(&world, search.clone()).await, [ADDRESS]);
    assert_eq!(found(&world, search.clone()).await, [ADDRESS]);
    assert_eq!(embedded(), 4, "two queries and two pages");
    let path = format!("/documents/{document}");
    world.send("PATCH", &path, json!({ "content": "Welcome!\u{c}Ask us to change my address" })).await.ok();
    assert_eq!(found(&world, search).await, ["Ask us to change my address"]);
    assert_eq!(embedded(), 6, "one more query and the changed page");
    let project = world.get(&path).await["project_id"].as_str().expect("a project").into();
    let stored = async || world.runtime.list(&project, "embedding", None, 9).await.expect("a list").len();
    assert_eq!(stored().await, 2);
    world.send("DELETE", &path, Json::Null).await.ok();
    assert_eq!(stored().await, 0);
}

#[tokio::test]
async fn a_failing_embedding_model_is_an_error_without_its_key() {
    let world = with_embeddings().await;
    stocked(&world).await;
    let vectors = world.post("/embeddings", json!({ "inputs": ["a", "b"] })).await.ok();
    assert_eq!(vectors["embeddings"].as_array().map(Vec::len), Some(2));
    world.provider.serve("/v1/embeddings", |seen| Reply::error(401, seen.header("authorization")));
    let error = world
        .post("/knowledge/search", json!({ "query": "address" }))
        .await
        .refused(502, "AI_PROVIDER_ERROR");
    assert_eq!(error["message"], "The embedding model failed: HTTP 401: Bearer (secret)");
    world.provider.serve("/v1/embeddings", |_| Reply::error(401, &KEY.replace('-', "%2D")));
    let error = world.post("/embeddings", json!({ "input": "a" })).await.refused(502, "AI_PROVIDER_ERROR");
    assert_eq!(error["message"], "The embedding model failed: HTTP 401: (secret)");
}

#[tokio::test]
async fn an_agent_is_told_what_its_memory_holds_as_a_user_message() {
    let world = World::new().await;
    let (memory, _) = stocked(&world).await;
    let agent = world.agent(json!({ "knowledge_config": { "memory_ids": [memory] } })).await;
    world.ask(&agent, "Can I get a refund, or change my address?").await.ok();
    let first = world.provider.model_calls()[0].messages()[0].clone();
    let text = first["content"].as_str().expect("a text");
    assert_eq!(first["role"], "user");
    assert!(text.contains("<knowledge>\n[Memory: handbook (mem_entry_") && text.contains(REFUNDS), "{text}");
    assert!(!text.contains(ADDRESS) && !text.contains("Contracts"), "{text}");
}

#[tokio::test]
async fn a_caller_finds_only_what_it_may_read_and_a_deny_holds_through_an_agent() {
    let world = World::new().await;
    let (memory, document) = stocked(&world).await;
    let agent = world.agent(json!({ "knowledge_config": { "memory_ids": [memory] } })).await;
    let allow =
        json!({ "effect": "Allow", "action": ["agents:CreateAgentGeneration", "knowledge:SearchKnowledge"] });
    let told = async |caller: &World| {
        let body = json!({
            "messages": [{ "role": "user", "content": "refund address" }],
            "knowledge_config": { "document_ids": [document] },
        });
        caller.post(&format!("/agents/{agent}/generate?wait=true"), body).await.ok();
        let sent = world.provider.model_calls().pop().expect("a call").text;
        [REFUNDS, ADDRESS].map(|text| sent.contains(text))
    };
    assert_eq!(told(&world).await, [true, true]);
    let narrow = key_with(&world, json!([allow])).await;
    assert!(found(&narrow, json!({ "query": "refund address", "memory_ids": [memory] })).await.is_empty());
    assert_eq!(told(&narrow).await, [true, false]);
    let denied = key_with(&world, json!([allow, { "effect": "Deny", "action": ["memories:*"] }])).await;
    assert_eq!(told(&denied).await, [false, false]);
}

#[tokio::test]
async fn extracted_facts_are_created_skipped_or_merged() {
    let world = with_embeddings().await;
    let (memory, _) = stocked(&world).await;
    let config = json!({ "write_memory_id": memory, "extraction": true, "document_paths": ["/none"] });
    let agent = world.agent(json!({ "knowledge_config": config })).await;
    let facts =
        json!(["Ada lives in the city of Paris", REFUNDS.to_uppercase(), "Ada lives in the city of Rome"]);
    world.provider.script([
        Reply::text("Noted."),
        Reply::text(facts.to_string()),
        Reply::text("Ada moved to Rome"),
    ]);
    let generation = world.ask(&agent, "I have moved.").await.ok();
    let path = format!("/generations/{}", generation["id"].as_str().expect("an id"));
    let done = world.until(&path, |generation| !generation["extraction"].is_null()).await;
    assert_eq!(done["extraction"], json!({ "candidates": 3, "created": 1, "updated": 1, "skipped": 1 }));
    let entries = world.get(&format!("/memory-entries?memory_id={memory}")).await;
    let last = &entries["data"][2];
    assert_eq!(
        json!([entries["total"], last["content"], last["source_type"], last["source_generation_id"]]),
        json!([3, "Ada moved to Rome", "extraction", generation["id"]])
    );
}
