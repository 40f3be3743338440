//! Plays one sequence, and tells its story.

use crate::backend::{MARKERS, Site};
use crate::judge::{Listing, Outcome, faults};
use crate::model::{Backend, Context, Objects, Place};
use crate::oracle::Expected;
use crate::project::{Project, Ran};
use crate::sequence::{Run, Step, generate};
use crate::{Error, forma};
use std::{fmt, fs};

/// The result of one sequence. It displays as the whole story, up to the first command with a fault.
#[derive(Debug)]
pub struct Report {
    /// The back end that it ran against.
    pub backend: Backend,
    /// The seed that generated it.
    pub seed: u64,
    /// The differences from the prediction; empty if it passed.
    pub faults: Vec<String>,
    /// How many commands ran.
    pub commands: usize,
    /// How many of them had to be refused.
    pub refusals: usize,
    /// How many of them were killed.
    pub kills: usize,
    story: Vec<String>,
}

impl Report {
    /// The command that plays this sequence again.
    pub fn reproduction(&self) -> String {
        format!("cargo xtask edits --backend {} --seed {} --sequences 1", self.backend.name(), self.seed)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "=== {}, seed {}", self.backend.name(), self.seed)?;
        self.story.iter().try_for_each(|line| writeln!(formatter, "{line}"))?;
        self.faults.iter().try_for_each(|fault| writeln!(formatter, "FAULT: {fault}"))?;
        write!(formatter, "To reproduce: {}", self.reproduction())
    }
}

/// Plays a seed's sequence until it ends or a command has a fault.
pub(crate) fn play(
    backend: Backend,
    seed: u64,
    project: &Project<'_>,
    site: &dyn Site,
) -> Result<Report, Error> {
    project.reset()?;
    let report =
        Report { backend, seed, faults: Vec::new(), commands: 0, refusals: 0, kills: 0, story: Vec::new() };
    let mut player =
        Player { project, site, report, listing: Listing::new(), forma: String::new(), marked: 0 };
    for step in generate(backend, seed) {
        player.step(&step).map_err(|error| format!("{}\nThe test itself failed: {error}", player.report))?;
        if !player.report.faults.is_empty() {
            break;
        }
    }
    Ok(player.report)
}

struct Player<'a> {
    project: &'a Project<'a>,
    site: &'a dyn Site,
    report: Report,
    /// The back end's objects before the next command.
    listing: Listing,
    /// The text of `main.pkl`.
    forma: String,
    /// How many markers were given out.
    marked: u32,
}

impl Player<'_> {
    fn step(&mut self, step: &Step) -> Result<(), Error> {
        match step {
            Step::Edit(described) => self.report.story.push(format!("edit: {described}")),
            Step::ByHand(address, value) => {
                let change =
                    value.as_ref().map_or_else(|| "delete".to_owned(), |value| format!("put {value} in"));
                self.report.story.push(format!("by hand: {change} {address}"));
                self.site.change(*address, value.as_deref())?;
                self.listing = self.list()?;
            }
            Step::Run(run) => self.run(run)?,
        }
        Ok(())
    }

    fn run(&mut self, run: &Run) -> Result<(), Error> {
        self.declare(forma::render(&run.source, self.site))?;
        let mut replaced = Vec::new();
        if run.kill_after.is_some() {
            let first = self.command(run, run.kill_after)?;
            match first.exit_code {
                None => self.report.kills += 1,
                Some(0) => {}
                Some(code) => {
                    self.report.faults.push(format!("the command exited with {code} before the kill"));
                }
            }
            replaced.extend(first.replaced());
        }
        let ran = self.command(run, None)?;
        replaced.extend(ran.replaced());
        let after = self.list()?;
        let replaced = run.objects_of(&replaced);
        let outcome = Outcome { exit_code: ran.exit_code, replaced, before: &self.listing, after: &after };
        self.report.faults.extend(faults(&run.expected, &outcome));
        if fs::read_to_string(self.project.forma())? != self.forma {
            self.report.faults.push("the command changed main.pkl".to_owned());
        }
        self.listing = after;
        match &run.expected {
            Expected::Leaves(objects) if self.report.faults.is_empty() => self.mark(objects)?,
            Expected::Refused(_) => self.report.refusals += 1,
            Expected::Leaves(_) | Expected::Reports(_) => {}
        }
        Ok(())
    }

    /// Writes the forma, and adds the lines that differ to the story.
    fn declare(&mut self, forma: String) -> Result<(), Error> {
        for (sign, text, other) in [('-', &self.forma, &forma), ('+', &forma, &self.forma)] {
            let known: Vec<&str> = other.split("\nlocal ").collect();
            let differing = text.split("\nlocal ").filter(|part| !known.contains(part));
            self.report.story.extend(differing.flat_map(str::lines).map(|line| format!("  {sign} {line}")));
        }
        fs::write(self.project.forma(), &forma)?;
        self.forma = forma;
        Ok(())
    }

    fn command(&mut self, run: &Run, kill_after: Option<usize>) -> Result<Ran, Error> {
        let ran = self.project.run(&run.command.to_string(), &self.site.enter(run.context)?, kill_after)?;
        let context = match run.context {
            Context::Normal => "",
            Context::Switched => "   # with the context switched to the other place",
            Context::Unreadable => "   # with every target unreadable",
        };
        if run.context != Context::Normal {
            self.site.enter(Context::Normal)?;
        }
        let story = &mut self.report.story;
        story.push(format!("$ formwork {}{context}", run.command));
        story.extend(ran.lines.iter().filter(|line| !line.is_empty()).map(|line| format!("  | {line}")));
        story.push(ran.exit_code.map_or_else(|| "  killed".to_owned(), |code| format!("  exit code {code}")));
        self.report.commands += 1;
        Ok(ran)
    }

    fn list(&self) -> Result<Listing, Error> {
        let mut listing = Listing::new();
        for place in Place::BOTH {
            let found = self.site.list(place)?.into_iter();
            listing.extend(found.map(|(name, found)| (format!("{}:{name}", place.name()), found)));
        }
        Ok(listing)
    }

    /// Gives each new object a marker. The next listing shows whether that worked.
    fn mark(&mut self, objects: &Objects) -> Result<(), Error> {
        for address in objects.keys() {
            if let Some(found) = self.listing.get_mut(&address.to_string()).filter(|it| it.marker.is_none()) {
                let marker = 1 + self.marked % MARKERS;
                self.site.mark(*address, marker)?;
                (found.marker, self.marked) = (Some(marker), self.marked + 1);
            }
        }
        Ok(())
    }
}
