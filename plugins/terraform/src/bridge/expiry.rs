//! Handles objects that expire, such as a rotation period or a token. Their providers then report them as gone, so
//! that they are created again. They were not deleted, so the bridge reports them as present and plans their
//! replacement.

use crate::calls::ProviderSession;
use crate::failure::Failure;
use crate::object::Object;
use crate::schema::Block;
use crate::type_facts::{FACTS, Lifetime};
use crate::value::{Value, state_json};
use formwork_model::{Json, Path};
use jiff::Timestamp;

/// The attribute by which an object's time has run out, if it has.
pub(super) fn expired_attribute(session: &ProviderSession, object: &Object) -> Option<&'static str> {
    let kind = &session.kind;
    let now = Timestamp::now();
    if !FACTS.lifetimes.has(&kind.name) {
        return past_date(&kind.name, &kind.schema.block, &object.state, now);
    }
    let state = state_json::encode(&object.state, &kind.value_type);
    ended_lifetime(&kind.name, &state, object.notes.created_at, now)
}

/// The attribute by which the known lifetime of an object has ended, if it has. `created_at` is in Unix seconds.
pub(crate) fn ended_lifetime(
    provider_type: &str,
    state: &Json,
    created_at: Option<i64>,
    now: Timestamp,
) -> Option<&'static str> {
    let time = |name: &str| Some(state[name].as_str()?.parse::<Timestamp>().ok()?.as_second());
    let (name, end) = match FACTS.lifetimes.for_type(provider_type)? {
        Lifetime::Date { until } => (until, time(until)?),
        Lifetime::Lease { from, seconds, unless } => {
            let is_set = |value: &Json| {
                value.as_i64().is_some_and(|number| number > 0)
                    || value.as_str().is_some_and(|text| !text.is_empty())
            };
            if unless.iter().any(|name| is_set(&state[name])) {
                return None;
            }
            // A lease of zero seconds never ends.
            let length = state[seconds].as_i64().filter(|length| *length > 0)?;
            (seconds, from.as_deref().map_or(created_at, time)?.checked_add(length)?)
        }
    };
    (end <= now.as_second()).then_some(name.as_str())
}

/// The present time in Unix seconds, if a type's objects have a lifetime.
pub(super) fn start_of_lifetime(provider_type: &str) -> Option<i64> {
    FACTS.lifetimes.has(provider_type).then(|| Timestamp::now().as_second())
}

/// The attribute that has the name of an expiry date and a time in the past, if any.
///
/// Both the provider and users must be able to set it. A date that only
/// users set may be no more than a label. One that only the provider sets may have moved since it was stored, as that of a
/// certificate which renews itself does, and would then hide a deletion.
fn past_date(provider_type: &str, block: &Block, state: &Value, now: Timestamp) -> Option<&'static str> {
    FACTS.expiry_dates.for_type(provider_type)?.attributes.iter().map(String::as_str).find(|name| {
        let end = state.get(name).as_str().and_then(|text| text.parse::<Timestamp>().ok());
        end.is_some_and(|end| end <= now)
            && block.attributes.get(*name).is_some_and(|attribute| attribute.computed && attribute.optional)
    })
}

/// The path of the attribute that forces a replacement, if the object has expired and its provider reports it as gone.
pub(super) async fn expiry_replace_path(
    session: &mut ProviderSession,
    object: &Object,
) -> Result<Option<Path>, Failure> {
    let Some(name) = expired_attribute(session, object) else {
        return Ok(None);
    };
    // A session of its own, so that the read's warnings are not shown again.
    let mut probe = session.clone();
    if probe.read(object).await?.is_some() {
        return Ok(None);
    }
    // The state does not show a renewal by the holder, so the object may have been revoked instead.
    if matches!(FACTS.lifetimes.for_type(&session.kind.name), Some(Lifetime::Lease { from: Some(_), .. })) {
        session.warnings.push(
            "it is gone and its recorded lease has ended, so a new one is issued; if it was renewed and then revoked, \
             remove it from the code"
                .to_owned(),
        );
    }
    Ok(Some(Path::of([name])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_lease_ends_after_its_seconds_unless_it_has_none() {
        let now: Timestamp = "2030-01-01T00:01:00Z".parse().expect("a time");
        let token = |seconds: i64| {
            let state = json!({"lease_started": "2030-01-01T00:00:00Z", "lease_duration": seconds});
            ended_lifetime("vault_token", &state, None, now)
        };
        assert_eq!([60, 61, 0].map(token), [Some("lease_duration"), None, None]);
        let periodic = json!({"lease_started": "2030-01-01T00:00:00Z", "lease_duration": 60, "period": "1m"});
        assert_eq!(ended_lifetime("vault_token", &periodic, None, now), None);
        let secret_id = |age: Option<i64>| {
            let created_at = age.map(|age| now.as_second() - age);
            ended_lifetime("vault_approle_auth_backend_role_secret_id", &json!({"ttl": 60}), created_at, now)
        };
        assert_eq!([Some(60), Some(59), None].map(secret_id), [Some("ttl"), None, None]);
    }

    #[test]
    fn only_a_past_time_that_both_users_and_the_provider_can_set_is_an_end() {
        let ended = |name: &str, optional: bool, computed: bool, time: &str| {
            let attribute = json!({"kind": {"plain": "string"}, "optional": optional, "computed": computed});
            let block: Block =
                serde_json::from_value(json!({"attributes": {name: attribute}})).expect("a block");
            let state = Value::Map([(name.to_owned(), Value::text(time))].into());
            past_date("any_type", &block, &state, "2030-01-01T00:00:00Z".parse().expect("a time")).is_some()
        };
        assert!(ended("expires_at", true, true, "2030-01-01T00:59:00+01:00"));
        assert!(!ended("expires_at", true, true, "2030-01-01T00:00:01Z"));
        assert!(!ended("expires_at", true, true, "never"));
        assert!(!ended("expires_at", true, false, "2020-01-01T00:00:00Z"));
        assert!(!ended("expire_time", false, true, "2020-01-01T00:00:00Z"));
        assert!(!ended("created_at", true, true, "2020-01-01T00:00:00Z"));
    }
}
