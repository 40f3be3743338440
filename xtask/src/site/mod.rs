//! `cargo xtask site`: the manual as a static site, which works on any web server and from a folder.
//!
//! `docs/SUMMARY.md` is its navigation, and `docs/site` has its configuration, styles and scripts.

mod book;
mod links;
mod mdbook;

use crate::{TaskError, cargo, root, sources};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The content of each file, by its relative path.
pub(crate) type Files = BTreeMap<String, Vec<u8>>;

/// Writes the site, prints the path of its front page, and fails if a link is broken.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let directory = match arguments {
        [] => cargo::build_directory().join("site"),
        ["--out", path] => PathBuf::from(path),
        _ => return Err(TaskError::Usage),
    };
    let site = render()?;
    write(&directory, &site)?;
    println!("{}", directory.join("index.html").display());
    links::check(&site)
}

/// The files of the site, for a package. Fails if a link is broken.
pub(crate) fn build() -> Result<Files, TaskError> {
    let site = render()?;
    links::check(&site)?;
    Ok(site)
}

fn render() -> Result<Files, TaskError> {
    let mut repository = Files::new();
    for file in sources::files()? {
        let content = fs::read(root().join(&file)).map_err(TaskError::file(&file))?;
        repository.insert(file, content);
    }
    mdbook::render(&book::assemble(&repository)?)
}

fn write(directory: &Path, files: &Files) -> Result<(), TaskError> {
    for (path, content) in files {
        let path = directory.join(path);
        fs::create_dir_all(path.parent().unwrap_or(directory)).map_err(TaskError::file(&path))?;
        fs::write(&path, content).map_err(TaskError::file(&path))?;
    }
    Ok(())
}

/// The text of a file, which is empty if the file is missing.
fn text(files: &Files, path: &str) -> String {
    files.get(path).map_or_default(|content| String::from_utf8_lossy(content).into_owned())
}

#[cfg(test)]
fn files(texts: &[(&str, &str)]) -> Files {
    texts.iter().map(|(path, text)| ((*path).to_owned(), text.as_bytes().to_vec())).collect()
}
