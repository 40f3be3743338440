//! `cargo xtask sweep edits --sources DIR`: random edits and upgrades of real Kubernetes operators.
//!
//! A set is one operator in two releases, and its source is the Pkl declaration of its chart or manifests. The
//! expected objects are those that Helm or kubectl installs for the release (the references), with the edits applied.

use super::project::{APPLY, Project};
use super::sets::{Choice, Set};
use super::{Error, failed};
use crate::TaskError;
use crate::campaign_options::CampaignOptions;
use crate::process::kill_after_progress;
use formwork_edits::Dice;
use formwork_edits::kubernetes::objects::{self, Key, Objects};
use std::collections::BTreeMap;
use std::path::Path;

const ROUNDS: usize = 4;
const NOTE: &str = "example.com/note";
/// The kinds without which the other objects still become ready, since no pod runs.
const DISPENSABLE: [&str; 7] = [
    "ClusterRoleBinding",
    "ConfigMap",
    "Deployment",
    "NetworkPolicy",
    "RoleBinding",
    "Service",
    "ServiceMonitor",
];

/// Plays the sequences, which the sets share evenly. Without `--bin` it builds the binary.
pub(crate) fn run(checkouts: &str, arguments: &[&str]) -> Result<(), TaskError> {
    let mut choice = Choice::new(checkouts);
    let mut sequences = 8_u64;
    let options = CampaignOptions::parse(arguments, &[], |flag, value| match flag {
        "--sequences" => value.parse().ok().map(|count| sequences = count),
        _ => choice.take(flag, value),
    });
    let options = options.ok_or(TaskError::Usage)?;
    let formwork = options.formwork()?;
    let sets = choice.sets();
    let mut failures = Vec::new();
    for (position, set) in (0..sequences).zip(&sets) {
        let references = choice.references(set).map_err(|error| failed(set, &error))?;
        // The stepped range only determines this set's share of the sequences. Every set starts at the first seed.
        for (_, seed) in (position..sequences).step_by(sets.len()).zip(options.first_seed..=u64::MAX) {
            let mut player =
                Player { set, references: &references, dice: Dice::new(seed), story: Vec::new() };
            let outcome = player.play(&choice, &formwork);
            if options.show || outcome.is_err() {
                println!("{}", player.story.join("\n"));
            }
            let Err(fault) = outcome else {
                println!("{} {seed}: passed", set.name);
                continue;
            };
            println!("{} {seed}: FAILED: {fault}", set.name);
            failures.push(format!(
                "cargo xtask sweep edits --sources {checkouts} --set {} --seed {seed} --sequences 1",
                set.name
            ));
            if !options.keep_going {
                return Err(failed(set, &failures.join("\n").into()));
            }
        }
    }
    if !failures.is_empty() {
        return Err(TaskError::Failed { command: "edits".to_owned(), stderr: failures.join("\n") });
    }
    println!("all {sequences} sequences pass");
    Ok(())
}

/// A rule for one object.
#[derive(Clone, Copy)]
enum Rule {
    Omit,
    /// It adds the annotation [`NOTE`].
    Note(usize),
}

/// The state of a set's source after the edits so far.
struct Source {
    /// The index of the release.
    release: usize,
    label: String,
    rules: BTreeMap<Key, Rule>,
}

impl Source {
    /// Writes the project's Pkl file for this state, and returns its number of lines.
    fn declare(&self, set: &Set, project: &Project<'_>) -> Result<usize, Error> {
        let line = |(Key { kind, namespace, name }, rule): (&Key, &Rule)| {
            let namespace =
                if namespace.is_empty() { String::new() } else { format!(r#"; namespace = "{namespace}""#) };
            let action = match rule {
                Rule::Omit => "omit = true".to_owned(),
                Rule::Note(number) => {
                    format!(r#"merge {{ metadata {{ annotations {{ ["{NOTE}"] = "{number}" }} }} }}"#)
                }
            };
            format!("      new {{ kind = \"{kind}\"; name = \"{name}\"{namespace}; {action} }}\n")
        };
        project.declare(
            set.releases[self.release],
            &self.label,
            &self.rules.iter().map(line).collect::<String>(),
        )
    }

    /// The objects that the cluster should have: the release's references, with the rules applied.
    fn expected(&self, references: &[Objects; 2]) -> Objects {
        let mut objects = references[self.release].clone();
        for (key, rule) in &self.rules {
            match (rule, objects.get_mut(key)) {
                (Rule::Note(number), Some(object)) => {
                    object["metadata"]["annotations"][NOTE] = number.to_string().into();
                }
                _ => _ = objects.remove(key),
            }
        }
        objects
    }
}

/// Runs one random sequence. `story` is its log, which is printed on failure.
struct Player<'a> {
    set: &'a Set,
    references: &'a [Objects; 2],
    dice: Dice,
    story: Vec<String>,
}

impl Player<'_> {
    /// Runs a first apply, rounds of edits of which at least one changes the release, and a destroy.
    fn play(&mut self, choice: &Choice<'_>, formwork: &Path) -> Result<(), Error> {
        let project = Project::new(self.set, choice, formwork)?;
        let mut source = Source { release: 0, label: self.set.name.to_owned(), rules: BTreeMap::new() };
        source.declare(self.set, &project)?;
        self.command(&project, APPLY)?;
        let mut live = project.expect(&source.expected(self.references))?;
        let upgrade_round = self.dice.between(1, ROUNDS);
        for round in 1..=ROUNDS {
            if round == upgrade_round || self.dice.one_in(4) {
                source.release = 1 - source.release;
                self.story.push(format!("edit: use the release {}", self.set.releases[source.release]));
            }
            for _ in 0..self.dice.between(1, 3) {
                self.edit(&mut source);
            }
            source.declare(self.set, &project)?;
            let mut apply = APPLY;
            // Sometimes add drift, which a plain apply must refuse with exit code 3 and `--force` must revert.
            let deployments = live.keys().filter(|key| key.kind == "Deployment");
            if let Some(key) = self.dice.pick(deployments)
                && self.dice.one_in(3)
            {
                self.story
                    .push(format!("by hand: change the image of {key}\n$ formwork {APPLY}   # is refused"));
                project.edit_by_hand(key)?;
                project.run(3, APPLY)?;
                apply = "apply --yes --force";
            }
            let said = self.command(&project, apply)?;
            let after = project.expect(&source.expected(self.references))?;
            objects::expect_kept(&live, &after, &said)?;
            live = after;
        }
        project.run(0, "plan --detailed-exitcode")?;
        self.command(&project, "destroy --yes")?;
        project.expect(&self.set.staying(&source.expected(self.references))).map(drop)
    }

    /// Makes one random edit: a new label, or a rule that is dropped, omits an object or annotates one.
    fn edit(&mut self, source: &mut Source) {
        let [earlier, later] = self.references;
        // A source's own namespace is not among its manifests.
        let lasting = earlier.keys().filter(|key| later.contains_key(*key) && key.kind != "Namespace");
        let number = self.story.len();
        let described = match self.dice.between(1, 6) {
            1 => {
                source.label = format!("source-{number}");
                Some(format!("relabel the source as `{}`", source.label))
            }
            2 => self.dice.pick(source.rules.keys().cloned()).map(|key| {
                source.rules.remove(&key);
                format!("drop the rule for {key}")
            }),
            3 | 4 => {
                self.dice.pick(lasting.filter(|key| DISPENSABLE.contains(&key.kind.as_str()))).map(|key| {
                    source.rules.insert(key.clone(), Rule::Omit);
                    format!("leave out {key}")
                })
            }
            _ => self.dice.pick(lasting).map(|key| {
                source.rules.insert(key.clone(), Rule::Note(number));
                format!("annotate {key}")
            }),
        };
        self.story.extend(described.map(|text| format!("edit: {text}")));
    }

    /// Runs a command that must succeed. Sometimes a first run of it is killed.
    fn command(&mut self, project: &Project<'_>, line: &str) -> Result<String, Error> {
        if self.dice.one_in(3) {
            let lines = self.dice.between(1, 20) as u64;
            if kill_after_progress(&mut project.command(line), lines)? {
                self.story.push(format!("$ formwork {line}   # killed after {lines} lines of progress"));
            }
        }
        self.story.push(format!("$ formwork {line}"));
        project.run(0, line)
    }
}
