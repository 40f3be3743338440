//! Credentials that expire or are missing.

use super::crashes::until;
use super::fake::{Fake, SERVING, THING};
use super::support::context;
use crate::Limits;
use formwork_plugin::{OperationStatus, ResourcePlugin};
use serde_json::json;
use std::num::{NonZeroU16, NonZeroU32};
use std::time::Duration;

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
async fn another_operation_does_not_join_an_old_process() {
    let limits = Limits { renew_seconds: NonZeroU32::MIN, parallelism: NonZeroU16::MIN, ..Limits::default() };
    let (rig, fake) = Fake::serving(limits).await;
    let [mut first, mut second] = [context(1, 1), context(2, 1)];
    first.operation = Some("op_first".into());
    second.operation = Some("op_second".into());
    let slow = rig.begin(&first, THING, &json!({"mode": "slow"})).await;
    // The old process has no turn left for it.
    let other = rig.finish(THING, rig.begin(&second, THING, &json!({})).await).await;
    assert_eq!((other.result.operation_status, fake.started().len()), (OperationStatus::Success, 2));
    fake.release();
    rig.finish(THING, slow).await;
    until(|| rustix::process::test_kill_process(fake.started()[0]).is_err()).await;
    rig.bridge.shut_down().await;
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
async fn an_object_that_is_gone_after_its_end_is_replaced_and_any_other_was_deleted() {
    let (rig, _) = Fake::scripted(&format!("touch \"$HERE/gone\"\n{SERVING}"), Limits::default()).await;
    let due = json!({"expires_at": "2020-01-01T00:00:00Z"});
    let row = rig.create(THING, &due).await;
    assert_eq!(rig.read(&row).await.expect("it counts as present").properties, row.properties);
    assert_eq!(rig.plan(&row, &due).await.replace_paths, [formwork_model::Path::of(["expires_at"])]);
    let early = rig.create(THING, &json!({"expires_at": "2999-01-01T00:00:00Z"})).await;
    assert!(rig.read(&early).await.is_none());
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_rejected_configuration_says_how_to_pass_a_variable_and_names_none() {
    let (rig, _) = Fake::scripted(&format!("touch \"$HERE/logged-out\"\n{SERVING}"), Limits::default()).await;
    assert_eq!(
        rig.ask(THING, None, &json!({}), &[]).await.expect_err("no login").to_string(),
        "the provider `fake` rejects the target's configuration: No login. It gets only some environment variables; \
         to pass another, run `formwork provider add example.test/test/fake --env NAME`. It cannot prompt for a password \
         or a code, so log in first"
    );
}
