//! A secret stays secret, and otherwise behaves like any value (INV-39).

use crate::world::{Cloud, World, forma};
use formwork_control::{DestroySelector, ForgetResources, PlannedForma, RequestOptions, RollBack};
use formwork_core_model::{ErrorCode, Json, NativeId, OperationId, mask};
use serde_json::json;

pub(crate) const TOKEN: &str = "live-token-4711";

pub(crate) fn secret(value: &str) -> Json {
    json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" })
}

/// Two resources. The first has this value, and the second uses it.
pub(crate) fn with_value(value: Json) -> Json {
    let mut declared = forma("a", 2);
    declared["Resources"][0]["Properties"]["value"] = value;
    declared["Resources"][1]["Properties"]["uses"]["$property"] = "value".into();
    declared
}

impl World {
    pub(crate) fn live(&self, name: &str) -> Json {
        self.cloud().objects[&NativeId::from(name)].clone()
    }

    pub(crate) async fn shown_state(&self, label: &str) -> Json {
        let entry = self.control.state.entries(&self.admin, None, None, Some(label)).await.unwrap().remove(0);
        json!({ "properties": entry.properties, "attributes": entry.attributes })
    }

    pub(crate) async fn plans_nothing(&self, declared: Json) -> bool {
        self.control.formae.plan(&self.admin, &self.request(declared)).await.unwrap().plan.is_no_op()
    }
}

#[tokio::test(start_paused = true)]
async fn a_value_with_a_secret_part_can_be_referred_to() {
    let declared = with_value(json!({ "user": "ada", "token": secret(TOKEN) }));
    let world = World::with(Cloud::default(), declared.clone()).await;
    assert_eq!(world.live("a1")["uses"], json!({ "user": "ada", "token": TOKEN }));
    assert_eq!(world.shown_state("a1").await["properties"]["uses"], mask());
    assert!(world.plans_nothing(declared).await);
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_was_removed_by_hand_is_drift() {
    let declared = with_value(json!({ "user": "ada", "token": secret(TOKEN) }));
    let world = World::with(Cloud::default(), declared.clone()).await;
    world.cloud().objects.get_mut(&NativeId::from("a0")).unwrap()["value"] = json!({ "user": "ada" });
    assert_eq!(world.sync().await.changed, 1);
    assert_eq!(world.apply(declared).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn marking_conceals_a_value_in_its_users_and_in_the_history() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let first = world.applying(with_value(TOKEN.into())).await;
    world.apply(with_value(secret(TOKEN))).await.unwrap();
    let past = world.control.history.plan(&world.admin, &first).await.unwrap();
    let shown = format!("{past:?}{}{}", world.shown_state("a0").await, world.shown_state("a1").await);
    assert!(!shown.contains(TOKEN), "{shown}");
    assert!(world.plans_nothing(with_value(secret(TOKEN))).await);
}

#[tokio::test(start_paused = true)]
async fn a_public_value_that_replaces_a_secret_is_shown_in_drift() {
    let world = World::with(Cloud::default(), with_value(secret(TOKEN))).await;
    world.apply(with_value("public".into())).await.unwrap();
    assert!(world.plans_nothing(with_value("public".into())).await);
    world.cloud().objects.get_mut(&NativeId::from("a0")).unwrap()["value"] = "by hand".into();
    let said = format!("{:?}", world.apply(with_value("public".into())).await.unwrap_err().diagnostics);
    assert!(said.contains("by hand") && !said.contains(TOKEN), "{said}");
}

#[tokio::test(start_paused = true)]
async fn a_value_that_is_set_once_can_be_marked_later() {
    let once = |visibility, value| {
        with_value(json!({ "$value": value, "$visibility": visibility, "$strategy": "SetOnce" }))
    };
    let world = World::with(Cloud::default(), once("Clear", TOKEN)).await;
    world.apply(once("Opaque", "another")).await.unwrap();
    assert_eq!(world.live("a0")["value"], TOKEN);
    assert_eq!(world.shown_state("a0").await["properties"]["value"], mask());
}

#[tokio::test(start_paused = true)]
async fn discovery_conceals_the_secrets_of_retained_and_forgotten_objects() {
    let mut declared = forma("a", 3);
    for at in [1, 2] {
        declared["Resources"][at]["Properties"]["value"] = secret(TOKEN);
    }
    declared["Resources"][1]["Retain"] = true.into();
    let world = World::with(Cloud::default(), declared).await;
    let request = ForgetResources {
        project_id: None,
        resources: vec!["a2".to_owned()],
        simulate: false,
        options: RequestOptions::default(),
    };
    let forgotten = world.control.state.forget_resources(&world.admin, &request).await.unwrap();
    world.succeeds(&forgotten.operation.unwrap()).await;
    world.apply(forma("a", 1)).await.unwrap();

    let found = world.control.discovery.discover(&world.admin, None, None).await.unwrap().found;
    assert_eq!(found.iter().map(|object| &object.properties["value"]).collect::<Vec<_>>(), [&mask(); 2]);
    assert!(!format!("{found:?}").contains(TOKEN), "{found:?}");
}

impl World {
    pub(crate) async fn applying(&self, declared: Json) -> OperationId {
        let applied = self.control.formae.apply(&self.admin, self.request(declared)).await.unwrap();
        let operation = applied.operation.unwrap();
        self.succeeds(&operation).await;
        operation
    }

    async fn rolling_back(&self, to: OperationId) -> PlannedForma {
        let request = RollBack {
            project_id: None,
            stack: "a".to_owned(),
            to,
            exclude: Vec::new(),
            force: Vec::new(),
            simulate: false,
            options: RequestOptions::default(),
        };
        let applied = self.control.formae.roll_back(&self.admin, &request).await.unwrap();
        if let Some(operation) = &applied.operation {
            self.succeeds(operation).await;
        }
        applied.planned
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_keeps_a_value_secret_that_was_marked_since() {
    for (later, is_destroyed) in [(TOKEN, false), ("another", true)] {
        let world = World::with(Cloud::default(), forma("a", 0)).await;
        let first = world.applying(with_value(TOKEN.into())).await;
        world.applying(with_value(secret(later))).await;
        if is_destroyed {
            world.destroy(DestroySelector::Stack("a".to_owned())).await;
        }
        let planned = world.rolling_back(first).await;
        assert_eq!([&world.live("a0")["value"], &world.live("a1")["uses"]], [TOKEN; 2]);
        let shown = format!("{planned:?}{}{}", world.shown_state("a0").await, world.shown_state("a1").await);
        assert!(!shown.contains(TOKEN), "{shown}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rotated_secret_keeps_its_value_while_the_rest_is_rolling_back() {
    let declared = |token, user| with_value(json!({ "user": user, "token": secret(token) }));
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let first = world.applying(declared("the first", "ada")).await;
    world.applying(declared(TOKEN, "bob")).await;
    let warnings = world.rolling_back(first).await.warnings;
    assert_eq!(world.live("a0")["value"], json!({ "user": "ada", "token": TOKEN }));
    assert!(
        warnings.iter().any(|warning| warning.code == ErrorCode::SecretUnavailableDiagnostic),
        "{warnings:?}"
    );
}
