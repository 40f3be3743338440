//! The errors, services, resource types and queries that all use cases share. [`services::Services`] is their context.
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) is a Pkl file that declares stacks, targets and resources.
//! - A *formation* is one named deployment of a *template*, which is a YAML or JSON document that declares resources.
//!   It is one stack. A formation's *revision* is the template and the parameters of one earlier successful deploy.
//! - A *front end* is the code for formae or for templates, which turns a source into a plan.
//! - An *operation* is one execution of a plan.
//! - An object's `sent` has the properties of its last write, and its `echo` has the provider's response.
//! - An object is *unmanaged* if no resource declares it.
//! - *Drift* is a change to an object that was made outside Formwork.
//! - An *observation* is the result of reading one object.
//! - A *target* is a provider configuration: an address and credentials. It is reaped when it has stayed unreachable,
//!   so that its resources are no longer managed.
//! - A *root* is a local directory in which a target keeps its objects.
//! - A *lookup* reads a data source or another stack's outputs while a forma is evaluated.
//! - A *reconcile* is an apply that deletes the undeclared resources of its stacks, and a *patch* is one that keeps
//!   them. The patch of a step is its list of changes at property paths.
//! - The *safeguards*, or flags, of a resource are `protect` and `retain`.
//! - A *restore* is the operation that undoes a failed apply, with `--on-failure restore`. A store
//!   is also said to be restored from a backup.
//! - A *guard* is one check of a plan before it runs.
//! - A *guarded stack* is one that requires approval. Its objects are called guarded too. A *review* is a plan that was
//!   submitted for approval.
//! - An *effect* is something that a request does and that needs a permission. It is *covered* once it is authorised
//!   and added to the authorised caller.
//! - A *limited* caller is anyone but an unrestricted admin. For the effects of a forma, it is a caller who may not
//!   destroy every stack.
//! - A stack is a *guest* of a shared target or a named policy if the caller who first applied it there, or attached
//!   the policy, could use it but not change it.
//! - The *platform* provides the built-in resource types, such as agents and files.
//! - A *handler* is an operator's own HTTP service that implements a custom resource type.
//! - A *dry run* is a trial run of the steps for platform types, whose changes are not kept.

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

pub mod error;
pub mod host;
pub mod log;
pub mod query;
pub mod records;
pub mod request;
pub mod services;
pub mod types;
