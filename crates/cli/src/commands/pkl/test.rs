//! `pkl test`: runs test modules, prints the results and saves their examples.

use super::evaluator;
use super::module::Module;
use super::output::{write_file, write_stdout};
use crate::args::{PklHost, PklReports, PklTest, TestReporter};
use crate::error::PklError;
use crate::exit::Exit;
use crate::ui::error::without_opaque_text;
use formwork_client::pkl::Host;
use formwork_forma::without_encoding;
use pkl_core::reader::file_path;
use pkl_core::{ModuleSource, Operand};
use pkl_test::{Expected, ModuleResults, RunError, Tested, junit, report};
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The default name of the aggregate report.
const DEFAULT_AGGREGATE_NAME: &str = "pkl-tests";
/// The classes whose instances are plain data. Any other may have a secret property, which a fact need not name.
const DATA_CLASSES: [&str; 3] = ["Dynamic", "Listing", "Mapping"];

/// Runs the named test modules, or else the project's.
///
/// # Errors
/// The tests cannot be started, or the results cannot be written.
pub(super) fn run(arguments: &PklTest) -> Result<Exit, PklError> {
    let host = evaluator::in_project(&arguments.host, &arguments.project, arguments.format.as_deref())?;
    let names =
        if arguments.modules.is_empty() { tests_of_project(&host)? } else { arguments.modules.clone() };
    let exit = run_modules(&host, &Module::all(&names, &host)?, &arguments.host, &arguments.reports)?;
    // Cache the syntax trees of schemas and packages for later commands.
    host.keep_trees();
    Ok(exit)
}

/// Runs the tests of modules, and writes the requested reports.
///
/// # Errors
/// The results cannot be written.
pub(super) fn run_modules(
    host: &Host,
    modules: &[Module],
    flags: &PklHost,
    reports: &PklReports,
) -> Result<Exit, PklError> {
    let mut all = Vec::new();
    // Whether a module could not be evaluated or reported. That does not stop the others.
    let mut broken = false;
    let mut separator = "";
    let mut has_withheld = false;
    for module in modules {
        match test(host, module, reports.overwrite) {
            Ok(mut results) => {
                if flags.no_power_assertions > 0 {
                    results.drop_values();
                }
                hide_secrets(&mut results);
                if host.has_read_resources() && flags.power_assertions == 0 {
                    has_withheld |= results.drop_values();
                }
                let text = match reports.test_reporter {
                    TestReporter::Spec => report::module(&results),
                    TestReporter::Minimal => report::minimal(&results),
                };
                if !text.is_empty() {
                    write_stdout("", format!("{separator}{text}").as_bytes())?;
                    separator = "\n";
                }
                all.push(results);
            }
            Err(error) => {
                broken = true;
                let name = crate::ui::text::lines(&display_name(module.uri()));
                crate::ui::say(format_args!("Error evaluating module {name}:"));
                crate::ui::error::print_pkl(&error);
            }
        }
    }
    if let Some(directory) = &reports.junit_reports {
        broken |= !write_reports(reports, &host.directory.join(directory), &all)?;
    }
    write_stdout("", format!("\n{}\n", report::summary(&all)).as_bytes())?;
    if has_withheld {
        crate::ui::say(format_args!(
            "The values of failed facts are hidden, because the tests read a variable or a file that may be secret.\n\
             To show them, pass `--power-assertions`."
        ));
    }
    let written: usize = all.iter().map(ModuleResults::written).sum();
    // Examples that were only written have not been compared with anything yet.
    Ok(if all.iter().any(ModuleResults::has_failed) {
        Exit::Failed
    } else if broken || written > 0 {
        Exit::Untested
    } else {
        Exit::Done
    })
}

/// Leaves out the values of failed facts that have an opaque value or a typed object, and names the references in the others.
/// Errors lose the text of their opaque values.
fn hide_secrets(results: &mut ModuleResults) {
    for error in results.facts.iter_mut().chain(&mut results.examples).flat_map(|group| &mut group.errors) {
        error.message = without_opaque_text(&error.message);
        error.full = without_opaque_text(&error.full);
    }
    for failure in results.facts.iter_mut().flat_map(|group| &mut group.failures) {
        failure
            .values
            .retain(|Operand { value, .. }| !value.contains("\"Opaque\"") && !has_typed_object(value));
        for operand in &mut failure.values {
            operand.value = without_encoding(&operand.value).into_owned();
        }
    }
}

/// Whether a printed value has `new CLASS {` in it, for a class that is not plain data.
fn has_typed_object(value: &str) -> bool {
    let mut classes = value.split("new ").skip(1).filter_map(|rest| Some(rest.split_once(" {")?.0));
    classes.any(|class| !DATA_CLASSES.contains(&class))
}

/// The tests that the project names.
fn tests_of_project(host: &Host) -> Result<Vec<String>, PklError> {
    let project = host.project.as_ref();
    let root = project.and_then(pkl_project::Project::directory);
    let tests = project.map_or(&[][..], |project| project.tests.as_slice());
    match root {
        Some(root) if !tests.is_empty() => {
            Ok(tests.iter().map(|test| root.join(test).display().to_string()).collect())
        }
        _ => Err(PklError::NoTests),
    }
}

/// A module's display name: its path if it is a file, or else its URI.
fn display_name(uri: &str) -> String {
    file_path(uri).map_or_else(|| uri.to_owned(), |path| path.display().to_string())
}

/// Runs a module's tests, and writes any example files that they produce.
fn test(host: &Host, module: &Module, overwrite: bool) -> Result<ModuleResults, PklError> {
    let path = module.path();
    let beside =
        |ending: &str| path.as_ref().map(|path| PathBuf::from(format!("{}{ending}", path.display())));
    let expected = beside("-expected.pcf");
    let actual = beside("-actual.pcf");
    // With `--overwrite`, the expected examples count as missing, so they are written anew.
    let text = match &expected {
        Some(path) if !overwrite => read_if_exists(path)?,
        _ => None,
    };
    let uri = |path: &Option<PathBuf>| match path.as_ref().map(ModuleSource::file) {
        Some(Ok(ModuleSource::Uri(uri))) => uri,
        _ => module.uri().to_owned(),
    };
    let files = Expected { uri: uri(&expected), text, actual_uri: uri(&actual) };
    let tested = pkl_test::run(&host.evaluator, &module.source, &files, &super::example_secrets::mask);
    let tested = tested.map_err(|error| match error {
        RunError::Evaluation(error) => host.linked(*error).into(),
        error @ RunError::Expected { .. } => PklError::Test(error),
    })?;
    save_examples(&tested, expected.as_deref(), actual.as_deref())?;
    Ok(tested.results)
}

fn read_if_exists(path: &Path) -> Result<Option<String>, PklError> {
    match formwork_diagnostics::text::read(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(PklError::Read { name: path.display().to_string(), source }),
    }
}

/// Removes an earlier run's `actual` file, and writes the new example files.
fn save_examples(tested: &Tested, expected: Option<&Path>, actual: Option<&Path>) -> Result<(), PklError> {
    if let Some(path) = actual
        && let Err(source) = fs::remove_file(path)
        && source.kind() != io::ErrorKind::NotFound
    {
        return Err(PklError::Write { path: path.to_owned(), source });
    }
    for (text, path) in [(&tested.expected, expected), (&tested.actual, actual)] {
        if let (Some(text), Some(path)) = (text, path) {
            write_file(path, text.as_bytes())?;
        }
    }
    Ok(())
}

/// Writes the JUnit reports. Returns `false` if two modules had the same report name.
fn write_reports(reports: &PklReports, directory: &Path, all: &[ModuleResults]) -> Result<bool, PklError> {
    if reports.junit_aggregate_reports {
        let name = reports.junit_aggregate_suite_name.as_deref().unwrap_or(DEFAULT_AGGREGATE_NAME);
        write_file(&directory.join(format!("{name}.xml")), junit::aggregate(name, all).as_bytes())?;
        return Ok(true);
    }
    let mut names = BTreeSet::new();
    for results in all {
        // Distinct modules can map to the same file name.
        let name = results.module.replace('/', "_");
        if !names.insert(name.clone()) {
            crate::ui::say(format_args!(
                "Error evaluating module {}:\nCannot generate JUnit report for {}.\nA report with the same name was already generated.\n\nTo fix, provide a different name for this module by adding a module header.",
                crate::ui::text::lines(&display_name(&results.uri)),
                crate::ui::text::lines(&results.uri)
            ));
            continue;
        }
        write_file(&directory.join(format!("{name}.xml")), junit::report(results).as_bytes())?;
    }
    Ok(names.len() == all.len())
}
