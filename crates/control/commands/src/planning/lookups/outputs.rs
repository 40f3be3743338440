//! Answers a lookup of the outputs of a stack or a formation. For a secret output, the answer has a
//! placeholder instead of its value.
//!
//! A stack stores its outputs as declarations, whose references are resolved here against rows. An output that is
//! declared as a secret is stored sealed.

use super::{LookUp, failed, too_early, values};
use crate::records::stacks::known_stack;
use crate::records::stacks::outputs::{StackRows, load_stack, refers_to_secret, resolved, row_of, shown};
use crate::records::stacks::secret_outputs::is_sealed;
use formwork_core_model::{
    Expr, ExprLeaf, InstanceKey, Json, ProjectId, Ref, RefTarget, Stored, StoredLeaf, digest_of,
    references_in,
};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Effects};
use formwork_forma_model::{Lookup, LookupKind, wire};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use indexmap::IndexMap;
use serde::Deserialize as _;
use std::collections::BTreeSet;

/// A formation stores this in place of a secret output. A forma must not take it for the value.
const MASK: &str = "***";

/// The outputs that a lookup asks for.
pub struct WantedOutputs {
    pub asked: Lookup,
    /// `None` for all.
    names: Option<BTreeSet<String>>,
}

impl WantedOutputs {
    pub fn from_request(request: &LookUp) -> Result<Self, ControlError> {
        Self::new(request.kind, &request.name, request.arguments.expose())
    }

    /// Parses `arguments`: a list of the names of outputs, or null for all.
    pub(super) fn new(kind: LookupKind, name: &str, arguments: &Json) -> Result<Self, ControlError> {
        let names = Option::<BTreeSet<String>>::deserialize(arguments)
            .map_err(|_| ControlError::validation("`arguments` must be a list of the names of outputs."))?;
        let asked = Lookup {
            kind,
            name: name.to_owned(),
            target: None,
            arguments: serde_json::json!(names),
            values: Json::Null,
            references: Vec::new(),
        };
        Ok(Self { asked, names })
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.names.as_ref().is_none_or(|names| names.contains(name))
    }

    /// Builds the answer from `outputs`, with each secret replaced by a marker. Fails if it is too large, or contains
    /// data that would be read as a reference. `references` are those to other stacks that the values depend on, in
    /// wire format; a plan that would change one of them is rejected.
    fn into_answer(self, outputs: &Stored, references: Vec<Json>) -> Result<Lookup, ControlError> {
        values::complete_lookup(Lookup { references, ..self.asked }, outputs)
    }
}

/// Takes the place of a secret output in an answer.
pub(super) fn withheld_output(key: &InstanceKey) -> Stored {
    Stored::Leaf(StoredLeaf::Digest(digest_of(key, &Json::Null)))
}

/// Answers a lookup from the stored outputs of a formation.
pub fn formation_outputs(
    services: &Services,
    wanted: WantedOutputs,
    outputs: Json,
) -> Result<Lookup, ControlError> {
    let Json::Object(outputs) = outputs else {
        return Err(failed(&wanted.asked, "they are not an object", "deploy the formation again"));
    };
    let outputs = outputs.into_iter().filter(|(name, _)| wanted.has(name));
    let answer =
        |value: Json| if value == MASK { withheld_output(&services.key) } else { Stored::Plain(value) };
    let outputs = outputs.map(|(name, value)| (name.into(), answer(value))).collect();
    wanted.into_answer(&Stored::object(outputs), Vec::new())
}

/// Resolves the wanted outputs of a stack against the state.
///
/// # Errors
/// `FORBIDDEN` for the stack or one that its outputs refer to; `VALIDATION_FAILED` if an output has no value.
pub async fn read_outputs(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    request: &LookUp,
) -> Result<Lookup, ControlError> {
    let wanted = WantedOutputs::from_request(request)?;
    caller.authorise(Effect::Refer(request.name.clone()).into()).await?;
    stack_outputs(services, Some(caller), project, wanted).await
}

/// Answers a lookup of a stack. `reader` is the caller who gets the answer, if anyone does.
pub(super) async fn stack_outputs(
    services: &Services,
    reader: Option<&AuthorisedCaller>,
    project: &ProjectId,
    wanted: WantedOutputs,
) -> Result<Lookup, ControlError> {
    let label = &wanted.asked.name;
    let Some(record) = known_stack(services, project, label).await?.record else {
        let hint =
            "apply that stack first, from a forma of its own. Within one forma, use references (`.res`)";
        return Err(too_early(&wanted.asked, "the stack was never applied, or was destroyed", hint));
    };
    let doc = record.doc;
    let mut outputs = IndexMap::new();
    let mut rows = StackRows::new();
    let mut cross_stack_references = Vec::new();
    for (name, stored) in doc.outputs.iter().filter(|(name, stored)| wanted.has(name) && !is_sealed(stored)) {
        let unavailable = || {
            let why = format!("`{name}` refers to something that does not exist or is changing");
            let hint = format!("apply `{label}` to the end, or read the other outputs with `outputsAs`");
            failed(&wanted.asked, &why, &hint)
        };
        let declared = wire::read_value(stored.clone(), project).map_err(|_| unavailable())?;
        // An output may reveal values of other stacks, so the caller must be allowed to refer to those too.
        if let Some(caller) = reader {
            let mut effects = Effects::default();
            effects.add_shown(label, &declared);
            caller.authorise(effects).await?;
        }
        for reference in references_in(&declared) {
            let RefTarget::Resource { stack: Some(stack), .. } = &reference.to else { continue };
            load_stack(&*services.reader, project, &stack.name, &mut rows).await?;
            // Fail if the resource is missing, or has an `intent`: a provider call whose outcome is not known yet.
            // Otherwise a default in the output's expression could hide that the value is only pending.
            if row_of(&rows, reference).is_none_or(|row| row.intent.is_some()) {
                return Err(unavailable());
            }
            if *stack.name != **label {
                cross_stack_references.push(wire::write_value(&Expr::Leaf(ExprLeaf::Ref(reference.clone()))));
            }
        }
        if doc.unconfirmed_outputs.contains(name) {
            let why = format!("the apply that declared `{name}` has not succeeded");
            let hint = format!("apply `{label}` to the end, or read the other outputs with `outputsAs`");
            return Err(failed(&wanted.asked, &why, &hint));
        }
        // An output that is not declared as a secret is withheld too if it refers to one.
        if refers_to_secret(&rows, &declared) {
            outputs.insert(name.as_str().into(), withheld_output(&services.key));
            continue;
        }
        // Evaluate the declaration with the non-secret values of the rows.
        let value = resolved(&declared, &|reference: &Ref| shown(&rows, reference));
        outputs.insert(name.as_str().into(), Stored::Plain(value.ok_or_else(unavailable)?));
    }
    // Sealed outputs are never decrypted here.
    for (name, _) in doc.outputs.iter().filter(|(name, stored)| wanted.has(name) && is_sealed(stored)) {
        outputs.insert(name.as_str().into(), withheld_output(&services.key));
    }
    wanted.into_answer(&Stored::object(outputs), cross_stack_references)
}
