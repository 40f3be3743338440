//! The K8S plugin: Kubernetes objects, with a schema for each API version.
//!
//! A *target* (a provider configuration) is a cluster. Objects are written by server-side apply. The plugin returns
//! only the fields that were declared, so defaults and the fields of other managers never show as drift.

mod calls;
mod capabilities;
mod connection;
pub mod crd;
mod failure;
pub mod helm;
pub mod kinds;
pub mod manifests;
mod marks;
mod object;
pub mod openapi;
mod package;
mod plugin;
pub mod rules;
pub mod schema;
pub mod sources;
mod table;

pub use capabilities::Capabilities;
pub use package::{ABOUT, announcement, files, manifest, serve};
pub use plugin::{KubernetesPlugin, NAMESPACE};
