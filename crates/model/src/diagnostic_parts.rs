//! The severity and the related locations of a diagnostic.

use crate::SourceRange;
use serde::{Deserialize, Serialize};

/// The severity of a diagnostic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Nothing may be deployed.
    Error,
    /// Reported, but the deploy may go ahead.
    Warning,
}

/// A further source location that a diagnostic refers to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Related {
    /// The text to show at that location.
    pub message: String,
    /// The location.
    pub place: SourceRange,
}
