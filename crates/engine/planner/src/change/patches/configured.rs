//! The values that a patch is merged into if the provider plans.
//!
//! Such a provider's read is no valid configuration: its blocks have computed attributes, and zeros for those that are unset.

use crate::change::additive::property_of;
use crate::change::declared::observed_as_declared;
use formwork_core_model::{Json, Object, Stored};
use indexmap::IndexMap;

/// An observation in which each property that has not drifted is as it was sent.
pub(crate) fn as_configured(object: &Object, observed: &Stored) -> Stored {
    configured(&observed_as_declared(object, observed), &object.sent, &object.echo)
}

fn configured(observed: &Stored, sent: &Stored, echo: &Stored) -> Stored {
    let mut members = IndexMap::new();
    for (name, mut value) in observed.members().unwrap_or_default() {
        if property_of(echo, &name).as_ref() == Some(&value) {
            if let Some(declared) = property_of(sent, &name) {
                value = declared;
            } else if let Stored::Plain(Json::Object(block)) = &mut value {
                block.retain(|_, member| {
                    !(member.is_null() || member.as_u64() == Some(0) || member.as_str() == Some(""))
                });
            }
        }
        members.insert(name, value);
    }
    Stored::object(members)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_block_gains_neither_computed_attributes_nor_zeros() {
        let sent = json!({ "index": [{ "name": "a" }], "size": 1 });
        let read = |size: u8| json!({ "index": [{ "name": "a", "arn": "x" }], "size": size, "backup": { "on": true, "days": 0 } });
        let base = configured(&Stored::Plain(read(2)), &Stored::Plain(sent), &Stored::Plain(read(1)));
        assert_eq!(base.masked(), json!({ "index": [{ "name": "a" }], "size": 2, "backup": { "on": true } }));
    }
}
