//! Keys and certificates.

mod certificate;
mod names;
mod private_key;

pub(crate) use certificate::CertificateGenerator;
pub(crate) use private_key::PrivateKeyGenerator;

use crate::fault::Fault;
use formwork_plugin::OperationErrorCode;

/// The failure of a library call. Its message holds no key.
fn failed(attempt: &str, error: &dyn std::fmt::Display) -> Fault {
    Fault::new(OperationErrorCode::InternalFailure, format!("cannot {attempt}: {error}"))
}
