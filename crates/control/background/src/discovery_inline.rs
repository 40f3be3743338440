//! Recognises the discovered objects that a managed resource declares in one of its properties, as a security group does its rules.

use formwork_commands::records::unmanaged::UnmanagedDoc;
use formwork_core_model::{Json, Object, PartForm, PluginHints, ProjectId, Row, Sameness, target_stack};
use formwork_deploy::locate::scopes::{Location, Scopes};
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

/// The managed objects that can have inline parts, by their `id`.
pub(crate) struct Wholes<'a> {
    hints: &'a PluginHints,
    by_id: BTreeMap<String, Vec<(&'a Row, &'a Object)>>,
}

impl<'a> Wholes<'a> {
    pub(crate) fn new(rows: &'a [Row], hints: &'a PluginHints) -> Self {
        let mut by_id: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for row in rows.iter().filter(|row| !hints.inline_parts(&row.type_name).is_empty()) {
            if let Some(object) = &row.current
                && let Some(id) = object.echo.masked()["id"].as_str()
            {
                by_id.entry(id.to_owned()).or_default().push((row, object));
            }
        }
        Self { hints, by_id }
    }

    /// Whether one of them declares an object. A part that someone has added by hand is not in the answer to its last write.
    pub(crate) async fn declare(
        &self,
        doc: &UnmanagedDoc,
        project: &ProjectId,
        scopes: &mut Scopes<'_>,
    ) -> Result<bool, ControlError> {
        let Some(inline) = self.hints.as_inline_part(&doc.type_name) else { return Ok(false) };
        let keys = self.hints.discovery().inline_keys.get(&doc.type_name);
        let part = doc.properties.masked();
        let id = &part[&inline.by];
        for (row, whole) in id.as_str().and_then(|id| self.by_id.get(id)).into_iter().flatten() {
            let declared = &whole.sent.masked()[&inline.member];
            if is_blank(declared) || !self.hints.inline_parts(&row.type_name).contains(&inline) {
                continue;
            }
            let written = whole.echo.masked();
            let mut elements = written[&inline.member].as_array().into_iter().flatten();
            let has_part = inline.form == PartForm::Single
                || keys.is_some_and(|keys| elements.any(|element| stands_for(element, &part, keys, id)));
            let places = [
                (
                    Location { project, stack: &target_stack(project), target: &doc.target },
                    Some(&doc.properties),
                ),
                (Location { project, stack: &row.stack, target: &whole.target.name }, Some(&whole.echo)),
            ];
            if has_part && scopes.compare(places, &row.type_name, true).await?.proven() != Sameness::Different
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether an element has each identifying value of a part, alone or in a list. `true` stands for the id of the whole, as in a
/// rule's `self`.
fn stands_for(element: &Json, part: &Json, keys: &BTreeMap<String, Vec<String>>, whole_id: &Json) -> bool {
    keys.iter().filter(|(key, _)| !is_blank(&part[key])).all(|(key, pointers)| {
        pointers.iter().filter_map(|pointer| element.pointer(pointer)).any(|value| match value {
            Json::Array(values) => values.iter().any(|value| is_same(&part[key], value)),
            Json::Bool(true) => is_same(&part[key], whole_id),
            value => is_same(&part[key], value),
        })
    })
}

/// Whether a part has a value. It may put the owner before an id, as in `123456789012/sg-1`.
fn is_same(of_part: &Json, value: &Json) -> bool {
    of_part == value
        || of_part.as_str().and_then(|text| text.split_once('/')).is_some_and(|(_, id)| value == id)
}

fn is_blank(value: &Json) -> bool {
    value.is_null() || value == "" || value.as_array().is_some_and(Vec::is_empty)
}
