//! The result of a comparison.

use std::fmt;

/// The figures and findings of one chart, or the sum of several.
#[derive(Debug, Default)]
pub struct Report {
    /// The chart's name and first version.
    pub chart: String,
    /// The number of upgrades to another version that both tools made.
    pub upgrades: usize,
    /// The number of uninstalls that both tools made.
    pub uninstalls: usize,
    /// The number of hooks that both ran for the first installation, those upgrades and the uninstall.
    pub hooks: usize,
    /// The number of fields in which both kept a generated value through such an upgrade.
    pub kept_values: usize,
    /// The number of claims that Formwork's uninstall left.
    pub kept_claims: usize,
    /// The documented differences from Helm that those steps showed.
    pub deliberate: Vec<String>,
    /// The number of edits that Helm accepted.
    pub edits: usize,
    /// The number of those that changed an object in Formwork's cluster.
    pub changed: usize,
    /// The number of further edits that Helm's upgrade rejected.
    pub rejected: usize,
    /// The number of failed upgrades after which the clusters were equal.
    pub restores: usize,
    /// The steps that Helm made and Formwork first refused, each with its reason.
    pub refusals: Vec<String>,
    /// The edits after which Helm's objects differed from those of its own fresh install, and Formwork's did not.
    pub leftovers: Vec<String>,
    /// Every other difference, with the values and the output.
    pub faults: Vec<String>,
}

impl Report {
    /// Adds another chart's report.
    pub fn add(&mut self, other: Self) {
        self.upgrades += other.upgrades;
        self.uninstalls += other.uninstalls;
        self.hooks += other.hooks;
        self.kept_values += other.kept_values;
        self.kept_claims += other.kept_claims;
        self.deliberate.extend(other.deliberate);
        self.edits += other.edits;
        self.changed += other.changed;
        self.rejected += other.rejected;
        self.restores += other.restores;
        self.refusals.extend(other.refusals);
        self.leftovers.extend(other.leftovers);
        self.faults.extend(other.faults);
    }

    /// The figures, on one line.
    pub fn summary(&self) -> String {
        let Self { chart, edits, changed, rejected, restores, .. } = self;
        let Self { upgrades, uninstalls, hooks, kept_values, kept_claims, .. } = self;
        format!(
            "{chart}: {upgrades} upgrades, {uninstalls} uninstalls, {hooks} hooks, {kept_values} generated values and \
             {kept_claims} claims kept; {edits} edits ({changed} changed an object, Helm rejected {rejected} more), \
             {restores} equal restores; {} refusals where Helm succeeds, {} deliberate differences, \
             {} leftovers of Helm, {} faults",
            self.refusals.len(),
            self.deliberate.len(),
            self.leftovers.len(),
            self.faults.len()
        )
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (heading, findings) in [
            ("Deliberate", &self.deliberate),
            ("Refusal", &self.refusals),
            ("Leftover of Helm", &self.leftovers),
            ("FAULT", &self.faults),
        ] {
            for finding in findings {
                writeln!(formatter, "{heading}: {finding}\n")?;
            }
        }
        formatter.write_str(&self.summary())
    }
}
