//! `cargo xtask test --suite by-hand`: makes the changes of `by_hand.py` to the project of the dev-and-prod tutorial and to
//! `examples/aws-webapp`. Each must be absorbed, or get two choices that both work. No plan may then change an object.

use super::world::{Ran, World, expect, file_error};
use super::{check, parsed};
use crate::{TaskError, root};
use serde_json::Value;
use std::process::Command;

const TUTORIAL: &str = "docs/tutorial/dev-and-prod.md";
const ENVIRONMENTS: [&str; 2] = [" --environment dev", " --environment prod"];
/// The start of the value into which a change pastes a password.
const PASTED: &str = "postgres://";

struct Project<'w> {
    world: &'w World,
    directory: &'static str,
    /// The flags that select each environment.
    environments: &'static [&'static str],
}

/// A change that was not absorbed, with the code or command of each choice.
struct Advice<'r> {
    change: &'r Value,
    keep: &'r str,
    undo: &'r str,
}

pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let bin = match arguments {
        [] => None,
        ["--bin", bin] => Some(*bin),
        _ => return Err(TaskError::Usage),
    };
    let world = &World::new(&crate::cargo::formwork(bin, crate::cargo::FAST)?)?;
    world.apply_forma()?;
    let mut absorbed = Project { world, directory: "shop", environments: &[""] }.play("webapp", "")?;
    let tutorial = Project::of_tutorial(world)?;
    absorbed.extend(tutorial.play("dev", ENVIRONMENTS[0])?);
    absorbed.extend(tutorial.play("prod", ENVIRONMENTS[1])?);
    let written = absorbed.iter().filter(|is_absorbed| **is_absorbed).count();
    println!(
        "{} changes: {written} absorbed, {} with choices that work",
        absorbed.len(),
        absorbed.len() - written
    );
    Ok(())
}

impl<'w> Project<'w> {
    /// Writes the tutorial's files, and applies both environments.
    fn of_tutorial(world: &'w World) -> Result<Self, TaskError> {
        expect(0, &mut world.formwork("", "init tutorial --include tfaws"))?;
        expect(0, &mut world.formwork("tutorial", "validate"))?;
        let page = root().join(TUTORIAL);
        for part in std::fs::read_to_string(&page).map_err(file_error(&page))?.split("<!-- file: ").skip(1) {
            let name = part.split(' ').next().unwrap_or_default();
            let code: Vec<&str> = part.lines().skip(2).take_while(|line| *line != "```").collect();
            world.write(&format!("tutorial/{name}"), &(code.join("\n") + "\n"))?;
        }
        let project = Self { world, directory: "tutorial", environments: &ENVIRONMENTS };
        for environment in ENVIRONMENTS {
            project.run(0, &format!("apply --yes{environment}"))?;
        }
        Ok(project)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = self.world.formwork(self.directory, line.trim_start_matches("formwork "));
        command.env("FORMWORK_VAR_paymentKey", "example-key");
        command
    }

    fn run(&self, code: i32, line: &str) -> Result<Ran, TaskError> {
        let ran = expect(code, &mut self.command(line))?;
        check(
            !ran.stdout.contains(PASTED) && !ran.stderr.contains(PASTED),
            &format!("`{line}` prints no password"),
        )?;
        Ok(ran)
    }

    /// Makes a round of changes and resolves them. Returns for each whether it was absorbed.
    fn play(&self, round: &str, environment: &str) -> Result<Vec<bool>, TaskError> {
        let made = self.world.moto.python(&format!("{}\n{round}()", include_str!("by_hand.py")))?;
        let ran = self.run(3, &format!("drift --absorb --yes{environment}"))?;
        let report = parsed(&ran);
        let mut absorbed = Vec::new();
        for line in made.lines() {
            let own: Vec<&Value> =
                items(&report["changes"]).filter(|change| line.starts_with(&name(change))).collect();
            check(!own.is_empty(), &format!("this change is noticed: {line}"))?;
            let reason = own.iter().find_map(|change| change["reason"].as_str());
            println!("{round}: {line}: {}", reason.unwrap_or("absorbed"));
            absorbed.push(reason.is_none());
        }
        let left = items(&report["changes"]).filter(|change| change["absorbed"] == false);
        let choices = choices(&ran, "to keep it").zip(choices(&ran, "to undo it"));
        let advice = left.zip(choices).map(|(change, (keep, undo))| Advice { change, keep, undo });
        let (commands, edits): (Vec<_>, Vec<_>) =
            advice.partition(|advice| advice.keep.starts_with("formwork "));
        for advice in &commands {
            self.run(0, &format!("{} --yes", advice.keep))?;
            let plan = parsed(&self.run(0, &format!("plan --json{environment}"))?);
            let is_kept = items(&plan["drift"]).any(|drifted| name(drifted) == name(advice.change));
            check(is_kept, &format!("`{}` keeps the change", advice.keep))?;
            self.run(0, &format!("{} --yes", advice.undo))?;
        }
        self.try_edits(&edits, environment)?;
        for advice in &edits {
            self.run(0, &format!("{} --yes", advice.undo))?;
        }
        self.check_settled()?;
        Ok(absorbed)
    }

    /// Adds the advised code to each resource, checks the plans, and takes it out again.
    fn try_edits(&self, edits: &[Advice<'_>], environment: &str) -> Result<(), TaskError> {
        let plan = parsed(&self.run(0, &format!("plan --json{environment}"))?);
        let mut originals = Vec::new();
        for advice in edits {
            let planned =
                items(&plan["plan"]["changes"]).find(|planned| name(planned) == name(advice.change));
            let place = planned.map_or(&Value::Null, |planned| &planned["place"]);
            let file = format!("{}/{}", self.directory, place["file"].as_str().unwrap_or_default());
            let original = self.world.read(&file)?;
            let edited = with_member(&original, place["line"].as_u64().unwrap_or(u64::MAX), advice.keep);
            check(edited != original, &format!("{file} has a label at or after {place}"))?;
            self.world.write(&file, &edited)?;
            originals.push((file, original));
        }
        self.check_settled()?;
        originals.iter().rev().try_for_each(|(file, text)| self.world.write(file, text))
    }

    /// Checks that no environment's plan changes an object, or is stopped by drift.
    fn check_settled(&self) -> Result<(), TaskError> {
        for environment in self.environments {
            let plan = parsed(&self.run(0, &format!("plan --json{environment}"))?);
            let changes = items(&plan["plan"]["changes"])
                .filter(|change| change["action"] != "no-op" && change["shown_action"] != "forget");
            let names: Vec<String> = changes.chain(items(&plan["drift"])).map(name).collect();
            let is_settled = plan["plan"]["changes"].is_array() && names.is_empty();
            check(is_settled, &format!("`plan{environment}` changes no object, but it has {names:?}"))?;
        }
        Ok(())
    }
}

/// Adds a member to the resource at `line`, which is that of its label or of its `new`. No line moves.
fn with_member(source: &str, line: u64, member: &str) -> String {
    let earlier = (1..line).zip(source.split_inclusive('\n'));
    let (before, rest) = source.split_at(earlier.map(|(_, text)| text.len()).sum());
    format!("{before}{}", rest.replacen("label =", &format!("{member}; label ="), 1))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A change's resource, as the lines of `by_hand.py` begin.
fn name(change: &Value) -> String {
    ["resource_type", "logical_id"].map(|key| change[key].as_str().unwrap_or_default()).join(" ") + ":"
}

/// The text in backticks of each line with this start.
fn choices<'r>(ran: &'r Ran, start: &'r str) -> impl Iterator<Item = &'r str> {
    ran.stderr
        .lines()
        .filter(move |line| line.trim_start().starts_with(start))
        .filter_map(|line| line.split('`').nth(1))
}

#[cfg(test)]
mod tests {
    use super::with_member;

    #[test]
    fn a_member_is_added_from_the_line_of_the_label_or_of_the_new() {
        let source = "new A { label = a }\nnew B {\n  label = b\n}\nnew C { label = c }\n";
        for line in [2, 3] {
            assert_eq!(with_member(source, line, "x"), source.replace("label = b", "x; label = b"));
        }
    }
}
