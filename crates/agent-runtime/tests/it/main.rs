//! The runtime through its routes, against the scripted provider.

mod actions;
mod conversations;
mod error_codes;
mod generations;
mod guardrails;
mod jobs;
mod knowledge;
mod providers;
mod tools;
mod usage;
mod world;
