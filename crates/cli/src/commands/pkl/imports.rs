//! `pkl analyze imports`: prints the import graph of modules.

use super::evaluator;
use super::module::{Module, STDIN_URI};
use super::output::{write_file, write_stdout};
use super::timings::Timings;
use crate::args::PklImports;
use crate::error::PklError;
use formwork_client::files::normal;
use pkl_core::ModuleSource;
use pkl_data::literal;

pub(super) fn run(arguments: &PklImports) -> Result<(), PklError> {
    let timings = Timings::new(arguments.modules.timings);
    let format = arguments.modules.format.as_deref();
    let host = evaluator::in_project(&arguments.host, &arguments.project, format)?;
    let names = arguments.modules.modules.iter();
    let uris = names.map(|name| Module::uri_of(name, &host)).collect::<Result<Vec<_>, _>>()?;
    let source = ModuleSource::Text { uri: STDIN_URI.to_owned(), text: program(&uris) };
    let text = timings.evaluate(&host, &source, "pkl:analyze", |session| {
        let text = session.output_bytes()?;
        Ok(text)
    })?;
    match &arguments.output_path {
        Some(path) => write_file(&normal(&host.directory.join(path)), &text)?,
        None => write_stdout("", &text)?,
    }
    timings.total();
    Ok(())
}

/// The Pkl program that outputs the graph. Maps and sets are converted to objects, which every format can render.
fn program(uris: &[String]) -> String {
    let quoted: Vec<_> = uris.iter().map(|uri| literal::with_code_points(uri, char::is_control)).collect();
    let mut program = String::from("import \"pkl:analyze\"\n\noutput {\n  value = analyze.importGraph(Set(");
    program.push_str(&quoted.join(", "));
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
