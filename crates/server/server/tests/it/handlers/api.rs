//! A server with registered types, and the requests about formations. Its store is a file, so that a test can search
//! every stored byte for a credential.

use super::text;
use crate::world::{ADMIN, Reply, open_control};
use axum::Router;
use axum::body::Body;
use axum::http::Request;
use formwork_control::{Control, CustomTypes, RegistrationContext};
use formwork_core_model::{Catalog, Json, Secret};
use formwork_platform::Platform;
use formwork_server::{ServerOptions, local_router};
use formwork_store::{SqliteOptions, SqliteStore};
use serde_json::json;
use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;
use tower::ServiceExt;
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, NoSubscriber};

/// The secret that requests to a handler are signed with.
pub(super) const SECRET: &str = "s3cret";
/// A credential that must be nowhere but in the calls.
pub(super) const CANARY: &str = "canary-4f1d";

#[derive(Clone)]
pub(super) struct Api {
    pub(super) control: Arc<Control>,
    router: Router,
    token: String,
    store: Arc<SqliteStore>,
    directory: Arc<TempDir>,
}

/// Keeps the log of a test's thread in a file.
pub(super) struct Logging {
    _subscriber: DefaultGuard,
    /// While `tracing` knows only one subscriber, the first thread that reaches a log statement decides for all whether
    /// it is enabled. That thread may be another test's, which has no subscriber.
    _second_subscriber: Dispatch,
}

impl Api {
    /// Starts a server with the text of a registration file.
    pub(super) async fn start(registrations: &str) -> Self {
        let directory = TempDir::new().expect("a directory");
        let file = directory.path().join("formwork.db");
        let store = Arc::new(SqliteStore::open(file, &SqliteOptions::default()).expect("a store"));
        Self::open(store, Arc::new(directory), registrations).await
    }

    /// Starts the server again over the same store, with another registration file.
    pub(super) async fn restart(&mut self, registrations: &str) {
        *self = Self::open(self.store.clone(), self.directory.clone(), registrations).await;
    }

    async fn open(store: Arc<SqliteStore>, directory: Arc<TempDir>, registrations: &str) -> Self {
        let context = RegistrationContext { built_in: &Platform::catalog().names(), variable: &variable };
        let types = CustomTypes::parse(Path::new("types.json"), registrations, &context).expect("valid");
        let control = open_control(store.clone(), types.into()).await;
        let router = local_router(control.clone(), ServerOptions::default());
        Self { control, router, token: ADMIN.to_owned(), store, directory }
    }

    /// The same server, spoken to with another token.
    pub(super) fn bearing(&self, token: &str) -> Self {
        Self { token: token.to_owned(), ..self.clone() }
    }

    pub(super) async fn send(&self, method: &str, path: &str, body: Option<Json>) -> Reply {
        let request = Request::builder()
            .method(method)
            .uri(format!("/api/v1{path}"))
            .header("authorization", format!("Bearer {}", self.token));
        let request = match body {
            Some(body) => request.header("content-type", "application/json").body(body.to_string().into()),
            None => request.body(Body::empty()),
        };
        let response = self.router.clone().oneshot(request.expect("a request")).await;
        Reply::read(response.expect("infallible")).await
    }

    /// Reads something that exists.
    pub(super) async fn get(&self, path: &str) -> Json {
        self.send("GET", path, None).await.ok()
    }

    pub(super) async fn post(&self, path: &str, body: Json) -> Reply {
        self.send("POST", path, Some(body)).await
    }

    /// Deploys a new formation. The template is sent as text, from which diagnostics may quote.
    pub(super) async fn create(&self, name: &str, template: &Json) -> Reply {
        self.post("/formations", json!({ "name": name, "template": template.to_string() })).await
    }

    /// Deploys a new formation, which works, and returns its id.
    pub(super) async fn deployed(&self, template: &Json) -> String {
        text(&self.create("s", template).await.active(), "id").to_owned()
    }

    pub(super) async fn update(&self, id: &str, template: &Json) -> Reply {
        self.put(id, json!({ "template": template.to_string() })).await
    }

    /// Deploys a formation again, with any request body.
    pub(super) async fn put(&self, id: &str, body: Json) -> Reply {
        self.send("PUT", &format!("/formations/{id}"), Some(body)).await
    }

    pub(super) async fn plan(&self, id: &str, template: &Json) -> Reply {
        self.post("/formations/plan", json!({ "formation_id": id, "template": template.to_string() })).await
    }

    pub(super) async fn delete(&self, id: &str) -> Reply {
        self.send("DELETE", &format!("/formations/{id}"), None).await
    }

    pub(super) async fn formation(&self, id: &str) -> Json {
        self.get(&format!("/formations/{id}")).await
    }

    pub(super) async fn default_project(&self) -> String {
        text(&self.get("/projects").await["data"][0], "id").to_owned()
    }

    pub(super) async fn last_operation(&self, id: &str) -> Json {
        let page = self.get(&format!("/formations/{id}/events?limit=100")).await;
        page["data"].as_array().and_then(|all| all.last()).cloned().unwrap_or_default()
    }

    /// The events of the last operation, one line each.
    pub(super) async fn events(&self, id: &str) -> Vec<String> {
        self.last_operation(id).await["events"].as_array().into_iter().flatten().map(line).collect()
    }

    /// A formation in few lines: status, error, rows.
    pub(super) async fn shown(&self, id: &str) -> String {
        let formation = self.formation(id).await;
        let mut shown = format!("formation {}", text(&formation, "status"));
        if let Some(code) = formation["error"]["code"].as_str() {
            shown += &format!("\n  error {code}: {}", text(&formation["error"], "message"));
        }
        for row in formation["resources"].as_array().into_iter().flatten() {
            let id = row["physical_resource_id"].as_str().unwrap_or("-");
            shown += &format!("\n  row {} {} {id}", text(row, "logical_id"), text(row, "status"));
        }
        shown
    }

    /// Writes the log next to the store, where [`Self::assert_no_canary`] searches it.
    pub(super) fn log_to_file(&self) -> Logging {
        let file = File::create(self.directory.path().join("log")).expect("a file");
        let subscriber = tracing_subscriber::fmt().with_writer(Arc::new(file)).finish();
        Logging {
            _second_subscriber: Dispatch::new(NoSubscriber::new()),
            _subscriber: tracing::subscriber::set_default(subscriber),
        }
    }

    pub(super) fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).expect("a log")
    }

    /// Nothing that is stored or logged holds the credential (INV-9).
    #[track_caller]
    pub(super) fn assert_no_canary(&self) {
        for entry in fs::read_dir(self.directory.path()).expect("readable") {
            let path = entry.expect("readable").path();
            let bytes = fs::read(&path).expect("readable");
            assert!(!String::from_utf8_lossy(&bytes).contains(CANARY), "{} holds it", path.display());
        }
    }
}

impl Reply {
    /// The body of a request that succeeded.
    #[track_caller]
    pub(super) fn ok(&self) -> Json {
        assert!(matches!(self.status, 200 | 201), "{}: {}", self.status, self.text);
        self.body.clone()
    }

    /// The formation after a deploy that left no error.
    #[track_caller]
    pub(super) fn active(&self) -> Json {
        assert_eq!(self.body["status"], "active", "{}", self.text);
        assert_eq!(self.body["error"], Json::Null);
        self.ok()
    }

    /// The formation after a deploy that began and failed.
    #[track_caller]
    pub(super) fn failed(&self) -> Json {
        assert_eq!(self.body["status"], "failed", "{}", self.text);
        self.ok()
    }

    /// A plan without a refusal, for which every object could be read.
    #[track_caller]
    pub(super) fn deployable(&self) -> Json {
        assert_eq!(self.body["refusals"][0], Json::Null);
        assert!(!self.text.contains("unreadable-resource"), "{}", self.text);
        self.ok()
    }
}

/// The environment variables that a registration may name.
fn variable(name: &str) -> Option<Secret<String>> {
    let value = match name {
        "CHANNEL_HANDLER_SECRET" => SECRET,
        "ANOTHER_SECRET" => "another",
        _ => return None,
    };
    Some(Secret::new(value.to_owned()))
}

fn line(event: &Json) -> String {
    let text = |key: &str| event[key].as_str().unwrap_or("-");
    let error = event["error"].as_str().map_or_default(|error| format!(": {error}"));
    format!(
        "{} {} {} {}{error}",
        text("logical_id"),
        text("action"),
        text("status"),
        text("physical_resource_id")
    )
}
