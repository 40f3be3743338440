//! Arguments of `types`.

use super::FormaOutput;
use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct Types {
    /// A name such as `aws_s3_bucket` or `LOCAL::FS::File`, or words such as `load balancer`; without any, list the plugins
    #[arg(value_name = "QUERY")]
    pub(crate) query: Vec<String>,
    /// Show only this block or property of the type, such as `rule.filter`
    #[arg(long, value_name = "PATH", requires = "query")]
    pub(crate) path: Option<String>,
    /// List every match, even if the query is a type's exact name
    #[arg(long, conflicts_with = "path", requires = "query")]
    pub(crate) all: bool,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}
