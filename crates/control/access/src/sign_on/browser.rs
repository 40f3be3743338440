//! Signing in a person in a browser, by the authorisation code flow of OpenID Connect.
//!
//! `source` is the client's address, by which attempts are rate limited.

use super::SignIn;
use super::providers::{MAX_PROVIDERS, registration};
use super::unfinished::Stage;
use formwork_core_model::{ErrorCode, Json, Secret, name_problem};
use formwork_identity::sign_on::{Provider, ProviderDoc, SignedOn};
use formwork_identity::{IssuedLogin, Person, Role, users};
use formwork_oidc::{Attempt, RelyingParty};
use formwork_secret::{hex, random_bytes};
use formwork_services::error::ControlError;
use formwork_store_core::{DomainTx, Record as _, UniqueKey};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

/// The claims that may give a user's name, best first.
const NAME_CLAIMS: [&str; 4] = ["email", "preferred_username", "name", "sub"];
const MAX_NAME_CHARS: usize = 128;
/// The most groups that a refusal names.
const MAX_SHOWN_GROUPS: usize = 30;
/// The most characters of a provider's error that are shown.
const MAX_ERROR_CHARS: usize = 300;

/// The purpose of a sign-in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Destination {
    /// The browser gets a login, and goes to this page. The caller has checked it.
    Page(String),
    /// The browser gets no login. Its person may confirm the code of one CLI.
    Device,
}

/// The first step of a sign-in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Start {
    /// The browser goes to this address at the provider.
    Redirect(String),
    /// The person must choose among the providers with these names.
    Choose(Vec<String>),
}

/// The parameters with which a provider sends a browser back.
#[derive(Clone, Copy)]
pub struct Callback<'a> {
    /// Names the sign-in.
    pub state: &'a str,
    /// The code, or the provider's error.
    pub code: Result<&'a str, &'a str>,
    /// The issuer that the provider names.
    pub issuer: Option<&'a str>,
}

/// The end of a sign-in at the provider.
#[derive(Debug)]
pub enum Finished {
    /// The browser gets this login, and goes to this page.
    SignedIn(Box<IssuedLogin>, String),
    /// The browser gets this secret, with which it may confirm the code of one CLI.
    Activating(Secret<String>),
}

impl SignIn {
    /// Begins a sign-in that only the browser with the secret `browser` can finish.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND` without such a provider of people; `RATE_LIMITED`; `REQUEST_TIMEOUT` if the provider is
    /// down.
    pub fn start<'a>(
        &'a self,
        party: &'a RelyingParty,
        provider: Option<&'a str>,
        destination: Destination,
        browser: &'a Secret<String>,
        source: &'a str,
    ) -> BoxFuture<'a, Result<Start, ControlError>> {
        Box::pin(async move {
            let mut providers = self.providers_of_people().await?;
            providers.retain(|candidate| {
                provider.is_none_or(|wanted| wanted == candidate.id || wanted == candidate.doc.name)
            });
            if providers.len() > 1 {
                return Ok(Start::Choose(
                    providers.into_iter().map(|candidate| candidate.doc.name).collect(),
                ));
            }
            let chosen = providers.first().and_then(|candidate| Some((candidate, candidate.doc.client()?)));
            let (provider, client) = chosen.ok_or_else(no_such_provider)?;
            let attempt = self.attempt(browser, &hex(&random_bytes::<32>()));
            let registration = registration(&self.services.key, provider, client)?;
            let url = party.authorization_url(&registration, &attempt, self.services.clock.now()).await?;
            let stage = Stage::AtProvider { provider: provider.id.clone(), destination };
            self.unfinished.begin(stage, vec![self.key_of(&attempt)], source).await?;
            Ok(Start::Redirect(url))
        })
    }

    /// Finishes a sign-in. Each can be finished once, successfully or not.
    ///
    /// # Errors
    /// `UNAUTHORIZED` with the reason; `RATE_LIMITED`; `REQUEST_TIMEOUT` if the provider is down.
    pub fn finish<'a>(
        &'a self,
        party: &'a RelyingParty,
        callback: Callback<'a>,
        browser: &'a Secret<String>,
        source: &'a str,
    ) -> BoxFuture<'a, Result<Finished, ControlError>> {
        Box::pin(async move {
            let attempt = self.attempt(browser, callback.state);
            // An unknown state is not counted as a failure: it cannot be guessed, and any web page can send one.
            let record = self.unfinished.find(&self.key_of(&attempt)).await?.ok_or_else(unknown_sign_in)?;
            let Stage::AtProvider { provider, destination } = &record.doc.stage else {
                return Err(unknown_sign_in());
            };
            // Delete the record first, so that only one request can finish this sign-in.
            if !self.unfinished.end(&record).await? {
                return Err(unknown_sign_in());
            }
            let identified = Box::pin(self.identify(party, provider, &attempt, callback, source));
            let person = self.limited(browser.expose(), source, identified).await?;
            match destination {
                Destination::Page(page) => {
                    let login = self.logins.sign_in_person(person, source).await?;
                    Ok(Finished::SignedIn(Box::new(login), page.clone()))
                }
                Destination::Device => self.begin_activation(person, source).await.map(Finished::Activating),
            }
        })
    }

    /// The providers that sign in people: at least one.
    pub(super) async fn providers_of_people(&self) -> Result<Vec<Provider>, ControlError> {
        let query = ProviderDoc::query().page(MAX_PROVIDERS, 0);
        let mut providers = Vec::new();
        let mut damaged = None;
        // One damaged provider must not lock out the admin who would delete it.
        for object in self.services.reader.objects(&query).await?.items {
            match ProviderDoc::decode(object) {
                Ok(provider) if provider.doc.client().is_some() => providers.push(provider),
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!("{error}");
                    damaged = Some(error);
                }
            }
        }
        if providers.is_empty()
            && let Some(error) = damaged
        {
            return Err(error.into());
        }
        if providers.is_empty() {
            return Err(ControlError::new(
                ErrorCode::ResourceNotFound,
                "This server has no identity provider for people. An admin can add one with `formwork \
                 create-identity-provider`. To use a password, run `formwork login --username NAME`.",
            ));
        }
        Ok(providers)
    }

    /// Derives the nonce and the PKCE verifier from the state and the browser's secret, so that neither is stored.
    fn attempt(&self, browser: &Secret<String>, state: &str) -> Attempt {
        let derived = |purpose: &[u8]| {
            hex(&self.services.key.token(&[purpose, browser.expose().as_bytes(), state.as_bytes()]))
        };
        let verifier = Secret::new(derived(b"sign-in verifier"));
        Attempt { state: state.to_owned(), nonce: derived(b"sign-in nonce"), verifier }
    }

    /// The key under which the unfinished sign-in of an attempt is stored.
    fn key_of(&self, attempt: &Attempt) -> UniqueKey {
        self.unfinished.key("browser", attempt.verifier.expose())
    }

    /// Redeems the authorisation code at the provider, and returns the person if a sign-on rule matches their claims.
    async fn identify(
        &self,
        party: &RelyingParty,
        provider: &str,
        attempt: &Attempt,
        callback: Callback<'_>,
        source: &str,
    ) -> Result<Person, ControlError> {
        let code = callback.code.map_err(|error| {
            let error: String =
                error.chars().filter(|character| !character.is_control()).take(MAX_ERROR_CHARS).collect();
            ControlError::sign_in_refused(
                "access_denied",
                format!("The identity provider did not sign you in: {error}"),
            )
        })?;
        let provider = ProviderDoc::load(&*self.services.reader, provider).await?;
        let provider = provider.ok_or_else(no_such_provider)?;
        let client = provider.doc.client().ok_or_else(no_such_provider)?;
        let registration = registration(&self.services.key, &provider, client)?;
        let redeemed =
            party.redeem(&registration, attempt, code, callback.issuer, self.services.clock.now()).await?;
        // If the ID token lacks a claim that the rules test, ask the provider's UserInfo endpoint.
        let tested = self.services.authenticator.tested_claims(&provider.id).await?;
        let mut user_info = None;
        if SignedOn::lacks_any(&redeemed.claims, &tested, &client.groups_claim) {
            // A failure ends the sign-in, and stores nothing. Without the claim, a rule that denies would not match,
            // and the person's keys would lose what other rules grant.
            user_info = party.user_info(&redeemed, self.services.clock.now()).await?;
        }
        let signed_on =
            SignedOn::of_person(&provider.id, &redeemed.claims, user_info.as_ref(), &client.groups_claim);
        let signed_on = signed_on.map_err(|_| {
            ControlError::sign_in_refused(
                "access_denied",
                "The identity provider left your groups out of its token, probably because you are in too many. Ask \
                 its admin to send only the groups that are assigned to this application.",
            )
        })?;
        let person = Person {
            issuer: registration.issuer,
            subject: signed_on.first_of(&["sub"]).unwrap_or_default().to_owned(),
            name: name_of(&signed_on),
            signed_on,
            // `admitted` replaces this with the role that the rules grant.
            role: Role::User,
        };
        self.admitted(person, source).await
    }

    /// Returns the person with the role that the sign-on rules grant. If no rule matches, it audits the denial and
    /// fails, and the person's keys and tokens lose their permissions too.
    pub(super) async fn admitted(&self, person: Person, source: &str) -> Result<Person, ControlError> {
        if let Some(grant) = self.services.authenticator.grant(&person.signed_on).await? {
            return Ok(Person { role: grant.role, ..person });
        }
        let groups = person.signed_on.groups.len();
        let shown = person.signed_on.groups.iter().take(MAX_SHOWN_GROUPS);
        let names: Vec<String> = shown.map(|group| crate::authorise::truncated(group)).collect();
        let message = format!(
            "No sign-on rule matches {}, whose token lists {}. Ask an admin for access.",
            person.name,
            groups_in_words(&names, groups)
        );
        let detail = serde_json::json!({
            "by": "no sign-on rule matches", "username": person.name, "groups": groups, "group_names": names,
            "source": source,
        });
        let record = self.denial(&person.signed_on.provider, &person.subject, detail);
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            users::record_refusal(tx, person)?;
            tx.audit(record).map(|()| Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Err(ControlError::sign_in_refused("access_denied", message))
    }
}

/// The first name among the claims that is safe to show in a terminal. It is only for display, not an identifier.
fn name_of(signed_on: &SignedOn) -> String {
    let mut names = NAME_CLAIMS.into_iter().filter_map(|claim| signed_on.first_of(&[claim]));
    let name = names.find(|name| !name.trim().is_empty() && name_problem(name).is_none());
    name.unwrap_or("unnamed").chars().take(MAX_NAME_CHARS).collect()
}

/// Lists the first `names` of `total` groups, in a form that is safe for a terminal and a log.
fn groups_in_words(names: &[String], total: usize) -> String {
    let quoted: Vec<String> = names.iter().map(|name| format!("`{}`", name.escape_debug())).collect();
    let listed = quoted.join(", ");
    match total {
        0 => "no groups".to_owned(),
        1 => format!("the group {listed}"),
        _ if total > names.len() => format!("the groups {listed} and {} more", total - names.len()),
        _ => format!("the groups {listed}"),
    }
}

fn no_such_provider() -> ControlError {
    ControlError::new(ErrorCode::ResourceNotFound, "There is no such identity provider for people.")
}

fn unknown_sign_in() -> ControlError {
    ControlError::sign_in_refused(
        "invalid_grant",
        "This sign-in has expired, has been used already, or began in another browser. Start again.",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_the_groups_as_they_were_sent() {
        let names = ["/platform".to_owned(), "a\nb".to_owned()];
        assert_eq!(groups_in_words(&[], 0), "no groups");
        assert_eq!(groups_in_words(&names[..1], 1), "the group `/platform`");
        assert_eq!(groups_in_words(&names, 5), "the groups `/platform`, `a\\nb` and 3 more");
    }
}
