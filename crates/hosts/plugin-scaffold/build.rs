//! Lists the source files of the Rust SDK's crates, which `src/rust_sdk.rs` builds into the binary.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// The crates that a plugin depends on, directly or not, by their directories in `crates/`.
const CRATES: [&str; 6] = ["files", "model", "plugin", "plugin-conformance", "rules", "secret"];

fn main() -> io::Result<()> {
    let mut files = Vec::new();
    for name in CRATES {
        println!("cargo::rerun-if-changed=../../{name}/src");
        files.push(Path::new(name).join("Cargo.toml"));
        collect(&Path::new(name).join("src"), &mut files)?;
    }
    files.sort();
    let mut list = "&[\n".to_owned();
    for file in files {
        let path = file.display();
        let _ = writeln!(
            list,
            r#"("{path}", include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../{path}"))),"#
        );
    }
    let out = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("`OUT_DIR` is not set"))?;
    fs::write(Path::new(&out).join("rust_sdk.rs"), list + "]\n")
}

/// Adds the Rust files below a directory of `crates/`.
fn collect(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(Path::new("../..").join(directory))? {
        let entry = entry?;
        let path = directory.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            collect(&path, files)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    Ok(())
}
