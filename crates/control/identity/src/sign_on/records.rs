//! The records of identity providers and sign-on rules.

use super::Conditions;
use crate::Role;
use formwork_model::{ProjectId, Sealed};
use formwork_store_core::{Link, ListQuery, Record, StoredRecord, UniqueKey};
use serde::{Deserialize, Serialize};

/// The object type of identity providers.
pub const PROVIDER: &str = "identity_provider";
/// The object type of sign-on rules.
pub const RULE: &str = "sign_on_rule";
/// The most rules of one provider. Every request of its logins evaluates all of them.
pub const MOST_RULES: usize = 1_000;

/// A stored identity provider.
pub type Provider = StoredRecord<ProviderDoc>;
/// A stored sign-on rule.
pub type Rule = StoredRecord<RuleDoc>;

/// An OpenID provider whose tokens are accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderDoc {
    /// Its name, unique.
    pub name: String,
    /// The issuer, exactly as its tokens spell it.
    pub issuer: String,
    /// Whom it signs in.
    pub audience: Audience,
}

/// Whom a provider signs in. One issuer can be stored once for each, as GitLab serves both.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Audience {
    /// People, in a browser.
    People(PeopleClient),
    /// CI jobs, which bring a token.
    Jobs {
        /// The claim that every rule must fix, in place of a numeric id of GitHub or GitLab.
        id_claim: Option<String>,
    },
}

/// The server's registration at a provider of people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeopleClient {
    /// The client id.
    pub client_id: String,
    /// The client secret, encrypted for the provider's id.
    pub client_secret: Option<Sealed>,
    /// The scopes to request.
    pub scopes: Vec<String>,
    /// The claim that lists a person's groups.
    pub groups_claim: String,
}

/// Grants permissions to the claims of one provider that meet its conditions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleDoc {
    /// Its name, unique.
    pub name: String,
    /// The id of the provider.
    pub provider: String,
    /// The conditions.
    pub conditions: Conditions,
    /// The role that it grants.
    pub role: Role,
    /// The policies that it grants.
    pub policy_ids: Vec<String>,
    /// The one project in which it grants them.
    pub project: Option<ProjectId>,
}

impl ProviderDoc {
    /// The key by which the provider of an issuer's jobs, or of its people, is found.
    pub fn issuer_key(issuer: &str, for_people: bool) -> UniqueKey {
        let key = if for_people { "issuer_of_people" } else { "issuer_of_jobs" };
        UniqueKey { key: key.to_owned(), value: issuer.to_owned() }
    }

    /// The registration, if it signs in people.
    pub fn client(&self) -> Option<&PeopleClient> {
        match &self.audience {
            Audience::People(client) => Some(client),
            Audience::Jobs { .. } => None,
        }
    }
}

impl Record for ProviderDoc {
    const TYPE: &'static str = PROVIDER;
    const REMEDY: &'static str = "delete it with `formwork delete-identity-provider`";

    /// A provider is unique by its name, and by its issuer for each audience.
    fn keys(&self) -> Vec<UniqueKey> {
        vec![name_key(&self.name), Self::issuer_key(&self.issuer, self.client().is_some())]
    }
}

impl Record for RuleDoc {
    const TYPE: &'static str = RULE;
    const REMEDY: &'static str = "delete it with `formwork delete-sign-on-rule`";

    fn keys(&self) -> Vec<UniqueKey> {
        vec![name_key(&self.name)]
    }

    /// Links the rule to its provider, so that a provider's rules can be listed.
    fn links(&self) -> Vec<Link> {
        vec![provider_link(&self.provider)]
    }
}

/// The key by which a provider or a rule is found by its name.
pub fn name_key(name: &str) -> UniqueKey {
    UniqueKey { key: "name".to_owned(), value: name.to_owned() }
}

/// The query for the oldest rules of a provider.
pub fn rules_of(provider: &str, limit: usize) -> ListQuery {
    RuleDoc::query().linked(provider_link(provider)).page(limit, 0)
}

fn provider_link(provider: &str) -> Link {
    Link { field: "provider".to_owned(), to: provider.to_owned() }
}
