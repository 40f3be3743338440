//! The runtime through its routes, against the scripted provider.

mod generations;
mod guardrails;
mod jobs;
mod providers;
mod tools;
mod world;
