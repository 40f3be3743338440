//! A limited caller reaches only what its permissions cover, whatever its forma names.

use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{
    ApplyPlanFile, ControlError, DestroyForma, DestroySelector, HostAccess, InventoryQuery, Principal,
    RequestOptions, Role,
};
use formwork_core_model::{ErrorCode, Json};
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// A stack of one resource, at a target with the same label and a zone of its own.
pub(crate) fn site(stack: &str) -> Json {
    let mut site = forma(stack, 1);
    site["Targets"] =
        json!([{ "Label": stack, "Namespace": "MEM", "Config": { "Zone": stack, "Token": "hush-hush" } }]);
    site["Resources"][0]["Target"] = stack.into();
    site
}

pub(crate) fn with(mut forma: Json, pointer: &str, value: Json) -> Json {
    let (parent, key) = pointer.rsplit_once('/').unwrap();
    forma.pointer_mut(parent).unwrap()[key] = value;
    forma
}

pub(crate) fn referring(stack: &str, to: &str, visibility: &str) -> Json {
    let reference = json!({
        "$res": true, "$label": format!("{to}0"), "$type": "MEM::Test::Thing", "$stack": to, "$property": "value",
        "$visibility": visibility,
    });
    with(site(stack), "/Resources/0/Properties/uses", reference)
}

pub(crate) fn at_prod() -> Json {
    with(with(site("a-dev"), "/Targets", json!([])), "/Resources/0/Target", "prod".into())
}

pub(crate) fn ttl(seconds: u32, dependents: &str) -> Json {
    json!({ "Type": "ttl", "Label": "life", "TTLSeconds": seconds, "OnDependents": dependents })
}

pub(crate) fn allow(action: &str, resource: &str) -> Json {
    json!({ "effect": "Allow", "action": [action], "resource": [format!("srn:*:{resource}")] })
}

/// The missing permissions of a refusal, as `action type:name`.
pub(crate) fn missing<T>(result: Result<T, ControlError>) -> Vec<String> {
    let error = result.err().expect("it is refused");
    assert_eq!(error.code, ErrorCode::Forbidden, "{error:?}");
    let words = |denied: &Json| {
        let action = denied["action"].as_str().unwrap();
        let resource = denied["resource"].as_str().unwrap();
        assert!(error.message.contains(&format!("`{action}` on `{resource}`")), "{error}");
        format!("{action} {}", resource.splitn(3, ':').last().unwrap())
    };
    error.meta.as_ref().unwrap()["denied_actions"].as_array().unwrap().iter().map(words).collect()
}

impl World {
    async fn with_prod() -> Self {
        let prod = with(site("prod"), "/Stacks/0/Policies", json!([{ "$ref": "policy://life" }]));
        Self::with(Cloud::default(), with(prod, "/Policies", json!([ttl(9_000_000, "abort")]))).await
    }

    pub(crate) fn caller(&self, name: &str, statements: &[Json]) -> Principal {
        let document = PolicyDocument::parse(&json!({ "statement": statements })).unwrap();
        let layer = Layer::Policies(vec![Policy { id: name.to_owned(), document: Some(Arc::new(document)) }]);
        Principal {
            actor: name.into(),
            owner: name.into(),
            role: Role::User,
            subject: Arc::new(Subject::new(layer)),
            ..self.admin.clone()
        }
    }

    /// A caller who may do everything to the stacks `*-dev`, and `more`.
    pub(crate) fn developer(&self, more: &[Json]) -> Principal {
        self.caller("dev", &[&[allow("stacks:*", "stack:*-dev")], more].concat())
    }

    pub(crate) async fn apply_for(&self, principal: &Principal, forma: Json) -> Result<(), ControlError> {
        if let Some(operation) = self.control.formae.apply(principal, self.request(forma)).await?.operation {
            self.succeeds(&operation).await;
        }
        Ok(())
    }

    /// The audit entries of a caller, oldest first.
    async fn audited(&self, actor: &str) -> Vec<(String, String, bool)> {
        let log = self.control.audit_log.entries(&self.admin, None, 100, 0).await.unwrap().items;
        log.into_iter()
            .rev()
            .filter(|entry| entry.actor == actor)
            .map(|entry| (entry.action, entry.subject, entry.allowed))
            .collect()
    }
}

#[tokio::test(start_paused = true)]
async fn whatever_names_another_stack_is_refused_and_audited_before_any_call() {
    let world = World::with_prod().await;
    let dev = world.developer(&[]);
    let own = || site("a-dev");
    let declaring = |token: &str| {
        let target = with(site("prod")["Targets"][0].clone(), "/Config/Token", token.into());
        with(own(), "/Targets", json!([own()["Targets"][0], target]))
    };
    let cases = [
        (at_prod(), &["targets:UseTarget target:prod"][..]),
        (declaring("hush-hush"), &["targets:UseTarget target:prod"]),
        (declaring("a guess"), &["targets:ChangeTarget target:prod"]),
        (with(own(), "/Targets/0/Config/Zone", "prod".into()), &["targets:UseTarget target:prod"]),
        (referring("a-dev", "prod", "Clear"), &["stacks:ListStacks stack:prod"]),
        (
            referring("a-dev", "prod", "Opaque"),
            &["stack-secrets:ReadStackSecrets stack:prod", "stacks:ListStacks stack:prod"],
        ),
        (with(own(), "/Resources/0/Alias", "prod/prod0".into()), &["stacks:PlanStack stack:prod"]),
        (
            with(own(), "/Policies", json!([ttl(5, "abort")])),
            &["stack-policies:ChangeStackPolicy stack-policy:life"],
        ),
    ];
    let mut refusals = 0;
    for (forma, expected) in cases {
        assert_eq!(missing(world.apply_for(&dev, forma).await), expected);
        refusals += expected.len();
    }
    assert_eq!(world.cloud().calls, 0);
    let audited = world.audited("dev").await;
    assert_eq!((audited.len(), audited.iter().any(|(_, _, allowed)| *allowed)), (refusals, false));
    world.apply_for(&dev, own()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_plan_does_not_tell_a_right_guess_from_a_wrong_one() {
    let world = World::with_prod().await;
    for (caller, lack) in [
        (world.caller("nobody", &[]), "stacks:PlanStack stack:*"),
        (world.developer(&[]), "targets:UseTarget target:prod"),
    ] {
        for token in ["hush-hush", "a guess"] {
            let target = with(site("prod")["Targets"][0].clone(), "/Config/Token", token.into());
            let request = world.request(json!({ "Targets": [target] }));
            assert_eq!(missing(world.control.formae.plan(&caller, &request).await), [lack]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_action_grants_the_rest_and_a_read_of_a_secret_is_audited() {
    let world = World::with_prod().await;
    world.apply_for(&world.developer(&[allow("targets:UseTarget", "target:prod")]), at_prod()).await.unwrap();
    // Deleting its own objects needs nothing on their target.
    let destroy = DestroyForma {
        project_id: None,
        what: DestroySelector::Stack("a-dev".to_owned()),
        simulate: false,
        options: RequestOptions::default(),
    };
    let destroyed = world.control.formae.destroy(&world.developer(&[]), &destroy).await.unwrap();
    world.succeeds(&destroyed.operation.unwrap()).await;

    let reader =
        world.developer(&[allow("stacks:ListStacks", "stack:prod"), allow("stack-secrets:*", "stack:prod")]);
    world.apply_for(&reader, referring("b-dev", "prod", "Opaque")).await.unwrap();
    let read = ("stack-secrets:ReadStackSecrets".to_owned(), "prod".to_owned(), true);
    assert_eq!(world.audited("dev").await.iter().filter(|entry| **entry == read).count(), 1);

    let keeper = world.developer(&[allow("stack-policies:*", "stack-policy:life")]);
    let request = world.request(with(site("c-dev"), "/Policies", json!([ttl(86_400, "abort")])));
    let settings = world.control.formae.plan(&keeper, &request).await.unwrap().settings;
    let effects: Vec<_> = settings.into_iter().filter_map(|setting| setting.effect).collect();
    assert_eq!(effects, ["destroys each stack that uses it 1 day after its creation; used by prod"]);
}

/// INV-9.
#[tokio::test(start_paused = true)]
async fn a_secret_output_is_revealed_only_to_those_who_may_read_its_secrets() {
    let world = World::with_prod().await;
    let literal = json!({ "$value": "hush", "$visibility": "Opaque", "$strategy": "Update" });
    let borrowed = referring("a-dev", "prod", "Opaque")["Resources"][0]["Properties"]["uses"].take();
    let lister = world.developer(&[allow("stacks:ListStacks", "stack:prod")]);
    let outputs = json!({ "literal": literal, "borrowed": borrowed });
    let forma = with(site("a-dev"), "/Outputs", outputs);
    assert_eq!(
        missing(world.apply_for(&lister, forma.clone()).await),
        ["stack-secrets:ReadStackSecrets stack:prod"]
    );
    let granted = [
        allow("stacks:*", "stack:*-dev"),
        allow("stacks:ListStacks", "stack:prod"),
        allow("stack-secrets:*", "stack:prod"),
    ];
    world.apply_for(&world.caller("reader", &granted), forma).await.unwrap();
    let state = &world.control.state;

    let listed = state.outputs(&lister, None).await.unwrap();
    let own = listed.iter().find(|outputs| outputs.stack == "a-dev").unwrap();
    assert!(own.outputs.is_empty() && own.secret == ["literal", "borrowed"], "{own:?}");
    assert_eq!(state.secret_output(&lister, None, "a-dev", "literal").await.unwrap().expose(), "hush");
    let read = ("stack-secrets:ReadStackSecrets".to_owned(), "a-dev".to_owned(), true);
    assert_eq!(world.audited("dev").await.iter().filter(|entry| **entry == read).count(), 1);
    let refused = state.secret_output(&lister, None, "a-dev", "borrowed").await;
    assert_eq!(missing(refused), ["stack-secrets:ReadStackSecrets stack:prod"]);

    let planner =
        world.caller("ci", &[allow("stacks:ListStacks", "stack:*"), allow("stacks:PlanStack", "stack:*")]);
    for name in ["literal", "absent"] {
        let refused = state.secret_output(&planner, None, "a-dev", name).await;
        assert_eq!(missing(refused), ["stack-secrets:ReadStackSecrets stack:a-dev"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_unused_target_belongs_to_whoever_last_configured_it() {
    let world = World::with_prod().await;
    let dev = world.developer(&[]);
    let other = world.caller("other", &[allow("stacks:*", "stack:*-dev")]);
    let target = |token: &str| json!({ "Targets": with(site("a-dev"), "/Targets/0/Config/Token", token.into())["Targets"] });
    world.apply_for(&dev, target("hush-hush")).await.unwrap();
    assert_eq!(missing(world.apply_for(&other, site("a-dev")).await), ["targets:UseTarget target:a-dev"]);
    world.apply_for(&dev, target("hush-hush")).await.unwrap();
    world.apply(target("the admin's")).await.unwrap();
    assert_eq!(
        missing(world.apply_for(&dev, site("a-dev")).await),
        ["targets:ChangeTarget target:a-dev", "targets:UseTarget target:a-dev"]
    );
    let everywhere = world.caller("ci", &[allow("stacks:ApplyStack", "stack:*")]);
    world.apply_for(&everywhere, site("a-dev")).await.unwrap();
    world.apply_for(&other, site("a-dev")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_policy_that_allows_everything_but_one_stack_does_not_open_its_target() {
    let world = World::with_prod().await;
    let deny = json!({ "effect": "Deny", "action": ["stacks:*"], "resource": ["srn:*:stack:prod"] });
    let most = world.caller("most", &[allow("*", "*:*"), deny]);
    assert_eq!(missing(world.apply_for(&most, at_prod()).await), ["targets:UseTarget target:prod"]);
    world.apply_for(&most, site("a-dev")).await.unwrap();
    let listed = world.control.inventory.targets(&most, &InventoryQuery::default()).await.unwrap();
    assert_eq!(listed.into_iter().map(|target| target.label).collect::<Vec<_>>(), ["a-dev"]);
}

#[tokio::test(start_paused = true)]
async fn a_plan_only_caller_imports_only_at_a_stored_target() {
    let world = World::with_prod().await;
    world.put("stray", "found");
    let planner = world.caller("pr", &[allow("stacks:PlanStack", "stack:*")]);
    let importing = |forma| {
        let named = with(forma, "/Resources/0/Properties/name", "stray".into());
        world.request(with(named, "/Resources/0/ImportId", "stray".into()))
    };
    let refused = world.control.formae.plan(&planner, &importing(site("a-dev"))).await;
    assert_eq!(
        (missing(refused), world.cloud().calls),
        (vec!["stacks:ApplyStack stack:a-dev".to_owned()], 0)
    );
    world.control.formae.plan(&planner, &importing(at_prod())).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_is_authorised_for_whoever_applies_it() {
    let world = World::with_prod().await;
    let dev = world.developer(&[]);
    for (forma, lack) in [
        (at_prod(), "targets:UseTarget target:prod"),
        (referring("a-dev", "prod", "Clear"), "stacks:ListStacks stack:prod"),
        (
            with(site("a-dev"), "/Policies", json!([ttl(5, "abort")])),
            "stack-policies:ChangeStackPolicy stack-policy:life",
        ),
    ] {
        let (_, text) = world.control.formae.seal_plan(&world.admin, &world.request(forma)).await.sealed();
        let file =
            ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
        assert_eq!(missing(world.control.formae.apply_plan_file(&dev, file).await), [lack]);
    }
}

#[tokio::test(start_paused = true)]
async fn neither_a_cascade_nor_a_ttl_reaches_a_stack_that_is_closed_to_its_author() {
    let world = World::with_prod().await;
    let dev = world.developer(&[]);
    let expiring = |seconds| with(site("a-dev"), "/Stacks/0/Policies", json!([ttl(seconds, "cascade")]));
    world.apply_for(&dev, expiring(60)).await.unwrap();
    world.apply(referring("live", "a-dev", "Clear")).await.unwrap();
    assert_eq!(missing(world.apply_for(&dev, expiring(30)).await), ["stacks:DestroyStack stack:live"]);

    let relabelled = with(expiring(60), "/Resources/0/Label", "other".into());
    let request = world.request(with(relabelled, "/Resources/0/Properties/name", "other".into()));
    assert_eq!(missing(world.control.formae.plan(&dev, &request).await), ["stacks:PlanStack stack:live"]);

    tokio::time::sleep(Duration::from_secs(61)).await;
    let expired = world.control.stack_policies.check_ttl(&world.admin, None).await.unwrap().remove(0);
    assert_eq!(missing(expired.outcome), ["stacks:DestroyStack stack:live"]);
    assert_eq!(world.cloud().objects.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn an_import_never_connects_to_a_target_that_the_operator_does_not_allow() {
    let clock = Arc::new(crate::Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let nothing = Some(HostAccess::default());
    let world = World::on_host("things", store, clock, Cloud::default(), true, nothing).await;
    let once = json!({ "$value": "hush-hush", "$visibility": "Opaque", "$strategy": "SetOnce" });
    let prod = with(site("prod"), "/Targets/0/Config/Token", once);
    world.apply(prod.clone()).await.unwrap();
    world.put("stray", "found");

    // The caller may not change `prod`, and only the plan tells whether it does. Until then nothing else connects.
    let own = with(site("a-dev"), "/Targets", json!([site("a-dev")["Targets"][0], prod["Targets"][0]]));
    let own = with(own, "/Resources/0/Properties/name", "stray".into());
    let request = world.request(with(own, "/Resources/0/ImportId", "stray".into()));
    let dev = world.developer(&[allow("targets:UseTarget", "target:prod")]);
    let error = world.control.formae.plan(&dev, &request).await.expect_err("it is refused");
    assert!(error.message.contains("FORMWORK_ALLOWED_PROVIDERS"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_target_within_a_directory_of_another_cannot_be_widened() {
    let world = World::with_prod().await;
    let at = |stack: &str, zone: &str| with(site(stack), "/Targets/0/Config/Zone", zone.into());
    world.apply(at("live", "/srv/live")).await.unwrap();
    world.apply(at("a-dev", "/srv/live/dev")).await.unwrap();
    let dev = world.developer(&[]);
    world.apply_for(&dev, at("a-dev", "/srv/live/dev")).await.unwrap();
    assert_eq!(
        missing(world.apply_for(&dev, at("a-dev", "/srv/live")).await),
        ["targets:UseTarget target:live"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_cut_off_while_it_plans_starts_nothing() {
    let world = World::with_prod().await;
    let dev = world.developer(&[]);
    dev.via.cutoff.set();
    assert_eq!(world.apply_for(&dev, site("a-dev")).await.unwrap_err().code, ErrorCode::Unauthorized);
    assert_eq!(world.provider.names(), ["prod0"]);
}

#[tokio::test(start_paused = true)]
async fn a_key_of_the_same_account_with_the_same_policies_keeps_an_unused_target_and_policy() {
    let world = World::with_prod().await;
    let key = |name: &str, owner: &str, policy: &str| {
        let account = world.caller(owner, &[allow("stacks:*", "stack:*")]);
        let document = PolicyDocument::parse(&json!({ "statement": [allow("stacks:*", "stack:*-dev")] }));
        let document = Some(Arc::new(document.unwrap()));
        let own = policy.split(' ').map(|id| Policy { id: id.to_owned(), document: document.clone() });
        let subject = Subject::clone(&account.subject).under(Layer::Policies(own.collect()));
        Principal { actor: name.into(), subject: Arc::new(subject), ..account }
    };
    let unused = |seconds| json!({ "Targets": site("a-dev")["Targets"], "Policies": [with(ttl(seconds, "abort"), "/Label", "idle".into())] });
    world.apply_for(&key("old", "ci", "dev"), unused(60)).await.unwrap();
    for stranger in [key("new", "ci", "other"), key("new", "ci", "dev denial"), key("new", "somebody", "dev")]
    {
        assert_eq!(missing(world.apply_for(&stranger, unused(90)).await), ["targets:UseTarget target:a-dev"]);
    }
    world.apply_for(&key("new", "ci", "dev"), unused(90)).await.unwrap();
}
