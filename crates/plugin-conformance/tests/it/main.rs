//! The conformance suite, tried on good and broken plugins.

mod conformance;
