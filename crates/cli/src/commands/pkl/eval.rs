//! `pkl eval`: evaluates modules and writes their output.

use super::evaluator;
use super::files::Files;
use super::module::Module;
use super::output::Output;
use super::timings::Timings;
use crate::args::PklEval;
use crate::error::PklError;
use formwork_client::pkl::Host;

pub(super) fn run(arguments: &PklEval) -> Result<(), PklError> {
    let timings = Timings::new(arguments.modules.timings);
    let format = arguments.modules.format.as_deref();
    let host = evaluator::in_project(&arguments.host, &arguments.project, format)?;
    let modules = Module::all(&arguments.modules.modules, &host)?;
    match &arguments.multiple_file_output_path {
        Some(directory) => {
            write_files(&host, &modules, Files::new(&host.directory.join(directory)), &timings)?;
        }
        None => write_outputs(arguments, &host, &modules, &timings)?,
    }
    // Cache the syntax trees of schemas and packages for later commands.
    host.keep_trees();
    timings.total();
    host.end();
    Ok(())
}

/// Writes one output for each module.
fn write_outputs(
    arguments: &PklEval,
    host: &Host,
    modules: &[Module],
    timings: &Timings,
) -> Result<(), PklError> {
    let format = arguments.modules.format.as_deref();
    let separator = arguments.module_output_separator.as_str();
    let mut output = Output::new(arguments.output_path.as_deref(), format, separator, &host.directory);
    for module in modules {
        let bytes =
            timings.evaluate(host, &module.source, module.uri(), |session| match &arguments.expression {
                Some(expression) => {
                    let value = session.evaluate(expression)?;
                    session.text_of(value).map(String::into_bytes)
                }
                None => session.output_bytes(),
            })?;
        output.write(module, &bytes)?;
    }
    Ok(())
}

/// Writes each module's `output.files`.
fn write_files(host: &Host, modules: &[Module], mut files: Files, timings: &Timings) -> Result<(), PklError> {
    for module in modules {
        let rendered = timings.evaluate(host, &module.source, module.uri(), |session| {
            let files = session.output_files()?;
            Ok(files)
        })?;
        files.write(module.uri(), &rendered)?;
    }
    Ok(())
}
