//! Sign-on: the stored identity providers and rules, and the permissions that the rules grant to verified claims.
//!
//! **Architecture invariant:** no token of a provider reaches this module. `formwork-oidc` verifies it first.

mod claims;
mod conditions;
mod grant;
mod job_person;
mod limits;
mod records;

pub use claims::{Claims, GroupsOmitted, SignedOn};
pub use conditions::{Conditions, InvalidConditions};
pub use grant::Grant;
pub use job_person::{Aliases, CiAccount, JobPerson};
pub use records::{
    Audience, MOST_RULES, PROVIDER, PeopleClient, Provider, ProviderDoc, RULE, Rule, RuleDoc, name_key,
    rules_of,
};
