//! Finds flags on a command line that is not parsed yet. Parsing evaluates the forma's properties, since they are flags
//! too, and that evaluation needs its limits and may ask a server for schemas.

use std::ffi::OsString;

/// The value of `--formwork-LONG`, or else of `--LONG`.
pub(crate) fn scan_flag(line: impl Iterator<Item = OsString>, long: &str) -> Option<String> {
    let line: Vec<String> = line.map(|word| word.to_string_lossy().into_owned()).collect();
    [format!("--formwork-{long}"), format!("--{long}")].iter().find_map(|flag| {
        line.iter().enumerate().find_map(|(at, word)| match word.strip_prefix(flag.as_str())? {
            "" => line.get(at + 1).cloned(),
            rest => rest.strip_prefix('=').map(str::to_owned),
        })
    })
}
