//! Merges the objects that several sources need, such as the namespace of two Helm charts, into one resource for each
//! stack.

use super::Walk;
use crate::{Forma, Resource};
use formwork_core_model::{Diagnostic, ErrorCode, Expr, Json, Path, ProjectId, RefTarget, Span, StackKey};
use formwork_forma_model::expansion::Sharing;

/// A shared resource of a source.
pub(super) struct Member {
    /// Its position in the forma.
    pub(super) position: usize,
    pub(super) sharing: Sharing,
    /// The source's declaration.
    pub(super) span: Span,
}

impl Walk<'_, '_, '_> {
    /// Merges each shared resource into the one that represents the same object, which inherits its safeguards and
    /// its dependants.
    pub(super) fn merge_shared(&mut self, members: &[Member], forma: &mut Forma) {
        let mut merged = Vec::new();
        for member in members {
            let Some(position) = representative(member, members, &forma.resources) else { continue };
            let shared = forma.resources[member.position].clone();
            let kept = &mut forma.resources[position];
            let is_same =
                shared.properties.as_plain().is_some_and(|plain| kept.properties.as_plain() == Some(plain));
            if member.sharing == Sharing::Described && !is_same {
                let message = format!(
                    "The source `{}` does not change `{}`, which another declaration of the forma describes",
                    shared.group.as_deref().unwrap_or_default(),
                    shared.label
                );
                let place = self.place(member.span);
                self.push(Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message).at(place));
            }
            // Keep only the dependencies common to both sources: any other may itself depend on this object.
            if members.iter().any(|other| other.position == position) {
                kept.lifecycle.depends_on.retain(|on| shared.lifecycle.depends_on.contains(on));
            }
            if shared.safeguards.protect == Some(true) {
                kept.safeguards.protect = Some(true);
            }
            if shared.safeguards.retain == Some(true) {
                kept.safeguards.retain = Some(true);
            }
            redirect(&mut forma.resources, &shared, position, self.project);
            merged.push(member.position);
        }
        // From the last, so that the other positions stay valid.
        for position in merged.into_iter().rev() {
            forma.resources.remove(position);
            self.nodes.resources.remove(position);
            for (index, resource) in forma.resources.iter_mut().enumerate().skip(position) {
                resource.path = Path::of(["Resources"]).index(index);
            }
        }
    }
}

/// The position of the other resource that stands for a shared one. Shared resources of different stacks stay apart,
/// so that either stack can go first.
fn representative(member: &Member, members: &[Member], resources: &[Resource]) -> Option<usize> {
    let shared = &resources[member.position];
    let name = identifier(shared)?;
    let mut candidates = Vec::new();
    for (position, other) in resources.iter().enumerate() {
        if other.type_name != shared.type_name
            || other.target != shared.target
            || identifier(other).as_ref() != Some(&name)
        {
            continue;
        }
        let found = members.iter().find(|member| member.position == position);
        let sharing = found.map_or(Sharing::None, |member| member.sharing);
        // A label prefix tells a second resource apart, which may exist already.
        if sharing == Sharing::None || other.stack == shared.stack && other.label == shared.label {
            candidates.push((sharing, position));
        }
    }
    candidates.into_iter().min().map(|(_, position)| position).filter(|position| *position != member.position)
}

/// The value that names a resource's object, if that is known.
fn identifier(resource: &Resource) -> Option<Json> {
    let dotted = resource.schema.schema.identifier.strip_prefix("$.")?;
    let path = dotted.split('.').fold(Path::root(), |path, key| path.key(key));
    resource.properties.at(&path).and_then(Expr::into_plain)
}

/// Points the dependencies on a shared resource at the one that stands for it.
fn redirect(resources: &mut [Resource], shared: &Resource, position: usize, project: &ProjectId) {
    let old = address(shared, project);
    let new = address(&resources[position], project);
    // Objects are ordered by their kinds only within a stack.
    let is_elsewhere = resources[position].stack != shared.stack;
    for (index, resource) in resources.iter_mut().enumerate() {
        let needs_it = is_elsewhere && resource.group == shared.group && resource.stack == shared.stack;
        let depends_on = &mut resource.lifecycle.depends_on;
        if needs_it || depends_on.contains(&old) {
            depends_on.retain(|on| *on != old && *on != new);
            if index != position {
                depends_on.push(new.clone());
            }
        }
    }
}

/// The target of a reference to a resource.
fn address(resource: &Resource, project: &ProjectId) -> RefTarget {
    RefTarget::Resource {
        stack: Some(StackKey::new(project.clone(), &*resource.stack)),
        type_name: Some(resource.type_name.clone()),
        label: resource.label.clone(),
    }
}
