//! Secret values in formae: variables, write-only properties, masks, and canaries that must not leak.

mod canaries;
mod live_secrets;
mod masks;
mod rotation;
mod sweep;
mod variables;
pub(crate) mod write_only;
