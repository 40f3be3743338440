//! The conformance suite, tried on good and broken plugins.

mod conformance;
#[cfg(feature = "fake-cloud")]
mod deprecated_cloud;
