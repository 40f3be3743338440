//! A record that cannot be decoded refuses the request that depends on it, and a rewrite keeps unknown members.

use crate::effects::{allow, at_prod, site, ttl, with};
use crate::world::{Cloud, World, forma};
use crate::{MINUTE, Paused};
use formwork_control::sign_on::{Conditions, NewProvider, NewRule, ProviderChange, RuleChange};
use formwork_control::{
    ApplyForma, ControlError, DestroySelector, InventoryQuery, NewToken, PolicyTimers, Principal,
    RequestOptions, Requirement, Role,
};
use formwork_core_model::{Digest, ErrorCode, Json, Secret};
use formwork_plugin::Scope;
use formwork_store::{
    DomainTx, Link, ListQuery, MemOptions, MemStore, ObjectChange, Store, StoredObject, UniqueKey,
};
use serde_json::json;
use std::sync::Arc;
use tokio::time::{Instant, sleep};

/// A world whose stored records can be edited.
struct Bench {
    world: World,
    store: Arc<MemStore>,
}

impl Bench {
    async fn new() -> Self {
        let clock = Arc::new(Paused(Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let cloud = Cloud { on_scope: Some(Box::new(|_| Ok(Scope::new("one")))), ..Cloud::default() };
        Self { world: World::over(store.clone(), clock, cloud).await, store }
    }

    async fn all(&self, type_name: &str) -> Vec<StoredObject> {
        self.store.reader().objects(&ListQuery::of_type(type_name)).await.unwrap().items
    }

    /// Sets a member of the oldest record of a type, and returns its id.
    async fn set(&self, type_name: &str, pointer: &str, value: Json) -> String {
        let object = self.all(type_name).await.remove(0);
        let (keys, links) = keys_and_links(&object);
        let doc = with(object.doc, pointer, value);
        let change = ObjectChange { id: object.id.clone(), expected_version: None, doc, keys, links };
        let job = Box::new(|tx: &mut dyn DomainTx| tx.update(change).map(|_| Json::Null));
        self.store.domain(None, None, job).await.unwrap();
        object.id
    }

    /// Gives a member of the oldest record of a type a value that none of our types accepts, and returns its id.
    async fn damage(&self, type_name: &str, pointer: &str) -> String {
        self.set(type_name, pointer, json!(0.5)).await
    }

    async fn authenticate(&self, bearer: &Secret<String>) -> Result<Principal, ControlError> {
        self.world.control.authentication.authenticate(bearer).await
    }

    /// The principal of a service account's token, with that token.
    async fn service_account(&self, role: Role) -> (Principal, Secret<String>) {
        let World { control, admin, .. } = &self.world;
        let account = control.users.create_service_account(admin, "robot".to_owned(), role).await.unwrap();
        let new = NewToken {
            name: "ci".to_owned(),
            project_id: None,
            expires_in: None,
            service_account: Some(account.id),
        };
        let (_, token) = control.tokens.create(admin, new).await.unwrap();
        (self.authenticate(&token).await.unwrap(), token)
    }
}

/// The keys and links by which the records that these tests edit are found.
fn keys_and_links(object: &StoredObject) -> (Vec<UniqueKey>, Vec<Link>) {
    let text = |member: &str| object.doc[member].as_str().unwrap();
    let key = |key: &str, value: &str| vec![UniqueKey { key: key.to_owned(), value: value.to_owned() }];
    let link = |field: &str, to: &str| vec![Link { field: field.to_owned(), to: to.to_owned() }];
    match object.type_name.as_str() {
        "forma_stack" => (key("label", text("label")), link("live", "forma_stacks")),
        "forma_policy" => (key("label", text("label")), link("live", "forma_policies")),
        "forma_found" => (Vec::new(), link("target", "forma_target:here")),
        "sign_on_rule" => (key("name", text("name")), link("provider", text("provider"))),
        "token" => {
            let digest: Digest = serde_json::from_value(object.doc["digest"].clone()).unwrap();
            (key("digest", &digest.hex()), Vec::new())
        }
        _ => (Vec::new(), Vec::new()),
    }
}

#[track_caller]
fn assert_names<T>(outcome: Result<T, ControlError>, id: &str) {
    let error = outcome.err().expect("it is refused");
    assert_eq!(error.code, ErrorCode::InternalError, "{error:?}");
    assert!(error.message.contains(&format!("record `{id}` cannot be read")), "{error:?}");
}

fn changed(forma: Json) -> Json {
    with(forma, "/Resources/0/Properties/value", json!("changed"))
}

#[tokio::test(start_paused = true)]
async fn damaged_approval_requirements_or_rules_refuse_an_apply() {
    for (type_name, pointer) in [("approval_requirements", "/stacks"), ("plan_rules", "/rules")] {
        let bench = Bench::new().await;
        let world @ World { control, admin, .. } = &bench.world;
        world.apply(site("prod")).await.unwrap();
        world.apply(site("other")).await.unwrap();
        control.reviews.require(admin, None, "other", Requirement::default()).await.unwrap();
        control.rules.store(admin, None, "rule", "never".to_owned()).await.unwrap();
        let id = bench.damage(type_name, pointer).await;
        assert_names(world.apply(changed(site("prod"))).await, &id);
        assert_eq!(world.cloud().objects["prod0"]["value"], "declared");
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_guest_does_not_become_an_owner_of_its_target() {
    let bench = Bench::new().await;
    let world = &bench.world;
    let developer = world.developer(&[allow("targets:UseTarget", "target:prod")]);
    world.apply(site("prod")).await.unwrap();
    world.apply_for(&developer, at_prod()).await.unwrap();
    let id = bench.damage("target_guest", "/targets").await;
    let target = with(site("prod")["Targets"][0].clone(), "/Config/Token", json!("the developer's"));
    assert_names(world.apply_for(&developer, json!({ "Targets": [target] })).await, &id);

    world.destroy(DestroySelector::Stack("a-dev".to_owned())).await;
    assert_eq!(bench.all("target_guest").await, []);
}

#[tokio::test(start_paused = true)]
async fn a_damaged_keeper_refuses_a_change_of_its_target_until_an_admin_makes_one() {
    let bench = Bench::new().await;
    let world = &bench.world;
    let developer = world.developer(&[]);
    let target = |token: &str| json!({ "Targets": [with(site("a-dev")["Targets"][0].clone(), "/Config/Token", json!(token))] });
    world.apply(target("first")).await.unwrap();
    let id = bench.damage("target_keeper", "/actor").await;
    assert_names(world.apply_for(&developer, target("second")).await, &id);

    world.apply(target("third")).await.unwrap();
    assert_eq!(bench.all("target_keeper").await[0].doc["actor"], "admin");
}

#[tokio::test(start_paused = true)]
async fn a_damaged_scope_refuses_an_apply_until_a_takeover_replaces_it() {
    let bench = Bench::new().await;
    let world = &bench.world;
    world.apply(forma("a", 1)).await.unwrap();
    let id = bench.damage("target_scope", "/scope").await;
    assert_names(world.apply(changed(forma("a", 1))).await, &id);

    let options = RequestOptions { take_over: true, ..RequestOptions::default() };
    let request = ApplyForma { options, ..world.request(changed(forma("a", 1))) };
    world
        .succeeds(&world.control.formae.apply(&world.admin, request).await.unwrap().operation.unwrap())
        .await;
    assert_eq!(bench.all("target_scope").await[0].doc, json!({ "scope": "one" }));
}

#[tokio::test(start_paused = true)]
async fn a_damaged_token_or_user_authenticates_nobody_and_can_be_deleted() {
    let damages = [("token", "/project_id"), ("token", "/expires_at"), ("user", "/policy_ids")];
    for (type_name, pointer) in damages {
        let bench = Bench::new().await;
        let World { control, admin, .. } = &bench.world;
        let (_, token) = bench.service_account(Role::Admin).await;
        let id = bench.damage(type_name, pointer).await;
        assert_names(bench.authenticate(&token).await, &id);
        if type_name == "token" {
            assert_names(control.tokens.list(admin, 10, 0).await, &id);
            control.tokens.delete(admin, &id).await.unwrap();
        } else {
            assert_names(control.users.list(admin, 10, 0).await, &id);
            control.users.delete(admin, &id).await.unwrap();
        }
        assert_eq!(bench.authenticate(&token).await.unwrap_err().code, ErrorCode::Unauthorized);
    }
}

#[tokio::test(start_paused = true)]
async fn a_key_does_not_lose_its_limits_to_damage() {
    let damages = [
        ("api_key", "/properties/policy_ids"),
        ("api_key", "/system/expires_at"),
        ("api_key", "/system/user_id"),
        ("policy", "/properties"),
        ("policy", "/sealed"),
    ];
    for (type_name, pointer) in damages {
        let bench = Bench::new().await;
        let World { control, admin, project, .. } = &bench.world;
        let (owner, _) = bench.service_account(Role::Admin).await;
        let policy = json!({ "document": { "statement": [{ "effect": "Deny", "action": ["stacks:*"] }] } });
        let policy = control.resources.create(admin, &"policy".into(), policy).await.unwrap().shown;
        let key = json!({ "name": "k", "project_id": project, "policy_ids": [policy["id"]] });
        let key = control.resources.create(&owner, &"api_key".into(), key).await.unwrap().shown;
        let key = Secret::new(key["key"].as_str().unwrap().to_owned());
        bench.authenticate(&key).await.unwrap();
        let id = bench.damage(type_name, pointer).await;
        assert_names(bench.authenticate(&key).await, &id);
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_sign_on_rule_or_provider_is_not_hidden_and_can_be_deleted() {
    let bench = Bench::new().await;
    let World { control, admin, .. } = &bench.world;
    let provider = NewProvider {
        name: "people".to_owned(),
        issuer: "https://id.example".to_owned(),
        id_claim: None,
        client: ProviderChange { client_id: Some("client".to_owned()), ..ProviderChange::default() },
    };
    control.identity_providers.create(admin, provider).await.unwrap();
    let settings = RuleChange {
        name: Some("ops".to_owned()),
        conditions: Some(Conditions(
            serde_json::from_value(json!({ "StringEquals": { "groups": "ops" } })).unwrap(),
        )),
        role: Some(Role::Admin),
        ..RuleChange::default()
    };
    control.sign_on_rules.create(admin, NewRule { provider: "people".to_owned(), settings }).await.unwrap();

    let rule = bench.damage("sign_on_rule", "/role").await;
    assert_names(control.sign_on_rules.list(admin, 10, 0).await, &rule);
    control.sign_on_rules.delete(admin, "ops").await.unwrap();
    assert_eq!(bench.all("sign_on_rule").await, []);

    let provider = bench.damage("identity_provider", "/audience").await;
    assert_names(control.sign_in.provider_names().await, &provider);
    control.identity_providers.delete(admin, &provider).await.unwrap();
    assert_eq!(bench.all("identity_provider").await, []);
}

#[tokio::test(start_paused = true)]
async fn a_sync_or_a_scan_replaces_its_damaged_records() {
    let bench = Bench::new().await;
    let world @ World { control, admin, .. } = &bench.world;
    world.apply(forma("a", 1)).await.unwrap();
    world.put("a0", "drifted");
    world.put("stranger", "unmanaged");
    world.sync().await;
    world.discover().await;

    let health = bench.damage("forma_target_health", "/last_at").await;
    let query = InventoryQuery { project_id: None, query: None };
    assert_names(control.inventory.targets(admin, &query).await, &health);
    bench.damage("known_drift", "/findings").await;
    world
        .cloud()
        .objects
        .insert("a0".into(), json!({ "name": "a0", "value": "declared", "uses": "nothing" }));
    world.sync().await;
    control.inventory.targets(admin, &query).await.unwrap();
    assert_eq!(bench.all("known_drift").await[0].doc, json!({ "findings": {} }));

    let found = bench.damage("forma_found", "/label").await;
    let query = InventoryQuery { project_id: None, query: Some("managed:false".to_owned()) };
    assert_names(control.inventory.resources(admin, &query).await, &found);
    world.discover().await;
    assert_eq!(world.listed("managed:false").await, ["unmanaged=stranger"]);
}

#[tokio::test(start_paused = true)]
async fn policies_go_on_beside_a_damaged_stack() {
    let bench = Bench::new().await;
    let World { control, admin, .. } = &bench.world;
    bench.world.apply(site("damaged")).await.unwrap();
    let project = control.projects.create(admin, "other").await.unwrap().id;
    let expiring = with(site("expiring"), "/Stacks/0/Policies", json!([ttl(1, "abort")]));
    let expiring = formwork_forma_model::wire::from_json(expiring, &project).unwrap();
    let request = ApplyForma { project_id: Some(project), ..World::reconciling(expiring) };
    bench.world.succeeds(&control.formae.apply(admin, request).await.unwrap().operation.unwrap()).await;
    bench.damage("forma_stack", "/policies").await;

    sleep(MINUTE).await;
    let actions = control.stack_policies.act_on_policies(&mut PolicyTimers::default()).await.unwrap();
    let [action] = actions.try_into().unwrap();
    assert_eq!(action.stack, "expiring");
    bench.world.succeeds(&action.outcome.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn rewrites_keep_the_members_of_a_newer_release() {
    let bench = Bench::new().await;
    let world @ World { control, admin, .. } = &bench.world;
    let declared = |seconds| {
        let stack = with(site("prod"), "/Stacks/0/Policies", json!([{ "$ref": "policy://life" }]));
        with(stack, "/Policies", json!([ttl(seconds, "abort")]))
    };
    world.apply(declared(1_000)).await.unwrap();
    world.apply(site("other")).await.unwrap();
    control
        .reviews
        .require(admin, None, "other", Requirement { allow_self: true, ..Requirement::default() })
        .await
        .unwrap();
    let (robot, _) = bench.service_account(Role::User).await;
    let policy = json!({ "document": { "statement": [allow("stacks:*", "stack:*")] } });
    let policy = control.resources.create(admin, &"policy".into(), policy).await.unwrap().shown;
    let later = [
        ("forma_stack", "/later"),
        ("forma_policy", "/later"),
        ("approval_requirements", "/stacks/other/later"),
        ("user", "/later"),
    ];
    for (type_name, pointer) in later {
        bench.set(type_name, pointer, json!("kept")).await;
    }

    world.apply(with(declared(2_000), "/Stacks/0/Policies", json!([]))).await.unwrap();
    control
        .reviews
        .require(admin, None, "other", Requirement { allow_self: false, ..Requirement::default() })
        .await
        .unwrap();
    let policy_ids = vec![policy["id"].as_str().unwrap().to_owned()];
    control.users.attach_policies(admin, robot.owner.as_str(), policy_ids).await.unwrap();

    for (type_name, pointer) in later {
        let object = bench.all(type_name).await.remove(0);
        assert_eq!(object.version, 3, "{type_name} is created, edited and rewritten");
        assert_eq!(object.doc.pointer(pointer), Some(&json!("kept")), "{type_name}");
    }
    assert_eq!(bench.all("forma_stack").await[0].doc.get("policies"), None);
}
