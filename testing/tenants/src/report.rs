//! The result of a seed, and the counts of many.

use crate::kinds;
use std::collections::BTreeSet;
use std::fmt;

/// The result of one seed. It is displayed as its story.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// The first thing that went wrong.
    pub fault: Option<String>,
    /// Its random requests, without those that set up and clean up.
    pub tally: Tally,
    pub(crate) story: Vec<String>,
}

impl Report {
    /// The command that plays this seed alone.
    pub fn reproduction(&self) -> String {
        format!("cargo xtask sweep tenants --seed {} --seeds 1", self.seed)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "seed {}\n{}", self.seed, self.story.join("\n"))?;
        match &self.fault {
            Some(fault) => write!(formatter, "FAULT: {fault}\nTo play it again: {}", self.reproduction()),
            None => write!(formatter, "passed"),
        }
    }
}

/// Counts of requests, by their prediction.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// Those that had to succeed.
    pub allowed: usize,
    /// Those that had to be refused.
    pub refused: usize,
    /// Those that could do either.
    pub open: usize,
    /// The attempts to change a guarded stack or its place without approval, which were all refused.
    pub unreviewed: usize,
    /// The approved reviews that were applied there.
    pub reviewed: usize,
    pub(crate) routes: BTreeSet<String>,
}

impl Tally {
    /// Adds the counts of another seed.
    pub fn add(&mut self, other: &Self) {
        self.allowed += other.allowed;
        self.refused += other.refused;
        self.open += other.open;
        self.unreviewed += other.unreviewed;
        self.reviewed += other.reviewed;
        self.routes.extend(other.routes.iter().cloned());
    }

    /// Whether at least a quarter had to succeed, and a quarter had to be refused.
    pub fn is_balanced(&self) -> bool {
        4 * self.allowed.min(self.refused) >= self.allowed + self.refused + self.open
    }

    /// The routes that a kind of request claims, and that none of these requests used.
    pub fn unused_routes(&self) -> Vec<&'static str> {
        kinds::claimed_routes().filter(|route| !self.routes.contains(*route)).collect()
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { allowed, refused, open, unreviewed, reviewed, routes } = self;
        let routes = routes.len();
        write!(
            formatter,
            "{allowed} requests had to succeed, {refused} had to be refused and {open} could do either, on {routes} routes; \
             {unreviewed} changes without approval were refused, and {reviewed} approved reviews applied"
        )
    }
}
