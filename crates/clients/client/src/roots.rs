//! The request to package a Terraform root module, which an evaluation sends to its program, and the answer.

use crate::confinement::Confinement;
use crate::settings::Assignment;
pub use formwork_forma::SensitiveVariable;
use formwork_hcl::{Inputs, ModuleCode};
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Packages a root, and collects its variables. The error is a whole message, which quotes no value.
pub type DescribeRoot = fn(&RootRequest<'_>) -> Result<RootDescription, String>;

/// The variables on a command line.
#[derive(Clone, Default)]
pub(crate) struct GivenVariables {
    pub(crate) files: Vec<PathBuf>,
    pub(crate) flags: Vec<Assignment>,
}

/// A root that a forma declares, with the caller's variables. It has no `Debug`, since they may be secret.
pub struct RootRequest<'a> {
    /// The limits on what the evaluation may reach.
    pub confinement: Option<&'a Confinement>,
    /// The project's directory.
    pub project: &'a Path,
    /// The root's directory, relative to the project.
    pub path: &'a str,
    /// The variable files that the forma, its environment and the command name, in that order.
    pub files: Vec<VariableFile>,
    /// The values of `--property`.
    pub flags: &'a [Assignment],
}

/// A variable file of a root.
pub struct VariableFile {
    /// Its path.
    pub path: PathBuf,
    /// Its values, if it is in one of Formwork's formats. Terraform reads any other itself.
    pub values: Option<serde_json::Map<String, serde_json::Value>>,
}

/// The code of a root, from which its own state and those that it reads are found.
#[derive(Default)]
pub struct RootCode {
    /// Its real path.
    pub directory: PathBuf,
    /// The root under the empty key. If any module reads a state, also all modules by the names of their calls.
    pub modules: BTreeMap<String, ModuleCode>,
    /// The values of its variables, apart from those that the forma sets. A secret one is `None`.
    pub inputs: Inputs,
}

/// The properties of a `terraform.Root`. It has no `Debug`, since some are secret.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "`terraform.pkl` describes the properties")]
pub struct RootDescription {
    pub source: String,
    pub checksum: String,
    pub working_directory: String,
    pub protected_in_module: Vec<String>,
    pub environment_inputs: BTreeMap<String, String>,
    pub secret_environment_inputs: BTreeMap<String, String>,
    pub variable_files: BTreeMap<String, String>,
    /// Whether each output is sensitive.
    pub outputs: BTreeMap<String, bool>,
    /// Whether it, or one of its modules, has a `terraform_remote_state`.
    pub reads_states: bool,
    #[serde(skip)]
    pub code: RootCode,
    /// The versions of its providers that its lock file has, by the names of their plugins.
    #[serde(skip)]
    pub providers: BTreeMap<String, String>,
    /// The names of its variables.
    #[serde(skip)]
    pub variables: Vec<String>,
    /// The names of the ephemeral ones, and the values that the caller has given them. Pkl never sees those.
    #[serde(skip)]
    pub ephemeral_variables: Vec<String>,
    #[serde(skip)]
    pub ephemeral: formwork_core_model::group::EphemeralValues,
    /// Its sensitive variables that may be stored. They lack the stack and the label, which only the forma has.
    #[serde(skip)]
    pub sensitive_variables: Vec<SensitiveVariable>,
}
