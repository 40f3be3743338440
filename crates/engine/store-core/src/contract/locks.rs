//! Locks on targets, objects that others need, and requests to cancel.

use super::World;
use super::given::{begin, begun, deleting, id, live, object, settle, succeeded};
use crate::TargetAccess::{Change, Create, Use};
use crate::{
    Begin, Begun, DomainError, LeaseGuard, Link, Lock, Locks, NewObject, ObjectWrite, Store, StoreError,
    TakenOver, TargetAccess, Unit,
};
use formwork_core_model::{Row, StepId};

/// The stack of the targets of the project `proj`.
const TARGETS: &str = "targets:proj";

fn target(project: &str, label: &str, access: TargetAccess) -> Lock {
    Lock::Target { project: project.into(), label: label.into(), access }
}

/// An operation on a stack of its own name, with one more lock.
fn locking(operation: &str, lock: Lock) -> Begin {
    let mut begin = begin(operation, &[operation]);
    begin.locks.wanted.push(lock);
    begin
}

async fn write(store: &dyn Store, guard: &LeaseGuard, row: Row) -> Result<(), StoreError> {
    store.commit(guard, Unit { rows: vec![row], ..Unit::default() }).await
}

async fn finish(store: &dyn Store, guard: &LeaseGuard) {
    store.commit(guard, Unit { finish: succeeded(), ..Unit::default() }).await.unwrap();
}

/// Users share a target, also with its creator. Any other two locks on it exclude each other, and no other target.
pub async fn a_lock_on_a_target_covers_only_that_target(world: &dyn World) {
    let store = world.store();
    for held in [Use, Create, Change] {
        let name = format!("{held:?}");
        let first = begun(&*store, locking(&name, target("proj", "eu", held))).await;
        let mut cases = vec![(target("proj", "us", Change), true), (target("other", "eu", Change), true)];
        for access in [Use, Create, Change] {
            let shares = matches!((held, access), (Use, Use | Create) | (Create, Use));
            cases.push((target("proj", "eu", access), shares));
        }
        for (number, (lock, runs)) in cases.into_iter().enumerate() {
            let foreseen = store.reader().blocker(std::slice::from_ref(&lock)).await.unwrap();
            assert_eq!(foreseen.is_none(), runs, "{lock:?} beside {held:?}");
            match store.begin(locking(&format!("{name}-{number}"), lock)).await.unwrap() {
                Begun::Running(guard) if runs => finish(&*store, &guard).await,
                Begun::Held(holder) if !runs => {
                    assert_eq!(Lock::of_lease(&holder.stack), target("proj", "eu", held));
                    assert_eq!(holder.operation, id(&name));
                }
                other => panic!("case {number} beside {held:?}: {other:?}"),
            }
        }
        finish(&*store, &first).await;
    }
}

/// An operation of an older version holds all targets, also after it is taken over, and may write any of them.
pub async fn a_lease_on_the_stack_of_targets_covers_them_all(world: &dyn World) {
    let store = world.store();
    begun(&*store, begin("old", &[TARGETS])).await;
    let taken = store.take_over(&id("old"), &"heir".into(), Some(&"owner".into()), super::given::LONG).await;
    let Ok(TakenOver::Taken(guard)) = taken else { panic!("{taken:?}") };
    let new = || locking("new", target("proj", "eu", Use));
    assert!(matches!(store.begin(new()).await.unwrap(), Begun::Held(_)));
    write(&*store, &guard, live("us", TARGETS, &[])).await.unwrap();
    finish(&*store, &guard).await;
    begun(&*store, new()).await;
}

/// Only the holder of a target's lock writes its row, under the newest fence. The lock survives a take-over.
pub async fn a_target_is_written_only_under_its_lock(world: &dyn World) {
    let store = world.store();
    let mut asked = locking("op", target("proj", "eu", Create));
    asked.locks.wanted.push(target("proj", "us", Use));
    let stale = begun(&*store, asked).await;
    let taken = store.take_over(&id("op"), &"heir".into(), Some(&"owner".into()), super::given::LONG).await;
    let Ok(TakenOver::Taken(guard)) = taken else { panic!("{taken:?}") };
    for (guard, label) in [(&stale, "eu"), (&guard, "us"), (&guard, "asia")] {
        let written = write(&*store, guard, live(label, TARGETS, &[])).await;
        assert!(matches!(written, Err(StoreError::LeaseLost { .. })), "{label}: {written:?}");
    }
    write(&*store, &guard, live("eu", TARGETS, &[])).await.unwrap();
    assert!(matches!(store.begin(locking("next", target("proj", "us", Change))).await, Ok(Begun::Held(_))));
    finish(&*store, &guard).await;
    begun(&*store, locking("next", target("proj", "us", Change))).await;
}

/// A plan is outdated by a change to a target that it uses, and by a new resource on one that it deletes.
pub async fn a_plan_is_outdated_only_by_its_own_targets(world: &dyn World) {
    let store = world.store();
    settle(&*store, "made", TARGETS, vec![live("eu", TARGETS, &[]), live("us", TARGETS, &[])]).await;
    settle(&*store, "changed", TARGETS, vec![live("us", TARGETS, &[])]).await;
    settle(&*store, "filled", "a", vec![live("file", "a", &["us"])]).await;
    for (label, holds) in [("eu", true), ("us", false)] {
        let using = Locks { used: vec![(StepId(3), label.into(), 1)], ..Locks::default() };
        let deleting = Locks { deleted: vec![(StepId(3), label.into())], ..Locks::default() };
        for (number, locks) in [using, deleting].into_iter().enumerate() {
            match store.begin(Begin { locks, ..begin(&format!("{label}{number}"), &[]) }).await.unwrap() {
                Begun::Running(guard) if holds => finish(&*store, &guard).await,
                Begun::Moved(StepId(3)) if !holds => {}
                other => panic!("case {number} of {label}: {other:?}"),
            }
        }
    }
}

/// The plan's order decides for a target that the operation has locked. Any other that refers to a row keeps it.
pub async fn only_a_locked_target_does_not_block_a_delete(world: &dyn World) {
    let store = world.store();
    settle(&*store, "servers", "op", vec![live("one", "op", &[]), live("two", "op", &[])]).await;
    let targets = vec![live("eu", TARGETS, &["one"]), live("us", TARGETS, &["two"])];
    settle(&*store, "targets", TARGETS, targets).await;
    let guard = begun(&*store, locking("op", target("proj", "eu", Change))).await;
    write(&*store, &guard, deleting(live("one", "op", &[]), "op")).await.unwrap();
    let refused = write(&*store, &guard, deleting(live("two", "op", &[]), "op")).await;
    assert!(matches!(refused, Err(StoreError::Referenced { .. })), "{refused:?}");
}

/// An operation neither links to a needed object that is gone, nor deletes one that another stack needs.
pub async fn a_needed_object_stays(world: &dyn World) {
    let store = world.store();
    let with = |operation, stack, objects| Begin { objects, ..begin(operation, &[stack]) };
    let stack =
        ObjectWrite::Insert(NewObject { links: vec![Link::needs("policy")], ..object("a", None, None) });
    let policy = ObjectWrite::Insert(object("policy", None, None));
    let delete = || vec![ObjectWrite::Delete { id: "policy".to_owned() }];

    let dangling = store.begin(with("dangling", "a", vec![stack.clone()])).await;
    assert!(matches!(dangling, Err(StoreError::Object(DomainError::NotFound { .. }))), "{dangling:?}");
    finish(&*store, &begun(&*store, with("both", "a", vec![stack, policy])).await).await;
    let foreign = store.begin(with("foreign", "b", delete())).await;
    assert!(matches!(foreign, Err(StoreError::Object(DomainError::Refused { .. }))), "{foreign:?}");
    begun(&*store, with("own", "a", delete())).await;
    assert_eq!(store.reader().object("policy").await.unwrap(), None);
}

/// Another process sees a request to cancel. It can only grow to a forced one, and ends with its operation.
pub async fn a_request_to_cancel_lasts_as_long_as_its_operation(world: &dyn World) {
    let store = world.store();
    let other = world.reopen().await;
    let guard = begun(&*store, begin("op", &["a"])).await;
    assert_eq!(store.reader().cancel_request(&id("op")).await.unwrap(), None);
    for (force, stored) in [(false, false), (true, true), (false, true)] {
        other.request_cancel(&id("op"), force).await.unwrap();
        assert_eq!(store.reader().cancel_request(&id("op")).await.unwrap(), Some(stored));
    }
    finish(&*store, &guard).await;
    other.request_cancel(&id("op"), false).await.unwrap();
    assert_eq!(store.reader().cancel_request(&id("op")).await.unwrap(), None);
}
