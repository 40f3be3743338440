//! One-time links that sign a browser in to the console as the person who asked for the link.

use super::SignIn;
use super::unfinished::Stage;
use formwork_core_model::{ErrorCode, Secret};
use formwork_identity::{IssuedLogin, LoginRecord, Principal, Proof, TokenRecord, tokens};
use formwork_secret::{hex, random_bytes};
use formwork_services::error::ControlError;
use formwork_store_core::Record as _;
use futures_util::future::BoxFuture;

/// How long the code of a link works.
pub const LINK_SECONDS: u64 = 60;
/// The kind of a code's key.
const LINK: &str = "link";

impl SignIn {
    /// Creates the code of a link. Its login may approve reviews, so only a person's login or a data directory's own
    /// token gets one.
    ///
    /// # Errors
    /// `FORBIDDEN` for any other credential; `RATE_LIMITED`.
    pub fn create_link<'a>(
        &'a self,
        principal: &'a Principal,
        source: &'a str,
    ) -> BoxFuture<'a, Result<Secret<String>, ControlError>> {
        Box::pin(async move {
            let stage =
                Stage::Link { actor: principal.actor.clone(), from: self.origin_of_link(principal).await? };
            let code = Secret::new(hex(&random_bytes::<32>()));
            self.unfinished.begin(stage, vec![self.unfinished.key(LINK, code.expose())], source).await?;
            Ok(code)
        })
    }

    /// The login that the caller's link depends on; `None` for a data directory's token.
    async fn origin_of_link(&self, principal: &Principal) -> Result<Option<String>, ControlError> {
        let reader = &self.services.reader;
        let credential =
            reader.object(principal.via.login_id.as_deref().unwrap_or(principal.actor.as_str())).await?;
        // The outer `None` means that this credential may not create a link.
        let origin = match credential {
            Some(token) if token.type_name == tokens::TYPE => {
                TokenRecord::decode(token)?.is_local_admin().then_some(None)
            }
            other => LoginRecord::decode_found(other)?.and_then(|login| match login.doc.proof {
                Proof::Password | Proof::Person(_) => Some(Some(login.id)),
                Proof::Link { from } => Some(from),
                Proof::Job(_) => None,
            }),
        };
        origin.ok_or_else(|| {
            let message = "Only a person who is signed in can open the console, not a key, a token or a CI job. Run \
                           `formwork login`.";
            ControlError::new(ErrorCode::Forbidden, message)
        })
    }

    /// Exchanges the code of a link for a login, once.
    ///
    /// # Errors
    /// `UNAUTHORIZED`.
    pub fn redeem_link<'a>(
        &'a self,
        code: &'a Secret<String>,
        source: &'a str,
    ) -> BoxFuture<'a, Result<IssuedLogin, ControlError>> {
        Box::pin(async move {
            let unknown = || {
                let message = "This link has expired or has been used. Run `formwork console` for a new one.";
                ControlError::sign_in_refused("invalid_grant", message)
            };
            // An unknown code is not counted as a failure: it cannot be guessed.
            let found = self.unfinished.find(&self.unfinished.key(LINK, code.expose())).await?;
            let record = found.ok_or_else(unknown)?;
            let Stage::Link { actor, from } = &record.doc.stage else { return Err(unknown()) };
            // The link works only while the login or token that created it still exists.
            let origin = self.services.reader.object(from.as_deref().unwrap_or(actor.as_str())).await?;
            if !self.unfinished.end(&record).await? || origin.is_none() {
                return Err(unknown());
            }
            self.logins.sign_in_by_link(actor.clone(), from.clone(), source).await
        })
    }

    /// The names of the identity providers that sign in people.
    ///
    /// # Errors
    /// The store fails.
    pub fn provider_names(&self) -> BoxFuture<'_, Result<Vec<String>, ControlError>> {
        Box::pin(async move {
            match self.providers_of_people().await {
                Err(error) if error.code == ErrorCode::ResourceNotFound => Ok(Vec::new()),
                found => Ok(found?.into_iter().map(|provider| provider.doc.name).collect()),
            }
        })
    }

    /// Whether passwords are accepted.
    pub fn accepts_passwords(&self) -> bool {
        self.services.authenticator.accepts_passwords()
    }
}
