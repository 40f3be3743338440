//! The whole edge over a real `Control` and a store in memory, through its public interface.
#![allow(missing_docs, reason = "tests")]

mod access;
mod approvers;
mod audit_events;
mod beyond_crud;
mod commands;
mod console;
mod credentials;
mod drift;
mod errors;
mod example_templates;
mod extensions;
mod following;
mod formae_clients;
mod formation_rules;
mod formations_of_rules;
mod formations_of_types;
mod going_along;
mod handlers;
mod hardening;
mod imports;
mod limits;
mod lists;
mod matrix;
mod openapi;
mod owners;
mod people;
mod pitfalls;
mod plan_effects;
mod probes;
mod progress;
mod projects;
mod purge;
mod random;
mod redeploys;
mod revisions;
mod routes;
mod saved_plans;
mod secrecy;
mod shapes;
mod sign_on;
mod soat;
mod sockets;
mod tags;
mod tls;
mod users;
mod views;
mod world;

/// The binary's allocator. With the system's, these tests take a tenth longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
