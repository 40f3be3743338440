//! Plugs the runtime into the server: collects the routes of all modules, and starts the background work.

use crate::route::{Call, Handler, Reply, RouteSpec};
use crate::runtime::Api;
use crate::{Error, Result, Runtime, RuntimeParts};
use crate::{approvals, conversations, generation, guardrails, jobs, knowledge, tools, usage};
use formwork_control::Principal;
use formwork_model::{ErrorCode, Json};
use formwork_server::{Extension, Extensions, Refusal, ServerOptions};
use futures_util::future::BoxFuture;
use std::sync::{Arc, OnceLock, Weak};

/// The specification of each route and, at the same index, its handler.
fn table() -> &'static (Vec<RouteSpec>, Vec<Handler>) {
    // Not a `LazyLock`: a static's initialiser is always compiled, and with it every handler, also for the unit tests.
    static TABLE: OnceLock<(Vec<RouteSpec>, Vec<Handler>)> = OnceLock::new();
    TABLE.get_or_init(|| {
        let topics = [
            generation::routes(),
            tools::routes(),
            guardrails::routes(),
            approvals::routes(),
            jobs::routes(),
            conversations::routes(),
            knowledge::routes(),
            usage::routes(),
            crate::exceptions::routes(),
        ];
        topics.into_iter().flatten().map(|route| (route.spec, route.handler)).unzip()
    })
}

/// The writing routes that need no approval, whichever object they name.
const HARMLESS_ROUTES: &[&str] = &[
    // They use an object as it is declared, and write only the records of that work.
    "createAgentGeneration",
    "submitAgentToolOutputs",
    "callTool",
    "evaluateGuardrail",
    "submitHumanInput",
    "resumeOrchestrationRun",
    "fireTrigger",
    "receiveTriggerHook",
    "transitionTask",
    "generateSessionResponse",
    "submitSessionToolOutputs",
    "generateConversationMessage",
    "createChatCompletion",
    "searchKnowledge",
    "createEmbeddings",
    "completeIngestionCallback",
    // They add a new object.
    "ingestDocument",
    "createDatasetItemFromGeneration",
    "createUsageThreshold",
    // They are for admins, and concern the whole server.
    "upsertPriceBook",
    "resumeAutomation",
    "discardAutomation",
];

/// All routes that the runtime adds to the server.
pub fn specs() -> &'static [RouteSpec] {
    &table().0
}

/// The OpenAPI document of a server with the runtime.
pub fn openapi_document() -> Json {
    formwork_server::openapi_document_with(specs())
}

impl Runtime {
    /// A runtime that answers requests. It takes up queued work only in [`serve`](Self::serve).
    pub fn new(parts: RuntimeParts) -> Arc<Self> {
        Self::assemble(parts, Api { options: Self::server_options, document: openapi_document })
    }

    /// The options of a server that serves the runtime's routes too, for as long as the runtime lives.
    pub fn server_options(&self) -> ServerOptions {
        let extensions = Extensions::unchecked(Arc::new(Served(Arc::downgrade(&self.handle()))));
        ServerOptions { extensions, ..ServerOptions::default() }
    }

    /// The background work of an agent process. It never returns.
    pub fn serve(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            tokio::join!(jobs::serve(self), generation::serve(self), approvals::serve(self));
            std::future::pending::<()>().await;
        })
    }
}

/// The runtime as the server sees it.
#[derive(Debug)]
struct Served(Weak<Runtime>);

impl Served {
    /// The runtime, or an error if it has been dropped.
    fn runtime(&self) -> Result<Arc<Runtime>> {
        self.0.upgrade().ok_or_else(|| Error::wire(ErrorCode::ShuttingDown, "The server is shutting down."))
    }
}

impl Extension for Served {
    fn name(&self) -> &'static str {
        "agents"
    }

    fn routes(&self) -> &'static [RouteSpec] {
        specs()
    }

    /// The operation ids of the writing routes that stay allowed on the objects of a stack that requires approval.
    fn harmless_routes(&self) -> &'static [&'static str] {
        HARMLESS_ROUTES
    }

    /// Counts a request against the caller's request quotas, and refuses it if one is exhausted.
    fn admit<'a>(&'a self, principal: &'a Principal) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            let Some(runtime) = self.0.upgrade() else { return Ok(()) };
            usage::admit_request(&runtime, principal).await.map_err(Refusal::from)
        })
    }

    /// Adds the current usage to a quota in one of the server's responses. Other types are unchanged.
    fn complete<'a>(&'a self, type_name: &'a str, shown: &'a mut Json) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            if type_name != "quota" {
                return Ok(());
            }
            let Some(runtime) = self.0.upgrade() else { return Ok(()) };
            usage::fill_quota(&runtime, shown).await.map_err(Refusal::from)
        })
    }

    /// Runs the handler at index `route`. Its events inherit the triggers that caused the request.
    fn answer(
        &self,
        route: usize,
        request: formwork_server::Call,
    ) -> BoxFuture<'static, Result<Reply, Refusal>> {
        let runtime = self.runtime();
        let causes = request.principal.as_ref().map_or_default(|principal| principal.via.causes.clone());
        let answering =
            async move { (table().1[route])(runtime?, Call { request }).await.map_err(Refusal::from) };
        Box::pin(crate::causes::scope(causes, answering))
    }
}
