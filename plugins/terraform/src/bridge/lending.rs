//! Gives an operation's module calls the processes that its plain resources use.

use super::Bridge;
use crate::provider::caller::{Caller, CommonDirectory};
use crate::provider::loans::{Lender, LoanRequest};
use crate::provider::usage::Usage;
use formwork_model::Secret;
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Starts to lend a bridge's processes. If that fails, modules start their own.
pub(super) fn start(bridge: &Bridge, common: &CommonDirectory) {
    let shared = Arc::downgrade(&bridge.0);
    let supply = move |request: LoanRequest| -> BoxFuture<'static, Option<Usage>> {
        let bridge = shared.upgrade().map(Bridge);
        Box::pin(async move { usage_for(bridge?, request).await })
    };
    match Lender::start(common, bridge.settings(), Arc::new(supply)) {
        Ok(lender) => *bridge.0.lender.lock() = Some(lender),
        Err(error) => tracing::warn!("cannot share the provider's processes with modules: {error}"),
    }
}

/// The use of the operation's process; `None` if it runs in another directory or cannot log in. The run then starts its
/// own, and reports that one's error.
async fn usage_for(bridge: Bridge, request: LoanRequest) -> Option<Usage> {
    let operation = bridge.0.common.get()?.operation(request.operation);
    let target = bridge.target(&Secret::new(request.config)).ok()?;
    if target.confinement.is_some() || bridge.directory(&target) != request.directory {
        return None;
    }
    let process = Caller::of_operation(operation.clone()).scope(bridge.process(&target)).await.ok()?;
    let write_lock = target.write_lock(&operation, &bridge.settings().address);
    Some(Usage::new(process, Some(&operation.id), write_lock, request.parallelism))
}
