//! Secrets that change, and credentials that expire or are missing.

use super::crashes::until;
use super::fake::{Fake, SERVING, THING};
use super::support::{Row, context, paths};
use crate::Limits;
use formwork_model::{Json, Path};
use formwork_plugin::{OperationStatus, ResourcePlugin};
use serde_json::json;
use std::num::{NonZeroU16, NonZeroU32};
use std::time::Duration;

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

#[tokio::test]
async fn an_old_process_is_renewed_and_ends_after_its_changes() {
    let limits = Limits { renew_seconds: NonZeroU32::MIN, parallelism: NonZeroU16::MIN, ..Limits::default() };
    let (rig, fake) = Fake::serving(limits).await;
    // This call waits for longer than a process gets new work.
    let slow = rig.begin(&context(1, 1), THING, &json!({"mode": "slow"})).await;
    let plain = json!({});
    rig.ask(THING, None, &plain, &[]).await.expect("an opinion");
    assert_eq!(fake.running(), 2);

    let second = context(2, 1);
    let mut queued = Box::pin(rig.begin(&second, THING, &plain));
    assert!(tokio::time::timeout(Duration::from_millis(600), &mut queued).await.is_err());
    assert_eq!(fake.applies(), 1, "changes never run in two processes at once");
    let is_first_running = || rustix::process::test_kill_process(fake.started()[0]).is_ok();
    assert!(is_first_running());

    fake.release();
    for answer in [slow, queued.await] {
        assert_eq!(rig.finish(THING, answer).await.result.operation_status, OperationStatus::Success);
    }
    until(|| !is_first_running()).await;
    rig.bridge.shut_down().await;
    assert_eq!(fake.running(), 0);
}

#[tokio::test]
async fn an_old_process_stays_in_use_if_no_other_starts() {
    let once = format!("mkdir \"$HERE/once\" || exit 1\n{SERVING}");
    let (rig, fake) =
        Fake::scripted(&once, Limits { renew_seconds: NonZeroU32::MIN, ..Limits::default() }).await;
    let slow = rig.begin(&context(1, 1), THING, &json!({"mode": "slow"})).await;
    fake.release();
    rig.finish(THING, slow).await;
    rig.create(THING, &json!({})).await;
    assert_eq!((fake.started().len(), fake.running()), (2, 1));
    rig.bridge.shut_down().await;
    assert_eq!(fake.running(), 0);
}

#[tokio::test]
async fn a_rejected_configuration_says_how_to_pass_a_variable() {
    let (rig, _) = Fake::scripted(&format!("touch \"$HERE/logged-out\"\n{SERVING}"), Limits::default()).await;
    assert_eq!(
        rig.ask(THING, None, &json!({}), &[]).await.expect_err("no login").to_string(),
        "the provider `fake` rejects the target's configuration: No login. It gets only some environment variables; \
         to pass another, run `formwork provider add example.test/test/fake --env NAME`"
    );
}
