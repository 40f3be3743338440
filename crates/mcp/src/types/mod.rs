//! The resource types of a project, read from the Pkl of the schemas that its formae import.
//!
//! The server's catalog has the providers' names for properties, and an assistant needs those of Pkl. So the modules are
//! parsed, and never evaluated.

mod catalog;
mod describe;
mod example;
mod module;
mod resolve;
mod search;

pub(crate) use catalog::{Catalog, Catalogs};
pub(crate) use describe::describe;
pub(crate) use search::search;
