//! The local files that a plan sends, such as a function's archive. A provider reads them itself, so no property has their
//! content.

use crate::{Label, Secret};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The bytes of a file. They may contain secrets, so they are stored only encrypted.
pub type FileContent = Arc<Secret<Vec<u8>>>;

/// A file or a folder that a step sends, as it was when the plan was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputFile {
    /// The label of the step.
    pub label: Label,
    /// The value of the property that names it.
    pub name: String,
    /// That name below the target's working directory. A relative one is the same in every clone.
    pub path: PathBuf,
    /// The keyed digest of its name and content. It is empty for an upload that was missing, which must exist when the plan
    /// starts.
    pub digest: String,
    /// Whether the plan's [attachments](crate::PlanAttachments::files) have its bytes. Any other must be unchanged when the
    /// plan starts.
    pub is_carried: bool,
}

impl InputFile {
    /// The name under which a request's uploads have the SHA-256, in hex, of a file that the client has but does not send.
    pub fn checksum_name(path: &Path) -> PathBuf {
        format!("sha256:{}", path.display()).into()
    }
}
