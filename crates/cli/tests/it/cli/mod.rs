//! The binary, end to end: what people type, what they see, what is there afterwards.

mod agent;
mod backup;
mod chat;
mod configure;
mod console;
mod contention;
mod credentials;
mod crud;
mod deploy;
mod drift;
mod eval_limits;
mod example_templates;
mod failure;
mod files;
#[cfg(feature = "agents")]
mod generations;
mod github_action;
mod help;
mod hostile;
mod import;
mod input_files;
mod instance_key;
mod interrupt;
mod language;
#[cfg(all(feature = "lsp", feature = "local"))]
mod lsp;
#[cfg(feature = "mcp")]
mod mcp;
mod network;
mod outbound;
mod parameters;
mod pkl;
mod pkl_formae;
mod pkl_host;
mod pkl_package;
mod pkl_project;
mod pkl_readers;
mod pkl_run;
mod pkl_test;
mod plan;
mod postgres;
mod pull_requests;
mod records;
#[cfg(feature = "local")]
mod releases;
#[cfg(feature = "agents")]
mod restored;
mod revisions;
#[cfg(all(feature = "lsp", feature = "local", feature = "mcp"))]
mod same_hints;
mod secrets;
mod shell_scripts;
mod slow_server;
#[cfg(feature = "agents")]
mod soat;
mod spellings;
mod terminal;
mod users;
mod verbs;
mod wording;
