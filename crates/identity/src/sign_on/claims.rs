//! The claims that are stored at sign-in, in the form in which rules test them.

use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The name by which a condition tests a person's groups, whatever the provider calls them.
const GROUPS: &str = "groups";
/// Claims that describe one token and not its subject. They are not stored.
const OF_THE_TOKEN: [&str; 9] = ["exp", "iat", "nbf", "jti", "nonce", "at_hash", "c_hash", "s_hash", "sid"];
/// Each member that a job adds to its audit entries, with its claim at GitHub and at GitLab.
const JOB_DETAILS: [(&str, [&str; 2]); 4] = [
    ("repository", ["repository", "project_path"]),
    ("commit", ["sha", "sha"]),
    ("run", ["run_id", "pipeline_id"]),
    ("ref", ["ref", "ref"]),
];

/// The values of each claim as strings. A single value is a list of one.
pub type Claims = BTreeMap<String, Vec<String>>;

/// The verified claims of a person or a CI job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedOn {
    /// The id of the identity provider.
    pub provider: String,
    /// The claims other than `groups`.
    pub claims: Claims,
    /// The groups.
    pub groups: Vec<String>,
}

/// The token says that the provider has left its groups out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupsOmitted;

impl SignedOn {
    /// The claims of a job's token.
    pub fn of_job(provider: &str, token: &serde_json::Map<String, Json>) -> Self {
        let mut claims = strings(token);
        let groups = claims.remove(GROUPS).unwrap_or_default();
        Self { provider: provider.to_owned(), claims, groups }
    }

    /// The claims of a person's ID token. An address that the provider marks as unverified is left out.
    ///
    /// # Errors
    /// The token refers to its groups instead of listing them, as Microsoft Entra does above 200 groups.
    pub fn of_person(
        provider: &str,
        token: &serde_json::Map<String, Json>,
        groups_claim: &str,
    ) -> Result<Self, GroupsOmitted> {
        let mut claims = strings(token);
        let is = |name: &str, value: &str| claims.get(name).is_some_and(|values| *values == [value]);
        let is_elsewhere = token.get("_claim_names").is_some_and(|names| names.get(groups_claim).is_some());
        if is_elsewhere || (groups_claim == GROUPS && is("hasgroups", "true")) {
            return Err(GroupsOmitted);
        }
        if is("email_verified", "false") {
            claims.remove("email");
        }
        let groups = claims.get(groups_claim).cloned().unwrap_or_default();
        claims.remove(GROUPS);
        Ok(Self { provider: provider.to_owned(), claims, groups })
    }

    /// The values of a claim.
    pub fn values(&self, claim: &str) -> &[String] {
        if claim == GROUPS { &self.groups } else { self.claims.get(claim).map_or(&[], Vec::as_slice) }
    }

    /// The value of the first of these claims that has one.
    pub fn first_of(&self, claims: &[&str]) -> Option<&str> {
        claims.iter().find_map(|claim| self.values(claim).first()).map(String::as_str)
    }

    /// The repository, commit, run and ref of a CI job, as far as its token has them.
    pub fn job_details(&self) -> serde_json::Map<String, Json> {
        let detail =
            |(name, claims): &(&str, [&str; 2])| Some(((*name).to_owned(), self.first_of(claims)?.into()));
        JOB_DETAILS.iter().filter_map(detail).collect()
    }
}

/// Numbers and truth values become strings. Objects are left out.
fn strings(token: &serde_json::Map<String, Json>) -> Claims {
    let text = |value: &Json| match value {
        Json::String(text) => Some(text.clone()),
        Json::Bool(_) | Json::Number(_) => Some(value.to_string()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    };
    let claim = |(name, value): (&String, &Json)| {
        let values = match value {
            Json::Array(items) => items.iter().filter_map(text).collect(),
            single => vec![text(single)?],
        };
        Some((name.clone(), values))
    };
    token.iter().filter(|(name, _)| !OF_THE_TOKEN.contains(&name.as_str())).filter_map(claim).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn person(token: &Json, groups_claim: &str) -> Result<SignedOn, GroupsOmitted> {
        SignedOn::of_person("idp_1", token.as_object().expect("an object"), groups_claim)
    }

    #[test]
    fn groups_come_from_the_configured_claim_only() {
        let token = json!({ "groups": ["a"], "roles": ["b", 7], "nonce": "n", "address": {} });
        let signed_on = person(&token, "roles").expect("complete");
        assert_eq!(signed_on.values("groups"), ["b", "7"]);
        assert_eq!(signed_on.claims.keys().collect::<Vec<_>>(), ["roles"]);
        assert!(person(&token, "teams").expect("complete").groups.is_empty());
    }

    #[test]
    fn omitted_groups_are_not_taken_for_none() {
        let overage = json!({ "_claim_names": { "groups": "src1" } });
        assert_eq!(person(&overage, "groups"), Err(GroupsOmitted));
        assert_eq!(person(&json!({ "hasgroups": true }), "groups"), Err(GroupsOmitted));
        assert!(person(&overage, "roles").is_ok(), "the rules do not use the omitted claim");
    }

    #[test]
    fn an_unverified_address_is_not_stored() {
        for (verified, expected) in [(json!(false), None), (json!("false"), None), (json!(true), Some("a@b"))]
        {
            let signed_on = person(&json!({ "email": "a@b", "email_verified": verified }), "groups");
            assert_eq!(signed_on.expect("complete").first_of(&["email"]), expected);
        }
    }

    #[test]
    fn both_platforms_give_the_same_details() {
        for token in [
            json!({ "repository": "acme/shop", "sha": "abc", "run_id": "7", "ref": "main" }),
            json!({ "project_path": "acme/shop", "sha": "abc", "pipeline_id": 7, "ref": "main" }),
        ] {
            let details = SignedOn::of_job("idp_1", token.as_object().expect("an object")).job_details();
            assert_eq!(
                Json::Object(details),
                json!({ "repository": "acme/shop", "commit": "abc", "run": "7", "ref": "main" })
            );
        }
    }
}
