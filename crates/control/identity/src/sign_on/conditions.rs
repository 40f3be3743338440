//! The conditions of a sign-on rule, which grants permissions to the people or CI jobs whose token claims meet them.

use super::SignedOn;
use formwork_rules::Wildcards;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const EQUALS: &str = "StringEquals";
const LIKE: &str = "StringLike";
const MOST_CONDITIONS: usize = 20;
/// The most bytes of a claim's name, and of a value.
pub(super) const MOST_BYTES: usize = 1024;
/// The numeric ids of GitHub and of GitLab. Unlike a name, an id is never given to another owner.
const NUMERIC_IDS: [&str; 4] = ["repository_id", "repository_owner_id", "project_id", "namespace_id"];
/// The claims of a job that are lists, so that conditions on different values can hold together.
const LISTS: [&str; 3] = ["aud", "groups", "groups_direct"];

/// Values by operator and claim. All must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Conditions(pub BTreeMap<String, BTreeMap<String, String>>);

/// Why conditions cannot be stored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidConditions {
    /// An operator does not exist.
    #[error("`conditions` supports only the operators `{EQUALS}` and `{LIKE}`")]
    Operator,
    /// There are none, or too many.
    #[error(
        "`conditions` must have 1 to {MOST_CONDITIONS} conditions. To match everyone at the provider, use \
         `{LIKE}` with `sub` and `*`."
    )]
    Count,
    /// A name or value is empty or too long.
    #[error("Each claim and value in `conditions` must have 1 to {MOST_BYTES} bytes")]
    Length,
    /// A rule for jobs of GitHub or GitLab fixes no numeric id.
    #[error(
        "A rule for CI jobs must fix a numeric id, because everyone shares the issuer and names can be reused. \
         Add `{EQUALS}` on `repository_id` or `repository_owner_id` (GitHub), or on `project_id` or \
         `namespace_id` (GitLab)."
    )]
    NoNumericId,
    /// A rule for jobs of another platform does not fix its provider's `id_claim`.
    #[error("A rule for this provider must fix the claim `{0}`. Add `{EQUALS}` on it.")]
    NoId(String),
}

impl Conditions {
    /// The number of conditions.
    pub fn count(&self) -> usize {
        self.0.values().map(BTreeMap::len).sum()
    }

    /// Checks the operators and the limits.
    pub fn check(&self) -> Result<(), InvalidConditions> {
        if self.0.keys().any(|operator| operator != EQUALS && operator != LIKE) {
            return Err(InvalidConditions::Operator);
        }
        if !(1..=MOST_CONDITIONS).contains(&self.count()) {
            return Err(InvalidConditions::Count);
        }
        let mut texts = self.0.values().flatten().flat_map(|(claim, value)| [claim, value]);
        if texts.all(|text| (1..=MOST_BYTES).contains(&text.len())) {
            Ok(())
        } else {
            Err(InvalidConditions::Length)
        }
    }

    /// Checks that they confine a CI job to one owner: by `id_claim`, or else by a numeric id.
    pub fn check_for_jobs(&self, id_claim: Option<&str>) -> Result<(), InvalidConditions> {
        let fixed = |claim: &str| self.0.get(EQUALS)?.get(claim);
        if let Some(claim) = id_claim {
            return fixed(claim).map(drop).ok_or_else(|| InvalidConditions::NoId(claim.to_owned()));
        }
        let mut ids = NUMERIC_IDS.into_iter().filter_map(fixed);
        if ids.any(|id| id.bytes().all(|byte| byte.is_ascii_digit())) {
            Ok(())
        } else {
            Err(InvalidConditions::NoNumericId)
        }
    }

    /// Whether the claims meet all conditions. A list claim matches if any element does, and a missing claim never
    /// matches.
    pub fn hold_for(&self, signed_on: &SignedOn) -> bool {
        self.0.iter().all(|(operator, tests)| {
            tests.iter().all(|(claim, wanted)| {
                signed_on.values(claim).iter().any(|value| matches(operator, wanted, value))
            })
        })
    }

    /// Whether no job can meet both: one fixes a claim to a value that the other rejects.
    pub(super) fn exclude(&self, other: &Self) -> bool {
        self.fix_a_value_rejected_by(other) || other.fix_a_value_rejected_by(self)
    }

    /// Whether `self` requires a claim to equal a value that fails one of `other`'s conditions. List claims are
    /// skipped, since they can meet both.
    fn fix_a_value_rejected_by(&self, other: &Self) -> bool {
        let fixed = self.0.get(EQUALS).into_iter().flatten();
        fixed.filter(|(claim, _)| !LISTS.contains(&claim.as_str())).any(|(claim, value)| {
            other.0.iter().any(|(operator, tests)| {
                tests.get(claim).is_some_and(|wanted| !matches(operator, wanted, value))
            })
        })
    }
}

fn matches(operator: &str, wanted: &str, value: &str) -> bool {
    match operator {
        EQUALS => wanted == value,
        LIKE => Wildcards::StarAndQuestionMark.matches(wanted, value),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::Json;
    use serde_json::json;

    fn conditions(json: Json) -> Conditions {
        serde_json::from_value(json).expect("conditions")
    }

    #[test]
    fn all_must_hold_and_any_element_of_a_list_may_match() {
        let token = json!({ "groups": ["dev", "ops-eu"], "ref_protected": true, "sub": "a*" });
        let signed_on = SignedOn::of_job("idp_1", token.as_object().expect("an object"));
        for (written, expected) in [
            (json!({ "StringEquals": { "groups": "dev", "ref_protected": "true" } }), true),
            (json!({ "StringEquals": { "groups": "dev" }, "StringLike": { "groups": "ops-??" } }), true),
            (json!({ "StringEquals": { "groups": "dev", "ref_protected": "false" } }), false),
            (json!({ "StringEquals": { "groups": "ops-*" } }), false),
            (json!({ "StringEquals": { "groups": "DEV" } }), false),
            (json!({ "StringLike": { "environment": "*" } }), false),
            (json!({ "StringNotEquals": { "groups": "other" } }), false),
        ] {
            assert_eq!(conditions(written.clone()).hold_for(&signed_on), expected, "{written}");
        }
    }

    #[test]
    fn a_rule_for_jobs_fixes_an_id_exactly() {
        for (written, id_claim, expected) in [
            (json!({ "StringEquals": { "repository_id": "42" } }), None, true),
            (json!({ "StringEquals": { "namespace_id": "7", "ref": "main" } }), None, true),
            (json!({ "StringEquals": { "repository": "acme/shop" } }), None, false),
            (json!({ "StringEquals": { "sub": "repo:acme/shop:ref:main" } }), None, false),
            (json!({ "StringEquals": { "repository_id": "acme/shop" } }), None, false),
            (json!({ "StringLike": { "repository_id": "42" } }), None, false),
            (json!({ "StringEquals": { "organization_id": "f8-1" } }), Some("organization_id"), true),
            (json!({ "StringLike": { "organization_id": "*" } }), Some("organization_id"), false),
        ] {
            assert_eq!(conditions(written.clone()).check_for_jobs(id_claim).is_ok(), expected, "{written}");
        }
    }

    #[test]
    fn conditions_that_match_everyone_must_say_so() {
        assert_eq!(conditions(json!({ "StringEquals": {} })).check(), Err(InvalidConditions::Count));
        assert_eq!(conditions(json!({ "Equals": { "a": "b" } })).check(), Err(InvalidConditions::Operator));
        assert_eq!(conditions(json!({ "StringLike": { "a": "" } })).check(), Err(InvalidConditions::Length));
        assert_eq!(conditions(json!({ "StringLike": { "sub": "*" } })).check(), Ok(()));
    }
}
