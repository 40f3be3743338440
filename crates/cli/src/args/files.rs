//! Arguments for uploading and downloading files, for price lists, and for validating orchestrations.

use super::object_ids::FileId;
use super::{Page, ProjectId};
use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct UploadFile {
    /// The file to upload, 5 MiB at most; `-` is standard input
    #[arg(long, value_name = "PATH")]
    pub(crate) path: PathBuf,
    #[command(flatten)]
    pub(crate) about: NewFile,
}

#[derive(Debug, Args)]
pub(crate) struct UploadFileBase64 {
    /// The file's bytes, in base64
    #[arg(long, value_name = "TEXT")]
    pub(crate) content: String,
    #[command(flatten)]
    pub(crate) about: NewFile,
}

#[derive(Debug, Args)]
pub(crate) struct NewFile {
    /// The tenant's id [default: the credential's tenant]
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// The directory to store the file in
    #[arg(long, value_name = "TEXT")]
    pub(crate) prefix: Option<String>,
    /// The name to store the file under [default: its local name]
    #[arg(long, value_name = "TEXT")]
    pub(crate) filename: Option<String>,
    /// The file's media type
    #[arg(long, value_name = "TEXT")]
    pub(crate) content_type: Option<String>,
    /// Metadata, as JSON
    #[arg(long, value_name = "TEXT")]
    pub(crate) metadata: Option<String>,
    /// Tags, as a JSON object of strings
    #[arg(long, value_name = "JSON")]
    pub(crate) tags: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct DownloadFile {
    #[command(flatten)]
    pub(crate) file: FileId,
    /// The file to write; `-` is standard output [default: -]
    #[arg(long, value_name = "PATH")]
    pub(crate) output: Option<PathBuf>,
    /// Overwrite the file if it exists
    #[arg(long, requires = "output")]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ProjectPrices {
    #[command(flatten)]
    pub(crate) project: ProjectId,
    #[command(flatten)]
    pub(crate) page: Page,
}

#[derive(Debug, Args)]
pub(crate) struct UpdateProjectPrices {
    #[command(flatten)]
    pub(crate) project: ProjectId,
    /// The prices, as an array of objects; either all are set or none
    #[arg(long, value_name = "JSON")]
    pub(crate) prices: String,
}

#[derive(Debug, Args)]
pub(crate) struct ValidateOrchestration {
    /// The tenant's id [default: the credential's tenant]
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// The nodes, as an array
    #[arg(long, value_name = "JSON")]
    pub(crate) nodes: String,
    /// The edges, as an array
    #[arg(long, value_name = "JSON")]
    pub(crate) edges: String,
    /// The JSON Schema of the state
    #[arg(long, value_name = "JSON")]
    pub(crate) state_schema: Option<String>,
    /// The JSON Schema of the input
    #[arg(long, value_name = "JSON")]
    pub(crate) input_schema: Option<String>,
}
