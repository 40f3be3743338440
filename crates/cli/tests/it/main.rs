//! The integration tests of this crate, linked as one program.

mod blackbox;
mod cli;
mod clusters;
mod common;
mod drift;
mod edits;
mod formae;
mod handlers;
mod history;
mod kill;
mod manual;
mod operations;
mod planning;
mod plugins;
mod projects;
mod providers;
mod review;
mod secrets;
mod service;
mod stories;
mod tenants;
