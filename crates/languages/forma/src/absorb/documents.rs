//! Edits the literals inside `formae.json(…)`. The source map ends at the call, so its argument is followed by syntax alone.

use super::edits::{insertion, one_line, put};
use super::syntax::{BodyMember, Syntax};
use formwork_absorb::{DocumentChange, Edit, Obstacle, Step, steps};
use formwork_core_model::{Amendment, Json, Path, Segment, amend};
use pkl_data::{identifier, literal};
use pkl_parser::ast::{Body, MemberValue};

/// The longest new member that is written on one line.
const MAX_LINE: usize = 100;

/// Makes the edits inside one document.
pub(super) struct DocumentEditor<'a> {
    pub(super) syntax: &'a Syntax,
    pub(super) change: DocumentChange,
}

impl<'a> DocumentEditor<'a> {
    /// The edits inside the code of the collection at a path of the document.
    pub(super) fn within(&self, value: MemberValue, path: &Path) -> Result<Vec<Edit>, Obstacle> {
        let Some(body) = self.syntax.body(self.syntax.followed(value)) else {
            return Ok(vec![self.replaced(value, &self.wanted(path))?]);
        };
        let mut edits = Vec::new();
        for (segment, step) in steps(&self.change.amendments, path) {
            let site = self.site(body, path, segment)?;
            match (step, site.and_then(|site| Some((site, site.value()?)))) {
                (Step::Add(new), _) => edits.push(self.added(body, site, segment, new)),
                (Step::Replace(new), Some((_, old))) => edits.push(self.replaced(old, new)?),
                (Step::Remove, Some((site, _))) => edits.push(site.removal()),
                (Step::Enter, Some((_, inner))) => {
                    let mut path = path.clone();
                    path.push(segment.clone());
                    edits.extend(self.within(inner, &path)?);
                }
                (_, None) => return Err(Obstacle::Generated),
            }
        }
        Ok(edits)
    }

    /// The live value of the collection that is declared at a path.
    fn wanted(&self, path: &Path) -> Json {
        let mut inside: Vec<Amendment> = self.change.amendments.clone();
        inside.retain(|amendment| path.contains(&amendment.path) && amendment.path != *path);
        let mut document = self.change.declared.clone();
        amend(&mut document, &inside);
        path.get(&document).cloned().unwrap_or_default()
    }

    /// The member of a body that defines a part of the collection at `path`, if there is one.
    fn site(
        &self,
        body: &'a Body,
        path: &Path,
        segment: &Segment,
    ) -> Result<Option<BodyMember<'a>>, Obstacle> {
        let mut sites = self.syntax.sites(body);
        match segment {
            Segment::Key(key) => Ok(sites.find(|site| site.name().or(site.key()) == Some(&**key))),
            Segment::Index(index) => {
                let length = path.get(&self.change.declared).and_then(Json::as_array).map_or(0, Vec::len);
                let elements: Vec<_> = sites.filter(|site| site.is_element()).collect();
                // A loop or a spread shifts the positions, apart from the end.
                if elements.len() != length && *index < length {
                    return Err(Obstacle::Generated);
                }
                Ok(elements.get(*index).copied())
            }
        }
    }

    fn replaced(&self, old: MemberValue, new: &Json) -> Result<Edit, Obstacle> {
        let old = self.syntax.followed(old);
        self.syntax.ensure_literal(old)?;
        if self.syntax.has_comment(self.syntax.span(old)) {
            return Err(Obstacle::Commented);
        }
        Ok(put(self.syntax, old, &data_as_pkl(new)))
    }

    /// The edit that adds a member before `next`, or at the end of the body.
    fn added(&self, body: &Body, next: Option<BodyMember<'_>>, segment: &Segment, new: &Json) -> Edit {
        let code = match segment {
            Segment::Key(key) => member(key, new, self.syntax.sites(body).any(|site| site.name().is_some())),
            Segment::Index(_) => element(new),
        };
        let code = if code.len() > MAX_LINE { code } else { one_line(&code) };
        insertion(self.syntax, body, next, &code)
    }
}

/// Plain data as a Pkl expression on one line.
pub fn data_as_pkl(value: &Json) -> String {
    match (value, body_of(value)) {
        (Json::Array(_), Some(body)) => one_line(&format!("new Listing {body}")),
        (_, Some(body)) => one_line(&format!("new Dynamic {body}")),
        (Json::Array(_), None) => "List()".to_owned(),
        (Json::Object(_), None) => "Map()".to_owned(),
        (Json::String(text), None) => literal::with_code_points(text, formwork_rules::is_invisible),
        (scalar, None) => scalar.to_string(),
    }
}

/// The body of a collection that is not empty, with its lines not indented.
fn body_of(value: &Json) -> Option<String> {
    let members: Vec<String> = match value {
        Json::Array(items) => items.iter().map(element).collect(),
        Json::Object(members) => members.iter().map(|(key, value)| member(key, value, true)).collect(),
        _ => return None,
    };
    (!members.is_empty()).then(|| format!("{{\n{}\n}}", members.join("\n")))
}

fn element(value: &Json) -> String {
    body_of(value).map_or_else(|| data_as_pkl(value), |body| format!("new {body}"))
}

/// A property if one is preferred and possible, and otherwise an entry. A null property would count as not declared.
fn member(key: &str, value: &Json, prefers_property: bool) -> String {
    let is_property =
        prefers_property && identifier::is_plain_in_source(key) && key != "default" && !value.is_null();
    let name = if is_property { key.to_owned() } else { format!("[{}]", data_as_pkl(&key.into())) };
    match body_of(value) {
        Some(body) => format!("{name} {body}"),
        None => format!("{name} = {}", data_as_pkl(value)),
    }
}
