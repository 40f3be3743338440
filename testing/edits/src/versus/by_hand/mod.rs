//! Random manual edits, which `drift` must report wherever its peer does. `testing/README.md` describes the method.

mod kinds;
mod peer;
mod server;

use super::Comparison;
use super::pkl::{HEADER, class_of, property};
use crate::project::{Program, Project, Ran};
use crate::{Dice, Error};
use formwork_rig::Terraform;
use kinds::{Declaration, Kind};
use peer::Peer;
use serde_json::Value;
use server::{Access, Server};
use std::collections::BTreeSet;

pub use server::BACK_ENDS;

/// The findings on one back end.
#[derive(Debug, Default)]
pub struct Findings {
    /// The number of edits that `drift` has reported.
    pub reported: usize,
    /// The number that the peer has.
    pub reported_by_peer: usize,
    /// The edits that neither has.
    pub missed_by_both: Vec<String>,
    /// The edits that only the peer has reported, and the false alarms.
    pub faults: Vec<String>,
}

/// An object that each tool has a copy of.
struct Object {
    number: usize,
    kind: &'static Kind,
    /// `None` if it stays as it is.
    edit: Option<&'static str>,
}

#[derive(Clone, Copy)]
enum Side {
    Formwork,
    Peer,
}

impl Object {
    /// A text with the name of a side's copy in place of `NAME`. No name is part of another.
    fn named(&self, text: &str, side: Side) -> String {
        let owner = match side {
            Side::Formwork => "ours",
            Side::Peer => "peer",
        };
        text.replace("NAME", &format!("{owner}{}x", self.number))
    }

    fn is_in(&self, lines: &[String], side: Side) -> bool {
        let name = self.named("NAME", side);
        lines.iter().any(|line| line.contains(&name))
    }
}

impl Comparison<'_> {
    /// Makes so many edits on one of the [`BACK_ENDS`], each to another object, and checks for drift once.
    pub fn edit_by_hand(&self, back_end: &str, seed: u64, edits: usize) -> Result<Findings, Error> {
        let server = Server::start(back_end)?;
        let access = server.access();
        let objects = draw(server.kinds(), seed, edits);
        let project = self.project_for(&access)?;
        std::fs::write(project.file("objects.yaml"), manifests(&objects, Side::Formwork))?;
        std::fs::write(project.file("main.pkl"), server.located(&forma(&access, &objects)))?;
        let run = |line| project.run(line, &access.variables, None);
        let applied = run("apply --yes")?;
        if applied.exit_code != Some(0) {
            return Err(format!("the apply failed:\n{}", applied.lines.join("\n")).into());
        }
        let peer = Peer::apply(&server, &access, &objects)?;

        let mut findings = Findings::default();
        let before = run("drift --detailed-exitcode")?;
        if before.exit_code != Some(0) {
            findings
                .faults
                .push(format!("`drift` is not green before any edit:\n{}", before.lines.join("\n")));
        }
        let mut commands = Vec::new();
        for object in &objects {
            let Some(edit) = object.edit else { continue };
            commands.push(object.named(edit, Side::Formwork));
            if !matches!(object.kind.declaration, Declaration::BuiltIn(_, _, None)) {
                commands.push(object.named(edit, Side::Peer));
            }
        }
        server.edit(&commands)?;
        findings.judge(&objects, &changed(&run("drift --json")?)?, &peer.changed()?);
        Ok(findings)
    }

    fn project_for(&self, access: &Access) -> Result<Project<'_>, Error> {
        let program = Program { path: self.formwork, plugins: self.plugins, without_law: None };
        if let Some(name) = access.plugin.strip_prefix("tf")
            && !self.plugins.join(access.plugin).exists()
        {
            let mirror = Terraform::locate()?.mirror_with(name)?;
            Project::new(program)?.prepare(&format!("provider add hashicorp/{name} --mirror"), &mirror)?;
        }
        let project = Project::new(program)?;
        project.init(&[access.plugin])?;
        Ok(project)
    }
}

impl Findings {
    fn judge(&mut self, objects: &[Object], ours: &[String], theirs: &[String]) {
        for object in objects {
            let is_reported = object.is_in(ours, Side::Formwork);
            let Some(edit) = object.edit else {
                if is_reported {
                    self.faults
                        .push(object.named("nobody has edited NAME, but it is reported", Side::Formwork));
                }
                continue;
            };
            let is_reported_by_peer = object.is_in(theirs, Side::Peer);
            self.reported += usize::from(is_reported);
            self.reported_by_peer += usize::from(is_reported_by_peer);
            match (is_reported, is_reported_by_peer) {
                (true, _) => {}
                (false, true) => self.faults.push(format!("only the peer reports `{edit}`")),
                (false, false) => self.missed_by_both.push(edit.to_owned()),
            }
        }
    }
}

/// An object for each edit, and an unedited one of each kind. No edit repeats before all have been drawn.
fn draw(kinds: &'static [Kind], seed: u64, edits: usize) -> Vec<Object> {
    let mut dice = Dice::new(seed);
    let mut drawn: Vec<_> = kinds.iter().map(|kind| (kind, None)).collect();
    let mut left = Vec::new();
    for _ in 0..edits {
        if left.is_empty() {
            left.extend(kinds.iter().flat_map(|kind| kind.edits.iter().map(move |edit| (kind, Some(*edit)))));
        }
        drawn.extend(dice.take(&mut left));
    }
    drawn.into_iter().enumerate().map(|(number, (kind, edit))| Object { number, kind, edit }).collect()
}

fn forma(access: &Access, objects: &[Object]) -> String {
    let mut imports: BTreeSet<String> = access.imports.iter().cloned().collect();
    let mut resources = BTreeSet::new();
    for object in objects {
        let resource = match object.kind.declaration {
            Declaration::Provider((type_name, attributes)) => {
                let (module, class) = class_of(type_name);
                imports.insert(format!(r#"import "@{module}.pkl" as {type_name}"#));
                let pairs = attributes.split("; ").filter_map(|attribute| attribute.split_once(" = "));
                let members: Vec<String> =
                    pairs.map(|(name, value)| format!("{} = {value}", property(name))).collect();
                format!(r#"new {type_name}.{class} {{ label = "NAME"; {} }}"#, members.join("; "))
            }
            Declaration::BuiltIn(class, members, _) => {
                format!(r#"new {class} {{ label = "NAME"; {members} }}"#)
            }
            // One source has all manifests.
            Declaration::Manifest(_) => {
                r#"new sources.Manifests { label = "all"; path = "objects.yaml"; namespace = "default" }"#
                    .to_owned()
            }
        };
        resources.insert(object.named(&resource, Side::Formwork));
    }
    format!(
        "{HEADER}\n{}\nforma {{\nnew formae.Stack {{ label = \"by-hand\" }}\n\
         new formae.Target {{ label = \"server\"; config = {} }}\n{}\n}}\n",
        Vec::from_iter(imports).join("\n"),
        access.config,
        Vec::from_iter(resources).join("\n")
    )
}

fn manifests(objects: &[Object], side: Side) -> String {
    let document = |object: &Object| match object.kind.declaration {
        Declaration::Manifest(text) => {
            Some(object.named(&format!("---\nmetadata: {{name: NAME}}\n{text}\n"), side))
        }
        _ => None,
    };
    objects.iter().filter_map(document).collect()
}

/// The labels of the resources that `drift --json` reports as changed.
fn changed(ran: &Ran) -> Result<Vec<String>, Error> {
    let printed = ran.lines.join("\n");
    // Warnings may come before and after the document.
    let lines = ran.lines.iter().skip_while(|line| !line.starts_with('{'));
    let rest = lines.map(String::as_str).collect::<Vec<_>>().join("\n");
    let report: Value =
        serde_json::Deserializer::from_str(&rest).into_iter().next().ok_or(printed.as_str())??;
    let stacks = report["stacks"].as_array().ok_or(printed.as_str())?;
    let resources = stacks.iter().filter_map(|stack| stack["resources"].as_array()).flatten();
    let read = resources.filter(|resource| resource["status"] != "unreadable");
    Ok(read.map(|resource| resource["logical_id"].to_string()).collect())
}
