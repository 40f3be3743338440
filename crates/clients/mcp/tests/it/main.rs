//! The server as a client sees it, over pipes. The tests of the binary have real plans.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod consent;
mod peer;
mod protocol;
mod types;
