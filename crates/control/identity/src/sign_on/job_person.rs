//! The person who triggered a CI job, and whether a user is that person.

use super::SignedOn;
use serde::{Deserialize, Serialize};

/// The claims with the person's id, at GitHub and at GitLab. Unlike a login, it survives a rename.
const ID: [&str; 2] = ["actor_id", "user_id"];
const LOGIN: [&str; 2] = ["actor", "user_login"];
/// Only GitLab has it.
const EMAIL: [&str; 1] = ["user_email"];

/// The person who triggered a CI job, according to its verified token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobPerson {
    /// The issuer of the job's token.
    pub issuer: String,
    /// The person's login at the CI platform, or else their id.
    pub name: String,
    id: Option<String>,
    email: Option<String>,
}

impl JobPerson {
    /// The person that a job's claims name; `None` if they name nobody.
    pub fn from_job(job: &SignedOn) -> Option<Self> {
        let id = job.first_of(&ID);
        Some(Self {
            issuer: job.first_of(&["iss"])?.to_owned(),
            name: job.first_of(&LOGIN).or(id)?.to_owned(),
            id: id.map(str::to_owned),
            email: job.first_of(&EMAIL).map(str::to_owned),
        })
    }

    /// Whether `name` is the person's login or email address, ignoring case.
    fn has_name(&self, name: &str) -> bool {
        let mut own = std::iter::once(&self.name).chain(&self.email);
        own.any(|own| own.eq_ignore_ascii_case(name))
    }
}

/// A user's account at a CI platform, as an admin has stated it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CiAccount {
    /// The name that the identity provider had then. It is only shown.
    pub provider: String,
    /// The issuer of the platform's job tokens.
    pub issuer: String,
    /// The login or the id.
    pub account: String,
}

/// The names and accounts by which a user may appear in a job's token.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Aliases {
    pub(crate) names: Vec<String>,
    /// Each with its issuer first.
    pub(crate) accounts: Vec<(String, String)>,
}

impl Aliases {
    /// Whether the user is that person; `None` if their names differ and they have no known account at that platform.
    pub fn is(&self, person: &JobPerson) -> Option<bool> {
        if self.names.iter().any(|name| person.has_name(name)) {
            return Some(true);
        }
        self.has_account_of(person)
    }

    /// Whether one of the user's accounts is that person's; `None` if they have no known account at that platform.
    pub fn has_account_of(&self, person: &JobPerson) -> Option<bool> {
        let mut found = None;
        for (_, account) in self.accounts.iter().filter(|(issuer, _)| *issuer == person.issuer) {
            if person.has_name(account) || person.id.as_ref() == Some(account) {
                return Some(true);
            }
            found = Some(false);
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::Json;
    use serde_json::json;

    fn person(token: &Json) -> Option<JobPerson> {
        JobPerson::from_job(&SignedOn::of_job("idp_1", token.as_object().expect("an object")))
    }

    #[test]
    fn only_an_account_at_the_same_issuer_tells_that_a_user_is_someone_else() {
        let github = person(&json!({ "iss": "ci", "actor": "Ada-L", "actor_id": "7" })).expect("a person");
        let gitlab =
            json!({ "iss": "ci", "user_login": "ada-l", "user_id": 7, "user_email": "ada@example.com" });
        let gitlab = person(&gitlab).expect("a person");
        for (name, issuer, account, at_github, at_gitlab) in [
            ("ada-l", "other", "8", Some(true), Some(true)),
            ("ADA@example.com", "other", "8", None, Some(true)),
            ("ada", "ci", "7", Some(true), Some(true)),
            ("ada", "ci", "ADA-L", Some(true), Some(true)),
            ("bob", "ci", "8", Some(false), Some(false)),
            ("bob", "other", "7", None, None),
        ] {
            let accounts = vec![(issuer.to_owned(), account.to_owned())];
            let user = Aliases { names: vec![name.to_owned()], accounts };
            assert_eq!([user.is(&github), user.is(&gitlab)], [at_github, at_gitlab], "{name} {account}");
        }
        assert_eq!(person(&json!({ "iss": "ci", "sub": "pipeline:1" })), None);
    }
}
