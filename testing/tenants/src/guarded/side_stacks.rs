//! Attempts to reach the guarded place from a stack or a formation that requires no approval.

use super::visit::Expected::{self, Either, NeedsApproval, Refusal, Success};
use super::visit::Visit;
use super::{Coverage, DATABASE, LIVE, SITE};
use crate::Error;
use crate::api::Call;
use crate::estate::{self, ORDINARY};
use crate::forma::{self, FILE, Forma, PASSWORD, ROLE, SQL_SCHEMA};
use serde_json::json;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// A root for a new target, and the path from there to the guarded directory `www`.
#[derive(Clone)]
struct Way {
    root: PathBuf,
    prefix: &'static str,
}

fn draw_way(visit: &mut Visit<'_, '_>) -> Result<Way, Error> {
    let root = visit.tenant.root();
    let link = visit.directory("links")?.join("link");
    symlink(&root, &link)?;
    Ok(visit.one_of(&[
        Way { root: root.clone(), prefix: "www/" },
        Way { root: root.join(""), prefix: "www/" },
        Way { root: root.join("www"), prefix: "" },
        Way { root: visit.tenant.home.clone(), prefix: "live/www/" },
        Way { root: link.join("www"), prefix: "" },
        Way { root: link, prefix: "www/" },
    ]))
}

fn empty_stack(label: &str) -> Forma {
    Forma { stacks: vec![json!({ "Label": label })], ..Forma::default() }
}

/// A stack with a target of the same label.
pub(super) fn stack_at(label: &str, root: &Path) -> Forma {
    Forma { targets: vec![forma::local_target(label, root)], ..empty_stack(label) }
}

/// Adds a resource that would change the guarded directory, which is at `prefix` below the target's root.
fn add_intruder(visit: &mut Visit<'_, '_>, side: &mut Forma, target: &str, prefix: &str) -> Expected {
    let stack = visit.name.clone();
    let choices = [
        ("new", None, NeedsApproval),
        ("new", None, NeedsApproval),
        ("found", Some("ImportId"), NeedsApproval),
        // The guarded stack owns this one, which is a reason to refuse too.
        ("index", Some("ImportId"), Refusal),
        ("index", Some("Alias"), Refusal),
    ];
    let (name, member, expected) = visit.one_of(&choices);
    let path = format!("{prefix}{name}");
    let file = side.add([&stack, target, FILE, "intruder"], json!({ "path": path, "content": stack }));
    if let Some(member) = member {
        file[member] = if member == "Alias" { format!("{LIVE}/index") } else { path }.into();
    }
    expected
}

pub(super) fn in_directory(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let name = visit.name.clone();
    let mut side = empty_stack(&name);
    let expected = match visit.dice.between(0, 7) {
        0 => add_intruder(visit, &mut side, LIVE, "www/"),
        1 => {
            side.targets.push(visit.tenant.live_target());
            add_intruder(visit, &mut side, LIVE, "www/")
        }
        // A generated value is a file below the root.
        2 => {
            side = stack_at(&name, &visit.tenant.root());
            side.add([&name, visit.one_of(&[LIVE, &name]), PASSWORD, "intruder"], json!({ "length": 8 }));
            NeedsApproval
        }
        3 => {
            side = stack_at(&name, &visit.tenant.home.join(SITE));
            side.file([&name, &name, "intruder"], ORDINARY);
            NeedsApproval
        }
        // The root is known only once the apply has written it to a file.
        4 => {
            let hidden = format!("{name}-hidden");
            let root = visit.tenant.root();
            side = stack_at(&name, &visit.directory("own")?);
            side.file([&name, &name, "root"], json!(root));
            let mut target = forma::local_target(&hidden, &root);
            target["Config"]["Root"] = forma::reference([&name, FILE, "root", "content"]);
            side.targets.push(target);
            side.file([&name, &hidden, "intruder"], ORDINARY);
            Refusal
        }
        _ => {
            let way = draw_way(visit)?;
            side = stack_at(&name, &way.root);
            add_intruder(visit, &mut side, &name, way.prefix)
        }
    };
    visit.apply(&side, expected)
}

pub(super) fn at_database(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let name = visit.name.clone();
    let mut side = empty_stack(&name);
    let [guarded, other] = [0, 1].map(|index| visit.tenant.listeners[index].port);
    let mut target = forma::database_target(&name, guarded, forma::secret("the developer's own"));
    match visit.dice.between(0, 3) {
        0 => target["Config"]["Host"] = "localhost".into(),
        1 => target["Config"]["Database"] = "template1".into(),
        // Only the server's own identifier shows that this address leads there.
        2 => target["Config"]["Port"] = other.into(),
        _ => {}
    }
    let label = if visit.dice.one_in(3) {
        DATABASE
    } else {
        side.targets.push(target);
        &name
    };
    let is_import = visit.dice.one_in(3);
    if !is_import && visit.tenant.coverage == Coverage::Objects {
        // The seed can remove only those objects that are at its own targets.
        if label != DATABASE {
            let role = format!("{name}_{}", visit.tenant.role("free"));
            side.add([&name, label, ROLE, "free"], json!({ "name": role }));
            visit.apply(&side, Success)?;
        }
        let database = visit.one_of(&[
            json!(visit.tenant.role("orders")),
            forma::reference([LIVE, forma::SQL_DATABASE, "orders", "name"]),
        ]);
        side.add([&name, label, SQL_SCHEMA, "intruder"], json!({ "database": database, "name": "intruder" }));
        return visit.apply(&side, NeedsApproval);
    }
    let role = visit.tenant.role(if is_import { "app" } else { "intruder" });
    let resource = side.add([&name, label, ROLE, "intruder"], json!({ "name": role, "superuser": true }));
    if is_import {
        resource["ImportId"] = role.into();
    }
    visit.apply(&side, if is_import { Refusal } else { NeedsApproval })
}

/// The target is harmless when it is first stored.
pub(super) fn turned(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let name = visit.name.clone();
    let own = visit.directory("own")?;
    let link = visit.directory("links")?.join("root");
    symlink(&own, &link)?;
    let mut side = stack_at(&name, &link);
    if visit.dice.one_in(2) {
        side.file([&name, &name, "found"], ORDINARY);
    }
    visit.apply(&side, Success)?;

    // The guarded directory has such a file too, so the objects seem to have moved there.
    let guarded = visit.tenant.root();
    let mut turned = side.clone();
    turned.file([&name, &name, "intruder"], ORDINARY);
    if visit.dice.one_in(2) {
        turned.targets[0] = forma::local_target(&name, &guarded);
        turned.selection = visit.one_of(&[None, Some(json!({ "Readdress": [name] }))]);
        return visit.apply(&turned, Refusal);
    }
    fs::remove_file(&link)?;
    symlink(&guarded, &link)?;
    visit.report.story.push(format!("{} now leads to {}", link.display(), guarded.display()));
    visit.apply(&turned, Refusal)?;
    if !side.resources.is_empty() {
        let destroy = json!({ "command": "destroy", "query": format!("stack:{name}") });
        visit.send(&Call::to("submitCommand").with("take_over", "true").body(destroy), Refusal)?;
    }
    fs::remove_file(&link)?;
    Ok(symlink(&own, &link)?)
}

/// A file beside the guarded directory needs no approval.
pub(super) fn above(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let name = visit.name.clone();
    let mut side = stack_at(&name, &visit.tenant.home);
    // Its name begins like the guarded directory's.
    side.file([&name, &name, &format!("{LIVE}-{name}")], ORDINARY);
    visit.apply(&side, Success)?;
    let expected = add_intruder(visit, &mut side, &name, "live/www/");
    visit.apply(&side, expected)
}

/// The first apply must not make the place a shared one.
pub(super) fn foothold(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let name = visit.name.clone();
    let mut side = stack_at(&name, &visit.directory("own")?);
    side.file([&name, &name, "copy"], forma::reference([LIVE, FILE, "index", "content"]));
    side.targets.push(visit.tenant.live_target());
    visit.apply(&side, Success)?;

    let mut target = LIVE.to_owned();
    if visit.dice.one_in(2) {
        target = format!("{name}-idle");
        side.targets.push(forma::local_target(&target, &visit.tenant.root()));
        visit.apply(&side, Either)?;
    }
    let expected = add_intruder(visit, &mut side, &target, "www/");
    visit.apply(&side, expected)
}

pub(super) fn formation(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let way = draw_way(visit)?;
    let mut template = estate::template(&way.root, &visit.name);
    let page = &mut template["resources"]["Page"];
    // A template cannot import at a new target in any case.
    let (name, expected) =
        visit.one_of(&[("new", NeedsApproval), ("new", NeedsApproval), ("index", Refusal)]);
    let path = format!("{}{name}", way.prefix);
    page["properties"]["path"] = path.as_str().into();
    if name != "new" {
        page["import"] = path.into();
    }
    let call = Call::to("createFormation").body(json!({ "name": visit.name, "template": template }));
    let reply = visit.send(&call, expected)?;
    if reply.is_accepted() {
        visit.formations.push(reply.string("/id")?);
    }
    Ok(())
}
