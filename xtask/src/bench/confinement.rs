//! Measures how much time confinement adds to an unchanged plan of the example web application. The goal is 5 %.

use super::{Options, seconds};
use crate::TaskError;
use crate::procfs::time_of_tree;
use crate::webapp::world::{World, expect};
use formwork_rig::ProjectServer;
use std::num::NonZeroUsize;
use std::time::Duration;

const MODES: [&str; 2] = ["off", "required"];
const RUNS: NonZeroUsize = NonZeroUsize::new(8).expect("it is not zero");

/// Applies the application, and plans it in each mode by turns. Each plan has a new server, so it starts its providers.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--runs", "--plugin-dir"])?;
    let runs = options.number("--runs", RUNS)?;
    let plugins = options.values("--plugin-dir").pop();
    let plugins =
        plugins.map(|path| std::fs::canonicalize(path).map_err(TaskError::file(path))).transpose()?;
    let world = World::new(&options.formwork()?)?;
    let formwork = |line: &str| {
        let mut command = world.formwork("shop", line);
        command.envs(plugins.iter().map(|directory| ("FORMWORK_PLUGIN_DIR", directory)));
        command
    };
    if plugins.is_none() {
        world.add_provider("aws")?;
        world.add_provider("random")?;
    }
    expect(0, &mut formwork("init --include tfaws --include tfrandom"))?;
    expect(0, &mut formwork("apply --yes"))?;

    let mut wall = [Vec::new(), Vec::new()];
    let mut processor = [Vec::new(), Vec::new()];
    for round in 0..runs.get() {
        for mode in [round % 2, 1 - round % 2] {
            let server =
                ProjectServer::start(formwork("server start").env("FORMWORK_CONFINEMENT", MODES[mode]))?;
            let id = server.pid().to_string();
            let before = time_of_tree(&id);
            let took = expect(0, &mut formwork("plan --detailed-exitcode"))?.took;
            let used = time_of_tree(&id).saturating_sub(before);
            eprintln!("xtask: {}: {} wall, {} CPU", MODES[mode], seconds(took), seconds(used));
            wall[mode].push(took);
            processor[mode].push(used);
        }
    }
    println!("| Median of {runs} plans | Not confined | Confined | Added |\n|---|---|---|---|");
    for (title, times) in [("Wall time", wall), ("CPU time of the server and its children", processor)] {
        let [free, confined] = times.map(median);
        let added = 100.0 * (confined.div_duration_f64(free) - 1.0);
        println!("| {title} | {} | {} | {added:+.1} % |", seconds(free), seconds(confined));
    }
    Ok(())
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    (times[(times.len() - 1) / 2] + times[times.len() / 2]) / 2
}
