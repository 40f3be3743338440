//! `FakeCloud`: a scriptable provider behind a Unix socket, with a log of its calls that tests can inspect.

mod log;
mod record;
mod script;
mod server;
mod types;
pub(crate) mod wire;

pub use log::{LogLine, Moment};
pub use record::{CloudObject, Snapshot};
pub use script::{Answering, Behaviour, Outcome, Pause, Rule};
pub use server::FakeCloud;
pub use types::CloudType;
