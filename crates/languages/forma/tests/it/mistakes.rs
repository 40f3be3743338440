//! The diagnostics that users see: each case is a forma with a mistake, and its expected output.
//!
//! `MISTAKES=bless` rewrites the expected output.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_core_model::ProjectId;
use formwork_forma::library::RandomValues;
use formwork_forma::package::PackageReader;
use formwork_forma::{FormaError, FormaRequest, Invalid, evaluate};
use formwork_formation::{Color, render_human};
use pkl_core::reader::{FileReader, file_path};
use pkl_core::{Evaluator, ModuleSource};
use std::fs;
use std::path::{Path, PathBuf};

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/mistakes")
}

fn cases() -> Vec<PathBuf> {
    let entries = fs::read_dir(directory()).unwrap().map(|entry| entry.unwrap().path());
    let mut cases: Vec<PathBuf> =
        entries.filter(|path| path.extension().is_some_and(|extension| extension == "pkl")).collect();
    cases.sort();
    cases
}

/// The rendered diagnostics of a forma.
fn told(case: &Path) -> String {
    let builder = Evaluator::builder().files(FileReader::new()).module_reader(PackageReader);
    let drawn = RandomValues::default();
    let evaluator = formwork_forma::library::add_noting(builder, &drawn).build();
    let directory = directory();
    let project = ProjectId::from("p");
    let module = ModuleSource::file(case).unwrap();
    let request = FormaRequest {
        module: &module,
        base: Some(&directory),
        project: &project,
        drawn: Some(&drawn),
        expander: None,
    };
    let blocks: Vec<String> = match evaluate(&evaluator, &request) {
        Ok((forma, warnings)) => {
            warnings.iter().map(|found| render_human(found, &forma.source_map, Color::Never)).collect()
        }
        Err(FormaError::Invalid(invalid)) => {
            let map = &invalid.source_map;
            invalid.found.iter().map(|found| render_human(found, map, Color::Never)).collect()
        }
        Err(FormaError::Evaluate(error)) => {
            let text = |uri: &str| fs::read_to_string(file_path(uri)?).ok();
            match Invalid::stopped(&error, Some(&directory), text) {
                Some(Invalid { found, source_map }) => {
                    found.iter().map(|found| render_human(found, &source_map, Color::Never)).collect()
                }
                None => vec![format!("{error}\n")],
            }
        }
        Err(error) => vec![format!("{error}\n")],
    };
    let package = format!("file://{}", Path::new(env!("CARGO_MANIFEST_DIR")).display());
    blocks
        .join("\n")
        .replace(&package, "file:///package")
        .replace(package.trim_start_matches("file://"), "/package")
}

#[test]
fn each_mistake_is_shown_where_it_is() {
    let bless = std::env::var("MISTAKES").is_ok_and(|command| command == "bless");
    let mut wrong = Vec::new();
    let cases = cases();
    for case in &cases {
        let told = told(case);
        let expected = case.with_extension("expected");
        if bless {
            fs::write(&expected, &told).unwrap();
        }
        let expected = fs::read_to_string(expected).unwrap_or_default();
        if told != expected || told.trim().is_empty() {
            wrong.push(format!("{}\n{told}", case.display()));
        }
    }
    assert!(wrong.is_empty(), "{} cases\n{}", wrong.len(), wrong.join("\n"));
    assert!(cases.len() >= 60, "there are {} kinds of mistake", cases.len());
}
