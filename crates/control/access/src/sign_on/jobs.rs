//! Exchanging the token of a CI job for a login (RFC 8693).

use super::providers::MAX_ISSUER_CHARS;
use super::{SignIn, SignedIn};
use formwork_core_model::{Json, Secret};
use formwork_identity::sign_on::{Provider, ProviderDoc, Rule, SignedOn};
use formwork_oidc::{OidcError, Refusal, RelyingParty, Unverified, is_acceptable_issuer};
use formwork_services::error::ControlError;
use formwork_store_core::Record as _;
use futures_util::future::BoxFuture;

/// The claims that may name a job's repository, for which its failures are counted.
const REPOSITORY_CLAIMS: [&str; 3] = ["repository_id", "project_id", "sub"];
/// The claims that rules usually test. A refusal shows them, so that the job's log says which rule is missing.
const SHOWN_CLAIMS: [&str; 8] = [
    "repository_id",
    "repository_owner_id",
    "project_id",
    "namespace_id",
    "environment",
    "event_name",
    "ref",
    "ref_protected",
];

impl SignIn {
    /// The login of a CI job. It acts as the matching rule with the most conditions. A token can be exchanged until it
    /// expires, because a job has one token for all its commands.
    ///
    /// # Errors
    /// `UNAUTHORIZED` with the reason; `RATE_LIMITED`; `REQUEST_TIMEOUT` if the issuer's keys cannot be fetched.
    pub fn exchange<'a>(
        &'a self,
        party: &'a RelyingParty,
        token: &'a Secret<String>,
        source: &'a str,
    ) -> BoxFuture<'a, Result<SignedIn, ControlError>> {
        Box::pin(async move {
            let token = Unverified::parse(token.expose());
            let account = token.as_ref().map_or_default(account_of);
            // A signature cannot be guessed, so the rate limit applies only to tokens that are refused. Otherwise a
            // pull request that no rule matches, or anybody on the same runners, could lock a repository out.
            let refusal = match self.check_job(party, token).await {
                Ok((signed_on, Some(rule))) => {
                    let login = self.logins.sign_in_job(&rule.id.as_str().into(), signed_on, source).await?;
                    return Ok(SignedIn { login, name: rule.doc.name });
                }
                Ok((signed_on, None)) => Ok(signed_on),
                Err(error) => Err(error),
            };
            self.limited(&account, source, Box::pin(self.refuse_job(refusal, source))).await
        })
    }

    /// Verifies a job's token. Returns its claims, and the sign-on rule that the job acts as, if one matches.
    async fn check_job(
        &self,
        party: &RelyingParty,
        token: Result<Unverified<'_>, Refusal>,
    ) -> Result<(SignedOn, Option<Rule>), ControlError> {
        let token = token.map_err(OidcError::from)?;
        let provider = self.provider_of_jobs(token.asserted("iss").unwrap_or_default()).await?;
        let provider = provider.ok_or(OidcError::Refused(Refusal::Issuer))?;
        let claims = party.verify_job(&provider.doc.issuer, token, self.services.clock.now()).await?;
        let signed_on = SignedOn::of_job(&provider.id, &claims);
        let grant = self.services.authenticator.grant(&signed_on).await?;
        Ok((signed_on, grant.and_then(|grant| grant.rules.into_iter().next())))
    }

    /// Fails for an invalid token, or for a valid one that no rule matches. The latter is audited.
    async fn refuse_job(
        &self,
        checked: Result<SignedOn, ControlError>,
        source: &str,
    ) -> Result<SignedIn, ControlError> {
        let signed_on = checked?;
        let mut detail = Json::Object(signed_on.job_details());
        detail["by"] = "no sign-on rule matches".into();
        detail["source"] = source.into();
        let subject = signed_on.first_of(&["sub"]).unwrap_or_default();
        self.store.audit(self.denial(&signed_on.provider, subject, detail)).await?;
        Err(unmatched(&signed_on))
    }

    /// Finds the identity provider for CI jobs that has this issuer.
    async fn provider_of_jobs(&self, issuer: &str) -> Result<Option<Provider>, ControlError> {
        if issuer.chars().count() > MAX_ISSUER_CHARS || !is_acceptable_issuer(issuer) {
            return Ok(None);
        }
        Ok(ProviderDoc::find(&*self.services.reader, None, &ProviderDoc::issuer_key(issuer, false)).await?)
    }
}

/// The name under which a job's failures are counted.
fn account_of(token: &Unverified<'_>) -> String {
    let repository = REPOSITORY_CLAIMS.into_iter().find_map(|claim| token.asserted(claim));
    format!("jobs of {} {}", token.asserted("iss").unwrap_or_default(), repository.unwrap_or_default())
}

/// The error for a job that no rule matches.
fn unmatched(signed_on: &SignedOn) -> ControlError {
    let shown = |claim: &str| Some(format!("{claim}={}", signed_on.first_of(&[claim])?.escape_debug()));
    let claims: Vec<_> = SHOWN_CLAIMS.into_iter().filter_map(shown).collect();
    let claims = if claims.is_empty() { String::new() } else { format!(" ({})", claims.join(", ")) };
    let message = format!(
        "No sign-on rule matches this job{claims}. An admin can add one with `formwork create-sign-on-rule`."
    );
    ControlError::sign_in_refused("invalid_grant", message)
}
