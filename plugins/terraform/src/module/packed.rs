//! A module as one JSON document, in which a client sends it and a server stores it. Nothing here does I/O.

use super::manifest::Manifest;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_hcl::{File, Package};
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Packed {
    manifest: Manifest,
    files: BTreeMap<String, PackedFile>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct PackedFile {
    /// In base64.
    content: String,
    executable: bool,
}

/// The document of a module.
pub fn pack(manifest: &Manifest, package: &Package) -> Json {
    let packed =
        |file: &File| PackedFile { content: STANDARD.encode(&file.content), executable: file.is_program };
    let files = package.files.iter().map(|(path, file)| (path.clone(), packed(file))).collect();
    serde_json::json!(Packed { manifest: manifest.clone(), files })
}

/// Reads the document of the module with a checksum.
///
/// # Errors
/// The reason why it is not that module's, as a clause. It quotes no file's content.
pub fn unpack(document: &[u8], checksum: &str) -> Result<(Manifest, Package), String> {
    let Packed { manifest, files } =
        serde_json::from_slice(document).map_err(|_| "it is not a packed module")?;
    let mut package = Package::default();
    for (path, file) in files {
        let content = STANDARD.decode(file.content).map_err(|_| "a file's content is not base64")?;
        package.files.insert(path, File { content, is_program: file.executable });
    }
    package.check()?;
    if manifest.checksum(&package) != checksum {
        return Err("its files have another checksum".to_owned());
    }
    Ok((manifest, package))
}
