//! The authenticated caller of a request, which the guard stores in the request's extensions.

use formwork_control::Principal;

/// Who makes the request.
#[derive(Clone, Debug)]
pub(crate) struct Caller(pub(crate) Principal);
