//! Handles objects that expire, such as a rotation period or a token. Their providers then report them as gone, so
//! that they are created again. They were not deleted, so the bridge reports them as present and plans their
//! replacement.

use crate::calls::ProviderSession;
use crate::failure::Failure;
use crate::object::Object;
use crate::schema::Block;
use crate::value::Value;
use formwork_model::Path;
use jiff::Timestamp;

/// The attributes in which providers state when an object ends.
const EXPIRY_ATTRIBUTES: [&str; 6] =
    ["rotation_rfc3339", "expires_at", "expiration", "expiration_time", "expire_time", "expiry"];

/// The attribute whose expiry time has passed, if any.
///
/// Both the provider and users must be able to set it. A date that only
/// users set may be no more than a label. One that only the provider sets may have moved since it was stored, as that of a
/// certificate which renews itself does, and would then hide a deletion.
pub(super) fn expired_attribute(block: &Block, state: &Value, now: Timestamp) -> Option<&'static str> {
    EXPIRY_ATTRIBUTES.into_iter().find(|name| {
        let end = state.get(name).as_str().and_then(|text| text.parse::<Timestamp>().ok());
        end.is_some_and(|end| end <= now)
            && block.attributes.get(*name).is_some_and(|attribute| attribute.computed && attribute.optional)
    })
}

/// The path of the attribute that forces a replacement, if the object has expired and its provider reports it as gone.
pub(super) async fn expiry_replace_path(
    session: &ProviderSession,
    object: &Object,
) -> Result<Option<Path>, Failure> {
    let Some(name) = expired_attribute(&session.kind.schema.block, &object.state, Timestamp::now()) else {
        return Ok(None);
    };
    // A session of its own, so that the read's warnings are not shown again.
    let mut probe = session.clone();
    Ok(probe.read(object).await?.is_none().then(|| Path::of([name])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_past_time_that_both_users_and_the_provider_can_set_is_an_end() {
        let ended = |name: &str, optional: bool, computed: bool, time: &str| {
            let attribute = json!({"kind": {"plain": "string"}, "optional": optional, "computed": computed});
            let block: Block =
                serde_json::from_value(json!({"attributes": {name: attribute}})).expect("a block");
            let state = Value::Map([(name.to_owned(), Value::text(time))].into());
            expired_attribute(&block, &state, "2030-01-01T00:00:00Z".parse().expect("a time")).is_some()
        };
        assert!(ended("expires_at", true, true, "2030-01-01T00:59:00+01:00"));
        assert!(!ended("expires_at", true, true, "2030-01-01T00:00:01Z"));
        assert!(!ended("expires_at", true, true, "never"));
        assert!(!ended("expires_at", true, false, "2020-01-01T00:00:00Z"));
        assert!(!ended("expire_time", false, true, "2020-01-01T00:00:00Z"));
        assert!(!ended("created_at", true, true, "2020-01-01T00:00:00Z"));
    }
}
