//! The integration tests of this crate, linked as one program.

mod blackbox;
mod cli;
mod clusters;
mod common;
mod edits;
mod handlers;
mod history;
mod kill;
mod plugins;
mod service;
mod stories;
mod tenants;
