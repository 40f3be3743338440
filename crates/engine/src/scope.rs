//! Asks a plugin for the scope of a target.

use crate::answer::{QueryError, RawResponse};
use crate::calls::bounded;
use crate::observe::Observer;
use crate::rate::Share;
use crate::targets::TargetLocation;
use formwork_model::{ActorId, Failure, Json, Path, ProjectId, Row, SecretSlots, Stored, WireCode};
use formwork_plugin::{CallContext, Scope, ScopeRequest};
use std::time::Duration;

/// The total timeout of a scope request, in milliseconds. The scope is also requested at the end of an operation,
/// so this is well below the time that a lease has left.
const TIMEOUT_MILLIS: u64 = 8_000;

/// A target to connect to, either stored or only declared so far.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// The target's row.
    pub row: Row,
    /// The secrets in its configuration that the store does not have.
    pub secrets: SecretSlots,
}

impl From<Row> for Endpoint {
    fn from(row: Row) -> Self {
        Self { row, secrets: SecretSlots::new() }
    }
}

impl Observer {
    pub(crate) async fn scope(
        &self,
        project: &ProjectId,
        actor: &ActorId,
        target: &Endpoint,
    ) -> Result<Scope, Failure> {
        let request = self.ask_for_scope(project, actor, target);
        let late = || Failure::new(WireCode::PluginUnavailable, "the target did not respond in time");
        tokio::time::timeout(Duration::from_millis(TIMEOUT_MILLIS), request)
            .await
            .unwrap_or_else(|_| Err(late()))
    }

    async fn ask_for_scope(
        &self,
        project: &ProjectId,
        actor: &ActorId,
        target: &Endpoint,
    ) -> Result<Scope, Failure> {
        let namespace =
            target.row.current.as_ref().and_then(|object| object.sent.at(&Path::of(["namespace"])));
        let Some(Stored::Plain(Json::String(namespace))) = namespace else { return Ok(Scope::default()) };
        let Some(plugin) = self.registry.plugin_of_namespace(&namespace) else { return Ok(Scope::default()) };
        let providers = self.providers(project, actor);
        let config = TargetLocation::of_row(Some(&target.row)).config(&providers, &target.secrets).await?;
        self.rates.of(&*plugin).acquire(Share::Whole).await;
        let context =
            CallContext::observing(project.clone(), actor.clone(), self.clock.now().plus(TIMEOUT_MILLIS));
        let request = ScopeRequest::new(config.for_plugin(&*plugin));
        match bounded(plugin.namespace(), TIMEOUT_MILLIS, plugin.scope(&context, request)).await {
            RawResponse::Answer(Ok(scope)) => Ok(scope),
            RawResponse::Answer(Err(error)) => Err(QueryError::Failed(error).failure(&config.redactor)),
            RawResponse::Deadline => Err(QueryError::Deadline.failure(&config.redactor)),
        }
    }
}
