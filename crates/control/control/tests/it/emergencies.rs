//! A person with `stacks:EmergencyApply` applies without approval, and that is recorded.

use crate::Paused;
use crate::effects::{allow, site, with};
use crate::world::{Cloud, World};
use formwork_control::{
    ApplyForma, ClientReport, EmergencyReason, Principal, Proposal, RequestOptions, Requirement, Submission,
};
use formwork_core_model::{ErrorCode, Json};
use formwork_store::{ListQuery, MemOptions, MemStore, Store as _};
use serde_json::json;
use std::sync::Arc;

const ACTION: &str = "stacks:EmergencyApply";
const REASON: &str = "the shop is down";

/// A world in which `prod` requires approval.
async fn guarded() -> (World, Arc<MemStore>) {
    let clock = Arc::new(Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let world = World::over(store.clone(), clock, Cloud::default()).await;
    world.apply(site("prod")).await.unwrap();
    world.control.reviews.require(&world.admin, None, "prod", Requirement::default()).await.unwrap();
    (world, store)
}

fn signed_in(mut caller: Principal) -> Principal {
    caller.via.login_id = Some("login".to_owned());
    caller
}

fn responder(world: &World, stacks: &str) -> Principal {
    signed_in(world.caller("ada", &[allow("*", "*:*"), allow(ACTION, &format!("stack:{stacks}"))]))
}

fn hotfix(value: &str) -> Json {
    with(site("prod"), "/Resources/0/Properties/value", value.into())
}

fn urgent(world: &World, forma: Json) -> ApplyForma {
    let emergency = Some(EmergencyReason::parse(REASON).unwrap());
    ApplyForma { options: RequestOptions { emergency, ..RequestOptions::default() }, ..world.request(forma) }
}

/// Whether each audited use was allowed.
async fn audited(world: &World) -> Vec<bool> {
    let log = world.control.audit_log.entries(&world.admin, None, 100, 0).await.unwrap().items;
    let uses: Vec<_> = log.into_iter().filter(|entry| entry.action == ACTION).collect();
    assert!(
        uses.iter().all(|entry| entry.subject == "prod" && entry.detail["emergency"] == REASON),
        "{uses:?}"
    );
    uses.into_iter().map(|entry| entry.allowed).collect()
}

#[tokio::test(start_paused = true)]
async fn only_a_person_whom_a_statement_names_skips_an_approval() {
    let (world, _) = guarded().await;
    let changed = |change: fn(&mut Principal)| {
        let mut caller = responder(&world, "prod");
        change(&mut caller);
        caller
    };
    let refused = [
        signed_in(world.admin.clone()),
        signed_in(world.caller("bob", &[allow("*", "*:*"), allow("stacks:*", "stack:*")])),
        responder(&world, "staging"),
        changed(|key| key.via.login_id = None),
        changed(|job| job.via.is_job = true),
        changed(|assistant| {
            let report = ClientReport { mcp_client: Some("editor".to_owned()), ..ClientReport::default() };
            assistant.via.report = Some(Arc::new(report));
        }),
    ];
    let formae = &world.control.formae;
    for caller in &refused {
        let preview = formae.plan(caller, &urgent(&world, hotfix("fixed"))).await.unwrap();
        let error = formae.apply(caller, urgent(&world, hotfix("fixed"))).await.unwrap_err();
        assert_eq!(error.code, ErrorCode::Forbidden, "{error}");
        assert_eq!(preview.refusals[0].message, error.message);
        let plain = world.apply_for(caller, hotfix("fixed")).await.unwrap_err();
        assert!(!plain.message.contains("--emergency"), "{plain}");
    }
    assert_eq!(audited(&world).await, [false; 6]);
    assert_eq!(world.cloud().objects.values().next().unwrap()["value"], "declared");

    let plain = world.apply_for(&responder(&world, "prod"), hotfix("fixed")).await.unwrap_err();
    assert!(plain.message.contains("--emergency"), "{plain}");
}

#[tokio::test(start_paused = true)]
async fn an_emergency_is_audited_announced_and_marked_only_if_it_skips_an_approval() {
    let (world, store) = guarded().await;
    let control = &world.control;
    let webhook = json!({ "name": "w", "url": "https://example.org", "events": ["stacks.emergency"] });
    control.resources.create(&world.directory_admin().await, &"webhook".into(), webhook).await.unwrap();
    let ada = responder(&world, "*");
    assert!(control.formae.plan(&ada, &urgent(&world, hotfix("fixed"))).await.unwrap().refusals.is_empty());
    for (forma, expected) in [(hotfix("fixed"), Some(REASON)), (site("dev"), None)] {
        let operation = control.formae.apply(&ada, urgent(&world, forma)).await.unwrap().operation.unwrap();
        world.succeeds(&operation).await;
        let record = control.operations.record(&ada, &operation).await.unwrap();
        assert_eq!(control.history.emergency(&record).await.unwrap().as_deref(), expected);
    }
    assert_eq!(audited(&world).await, [true]);
    let deliveries = store.reader().objects(&ListQuery::of_type("webhook_delivery")).await.unwrap().items;
    let summaries: Vec<_> =
        deliveries.iter().map(|delivery| &delivery.doc["system"]["body"]["data"]["summary"]).collect();
    assert_eq!(summaries, ["Emergency: apply of prod (1 update) without approval, by ada: the shop is down"]);
}

#[tokio::test(start_paused = true)]
async fn an_emergency_lifts_no_rule_and_no_requirement() {
    let (world, _) = guarded().await;
    let formae = &world.control.formae;
    let ada = responder(&world, "*");
    world.control.rules.store(&world.admin, None, "stored", "public".to_owned()).await.unwrap();
    let error = formae.apply(&ada, urgent(&world, hotfix("public"))).await.unwrap_err();
    assert_eq!(error.code, ErrorCode::ValidationFailed, "{error}");
    assert!(audited(&world).await.is_empty());

    let renamed = |value| {
        let stacks = json!([{ "Label": "live", "Alias": "prod" }]);
        with(with(hotfix(value), "/Stacks", stacks), "/Resources/0/Stack", "live".into())
    };
    world
        .succeeds(&formae.apply(&ada, urgent(&world, renamed("declared"))).await.unwrap().operation.unwrap())
        .await;
    let error = world.apply(renamed("later")).await.unwrap_err();
    assert_eq!(error.precise_code, Some(ErrorCode::ApprovalRequired), "{error}");
    assert!(error.message.contains("`live`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_review_says_that_it_undoes_an_emergency() {
    let (world, _) = guarded().await;
    let notes = async |value: &str| {
        let proposal = Proposal::Apply(world.request(hotfix(value)));
        let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
        world.control.reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap().notes
    };
    assert!(notes("planned").await.is_empty());
    let request = urgent(&world, hotfix("fixed"));
    let fixed = world.control.formae.apply(&responder(&world, "prod"), request).await.unwrap();
    world.succeeds(&fixed.operation.unwrap()).await;
    assert!(notes("declared").await[0].contains("an emergency's change"));
}
