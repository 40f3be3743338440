//! The reader behind `terraform.RootDirectory`: `read("tfroot:…")` describes a Terraform root module as its files are now.

use crate::context::Context;
use crate::settings::Assignment;
use pkl_core::ErrorCode;
use pkl_core::host::{ReadError, Resource, ResourceReader};
use pkl_core::reader::percent_decode;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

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
    /// The context of the evaluation.
    pub context: &'a Context,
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
    /// The names of its variables.
    #[serde(skip)]
    pub variables: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Question {
    path: String,
    var_files: Vec<PathBuf>,
}

/// The reader of one evaluator.
#[derive(Clone)]
pub(crate) struct RootReader {
    context: Context,
    project: PathBuf,
    /// The answers so far, by their URIs, since a forma may be evaluated several times.
    answers: Arc<Mutex<BTreeMap<String, Result<RootDescription, String>>>>,
}

impl RootReader {
    pub(crate) fn new(context: &Context, project: PathBuf) -> Self {
        Self { context: context.clone(), project, answers: Arc::default() }
    }

    /// The variables of the roots that were read.
    pub(crate) fn variables(&self) -> BTreeSet<String> {
        let answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        answers.values().flatten().flat_map(|root| root.variables.iter().cloned()).collect()
    }

    /// Why a root could not be read, if one could not.
    pub(crate) fn failure(&self) -> Option<String> {
        let answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        answers.values().find_map(|answer| answer.as_ref().err().cloned())
    }

    fn describe(&self, uri: &str) -> Result<RootDescription, String> {
        let Self { context, project, .. } = self;
        let describe = context.describe_root.ok_or("This program cannot run Terraform root modules.")?;
        let question = percent_decode(uri.split_once(':').map_or(uri, |(_, question)| question));
        let Question { path, var_files } =
            serde_json::from_str(&question).map_err(|error| error.to_string())?;
        let declared =
            var_files.iter().map(|file| VariableFile { path: project.join(&path).join(file), values: None });
        let mut files: Vec<VariableFile> = declared.collect();
        for path in context.var_files(&context.given.files) {
            let values = crate::forma::values_for_root(context, &path).map_err(|error| error.to_string())?;
            files.push(VariableFile { path, values });
        }
        let flags = &context.given.flags;
        describe(&RootRequest { context, project, path: &path, files, flags })
    }
}

impl ResourceReader for RootReader {
    fn scheme(&self) -> &'static str {
        "tfroot"
    }

    fn is_hierarchical(&self) -> bool {
        false
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        match answers.entry(uri.to_owned()).or_insert_with(|| self.describe(uri)) {
            Ok(root) => Ok(Some(Resource::Bytes(serde_json::json!(root).to_string().into_bytes().into()))),
            Err(message) => {
                Err(ReadError::Told { code: ErrorCode::Parse, message: message.clone(), hint: None })
            }
        }
    }
}
