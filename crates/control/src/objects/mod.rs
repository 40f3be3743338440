//! Direct reads and writes of projects and of the platform's resources, outside any deploy.

mod files;
mod orchestrations;
mod owners;
mod projects;
mod resources;

pub use owners::Owner;
