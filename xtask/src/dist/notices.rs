//! The copyright notices and licences of everything that is compiled into the binary.

use super::{failed, read};
use crate::{TaskError, output, root, workspace};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

const INTRODUCTION: &str = "\
Formwork is licensed under the Apache License, Version 2.0. Its text is in LICENSE, beside this file, and on Debian in
/usr/share/common-licenses/Apache-2.0.

The scripts and styles of the manual are those of mdBook, in source form, under the Mozilla Public License 2.0
(https://mozilla.org/MPL/2.0/). They include highlight.js (Copyright Ivan Sagalaev, BSD-3-Clause), and under the MIT licence
elasticlunr (Copyright Oliver Nightingale and Wei Song), mark.js (Copyright Julian Kühnel) and clipboard.js (Copyright Zeno
Rocha). Its icons are from Font Awesome Free, under CC BY 4.0. The licences of its fonts are in manual/fonts.

The binary also contains the following works.

The Rust standard library: Copyright The Rust Project Developers, under the Apache License, Version 2.0.

Names and descriptions of the Kubernetes API, selected and shortened: Copyright The Kubernetes Authors, under the Apache
License, Version 2.0.

The sine and cosine of fdlibm: Copyright (C) 1993 by Sun Microsystems, Inc. All rights reserved. Developed at SunSoft, a Sun
Microsystems, Inc. business. Permission to use, copy, modify, and distribute this software is freely granted, provided that
this notice is preserved.

SQLite, which is in the public domain.

These crates, with their licences and authors. The texts follow, each once. A crate that has no text of its own is under the
standard text of its licence.

";
/// The libraries of the web console.
const VENDORED: [&str; 2] = ["dagre", "lit-html"];
/// Installed with `musl-tools`.
const MUSL: &str = "/usr/share/doc/musl/copyright";
/// How the name of a file or directory with a notice starts, in lower case.
const NOTICES: [&str; 5] = ["copying", "copyright", "licen", "notice", "unlicense"];
/// A crate's directories that are not compiled in.
const NOT_BUILT: [&str; 5] = [".github", "assets", "benches", "examples", "tests"];

#[derive(Deserialize)]
struct Package {
    name: String,
    version: String,
    /// None for members of the workspace.
    source: Option<String>,
    license: Option<String>,
    authors: Vec<String>,
    manifest_path: PathBuf,
}

/// The notices of a binary with the default features.
pub(super) fn of_target(target: &str) -> Result<String, TaskError> {
    let selection = ["--package=formwork", "--edges=normal", "--target", target];
    let tree = output("cargo", &[&["tree", "--locked", "--prefix=none"], &selection[..]].concat())?;
    let vendor = root().join("crates/server/console/assets/vendor");
    let mut others = Vec::from(VENDORED.map(|name| (name, vendor.join(format!("{name}.LICENSE.txt")))));
    if target.ends_with("-musl") {
        others.push(("musl", MUSL.into()));
    }
    let packages: Vec<Package> = workspace::packages(&["--locked"])?;
    render(&tree, &packages, &others)
}

/// Writes the text of the notices. `tree` has a line such as `serde v1.0.0` for each crate that is built. `others` has
/// further works, with their files.
fn render(tree: &str, packages: &[Package], others: &[(&str, PathBuf)]) -> Result<String, TaskError> {
    let built: BTreeSet<&str> = tree.lines().filter_map(|line| line.split(" (").next()).collect();
    let mut notices = INTRODUCTION.to_owned();
    let mut files: Vec<(&str, PathBuf)> = others.to_vec();
    // List each third-party crate that is built, and collect its licence files.
    for package in packages.iter().filter(|package| package.source.is_some()) {
        let name = format!("{} v{}", package.name, package.version);
        if !built.contains(name.as_str()) {
            continue;
        }
        let licence = package.license.as_deref().unwrap_or("see its text");
        let line = format!("{name} ({licence}) {}", package.authors.join(", "));
        let _ = writeln!(notices, "{}", line.trim_end());
        let directory = package.manifest_path.with_file_name("");
        let found = notice_files(&directory, false).map_err(failed(&directory))?;
        files.extend(found.into_iter().map(|path| (package.name.as_str(), path)));
    }
    if files.len() == others.len() {
        let stderr = "it lists no crate with a licence file".to_owned();
        return Err(TaskError::Failed { command: "cargo tree".to_owned(), stderr });
    }
    // Print each distinct text once, with the names of the works that have it.
    let mut texts: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for (name, path) in files {
        texts.entry(String::from_utf8_lossy(&read(&path)?).trim().to_owned()).or_default().insert(name);
    }
    for (text, names) in texts {
        let _ = writeln!(notices, "\n======== {} ========\n\n{text}", Vec::from_iter(names).join(", "));
    }
    Ok(notices)
}

/// The notices below a directory, at any depth: crates bundle the code of others. `all` takes every file.
fn notice_files(directory: &Path, all: bool) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        let path = entry.path();
        let is_notice = all || NOTICES.iter().any(|start| name.starts_with(start));
        if entry.file_type()?.is_dir() {
            if !NOT_BUILT.contains(&name.as_str()) {
                // Every file in a directory such as `LICENSES` is a notice.
                found.extend(notice_files(&path, is_notice)?);
            }
        } else if is_notice && path.extension().is_none_or(|extension| extension != "rs") {
            found.push(path);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_text_of_a_built_crate_appears_once() {
        let crates = tempfile::tempdir().expect("a directory");
        for (path, text) in [
            ("a/LICENSE-MIT", "shared text"),
            ("a/c_src/COPYING", "bundled text"),
            ("a/src/license.rs", "unwanted"),
            ("a/tests/LICENSE", "unwanted"),
            ("b/LICENSES/MIT.txt", "shared text\n"),
            ("unused/LICENSE", "unwanted"),
        ] {
            let path = crates.path().join(path);
            fs::create_dir_all(path.with_file_name("")).expect("a directory");
            fs::write(path, text).expect("a file");
        }
        let packages = ["a", "b", "unused"].map(|name| Package {
            name: name.into(),
            version: "1.0.0".into(),
            source: Some("registry".into()),
            license: Some("MIT".into()),
            authors: vec!["Ann".into()],
            manifest_path: crates.path().join(name).join("Cargo.toml"),
        });
        let notices = render("a v1.0.0\nb v1.0.0 (proc-macro) (*)\n", &packages, &[]).expect("notices");
        assert_eq!(
            notices.strip_prefix(INTRODUCTION),
            Some(
                "a v1.0.0 (MIT) Ann\nb v1.0.0 (MIT) Ann\n\n======== a ========\n\nbundled text\n\n\
                 ======== a, b ========\n\nshared text\n"
            )
        );
        assert!(render("", &packages, &[]).is_err());
    }
}
