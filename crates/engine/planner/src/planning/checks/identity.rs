//! Rejects secrets in identifying properties, because ids and labels are stored, listed and shown in
//! plaintext, and in the strings of a target's configuration.

use super::Checks;
use crate::change::{DeclaredProperties, Member};
use crate::planning::case::DeclaredResource;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Planned, PlannedLeaf, Ref, Segment, Visibility};

impl<'a> Checks<'_, 'a> {
    /// Rejects a secret in a property from which the provider derives the object's id.
    pub(crate) fn reject_secret_identity(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        properties: &DeclaredProperties<'_>,
    ) {
        let resource = case.resource();
        for path in case.rules.identity() {
            if !declared_at(properties, path).is_some_and(|value| self.is_secret(case, value)) {
                continue;
            }
            let full = resource.properties_path.join(path);
            let known = |found: &Diagnostic| found.code == ErrorCode::ExposedCredential;
            // A declaration may be resolved more than once; report the error only once.
            if self.found.errors().any(|found| known(found) && found.path == full) {
                continue;
            }
            let message = format!(
                "`{}.{path}` is a secret, but it identifies a `{}`: it would be stored and shown in \
                 plaintext",
                resource.label, resource.type_name
            );
            let error = self.index.property_error(resource, path, ErrorCode::ExposedCredential, message);
            self.found.push(error.hint("use a value that is not secret"));
        }
    }

    /// Rejects a string in a target's configuration that embeds a reference which turns out to yield a secret. Only
    /// its digest would be stored, so the target could not be reached.
    pub(crate) fn reject_embedded_secret(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        properties: &DeclaredProperties<'_>,
    ) {
        let resource = case.resource();
        if !resource.is_target() {
            return;
        }
        resource.properties.for_each_leaf(&mut |path, leaf| {
            if leaf.parts().is_empty() {
                return;
            }
            // The target's type has rejected the references that are marked as secret.
            let mut references: Vec<Ref> = leaf.references().into_iter().cloned().collect();
            references.retain(|reference| reference.visibility == Visibility::Clear);
            let full = resource.properties_path.join(path);
            if declared_at(properties, path).is_some_and(|value| value.as_plain().is_none())
                && self.index.leads_to_secret(case.node.stack, &references)
                && self.found.errors().all(|found| found.path != full)
            {
                let message = format!(
                    "`{}.{path}` embeds a secret, but a secret in a target's configuration must be \
                     a whole value",
                    resource.label
                );
                let error = self.index.property_error(resource, path, ErrorCode::InvalidValue, message);
                self.found.push(error.hint("refer to a property that holds the whole value"));
            }
        });
    }

    /// Whether a value contains a secret or is derived from one.
    fn is_secret(&self, case: &DeclaredResource<'_, 'a>, value: &Planned) -> bool {
        value.leaves().any(|leaf| match leaf {
            PlannedLeaf::Secret(_) | PlannedLeaf::Kept(_) => true,
            PlannedLeaf::Unknown { from, secret } => {
                *secret || self.index.leads_to_secret(case.node.stack, from)
            }
        })
    }
}

/// The declared value at `path`, or the closest enclosing value that is not an object with leaves.
fn declared_at<'b>(properties: &'b DeclaredProperties<'_>, path: &Path) -> Option<&'b Planned> {
    let (Segment::Key(first), rest) = path.segments().split_first()? else { return None };
    let (_, member) = properties.0.iter().find(|(name, _)| **name == **first)?;
    let Member::Planned(value) = member else { return None };
    let mut at: &Planned = value;
    for segment in rest {
        at = match (at, segment) {
            (Planned::Object(members), Segment::Key(name)) => members.get(name)?,
            _ => break,
        };
    }
    Some(at)
}
