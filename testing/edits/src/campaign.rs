//! Plays many sequences against one back end.

use crate::backend::Variables;
use crate::play::{Report, play};
use crate::project::{Program, Project};
use crate::refresh::with_random_refresh;
use crate::sequence::generate;
use crate::{Backend, Error, Servers, Undos, undo};
use formwork_rig::Terraform;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The settings for sequences that share servers and installed plugins.
#[derive(Clone, Copy, Debug)]
pub struct Campaign<'a> {
    /// The binary, as an absolute path.
    pub formwork: &'a Path,
    /// The back end. Other tests may use its servers at the same time.
    pub servers: Servers<'a>,
    /// An absolute directory for plugins. The AWS provider is installed there unless it is there already.
    pub plugins: &'a Path,
    /// The law that is switched off, if the binary was built with `FORMWORK_TEST_LAW_SWITCHES`.
    pub without_law: Option<&'a str>,
    /// The restores and rollbacks that take the place of a sequence's rounds and episodes.
    pub only_undos: Option<Undos>,
    /// How many sequences run at once.
    pub jobs: usize,
}

impl Campaign<'_> {
    /// Plays the sequence of each seed and passes its report to `each`. No sequence starts after that has said to stop.
    pub fn run(&self, seeds: &[u64], each: &(dyn Fn(Report) -> ControlFlow<()> + Sync)) -> Result<(), Error> {
        let program = Program { path: self.formwork, plugins: self.plugins, without_law: self.without_law };
        let backend = self.servers.backend();
        let plugin = self.servers.plugin();
        if backend == Backend::Aws {
            install_provider(program, "aws")?;
        }
        if let Some(undos) = self.only_undos {
            install_provider(program, "local")?;
            let plugins = Vec::from_iter(BTreeSet::from([plugin, "local", "tflocal"]));
            return in_parallel(seeds, self.jobs, program, &plugins, &|project, seed| {
                let report = Report::new(backend, seed, Some(undos));
                Ok(each(undo::play(report, undos, project, &*self.servers.site()?)?))
            });
        }
        // An older release lacks the flag.
        let has_refresh =
            Project::new(program)?.run("plan --help", &Variables::new(), None)?.printed("--refresh");
        in_parallel(seeds, self.jobs, program, &[plugin], &|project, seed| {
            let mut steps = generate(backend, seed);
            if has_refresh {
                steps = with_random_refresh(steps, seed);
            }
            let report = Report::new(backend, seed, None);
            Ok(each(play(report, &steps, project, &*self.servers.site()?)?))
        })
    }
}

/// The function that plays one seed, and says whether to go on.
type PlaySeed<'a> = dyn Fn(&Project<'_>, u64) -> Result<ControlFlow<()>, Error> + Sync + 'a;

/// Shares the seeds among jobs, each of which has a project with these plugins.
pub(crate) fn in_parallel(
    seeds: &[u64],
    jobs: usize,
    program: Program<'_>,
    plugins: &[&str],
    play: &PlaySeed<'_>,
) -> Result<(), Error> {
    let next = AtomicUsize::new(0);
    let stop = || next.store(seeds.len(), Ordering::Relaxed);
    let job = || -> Result<(), Error> {
        let project = Project::new(program)?;
        project.init(plugins)?;
        while let Some(&seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
            if play(&project, seed)?.is_break() {
                stop();
            }
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let start = |_| scope.spawn(|| job().inspect_err(|_| stop()));
        let jobs: Vec<_> = (0..jobs.max(1).min(seeds.len())).map(start).collect();
        jobs.into_iter()
            .try_for_each(|job| job.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// Installs a provider of the rig as a plugin, unless it is there already.
pub(crate) fn install_provider(program: Program<'_>, name: &str) -> Result<(), Error> {
    if program.plugins.join(format!("tf{name}")).exists() {
        return Ok(());
    }
    Project::new(program)?
        .prepare(&format!("provider add hashicorp/{name} --mirror"), &Terraform::locate()?.mirror())
}
