//! The values of outputs, in a form in which recorded, present and planned ones can be compared.

use crate::records::formations::{FormationDoc, FormationStatus};
use crate::records::stacks::StackDoc;
use crate::records::stacks::outputs::{
    StackRows, load_stack, public_declaration, refers_to_secret, resolved, row_of, shown,
};
use formwork_core_model::escaping::{unescaped, unescaped_key};
use formwork_core_model::{Expr, Json, Operand, ProjectId, Ref, RefTarget, references_in, same};
use formwork_forma_model::{Lookup, LookupKind, stack_id};
use formwork_services::error::ControlError;
use formwork_store_core::{Reader, Record as _, UniqueKey};
use std::collections::BTreeMap;

/// A formation stores this in place of a secret output.
const MASK: &str = "***";

/// The value of an output.
#[derive(Clone, Debug)]
pub(super) enum OutputValue {
    Known(Json),
    /// A lookup gets no value for it.
    Secret,
    /// There is no such output, or it refers to a resource that does not exist.
    Absent,
    Unknown,
}

impl OutputValue {
    /// Whether both are certainly the same to a forma that looks them up.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Known(own), Self::Known(other)) => same(own, other),
            (Self::Secret, Self::Secret) | (Self::Absent, Self::Absent) => true,
            _ => false,
        }
    }

    pub(super) fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown)
    }

    /// The value of an output that a formation stores.
    pub(super) fn of_formation(value: &Json) -> Self {
        if value == MASK { Self::Secret } else { Self::Known(value.clone()) }
    }
}

/// The value of an output when a recorded lookup was made; `None` if its forma cannot have used it.
pub(super) fn used_value(lookup: &Lookup, name: &str) -> Option<OutputValue> {
    let wanted = lookup.arguments.as_array();
    if wanted.is_some_and(|names| names.iter().all(|wanted| wanted != name)) {
        return None;
    }
    // The answer was too large to keep.
    let Some(values) = lookup.values.as_object() else { return Some(OutputValue::Unknown) };
    let key = if name.starts_with('$') { format!("${name}") } else { name.to_owned() };
    match values.get(&key) {
        Some(value) if is_marker(value) => None,
        Some(value) => Some(OutputValue::Known(unescaped(value))),
        // An optional output that is asked for by name may appear later.
        None => wanted.map(|_| OutputValue::Absent),
    }
}

/// The names of the outputs that a recorded lookup has asked for or got. If its answer was not kept, any may be among them.
pub(super) fn looked_up_names<'a>(lookup: &'a Lookup, present: &'a PresentOutputs) -> Vec<&'a str> {
    match (&lookup.arguments, &lookup.values) {
        (Json::Array(names), _) => names.iter().filter_map(Json::as_str).collect(),
        (_, Json::Object(values)) => values.keys().map(|key| unescaped_key(key)).collect(),
        _ => present.names().collect(),
    }
}

/// Whether a value in an answer stands for one that was withheld, such as `{"$secret": 0}`.
fn is_marker(value: &Json) -> bool {
    let is_unescaped = |key: &String| key.starts_with('$') && !key.starts_with("$$");
    value.as_object().is_some_and(|members| members.keys().any(is_unescaped))
}

/// The declarations of a stack's outputs, by name; `None` for one that is declared as a secret.
pub(super) struct DeclaredOutputs(pub(super) BTreeMap<String, Option<Expr>>);

impl DeclaredOutputs {
    pub(super) fn from_record(doc: Option<&StackDoc>, project: &ProjectId) -> Self {
        let outputs = doc.into_iter().flat_map(|doc| &doc.outputs);
        Self(outputs.map(|(name, stored)| (name.clone(), public_declaration(stored, project))).collect())
    }

    /// The references in one output.
    pub(super) fn references(&self, name: &str) -> Vec<Ref> {
        self.0
            .get(name)
            .and_then(Option::as_ref)
            .map_or_default(|value| references_in(value).cloned().collect())
    }

    /// Adds the rows of the stacks that the outputs refer to.
    pub(super) async fn load_rows(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
        rows: &mut StackRows,
    ) -> Result<(), ControlError> {
        let all: Vec<Ref> = self.0.values().flatten().flat_map(references_in).cloned().collect();
        for reference in all {
            if let RefTarget::Resource { stack: Some(stack), .. } = &reference.to {
                load_stack(reader, project, &stack.name, rows).await?;
            }
        }
        Ok(())
    }

    /// The value of an output. `operand` resolves a reference, or returns `None` if there is no such resource.
    pub(super) fn value(
        &self,
        name: &str,
        rows: &StackRows,
        operand: &dyn Fn(&Ref) -> Option<Operand>,
    ) -> OutputValue {
        let declared = match self.0.get(name) {
            None => return OutputValue::Absent,
            Some(None) => return OutputValue::Secret,
            Some(Some(declared)) => declared,
        };
        if references_in(declared).any(|reference| operand(reference).is_none()) {
            return OutputValue::Absent;
        }
        if refers_to_secret(rows, declared) {
            return OutputValue::Secret;
        }
        let value = resolved(declared, &|reference: &Ref| operand(reference).unwrap_or(Operand::Pending));
        value.map_or(OutputValue::Unknown, OutputValue::Known)
    }
}

/// The value of a reference in the state; `None` if there is no such resource.
pub(super) fn present_operand(rows: &StackRows, reference: &Ref) -> Option<Operand> {
    let row = row_of(rows, reference)?;
    Some(if row.intent.is_some() { Operand::Pending } else { shown(rows, reference) })
}

/// The outputs that a stack or a formation has now.
pub(super) struct PresentOutputs {
    values: BTreeMap<String, OutputValue>,
    /// The value of all others.
    rest: OutputValue,
}

impl PresentOutputs {
    /// Reads the source of a lookup. Unlike the lookup itself, this does not fail for an output that has no value.
    pub(super) async fn read(
        reader: &dyn Reader,
        project: &ProjectId,
        kind: LookupKind,
        name: &str,
    ) -> Result<Self, ControlError> {
        if kind == LookupKind::Formation {
            return Self::of_formation(reader, project, name).await;
        }
        let mut values = BTreeMap::new();
        if let Some(record) = StackDoc::load(reader, stack_id(project, name).as_str()).await? {
            let declared = DeclaredOutputs::from_record(Some(&record.doc), project);
            let mut rows = StackRows::new();
            declared.load_rows(reader, project, &mut rows).await?;
            for name in declared.0.keys() {
                let value = if record.doc.unconfirmed_outputs.contains(name) {
                    OutputValue::Unknown
                } else {
                    declared.value(name, &rows, &|reference| present_operand(&rows, reference))
                };
                values.insert(name.clone(), value);
            }
        }
        Ok(Self { values, rest: OutputValue::Absent })
    }

    async fn of_formation(
        reader: &dyn Reader,
        project: &ProjectId,
        name: &str,
    ) -> Result<Self, ControlError> {
        let Some(outputs) = settled_outputs(reader, project, name).await? else {
            return Ok(Self { values: BTreeMap::new(), rest: OutputValue::Unknown });
        };
        let outputs = outputs.as_object().into_iter().flatten();
        let values = outputs.map(|(name, value)| (name.clone(), OutputValue::of_formation(value))).collect();
        Ok(Self { values, rest: OutputValue::Absent })
    }

    pub(super) fn get(&self, name: &str) -> &OutputValue {
        self.values.get(name).unwrap_or(&self.rest)
    }

    /// Whether an output is declared, and refers to something that does not exist. A lookup fails until it does.
    pub(super) fn is_dangling(&self, name: &str) -> bool {
        matches!(self.values.get(name), Some(OutputValue::Absent))
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(String::as_str)
    }
}

/// The stored outputs of a formation, which are null if it does not exist. `None` until its last deploy has succeeded.
async fn settled_outputs(
    reader: &dyn Reader,
    project: &ProjectId,
    name: &str,
) -> Result<Option<Json>, ControlError> {
    let key = UniqueKey { key: "name".to_owned(), value: name.to_owned() };
    let Some(record) = FormationDoc::find(reader, Some(project), &key).await? else {
        return Ok(Some(Json::Null));
    };
    Ok((record.doc.status == FormationStatus::Active).then(|| record.doc.outputs.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn lookup(arguments: &Json, values: &Json) -> Lookup {
        let stored = json!({ "Kind": "stack", "Name": "db", "Arguments": arguments, "Values": values });
        serde_json::from_value(stored).expect("a lookup")
    }

    #[test]
    fn a_lookup_of_all_outputs_uses_neither_a_secret_nor_a_later_one() {
        let all = lookup(&Json::Null, &json!({ "key": { "$secret": 0 }, "$$odd": { "$$secret": 1 } }));
        assert!(used_value(&all, "key").is_none() && used_value(&all, "later").is_none());
        let odd = OutputValue::Known(json!({ "$secret": 1 }));
        assert!(used_value(&all, "$odd").is_some_and(|value| value.is_same(&odd)));
    }

    #[test]
    fn a_lookup_by_name_uses_an_output_that_is_missing() {
        let named = lookup(&json!(["port"]), &json!({}));
        assert!(matches!(used_value(&named, "port"), Some(OutputValue::Absent)));
        assert!(used_value(&named, "host").is_none());
    }
}
