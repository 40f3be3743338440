//! The K8S plugin: Kubernetes objects, with a schema for each API version.
//!
//! A *target* (a provider configuration) is a cluster. Objects are written by server-side apply. The plugin returns
//! only the fields that were declared, so defaults and the fields of other managers never show as drift.
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) is a Pkl file that declares stacks, targets and resources.
//! - A *source* is YAML files, a kustomization or a chart that a forma includes.
//! - A *phase* is a resource that runs a Helm release's hooks. One is applied before the release's objects, and one
//!   after them.
//! - A *mark* is an annotation or a label that tells Helm, Argo CD or Flux how to treat an object, such as not to
//!   delete it.
//! - A *namespace user* is a resource with `createNamespace` that found it already there.
//! - A *generated value* is one that a chart renders differently each time, such as a random password. Its *pattern* is
//!   its fixed text and the shapes of its generated parts.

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
