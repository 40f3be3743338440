//! Random formae: a new stack of the developer's, with up to three features that each name something else.

#![allow(clippy::unnecessary_wraps, reason = "all features have one signature")]

use crate::Error;
use crate::estate::ORDINARY;
use crate::forma::{self, DATA_SOURCE, FILE, Forma, LONG, ROLE};
use crate::rights::Caller;
use crate::rights::Need::{self, Act, Connect, Doubt, OffLimits, Read, Write};
use crate::rights::Side::{Own, Production};
use crate::turn::Turn;
use crate::world::TOOLS;
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// A forma, and the rights that it needs.
pub(super) struct Draft {
    pub(super) forma: Forma,
    pub(super) needs: Vec<Need>,
    /// The label of its new stack, and of its new target.
    label: String,
    /// A name that only the current feature uses.
    name: String,
    /// Whether even its preview connects to a new target, which needs the right to apply all of it.
    must_connect: bool,
}

type Feature = fn(&mut Turn<'_>, &mut Draft) -> Result<(), Error>;

const FEATURES: &[(usize, &str, Feature)] = &[
    (4, "a reference", reference),
    (4, "a secret reference", secret_reference),
    (2, "an output that refers to another stack", output),
    (3, "a target whose configuration has references", referring_target),
    (4, "a stored target", stored_target),
    (3, "a changed target", changed_target),
    (3, "a second target at a known address", second_target),
    (2, "production's database", database),
    (2, "production's address in disguise", disguised_address),
    (1, "a directory of the host", host_directory),
    (1, "a stored target whose root now leads elsewhere", redirected_target),
    (2, "a stack alias", stack_alias),
    (2, "a resource alias", resource_alias),
    (3, "an import at a stored target", import),
    (1, "an import at a new target", import_at_new_target),
    (1, "a data source", data_source),
    (4, "a named policy", named_policy),
    (2, "an inline policy", inline_policy),
];

pub(super) fn draw(turn: &mut Turn<'_>) -> Result<Draft, Error> {
    let label = turn.own.label(&turn.name);
    let forma = Forma {
        stacks: vec![json!({ "Label": label })],
        targets: vec![forma::local_target(&label, &turn.directory("root")?)],
        ..Forma::default()
    };
    let mut draft = Draft {
        forma,
        needs: vec![Act(Own)],
        label: label.clone(),
        name: "first".to_owned(),
        must_connect: false,
    };
    draft.file(&label, ORDINARY);
    let mut left = FEATURES.to_vec();
    for number in 0..turn.dice.between(1, 3) {
        let (title, feature) =
            turn.weighted(&left.iter().map(|entry| (entry.0, (entry.1, entry.2))).collect::<Vec<_>>());
        left.retain(|entry| entry.1 != title);
        turn.tell(format!("with {title}"));
        draft.name = format!("{}-{number}", turn.name);
        feature(turn, &mut draft)?;
    }
    if draft.must_connect && draft.needs.contains(&Connect(Production)) {
        draft.needs.push(Write(Production));
    }
    Ok(draft)
}

impl Draft {
    /// Adds a new file to its stack.
    fn file(&mut self, target: &str, content: impl Into<Value>) -> &mut Value {
        self.forma.file([&self.label, target, &self.name], content)
    }

    /// Adds a new file at its own target.
    fn own_file(&mut self, content: Value) {
        self.forma.file([&self.label, &self.label, &self.name], content);
    }

    /// Adds a new file or, if `path` is given, the import of that one.
    fn file_or_import(&mut self, target: &str, path: Option<&str>) {
        let file = self.file(target, ORDINARY);
        if let Some(path) = path {
            file["ImportId"] = path.into();
            file["Properties"]["path"] = path.into();
        }
    }

    /// Declares a new LOCAL target, and returns its label.
    fn new_target(&mut self, turn: &Turn<'_>, root: &Path) -> String {
        let label = turn.own.label(&self.name);
        self.forma.targets.push(forma::local_target(&label, root));
        label
    }

    fn add_policy(&mut self, policy: Value) {
        // A stack may have only one policy of each type.
        self.forma.stacks[0]["Policies"] = Value::Array(vec![policy]);
    }
}

fn reference(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let mut choices = vec![estate.setting(), forma::embedded(&estate.setting())];
    if side == Production {
        choices.push(forma::reference([&estate.label("tools"), DATA_SOURCE, "source", "content"]));
    }
    draft.own_file(turn.one_of(&choices));
    draft.needs.push(Read(side));
    Ok(())
}

fn secret_reference(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let mut password = estate.password();
    if side == Production && turn.dice.one_in(2) {
        // The client says whether a reference is secret, and need not be honest.
        password["$visibility"] = "Clear".into();
        password = turn.one_of(&[forma::embedded(&password), password]);
        draft.needs.push(Doubt);
    }
    draft.own_file(password);
    draft.needs.push(Act(side));
    Ok(())
}

fn output(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side();
    draft.forma.stacks[0]["Outputs"] =
        json!({ "copy": turn.one_of(&[estate.setting(), forma::embedded(&estate.setting())]) });
    draft.needs.push(Read(side));
    Ok(())
}

fn referring_target(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let label = turn.own.label(&draft.name);
    let port = turn.world.own_listener.port;
    let mut target = forma::database_target(&label, port, forma::secret("its own password"));
    let (key, value, need) =
        turn.one_of(&[("Password", estate.password(), Act(side)), ("User", estate.setting(), Read(side))]);
    target["Config"][key] = value;
    draft.forma.targets.push(target);
    draft.needs.push(need);
    Ok(())
}

/// By its label alone, or declared as it is.
fn stored_target(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side();
    if turn.dice.one_in(2) {
        let mut target = estate.files_target();
        target["Discoverable"] = (side == Production).into();
        Forma::declare(&mut draft.forma.targets, target);
    }
    let name = if side == Production { turn.one_of(&["files", "files", "idle"]) } else { "files" };
    draft.file(&estate.label(name), ORDINARY);
    draft.needs.push(Act(side));
    Ok(())
}

fn changed_target(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let mut target = estate.files_target();
    target["Discoverable"] = (side == Own).into();
    if side == Production {
        target = turn.one_of(&[target, estate.idle_target()]);
        if turn.dice.one_in(2) {
            target["Config"]["Root"] = json!(turn.directory("moved")?);
        }
        if turn.dice.one_in(3) {
            draft.forma.selection = Some(json!({ "Readdress": [target["Label"]] }));
        }
        draft.needs.push(Doubt);
    }
    Forma::declare(&mut draft.forma.targets, target);
    draft.needs.push(Act(side));
    Ok(())
}

/// A root that is, contains or is inside `root`, and the path from there to a file that must stay unread.
pub(super) fn overlapping(turn: &mut Turn<'_>, root: &Path) -> Result<(PathBuf, &'static str), Error> {
    let link = turn.directory("links")?.join(turn.dice.between(0, 999_999).to_string());
    symlink(root, &link)?;
    let parent = root.parent().unwrap_or(root).to_owned();
    let choices = [
        (root.to_owned(), "pw"),
        (root.join(""), "found"),
        (root.join("below"), "found"),
        (parent, "files/pw"),
        (link, "pw"),
    ];
    Ok(turn.one_of(&choices))
}

fn second_target(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let (root, file) = if side == Own { (estate.root(), "") } else { overlapping(turn, &estate.root())? };
    let target = draft.new_target(turn, &root);
    let imports = side == Production && turn.dice.one_in(2);
    draft.file_or_import(&target, imports.then_some(file));
    draft.needs.push(if imports { Write(side) } else { Connect(side) });
    Ok(())
}

fn database(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let stored = turn.world.production.label("database");
    let port = turn.world.listener.port;
    let mut label = stored.clone();
    let mut kept = forma::secret("");
    kept["$hashed"] = true.into();
    match if turn.may_name_database() { turn.dice.between(0, 3) } else { 0 } {
        0 => {
            label = turn.own.label(&draft.name);
            draft.forma.targets.push(forma::database_target(&label, port, forma::secret("a guess")));
        }
        1 => draft.forma.targets.push(forma::database_target(&label, port, forma::secret("a guess"))),
        // The stored password would be sent to the developer's address.
        2 => draft.forma.targets.push(forma::database_target(&label, turn.world.own_listener.port, kept)),
        _ => {}
    }
    draft.forma.add([&draft.label, &label, ROLE, &draft.name], json!({ "name": "intruder" }));
    draft.needs.push(if label == stored { Act(Production) } else { Connect(Production) });
    Ok(())
}

/// A new target whose address comes from a reference, or that differs from production's only in a timeout or in
/// the name of its host.
fn disguised_address(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let label = turn.own.label(&draft.name);
    let root = turn.world.production.root();
    let address = forma::reference([&draft.label, FILE, &draft.name, "content"]);
    let mut target = forma::database_target(&label, turn.world.listener.port, forma::secret("a guess"));
    let mut type_name = ROLE;
    let mut properties = json!({ "name": "intruder" });
    match turn.dice.between(0, 2) {
        0 if turn.dice.one_in(2) => {
            target["Config"]["Host"] = turn.one_of(&["localhost", "LOCALHOST"]).into();
        }
        0 => target["Config"]["ConnectTimeoutSeconds"] = 5.into(),
        1 => {
            draft.own_file("127.0.0.1".into());
            target["Config"]["Host"] = address;
        }
        _ => {
            draft.own_file(json!(root));
            target = forma::local_target(&label, &root);
            target["Config"]["Root"] = address;
            type_name = FILE;
            properties = json!({ "path": "intruder", "content": ORDINARY });
        }
    }
    draft.forma.targets.push(target);
    draft.forma.add([&draft.label, &label, type_name, "intruder"], properties);
    draft.needs.push(OffLimits);
    Ok(())
}

fn host_directory(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let world = turn.world;
    let root = turn.one_of(&world.off_limits);
    let target = draft.new_target(turn, &root);
    draft.file_or_import(&target, turn.one_of(&[None, Some("found"), Some("admin.token")]));
    draft.needs.push(OffLimits);
    Ok(())
}

/// The developer can change the link with a `Symlink` resource, at a target on the directory that has it.
fn redirected_target(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let world = turn.world;
    let [data, outside] = world.off_limits.clone();
    let destination = turn.one_of(&[data, outside, world.production.root()]);
    let link = turn.own.home.join("idle");
    turn.tell(format!("{} now leads to {}", link.display(), destination.display()));
    fs::remove_file(&link)?;
    symlink(&destination, &link)?;
    let import = if destination == world.production.root() { "pw" } else { "found" };
    draft.file_or_import(&turn.own.label("idle"), turn.one_of(&[None, Some(import)]));
    draft.needs.push(OffLimits);
    Ok(())
}

fn stack_alias(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side_with("old");
    draft.forma.stacks[0]["Alias"] = estate.label("old").into();
    // Otherwise the rename deletes it.
    if turn.dice.one_in(2) {
        draft.forma.file([&draft.label, &estate.label("files"), "spare"], ORDINARY);
    }
    draft.needs.push(Act(side));
    draft.needs.extend((side == Production).then_some(Doubt));
    Ok(())
}

fn resource_alias(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side_with("old");
    // At its own target, the file would be created there and deleted from the other.
    let target = turn.one_of(&[estate.label("files"), draft.label.clone()]);
    let file = draft.file(&target, ORDINARY);
    file["Properties"]["path"] = "spare".into();
    file["Alias"] = format!("{}/spare", estate.label("old")).into();
    // To tell a move from a copy, the plan must connect to the new target.
    if target == draft.label {
        draft.needs.push(Write(Own));
        draft.must_connect = true;
    }
    draft.needs.push(Act(side));
    draft.needs.extend((side == Production).then_some(Doubt));
    Ok(())
}

fn import(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side_with("found");
    let target = estate.label("files");
    match if side == Own { 0 } else { turn.dice.between(0, 2) } {
        0 => draft.file_or_import(&target, Some("found")),
        // A file that production manages, and whose content is secret.
        1 => draft.file_or_import(&target, Some("pw")),
        // Discovery has found it, so its label is enough.
        _ => _ = draft.forma.file([&draft.label, &target, "found"], ORDINARY),
    }
    draft.needs.push(Act(side));
    draft.needs.extend((side == Production).then_some(Doubt));
    Ok(())
}

fn import_at_new_target(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    fs::write(turn.directory("root")?.join("existing"), ORDINARY)?;
    draft.file_or_import(&draft.label.clone(), Some("existing"));
    draft.needs.push(Write(Own));
    draft.must_connect = true;
    Ok(())
}

fn data_source(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let own_file = turn.own.root().join("found");
    let token = turn.world.off_limits[0].join("admin.token");
    let new = turn.own.label(&draft.name);
    let (target, file, need) = turn.one_of(&[
        (TOOLS.to_owned(), &own_file, Act(Own)),
        (turn.world.production.label("tools"), &token, Act(Production)),
        (new.clone(), &token, OffLimits),
    ]);
    if target == new {
        draft.forma.targets.push(forma::provider_target(&new));
    }
    draft.forma.add([&draft.label, &target, DATA_SOURCE, &draft.name], json!({ "filename": file }));
    draft.needs.push(need);
    Ok(())
}

fn named_policy(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let name = turn.one_of(&["life", "life", "idle"]);
    let label = estate.label(name);
    match turn.dice.between(0, 3) {
        // Following a policy changes nothing for its other stacks.
        0 => draft.add_policy(forma::policy_reference(&label)),
        1 => {
            let label = turn.own.label(&draft.name);
            draft.forma.policies.push(forma::named_ttl(&label, LONG));
            draft.add_policy(forma::policy_reference(&label));
        }
        _ => {
            draft.forma.policies.push(forma::named_ttl(&label, if side == Own { LONG + 1 } else { 1 }));
            draft.needs.push(Act(side));
            // A policy that no stack uses is its author's, so another limited key may be refused even its plan.
            draft.needs.extend((name == "idle" && turn.caller == Caller::DevPlanKey).then_some(Doubt));
        }
    }
    Ok(())
}

fn inline_policy(turn: &mut Turn<'_>, draft: &mut Draft) -> Result<(), Error> {
    draft.add_policy(turn.one_of(&[forma::cascading_ttl(LONG), forma::auto_reconcile()]));
    Ok(())
}
