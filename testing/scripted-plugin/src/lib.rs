//! A plugin for tests that runs in the caller's process. It keeps its objects in memory and waits on Tokio's clock, so
//! tests can pause time. Tests that kill a process need `formwork-plugin-fake-cloud` instead.

mod cloud;
mod plugin;

pub use cloud::{Cloud, ContentsHook, ListHook, ReviewHook, ScopeHook};
pub use plugin::{How, Received, ScriptedPlugin};
