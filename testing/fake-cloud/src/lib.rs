//! A fake provider for tests, usable as a plugin process or in-process. Its objects, its log of calls and its script of
//! failures are files in one directory.
//!
//! ```text
//! <directory>/log.jsonl     every call, effect and answer; replaying it gives the objects
//! <directory>/script.json   the calls that fail, wait or crash ([`Script`])
//! <directory>/types.json    types that a test has added ([`Cloud::define`])
//! <directory>/lock          held while a line is written
//! ```
//!
//! **Architecture invariant:** an effect is on disk before its call is answered, and is stored nowhere else. A killed
//! process therefore loses nothing, and concurrent processes see the same cloud.

mod cloud;
mod handle;
mod kinds;
mod line;
mod plugin;
mod script;
mod state;

pub use cloud::{Cloud, CloudError};
pub use handle::{FakeCloud, Snapshot};
pub use kinds::{
    CHILD, GRAND_CHILD, Kind, NAMED, NAMESPACE, RESOURCE, SERVICE, SETTLE_MILLIS, TIMEOUT_MILLIS, kind, kinds,
};
pub use line::{Caller, Event, Line, Write};
pub use plugin::FakeCloudProcess;
pub use script::{Outcome, Pause, Rule, Script, Told};
pub use state::{Object, State};
