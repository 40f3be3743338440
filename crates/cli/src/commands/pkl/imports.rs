//! `pkl analyze imports`: prints the import graph of modules.

use super::evaluator;
use super::module::{Module, STDIN_URI};
use super::output::{write_file, write_stdout};
use super::timings::{PhaseDurations, Timings};
use crate::args::PklImports;
use crate::error::PklError;
use formwork_client::files::normal;
use pkl_core::ModuleSource;
use pkl_data::literal;
use std::fmt::Write as _;
use std::time::Instant;

pub(super) fn run(arguments: &PklImports) -> Result<(), PklError> {
    let timings = Timings::new(arguments.modules.timings);
    let format = arguments.modules.format.as_deref();
    let host = evaluator::in_project(&arguments.host, &arguments.project, format)?;
    let names = arguments.modules.modules.iter();
    let uris = names.map(|name| Module::uri_of(name, &host)).collect::<Result<Vec<_>, _>>()?;
    let source = ModuleSource::Text { uri: STDIN_URI.to_owned(), text: program(&uris) };
    let start = Instant::now();
    let analysed = host.evaluator.session(&source, |session| {
        let loaded = Instant::now();
        let text = session.output_bytes()?;
        Ok((text, PhaseDurations { load: loaded - start, evaluate: loaded.elapsed() }))
    });
    let (text, spent) = analysed.map_err(|error| host.linked(error))?;
    timings.module("pkl:analyze", spent);
    match &arguments.output_path {
        Some(path) => write_file(&normal(&host.directory.join(path)), &text)?,
        None => write_stdout("", &text)?,
    }
    timings.total();
    Ok(())
}

/// The Pkl program that outputs the graph. Maps and sets are converted to objects, which every format can render.
fn program(uris: &[String]) -> String {
    let mut program = String::from("import \"pkl:analyze\"\n\noutput {\n  value = analyze.importGraph(Set(");
    for (index, uri) in uris.iter().enumerate() {
        let comma = if index == 0 { "" } else { ", " };
        let _ = write!(program, "{comma}{}", literal::with_code_points(uri, char::is_control));
    }
    program.push_str("))\n  renderer {\n    converters {\n      [Map] = (it) -> it.toMapping()\n");
    program.push_str("      [Set] = (it) -> it.toListing()\n    }\n  }\n}\n");
    program
}

#[cfg(test)]
mod tests {
    use super::program;

    #[test]
    fn a_uri_stays_a_text() {
        assert!(program(&["a\"\\(b)\n".to_owned()]).contains(r#"Set("a\"\\(b)\u{a}")"#));
    }
}
