//! The plugin as a program: its identity, its files and its `main`. Its own binary and `formwork` both use them.

use crate::LocalPlugin;
use formwork_plugin::{About, HostPaths};
use std::process::ExitCode;

/// The name and the version in `formae-plugin.pkl`.
pub const ABOUT: About = About { name: "local", version: env!("CARGO_PKG_VERSION") };

/// The manifest and the schema: each file's path in the plugin's directory, and its text.
pub const FILES: &[(&str, &str)] = &[
    ("formae-plugin.pkl", include_str!("../formae-plugin.pkl")),
    ("schema/pkl/PklProject", include_str!("../schema/pkl/PklProject")),
    ("schema/pkl/fs.pkl", include_str!("../schema/pkl/fs.pkl")),
    ("schema/pkl/random.pkl", include_str!("../schema/pkl/random.pkl")),
    ("schema/pkl/target.pkl", include_str!("../schema/pkl/target.pkl")),
    ("schema/pkl/tls.pkl", include_str!("../schema/pkl/tls.pkl")),
];

/// Serves the plugin until the host ends the process.
pub fn serve() -> ExitCode {
    formwork_plugin::run(ABOUT, LocalPlugin::new().on_host(HostPaths::of_this_process()))
}
