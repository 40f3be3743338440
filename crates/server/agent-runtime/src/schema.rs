//! How a value departs from a JSON Schema, in words.

use formwork_json_schema::{Faults, JsonSchema, Verdict};
use formwork_model::Json;

/// The first faults of a value, without its contents; `None` if it follows the schema.
pub(crate) fn faults(schema: &JsonSchema, value: &Json) -> Option<String> {
    match schema.judge(value) {
        Verdict::Fits => None,
        Verdict::Unfit(Faults::Told(faults)) => {
            let told = faults
                .iter()
                .take(3)
                .map(|fault| format!("{} at `{}`", fault.masked(), fault.instance_path()));
            Some(told.collect::<Vec<_>>().join("; "))
        }
        Verdict::Unfit(Faults::Untold) | Verdict::TooLarge => Some("it is too large".to_owned()),
    }
}
