//! Four writers on one bucket, with kills, pauses and failed requests.

use formwork_blackbox::{BucketReport, BucketSweep, Fleet, Stage};
use formwork_rig::Minio;
use std::io;
use std::path::Path;
use std::process::ExitCode;

const USAGE: &str = "usage: bucket --formwork PATH --plugin PATH [--faults N] [--seed N]";

struct Options<'a> {
    formwork: &'a Path,
    plugin: &'a str,
    sweep: BucketSweep,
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
            eprintln!("bucket: {error}");
            ExitCode::FAILURE
        }
    }
}

fn options<'a>(arguments: &[&'a str]) -> Option<Options<'a>> {
    let mut sweep = BucketSweep { faults: 200, seed: 1 };
    let mut formwork = None;
    let mut plugin = None;
    for pair in arguments.chunks(2) {
        match *pair {
            ["--faults", number] => sweep.faults = number.parse().ok().filter(|faults| *faults > 0)?,
            ["--seed", number] => sweep.seed = number.parse().ok()?,
            ["--formwork", path] => formwork = Some(Path::new(path)),
            ["--plugin", path] => plugin = Some(path),
            _ => return None,
        }
    }
    Some(Options { formwork: formwork?, plugin: plugin?, sweep })
}

/// Runs the writers with the fake cloud's plugin and a new bucket.
fn play(options: &Options<'_>) -> io::Result<BucketReport> {
    let plugin = format!("{} '{}'", Fleet::PLUGIN_PREFIX, options.plugin);
    let stage = Stage::set(options.formwork, &plugin).map_err(io::Error::other)?;
    options.sweep.run(&stage, &Minio::start().map_err(io::Error::other)?)
}
