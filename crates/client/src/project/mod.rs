//! A project's files: its `PklProject`, its id, its lock and its copies of schemas.

pub mod definition;
pub mod id;
pub mod lock;
pub mod schemas;
pub mod served;
