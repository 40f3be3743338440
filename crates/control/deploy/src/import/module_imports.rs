//! Imports of module calls. A Terraform state does not have a module's outputs, so its plugin computes them from the
//! call's inputs. Those may refer to other imported objects, so the calls are imported after them.

use crate::import::Importer;
use crate::shared::secrets::is_secret;
use formwork_core_model::reserved::IMPORTED_SERIAL;
use formwork_core_model::{
    Expr, ExprLeaf, Json, Label, Part, ProjectId, Ref, RefPath, RefTarget, Row, Secret, Segment, Stored,
    TypeName, as_text, references_in,
};
use formwork_engine::{ImportAnswers, ImportQuestion, ImportedObject};
use formwork_identity::Principal;
use formwork_plugin::ImportSource;
use formwork_services::error::ControlError;
use serde_json::json;
use std::collections::BTreeMap;
use std::convert::Infallible;

/// The properties of the objects that are known so far.
type KnownProperties = BTreeMap<(TypeName, Label), Stored>;

impl Importer {
    /// Imports an object for each row. `declarations` has, in the same order, the properties of those that are module
    /// calls.
    ///
    /// # Errors
    /// `FORBIDDEN`; `RATE_LIMITED`.
    pub(super) async fn import_in_rounds(
        &self,
        principal: &Principal,
        project: &ProjectId,
        asked: Vec<(Row, ImportQuestion)>,
        declarations: Vec<Option<Expr>>,
        rows: &[Row],
        targets: &[Row],
    ) -> Result<ImportAnswers, ControlError> {
        if declarations.iter().all(Option::is_none) {
            return self.import(principal, project, asked, targets).await;
        }
        let name = |row: &Row| (row.type_name.clone(), row.label.clone());
        let own = rows.iter().filter(|row| asked.iter().any(|(imported, _)| imported.stack == row.stack));
        let mut known: KnownProperties =
            own.filter_map(|row| Some((name(row), row.current.as_ref()?.echo.clone()))).collect();
        let mut waiting: Vec<_> = asked.into_iter().zip(declarations).collect();
        let mut answers = ImportAnswers::new();
        // Each round imports the resources that refer to none which is still waiting.
        while !waiting.is_empty() {
            let open: Vec<Label> = waiting.iter().map(|((row, _), _)| row.label.clone()).collect();
            let (mut ready, mut later): (Vec<_>, Vec<_>) =
                (waiting.into_iter()).partition(|(_, declared)| {
                    declared.as_ref().is_none_or(|declared| !refers_to_any(declared, &open))
                });
            // The rest form a cycle. Import them anyway, and leave the error to the planner.
            if ready.is_empty() {
                ready = std::mem::take(&mut later);
            }
            waiting = later;
            let names: Vec<_> = ready.iter().map(|((row, _), _)| (row.id.clone(), name(row))).collect();
            let mut round = Vec::new();
            for ((row, mut question), declared) in ready {
                if let (ImportSource::TerraformState(instance), Some(declared)) = (&question.source, declared)
                {
                    let mut members = instance.expose().as_object().cloned().unwrap_or_default();
                    members.insert("call".to_owned(), resolved(&declared, &known));
                    question.source = ImportSource::TerraformState(Secret::new(members.into()));
                }
                round.push((row, question));
            }
            answers.extend(self.import(principal, project, round, targets).await?);
            for (id, name) in names {
                if let Some(Ok(Some(found))) = answers.get(&id) {
                    known.insert(name, found.stored.clone());
                }
            }
        }
        Ok(answers)
    }
}

/// Whether a root's state has changed since a row imported it. The serial of the row's own state cannot tell, since both
/// count their applies from there.
pub(super) fn is_newer_state(found: &ImportedObject, rows: &[Row]) -> bool {
    let serial = |properties: &Stored| {
        properties.at(&formwork_core_model::Path::of([IMPORTED_SERIAL]))?.into_plain()?.as_u64()
    };
    let Some(given) = serial(&found.stored) else { return false };
    rows.iter()
        .filter_map(|row| row.current.as_ref())
        .filter(|object| object.native_id == found.answer.native_id)
        .any(|object| serial(&object.echo).is_some_and(|imported| imported < given))
}

fn refers_to_any(declared: &Expr, labels: &[Label]) -> bool {
    references_in(declared)
        .any(|reference| matches!(&reference.to, RefTarget::Resource { label, .. } if labels.contains(label)))
}

/// Evaluates a call's declaration as [`resolved`] does, with the stored properties of these rows.
pub(crate) fn resolved_among<'r>(declared: &Expr, rows: impl Iterator<Item = &'r Row>) -> Json {
    let properties =
        |row: &Row| Some(((row.type_name.clone(), row.label.clone()), row.current.as_ref()?.echo.clone()));
    resolved(declared, &rows.filter_map(properties).collect())
}

/// Evaluates a call's declaration for its plugin: the properties, the paths of the values that cannot be resolved, and
/// the paths of the secret ones.
fn resolved(declared: &Expr, known: &KnownProperties) -> Json {
    let mut unknown = Vec::new();
    let mut secret = Vec::new();
    let Ok(properties) = declared.try_map::<Infallible, Infallible>(&mut |path, leaf| {
        let value = value_of(leaf, known);
        if value.is_none() {
            unknown.push(path.clone());
        }
        if is_secret(leaf) {
            secret.push(path.clone());
        }
        Ok(Some(formwork_core_model::Tree::Plain(value.unwrap_or_default())))
    });
    let properties = properties.and_then(formwork_core_model::Tree::into_plain);
    json!({ "properties": properties, "unknown": unknown, "secret": secret })
}

/// Evaluates a secret, a reference or an interpolated string; `None` if its value is not known.
fn value_of(leaf: &ExprLeaf, known: &KnownProperties) -> Option<Json> {
    let part = |part: &Part| match part {
        Part::Text(text) => Some(text.to_string()),
        Part::Ref(reference) => referred(reference, known).map(|value| as_text(&value)),
        Part::Secret(value) => Some(as_text(value.expose())),
    };
    match leaf {
        ExprLeaf::Secret(value) => Some(value.expose().clone()),
        ExprLeaf::Ref(reference) => referred(reference, known),
        ExprLeaf::Template(parts) => parts.iter().map(part).collect::<Option<String>>().map(Json::String),
        ExprLeaf::Once(inner) => inner.as_plain().cloned(),
        ExprLeaf::Formula(..) | ExprLeaf::KeepPrevious => None,
    }
}

/// The plain value of a reference to a known object, if there is one.
fn referred(reference: &Ref, known: &KnownProperties) -> Option<Json> {
    let Ref { to: RefTarget::Resource { type_name: Some(type_name), label, .. }, path, json: None, .. } =
        reference
    else {
        return None;
    };
    let properties = known.get(&(type_name.clone(), label.clone()))?;
    match path {
        // A dotted path has the index of an element as a key.
        RefPath::Property(path) => (path.segments().iter())
            .try_fold(properties.clone(), |value, segment| {
                value.child(segment).or_else(|| value.child(&Segment::Index(segment.position()?)))
            })?
            .into_plain(),
        RefPath::Output(name) => properties.at(&formwork_core_model::Path::of([&**name]))?.into_plain(),
        RefPath::NativeId => None,
    }
}
