//! Refuses calls that do not come from the host. Other programs of the same user can reach the socket too.

use crate::wire::KEY;
use formwork_model::Secret;
use std::sync::Arc;
use tonic::service::Interceptor;
use tonic::{Request, Status};

/// Requires the host's key in every call.
#[derive(Clone)]
pub(super) struct RequireKey(Arc<Secret<String>>);

impl RequireKey {
    pub(super) fn new(key: Secret<String>) -> Self {
        Self(Arc::new(key))
    }
}

impl Interceptor for RequireKey {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let given = request.metadata().get(KEY).and_then(|value| value.to_str().ok());
        if given.is_some_and(|given| self.0.same_as(&Secret::new(given.to_owned()))) {
            Ok(request)
        } else {
            Err(Status::unauthenticated("only the `formwork` that started this plugin may call it"))
        }
    }
}
