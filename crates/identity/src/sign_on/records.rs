//! The records of identity providers and sign-on rules.

use super::Conditions;
use crate::Role;
use formwork_model::{ProjectId, Sealed, Timestamp};
use formwork_store_core::{Link, ListQuery, NewObject, StoredObject, UniqueKey};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The object type of identity providers.
pub const PROVIDER: &str = "identity_provider";
/// The object type of sign-on rules.
pub const RULE: &str = "sign_on_rule";
/// The most rules of one provider. Every request of its logins evaluates all of them.
pub const MOST_RULES: usize = 1_000;

/// A stored provider or rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record<D> {
    /// Its id.
    pub id: String,
    /// Its document.
    pub doc: D,
    /// The version that was read.
    pub version: u64,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
}

/// A stored identity provider.
pub type Provider = Record<ProviderDoc>;
/// A stored sign-on rule.
pub type Rule = Record<RuleDoc>;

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

impl<D: DeserializeOwned> Record<D> {
    fn of(type_name: &str, object: StoredObject) -> Option<Self> {
        if object.type_name != type_name {
            return None;
        }
        let StoredObject { id, doc, version, created_at, updated_at, .. } = object;
        Some(Self { id, doc: serde_json::from_value(doc).ok()?, version, created_at, updated_at })
    }
}

impl Provider {
    /// The provider in an object, if it is one.
    pub fn from_object(object: StoredObject) -> Option<Self> {
        Self::of(PROVIDER, object)
    }
}

impl Rule {
    /// The rule in an object, if it is one.
    pub fn from_object(object: StoredObject) -> Option<Self> {
        Self::of(RULE, object)
    }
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

    /// The object that stores it.
    pub fn object(&self, id: &str) -> NewObject {
        NewObject {
            id: id.to_owned(),
            type_name: PROVIDER.to_owned(),
            project: None,
            doc: serde_json::to_value(self).unwrap_or_default(),
            keys: vec![name_key(&self.name), Self::issuer_key(&self.issuer, self.client().is_some())],
            links: Vec::new(),
        }
    }
}

impl RuleDoc {
    /// The object that stores it.
    pub fn object(&self, id: &str) -> NewObject {
        NewObject {
            id: id.to_owned(),
            type_name: RULE.to_owned(),
            project: None,
            doc: serde_json::to_value(self).unwrap_or_default(),
            keys: vec![name_key(&self.name)],
            links: vec![provider_link(&self.provider)],
        }
    }
}

/// The key by which a provider or a rule is found by its name.
pub fn name_key(name: &str) -> UniqueKey {
    UniqueKey { key: "name".to_owned(), value: name.to_owned() }
}

/// The query for the oldest rules of a provider.
pub fn rules_of(provider: &str, limit: usize) -> ListQuery {
    let linked = Some(provider_link(provider));
    ListQuery { type_name: RULE.to_owned(), projects: Vec::new(), linked, limit, offset: 0 }
}

fn provider_link(provider: &str) -> Link {
    Link { field: "provider".to_owned(), to: provider.to_owned() }
}
