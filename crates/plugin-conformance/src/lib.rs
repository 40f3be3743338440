//! Test suites for plugins: [`conformance`] checks the contract of each call, and [`lifecycle`] takes resources from
//! creation to deletion.
//!
//! The default feature `fake-cloud` adds `FakeCloud`, a scriptable provider behind a Unix socket. It is deprecated in
//! favour of the crate `formwork-plugin-fake-cloud`.

mod calls;
#[cfg(feature = "fake-cloud")]
#[expect(deprecated, reason = "it defines the deprecated items")]
mod cloud;
pub mod conformance;
mod hints;
pub mod lifecycle;
#[cfg(feature = "fake-cloud")]
#[expect(deprecated, reason = "it defines the deprecated items")]
mod plugin;

pub use calls::{Calls, Ended};
pub use hints::{OwnPart, TypeHints};
#[cfg(feature = "fake-cloud")]
#[expect(deprecated, reason = "it stays available to those who use it")]
pub use {
    cloud::{
        Answering, Behaviour, CloudObject, CloudType, FakeCloud, LogLine, Moment, Outcome, Pause, Rule,
        Snapshot,
    },
    plugin::FakeCloudPlugin,
};
