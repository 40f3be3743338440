//! The claims of an identity provider's token, as they are stored at sign-in and tested by sign-on rules.

use super::conditions::MOST_BYTES;
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The name by which a condition tests a person's groups, whatever the provider calls them.
const GROUPS: &str = "groups";
/// Claims that describe one token and not its subject. They are not stored.
const OF_THE_TOKEN: [&str; 11] = [
    "exp",
    "iat",
    "nbf",
    "jti",
    "nonce",
    "at_hash",
    "c_hash",
    "s_hash",
    "sid",
    "_claim_names",
    "_claim_sources",
];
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

    /// Whether a person's ID token lacks one of the claims that rules test.
    pub fn lacks_any(
        token: &serde_json::Map<String, Json>,
        tested: &BTreeSet<String>,
        groups_claim: &str,
    ) -> bool {
        let claims = strings(token);
        tested
            .iter()
            .any(|claim| !claims.contains_key(if claim == GROUPS { groups_claim } else { claim.as_str() }))
    }

    /// The claims of a person's ID token, and those that only the `UserInfo` endpoint has. An address that either marks
    /// as unverified is left out.
    ///
    /// # Errors
    /// The token refers to its groups instead of listing them, as Microsoft Entra does above 200 groups.
    pub fn of_person(
        provider: &str,
        token: &serde_json::Map<String, Json>,
        user_info: Option<&serde_json::Map<String, Json>>,
        groups_claim: &str,
    ) -> Result<Self, GroupsOmitted> {
        let mut claims = Claims::new();
        let mut is_unverified = false;
        // The token comes last, so its claims win.
        for source in user_info.into_iter().chain([token]) {
            let found = strings(source);
            let is = |name: &str, value: &str| found.get(name).is_some_and(|values| *values == [value]);
            // Both forms say that the groups were left out. With an incomplete list, a rule that denies could be
            // missed.
            let is_elsewhere =
                source.get("_claim_names").is_some_and(|names| names.get(groups_claim).is_some());
            if is_elsewhere || (groups_claim == GROUPS && is("hasgroups", "true")) {
                return Err(GroupsOmitted);
            }
            is_unverified |= is("email_verified", "false");
            claims.extend(found);
        }
        if is_unverified {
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

/// Flattens a token into claims whose values are strings. Nested members are named by their paths, as in
/// `realm_access.roles`.
fn strings(token: &serde_json::Map<String, Json>) -> Claims {
    let text = |value: &Json| match value {
        Json::String(text) => Some(text.clone()),
        Json::Bool(_) | Json::Number(_) => Some(value.to_string()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    };
    let stored = token.iter().filter(|(name, _)| !OF_THE_TOKEN.contains(&name.as_str()));
    let mut pending: VecDeque<(String, &Json)> = stored.map(|(name, value)| (name.clone(), value)).collect();
    let mut claims = Claims::new();
    while let Some((path, value)) = pending.pop_front() {
        let values = match value {
            // A condition cannot name a longer path.
            Json::Object(members) if path.len() < MOST_BYTES => {
                pending.extend(members.iter().map(|(name, member)| (format!("{path}.{name}"), member)));
                continue;
            }
            Json::Object(_) | Json::Null => continue,
            Json::Array(items) => items.iter().filter_map(text).collect(),
            single => Vec::from_iter(text(single)),
        };
        // Outer claims come first, so a name that contains a dot wins over a path.
        claims.entry(path).or_insert(values);
    }
    claims
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn person(token: &Json, groups_claim: &str) -> Result<SignedOn, GroupsOmitted> {
        SignedOn::of_person("idp_1", token.as_object().expect("an object"), None, groups_claim)
    }

    #[test]
    fn a_path_names_a_nested_claim() {
        let token = json!({ "realm_access": { "roles": ["ops"] }, "a": { "b": "inner" }, "a.b": "outer" });
        let signed_on = person(&token, "realm_access.roles").expect("complete");
        assert_eq!(signed_on.values("groups"), ["ops"]);
        assert_eq!(signed_on.values("a.b"), ["outer"]);
    }

    #[test]
    fn user_info_only_adds_to_the_token() {
        let token = json!({ "team": "a", "roles": [], "email_verified": false });
        let token = token.as_object().expect("an object");
        let lacks =
            |claim: &str, groups_claim| SignedOn::lacks_any(token, &[claim.to_owned()].into(), groups_claim);
        assert!(lacks("groups", "groups") && !lacks("groups", "roles") && !lacks("team", "groups"));

        let user_info = json!({ "team": "b", "groups": ["ops"], "email": "a@b" });
        let signed_on =
            SignedOn::of_person("idp_1", token, user_info.as_object(), "groups").expect("complete");
        assert_eq!(signed_on.values("groups"), ["ops"]);
        assert_eq!(signed_on.values("team"), ["a"]);
        assert_eq!(signed_on.first_of(&["email"]), None);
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
