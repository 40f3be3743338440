//! The key with which the host proves to a plugin's process that a call is its own.

use formwork_plugin::wire::KEY;
use formwork_secret::{Secret, hex, random_bytes};
use std::sync::Arc;
use tonic::metadata::AsciiMetadataValue;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Request, Status};

/// A channel that sends the key with every call.
pub(crate) type KeyedChannel = InterceptedService<Channel, CallKey>;

/// The key of one process.
#[derive(Clone)]
pub(crate) struct CallKey(Arc<Secret<String>>);

impl CallKey {
    pub(crate) fn generate() -> Self {
        Self(Arc::new(Secret::new(hex(&random_bytes::<16>()))))
    }

    pub(crate) fn expose(&self) -> &str {
        self.0.expose()
    }
}

impl Interceptor for CallKey {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let mut value: AsciiMetadataValue = self.expose().parse().expect("hexadecimal digits are ASCII");
        value.set_sensitive(true);
        request.metadata_mut().insert(KEY, value);
        Ok(request)
    }
}
