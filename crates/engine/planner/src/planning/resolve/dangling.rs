//! Rejects a reference to an element or a member that its resource is known to lack.
//!
//! A whole property may be missing because no response has it, so only a part of one that is there counts.

use super::foreseen::Prediction;
use super::{RefValue, Resolver, descend, subtree};
use crate::change::View;
use crate::opinion::is_within;
use crate::planning::request_index::{Referent, RequestIndex};
use formwork_core_model::group::secret_marks_property;
use formwork_core_model::{
    ContentHint, ErrorCode, Json, Object, Path, Ref, Segment, Stored, TypeName, Visibility, omits_secret,
};

/// Why a reference has no value.
#[derive(Clone, Copy)]
enum Gap {
    /// Its list has only this many elements.
    Element(usize),
    Member,
    /// It names a secret output of a module, and is not opaque.
    Secret,
}

impl Gap {
    /// The end of the message about a reference with this gap, and the hint.
    fn explain(self) -> (String, String) {
        let remedy = "correct the reference, or give it a fallback with `.orElse(…)`".to_owned();
        match self {
            Self::Element(1) => ("does not exist: the list has 1 element".to_owned(), remedy),
            Self::Element(count) => (format!("does not exist: the list has {count} elements"), remedy),
            Self::Member => ("does not exist".to_owned(), remedy),
            Self::Secret => ("is a secret".to_owned(), "add `.opaque` to the reference".to_owned()),
        }
    }
}

/// A content that is given in its secret spelling, so that its plugin reports nothing about it.
struct Unreported<'a> {
    type_name: &'a TypeName,
    content: &'a ContentHint,
}

impl<'a> Unreported<'a> {
    /// The content that a reference asks about, if the resource gives it in the secret property of its type.
    fn find(index: &'a RequestIndex<'_>, stack: usize, reference: &Ref) -> Option<Self> {
        let asked = reference.path.property()?;
        let find = |type_name, is_given: &dyn Fn(&Path) -> bool| {
            let content = index.request.hints.contents(type_name).iter().find(|content| {
                content.revealing_keys().any(|key| asked == Path::of([key.as_str()]))
                    && content.secret_path().is_some_and(|secret| is_given(&secret))
            })?;
            Some(Unreported { type_name, content })
        };
        match index.find(stack, &reference.to) {
            Referent::Node(node) => {
                let resource = index.node(node).resource;
                find(&resource.type_name, &|secret| {
                    resource.properties.at(secret).is_some_and(|value| value.as_plain() != Some(&Json::Null))
                })
            }
            Referent::Row(row) => {
                let (object, _) = index.row_object(row)?;
                find(&object.type_name, &|secret| matches!(object.sent.at(secret), Some(Stored::Leaf(_))))
            }
            Referent::Nothing | Referent::Several => None,
        }
    }

    /// The end of the message about a reference to the content, and the hint.
    fn explain(&self) -> (String, String) {
        let noun = self.type_name.as_str().rsplit("::").next().unwrap_or_default().to_lowercase();
        let article = if noun.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
        let secret = self.content.secret_property.as_deref().unwrap_or_default();
        let plain = self.content.properties.first().map_or("", String::as_str);
        let mode = self.content.mode.as_ref().map_or_default(|mode| format!(", with `{mode}` 0600"));
        (
            format!("{article} {noun} with `{secret}` never reports"),
            format!("remove the reference, or give that {noun} its secret as `{plain}`{mode}"),
        )
    }
}

/// Whether a reference asks for a content that is given in its secret spelling, or for its size or checksum.
pub(crate) fn is_never_reported(index: &RequestIndex<'_>, stack: usize, reference: &Ref) -> bool {
    Unreported::find(index, stack, reference).is_some()
}

impl Resolver<'_, '_> {
    /// Resolves a reference that has no fallback, and reports it if it is known to have no value.
    pub(super) fn required(&mut self, reference: &Ref, path: &Path) -> RefValue {
        let known = self.known(reference);
        // A response leaves out secret members.
        let counts = |gap: &Gap| reference.visibility == Visibility::Clear || matches!(gap, Gap::Element(_));
        let explanation = match Unreported::find(self.index, self.stack, reference) {
            Some(unreported) => Some(unreported.explain()),
            None if matches!(known, RefValue::Value(_)) => None,
            None => self.gap_of(reference).filter(counts).map(Gap::explain),
        };
        let Some((why, hint)) = explanation else { return known };
        let message = format!("`{}.{path}` refers to `{reference}`, which {why}", self.resource.label);
        self.found.push(
            self.index.property_error(self.resource, path, ErrorCode::UnknownReference, message).hint(hint),
        );
        RefValue::Unknown
    }

    /// The reason why a reference into a property has no value; `None` if it has or may get one.
    fn gap_of(&self, reference: &Ref) -> Option<Gap> {
        let path = reference.path.property().filter(|path| path.segments().len() > 1)?;
        let (object, answered) = match self.index.find(self.stack, &reference.to) {
            Referent::Node(node) => {
                let outcome = self.outcome(node)?;
                let opinion = self.foreseen.get(&node);
                if let Some(values) = opinion.and_then(|opinion| opinion.values.as_ref()) {
                    return gap(values, path.segments(), 1);
                }
                match self.foresee(node, reference) {
                    Prediction::Value(_) => return self.gap_after_update(node, &path),
                    Prediction::Nothing if !outcome.settled => return None,
                    Prediction::Nothing | Prediction::Unchanged => self.index.object_of(node)?,
                }
            }
            Referent::Row(row) => self.index.row_object(row)?,
            Referent::Nothing | Referent::Several => return None,
        };
        gap_in(object, answered, &path)
    }

    /// The gap in the new value that a provider has planned.
    fn gap_after_update(&self, node: u32, path: &Path) -> Option<Gap> {
        let change = self.foreseen.get(&node)?.changes.iter().find(|change| is_within(path, &change.path))?;
        if change.secret && self.is_new_output(node, path) {
            return Some(Gap::Secret);
        }
        if change.unknown || change.secret {
            return None;
        }
        let after = Stored::Plain(change.after.clone().unwrap_or_default());
        let found = gap(&after, &path.segments()[change.path.segments().len()..], 0)?;
        // Only a group's plan has every member of a value.
        let is_whole = self.index.node(node).is_group();
        (is_whole || matches!(found, Gap::Element(_))).then_some(found)
    }
}

/// The gap in the properties of an object that stays as it is.
fn gap_in(object: &Object, answered: &Stored, path: &Path) -> Option<Gap> {
    let segments = path.segments();
    let found = gap(answered, segments, 1)?;
    if omits_secret(answered, path) {
        return None;
    }
    let mark = [Segment::Key(secret_marks_property(&object.type_name).into()), segments.get(1)?.clone()];
    if subtree(answered, &mark).is_some() {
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
