//! The serialised form of a step's template.
//!
//! A formula's header is written as one part of its own kind. A release that knows no formulas then rejects the plan,
//! instead of sending the program as text.

use crate::{BoundRef, Digest, InputPart, SlotId};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum StoredPart {
    Formula(Arc<str>),
    Text(Arc<str>),
    Ref(BoundRef),
    Secret { slot: SlotId, digest: Digest },
}

/// The program and the operands of a formula.
pub(super) fn split(parts: &[InputPart]) -> Option<(&Arc<str>, &[InputPart])> {
    match parts {
        [InputPart::Text(mark), InputPart::Text(program), operands @ ..] if mark.is_empty() => {
            Some((program, operands))
        }
        _ => None,
    }
}

/// Writes a template's parts. The two header texts of a formula become one `formula` part.
pub(crate) fn serialize<S: Serializer>(parts: &[InputPart], serializer: S) -> Result<S::Ok, S::Error> {
    let Some((program, operands)) = split(parts) else { return parts.serialize(serializer) };
    let operands = operands.iter().cloned().map(|part| match part {
        InputPart::Text(text) => StoredPart::Text(text),
        InputPart::Ref(bound) => StoredPart::Ref(bound),
        InputPart::Secret { slot, digest } => StoredPart::Secret { slot, digest },
    });
    serializer.collect_seq(std::iter::once(StoredPart::Formula(Arc::clone(program))).chain(operands))
}

/// Reads a template's parts, and expands a `formula` part into the two header texts.
pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<InputPart>, D::Error> {
    let mut parts = Vec::new();
    for part in Vec::<StoredPart>::deserialize(deserializer)? {
        match part {
            StoredPart::Formula(program) => parts.extend([Arc::default(), program].map(InputPart::Text)),
            StoredPart::Text(text) => parts.push(InputPart::Text(text)),
            StoredPart::Ref(bound) => parts.push(InputPart::Ref(bound)),
            StoredPart::Secret { slot, digest } => parts.push(InputPart::Secret { slot, digest }),
        }
    }
    Ok(parts)
}
