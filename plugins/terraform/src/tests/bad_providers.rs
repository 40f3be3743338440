//! Providers that misbehave: each gives one clear error, shows no secret, and leaves no process.

use super::fake::{Fake, THING};
use super::support::message;
use crate::provider::{Process, ProviderError};
use crate::wire::Method;
use crate::wire::messages::Empty;
use crate::{Launch, Limits};
use formwork_plugin::{OperationErrorCode as Code, ResourcePlugin};
use serde_json::json;
use std::num::NonZeroU32;
use std::time::Duration;

#[tokio::test]
async fn a_program_that_does_not_start_as_a_provider_is_explained_and_ended() {
    let patient = Limits::default();
    let hasty = Limits { start_timeout_seconds: NonZeroU32::MIN, ..patient };
    for (commands, limits, reason) in [
        (
            "echo \"no $TOKEN\" >&2; exit 3",
            patient,
            "it ended (exit status: 3) before its handshake: no (secret)",
        ),
        ("exec sleep 600", hasty, "it printed no handshake within 1 s"),
        (
            "echo hello; exec sleep 600",
            patient,
            "it printed \"hello\" instead of a handshake; check that the program is a provider",
        ),
        ("exec cat /dev/zero", patient, "instead of a handshake; check that the program is a provider"),
        (
            "echo '1|5|tcp|127.0.0.1:1|grpc|'; exec sleep 600",
            patient,
            "it offers a tcp connection, and only Unix sockets are accepted",
        ),
        (
            "echo \"1|4|unix|$HERE/socket|grpc|\"; exec sleep 600",
            patient,
            "it uses protocol 4, and only 5 and 6 are supported",
        ),
        (
            "echo \"1|5|unix|$HERE/none|grpc|\"; exec sleep 600",
            patient,
            "cannot connect to its socket: No such file or directory (os error 2)",
        ),
    ] {
        let (rig, fake) = Fake::scripted(commands, limits).await;
        let result = rig.try_create(THING, &json!({})).await.result;
        let said = message(&result);
        assert!(said.starts_with("cannot start the provider `fake`: ") && said.ends_with(reason), "{said}");
        assert_eq!((result.error_code, fake.running()), (Some(Code::InvalidRequest), 0));
    }
}

#[tokio::test]
async fn a_bad_answer_to_a_create_is_an_unknown_outcome_and_the_next_create_works() {
    let (rig, fake) = Fake::serving(Limits::default()).await;
    for (mode, expected) in [
        ("crash", "crashed during ApplyResourceChange (exit status: 2; panic: cannot use (secret))"),
        ("huge", "cannot be used for ApplyResourceChange: a message is larger than the limit of 64 MiB"),
        ("garbage", "gave an invalid answer to ApplyResourceChange: invalid MessagePack"),
    ] {
        let result = rig.try_create(THING, &json!({"mode": mode, "password": "open sesame"})).await.result;
        assert!(message(&result).starts_with(&format!("the provider `fake` {expected}")), "{result:?}");
        assert_eq!(result.error_code, Some(Code::InternalFailure));
        rig.create(THING, &json!({})).await;
    }
    rig.bridge.shut_down().await;
    assert_eq!(fake.running(), 0);
}

#[tokio::test]
async fn an_error_is_shown_without_secrets_or_control_characters() {
    let (rig, _) = Fake::serving(Limits::default()).await;
    let result = rig.try_create(THING, &json!({"mode": "fail", "password": "open\nsesame"})).await.result;
    assert_eq!(
        message(&result),
        "[2Jbad password (secret). The provider returned no object, but may have left part of one; check before you apply again."
    );
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_read_without_an_answer_does_not_mean_that_the_object_is_gone() {
    let (rig, _) = Fake::serving(Limits::default()).await;
    let result = rig.try_read(&rig.create(THING, &json!({})).await, true).await.result;
    assert_eq!(result.error_code, Some(Code::InternalFailure));
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_provider_that_hangs_is_replaced() {
    // The calls that must succeed have the same limit.
    let limits = Limits { call_timeout_seconds: NonZeroU32::new(30).expect("not zero"), ..Limits::default() };
    let (rig, fake) = Fake::serving(limits).await;
    let error = rig.ask(THING, None, &json!({"mode": "hang"}), &[]).await.expect_err("a timeout").to_string();
    assert!(error.starts_with("the provider `fake` did not answer PlanResourceChange within"), "{error}");
    rig.create(THING, &json!({})).await;
    assert_eq!(fake.started().len(), 2);
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn the_wait_for_a_turn_does_not_count_against_a_calls_limit() {
    let (_rig, fake) = Fake::serving(Limits::default()).await;
    let process = Process::start(&Launch { parallelism: 1, ..fake.launch() }).await.expect("a process");
    let unanswered = |limit| process.call::<Empty, Empty>(Method::UpgradeIdentity, Empty {}, limit);
    let short = Some(Duration::from_millis(100));
    tokio::select! {
        biased;
        _ = unanswered(None) => panic!("it is never answered"),
        _ = unanswered(short) => panic!("it has no turn yet"),
        () = tokio::time::sleep(Duration::from_millis(400)) => {}
    }
    assert!(process.is_usable());
    assert!(matches!(unanswered(short).await, Err(ProviderError::Timeout { .. })) && !process.is_usable());
    process.shut_down().await;
}

#[tokio::test]
async fn the_host_is_told_a_raised_limit_and_follows_a_change_for_days() {
    let limits =
        Limits { call_timeout_seconds: NonZeroU32::new(1800).expect("not zero"), ..Limits::default() };
    let (rig, _) = Fake::serving(limits).await;
    assert_eq!(rig.bridge.types()[0].capabilities.timeout_millis, 1_845_000);
    let polled = rig.bridge.call_limits(&THING.into()).await.poll_limit_millis.expect("a limit");
    assert_eq!(Duration::from_millis(polled).as_secs() / 3600, 167);
}

#[tokio::test]
async fn an_idle_provider_is_ended() {
    let (rig, fake) = Fake::serving(Limits { idle_seconds: NonZeroU32::MIN, ..Limits::default() }).await;
    rig.create(THING, &json!({})).await;
    super::crashes::until(|| fake.running() == 0).await;
    rig.create(THING, &json!({})).await;
    rig.bridge.shut_down().await;
}
