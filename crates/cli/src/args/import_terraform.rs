//! Arguments of `import terraform`.

use super::pkl::filled_assignment;
use super::provider::ProviderSources;
use clap::builder::Resettable;
use clap::{Args, Id};
use formwork_client::settings::Assignment;
use std::path::PathBuf;

#[derive(Debug, Args)]
// Modules need a registry even if the providers come from a mirror.
#[command(mut_arg("registry", |arg| {
    arg.conflicts_with(Resettable::<Id>::Reset).help("Reach the registries of modules and providers at this URL")
}))]
#[allow(clippy::struct_excessive_bools, reason = "they are independent flags")]
pub(crate) struct ImportTerraform {
    /// The state file, or `-` for standard input. It is only read
    #[arg(value_name = "STATE", required_unless_present = "as_is")]
    pub(crate) state: Option<PathBuf>,
    /// The stack that adopts the objects
    #[arg(long, value_name = "NAME")]
    pub(crate) stack: String,
    /// The directory of the project. An existing `main.pkl` there is used as it is
    #[arg(long, value_name = "DIR")]
    pub(crate) out: PathBuf,
    /// The directory of the root module. Its code is translated, and its module calls stay module calls
    #[arg(long, value_name = "DIR")]
    pub(crate) source: Option<PathBuf>,
    /// Do not translate the root module: keep its `.tf` files as the source, and run them with `tofu` or `terraform`
    #[arg(long, requires = "source", conflicts_with_all = ["config", "target", "exclude"])]
    pub(crate) as_is: bool,
    /// A variable that Terraform was given with `-var` (repeatable)
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = filled_assignment, requires = "as_is")]
    pub(crate) property: Vec<Assignment>,
    /// Start without a state, although the root module has a backend
    #[arg(long, requires = "as_is", conflicts_with = "state")]
    pub(crate) new: bool,
    /// A variable file that Terraform was given with `-var-file` (repeatable)
    #[arg(long, value_name = "FILE", requires = "source")]
    pub(crate) var_file: Vec<PathBuf>,
    /// Set a key of a provider's new target, as in `aws.region=eu-west-1` or `aws.west.region=us-west-2` (repeatable)
    #[arg(long, value_name = "PROVIDER.KEY=VALUE")]
    pub(crate) config: Vec<String>,
    /// Use an existing target for a provider, as in `aws.west=oregon` (repeatable)
    #[arg(long, value_name = "PROVIDER=TARGET")]
    pub(crate) target: Vec<String>,
    /// Leave out a resource or a module (repeatable)
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) exclude: Vec<String>,
    /// Write the project and show the plan, but adopt nothing
    #[arg(long = "dry-run", alias = "simulate")]
    pub(crate) simulate: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Also change a stack that another project owns
    #[arg(long)]
    pub(crate) take_over: bool,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) sources: ProviderSources,
}
