//! When credentials end, against a store in memory and at chosen times.

use crate::admin_token::{Home, Registration, revoke};
use crate::sign_on::{Conditions, RuleDoc, SignedOn};
use crate::users::record_sign_in;
use crate::{
    ApiKey, Authenticator, Directory, IdentityError, Person, Principal, Proof, Role, Standing, TokenRecord,
    logins,
};
use formwork_iam::{Context, Srn, decide};
use formwork_model::{InstanceKey, Json, Secret, Timestamp};
use formwork_store_core::{
    DomainError, DomainTx, MemOptions, MemStore, NewObject, Record as _, Store as _, StoreError,
    StoredObject, UnreadableRecord,
};
use serde_json::json;
use std::sync::Arc;

const NOW: Timestamp = Timestamp(1_750_000_000_000);
const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;

/// These tests have no API keys, and a policy's object is its document.
struct Plain;

#[async_trait::async_trait]
impl Directory for Plain {
    async fn find_api_key(&self, _: &Secret<String>) -> Result<Option<ApiKey>, StoreError> {
        Ok(None)
    }

    fn api_key_type(&self) -> &'static str {
        "api_key"
    }

    fn api_key(&self, _: &StoredObject) -> Result<Option<ApiKey>, UnreadableRecord> {
        Ok(None)
    }

    fn policy_document(&self, object: &StoredObject) -> Result<Option<Json>, UnreadableRecord> {
        Ok(Some(object.doc.clone()))
    }
}

struct World {
    store: MemStore,
    authenticator: Authenticator,
}

fn secret(text: &str) -> Secret<String> {
    Secret::new(text.to_owned())
}

fn signed_on() -> SignedOn {
    SignedOn::of_job(
        "idp_1",
        json!({ "groups": ["ops"], "repository": "acme/shop" }).as_object().expect("an object"),
    )
}

impl World {
    /// A store with one rule, which makes the group `ops` admins.
    async fn new() -> Self {
        let store = MemStore::new(MemOptions::default());
        let authenticator =
            Authenticator::new(store.reader(), InstanceKey::from_bytes([7; 32]), Arc::new(Plain));
        let world = Self { store, authenticator };
        let rule = RuleDoc {
            name: "ops".to_owned(),
            provider: "idp_1".to_owned(),
            conditions: Conditions(
                serde_json::from_value(json!({ "StringEquals": { "groups": "ops" } })).expect("maps"),
            ),
            role: Role::Admin,
            policy_ids: Vec::new(),
            project: None,
        };
        world.write(move |tx| rule.insert(tx, "rule_1", None)).await;
        world
    }

    async fn write<T>(&self, job: impl FnOnce(&mut dyn DomainTx) -> Result<T, DomainError> + Send + 'static) {
        let job = Box::new(|tx: &mut dyn DomainTx| job(tx).map(|_| Json::Null));
        self.store.domain(None, None, job).await.expect("written");
    }

    async fn who(&self, bearer: &Secret<String>, at: Timestamp) -> Option<Principal> {
        match self.authenticator.authenticate(bearer, None, at).await {
            Err(IdentityError::InvalidToken) => None,
            other => Some(other.expect("no fault")),
        }
    }

    /// Stores a token whose plaintext is its id.
    async fn token(&self, id: &str, made_by: &str, expires_at: Option<Timestamp>) -> Secret<String> {
        let record = TokenRecord {
            id: id.to_owned(),
            name: id.to_owned(),
            project_id: None,
            made_by: Some(made_by.into()),
            created_at: NOW,
            expires_at,
            host: None,
            directory: None,
        };
        let object = self.authenticator.new_token(&record, &secret(id));
        self.write(|tx| tx.insert(object)).await;
        secret(id)
    }

    async fn login(&self, id: &str, actor: &'static str, proof: Proof, at: Timestamp) -> Secret<String> {
        let (pending, token) = self.authenticator.new_login(id.to_owned(), "here", at);
        self.write(move |tx| pending.store(tx, actor.into(), proof)).await;
        token
    }

    async fn sign_in(&self, new_id: &'static str, at: Timestamp) {
        let issuer = "https://idp".to_owned();
        let subject = "7".to_owned();
        let name = format!("name at {}", at.0);
        let person = Person { issuer, subject, name, signed_on: signed_on(), role: Role::Admin };
        self.write(move |tx| record_sign_in(tx, person, new_id.to_owned(), at)).await;
    }

    /// Registers a directory's token, and returns its id; `None` if it was revoked.
    async fn register(&self, token: &str, id: &str, is_new: bool) -> Option<String> {
        let home = Home { id: id.to_owned(), is_new, place: "alone".to_owned(), ..Home::default() };
        let pending =
            self.authenticator.admin_token(&secret(token), &home).await.expect("read").expect("unknown");
        let job = Box::new(|tx: &mut dyn DomainTx| pending.register(tx).map(|done| json!(done)));
        match serde_json::from_value(self.store.domain(None, None, job).await.expect("written"))
            .expect("a result")
        {
            Registration::Accepted { id, .. } => Some(id),
            Registration::Revoked => None,
        }
    }

    async fn standing(&self, id: &str, at: Timestamp) -> Standing {
        self.authenticator.standing(id, at).await.expect("read")
    }
}

#[tokio::test]
async fn a_token_cannot_outlive_its_creator_and_its_work_ends_with_it() {
    let world = World::new().await;
    let admin = world.register("first", "a", true).await.expect("accepted");
    let end = NOW.plus(HOUR);
    world.token("token_short", &admin, Some(end)).await;
    let child = world.token("token_child", "token_short", None).await;
    assert_eq!(world.who(&child, NOW).await.expect("valid").via.expires_at, Some(end));
    assert_eq!(
        world.authenticator.dependents(&admin, NOW).await.expect("read"),
        ["token_short", "token_child"]
    );
    assert_eq!(world.who(&child, end).await, None);
    assert_eq!(world.standing("token_child", end).await, Standing::Expired);
    assert!(world.authenticator.resume(&"token_child".into(), NOW).await.is_ok());
    assert!(world.authenticator.resume(&"token_child".into(), end).await.is_err());
}

#[tokio::test]
async fn the_tokens_of_an_external_user_need_a_recent_sign_in_and_a_rule() {
    let world = World::new().await;
    world.sign_in("user_1", NOW).await;
    let token = world.token("token_1", "user_1", None).await;
    assert_eq!(world.who(&token, NOW.plus(30 * DAY - 1)).await.expect("valid").via.rules, ["ops"]);
    let later = NOW.plus(30 * DAY);
    assert_eq!(world.who(&token, later).await, None);
    assert_eq!(world.standing("token_1", later).await, Standing::Suspended);
    world.sign_in("user_2", later).await;
    assert_eq!(world.who(&token, later).await.expect("the same user, renamed").owner.as_str(), "user_1");
    world.write(|tx| tx.delete("rule_1")).await;
    assert_eq!(world.standing("token_1", later).await, Standing::Suspended);
}

#[tokio::test]
async fn a_job_acts_as_its_rule_for_an_hour_and_owns_no_credential() {
    let world = World::new().await;
    let login = world.login("login_1", "rule_1", Proof::Job(signed_on()), NOW).await;
    let job = world.who(&login, NOW.plus(HOUR - 1)).await.expect("valid");
    let mut detail = json!({});
    job.via.annotate(&mut detail);
    assert_eq!((job.actor.as_str(), detail), ("rule_1", json!({ "repository": "acme/shop" })));
    assert_eq!(world.who(&login, NOW.plus(HOUR)).await, None);
    let resumed = world.authenticator.resume(&job.actor, NOW.plus(DAY)).await.expect("its work goes on");
    for via in [job.via, resumed.via] {
        assert!(via.forbids("api-keys:CreateApiKey") && !via.forbids("stacks:ApplyStack"));
    }
    assert_eq!(world.who(&world.token("token_1", "rule_1", None).await, NOW).await, None);
}

#[tokio::test]
async fn the_work_of_a_job_keeps_the_denies_of_each_rule_that_may_have_matched_it() {
    for (other, is_denied) in [
        (json!({ "StringEquals": { "repository_owner_id": "7" } }), true),
        (json!({ "StringEquals": { "repository_id": "42" }, "StringLike": { "ref": "ma*" } }), true),
        (json!({ "StringEquals": { "repository_id": "42" }, "StringLike": { "ref": "pull/*" } }), false),
        (json!({ "StringEquals": { "repository_id": "43" } }), false),
    ] {
        let world = World::new().await;
        let rule = |id: &str, conditions: &Json, role, policy_ids| {
            let conditions = serde_json::from_value(conditions.clone()).expect("maps");
            let name = id.to_owned();
            let provider = "idp_2".to_owned();
            RuleDoc { name, provider, conditions, role, policy_ids, project: None }.new_object(id, None)
        };
        let own = json!({ "StringEquals": { "repository_id": "42", "ref": "main" } });
        let deny = json!({ "effect": "Deny", "action": ["tools:GetTool"], "resource": ["*"] });
        for object in [
            rule("rule_own", &own, Role::Admin, Vec::new()),
            rule("rule_other", &other, Role::User, vec!["pol_1".to_owned()]),
            NewObject {
                id: "pol_1".to_owned(),
                type_name: "policy".to_owned(),
                project: None,
                doc: json!({ "statement": [deny] }),
                keys: Vec::new(),
                links: Vec::new(),
            },
        ] {
            world.write(move |tx| tx.insert(object)).await;
        }
        let work = world.authenticator.resume(&"rule_own".into(), NOW).await.expect("it goes on");
        let tool = Srn::new(&"proj_1".into(), "tool", "tool_1");
        let may = |action: &str| decide(&work.subject, action, &tool, &Context::new()).allowed;
        assert_eq!((may("tools:GetTool"), may("tools:CallTool")), (!is_denied, true), "{other}");
    }
}

#[tokio::test]
async fn a_login_ends_after_twelve_hours_or_with_its_key_and_is_then_pruned() {
    let world = World::new().await;
    world.sign_in("user_1", NOW).await;
    let first = world.login("login_1", "user_1", Proof::Person(signed_on()), NOW).await;
    let end = NOW.plus(12 * HOUR);
    assert_eq!(world.who(&first, NOW).await.expect("valid").via.expires_at, Some(end));
    assert_eq!(world.who(&first, end).await, None);
    let second = world.login("login_2", "user_1", Proof::Person(signed_on()), end).await;
    let stored = world.store.reader().objects(&logins::query(None, 10, 0)).await.expect("read");
    assert_eq!(stored.total, 1);
    assert!(!stored.items[0].doc.to_string().contains(&second.expose()[4..]), "only a digest is stored");
    assert!(world.who(&second, end).await.is_some());
    world.authenticator.sign_logins_with(Secret::new(vec![8; 32]));
    assert_eq!(world.who(&second, end).await, None);
}

#[tokio::test]
async fn a_directory_token_that_was_revoked_or_replaced_never_returns() {
    let world = World::new().await;
    let first = world.register("first", "a", true).await.expect("accepted");
    world.token("token_1", &first, None).await;
    let second = world.register("second", "a", false).await.expect("accepted");
    world.token("token_2", &second, None).await;
    let revoked = second.clone();
    world.write(move |tx| revoke(tx, &revoked)).await;
    for token in ["first", "second"] {
        assert_eq!(world.register(token, "b", true).await, None, "{token}, even from another directory");
    }
    let third = world.register("third", "a", false).await.expect("accepted");
    assert!(third != first && third != second);
    for child in ["token_1", "token_2"] {
        assert_eq!(world.standing(child, NOW).await, Standing::Orphaned);
    }
}

#[tokio::test]
async fn a_new_directory_ends_no_keys() {
    let world = World::new().await;
    let first = world.register("first", "a", true).await.expect("accepted");
    world.token("token_1", &first, None).await;
    assert_eq!(world.register("emptied", "b", true).await, Some(first), "it takes the place of the first");
    assert_eq!(world.who(&secret("first"), NOW).await, None);
    world.register("restored", "c", false).await.expect("accepted");
    assert!(world.who(&secret("emptied"), NOW).await.is_some());
    assert_eq!(world.standing("token_1", NOW).await, Standing::Active);
}
