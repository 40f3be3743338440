//! A project's files: its `PklProject`, its `formwork.json`, its lock and its copies of schemas.

pub mod added_versions;
pub mod charts;
pub mod definition;
pub mod id;
pub mod lock;
pub mod modules;
pub mod rules;
pub mod schemas;
pub mod served;

pub use crate::named_state::{NamedServer, NamedState};
pub use crate::project_file::{Environment, Project};
pub use formwork_control::Refresh;
