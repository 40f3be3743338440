//! Three servers on one database under load, while servers are killed and the database is restarted.

use formwork_blackbox::{Fleet, FleetReport, Stage};
use formwork_rig::NetworkPostgres;
use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

const USAGE: &str = "usage: fleet --formwork PATH --plugin PATH [--clients N] [--seconds N]";

struct Options<'a> {
    formwork: &'a Path,
    plugin: &'a str,
    fleet: Fleet,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let Some(options) = options(&arguments) else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    match play(&options) {
        Ok(report) => {
            println!("{report}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("fleet: {error}");
            ExitCode::FAILURE
        }
    }
}

fn options<'a>(arguments: &[&'a str]) -> Option<Options<'a>> {
    let mut fleet = Fleet { clients: 20, duration: Duration::from_secs(120) };
    let mut formwork = None;
    let mut plugin = None;
    for pair in arguments.chunks(2) {
        match *pair {
            ["--clients", number] => fleet.clients = number.parse().ok()?,
            ["--seconds", number] => fleet.duration = Duration::from_secs(number.parse().ok()?),
            ["--formwork", path] => formwork = Some(Path::new(path)),
            ["--plugin", path] => plugin = Some(path),
            _ => return None,
        }
    }
    Some(Options { formwork: formwork?, plugin: plugin?, fleet })
}

/// Runs the servers with the fake cloud's plugin and a new PostgreSQL database.
fn play(options: &Options<'_>) -> io::Result<FleetReport> {
    let plugin = format!("{} '{}'", Fleet::PLUGIN_PREFIX, options.plugin);
    let stage = Stage::set(options.formwork, &plugin).map_err(io::Error::other)?;
    options.fleet.run(&stage, NetworkPostgres::create().ok_or(io::Error::other("it needs PostgreSQL"))?)
}
