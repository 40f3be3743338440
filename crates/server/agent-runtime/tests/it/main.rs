//! The runtime through its routes, against the scripted provider.

mod actions;
mod answers;
mod approval;
mod chats;
mod conversations;
mod edits;
mod error_codes;
mod generations;
mod guardrails;
mod jobs;
mod knowledge;
mod layers;
mod models;
mod providers;
mod routes;
mod soat;
mod tool_context;
mod tools;
mod usage;
mod world;

/// The binary's allocator. With the system's, these tests take a tenth longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
