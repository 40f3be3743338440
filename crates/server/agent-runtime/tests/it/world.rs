//! A server with the runtime, a store and a scripted provider.

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request};
use formwork_agent_runtime::{Runtime, RuntimeParts};
use formwork_control::{Control, ControlOptions};
use formwork_engine::{EngineOptions, SystemClock};
use formwork_model::{InstanceKey, Json, Secret};
use formwork_rig::TestPostgres;
use formwork_scripted_provider::Provider;
use formwork_store::{
    MemOptions, MemStore, NewObject, ObjectChange, PostgresStore, RestoreRecord, RestoreStage, Store,
};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tower::ServiceExt as _;

const ADMIN: &str = "sk_admin";

#[derive(Clone)]
pub(crate) struct World {
    pub(crate) runtime: Arc<Runtime>,
    /// The model provider, which also stands in for tools and webhooks. It is the only address that egress allows.
    pub(crate) provider: Arc<Provider>,
    pub(crate) router: Router,
    pub(crate) token: String,
}

/// An answer, read to its end.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
    pub(crate) body: Json,
}

impl Answer {
    /// The body of a success.
    #[track_caller]
    pub(crate) fn ok(self) -> Json {
        assert!((200..300).contains(&self.status), "{} {}", self.status, self.text);
        self.body
    }

    /// The error, which must have this status and code.
    #[track_caller]
    pub(crate) fn refused(self, status: u16, code: &str) -> Json {
        assert_eq!((self.status, self.body["error"]["code"].as_str()), (status, Some(code)), "{}", self.text);
        self.body["error"].clone()
    }

    /// The data of each server-sent event, parsed if it is JSON.
    pub(crate) fn frames(&self) -> Vec<Json> {
        let data = self.text.lines().filter_map(|line| line.strip_prefix("data: "));
        data.map(|data| serde_json::from_str(data).unwrap_or_else(|_| json!(data))).collect()
    }
}

impl World {
    pub(crate) async fn new() -> Self {
        Self::over(Arc::new(MemStore::new(MemOptions::default())), Arc::new(Provider::start()), &[]).await
    }

    /// `None` if PostgreSQL is not installed.
    pub(crate) async fn on_postgres() -> Option<Self> {
        let url = TestPostgres::shared()?.fresh_url();
        let store = PostgresStore::open(&url).await.expect("it opens");
        Some(Self::over(Arc::new(store), Arc::new(Provider::start()), &[]).await)
    }

    /// A process over a store, with these environment variables. It takes up no queued work until `runtime.serve()`.
    pub(crate) async fn over(
        store: Arc<dyn Store>,
        provider: Arc<Provider>,
        variables: &[(&str, &str)],
    ) -> Self {
        let key = InstanceKey::from_bytes([7; 32]);
        let owner = formwork_model::OwnerId::from(formwork_platform::records::new_id("test"));
        let engine = EngineOptions::new(owner.clone());
        let options = ControlOptions { limits: formwork_formation::Limits::default(), engine };
        let control = Control::open(store.clone(), key.clone(), Arc::new(SystemClock), options).await;
        let control = control.expect("it opens");
        control.tokens.admin_token(&Secret::new(ADMIN.to_owned()), "here").await.expect("registered");
        let mut set = BTreeMap::from([("TOOL_EGRESS_ALLOWED_HOSTS".to_owned(), provider.address())]);
        set.extend(variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        let runtime = Runtime::new(RuntimeParts {
            control: control.clone(),
            store,
            key,
            owner,
            http: formwork_http::Client::default(),
            variables: Box::new(move |name| set.get(name).cloned().map(Secret::new)),
        });
        let router = formwork_server::local_router(control, runtime.server_options());
        Self { runtime, provider, router, token: ADMIN.to_owned() }
    }

    /// A new process over the same store, which is marked as a restore marks it.
    pub(crate) async fn restored(&self) -> Self {
        let marked = self.runtime.write(|tx| {
            let now = tx.now()?;
            let doc = json!(RestoreRecord { taken_at: now, restored_at: now, stage: RestoreStage::Unpaused });
            let id = RestoreRecord::ID.to_owned();
            let type_name = RestoreRecord::ID.to_owned();
            Ok(tx.raw.insert(NewObject {
                id,
                type_name,
                project: None,
                doc,
                keys: Vec::new(),
                links: Vec::new(),
            })?)
        });
        marked.await.expect("written");
        Self::over(self.runtime.store.clone(), self.provider.clone(), &[]).await
    }

    /// Stores an object as an earlier release did, without links, and then migrates it.
    pub(crate) async fn migrate(&self, id: &str, age: impl FnOnce(&mut Json) + Send + 'static) {
        let id = id.to_owned();
        let migrated = self.runtime.write(move |tx| {
            let mut doc = tx.raw.get(&id)?.expect("it exists").doc;
            age(&mut doc);
            let change =
                ObjectChange { id, expected_version: None, doc, keys: Vec::new(), links: Vec::new() };
            let old = tx.raw.update(change)?;
            let now = tx.raw.now()?;
            let change = formwork_platform::migration::convert(&old, tx.env.key, now);
            Ok(tx.raw.update(change.expect("it needs a change"))?)
        });
        migrated.await.expect("written");
    }

    /// The same server, spoken to with another token.
    pub(crate) fn bearing(&self, token: &str) -> Self {
        Self { token: token.to_owned(), ..self.clone() }
    }

    pub(crate) async fn answer(&self, request: Request<Body>) -> Answer {
        let (parts, body) = self.router.clone().oneshot(request).await.expect("infallible").into_parts();
        let bytes = axum::body::to_bytes(body, usize::MAX).await.expect("a whole body");
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let body = serde_json::from_str(&text).unwrap_or_default();
        Answer { status: parts.status.as_u16(), headers: parts.headers, text, body }
    }

    /// Sends a request below `/api/v1`. A null body is none.
    pub(crate) async fn send(&self, method: &str, path: &str, body: Json) -> Answer {
        let request = Request::builder()
            .method(method)
            .uri(format!("/api/v1{path}"))
            .header("authorization", format!("Bearer {}", self.token))
            .header("content-type", "application/json");
        let body = if body.is_null() { Body::empty() } else { body.to_string().into() };
        self.answer(request.body(body).expect("a request")).await
    }

    pub(crate) async fn post(&self, path: &str, body: Json) -> Answer {
        self.send("POST", path, body).await
    }

    /// The body of a `GET` that succeeds.
    pub(crate) async fn get(&self, path: &str) -> Json {
        self.send("GET", path, Json::Null).await.ok()
    }

    /// Creates a resource in a collection (`/tools`) and returns its id.
    pub(crate) async fn create(&self, collection: &str, body: Json) -> String {
        self.post(collection, body).await.ok()["id"].as_str().expect("an id").to_owned()
    }

    /// Creates an `ai_provider` that is the scripted one.
    pub(crate) async fn ai_provider(&self) -> String {
        let url = self.provider.base_url();
        let body =
            json!({ "name": "scripted", "provider": "custom", "default_model": "small", "base_url": url });
        self.create("/ai-providers", body).await
    }

    /// Creates an agent. Without a provider or route it gets the scripted provider.
    pub(crate) async fn agent(&self, mut properties: Json) -> String {
        if properties.get("ai_provider_id").is_none() && properties.get("model_route_id").is_none() {
            properties["ai_provider_id"] = json!(self.ai_provider().await);
        }
        self.create("/agents", properties).await
    }

    /// Says one thing to an agent and waits for the answer.
    pub(crate) async fn ask(&self, agent: &str, text: &str) -> Answer {
        let body = json!({ "messages": [{ "role": "user", "content": text }] });
        self.post(&format!("/agents/{agent}/generate?wait=true"), body).await
    }

    /// Gets a path until its body satisfies a condition, and returns that body.
    pub(crate) async fn until(&self, path: &str, holds: impl Fn(&Json) -> bool) -> Json {
        let began = Instant::now();
        loop {
            let body = self.get(path).await;
            if holds(&body) {
                return body;
            }
            assert!(began.elapsed() < Duration::from_secs(60), "{path} stays {body}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}
