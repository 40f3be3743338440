//! Creating, listing, changing and deleting identity providers.
//!
//! An identity provider is an OpenID Connect issuer. It signs in either people or CI jobs, never both.

use super::named;
use crate::Authoriser;
use crate::authorise::{self, AccessRequest, Permit};
use crate::users::refused;
use formwork_core_model::{ErrorCode, InstanceKey, Json, Secret};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_identity::sign_on::{
    Audience, PROVIDER, PeopleClient, Provider, ProviderDoc, RuleDoc, rules_of,
};
use formwork_oidc::{Registration, is_acceptable_issuer};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_services::records::ids;
use formwork_services::request::input::{check_name, check_text};
use formwork_services::services::Services;
use formwork_store_core::{DomainTx, Original, Page, Reader, Record as _, Store};
use futures_util::future::BoxFuture;
use std::sync::Arc;

pub(super) const MAX_PROVIDERS: usize = 100;
/// The most characters of an issuer.
pub(super) const MAX_ISSUER_CHARS: usize = 512;
const MAX_CHARS: usize = 255;
const MAX_SECRET_BYTES: usize = 4096;
const MAX_SCOPES: usize = 32;
const OPENID: &str = "openid";
/// The hosts of the issuers that everyone on GitHub or GitLab shares.
const SHARED_ISSUERS: [&str; 2] = ["token.actions.githubusercontent.com", "gitlab.com"];

/// A request to create an identity provider.
#[derive(Debug)]
pub struct NewProvider {
    /// Its name, unique.
    pub name: String,
    /// The issuer.
    pub issuer: String,
    /// The claim that every rule must fix, on a CI platform other than GitHub and GitLab.
    pub id_claim: Option<String>,
    /// The settings for people. Without a client id, it signs in CI jobs.
    pub client: ProviderChange,
}

/// The settings of a provider of people. `None` keeps the present value, or the default.
#[derive(Debug, Default)]
pub struct ProviderChange {
    /// The client id.
    pub client_id: Option<String>,
    /// The client secret. An empty one is none.
    pub client_secret: Option<Secret<String>>,
    /// The scopes to request. `openid` is added if it is missing.
    pub scopes: Option<Vec<String>>,
    /// The claim that lists a person's groups.
    pub groups_claim: Option<String>,
}

/// Manages identity providers. Admins only.
pub struct IdentityProviders {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
}

impl IdentityProviders {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, authoriser: &Arc<Authoriser>) -> Self {
        Self { services: services.clone(), authoriser: authoriser.clone(), store: store.clone() }
    }

    /// Whether any identity provider exists.
    ///
    /// # Errors
    /// The store fails.
    pub fn has_any(&self) -> BoxFuture<'_, Result<bool, ControlError>> {
        Box::pin(async move {
            Ok(self.services.reader.objects(&ProviderDoc::query().page(1, 0)).await?.total > 0)
        })
    }

    /// Creates a provider. It is not contacted before the first sign-in.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `NAME_CONFLICT`.
    pub fn create<'a>(
        &'a self,
        principal: &'a Principal,
        new: NewProvider,
    ) -> BoxFuture<'a, Result<Provider, ControlError>> {
        Box::pin(async move {
            let permit = self
                .authoriser
                .permit(principal, &access_request("CreateIdentityProvider", "*"), &new.name)
                .await?;
            let NewProvider { name, issuer, id_claim, client } = new;
            check_text("issuer", &issuer, MAX_ISSUER_CHARS)?;
            if !is_acceptable_issuer(&issuer) {
                return Err(ControlError::validation(
                    "`issuer` must be an `https:` URL without a query. Only an issuer on loopback may use `http:`.",
                ));
            }
            if let Some(claim) = &id_claim {
                check_id_claim(claim, &issuer, client.client_id.is_some())?;
            }
            let audience = match client.client_id {
                Some(_) => Audience::People(default_client()),
                None => Audience::Jobs { id_claim },
            };
            self.save(permit, &ids::mint("idp"), None, ProviderDoc { name, issuer, audience }, client).await
        })
    }

    /// The providers, oldest first.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<Provider>, ControlError>> {
        Box::pin(async move {
            authorise::check_allowed(principal, &access_request("ListIdentityProviders", "*"))?;
            Ok(ProviderDoc::list(&*self.services.reader, &ProviderDoc::query().page(limit, offset)).await?)
        })
    }

    /// One provider, by id or name.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`.
    pub fn get<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Provider, ControlError>> {
        Box::pin(async move {
            let found = provider(&*self.services.reader, id).await;
            let id = found.as_ref().map_or(id, |stored| &stored.id);
            authorise::check_allowed(principal, &access_request("GetIdentityProvider", id))?;
            found
        })
    }

    /// Changes a provider. Its issuer stays, because users are identified by it.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`, `VALIDATION_FAILED`, `NAME_CONFLICT`, `VERSION_CONFLICT`.
    pub fn update<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
        name: Option<String>,
        change: ProviderChange,
    ) -> BoxFuture<'a, Result<Provider, ControlError>> {
        Box::pin(async move {
            // The permission is checked on the id, even if the caller gave the name, and before a missing record is
            // reported.
            let found = provider(&*self.services.reader, id).await;
            let id = found.as_ref().map_or(id, |stored| &stored.id);
            let permit =
                self.authoriser.permit(principal, &access_request("UpdateIdentityProvider", id), id).await?;
            let Provider { id, mut doc, original, .. } = found?;
            doc.name = name.unwrap_or(doc.name);
            self.save(permit, &id, Some(original), doc, change).await
        })
    }

    /// Deletes a provider that has no rules, even a damaged one.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`, `VALIDATION_FAILED`.
    pub fn delete<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let found = named(&*self.services.reader, PROVIDER, id).await?;
            let id = found.as_ref().map_or(id, |object| &object.id).to_owned();
            let permit = self
                .authoriser
                .permit(principal, &access_request("DeleteIdentityProvider", &id), &id)
                .await?;
            let object = found.ok_or_else(|| ControlError::not_found("Identity provider", &id))?;
            let doc = reported(ProviderDoc::from_document(&id, &object.doc));
            let (name, issuer) = doc.map(|doc| (doc.name, doc.issuer)).unzip();
            let record = permit.record(&id, serde_json::json!({ "name": name, "issuer": issuer }));
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                let Page { items, total } = RuleDoc::list_in(tx, &rules_of(&id, 5))?;
                if total > 0 {
                    let names: Vec<_> = items.iter().map(|rule| format!("'{}'", rule.doc.name)).collect();
                    let message = format!(
                        "The identity provider '{}' still has {total} sign-on rule(s), such as {}. Delete them first.",
                        name.as_ref().unwrap_or(&id),
                        names.join(", "),
                    );
                    return Err(refused(ErrorCode::ValidationFailed, message));
                }
                tx.delete(&id)?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(())
        })
    }

    /// Applies `change`, and stores and audits the provider. `original` is `None` for a new one.
    async fn save(
        &self,
        permit: Permit,
        id: &str,
        original: Option<Original>,
        mut doc: ProviderDoc,
        change: ProviderChange,
    ) -> Result<Provider, ControlError> {
        check_name(&doc.name)?;
        let mut detail = serde_json::json!({ "name": doc.name, "issuer": doc.issuer });
        match &mut doc.audience {
            Audience::People(client) => {
                detail["client_secret_changed"] = change.client_secret.is_some().into();
                self.change_client(id, client, change)?;
                detail["client_id"] = client.client_id.as_str().into();
                detail["groups_claim"] = client.groups_claim.as_str().into();
            }
            Audience::Jobs { .. } => check_no_client_settings(&change)?,
        }
        let record = permit.record(id, detail);
        let own_id = id.to_owned();
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            let key = ProviderDoc::issuer_key(&doc.issuer, doc.client().is_some());
            let other = tx.find(None, PROVIDER, &key)?.filter(|other| other.id != own_id);
            if let Some(other) = ProviderDoc::decode_found(other)? {
                let message = format!("The identity provider '{}' already has this issuer.", other.doc.name);
                return Err(refused(ErrorCode::NameConflict, message));
            }
            if original.is_none() && tx.list(&ProviderDoc::query().page(1, 0))?.total >= MAX_PROVIDERS {
                let message = format!("There can be at most {MAX_PROVIDERS} identity providers.");
                return Err(refused(ErrorCode::ValidationFailed, message));
            }
            doc.write(&own_id, None, original.as_ref()).apply(tx)?;
            tx.audit(record).map(|()| Json::Null)
        });
        self.store.domain(None, None, job).await?;
        provider(&*self.services.reader, id).await
    }

    /// Validates the changed OAuth client settings and applies them to `client`. The secret is encrypted.
    fn change_client(
        &self,
        id: &str,
        client: &mut PeopleClient,
        change: ProviderChange,
    ) -> Result<(), ControlError> {
        if let Some(client_id) = change.client_id {
            check_text("client_id", &client_id, MAX_CHARS)?;
            client.client_id = client_id;
        }
        if let Some(claim) = change.groups_claim {
            check_text("groups_claim", &claim, MAX_CHARS)?;
            client.groups_claim = claim;
        }
        if let Some(scopes) = change.scopes {
            client.scopes = checked_scopes(scopes)?;
        }
        if let Some(secret) = change.client_secret {
            let bytes = secret.expose().as_bytes();
            if bytes.len() > MAX_SECRET_BYTES {
                let message = format!("`client_secret` must have at most {MAX_SECRET_BYTES} bytes");
                return Err(ControlError::validation(message));
            }
            client.client_secret =
                (!bytes.is_empty()).then(|| self.services.key.seal(&secret_context(id), bytes));
        }
        Ok(())
    }
}

/// The provider with this id or name.
pub(super) async fn provider(reader: &dyn Reader, id: &str) -> Result<Provider, ControlError> {
    let found = ProviderDoc::decode_found(named(reader, PROVIDER, id).await?)?;
    found.ok_or_else(|| ControlError::not_found("Identity provider", id))
}

/// A provider's registration, with the secret decrypted.
pub(super) fn registration(
    key: &InstanceKey,
    provider: &Provider,
    client: &PeopleClient,
) -> Result<Registration, ControlError> {
    let opened = client.client_secret.as_ref().map(|sealed| key.open(&secret_context(&provider.id), sealed));
    let secret = opened.transpose().map_err(|_| {
        let message = format!(
            "The client secret of the identity provider '{}' cannot be decrypted. An admin must set it again.",
            provider.doc.name
        );
        ControlError::new(ErrorCode::SecretNotDecryptable, message)
    })?;
    Ok(Registration {
        issuer: provider.doc.issuer.clone(),
        client_id: client.client_id.clone(),
        client_secret: secret.map(|bytes| Secret::new(String::from_utf8_lossy(bytes.expose()).into_owned())),
        scopes: client.scopes.clone(),
    })
}

/// The context to which the encryption of a provider's client secret is bound.
fn secret_context(id: &str) -> Vec<u8> {
    format!("client secret of {id}").into_bytes()
}

fn access_request(operation: &str, id: &str) -> AccessRequest<'static> {
    AccessRequest::global(format!("identity-providers:{operation}"), Srn::global(PROVIDER, id))
}

fn default_client() -> PeopleClient {
    PeopleClient {
        client_id: String::new(),
        client_secret: None,
        scopes: [OPENID, "profile", "email"].map(str::to_owned).to_vec(),
        groups_claim: "groups".to_owned(),
    }
}

/// Rejects client settings for a provider of CI jobs. A provider cannot change its kind, because its rules were
/// validated for that kind.
fn check_no_client_settings(change: &ProviderChange) -> Result<(), ControlError> {
    match change {
        ProviderChange { client_id: None, client_secret: None, scopes: None, groups_claim: None } => Ok(()),
        _ => Err(ControlError::validation(
            "A provider of CI jobs has no `client_id`, `client_secret`, `scopes` or `groups_claim`. To sign in \
             people, create a provider with a `client_id`.",
        )),
    }
}

/// Validates `id_claim`, the claim that identifies a job's owner on a CI platform other than GitHub and GitLab.
fn check_id_claim(claim: &str, issuer: &str, is_for_people: bool) -> Result<(), ControlError> {
    check_text("id_claim", claim, MAX_CHARS)?;
    let host = issuer.split('/').nth(2).unwrap_or_default();
    if is_for_people || SHARED_ISSUERS.iter().any(|shared| host.eq_ignore_ascii_case(shared)) {
        return Err(ControlError::validation(
            "`id_claim` is only for CI platforms other than GitHub and GitLab",
        ));
    }
    if matches!(claim, "iss" | "aud") {
        return Err(ControlError::validation(
            "`id_claim` must identify a job's owner, which `iss` and `aud` do not",
        ));
    }
    Ok(())
}

/// Validates OAuth scopes, and adds `openid` if it is missing.
fn checked_scopes(mut scopes: Vec<String>) -> Result<Vec<String>, ControlError> {
    let is_scope = |scope: &String| {
        (1..=MAX_CHARS).contains(&scope.len()) && scope.bytes().all(|byte| byte.is_ascii_graphic())
    };
    if scopes.len() > MAX_SCOPES || !scopes.iter().all(is_scope) {
        let message = format!("`scopes` must have at most {MAX_SCOPES} items, each one word of ASCII");
        return Err(ControlError::validation(message));
    }
    if !scopes.iter().any(|scope| scope == OPENID) {
        scopes.insert(0, OPENID.to_owned());
    }
    Ok(scopes)
}
