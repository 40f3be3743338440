//! Adds a minor version to the K8S plugin's table of kinds and fields, from that version's OpenAPI.
//!
//! `plugins/kubernetes/src/table/mod.rs` describes the format.

use crate::{GenerateError, root};
use formwork_plugin_kubernetes::openapi::{OpenApi, Rows};
use formwork_plugin_kubernetes::schema;
use formwork_rig::Cluster;
use std::fs;

const PATH: &str = "plugins/kubernetes/table/api.tsv";
const HEADER: &str =
    "# Written by `cargo xtask kubernetes-table` from the OpenAPI documents of Kubernetes. Do not edit.\n";

/// Replaces the rows of a version, and drops those of later ones. The source is that release's `swagger.json`, or else
/// the rig's server.
pub(crate) fn run(arguments: &[&str]) -> Result<(), GenerateError> {
    let ([version] | [version, _]) = arguments else { return Err(GenerateError::Usage) };
    let minor =
        schema::any_minor(version).and_then(|minor| u8::try_from(minor).ok()).ok_or(GenerateError::Usage)?;
    let document = match arguments.get(1) {
        Some(path) => fs::read_to_string(path)
            .map_err(|source| GenerateError::File { path: (*path).to_owned(), source })?,
        None => Cluster::start(minor)?.kubectl(&["get", "--raw", "/openapi/v2"])?,
    };
    let invalid = GenerateError::Table;
    let mut api = OpenApi::default();
    api.add(serde_json::from_str(&document).map_err(|error| invalid(error.to_string()))?);
    // The result is dropped: this only checks that a table can be built from the document.
    schema::added_table(minor.into(), &api).map_err(invalid)?;
    let failed = |source| GenerateError::File { path: PATH.into(), source };
    let before = fs::read_to_string(root().join(PATH)).map_err(failed)?;
    let mut rows = Rows::before(&before, minor.into()).map_err(invalid)?;
    rows.add(minor.into(), &api);
    fs::write(root().join(PATH), format!("{HEADER}{}", rows.text())).map_err(failed)
}
