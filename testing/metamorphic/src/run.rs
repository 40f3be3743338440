//! Trying a pair, and making a smaller one of a pair that breaks a law.

use crate::declared::{Declaration, Declared, Pair};
use crate::laws::hold;
use crate::pkl::{Shuffle, Site, text};
use crate::stage::Stage;
use crate::world::Violation;
use std::fmt;

/// A pair that breaks a law.
#[derive(Clone, Debug)]
pub struct Broken {
    /// The pair.
    pub pair: Pair,
    /// The law, and how.
    pub violation: Violation,
}

impl fmt::Display for Broken {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let site = Site { directory: "/cloud", canary: "canary" };
        writeln!(formatter, "seed {}\n--- first", self.pair.seed)?;
        writeln!(formatter, "{}", text(&self.pair.first, site, Shuffle::Nothing))?;
        writeln!(formatter, "--- then\n{}", text(&self.pair.second, site, Shuffle::Nothing))?;
        writeln!(formatter, "BROKEN {}", self.violation)
    }
}

/// Tries a pair.
///
/// # Errors
/// The first law that it breaks.
pub fn run(stage: &Stage, pair: &Pair) -> Result<(), Box<Broken>> {
    hold(stage, pair).map_err(|violation| Box::new(Broken { pair: pair.clone(), violation }))
}

/// Leaves out of a pair what it does not need to break the same law.
pub fn shrink(stage: &Stage, broken: &Broken) -> Broken {
    let mut smallest = broken.clone();
    let mut again = true;
    while again {
        again = false;
        for pair in smaller(&smallest.pair) {
            if let Err(broken) = run(stage, &pair)
                && broken.violation.law == smallest.violation.law
            {
                smallest = *broken;
                again = true;
                break;
            }
        }
    }
    smallest
}

/// Pairs that are a little smaller, by one resource or one property.
fn smaller(pair: &Pair) -> Vec<Pair> {
    let mut all = Vec::new();
    let keys: std::collections::BTreeSet<_> =
        pair.first.resources.iter().chain(&pair.second.resources).map(|resource| resource.key).collect();
    // A stack without resources is left as it is, which is another matter.
    for key in keys.iter().rev().filter(|key| !crate::generate::is_anchor(**key)) {
        let without = |of: &Declaration| {
            let mut of = of.clone();
            of.resources.retain(|resource| resource.key != *key);
            of.possible()
        };
        all.push(Pair { first: without(&pair.first), second: without(&pair.second), ..pair.clone() });
        if pair.first.find(*key).is_some() {
            all.push(Pair { first: without(&pair.first), ..pair.clone() });
        }
    }
    for at in 0..pair.first.resources.len() {
        all.extend(plainer(&pair.first, at).into_iter().map(|first| Pair { first, ..pair.clone() }));
    }
    for at in 0..pair.second.resources.len() {
        all.extend(plainer(&pair.second, at).into_iter().map(|second| Pair { second, ..pair.clone() }));
    }
    all.retain(|smaller| smaller != pair);
    all
}

/// A declaration with one of its resources a little plainer.
fn plainer(declaration: &Declaration, at: usize) -> Vec<Declaration> {
    let changes: [fn(&mut Declared); 19] = [
        |resource| resource.value = None,
        |resource| resource.region = None,
        |resource| resource.tier = None,
        |resource| resource.tags = None,
        |resource| resource.password = None,
        |resource| resource.group = None,
        |resource| resource.create_first = false,
        |resource| resource.service.iter_mut().for_each(|service| service.settings = None),
        |resource| resource.service.iter_mut().for_each(|service| service.rules = None),
        |resource| resource.service.iter_mut().for_each(|service| service.ports = None),
        |resource| resource.service.iter_mut().for_each(|service| service.zones = None),
        |resource| resource.service.iter_mut().for_each(|service| service.notes = None),
        |resource| resource.service.iter_mut().for_each(|service| service.policy = None),
        |resource| resource.service.iter_mut().for_each(|service| service.document = None),
        |resource| resource.service.iter_mut().for_each(|service| service.secret = None),
        |resource| resource.service.iter_mut().for_each(|service| service.uses = None),
        |resource| resource.service.iter_mut().for_each(|service| service.behind = None),
        |resource| resource.service.iter_mut().for_each(|service| service.runs_on = None),
        |resource| resource.service.iter_mut().for_each(|service| service.text = None),
    ];
    changes
        .into_iter()
        .map(|change| {
            let mut plainer = declaration.clone();
            plainer.resources.get_mut(at).into_iter().for_each(change);
            plainer.possible()
        })
        .collect()
}
