//! Several writers, silent ones, and requests that fail.

use super::{Machine, RUNTIME, ids, insert};
use formwork_core_model::Json;
use formwork_rig::Fault;
use formwork_store::contract::given;
use formwork_store::{DomainTx, Store as _, Unavailable};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

#[test]
fn four_writers_lose_and_double_no_commit_when_requests_fail() {
    let Some(first) = Machine::first() else { return };
    drop(first.open());
    thread::scope(|scope| {
        let mut writers = Vec::new();
        for writer in 0..4_usize {
            let (machine, front) = first.behind_front(Duration::ZERO);
            let faults = [Fault::LoseResponse, Fault::FailAfter, Fault::Refuse(500)];
            let mut requests = writer;
            front.script(move |_| {
                requests += 1;
                if requests % 7 == 0 { faults[requests / 7 % 3] } else { Fault::None }
            });
            writers.push(scope.spawn(move || {
                let store = machine.open();
                for commit in 0..12 {
                    insert(&store, &format!("{writer}-{commit:02}")).unwrap();
                }
                (store, machine)
            }));
        }
        // All close at the end, since pruning would leave a slow writer in doubt about its lost answer.
        drop(writers.into_iter().map(|writer| writer.join().unwrap()).collect::<Vec<_>>());
    });
    let mut stored = ids(&first.open());
    // A stable sort, which keeps the order of each writer's commits.
    stored.sort_by_key(|id| id.as_bytes()[0]);
    let commits = |writer| (0..12).map(move |commit| format!("{writer}-{commit:02}"));
    assert_eq!(stored, (0..4).flat_map(commits).collect::<Vec<_>>());
}

#[test]
fn a_silent_writer_loses_its_turn_and_cannot_commit() {
    let Some(mut live) = Machine::first() else { return };
    live.options.max_silence = Duration::from_millis(200);
    let live_store = live.open();
    // Its first sign of life would come after minutes.
    let mut stale = live.other();
    stale.options.max_silence = Duration::from_hours(1);
    let stale_store = stale.open();
    let (began, has_begun) = mpsc::channel();
    let (resume, is_resumed) = mpsc::channel::<()>();
    let job = move |tx: &mut dyn DomainTx| {
        began.send(()).unwrap();
        is_resumed.recv().unwrap();
        tx.insert(given::object("stale", None, None)).map(|_| Json::Null)
    };
    let late = thread::scope(|scope| {
        let late = scope.spawn(|| RUNTIME.block_on(stale_store.domain(None, None, Box::new(job))));
        has_begun.recv().unwrap();
        insert(&live_store, "live").unwrap();
        resume.send(()).unwrap();
        late.join().unwrap().unwrap_err()
    });
    assert!(Unavailable::caused(&late), "{late:?}");
    insert(&stale_store, "again").unwrap();
    for store in [stale_store, live_store] {
        assert_eq!(ids(&store), ["live", "again"]);
    }
}

#[test]
fn a_long_transaction_shows_that_its_writer_is_alive() {
    let Some(first) = Machine::first() else { return };
    let (mut slow, front) = first.behind_front(Duration::ZERO);
    slow.options.max_silence = Duration::from_millis(400);
    let slow_store = slow.open();
    // The margin is for a busy machine.
    let mut waiting = first.other();
    waiting.options.max_silence = Duration::from_secs(5);
    let waiting_store = waiting.open();
    let (began, has_begun) = mpsc::channel();
    let job = move |tx: &mut dyn DomainTx| {
        began.send(()).unwrap();
        thread::sleep(Duration::from_secs(7));
        tx.insert(given::object("slow", None, None)).map(|_| Json::Null)
    };
    thread::scope(|scope| {
        scope.spawn(|| RUNTIME.block_on(slow_store.domain(None, None, Box::new(job))).unwrap());
        has_begun.recv().unwrap();
        assert_eq!(ids(&slow_store), [""; 0], "a reader does not wait for the writer");
        insert(&waiting_store, "waiting").unwrap();
    });
    assert_eq!(ids(&slow_store), ["slow", "waiting"]);
    assert!(front.take_requests().0.iter().filter(|line| line.contains("/turns/000000000002")).count() > 2);
}

#[test]
fn a_busy_writer_does_not_starve_a_distant_one() {
    let Some(near) = Machine::first() else { return };
    let near_store = near.open();
    let (distant, _front) = near.behind_front(Duration::from_millis(30));
    let distant_store = distant.open();
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        let busy = scope.spawn(|| {
            let commit = |number: &usize| {
                insert(&near_store, &format!("near{number}")).unwrap();
                is_done.load(Ordering::SeqCst)
            };
            (0..900).find(commit)
        });
        insert(&distant_store, "distant").unwrap();
        is_done.store(true, Ordering::SeqCst);
        assert!(busy.join().unwrap().is_some(), "the distant writer had to wait for the end");
    });
}

#[test]
fn a_commit_whose_request_is_refused_leaves_nothing_and_holds_up_nobody() {
    let Some(first) = Machine::first() else { return };
    let (mut machine, front) = first.behind_front(Duration::ZERO);
    machine.options.max_silence = Duration::from_hours(1);
    let store = machine.open();
    front.script(|line| {
        if line.starts_with("PUT") && line.contains("/log/") { Fault::Refuse(403) } else { Fault::None }
    });
    let refused = insert(&store, "refused").unwrap_err();
    assert!(!Unavailable::caused(&refused), "{refused:?}");
    front.script(|_| Fault::None);
    insert(&store, "kept").unwrap();
    assert_eq!([ids(&store), ids(&first.open())], [["kept"], ["kept"]]);
}

#[test]
fn a_service_that_creates_an_object_twice_gets_no_state() {
    let Some(first) = Machine::first() else { return };
    let (machine, front) = first.behind_front(Duration::ZERO);
    front.script(|_| Fault::IgnoreCondition);
    assert!(machine.refusal().contains("let one object be created twice"), "{}", machine.refusal());
    assert_eq!(first.objects().names("log"), [""; 0]);
}
