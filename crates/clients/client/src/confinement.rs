//! The limits on the files, environment variables and time that a Pkl evaluation may use. `pkl::confined` enforces
//! them.

use crate::files::normal;
use pkl_core::Cancellation;
use pkl_project::{Client, FetchError};
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The limits of an evaluation that must be harmless. Set it as the context's `confinement`.
///
/// Modules read only files of the project, the definitions of other projects, the Pkl modules of its local dependencies,
/// and the package cache. Nothing is downloaded, and no external reader, Helm or kustomize is run.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Confinement {
    /// The environment variables that may be read, including any `FORMWORK_VAR_*`.
    pub variables: Vec<String>,
    /// The longest that one evaluation may take.
    pub time: Duration,
    /// The directory below which files may be read. By default it is that of the module's project, or else the module's.
    pub root: Option<PathBuf>,
    /// Stops running evaluations, and fails later ones.
    pub cancellation: Cancellation,
    /// Unsaved texts that are read in place of files, by absolute path.
    pub buffers: Arc<BTreeMap<PathBuf, Arc<str>>>,
    /// Whether the result is only a preview. Then no schema is restored or fetched, no plugin starts, and RSA keys are
    /// placeholders.
    pub is_preview: bool,
    /// Whether an environment variable that is hidden or not set reads as [`DUMMY_VALUE`].
    pub(crate) has_dummy_values: bool,
}

impl Confinement {
    /// Allows these environment variables, and this much time.
    pub fn new(variables: Vec<String>, time: Duration) -> Self {
        Self { variables, time, ..Self::default() }
    }

    /// The unsaved text of a file.
    pub(crate) fn buffer(&self, path: &Path) -> Option<Arc<str>> {
        self.buffers.get(&normal(path)).cloned()
    }
}

/// Buffers may hold secrets.
impl fmt::Debug for Confinement {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Confinement").field("root", &self.root).finish_non_exhaustive()
    }
}

/// The dummy value for a value without a type. It serves as a name and as a number.
pub(crate) const DUMMY_VALUE: &str = "1";

/// The phrase by which an error message says that the confinement is its cause.
pub(crate) const REFUSED: &str = "in a confined evaluation";

/// The package client of a confined evaluation, which refuses every download.
pub(crate) struct NoNetwork;

impl Client for NoNetwork {
    fn get(&self, url: &str, _limit: u64) -> Result<Vec<u8>, FetchError> {
        let reason =
            format!("Nothing is downloaded {REFUSED}. `formwork validate` downloads missing packages.");
        Err(FetchError::Refused { url: url.to_owned(), reason })
    }
}
