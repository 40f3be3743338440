//! Finds the masks that stand for secrets in a value.

use crate::json::any_part;
use crate::{Json, mask};

/// Whether a value is the [`mask`] of a secret.
pub fn is_masked(value: &Json) -> bool {
    value.as_object().is_some_and(|members| members.len() == 1) && *value == mask()
}

/// Whether a secret is masked anywhere in a value.
pub fn has_mask(value: &Json) -> bool {
    any_part(value, &is_masked)
}
