//! Asking a plugin for the scope of a target.

use crate::answer::{Raw, Unanswered};
use crate::calls::bounded;
use crate::observe::Observer;
use crate::rate::Share;
use crate::targets::TargetLocation;
use formwork_model::{ActorId, Failure, Json, Path, ProjectId, Row, SecretSlots, Stored, WireCode};
use formwork_plugin::{CallContext, Scope, ScopeRequest};
use std::time::Duration;

/// How long the question may take in all, in milliseconds. It is asked at the end of an operation too, so this is well
/// below the time that a lease has left.
const TIMEOUT_MILLIS: u64 = 8_000;

/// A target to connect to: as it is stored, or as it is declared and not stored yet.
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
        let asking = self.ask_for_scope(project, actor, target);
        let late = || Failure::new(WireCode::PluginUnavailable, "the target did not respond in time");
        tokio::time::timeout(Duration::from_millis(TIMEOUT_MILLIS), asking)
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
        let request = ScopeRequest::new(config.told(&*plugin));
        match bounded(plugin.namespace(), TIMEOUT_MILLIS, plugin.scope(&context, request)).await {
            Raw::Answer(Ok(scope)) => Ok(scope),
            Raw::Answer(Err(error)) => Err(Unanswered::Failed(error).failure(&config.censor)),
            Raw::Deadline => Err(Unanswered::Deadline.failure(&config.censor)),
        }
    }
}
