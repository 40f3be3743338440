//! Secrets that change, and credentials that expire or are missing.

use super::fake::{Fake, THING};
use super::support::{Row, paths};
use crate::Limits;
use formwork_model::{Json, Path};
use formwork_plugin::ResourcePlugin;
use serde_json::json;

#[tokio::test]
async fn a_write_only_value_forces_a_replacement_only_when_it_is_new() {
    let (rig, _) = Fake::serving(Limits::default()).await;
    let planned = async |row: &Row, declared: Json, unknown: &[Path]| {
        let opinion = rig.ask(THING, Some(row), &declared, unknown).await.expect("an opinion");
        assert!(!format!("{opinion:?}").contains("canary"));
        paths(&opinion)
    };
    let row = rig.create(THING, &json!({"seed": "first canary"})).await;
    assert_eq!(planned(&row, json!({"seed": "first canary"}), &[]).await, "");
    assert_eq!(planned(&row, json!({"seed": "first canary", "mode": "new"}), &[]).await, "mode");
    assert_eq!(planned(&row, json!({}), &[]).await, "");
    assert_eq!(planned(&row, json!({"seed": "next canary", "lifecycle": ["seed"]}), &[]).await, "");
    assert!(planned(&row, json!({"seed": null}), &[Path::of(["seed"])]).await.ends_with("seed !seed"));

    let rotated = json!({"seed": "next canary"});
    assert!(planned(&row, rotated.clone(), &[]).await.ends_with("seed !seed"));
    let successor = rig.create(THING, &rotated).await;
    assert_eq!(planned(&successor, rotated.clone(), &[]).await, "");

    let imported = row.edited(|stored| stored["notes"] = json!({}));
    assert_eq!(planned(&imported, json!({}), &[]).await, "");
    assert!(planned(&imported, rotated, &[]).await.ends_with("seed !seed"));
    rig.bridge.shut_down().await;
}
