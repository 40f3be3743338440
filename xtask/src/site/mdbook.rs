//! Installs and runs `mdbook`.

use super::{Files, text, write};
use crate::{TaskError, cargo, output, process};
use std::fs;
use std::process::Command;

/// One exact version, because the styles and scripts depend on its markup and on the form of its search index.
const VERSION: &str = "0.5.2";
const SEARCH_INDEX: &str = "searchindex.js";

/// Turns a book's files into those of the site.
pub(super) fn render(book: &Files) -> Result<Files, TaskError> {
    let scratch = tempfile::tempdir().map_err(TaskError::file(std::env::temp_dir()))?;
    write(scratch.path(), book)?;
    // Its warning about a large index does not apply, since most of the index is dropped below.
    let log = "warn,mdbook_html::html_handlebars::search=error";
    process::run(Command::new(program()?).arg("build").arg(scratch.path()).env("MDBOOK_LOG", log))?;

    let built = scratch.path().join("book").display().to_string();
    let mut site = Files::new();
    for path in output("find", &[&built, "-type", "f"])?.lines() {
        let name = path.trim_start_matches(&built).trim_start_matches('/');
        site.insert(name.to_owned(), fs::read(path).map_err(TaskError::file(path))?);
    }

    // The ranking goes into the index's own file, so that it is in place before the first search.
    let sections = without_word_tree(&text(&site, SEARCH_INDEX))
        .ok_or_else(|| TaskError::Site(vec![format!("`{SEARCH_INDEX}` has an unknown form")]))?;
    site.insert(SEARCH_INDEX.to_owned(), format!("{sections}\n{}", text(book, "search.js")).into_bytes());
    Ok(site)
}

/// Drops the largest part of the index, which `docs/site/search.js` does not use. The text of the sections stays.
fn without_word_tree(index: &str) -> Option<String> {
    let start = index.find(r#""index":{"body":{"root":"#)?;
    let end = index.rfind(r#""lang":"English""#)?;
    Some([&index[..start], &index[end..]].concat())
}

/// The program on the `PATH` if it has the right version, or else one that is installed in the build directory.
fn program() -> Result<String, TaskError> {
    let prefix = cargo::build_directory().join(format!("mdbook-{VERSION}")).display().to_string();
    let installed = format!("{prefix}/bin/mdbook");
    for program in ["mdbook", &installed] {
        if output(program, &["--version"]).is_ok_and(|found| found.trim() == format!("mdbook v{VERSION}")) {
            return Ok(program.to_owned());
        }
    }
    eprintln!("installing mdBook in {prefix}");
    if output("micromamba", &["--version"]).is_ok() {
        let package = format!("mdbook={VERSION}");
        output(
            "micromamba",
            &["create", "--yes", "--prefix", &prefix, "--channel", "conda-forge", &package],
        )?;
    } else {
        output(
            "cargo",
            &["install", "--locked", "--debug", "--root", &prefix, "--version", VERSION, "mdbook"],
        )?;
    }
    Ok(installed)
}
