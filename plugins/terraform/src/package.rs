//! The bridge as a program. Its own binary and `formwork` both use it.

use crate::Bridge;
use crate::installed::InstalledError;
use crate::options::Options;
use formwork_plugin::{About, ServeOptions};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

/// The bridge of the provider in a plugin directory, for listing its types. It reads two files and starts nothing.
/// Invalid `settings` count as none here; [`serve`] reports them.
pub fn open(directory: &Path, settings: Option<&str>) -> Result<Bridge, InstalledError> {
    let limits = settings.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    Bridge::open(directory, Options { limits, ..Options::default() })
}

/// Serves the provider that is installed in the current directory until the host ends the process.
pub fn serve() -> ExitCode {
    match prepare() {
        Ok((about, options, bridge)) => formwork_plugin::run_with(about, options, bridge),
        Err(error) => {
            eprintln!("ERROR {error}");
            ExitCode::FAILURE
        }
    }
}

/// Opens the bridge in the current directory, with the settings that the host has passed.
fn prepare() -> Result<(About, ServeOptions, Bridge), Box<dyn std::error::Error>> {
    let options = Options::of_this_process(formwork_plugin::settings()?.unwrap_or_default());
    // After the host's death, running applies get their full time, and then a minute to react to being stopped.
    let finish_within = options.limits.change() + Duration::from_secs(60);
    let bridge = Bridge::open(&std::env::current_dir()?, options)?;
    let settings = bridge.settings().clone();
    let about = About { name: settings.plugin.leak(), version: settings.version.leak() };
    Ok((about, ServeOptions::default().with_finish_within(finish_within), bridge))
}
