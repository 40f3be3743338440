//! Rejects a reference to an element or a member that its resource is known to lack.
//!
//! A whole property may be missing because no response has it, so only a part of one that is there counts.

use super::foreseen::{Foreseen, property};
use super::{RefValue, Resolver, descend, subtree};
use crate::change::View;
use crate::checksum::{SECRET_CONTENT, checksum_of};
use crate::opinion::is_within;
use crate::planning::request_index::{Referent, RequestIndex};
use formwork_core_model::module_call::{SECRET_MARKS, is_module};
use formwork_core_model::{Diagnostic, DiagnosticCode, Json, Object, Path, Ref, Segment, Stored, Visibility};

/// Why a reference has no value.
#[derive(Clone, Copy)]
enum Gap {
    /// Its list has only this many elements.
    Element(usize),
    Member,
    /// It names a secret output of a module, and is not opaque.
    Secret,
    /// It asks about the content of a file that has `secretContent`.
    SecretFile,
}

impl RequestIndex<'_> {
    /// Whether a reference asks for the content, size or checksum of a file that has `secretContent`.
    pub(crate) fn is_never_reported(&self, stack: usize, reference: &Ref) -> bool {
        let is_asked = |path: Path| {
            ["content", "contentBase64", "size", "sha256"].iter().any(|it| path == Path::of([*it]))
        };
        if !property(reference).is_some_and(is_asked) {
            return false;
        }
        let secret = Path::of([SECRET_CONTENT]);
        match self.find(stack, &reference.to) {
            Referent::Node(node) => {
                let resource = self.node(node).resource;
                checksum_of(&resource.type_name).is_some()
                    && resource.properties.at(&secret).is_some_and(|it| it.as_plain() != Some(&Json::Null))
            }
            Referent::Row(row) => self.row_object(row).is_some_and(|(object, _)| {
                checksum_of(&object.type_name).is_some()
                    && matches!(object.sent.at(&secret), Some(Stored::Leaf(_)))
            }),
            Referent::Nothing | Referent::Several => false,
        }
    }
}

impl Resolver<'_, '_> {
    /// Resolves a reference that has no fallback, and reports it if it is known to have no value.
    pub(super) fn required(&mut self, reference: &Ref, path: &Path) -> RefValue {
        let known = self.known(reference);
        let unreported = self.world.is_never_reported(self.stack, reference).then_some(Gap::SecretFile);
        if matches!(known, RefValue::Value(_)) && unreported.is_none() {
            return known;
        }
        // A response leaves out secret members.
        let counts = |gap: &Gap| reference.visibility == Visibility::Clear || matches!(gap, Gap::Element(_));
        let Some(gap) = unreported.or_else(|| self.gap_of(reference).filter(counts)) else { return known };
        let remedy = "correct the reference, or give it a fallback with `.orElse(…)`";
        let (why, hint) = match gap {
            Gap::Element(1) => ("does not exist: the list has 1 element".to_owned(), remedy),
            Gap::Element(count) => (format!("does not exist: the list has {count} elements"), remedy),
            Gap::Member => ("does not exist".to_owned(), remedy),
            Gap::Secret => ("is a secret".to_owned(), "add `.opaque` to the reference"),
            Gap::SecretFile => (
                "a file with `secretContent` never reports".to_owned(),
                "remove the reference, or give that file its secret as `content`, with `mode` 0600",
            ),
        };
        let message = format!("`{}.{path}` refers to `{reference}`, which {why}", self.resource.label);
        let full = self.resource.properties_path.join(path);
        let place = self.world.request.desired.source_map.place(&full);
        self.found
            .push(Diagnostic::error(DiagnosticCode::UnknownReference, full, message).at(place).hint(hint));
        RefValue::Unknown
    }

    fn gap_of(&self, reference: &Ref) -> Option<Gap> {
        let path = property(reference).filter(|it| it.segments().len() > 1)?;
        let (object, answered) = match self.world.find(self.stack, &reference.to) {
            Referent::Node(node) => {
                let (outcome, opinion) = (self.outcome(node)?, self.foreseen.get(&node));
                if let Some(values) = opinion.and_then(|it| it.values.as_ref()) {
                    return gap(values, path.segments(), 1);
                }
                match self.foresee(node, reference) {
                    Foreseen::Value(_) => return self.gap_after_update(node, &path),
                    Foreseen::Nothing if !outcome.settled => return None,
                    Foreseen::Nothing | Foreseen::Unchanged => self.world.object_of(node)?,
                }
            }
            Referent::Row(row) => self.world.row_object(row)?,
            Referent::Nothing | Referent::Several => return None,
        };
        gap_in(object, answered, &path)
    }

    /// The gap in the new value that a provider has planned.
    fn gap_after_update(&self, node: u32, path: &Path) -> Option<Gap> {
        let change = self.foreseen.get(&node)?.changes.iter().find(|it| is_within(path, &it.path))?;
        if change.unknown || change.secret {
            return None;
        }
        let after = Stored::Plain(change.after.clone().unwrap_or_default());
        let found = gap(&after, &path.segments()[change.path.segments().len()..], 0)?;
        // Only a module's plan has every member of a value.
        let is_whole = is_module(&self.world.node(node).resource.type_name);
        (is_whole || matches!(found, Gap::Element(_))).then_some(found)
    }
}

/// The gap in the properties of an object that stays as it is.
fn gap_in(object: &Object, answered: &Stored, path: &Path) -> Option<Gap> {
    let segments = path.segments();
    let found = gap(answered, segments, 1)?;
    let mark = [Segment::Key(SECRET_MARKS.into()), segments.get(1)?.clone()];
    if is_module(&object.type_name) && subtree(answered, &mark).is_some() {
        return Some(Gap::Secret);
    }
    let has = |stored: &Stored| subtree(stored, segments).is_some();
    // A read may omit a member that the step would take from an earlier response, or from what was sent.
    let is_stored =
        has(&object.echo) || has(&object.sent) || object.observed.as_ref().is_some_and(|(seen, _)| has(seen));
    let has_shrunk = matches!(found, Gap::Element(_)) && has(&object.echo);
    (has_shrunk || !is_stored).then_some(found)
}

/// The gap at which a path ends early, after at least `least` segments. Nothing is known of the inside of a secret.
fn gap(values: &Stored, segments: &[Segment], least: usize) -> Option<Gap> {
    let at = |end: usize| Some((end, descend(View::of(values), &segments[..end])?));
    let (end, last) = (least..=segments.len()).rev().find_map(at)?;
    match last {
        _ if end == segments.len() => None,
        View::Digest(_) | View::Unknown => None,
        View::Json(Json::Array(items)) => Some(Gap::Element(items.len())),
        View::Array(items) => Some(Gap::Element(items.len())),
        View::Json(_) | View::Object(_) => Some(Gap::Member),
    }
}
