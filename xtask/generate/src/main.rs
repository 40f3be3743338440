//! Generates files from the product's code, for `cargo xtask docs`, `check` and `kubernetes-table`.
//!
//! It is apart from `xtask`, so that the other tasks start without building the product.

mod error_index;
mod formae;
mod kubernetes_table;
mod platform;
mod protocol;
mod types;
mod wire;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use workspace_hack as _;

/// Why a file was not generated.
#[derive(Debug, thiserror::Error)]
enum GenerateError {
    #[error("cannot read or write `{path}`: {source}")]
    File { path: String, source: std::io::Error },
    #[error("cannot make the table of kinds and fields: {0}")]
    Table(String),
    #[error(transparent)]
    Rig(#[from] formwork_rig::RigError),
    #[error(transparent)]
    Proto(#[from] protox::Error),
    #[error("usage: xtask-generate files | kubernetes-table 1.NN [SWAGGER.json]")]
    Usage,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match arguments.as_slice() {
        ["files"] => files().map(|files| println!("{}", serde_json::json!(files))),
        ["kubernetes-table", rest @ ..] => kubernetes_table::run(rest),
        _ => Err(GenerateError::Usage),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask-generate: {error}");
            ExitCode::FAILURE
        }
    }
}

/// The path and the text of every file.
fn files() -> Result<Vec<(String, String)>, GenerateError> {
    let openapi = format!("{:#}\n", formwork_agent_runtime::openapi_document());
    Ok(vec![
        ("docs/reference/environment.md".to_owned(), formwork_config::reference_page()),
        ("crates/server/server/openapi.json".to_owned(), openapi),
        types::page(),
        error_index::page()?,
        formae::page()?,
        platform::module(),
        protocol::page()?,
        wire::generated()?,
    ])
}

/// The root of the workspace.
fn root() -> PathBuf {
    // Cargo also sets this when it runs the program, which another checkout may have built.
    let running_in = std::env::var_os("CARGO_MANIFEST_DIR");
    Path::new(running_in.as_deref().unwrap_or(env!("CARGO_MANIFEST_DIR").as_ref())).join("../..")
}
