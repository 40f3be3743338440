//! The deploy pipeline. A front end lowers its language to a `Desired`, and then uses the stages that are declared
//! below, in their order. Each has a folder, whose `mod.rs` has its struct. [`pipeline`] builds them.
//!
//! **Architecture invariant:** a stage uses only [`shared`], the earlier stages and the data that they hand on.
//!
//! **Architecture invariant:** nothing here knows a front end or can reach a use case. Where stacks
//! differ by front end, the pipeline asks [`formwork_services::services::conventions::StackConventions`].
//!
//! **Architecture invariant:** every operation starts in `Starter::start`: applies, destroys and rollbacks of both front
//! ends, state edits, rotations and policies. No use case holds the engine, and the shared `Services` cannot start anything.
//!
//! # Terms
//!
//! - An *endpoint* is a target's configuration with its secrets.
//! - A resource's settings, such as its deletion policy, exist only in the state and are not sent to a provider.
//! - `seen` names an observation.
//! - The *target stack* is the internal stack whose rows are a project's shared targets.
//! - A *direct write* changes one of the platform's objects through the REST API, not by a plan.
//! - A *trusted* row is one whose object a plan does not read, because nothing gives a reason to doubt it.
//! - A request's *reach* is the stacks that it may read although it does not change them.
//! - A *displaced* resource is one whose shared target was pointed at another place for another stack.
//! - An *adjustment* is a target's configuration that differs from the stored one only in credentials or harmless
//!   settings.
//! - A file's *remains* tell why a provider reports it as gone: it was deleted, edited, or never written in this
//!   checkout.
//!
//! The terms that all use cases share are defined in [`formwork_services`].

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

pub mod pipeline;
pub mod shared;

// Authorises what a request reads, connects to and changes.
pub mod authorise;

// Finds rows, and where their targets lead.
pub mod locate;

// Finds the stacks and places that require approval.
pub mod approval;

// Decides whether the code that a caller has sent may run there.
pub mod sent_code;

// Reads the live objects, and finds their drift and their moves.
pub mod observe;

// Reads the objects that are imported.
pub mod import;

// Runs the planner, and asks the plugins its questions.
pub mod consult;

// Gives Terraform roots their declarations, and holds the other rules that only they and modules have.
pub mod terraform;

// Completes the plan with its secrets and the facts that it was made from.
pub mod prepare;

// Lists its changes.
pub mod describe;

// Judges it, with the guards.
pub mod assess;

// Starts its operation, and records its history.
pub mod start;
