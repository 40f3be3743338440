//! Lists the files below `assets/` for `include_bytes!`.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=assets");
    let mut paths = Vec::new();
    collect(Path::new("assets"), &mut paths)?;
    paths.sort();
    let entry = |path: &PathBuf| {
        let name = path.strip_prefix("assets").unwrap_or(path).to_string_lossy();
        format!("({name:?}, include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/assets/\", {name:?})))")
    };
    let entries: Vec<String> = paths.iter().map(entry).collect();
    let out = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("`OUT_DIR` is not set"))?;
    fs::write(Path::new(&out).join("files.rs"), format!("&[{}]", entries.join(",\n")))
}

/// Adds the files below a directory, except hidden ones such as an editor's.
fn collect(directory: &Path, paths: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with('.') {
            continue;
        }
        if entry.path().is_dir() {
            collect(&entry.path(), paths)?;
        } else {
            paths.push(entry.path());
        }
    }
    Ok(())
}
