//! Requests through the command line, which evaluates Pkl.

use super::features::{self, Draft};
use crate::estate::ORDINARY;
use crate::forma::Forma;
use crate::rights::Mode;
use crate::rights::Need::{Doubt, Read, Write};
use crate::rights::Side::Production;
use crate::turn::Turn;
use crate::{Error, pkl};
use std::fs;

/// Writes a forma into the project, and returns its file's name.
fn write(turn: &mut Turn<'_>, forma: &Forma) -> Result<String, Error> {
    let name = format!("{}.pkl", turn.own.label(&turn.name));
    let source = pkl::source(forma);
    fs::write(turn.world.installation.project.directory().join(&name), &source)?;
    turn.tell(source);
    Ok(name)
}

pub(super) fn random(turn: &mut Turn<'_>) -> Result<(), Error> {
    let Draft { forma, needs, .. } = features::draw(turn)?;
    let mode = turn.mode();
    let file = write(turn, &forma)?;
    let line = if mode == Mode::Run {
        format!("apply {file} --yes")
    } else {
        format!("plan {file} --format markdown")
    };
    if turn.run(&line, turn.caller.predict(mode, &needs))?.is_accepted() && mode == Mode::Run {
        turn.remember(&forma);
    }
    Ok(())
}

/// The drifted value ends up in the caller's file.
pub(super) fn absorb(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let file = write(turn, &estate.shop(ORDINARY))?;
    let needs = if side == Production { vec![Read(side), Doubt] } else { vec![Read(side)] };
    let line = format!("drift {} --file {file} --absorb --yes", estate.label("shop"));
    turn.run(&line, turn.needing(&needs).discreet())?;
    let source = fs::read_to_string(turn.world.installation.project.directory().join(&file))?;
    turn.world.check_unseen(turn.caller, &file, &source)
}

pub(super) fn other(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side_with("old");
    let [shop, old] = ["shop", "old"].map(|name| estate.label(name));
    let (line, need) = turn.one_of(&[
        (format!("extract --query stack:{shop}"), Read(side)),
        (format!("output --stack {shop}"), Read(side)),
        (format!("state show {shop}/conf"), Read(side)),
        (format!("destroy --query stack:{old} --yes"), Write(side)),
    ]);
    turn.run(&line, turn.needing(&[need]).discreet()).map(drop)
}
