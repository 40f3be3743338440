//! The service file: named sets of parameters.

use crate::client_defaults::read;
use crate::conninfo::Parameters;
use crate::keywords::keyword;
use crate::{ClientDefaults, SettingsError};
use std::path::{Path, PathBuf};

/// Fills in the parameters of a service from the first file that has it.
pub(crate) fn fill(
    parameters: &mut Parameters,
    service: &str,
    client_defaults: &ClientDefaults,
) -> Result<(), SettingsError> {
    for path in files(client_defaults) {
        let Some(text) = read(&path)? else { continue };
        match fill_from(parameters, service, text.expose()) {
            Ok(true) => return Ok(()),
            Ok(false) => {}
            Err(line) => return Err(SettingsError::ServiceLine { path, line }),
        }
    }
    Err(SettingsError::NoService(service.to_owned()))
}

/// Fills in unset parameters from a service's section in one file. Returns whether the file has that section. The error
/// is the number of an invalid line.
fn fill_from(parameters: &mut Parameters, service: &str, text: &str) -> Result<bool, usize> {
    let header = format!("[{service}]");
    let mut lines = (1_usize..).zip(text.lines().map(str::trim_ascii));
    if !lines.any(|(_, line)| line.starts_with(&header)) {
        return Ok(false);
    }
    let section = lines.take_while(|(_, line)| !line.starts_with('['));
    for (number, line) in section.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        let (word, value) = line.split_once('=').ok_or(number)?;
        parameters.fall_back(keyword(word).filter(|name| *name != "service").ok_or(number)?, value);
    }
    Ok(true)
}

/// The service files, in the order in which they are searched.
pub(crate) fn files(client_defaults: &ClientDefaults) -> impl Iterator<Item = PathBuf> {
    let own = client_defaults.file(client_defaults.variable("PGSERVICEFILE"), ".pg_service.conf");
    let system = client_defaults
        .variable("PGSYSCONFDIR")
        .map(|directory| Path::new(directory).join("pg_service.conf"));
    own.into_iter().chain(system)
}
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_fills_only_what_is_missing() {
        let text =
            "[ab]\nhost=no\n[a]\n# why\n\n host=h\nuser=u v\n[b]\nport=1\n[c]\nservice=a\n[d]\nhost = h";
        let mut found = Parameters::parse("host=given").unwrap();
        assert_eq!(fill_from(&mut found, "a", text), Ok(true));
        assert_eq!(["host", "user", "port"].map(|name| found.get(name)), [Some("given"), Some("u v"), None]);
        let results = ["x", "c", "d"].map(|name| fill_from(&mut found, name, text));
        assert_eq!(results, [Ok(false), Err(11), Err(13)]);
    }
}
