//! Keeps each operation on one API server. The host checks a target's cluster about once a second, but a changed
//! kubeconfig takes effect with the next call.

use crate::failure::{Cause, Failure};
use formwork_core_model::{Json, OperationId, Secret, canonical_bytes, sha256_hex};
use parking_lot::Mutex;
use std::collections::VecDeque;

/// How many pairs of an operation and a target are remembered.
const REMEMBERED: usize = 256;

/// The server that each recent operation reached first, by the operation and a digest of the target's configuration.
#[derive(Default)]
pub(crate) struct Servers(Mutex<VecDeque<((OperationId, String), String)>>);

impl Servers {
    /// Fails if an earlier call of the operation reached another server with this configuration.
    pub(crate) fn check_same(
        &self,
        operation: Option<&OperationId>,
        config: &Secret<Json>,
        host: &str,
    ) -> Result<(), Failure> {
        let Some(operation) = operation else { return Ok(()) };
        let key = (operation.clone(), sha256_hex(&canonical_bytes(config.expose())));
        let mut known = self.0.lock();
        let Some((_, first)) = known.iter().find(|(other, _)| *other == key) else {
            known.truncate(REMEMBERED - 1);
            known.push_front((key, host.to_owned()));
            return Ok(());
        };
        if first == host {
            return Ok(());
        }
        let message = format!("the kubeconfig was switched from {first} to {host} during the operation");
        Err(Failure::new(Cause::Unavailable, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_operation_may_reach_another_server() {
        let servers = Servers::default();
        let config = Secret::new(Json::Null);
        let reaches = |operation: &str, host: &str| {
            servers.check_same(Some(&OperationId::from(operation)), &config, host).is_ok()
        };
        assert_eq!(
            [reaches("one", "a"), reaches("one", "b"), reaches("two", "b"), reaches("one", "a")],
            [true, false, true, true]
        );
    }
}
