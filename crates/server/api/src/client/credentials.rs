//! The client's methods for managing credentials: passwords, service accounts, tokens and logins.

use super::operations::{borrowed, item, page};
use super::{Client, ClientError, HttpMethod};
use crate::{
    ChangePassword, CreateServiceAccount, Identity, IssueToken, LoginEntry, NewToken, Page, UpdateUser, User,
};
use HttpMethod::{Delete, Get, Patch, Post, Put};

/// Credentials and logins.
impl Client {
    /// Sets a user's role or password, and ends their logins.
    pub async fn update_user(&self, id: &str, body: &UpdateUser) -> Result<User, ClientError> {
        self.call(Patch, item("/users", id)).body(body).decoded().await
    }

    /// Changes the password of the user who is logged in, and ends all their logins.
    pub async fn change_password(&self, body: &ChangePassword) -> Result<(), ClientError> {
        self.call(Put, "/users/me/password").body(body).answer().await.map(drop)
    }

    /// Creates a service account.
    pub async fn create_service_account(&self, body: &CreateServiceAccount) -> Result<User, ClientError> {
        self.call(Post, "/service-accounts").body(body).decoded().await
    }

    /// [`create_token`](Self::create_token), for a token that expires or belongs to a service account.
    pub async fn issue_token(&self, body: &IssueToken) -> Result<NewToken, ClientError> {
        self.call(Post, "/tokens").body(body).decoded().await
    }

    /// A page of logins, oldest first: all for an admin, and otherwise the caller's own.
    pub async fn list_logins(
        &self,
        limit: Option<u64>,
        offset: Option<u64>,
    ) -> Result<Page<LoginEntry>, ClientError> {
        let query = page(limit, offset);
        self.call(Get, "/logins").query(borrowed(&query)).decoded().await
    }

    /// Ends a login. The id `current` means this client's own.
    pub async fn delete_login(&self, id: &str) -> Result<(), ClientError> {
        self.call(Delete, item("/logins", id)).answer().await.map(drop)
    }

    /// Describes this client's credential.
    pub async fn whoami(&self) -> Result<Identity, ClientError> {
        self.call(Get, "/whoami").decoded().await
    }
}
