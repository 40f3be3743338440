//! The tools: their definitions, and the dispatch of a call.

mod apply;
mod definitions;
mod inventory;
mod operations;
mod plan;
mod source;

pub(crate) use definitions::list;

use crate::consent::Consent;
use crate::plans::Plans;
use crate::types::{self, Catalogs};
use crate::{Backend, Failure, Get, Job, Options, Reply, limit};
use formwork_core_model::shortened;
use formwork_model::ErrorCode;
use formwork_type_catalog::Catalog;
use rmcp::RoleServer;
use rmcp::model::{CallToolRequestParams, InputRequiredResult};
use rmcp::service::RequestContext;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The guide to writing formae.
pub(crate) const GUIDE: &str = include_str!("../../../../../docs/reference/forma-in-brief.md");

/// The state that the calls of one client share.
pub(crate) struct State {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) options: Options,
    pub(crate) jobs: Semaphore,
    pub(crate) plans: Plans,
    pub(crate) catalogs: Catalogs,
    pub(crate) consent: Consent,
}

/// One call of a tool.
pub(crate) struct Call<'a> {
    pub(crate) state: &'a State,
    pub(crate) request: &'a CallToolRequestParams,
    pub(crate) context: &'a RequestContext<RoleServer>,
}

/// The result of a call that has not failed.
pub(crate) enum ToolOutcome {
    Document(Value),
    /// The call has started an operation, which has failed.
    Failed(Value),
    /// The client must ask the person, and call again.
    Question(InputRequiredResult),
    NoSuchTool,
}

/// Runs a call.
pub(crate) async fn run(call: &Call<'_>) -> Result<ToolOutcome, Failure> {
    let document = match &*call.request.name {
        "search_types" => {
            let arguments = call.arguments()?;
            let catalog = call.catalog().await?;
            blocking(move || types::search(&catalog, &arguments)).await
        }
        "describe_type" => {
            let arguments = call.arguments()?;
            let catalog = call.catalog().await?;
            blocking(move || types::describe(&catalog, &arguments)).await?
        }
        "validate" => source::validate(call, call.arguments()?).await,
        "explain" => explain(call, call.arguments()?).await,
        "list_resources" => inventory::list(call, call.arguments()?).await,
        "get_resource" => inventory::get(call, call.arguments()?).await,
        "plan" => plan::make(call, call.arguments()?).await,
        "get_plan" => plan::get(call, call.arguments()?).await,
        "apply" if call.state.options.allow_apply => return apply::run(call, call.arguments()?).await,
        "get_operation" => operations::get(call, call.arguments()?).await,
        "history" => operations::history(call, call.arguments()?).await,
        "blame" => inventory::blame(call, call.arguments()?).await,
        "drift" => source::drift(call, call.arguments()?).await,
        "extract" => inventory::extract(call, call.arguments()?).await,
        _ => return Ok(ToolOutcome::NoSuchTool),
    };
    document.map(ToolOutcome::Document)
}

impl Call<'_> {
    /// Deserialises the call's arguments.
    fn arguments<T: DeserializeOwned>(&self) -> Result<T, Failure> {
        let mut given = self.request.arguments.clone().unwrap_or_default();
        // Some clients send null for an argument that is left out.
        given.retain(|_, value| !value.is_null());
        serde_json::from_value(given.into()).map_err(|error| {
            Failure::invalid(format!("The arguments are invalid: {}.", shortened(&error.to_string(), 400)))
                .hint("see the tool's input schema")
        })
    }

    /// Runs a job, unless the call was cancelled while it waited for its turn.
    async fn job(&self, job: Job) -> Result<Reply, Failure> {
        // The semaphore is never closed.
        let _turn = self.state.jobs.acquire().await;
        if self.context.ct.is_cancelled() {
            return Err(Failure::new(ErrorCode::RequestTimeout, "The call was cancelled."));
        }
        let client =
            self.context.client_info().map(|info| shortened(&info.name, 100).replace(char::is_control, " "));
        let client = client.filter(|name| !name.is_empty()).unwrap_or_else(|| "an unnamed client".to_owned());
        let backend = Arc::clone(&self.state.backend);
        blocking(move || backend.run(&client, job)).await?
    }

    /// Sends one request.
    async fn get<T: DeserializeOwned>(&self, request: Get) -> Result<T, Failure> {
        let (response,) = self.job(Job::Read(vec![request])).await?.decode()?;
        Ok(response)
    }

    /// The catalog of the project's types. The schemas are scanned only if no current catalog is cached.
    async fn catalog(&self) -> Result<Arc<Catalog>, Failure> {
        let scan = async {
            let schemas = self.job(Job::Schemas).await?.decode()?;
            blocking(move || types::scan(schemas)).await
        };
        self.state.catalogs.current(&self.state.options.root, scan).await
    }
}

/// Runs blocking work on another thread. A panic becomes the tool's failure.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Failure> {
    let failed = |_| Failure::new(ErrorCode::InternalError, "The tool failed. The server's log says why.");
    tokio::task::spawn_blocking(work).await.map_err(failed)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Explain {
    code: Option<String>,
    #[serde(default)]
    offset: usize,
}

/// The tool `explain`: the page of an error code, or the guide if there is no code.
async fn explain(call: &Call<'_>, Explain { code, offset }: Explain) -> Result<Value, Failure> {
    let page: String = match code.filter(|code| !code.is_empty() && code != "guide") {
        Some(code) => call.job(Job::Explain(code)).await?.decode()?,
        None => GUIDE.to_owned(),
    };
    Ok(limit::text(json!({}), &page, offset))
}
