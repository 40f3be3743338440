//! The tools that find and describe the resource types of a project.

mod catalogs;
mod describe;
mod search;

pub(crate) use catalogs::{Catalogs, scan};
pub(crate) use describe::describe;
pub(crate) use search::search;
