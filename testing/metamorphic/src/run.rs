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
        pair.first.resources.iter().chain(&pair.second.resources).map(|it| it.key).collect();
    // A stack without resources is left as it is, which is another matter.
    for key in keys.iter().rev().filter(|key| !crate::generate::is_anchor(**key)) {
        let without = |of: &Declaration| {
            let mut of = of.clone();
            of.resources.retain(|it| it.key != *key);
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
        |it| it.value = None,
        |it| it.region = None,
        |it| it.tier = None,
        |it| it.tags = None,
        |it| it.password = None,
        |it| it.group = None,
        |it| it.create_first = false,
        |it| it.service.iter_mut().for_each(|it| it.settings = None),
        |it| it.service.iter_mut().for_each(|it| it.rules = None),
        |it| it.service.iter_mut().for_each(|it| it.ports = None),
        |it| it.service.iter_mut().for_each(|it| it.zones = None),
        |it| it.service.iter_mut().for_each(|it| it.notes = None),
        |it| it.service.iter_mut().for_each(|it| it.policy = None),
        |it| it.service.iter_mut().for_each(|it| it.document = None),
        |it| it.service.iter_mut().for_each(|it| it.secret = None),
        |it| it.service.iter_mut().for_each(|it| it.uses = None),
        |it| it.service.iter_mut().for_each(|it| it.behind = None),
        |it| it.service.iter_mut().for_each(|it| it.runs_on = None),
        |it| it.service.iter_mut().for_each(|it| it.text = None),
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
