//! Receipts: a token is applied at most once, whatever dies.

use super::fake::{Fake, THING};
use super::support::{Rig, context, message, token};
use crate::Limits;
use formwork_plugin::{CancelRequest, OperationErrorCode as Code, OperationStatus, ResourcePlugin};
use serde_json::json;
use std::num::NonZeroU16;
use std::time::Duration;

pub(super) async fn until(is_done: impl Fn() -> bool) {
    let waiting = async {
        while !is_done() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), waiting).await.expect("it happens");
}

#[tokio::test]
async fn the_next_bridge_finds_the_outcome_of_a_running_create() {
    let (first, fake) = Fake::serving(Limits::default()).await;
    let slow = json!({"mode": "slow", "password": "open sesame"});
    assert_eq!(
        first.begin(&context(1, 1), THING, &slow).await.result.operation_status,
        OperationStatus::InProgress
    );

    let second = first.another().await;
    assert_eq!(fake.running(), 1, "a living bridge keeps its provider");
    let again = second.begin(&context(1, 2), THING, &slow).await;
    assert_eq!(again.result.operation_status, OperationStatus::InProgress);
    second.bridge.release_receipts(&[token(1)]).await;
    tokio::join!(first.bridge.shut_down(), async { fake.release() });
    let outcome = second.finish(THING, again).await;
    assert_eq!(outcome.result.native_id, Some("thing-1~00000001".into()));
    assert!(outcome.private.is_some());
    assert_eq!(second.begin(&context(1, 1), THING, &slow).await.result, outcome.result);
    assert_eq!((fake.applies(), fake.running()), (1, 0));

    let receipt = first.home.path().join("receipts").join(token(1).to_string());
    assert!(!std::fs::read_to_string(&receipt).expect("a receipt").contains("thing"));
    second.bridge.release_receipts(&[token(1)]).await;
    assert!(!receipt.exists());
}

#[tokio::test]
async fn a_create_whose_bridge_died_is_never_applied_again() {
    let (rig, fake) = Fake::serving(Limits::default()).await;
    rig.begin(&context(1, 1), THING, &json!({})).await;
    let receipt = rig.home.path().join("receipts").join(token(1).to_string());
    let whole = std::fs::read_to_string(&receipt).expect("a receipt");
    let start = whole.find('\n').expect("two lines");
    for length in [start + 1, start + 20, 5] {
        std::fs::write(&receipt, &whole[..length]).expect("a write");
        let result = rig.begin(&context(1, 1), THING, &json!({})).await.result;
        assert_eq!((result.error_code, fake.applies()), (Some(Code::InternalFailure), 1));
    }
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_failure_is_repeated_to_a_recovery_but_not_to_a_new_apply() {
    let (rig, fake) = Fake::serving(Limits::default()).await;
    for (attempt, applies) in [(1, 1), (2, 1), (1, 2)] {
        let result = rig.begin(&context(1, attempt), THING, &json!({"mode": "fail"})).await;
        let result = rig.finish(THING, result).await.result;
        assert_eq!((result.error_code, fake.applies()), (Some(Code::InvalidRequest), applies));
    }
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_create_that_waits_for_its_turn_is_left_to_the_next_bridge() {
    let (first, fake) = Fake::serving(Limits { parallelism: NonZeroU16::MIN, ..Limits::default() }).await;
    first.begin(&context(1, 1), THING, &json!({"mode": "slow"})).await;
    let queued = context(2, 1);
    let plain = json!({});
    let waiting = async {
        first.begin(&queued, THING, &plain).await;
        fake.release();
    };
    tokio::join!(waiting, first.bridge.shut_down());
    assert_eq!(fake.applies(), 1);
    let second = first.another().await;
    let outcome = second.finish(THING, second.begin(&context(2, 2), THING, &plain).await).await;
    assert_eq!(outcome.result.operation_status, OperationStatus::Success);
    second.bridge.shut_down().await;
}

#[tokio::test]
async fn a_cancel_waits_for_the_other_applies_and_keeps_the_id() {
    let (rig, fake) = Fake::serving(Limits::default()).await;
    let slow = json!({"mode": "slow"});
    let other = rig.begin(&context(1, 1), THING, &slow).await;
    let canceled = rig.begin(&context(2, 1), THING, &slow).await;
    rig.bridge
        .cancel(&context(0, 1), CancelRequest::new(THING.into(), token(2).to_string(), rig.config()))
        .await;
    tokio::time::sleep(Duration::from_millis(200)).await;
    fake.release();
    assert_eq!(rig.finish(THING, other).await.result.operation_status, OperationStatus::Success);
    let canceled = rig.finish(THING, canceled).await;
    assert_eq!((message(&canceled.result), canceled.private.is_some()), ("interrupted", true));
    assert_eq!(canceled.result.native_id, Some("thing-2~00000002".into()));
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn an_apply_is_not_sent_to_a_provider_that_a_cancel_has_stopped() {
    let (rig, fake) = Fake::serving(Limits::default()).await;
    let canceled = rig.begin(&context(1, 1), THING, &json!({"mode": "slow"})).await;
    let cancel_during_the_plan = async {
        until(|| fake.plans.load(std::sync::atomic::Ordering::SeqCst) == 2).await;
        let request = CancelRequest::new(THING.into(), token(1).to_string(), rig.config());
        rig.bridge.cancel(&context(0, 1), request).await;
        assert_eq!(message(&rig.finish(THING, canceled).await.result), "interrupted");
        fake.release();
    };
    let late = json!({"mode": "late"});
    tokio::join!(rig.create(THING, &late), cancel_during_the_plan);
    assert_eq!(fake.started().len(), 2);
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn the_provider_of_a_dead_bridge_is_ended() {
    let Some(rig) = Rig::real("random", &[], json!({})).await else { return };
    rig.create("TF::Pet::Pet", &json!({})).await;
    let records = rig.home.path().join("receipts/processes");
    let record = std::fs::read_dir(&records).expect("records").flatten().next().expect("one provider").path();
    let sockets = std::fs::read_to_string(&record).expect("a record");
    let socket = std::fs::read_dir(&sockets).expect("sockets").flatten().next().expect("one socket").path();
    let pid = tokio::net::UnixStream::connect(socket)
        .await
        .and_then(|stream| stream.peer_cred())
        .expect("a peer")
        .pid();
    let pid = pid.and_then(rustix::process::Pid::from_raw).expect("a process");
    // A copy has no lock, like the record of a bridge that died.
    std::fs::remove_file(&record).and_then(|()| std::fs::write(&record, &sockets)).expect("a copy");
    rig.another().await;
    until(|| rustix::process::test_kill_process(pid).is_err()).await;
    assert!(!record.exists() && !std::path::Path::new(&sockets).exists());
}

#[tokio::test]
async fn receipts_that_were_never_released_go_once_nothing_depends_on_them() {
    let (rig, _) = Fake::serving(Limits::default()).await;
    let receipts = || {
        let entries = std::fs::read_dir(rig.home.path().join("receipts")).expect("receipts").flatten();
        entries.map(|entry| entry.path()).filter(|path| path.is_file()).collect::<Vec<_>>()
    };
    let row = rig.create(THING, &json!({})).await;
    let of_create = receipts();
    rig.delete(&row).await;
    for path in receipts() {
        let file = std::fs::File::open(path).expect("a receipt");
        file.set_modified(std::time::UNIX_EPOCH).expect("a time");
    }
    rig.another().await;
    assert_eq!((receipts(), 1), (of_create.clone(), of_create.len()));
    rig.try_read(&row, true).await;
    assert!(receipts().is_empty());
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_plan_is_applied_once_and_only_for_its_own_configuration() {
    let (rig, fake) = Fake::serving(Limits::default()).await;
    rig.ask(THING, None, &json!({"mode": "a"}), &[]).await.expect("an opinion");
    for (mode, plans) in [("b", 2), ("a", 2), ("a", 3)] {
        assert_eq!(rig.create(THING, &json!({"mode": mode})).await.properties["mode"], mode);
        assert_eq!(fake.plans.load(std::sync::atomic::Ordering::SeqCst), plans);
    }
    rig.bridge.shut_down().await;
}
