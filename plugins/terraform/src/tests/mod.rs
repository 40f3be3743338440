//! The bridge against real providers, and against a fake one for what no real provider does on demand.

mod aws;
mod bad_providers;
mod crashes;
mod credentials;
mod fake;
mod processes;
mod providers;
mod support;
mod write_only;
