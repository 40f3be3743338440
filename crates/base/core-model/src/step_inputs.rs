//! Keeps the values of a large create in memory once.
//!
//! If all properties of a create are known and none is secret, its `inputs` equal its `after`. The planner then leaves
//! large inputs out. A plan is serialised and hashed with them, so this never shows in a store or a file.

use crate::{Action, Inputs, Json, Planned, Step, Tree, string_bytes};
use serde::Serializer;
use std::borrow::Cow;

/// Inputs are left out if their strings have at least this many bytes.
const LARGE: usize = 64 << 10;

impl Step {
    /// Leaves out the inputs of a large create if they repeat [`after`](Self::after). Read them with
    /// [`whole_inputs`](Self::whole_inputs) from then on.
    pub fn omit_repeated_inputs(&mut self) {
        if let (Some(Inputs::Plain(inputs)), Some(after)) = (&self.inputs, self.plain_create())
            && string_bytes(inputs) >= LARGE
            && is_identical(inputs, after)
        {
            self.inputs = None;
        }
    }

    /// Whether it has inputs, omitted or not.
    pub fn has_inputs(&self) -> bool {
        self.inputs.is_some() || self.plain_create().is_some()
    }

    /// Its inputs, omitted or not.
    pub fn whole_inputs(&self) -> Option<Cow<'_, Inputs>> {
        let omitted = || Some(Cow::Owned(Inputs::Plain(self.plain_create()?.clone())));
        self.inputs.as_ref().map(Cow::Borrowed).or_else(omitted)
    }

    /// The bytes of the plain strings in its inputs, omitted or not.
    pub fn input_bytes(&self) -> usize {
        match &self.inputs {
            Some(inputs) => plain_bytes(inputs),
            None => self.plain_create().map_or(0, string_bytes),
        }
    }

    /// The step as it is stored, with nothing omitted.
    pub fn whole(&self) -> Cow<'_, Self> {
        match self.whole_inputs() {
            Some(Cow::Owned(inputs)) => Cow::Owned(Self { inputs: Some(inputs), ..self.clone() }),
            _ => Cow::Borrowed(self),
        }
    }

    /// The properties of a create, if all are known and none is secret.
    fn plain_create(&self) -> Option<&Json> {
        if self.action == Action::Create { self.after.as_ref().and_then(Planned::as_plain) } else { None }
    }
}

/// Serialises steps with their omitted inputs put back.
pub(crate) fn serialize_whole<S: Serializer>(steps: &[Step], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(steps.iter().map(Step::whole))
}

/// The total length of the strings in `inputs`, not counting references and secrets.
fn plain_bytes(inputs: &Inputs) -> usize {
    match inputs {
        Tree::Plain(value) => string_bytes(value),
        Tree::Leaf(_) => 0,
        Tree::Array(items) => items.iter().map(plain_bytes).sum(),
        Tree::Object(members) => members.values().map(plain_bytes).sum(),
    }
}

/// Whether two values are written the same. `==` ignores the order of keys and the sign of zero.
fn is_identical(left: &Json, right: &Json) -> bool {
    match (left, right) {
        (Json::Array(a), Json::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_identical(a, b))
        }
        (Json::Object(a), Json::Object(b)) => {
            a.keys().eq(b.keys()) && a.values().zip(b.values()).all(|(a, b)| is_identical(a, b))
        }
        (Json::Number(a), Json::Number(b)) => {
            a == b && a.as_f64().map(f64::to_bits) == b.as_f64().map(f64::to_bits)
        }
        _ => left == right,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn step(action: &str, inputs: &Json, after: &Json) -> Step {
        let step = json!({
            "id": 0, "row": { "new": 0 }, "stack": "s", "label": "a", "type_name": "A::B::C", "action": { "do": action },
            "inputs": { "p": inputs }, "after": { "p": after }, "target": { "name": "t", "revision": 0 }, "cause": [],
        });
        serde_json::from_value(step).expect("a step")
    }

    fn omitting(mut step: Step) -> Step {
        step.omit_repeated_inputs();
        step
    }

    #[test]
    fn omitted_inputs_are_read_and_written_as_before() {
        let large = json!({ "name": "a", "content": "x".repeat(LARGE) });
        let whole = step("create", &large, &large);
        let lean = omitting(whole.clone());
        assert!(lean.inputs.is_none() && lean.has_inputs());
        assert_eq!(lean.whole_inputs().as_deref(), whole.inputs.as_ref());
        assert_eq!((lean.input_bytes(), whole.input_bytes()), (LARGE + 1, LARGE + 1));
        let written = serialize_whole(&[lean], serde_json::value::Serializer).expect("JSON");
        assert_eq!(written.to_string(), json!([whole]).to_string());
    }

    #[test]
    fn inputs_stay_unless_a_large_create_repeats_them_exactly() {
        let content = "x".repeat(LARGE);
        let large = json!({ "size": 0.0, "content": content });
        for kept in [
            step("create", &json!({ "content": "x" }), &json!({ "content": "x" })),
            step("update", &large, &large),
            step("create", &large, &json!({ "content": content })),
            step("create", &large, &json!({ "content": content, "size": 0.0 })),
            step("create", &large, &json!({ "size": -0.0, "content": content })),
        ] {
            assert!(omitting(kept).inputs.is_some());
        }
    }
}
