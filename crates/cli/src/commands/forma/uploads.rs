//! Reads the files that a forma uploads, such as a function's archive, for a server that cannot see this checkout.
//!
//! Only the forma and this program's own facts choose the files. A server never asks for one.

use crate::session::Session;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use formwork_config::{Environment, Settings};
use formwork_core_model::{Expr, InputFile, PluginHints};
use formwork_forma::Forma;
use formwork_hcl::PrivateFile;
use formwork_plugin::HostPaths;
use formwork_secret::sha256_of_stream;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read as _, Take};
use std::path::{Path, PathBuf};

/// The most bytes that are sent with a forma. In Base64 they leave it a third of a request.
const MAX_BYTES: usize = 32 << 20;

/// The `uploads` of a request. Leaving a file out is no error, since the server may have it or not need it. Of a file
/// that is too large the checksum is sent, so that the server takes no other for it. Nothing is sent of a private one.
pub(super) fn for_server(session: &Session, forma: &Forma) -> Option<Value> {
    if session.is_embedded() {
        return None;
    }
    let environment = Environment::from_process();
    let settings = Settings::from_environment(&environment).ok()?;
    let own = HostPaths::new(settings.private_paths(&environment), Vec::new());
    let mut room = MAX_BYTES;
    let mut files = Map::new();
    for path in named(forma) {
        let Some(mut file) = open(&path, &own) else { continue };
        let mut bytes = Vec::new();
        if file.limit() > room as u64 {
            let Ok(checksum) = sha256_of_stream(file) else { continue };
            let name = InputFile::checksum_name(&path);
            files.insert(name.to_string_lossy().into_owned(), BASE64_STANDARD.encode(checksum).into());
        } else if file.read_to_end(&mut bytes).is_ok() {
            room -= bytes.len();
            files.insert(path.to_string_lossy().into_owned(), BASE64_STANDARD.encode(bytes).into());
        }
    }
    (!files.is_empty()).then_some(Value::Object(files))
}

/// The names in the resources' upload properties, each below its target's working directory.
fn named(forma: &Forma) -> BTreeSet<PathBuf> {
    let mut hints = PluginHints::default();
    let types = forma.resources.iter().filter_map(|resource| resource.type_name.as_str().split_once("::"));
    for namespace in types.map(|(namespace, _)| namespace).collect::<BTreeSet<_>>() {
        // A provider's plugin is named after it, as `TFAWS` is after `aws`.
        if let Some(provider) = namespace.strip_prefix("TF") {
            formwork_plugin_terraform::add_hints(&mut hints, &provider.to_ascii_lowercase(), namespace);
        }
    }
    let paths = forma.resources.iter().filter_map(|resource| {
        let name = path_in(&resource.properties, hints.upload(&resource.type_name)?)?;
        let target = forma.targets.iter().find(|target| target.label == resource.target);
        let directory = target.and_then(|target| path_in(&target.config, "workingDirectory"));
        Some(directory.unwrap_or_default().join(name))
    });
    paths.collect()
}

/// The path in a property, unless that is a secret or a reference.
fn path_in(properties: &Expr, name: &str) -> Option<PathBuf> {
    properties.at(&formwork_core_model::Path::of([name]))?.as_plain()?.as_str().map(PathBuf::from)
}

/// Opens a regular file that is not private, limited to its present length.
fn open(path: &Path, own: &HostPaths) -> Option<Take<File>> {
    let real = path.canonicalize().ok()?;
    let length = real.metadata().ok().filter(std::fs::Metadata::is_file)?.len();
    // Such as `.ssh` or `.aws`.
    let is_of_tool = |folder: &Path| PrivateFile::at(folder) == Some(PrivateFile::OfTool);
    let is_private =
        own.is_private(&real) || PrivateFile::at(path).is_some() || real.ancestors().any(is_of_tool);
    if is_private {
        return None;
    }
    Some(File::open(&real).ok()?.take(length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn only_a_regular_file_that_is_not_private_is_read() {
        let folder = tempfile::tempdir().expect("made");
        let at = |name: &str| folder.path().join(name);
        for directory in ["data", ".aws"] {
            fs::create_dir(at(directory)).expect("made");
        }
        for file in ["app.zip", "data/state", ".aws/config", ".env"] {
            fs::write(at(file), "four").expect("written");
        }
        std::os::unix::fs::symlink(at("data/state"), at("link.zip")).expect("linked");
        let own = HostPaths::new(vec![at("data")], Vec::new());

        let file = open(&at("app.zip"), &own).expect("opened");
        assert_eq!((file.limit(), std::io::read_to_string(file).expect("read").as_str()), (4, "four"));
        for name in ["", "missing", "data/state", "link.zip", ".aws/config", ".env"] {
            assert!(open(&at(name), &own).is_none(), "{name}");
        }
    }
}
