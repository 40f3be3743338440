//! `pkl reader`: acts as another evaluator's external reader, over standard input and output.

use crate::error::PklError;
use formwork_forma::library::LibraryReader;
use formwork_forma::package::PackageReader;
use formwork_forma::tfvars::TfvarsReader;
use pkl_external::Served;
use std::io::{BufReader, BufWriter, stdin, stdout};

/// Serves requests until the evaluator is done.
///
/// # Errors
/// The evaluator sends an invalid request, or a response cannot be written.
pub(super) fn run() -> Result<(), PklError> {
    let served = Served::default()
        .resource_reader(LibraryReader::default())
        .resource_reader(TfvarsReader::new("."))
        .module_reader(PackageReader);
    let mut input = BufReader::new(stdin().lock());
    let mut output = BufWriter::new(stdout().lock());
    pkl_external::serve(&served, &mut input, &mut output).map_err(PklError::Serve)
}
