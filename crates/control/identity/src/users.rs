//! The records of users: people with a password, people from an identity provider, and service accounts.

use crate::sign_on::{Aliases, CiAccount, SignedOn};
use crate::{Authenticator, IdentityError, Role, passwords};
use formwork_model::{ActorId, Secret, Timestamp};
use formwork_store_core::{
    DomainError, DomainTx, NewObject, ObjectChange, Original, Reader, Record, StoreError, StoredObject,
    StoredRecord, UniqueKey, UnreadableRecord,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;

/// The object type of the records.
pub const TYPE: &str = "user";

/// A request to create a user.
#[derive(Clone, Debug)]
pub struct NewUser {
    /// The name to log in with, unique.
    pub username: String,
    /// The password.
    pub password: Secret<String>,
    /// The role.
    pub role: Role,
}

/// How a user is identified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UserKind {
    /// A person who logs in with a password.
    Password,
    /// A program. It cannot log in, and acts through its keys and tokens.
    ServiceAccount,
    /// A person from an identity provider, whose permissions come from the sign-on rules.
    External {
        /// The provider's issuer.
        issuer: String,
        /// The person's id there.
        subject: String,
        /// The time of the last sign-in.
        signed_in_at: Timestamp,
    },
}

/// A user, without the password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserView {
    /// The id (`user_…`).
    pub id: ActorId,
    /// The name to log in with. For an external user it is only a label, and need not be unique.
    pub username: String,
    /// The role. For an external user it is that of the last sign-in.
    pub role: Role,
    /// The policies that say what a user who is no admin may do.
    pub policy_ids: Vec<String>,
    /// When it was made.
    pub created_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
    /// How the user is identified.
    pub kind: UserKind,
    /// The user's accounts at CI platforms.
    pub ci_accounts: Vec<CiAccount>,
}

/// A successful login with a password.
#[derive(Debug)]
pub struct Login {
    /// Who it is.
    pub user: UserView,
    /// The bearer token.
    pub token: Secret<String>,
}

/// A person whose token from an identity provider has been checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// The provider's issuer.
    pub issuer: String,
    /// The person's id there. With the issuer, it identifies the user.
    pub subject: String,
    /// A name to show, such as an email address.
    pub name: String,
    /// The provider and the claims.
    pub signed_on: SignedOn,
    /// The role that the rules grant now. It is only shown.
    pub role: Role,
}

/// The hash of a password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PasswordHash(Arc<str>);

/// The last sign-in of an external user.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct External {
    issuer: String,
    subject: String,
    pub(crate) signed_on: SignedOn,
    pub(crate) signed_in_at: Timestamp,
}

/// The document of a user's record. A service account has neither `password` nor `external`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct UserDoc {
    username: String,
    pub(crate) role: Role,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    password: Option<PasswordHash>,
    #[serde(default)]
    pub(crate) policy_ids: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) external: Option<External>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ci_accounts: Vec<CiAccount>,
}

impl UserDoc {
    fn new(username: String, role: Role) -> Self {
        Self {
            username,
            role,
            password: None,
            policy_ids: Vec::new(),
            external: None,
            ci_accounts: Vec::new(),
        }
    }
}

impl Record for UserDoc {
    const TYPE: &'static str = TYPE;
    const REMEDY: &'static str = "delete it with `formwork delete-user`";

    /// An external user is unique by issuer and subject, and any other by name.
    fn keys(&self) -> Vec<UniqueKey> {
        vec![match &self.external {
            Some(external) => identity_key(&external.issuer, &external.subject),
            None => name_key(&self.username),
        }]
    }
}

/// A stored user.
#[derive(Clone)]
pub struct UserRecord {
    pub(crate) doc: UserDoc,
    id: ActorId,
    original: Original,
    created_at: Timestamp,
    updated_at: Timestamp,
}

impl From<StoredRecord<UserDoc>> for UserRecord {
    fn from(StoredRecord { id, doc, created_at, updated_at, original, .. }: StoredRecord<UserDoc>) -> Self {
        Self { doc, id: id.into(), original, created_at, updated_at }
    }
}

impl UserRecord {
    /// Decodes the object of a user.
    pub fn decode(object: StoredObject) -> Result<Self, UnreadableRecord> {
        UserDoc::decode(object).map(Self::from)
    }

    /// Decodes the result of a lookup; `None` if it found no user.
    pub fn decode_found(found: Option<StoredObject>) -> Result<Option<Self>, UnreadableRecord> {
        Ok(UserDoc::decode_found(found)?.map(Self::from))
    }

    /// The user with this id.
    pub async fn load(reader: &dyn Reader, id: &str) -> Result<Option<Self>, StoreError> {
        Ok(Self::decode_found(reader.object(id).await?)?)
    }

    /// The user's id.
    pub fn id(&self) -> &ActorId {
        &self.id
    }

    /// The user's name.
    pub fn username(&self) -> &str {
        &self.doc.username
    }

    /// The user's role.
    pub fn role(&self) -> Role {
        self.doc.role
    }

    /// How the user is identified.
    pub fn kind(&self) -> UserKind {
        match (&self.doc.external, &self.doc.password) {
            (Some(External { issuer, subject, signed_in_at, .. }), _) => UserKind::External {
                issuer: issuer.clone(),
                subject: subject.clone(),
                signed_in_at: *signed_in_at,
            },
            (None, Some(_)) => UserKind::Password,
            (None, None) => UserKind::ServiceAccount,
        }
    }

    /// The names and accounts by which the user may appear in the token of a CI job.
    pub fn aliases(&self) -> Aliases {
        let mut names = vec![self.doc.username.clone()];
        let stated = self.doc.ci_accounts.iter();
        let mut accounts: Vec<_> =
            stated.map(|stated| (stated.issuer.clone(), stated.account.clone())).collect();
        if let Some(external) = &self.doc.external {
            for claim in ["email", "preferred_username", "nickname"] {
                names.extend_from_slice(external.signed_on.values(claim));
            }
            // GitLab signs in both people and jobs, and a person's subject is the `user_id` of their jobs.
            accounts.push((external.issuer.clone(), external.subject.clone()));
        }
        Aliases { names, accounts }
    }

    /// Replaces the accounts at CI platforms.
    pub fn set_ci_accounts(&mut self, accounts: Vec<CiAccount>) {
        self.doc.ci_accounts = accounts;
    }

    /// Whether the password is still that of an earlier reading of the same user.
    pub fn has_password_of(&self, earlier: &Self) -> bool {
        self.doc.password == earlier.doc.password
    }

    /// Replaces the policies.
    pub fn set_policies(&mut self, policy_ids: Vec<String>) {
        self.doc.policy_ids = policy_ids;
    }

    /// Replaces the role.
    pub fn set_role(&mut self, role: Role) {
        self.doc.role = role;
    }

    /// Replaces the password.
    pub fn set_password(&mut self, password: PasswordHash) {
        self.doc.password = Some(password);
    }

    /// The write that stores the changes. It fails if the record has changed since it was read.
    pub fn into_change(self) -> ObjectChange {
        self.doc.change(&self.original)
    }

    /// The user without the password hash.
    pub fn view(self) -> UserView {
        UserView {
            kind: self.kind(),
            id: self.id,
            username: self.doc.username,
            role: self.doc.role,
            policy_ids: self.doc.policy_ids,
            ci_accounts: self.doc.ci_accounts,
            created_at: self.created_at,
            updated_at: self.updated_at,
        }
    }
}

/// The record for a new service account.
pub fn new_service_account(id: &str, name: String, role: Role) -> NewObject {
    UserDoc::new(name, role).new_object(id, None)
}

/// Records the sign-in of a person, and returns the user's id. At the first sign-in the user is created with `new_id`.
///
/// # Errors
/// A fault of the store.
pub fn record_sign_in(
    tx: &mut dyn DomainTx,
    person: Person,
    new_id: String,
    now: Timestamp,
) -> Result<ActorId, DomainError> {
    let Person { issuer, subject, name, signed_on, role } = person;
    let known = UserDoc::find_in(tx, None, &identity_key(&issuer, &subject))?;
    let external = Some(External { issuer, subject, signed_on, signed_in_at: now });
    let doc = UserDoc { external, ..UserDoc::new(name, role) };
    let Some(known) = known else {
        doc.insert(tx, &new_id, None)?;
        return Ok(new_id.into());
    };
    // A sign-in replaces the record, except for the CI accounts that an admin has set.
    UserDoc { ci_accounts: known.doc.ci_accounts, ..doc }.update(tx, &known.original)?;
    Ok(known.id.into())
}

/// Stores the claims of a person whom no rule matches, if they are a user, so that their keys and tokens stop working.
///
/// # Errors
/// A fault of the store.
pub fn record_refusal(tx: &mut dyn DomainTx, person: Person) -> Result<(), DomainError> {
    let key = identity_key(&person.issuer, &person.subject);
    let Some(mut user) = UserDoc::find_in(tx, None, &key)? else { return Ok(()) };
    if let Some(external) = &mut user.doc.external {
        external.signed_on = person.signed_on;
    }
    user.update(tx)
}

impl Authenticator {
    /// The record for a new user, with the password hashed.
    ///
    /// # Errors
    /// Those of [`hash_password`](Self::hash_password).
    pub async fn new_user(&self, id: String, new: NewUser) -> Result<NewObject, IdentityError> {
        let password = Some(self.hash_password(&new.username, new.password).await?);
        Ok(UserDoc { password, ..UserDoc::new(new.username, new.role) }.new_object(&id, None))
    }

    /// Checks a user's new password against the rules, and hashes it.
    ///
    /// # Errors
    /// [`IdentityError::UnacceptablePassword`], [`IdentityError::Hashing`].
    pub async fn hash_password(
        &self,
        username: &str,
        password: Secret<String>,
    ) -> Result<PasswordHash, IdentityError> {
        passwords::check(username, &password)?;
        Ok(PasswordHash(self.passwords.hash(password).await?.into()))
    }

    /// The user with this name and password. Failed attempts are limited for each `source`, such as an address.
    ///
    /// # Errors
    /// [`IdentityError::InvalidLogin`], which takes as long for an unknown user; [`IdentityError::TooManyAttempts`];
    /// [`IdentityError::PasswordsOff`].
    pub async fn verify_password(
        &self,
        username: &str,
        password: Secret<String>,
        source: &str,
        now: Timestamp,
    ) -> Result<UserRecord, IdentityError> {
        if !self.accepts_passwords() {
            return Err(IdentityError::PasswordsOff);
        }
        // The attempt counts as a failure until it succeeds. The hash check runs for an unknown user too.
        self.limits.attempt(username, source, now)?;
        let found = self.reader.find_object(None, TYPE, &name_key(username)).await?;
        let user = UserRecord::decode_found(found)?;
        let kept = user.as_ref().and_then(|user| user.doc.password.clone()).map(|hash| hash.0);
        let same = self.passwords.verify(password, kept).await?;
        let verified = if same { user } else { None };
        let Some(user) = verified else {
            tracing::info!(source, "a login was refused");
            return Err(IdentityError::InvalidLogin);
        };
        self.limits.succeeded(username, source, now);
        Ok(user)
    }
}

fn name_key(username: &str) -> UniqueKey {
    UniqueKey { key: "username".to_owned(), value: username.to_owned() }
}

/// The key by which an external user is found: a hash of issuer and subject, so that its length is fixed.
fn identity_key(issuer: &str, subject: &str) -> UniqueKey {
    let hash = Sha256::digest(serde_json::json!([issuer, subject]).to_string());
    UniqueKey { key: "identity".to_owned(), value: formwork_secret::hex(&hash) }
}
