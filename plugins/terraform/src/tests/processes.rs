//! The processes that an operation keeps and lends, and the cap on all others.

use super::crashes::until;
use super::fake::{Fake, THING};
use super::support::{Rig, context};
use crate::Limits;
use crate::provider::Process;
use crate::provider::caller::CommonDirectory;
use crate::provider::loans::Loan;
use crate::provider::usage::Usage;
use crate::provider::writers::WriteLock;
use crate::wire::Method;
use formwork_core_model::provider_work::{RUNNING_OPERATIONS, SYNC_ACTOR};
use formwork_model::Secret;
use formwork_plugin::{CallContext, PlanChangeRequest, ResourcePlugin as _};
use futures_util::FutureExt as _;
use rustix::process::test_kill_process;
use serde_json::json;
use std::fs::{self, File};
use std::num::{NonZeroU16, NonZeroU32};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tonic::body::Body;
use tonic::codegen::http::Request;

const OPERATION: &str = "op_one";

/// Begins an operation as the host does. It runs until the file is dropped.
fn begin_operation(rig: &Rig) -> (CallContext, File) {
    let marks = rig.home.path().join(RUNNING_OPERATIONS);
    fs::create_dir_all(&marks).expect("created");
    let mark = File::create(marks.join(OPERATION)).expect("created");
    mark.lock_shared().expect("locked");
    (CallContext { operation: Some(OPERATION.into()), ..context(0, 1) }, mark)
}

/// Asks for a plan at the target that has a working directory of this name.
async fn ask_at(rig: &Rig, context: &CallContext, name: &str) {
    let directory = rig.home.path().join(name);
    fs::create_dir_all(&directory).expect("created");
    let config = Secret::new(json!({ "workingDirectory": directory }));
    let request = PlanChangeRequest::new(THING.into(), config, Secret::new(json!({})));
    rig.bridge.plan_change(context, request).await.expect("an opinion");
}

fn capped(count: u16) -> Limits {
    Limits { max_processes: NonZeroU16::new(count), ..Limits::default() }
}

#[tokio::test]
async fn an_operation_keeps_its_process_and_that_of_its_plan_until_it_ends() {
    let limits =
        Limits { idle_seconds: NonZeroU32::MIN, renew_seconds: NonZeroU32::MIN, ..Limits::default() };
    let (rig, fake) = Fake::serving(limits).await;
    let (operation, mark) = begin_operation(&rig);
    ask_at(&rig, &context(0, 1), "planned").await;
    ask_at(&rig, &operation, "used").await;
    tokio::time::sleep(Duration::from_millis(1600)).await;
    ask_at(&rig, &operation, "used").await;
    assert_eq!((fake.started().len(), fake.running()), (2, 2));
    drop(mark);
    until(|| fake.running() == 0).await;
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn a_module_borrows_the_process_of_its_operation_unless_it_needs_another_directory() {
    let (rig, fake) = Fake::serving(Limits::default()).await;
    let (context, _mark) = begin_operation(&rig);
    ask_at(&rig, &context, "work").await;
    let operation = CommonDirectory::above(&rig.home.path().join("modules")).operation(OPERATION.into());
    let work = rig.home.path().join("work");
    let config = Secret::new(json!({ "workingDirectory": work }));
    let settings = rig.bridge.settings();
    assert!(Loan::take(&operation, settings, &config, Path::new("/"), None).await.is_none());
    let loan = Loan::take(&operation, settings, &config, &work, None).await.expect("a loan");
    assert_eq!(fake.started().len(), 1);

    let mut shutdown = rig.bridge.shut_down();
    assert!(tokio::time::timeout(Duration::from_millis(600), &mut shutdown).await.is_err());
    assert_eq!(fake.running(), 1, "a run outlives its host");
    drop(loan);
    shutdown.await;
    assert_eq!(fake.running(), 0);
}

#[tokio::test]
async fn no_other_process_writes_while_the_change_of_a_dead_run_may_go_on() {
    let (rig, fake) = Fake::serving(Limits::default()).await;
    let operation = CommonDirectory::above(&rig.home.path().join("modules")).operation(OPERATION.into());
    let write_lock = WriteLock::new(&operation, "hashicorp/fake", b"settings");
    let process = Arc::new(Process::start(&fake.launch()).await.expect("a process"));
    let change =
        Request::post(Method::Apply.path(process.protocol())).body(Body::empty()).expect("a request");
    let other_change = process.register_change(None);
    let usage = Usage::new(process, Some(&operation.id), Some(write_lock.clone()), None);
    assert!(usage.forward(change).now_or_never().is_none());
    drop(usage);

    assert!(tokio::time::timeout(Duration::from_millis(200), write_lock.acquire()).await.is_err());
    drop(other_change);
    assert!(write_lock.acquire().await.is_ok());
    assert_eq!(fake.running(), 0);
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn the_cap_ends_the_process_that_has_been_idle_longest() {
    let (rig, fake) = Fake::serving(capped(2)).await;
    for target in ["a", "b", "a", "c", "a"] {
        ask_at(&rig, &context(0, 1), target).await;
    }
    until(|| test_kill_process(fake.started()[1]).is_err()).await;
    assert_eq!((fake.started().len(), fake.running()), (3, 2));
    rig.bridge.shut_down().await;
}

#[tokio::test]
async fn the_cap_delays_background_work_and_no_operation() {
    let (rig, fake) = Fake::serving(capped(1)).await;
    let slow = rig.begin(&context(1, 1), THING, &json!({"mode": "slow"})).await;
    let background = CallContext { actor: SYNC_ACTOR.into(), ..context(0, 1) };
    let mut sync = Box::pin(ask_at(&rig, &background, "synced"));
    assert!(tokio::time::timeout(Duration::from_millis(400), &mut sync).await.is_err());
    let (operation, mark) = begin_operation(&rig);
    ask_at(&rig, &operation, "applied").await;
    assert_eq!(fake.started().len(), 2);

    drop(mark);
    fake.release();
    rig.finish(THING, slow).await;
    sync.await;
    until(|| fake.running() == 1).await;
    rig.bridge.shut_down().await;
}
