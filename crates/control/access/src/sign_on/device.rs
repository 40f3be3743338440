//! Signing in a CLI, whose person confirms a code in a browser (RFC 8628).
//!
//! The person signs in at the identity provider for each code. An existing login cannot confirm a code, or it could
//! renew itself for ever. `source` is the client's address, by which attempts are rate limited.

use super::unfinished::{LIFETIME_SECONDS, SignInRecord, Stage};
use super::{SignIn, SignedIn};
use formwork_core_model::Secret;
use formwork_identity::Person;
use formwork_secret::{hex, random_bytes};
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use rand::RngExt as _;

/// The letters of a user code. Without vowels they spell no word, and none looks like a digit (RFC 8628 §6.1).
const LETTERS: &[u8; 20] = b"BCDFGHJKLMNPQRSTVWXZ";
const CODE_LETTERS: usize = 8;
const DEVICE_CODE: &str = "device_code";
const USER_CODE: &str = "user_code";
const ACTIVATION: &str = "activation";

/// The codes of a CLI's sign-in.
#[derive(Debug)]
pub struct DeviceCodes {
    /// The secret with which the CLI polls.
    pub device_code: Secret<String>,
    /// The code that the person types.
    pub user_code: String,
    /// The seconds until both expire.
    pub expires_in: u64,
}

/// The facts that a person sees before confirming a code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceRequest {
    /// The code.
    pub user_code: String,
    /// The address of the CLI.
    pub source: String,
    /// The name of the person.
    pub name: String,
}

impl SignIn {
    /// Begins the sign-in of a CLI.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND` without a provider of people; `RATE_LIMITED`.
    pub fn start_device<'a>(&'a self, source: &'a str) -> BoxFuture<'a, Result<DeviceCodes, ControlError>> {
        Box::pin(async move {
            // Fail early if no provider could sign the person in.
            self.providers_of_people().await?;
            let device_code = Secret::new(hex(&random_bytes::<32>()));
            let letters = random_letters();
            let keys = vec![
                self.unfinished.key(DEVICE_CODE, device_code.expose()),
                self.unfinished.key(USER_CODE, &letters),
            ];
            self.unfinished.begin(Stage::Waiting, keys, source).await?;
            Ok(DeviceCodes { device_code, user_code: displayed(&letters), expires_in: LIFETIME_SECONDS })
        })
    }

    /// Lets a person who has just signed in confirm one code. Returns the secret for their browser.
    pub(super) async fn begin_activation(
        &self,
        person: Person,
        source: &str,
    ) -> Result<Secret<String>, ControlError> {
        let secret = Secret::new(hex(&random_bytes::<32>()));
        let keys = vec![self.unfinished.key(ACTIVATION, secret.expose())];
        self.unfinished.begin(Stage::Activating(person), keys, source).await?;
        Ok(secret)
    }

    /// The name of the person who may confirm a code with this secret.
    ///
    /// # Errors
    /// The store fails.
    pub fn activating<'a>(
        &'a self,
        secret: &'a Secret<String>,
    ) -> BoxFuture<'a, Result<Option<String>, ControlError>> {
        Box::pin(async move { Ok(self.activation(secret).await?.map(|(_, person)| person.name)) })
    }

    /// The request behind a code that a person has typed. With a `decision`, it is confirmed or declined.
    ///
    /// # Errors
    /// `UNAUTHORIZED` for a wrong code, or a secret that has expired; `RATE_LIMITED` after ten wrong codes.
    pub fn activate<'a>(
        &'a self,
        secret: &'a Secret<String>,
        typed: &'a str,
        decision: Option<bool>,
        source: &'a str,
    ) -> BoxFuture<'a, Result<DeviceRequest, ControlError>> {
        Box::pin(async move {
            let expired =
                || ControlError::sign_in_refused("expired_token", "Your sign-in has expired. Start again.");
            let (activation, person) = self.activation(secret).await?.ok_or_else(expired)?;
            let letters: String = typed
                .chars()
                .filter(char::is_ascii_alphanumeric)
                .map(|letter| letter.to_ascii_uppercase())
                .collect();
            let waiting = async {
                let found = self.unfinished.find(&self.unfinished.key(USER_CODE, &letters)).await?;
                found.filter(|record| matches!(record.doc.stage, Stage::Waiting)).ok_or_else(wrong_code)
            };
            // A correct code does not reset the rate limit, or a person could alternate guesses with their own codes.
            let account = format!("codes of {} {}", person.issuer, person.subject);
            let mut device = self.limited(&account, source, waiting).await?;
            let request = DeviceRequest {
                user_code: displayed(&letters),
                source: device.doc.source.clone(),
                name: person.name.clone(),
            };
            let Some(confirmed) = decision else { return Ok(request) };
            device.doc.stage = if confirmed { Stage::Confirmed(person) } else { Stage::Declined };
            if self.unfinished.hand_over(&activation, device).await? {
                Ok(request)
            } else {
                Err(wrong_code())
            }
        })
    }

    /// The login of a CLI whose code has been confirmed. It is returned once.
    ///
    /// # Errors
    /// `UNAUTHORIZED`, with the OAuth code `authorization_pending`, `access_denied` or `expired_token`; `RATE_LIMITED`.
    pub fn poll<'a>(
        &'a self,
        device_code: &'a Secret<String>,
        source: &'a str,
    ) -> BoxFuture<'a, Result<SignedIn, ControlError>> {
        Box::pin(async move {
            let over = || {
                ControlError::sign_in_refused(
                    "expired_token",
                    "The code has expired or has been used. Run `formwork login` again.",
                )
            };
            let Some(record) =
                self.unfinished.find(&self.unfinished.key(DEVICE_CODE, device_code.expose())).await?
            else {
                // An unknown device code counts towards the rate limit.
                return self.limited(DEVICE_CODE, source, std::future::ready(Err(over()))).await;
            };
            if matches!(record.doc.stage, Stage::Waiting) {
                return Err(ControlError::sign_in_refused(
                    "authorization_pending",
                    "The code has not been confirmed yet.",
                ));
            }
            if !self.unfinished.end(&record).await? {
                return Err(over());
            }
            let Stage::Confirmed(person) = record.doc.stage else {
                return Err(ControlError::sign_in_refused(
                    "access_denied",
                    "The sign-in was declined in the browser.",
                ));
            };
            // Check the sign-on rules again, as they are now.
            let person = self.admitted(person, source).await?;
            let name = person.name.clone();
            Ok(SignedIn { login: self.logins.sign_in_person(person, source).await?, name })
        })
    }

    /// The sign-in that a browser's secret leads to, and the person who may confirm a code with it.
    async fn activation(
        &self,
        secret: &Secret<String>,
    ) -> Result<Option<(SignInRecord, Person)>, ControlError> {
        let found = self.unfinished.find(&self.unfinished.key(ACTIVATION, secret.expose())).await?;
        Ok(found.and_then(|record| match record.doc.stage.clone() {
            Stage::Activating(person) => Some((record, person)),
            _ => None,
        }))
    }
}

fn random_letters() -> String {
    let mut random = rand::rng();
    (0..CODE_LETTERS).map(|_| char::from(LETTERS[random.random_range(0..LETTERS.len())])).collect()
}

/// Formats the letters of a user code as `BCDF-GHJK`.
fn displayed(letters: &str) -> String {
    let (first, second) = letters.split_at(letters.len() / 2);
    format!("{first}-{second}")
}

fn wrong_code() -> ControlError {
    ControlError::sign_in_refused(
        "invalid_grant",
        "This code is wrong or has expired. Check it, or run `formwork login` again.",
    )
}
