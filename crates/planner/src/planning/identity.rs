//! Rejects secrets in identifying properties, because ids and labels are stored, listed and shown in
//! plaintext.

use super::case::Case;
use super::draft::Draft;
use super::request_index::{Referent, RequestIndex};
use crate::change::{Bag, Member};
use crate::secrecy::Secrecy;
use formwork_model::{Diagnostic, DiagnosticCode, Path, Planned, PlannedLeaf, Ref, RefPath, Segment, Stored};

impl RequestIndex<'_> {
    /// The rules for which values of a resource are secret, given the properties that were last sent.
    pub(crate) fn secrecy<'s>(&'s self, case: &Case<'s, '_>, previous: Option<&'s Stored>) -> Secrecy<'s> {
        let rules = self.kind(case.node.kind).rules.as_ref();
        Secrecy {
            schema: case.schema,
            identity: rules.map_or(&[][..], |rules| rules.identity()),
            not_secret: rules.map_or(&[][..], |rules| rules.not_secret()),
            stored: previous.map(|sent| (sent, self.request.key)),
        }
    }
}

impl<'a> Draft<'_, 'a> {
    /// Rejects a secret in a property from which the provider derives the object's id.
    pub(crate) fn refuse_secret_identity(&mut self, case: &Case<'_, 'a>, bag: &Bag<'_>) {
        let Some(rules) = &self.world.kind(case.node.kind).rules else { return };
        let resource = case.resource();
        for path in rules.identity() {
            if !declared_at(bag, path).is_some_and(|value| self.is_secret(case, value)) {
                continue;
            }
            let full = resource.properties_path.join(path);
            let known = |found: &Diagnostic| found.code == DiagnosticCode::ExposedCredential;
            // A declaration may be resolved more than once; report the error only once.
            if self.found.errors().any(|found| known(found) && found.path == full) {
                continue;
            }
            let message = format!(
                "`{}.{path}` is a secret, but it identifies a `{}`: it would be stored and shown in \
                 plaintext",
                resource.label, resource.type_name
            );
            let place = self.world.request.desired.source_map.place(&full);
            let error = Diagnostic::error(DiagnosticCode::ExposedCredential, full, message).at(place);
            self.found.push(error.hint("use a value that is not secret"));
        }
    }

    /// Whether a value contains a secret or is derived from one.
    fn is_secret(&self, case: &Case<'_, 'a>, value: &Planned) -> bool {
        let mut found = false;
        value.for_each_leaf(&mut |_, leaf| {
            found |= match leaf {
                PlannedLeaf::Secret(_) | PlannedLeaf::Kept(_) => true,
                PlannedLeaf::Unknown { from, secret } => {
                    *secret || from.iter().any(|reference| self.refers_to_secret(case, reference))
                }
            };
        });
        found
    }

    /// Whether a reference points to a value that its type marks as secret.
    fn refers_to_secret(&self, case: &Case<'_, 'a>, reference: &Ref) -> bool {
        let path = match &reference.path {
            RefPath::Property(path) => path.clone(),
            RefPath::Output(name) => Path::root().key(name.clone()),
            RefPath::NativeId => return false,
        };
        let Some(Segment::Key(name)) = path.segments().first() else { return false };
        let rules = match self.world.find(case.node.stack, &reference.to) {
            Referent::Node(node) => self.world.kind(self.world.node(node).kind).rules.clone(),
            Referent::Row(row) => {
                let object = self.world.row_object(row);
                object.and_then(|(object, _)| self.world.request.catalog.get(&object.type_name))
            }
            Referent::Nothing | Referent::Several => None,
        };
        rules.is_some_and(|rules| {
            let secrecy = Secrecy::of_type(&*rules);
            secrecy.hides_strings(&path) || rules.capabilities().credential_outputs.contains(name)
        })
    }
}

/// The declared value at `path`, or the closest enclosing value that is not an object with leaves.
fn declared_at<'b>(bag: &'b Bag<'_>, path: &Path) -> Option<&'b Planned> {
    let (Segment::Key(first), rest) = path.segments().split_first()? else { return None };
    let (_, member) = bag.0.iter().find(|(name, _)| **name == **first)?;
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
