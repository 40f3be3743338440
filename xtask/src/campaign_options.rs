//! The options of the tasks that run a campaign: many random test sequences, each generated from a seed.

use crate::{TaskError, cargo};
use std::path::PathBuf;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CampaignOptions<'a> {
    pub(crate) first_seed: u64,
    pub(crate) jobs: usize,
    bin: Option<&'a str>,
    pub(crate) keep_going: bool,
    /// Whether the logs of sequences that pass are printed too.
    pub(crate) show: bool,
    /// A law (one of Formwork's safety checks) to switch off, to show that the campaign notices.
    pub(crate) without: Option<&'static str>,
}

impl<'a> CampaignOptions<'a> {
    /// Parses the arguments; `None` if they are invalid. `laws` are those that `--without` may name. `own` takes any
    /// other flag with its value, or rejects it.
    pub(crate) fn parse(
        arguments: &[&'a str],
        laws: &[&'static str],
        mut own: impl FnMut(&str, &'a str) -> Option<()>,
    ) -> Option<Self> {
        let jobs = std::thread::available_parallelism().map_or(1, usize::from).min(8);
        let mut options =
            Self { first_seed: 1, jobs, bin: None, keep_going: false, show: false, without: None };
        let mut words = arguments.iter().copied();
        while let Some(flag) = words.next() {
            match flag {
                "--seed" => options.first_seed = words.next()?.parse().ok()?,
                "--jobs" => options.jobs = words.next()?.parse().ok()?,
                "--bin" => options.bin = Some(words.next()?),
                "--keep-going" => options.keep_going = true,
                "--show" => options.show = true,
                "--without" => {
                    let name = words.next()?;
                    options.without = Some(*laws.iter().find(|law| **law == name)?);
                }
                _ => own(flag, words.next()?)?,
            }
        }
        Some(options)
    }

    /// The binary. Without `--bin` it is built.
    pub(crate) fn formwork(&self) -> Result<PathBuf, TaskError> {
        match (self.without, self.bin) {
            (Some(_), None) => cargo::formwork_with_law_switches(),
            (_, bin) => cargo::formwork(bin, cargo::FAST),
        }
    }
}
