//! The comparison of values under a schema's hints, which plans and the conformance suite share.
//!
//! It is public only for those two, and is not meant for plugins.

pub mod compare;
pub mod compare_hinted;
pub mod view;
