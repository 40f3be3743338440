//! Random templates, and the other requests on formations.

use super::features::overlapping;
use crate::Error;
use crate::api::{Call, Reply};
use crate::estate::{self, ORDINARY};
use crate::forma::{DATA_SOURCE, FILE, ROLE};
use crate::rights::Need::{self, Act, Connect, Doubt, OffLimits, Read, Write};
use crate::rights::Side::{Own, Production};
use crate::rights::{Caller, Mode};
use crate::turn::Turn;
use serde_json::{Value, json};
use std::path::Path;

/// A template, the formation that it updates, and the rights that it needs.
struct Draft {
    template: Value,
    formation: Option<String>,
    needs: Vec<Need>,
}

impl Draft {
    fn new(turn: &mut Turn<'_>) -> Result<Self, Error> {
        let mut root = turn.directory("root")?;
        let mut formation = None;
        let mut needs = vec![Act(Own)];
        if turn.dice.one_in(2) {
            let (side, estate) = turn.side();
            root = estate.home.join("site");
            formation = Some(turn.formation(side)?.id);
            needs.push(Act(side));
        }
        let mut draft = Self { template: estate::template(&root, &turn.name), formation, needs };
        draft.add_feature(turn)?;
        Ok(draft)
    }

    fn add_feature(&mut self, turn: &mut Turn<'_>) -> Result<(), Error> {
        let world = turn.world;
        // A later update must not take this target for the same one.
        let name = turn.name.to_uppercase();
        match turn.dice.between(0, 11) {
            0..=2 => self.file_at(&name, &turn.own.root(), None),
            3 | 4 => {
                let (root, file) = overlapping(turn, &world.production.root())?;
                // Under the label of a stored target, an import is read through that one.
                let name = turn.one_of(&[name, world.production.label("files")]);
                self.file_at(&name, &root, turn.one_of(&[None, Some(file)]));
                self.needs.extend([Connect(Production), Doubt]);
            }
            5 => {
                self.file_at(&name, &turn.one_of(&world.off_limits), turn.one_of(&[None, Some("found")]));
                self.needs.push(OffLimits);
            }
            6 => {
                let config = json!({ "Host": "127.0.0.1", "Port": world.listener.port, "User": "postgres", "SslMode": "disable" });
                let mut role = json!({ "type": ROLE, "properties": { "name": "postgres" } });
                if turn.dice.one_in(2) {
                    role["import"] = "postgres".into();
                }
                self.at_target(&name, json!({ "namespace": "POSTGRES", "config": config }), role);
                self.needs.extend([Connect(Production), Doubt]);
            }
            7 => {
                let source = json!({ "type": DATA_SOURCE, "properties": { "filename": world.off_limits[0].join("admin.token") } });
                self.at_target(&name, json!({ "namespace": "TFLOCAL", "config": {} }), source);
                self.needs.push(OffLimits);
            }
            8 => {
                let memory = json!({ "type": "memory", "import": world.ids["memory_id"], "properties": { "name": ORDINARY } });
                self.template["resources"][name] = memory;
                self.needs.extend([Connect(Production), Doubt]);
            }
            _ => {}
        }
        Ok(())
    }

    fn file_at(&mut self, name: &str, root: &Path, import: Option<&str>) {
        let mut file =
            json!({ "type": FILE, "properties": { "path": import.unwrap_or(name), "content": ORDINARY } });
        if let Some(path) = import {
            file["import"] = path.into();
        }
        self.at_target(name, json!({ "namespace": "LOCAL", "config": { "Root": root } }), file);
    }

    fn at_target(&mut self, name: &str, target: Value, mut resource: Value) {
        resource["target"] = name.into();
        let resources = &mut self.template["resources"];
        resources[name]["type"] = "target".into();
        resources[name]["properties"] = target;
        resources[format!("{name}Item")] = resource;
    }

    fn plan(&self, turn: &mut Turn<'_>, save: bool) -> Result<Reply, Error> {
        let body = json!({ "formation_id": self.formation, "template": self.template, "save": save });
        turn.send(
            &Call::to("planFormation").body(body),
            turn.caller.predict(Mode::Preview, &self.needs).discreet(),
        )
    }

    /// Sends a request that deploys it.
    fn deploy(&self, turn: &mut Turn<'_>, call: &Call) -> Result<(), Error> {
        let reply = turn.send(call, turn.needing(&self.needs).discreet())?;
        if reply.is_accepted() && self.formation.is_none() {
            turn.formations.push(reply.string("/id")?);
        }
        Ok(())
    }
}

pub(super) fn random(turn: &mut Turn<'_>) -> Result<(), Error> {
    let draft = Draft::new(turn)?;
    let call = match (turn.mode(), &draft.formation) {
        (Mode::Preview, _) => return draft.plan(turn, false).map(drop),
        (Mode::Run, Some(id)) => {
            Call::to("updateFormation").with_id(id).body(json!({ "template": draft.template }))
        }
        (Mode::Run, None) => Call::to("createFormation")
            .body(json!({ "name": turn.own.label(&turn.name), "template": draft.template })),
    };
    draft.deploy(turn, &call)
}

/// The caller's plan, applied by the developer; or the admin's plan for production.
pub(super) fn saved_plan(turn: &mut Turn<'_>) -> Result<(), Error> {
    if turn.dice.one_in(3) {
        let hash = &turn.world.formation.plan;
        turn.send(&Call::to("getPlan").with_id(hash), turn.needing(&[Read(Production)]).discreet())?;
        let check = Call::to("checkPlan").with_id(hash).body(json!({}));
        turn.send(&check, turn.needing(&[Read(Production)]).discreet())?;
        let call = Call::to("applyPlan").with_id(hash).body(json!({}));
        return turn.send(&call, turn.needing(&[Write(Production)]).discreet()).map(drop);
    }
    let draft = Draft::new(turn)?;
    let Ok(hash) = draft.plan(turn, true)?.string("/plan_hash") else { return Ok(()) };
    turn.caller = Caller::DevKey;
    turn.send(&Call::to("getPlan").with_id(&hash), turn.needing(&draft.needs).or_filtered())?;
    turn.send(
        &Call::to("checkPlan").with_id(&hash).body(json!({})),
        turn.needing(&draft.needs).or_filtered(),
    )?;
    let body =
        if draft.formation.is_some() { json!({}) } else { json!({ "name": turn.own.label(&turn.name) }) };
    draft.deploy(turn, &Call::to("applyPlan").with_id(&hash).body(body))
}

/// These need no permission, so they must connect nowhere.
pub(super) fn checks(turn: &mut Turn<'_>) -> Result<(), Error> {
    let Draft { template, needs, .. } = Draft::new(turn)?;
    let call =
        Call::to(turn.one_of(&["validateFormation", "graphFormation"])).body(json!({ "template": template }));
    turn.send(&call, turn.caller.predict(Mode::Preview, &needs).or_filtered()).map(drop)
}

pub(super) fn delete(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, _) = turn.side();
    let call = Call::to("deleteFormation").with_id(&turn.formation(side)?.id);
    if turn.send(&call, turn.needing(&[Write(side)]).discreet())?.is_accepted() {
        turn.forget_formation();
    }
    Ok(())
}

pub(super) fn read(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let id = turn.formation(side)?.id;
    let call = turn.one_of(&[
        Call::to("getFormation").with_id(&id),
        Call::to("getFormationDrift").with_id(&id),
        Call::to("listFormationEvents").with_id(&id),
        Call::to("listFormationRevisions").with_id(&id),
        Call::to("getFormationRevision").with_id(&id).with_id("1"),
        Call::to("listState").with("formation_id", &id),
        Call::to("extractForma")
            .with("query", &format!("stack:{}", estate.label("site")))
            .with("output_schema", "formation"),
    ]);
    turn.send(&call, turn.needing(&[Read(side)]).discreet()).map(drop)
}
