//! The records of users, and logging in.

use crate::{Authenticator, IdentityError, Role, passwords};
use formwork_model::{ActorId, Secret, Timestamp};
use formwork_store_core::{NewObject, ObjectChange, StoredObject, UniqueKey};
use serde::{Deserialize, Serialize};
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

/// A user, without the password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserView {
    /// The id (`user_…`).
    pub id: ActorId,
    /// The name to log in with.
    pub username: String,
    /// The role.
    pub role: Role,
    /// The policies that say what a user who is no admin may do.
    pub policy_ids: Vec<String>,
    /// When it was made.
    pub created_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
}

/// A successful login.
#[derive(Debug)]
pub struct Login {
    /// Who it is.
    pub user: UserView,
    /// The bearer token.
    pub token: Secret<String>,
}

/// The document of a user's record.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct UserDoc {
    pub(crate) username: String,
    pub(crate) role: Role,
    /// Only its hash.
    password: Arc<str>,
    #[serde(default)]
    pub(crate) policy_ids: Vec<String>,
}

/// A stored user.
pub struct UserRecord {
    pub(crate) doc: UserDoc,
    id: ActorId,
    version: u64,
    created_at: Timestamp,
    updated_at: Timestamp,
}

impl UserRecord {
    /// The user of an object; `None` if it is none.
    pub fn from_object(object: StoredObject) -> Option<Self> {
        let doc = serde_json::from_value(object.doc).ok().filter(|_| object.type_name == TYPE)?;
        Some(Self {
            doc,
            id: object.id.into(),
            version: object.version,
            created_at: object.created_at,
            updated_at: object.updated_at,
        })
    }

    /// The user's name.
    pub fn username(&self) -> &str {
        &self.doc.username
    }

    /// The write that replaces the user's policies. It fails if the record has changed since it was read.
    pub fn with_policies(self, policy_ids: Vec<String>) -> ObjectChange {
        let doc = UserDoc { policy_ids, ..self.doc };
        ObjectChange {
            id: self.id.to_string(),
            expected_version: Some(self.version),
            keys: vec![name_key(&doc.username)],
            doc: serde_json::to_value(&doc).unwrap_or_default(),
            links: Vec::new(),
        }
    }

    /// The user without the password hash.
    pub fn view(self) -> UserView {
        UserView {
            id: self.id,
            username: self.doc.username,
            role: self.doc.role,
            policy_ids: self.doc.policy_ids,
            created_at: self.created_at,
            updated_at: self.updated_at,
        }
    }
}

impl Authenticator {
    /// The record for a new user, with the password hashed.
    ///
    /// # Errors
    /// [`IdentityError::UnacceptablePassword`], [`IdentityError::Hashing`].
    pub async fn new_user(&self, id: String, new: NewUser) -> Result<NewObject, IdentityError> {
        passwords::check(&new.username, &new.password)?;
        let password = self.logins.passwords.hash(new.password).await?.into();
        let doc = UserDoc { username: new.username, role: new.role, password, policy_ids: Vec::new() };
        Ok(NewObject {
            id,
            type_name: TYPE.to_owned(),
            project: None,
            keys: vec![name_key(&doc.username)],
            doc: serde_json::to_value(&doc).unwrap_or_default(),
            links: Vec::new(),
        })
    }

    /// Checks a password and issues a login token. Failed attempts are limited for each `source`, such as an address.
    ///
    /// # Errors
    /// [`IdentityError::InvalidLogin`], which takes as long for an unknown user; [`IdentityError::TooManyAttempts`].
    pub async fn login(
        &self,
        username: &str,
        password: Secret<String>,
        source: &str,
        now: Timestamp,
    ) -> Result<Login, IdentityError> {
        self.logins.attempt(username, source, now)?;
        let found = self.reader.find_object(None, TYPE, &name_key(username)).await?;
        let user = found.and_then(UserRecord::from_object);
        let kept = user.as_ref().map(|user| user.doc.password.clone());
        let same = self.logins.passwords.verify(password, kept).await?;
        let Some(user) = user.filter(|_| same) else {
            tracing::info!(source, "a login was refused");
            return Err(IdentityError::InvalidLogin);
        };
        self.logins.succeeded(username, source, now);
        let token = self.logins.token(&user.id, user.doc.role, now);
        Ok(Login { user: user.view(), token })
    }
}

fn name_key(username: &str) -> UniqueKey {
    UniqueKey { key: "username".to_owned(), value: username.to_owned() }
}
