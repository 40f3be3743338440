//! A secret that somebody has pasted into an ordinary property is never stored in the clear (INV-39).

use super::{Bench, THING, things};
use crate::effects::with;
use crate::secrecy::{TOKEN, secret};
use formwork_control::{CreateFormation, ObservePolicy, PlanFormation, RequestOptions, TemplateInput};
use formwork_core_model::{ErrorCode, Json, OnFailure};
use formwork_store_core::Store as _;
use serde_json::json;

const PASTED: &str = "use live-token-4711 here";

impl Bench {
    /// Searches the plan, the journal and the rows of every operation.
    async fn assert_not_stored(&self) {
        let reader = self.store.reader();
        for (_, record) in reader.latest_operations(&self.world.project, None, 100).await.unwrap() {
            let record = record.unwrap();
            let plan = reader.plan(&record.id).await.unwrap();
            let mut stored = format!("{plan:?} {:?}", reader.journal(&record.id).await.unwrap());
            for stack in &record.stacks {
                stored += &json!(reader.rows(stack).await.unwrap()).to_string();
            }
            assert!(!stored.contains(TOKEN), "{stored}");
        }
    }
}

/// The resource `web` with this value, and one with a secret.
fn web(value: &str) -> Json {
    with(things(&format!("web={value} key=1")), "/Resources/1/Properties/value", secret(TOKEN))
}

#[tokio::test(start_paused = true)]
async fn a_restore_puts_it_back_as_drift() {
    let bench = Bench::with(web("1")).await;
    bench.set("web", "value", PASTED);
    assert_eq!(bench.fail_forced(web("2")).await, "web=Restored");
    assert_eq!(bench.get("web", "value"), PASTED);
    bench.assert_not_stored().await;
    assert_eq!(bench.world.apply(web("1")).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn each_update_keeps_it_in_an_ignored_property() {
    update_around_pasted(TOKEN).await;
}

#[tokio::test(start_paused = true)]
async fn each_update_keeps_a_part_of_it_in_an_ignored_property() {
    update_around_pasted(&format!("user/{TOKEN}")).await;
}

/// Updates a resource twice, while its ignored property has the token of another resource's secret.
async fn update_around_pasted(whole: &str) {
    let ignoring = |uses: &str| {
        let declared = with(web("1"), "/Resources/1/Properties/value", secret(whole));
        let declared = with(declared, "/Resources/0/IgnoreChanges", json!(["value"]));
        with(declared, "/Resources/0/Properties/uses", uses.into())
    };
    let bench = Bench::with(ignoring("a")).await;
    bench.set("web", "value", PASTED);
    for uses in ["b", "c"] {
        bench.world.apply(ignoring(uses)).await.unwrap();
        assert_eq!([bench.get("web", "uses"), bench.get("web", "value")], [uses, PASTED]);
        bench.assert_not_stored().await;
        bench.assert_applied(ignoring(uses)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_saved_plan_of_a_template_overwrites_it() {
    let template = |value: &str| {
        let thing = |name: &str, value: Json| json!({ "type": THING, "target": "here", "properties": { "name": name, "value": value } });
        let resources = json!({
            "here": { "type": "target", "properties": { "namespace": "MEM", "config": {} } },
            "web": thing("web", value.into()),
            "key": thing("key", json!({ "param": "Key" })),
        });
        let parameters = json!({ "Key": { "type": "string", "no_echo": true, "default": TOKEN } });
        TemplateInput::Json(json!({ "parameters": parameters, "resources": resources }))
    };
    let bench = Bench::new().await;
    let (formations, admin) = (&bench.world.control.formations, &bench.world.admin);
    let creation = CreateFormation {
        project_id: None,
        name: "shop".to_owned(),
        template: template("1"),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let created = formations.create(admin, creation).await.unwrap();
    bench.world.succeeds(&created.operation).await;
    bench.set("web", "value", PASTED);

    let options = RequestOptions { force: true, ..RequestOptions::default() };
    let update = PlanFormation {
        project_id: None,
        formation_id: Some(created.formation),
        template: Some(template("2")),
        revision: None,
        parameters: None,
        observe: ObservePolicy::Live,
        on_failure: OnFailure::Continue,
        options: options.clone(),
    };
    let hash = formations.save_plan(admin, update).await.unwrap().hash;
    let saved = bench.store.reader().saved_plan(&hash).await.unwrap().unwrap();
    let stored = format!("{:?} {}", saved.plan, saved.request);
    assert!(!stored.contains(TOKEN), "{stored}");
    let applied = formations.apply_plan(admin, hash, None, &options).await.unwrap();
    bench.world.succeeds(&applied.operation).await;
    assert_eq!(bench.get("web", "value"), "2");
    bench.assert_not_stored().await;
}
