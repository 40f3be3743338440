//! Asks a plugin for the scope of a target.

use crate::Registry;
use crate::calls::answer::response_or_failure;
use crate::calls::bounded;
use crate::calls::rate::Share;
use crate::concurrency::Requester;
use crate::progress::{self, Phase};
use crate::reads::observe::Observer;
use crate::targets::{Config, TargetLocation};
use formwork_core_model::target::TargetView;
use formwork_core_model::{Failure, Row, SecretSlots, Stored};
use formwork_plugin::{CallContext, ResourcePlugin, Scope, ScopeRequest};
use std::sync::Arc;

/// The timeout of a scope request, in milliseconds. It is often a target's first call, which may start a provider.
pub(crate) const TIMEOUT_MILLIS: u64 = 60_000;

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
    /// The scope that a target has now; `None` if no plugin serves its namespace.
    pub(crate) async fn scope(&self, target: &Endpoint, share: Share) -> Option<Result<Scope, Failure>> {
        let plugin = plugin_of(&self.shared.registry, &target.row.current.as_ref()?.sent)?;
        Some(self.scope_from(&*plugin, target, share).await)
    }

    /// The scope that a plugin finds behind a target: the target's own plugin, or one that borrows it.
    pub(crate) async fn scope_from(
        &self,
        plugin: &dyn ResourcePlugin,
        target: &Endpoint,
        share: Share,
    ) -> Result<Scope, Failure> {
        let _phase = progress::enter(Phase::Connecting);
        let location = TargetLocation::of_row(Some(&target.row));
        let config = location.config(self, &target.secrets).await?;
        let _turn = Requester::turn().await;
        self.shared.rates.bucket(plugin).acquire(share).await;
        let context = self.context(TIMEOUT_MILLIS);
        ask(plugin, &context, &config).await
    }
}

/// The plugin of a target with these properties.
pub(crate) fn plugin_of(registry: &Registry, target: &Stored) -> Option<Arc<dyn ResourcePlugin>> {
    registry.plugin_of_namespace(TargetView::new(target).namespace()?)
}

/// Sends a scope request to a plugin.
pub(crate) async fn ask(
    plugin: &dyn ResourcePlugin,
    context: &CallContext,
    config: &Config,
) -> Result<Scope, Failure> {
    let request = ScopeRequest::new(config.for_plugin(plugin));
    let response = bounded(plugin.namespace(), TIMEOUT_MILLIS, plugin.scope(context, request)).await;
    response_or_failure(response, &config.redactor)
}
