//! Exports a stack's outputs: their blocks, and their values in the state.

use super::syntax::{Body, Expression, is_identifier, quoted};
use super::values::{EnclosingBlock, Slot};
use super::writer::Writer;
use formwork_forma_model::export::{Declaration, DeclaredLeaf};
use formwork_model::{Json, Path};
use serde_json::{Map, json};

impl Writer<'_> {
    /// The `output` blocks, and the `outputs` member of the state.
    pub(super) fn outputs(&mut self) -> (Vec<String>, Map<String, Json>) {
        let mut outputs: Vec<_> = self.stack.outputs.iter().collect();
        // Labels that are valid identifiers claim their names first.
        outputs.sort_by_key(|(label, _)| !is_identifier(label));
        let mut blocks = Vec::new();
        let mut values = Map::new();
        for (label, declared) in outputs {
            if let Some(missing) = self.unavailable_operand(declared) {
                self.notes.push(format!("the output `{label}` is not exported: `{missing}` cannot be read"));
                continue;
            }
            let name = self.names.claim("output", label);
            if name != *label {
                self.notes.push(format!("the output `{label}` is named `{name}`"));
            }
            let mut owner = EnclosingBlock::new(&format!("output.{name}"), &name, &[]);
            let slot = Slot::untyped(Path::of(["value"]), &Json::Null);
            let written = self.value(&mut owner, declared, &slot).with_certain_type();
            let is_sensitive = written.is_marked();
            // Terraform keeps no output that is null.
            if !written.value.is_null() {
                let mut entry = json!({ "value": written.value, "type": written.kind.to_json() });
                if is_sensitive {
                    entry["sensitive"] = true.into();
                }
                values.insert(name.clone(), entry);
            }
            let mut body = Body::default();
            body.set("value", written.code);
            if is_sensitive {
                body.set("sensitive", Expression::Code("true".to_owned()));
            }
            blocks.push(body.block(&format!("output {}", quoted(&name)), ""));
        }
        (blocks, values)
    }

    /// The name of a reference that has neither code nor a value. A variable for it would make every plan ask.
    fn unavailable_operand(&self, declared: &Declaration) -> Option<String> {
        let mut missing = None;
        declared.for_each_leaf(&mut |_, leaf| {
            let DeclaredLeaf::Computed(computation) = leaf else { return };
            for operand in &computation.operands {
                if !self.is_exported(operand) && operand.value.is_none() && !operand.name.is_empty() {
                    missing = Some(operand.name.clone());
                }
            }
        });
        missing
    }
}
