//! Errors of the `pkl` commands.

use formwork_client::error::EvalError;
use std::io;
use std::path::PathBuf;

/// Errors of the `pkl` commands.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PklError {
    /// A module or its project cannot be evaluated.
    #[error(transparent)]
    Eval(#[from] EvalError),
    /// There is no project where one was expected.
    #[error("{0}")]
    NoProject(String),
    /// A package cannot be fetched.
    #[error("{0}")]
    Package(Box<pkl_project::PackageError>),
    /// A test module can't be tested.
    #[error("{0}")]
    Test(pkl_test::RunError),
    /// The options of a command module do not define a valid command line.
    #[error("{0}")]
    Command(String),
    /// There is nothing to test.
    #[error("no test modules were given: pass them as arguments, or list them in the project's `tests`")]
    NoTests,
    /// Several packages cannot be fetched.
    #[error("Failed to download some packages.{}", list_failures(.0))]
    Downloads(Vec<(pkl_project::PackageId, PklError)>),
    /// The number of packages to download exceeds the limit.
    #[error("cannot download more than {limit} packages at once")]
    TooManyPackages { limit: usize },
    /// A project can't be published.
    #[error("{0}")]
    Publish(Box<pkl_project::PublishError>),
    /// The tests of a package fail.
    #[error("Failed to create package `{0}`, because its API tests are failing.")]
    ApiTests(String),
    /// There is no cache directory to download packages into.
    #[error("Cannot download packages because no cache directory is specified.")]
    NoCache,
    /// Serving another evaluator as its external reader failed.
    #[error("{0}")]
    Serve(pkl_external::ServeError),
    /// A feature of the official CLI is not supported.
    #[error("{what} is not supported")]
    Unsupported { what: String, hint: Option<&'static str> },
    /// Standard input exceeds the size limit of a module.
    #[error("standard input is longer than {limit} bytes")]
    TooLong { limit: u64 },
    /// A file, or standard input, can't be read.
    #[error("cannot read `{name}`")]
    Read { name: String, source: io::Error },
    /// A file can't be written.
    #[error("cannot write `{}`", path.display())]
    Write { path: PathBuf, source: io::Error },
    /// Stdout can't be written.
    #[error("cannot write the output")]
    Stdout(#[from] io::Error),
    /// The output path has `%{moduleDir}`, but the module is not a file.
    #[error("cannot fill in `%{{moduleDir}}` in the output path: module `{module}` is not a file")]
    NoDirectory { module: String },
    /// The output path is a directory.
    #[error("`{}` is a directory", path.display())]
    IsDirectory { path: PathBuf },
    /// An entry of `output.files` leads out of the directory.
    #[error("`output.files` entry `\"{entry}\"` in module `{module}` leads to `{}`, which is outside of the output directory `{}`", path.display(), directory.display())]
    Outside { entry: String, module: String, path: PathBuf, directory: PathBuf },
    /// An entry of `output.files` leads to a directory.
    #[error("`output.files` entry `\"{entry}\"` in module `{module}` leads to `{}`, which is a directory", path.display())]
    EntryIsDirectory { entry: String, module: String, path: PathBuf },
    /// Two modules write one file.
    #[error("`output.files` entry `\"{entry}\"` in module `{module}` leads to `{}`, which module `{other}` writes too", path.display())]
    WrittenTwice { entry: String, module: String, other: String, path: PathBuf },
    /// `--write` was used with standard input.
    #[error("cannot format standard input in place")]
    WriteStdin,
}

fn list_failures(failures: &[(pkl_project::PackageId, PklError)]) -> String {
    let describe = |(id, error): &(pkl_project::PackageId, PklError)| {
        format!("\n\nFailed to download {id} because:\n{error}")
    };
    failures.iter().map(describe).collect()
}

impl PklError {
    /// The next step for the user.
    pub(crate) fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Unsupported { hint, .. } => *hint,
            Self::Eval(error) => error.hint(),
            Self::IsDirectory { .. } => Some(
                "to write the files of `output.files` into a directory, pass `--multiple-file-output-path`",
            ),
            Self::TooManyPackages { .. } => Some("to skip their dependencies, pass `--no-transitive`"),
            Self::WriteStdin => Some("omit `--write` to print the formatted text"),
            _ => None,
        }
    }
}

impl From<pkl_project::PublishError> for PklError {
    fn from(error: pkl_project::PublishError) -> Self {
        match error {
            pkl_project::PublishError::Outside(error) => Self::Eval((*error).into()),
            error => Self::Publish(Box::new(error)),
        }
    }
}

impl From<pkl_project::PackageError> for PklError {
    fn from(error: pkl_project::PackageError) -> Self {
        Self::Package(Box::new(error))
    }
}
