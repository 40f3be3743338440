//! Summaries of the code of a root module, by which two plans can be found to make the same edits.
//!
//! Its plugin computes the digests with a secret salt of the root, so that no summary reveals a value.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of characters in the digest of a line.
pub const LINE_DIGEST_LENGTH: usize = 16;

/// All parts of a root's code, by the words that name them in a message.
pub type CodeSummary = BTreeMap<String, CodePart>;

/// A file, the value of a variable, a remote module or the version of a provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodePart {
    /// The digest of the whole.
    pub digest: String,
    /// The digests of its lines, without separators; `None` if it can only be compared as a whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lines: Option<String>,
}

/// The code of a root before and after a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeChange {
    /// That of its last run.
    pub applied: CodeSummary,
    /// That of the plan.
    pub declared: CodeSummary,
}
