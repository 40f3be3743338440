//! Declares the resources that a patch has added, at the end of `forma { }`.

use super::Modules;
use super::edits::insertion;
use crate::Forma;
use crate::extract::write::fragment::{Fragments, Slot};
use formwork_absorb::{Change, Edit, Obstacle, difference};
use formwork_core_model::{Json, Segment, same};

impl Modules<'_> {
    /// The edit that declares the resource of a change.
    pub(super) fn addition(&self, change: Change<'_>) -> Result<Edit, Obstacle> {
        let forma = self.editable.forma;
        for syntax in (0..).zip(&forma.source_map.files).filter_map(|(number, _)| self.syntax(number)) {
            let Some(body) = syntax.forma() else { continue };
            let code = declaration(&self.fragments(syntax), forma, change)?;
            return Ok(insertion(syntax, body, None, &code));
        }
        Err(Obstacle::Foreign)
    }
}

/// The code of a resource, without the defaults of its class. Its lines are not indented.
fn declaration<'a>(fragments: &Fragments<'a>, forma: &Forma, change: Change<'a>) -> Result<String, Obstacle> {
    let resource = change.resource;
    let (target, properties) = change.addition().ok_or(Obstacle::NotLiteral)?;
    let class = fragments.class_of(&resource.type_name).ok_or(Obstacle::NotImported)?;
    let label = |text: &str| {
        let code = fragments.write(Slot::Resource(""), &Segment::Index(0), &Json::from(text), false);
        code.map(|code| format!("label = {}", code.value)).map_err(Obstacle::Unwritable)
    };
    let mut lines = vec![format!("new {class} {{"), label(&resource.label)?];
    if let Some(stack) = &resource.stack
        && forma.stacks.len() + forma.known_stacks.len() > 1
    {
        lines.push(format!("stack = new {{ {} }}", label(stack)?));
    }
    if !target.is_empty() && forma.targets.len() + forma.known_targets.len() > 1 {
        lines.push(format!("target = new {{ {} }}", label(target)?));
    }
    for (key, value) in properties.as_object().into_iter().flatten() {
        let segment = Segment::Key(key.as_str().into());
        let slot = fragments.within(Slot::Resource(&resource.type_name), properties, &segment);
        let Slot::Property(member) = slot else { continue };
        let is_default = member.has_default && same(&member.default, value);
        if member.settable && !is_default {
            lines.push(fragments.write(slot, &segment, value, true).map_err(Obstacle::Unwritable)?.member);
        }
    }
    lines.push("}".to_owned());
    Ok(lines.join("\n"))
}

/// Checks the resources that the changes add, and removes them from the edited forma, so that the rest can be compared.
pub(super) fn take_added(edited: &mut Forma, changes: &[Change<'_>]) -> Result<(), Obstacle> {
    let positions = super::verify::Positions::new(edited);
    let mut taken = Vec::new();
    for change in changes {
        let Some((target, properties)) = change.addition() else { continue };
        let at = positions.find(change.resource).ok_or(Obstacle::Ineffective)?;
        let added = &edited.resources[at];
        taken.push(at);
        let is_equal =
            added.properties.as_plain().is_some_and(|found| difference([properties; 2], found).is_none());
        if !is_equal || added.target.as_str() != target {
            return Err(Obstacle::Ineffective);
        }
    }
    taken.sort_unstable();
    taken.dedup();
    for at in taken.into_iter().rev() {
        edited.resources.remove(at);
    }
    Ok(())
}
