//! Snapshots, large inputs and a new key.

use super::{Machine, RUNTIME, entry, ids, insert, key};
use formwork_core_model::{InstanceKey, Json, ProjectId};
use formwork_rig::Fault;
use formwork_store::admin::Access;
use formwork_store::contract::given;
use formwork_store::{
    BucketStore, DomainTx, Download, InstanceRecord, NewObject, ObjectWrite, Store as _, StoredFile,
};
use std::time::Duration;

fn write(store: &BucketStore, writes: Vec<ObjectWrite>) {
    let job =
        |tx: &mut dyn DomainTx| writes.into_iter().try_for_each(|write| write.apply(tx)).map(|()| Json::Null);
    RUNTIME.block_on(store.domain(None, None, Box::new(job))).unwrap();
}

fn store_file(store: &BucketStore, digest: &str, bytes: &[u8]) {
    write(store, StoredFile::writes(&key(1), &"proj".into(), digest, bytes).into());
}

fn read_file(store: &BucketStore, key: &InstanceKey, digest: &str) -> Result<Vec<u8>, String> {
    let project = ProjectId::from("proj");
    let found = RUNTIME.block_on(StoredFile::open(&*store.reader(), key, &project, digest));
    found.map(|file| file.unwrap().expose().clone()).map_err(|error| formwork_http::with_causes(&error))
}

/// Commits enough for a snapshot, and closes the store.
fn close_with_snapshot(store: BucketStore, name: &str) {
    for number in 0..16 {
        insert(&store, &format!("{name}{number}")).unwrap();
    }
    drop(store);
}

#[test]
fn a_long_log_opens_in_three_serial_requests_and_keeps_every_name() {
    let Some(machine) = Machine::first() else { return };
    let idle = machine.other().open();
    let store = machine.open();
    for number in 0..150 {
        insert(&store, &number.to_string()).unwrap();
    }
    drop(store);
    insert(&machine.open(), "last").unwrap();
    let objects = machine.objects();
    assert_eq!(objects.names("snapshots"), ["snapshots/000000000151"]);
    assert_eq!(objects.names("log"), (1..=152).map(entry).collect::<Vec<_>>());
    assert!((1..=135).all(|number| objects.get(&entry(number)).len() < 200), "an entry was not pruned");

    // So distant that requests which are sent together overlap on a busy machine too.
    let (mut distant, front) = machine.behind_front(Duration::from_secs(1));
    distant.options.max_lag = Duration::from_hours(1);
    front.script(|line| if line.starts_with("GET") { Fault::None } else { Fault::Refuse(403) });
    let expected = ids(&distant.open());
    assert_eq!(expected.len(), 151);
    let (requests, serial) = front.take_requests();
    assert_eq!((requests.len(), serial), (5, 3), "{requests:?}");

    // It has slept through the pruning, and continues from the snapshot.
    insert(&idle, "late").unwrap();
    assert_eq!(ids(&idle), [expected, vec!["late".to_owned()]].concat());
}

#[test]
fn a_dry_run_sees_its_own_writes_and_needs_only_read_access() {
    let Some(first) = Machine::first() else { return };
    insert(&first.open(), "kept").unwrap();
    let (machine, front) = first.behind_front(Duration::ZERO);
    let store = machine.open();
    let job = |tx: &mut dyn DomainTx| {
        tx.insert(given::object("tried", None, None))?;
        Ok(tx.list(&given::agents(9, 0))?.total.into())
    };
    assert_eq!(RUNTIME.block_on(store.dry_run(Box::new(job))).unwrap(), 2);
    assert!(front.take_requests().0.iter().all(|line| line.starts_with("GET")));
    insert(&first.open(), "later").unwrap();
    assert_eq!(ids(&store), ["kept", "later"]);
}

#[test]
fn a_large_input_is_read_only_on_request_and_goes_with_its_record() {
    let Some(machine) = Machine::first() else { return };
    let large = vec![7; 100_000];
    let store = machine.open();
    store_file(&store, "large", &large);
    store_file(&store, "gone", &large);
    store_file(&store, "small", b"small");
    write(&store, vec![ObjectWrite::Delete { id: "input_proj_gone".to_owned() }]);
    let objects = machine.objects();
    assert_eq!(objects.names("inputs").len(), 2);
    close_with_snapshot(store, "o");
    let [name] = objects.names("inputs").try_into().unwrap();

    let (other, front) = machine.behind_front(Duration::ZERO);
    let store = other.open();
    assert_eq!(read_file(&store, &key(1), "small").unwrap(), b"small");
    assert!(front.take_requests().0.iter().all(|line| !line.contains("inputs")));
    assert_eq!(read_file(&store, &key(1), "large").unwrap(), large);
    objects.put(&name, b"other".to_vec());
    assert!(read_file(&store, &key(1), "large").unwrap_err().contains(&format!("`{name}` is damaged")));
}

#[test]
fn a_rotation_leaves_no_data_under_the_old_key_and_stops_its_processes() {
    let Some(mut machine) = Machine::first() else { return };
    let store = machine.open();
    let doc = serde_json::json!({ "key_id": key(1).id() });
    let id = InstanceRecord::ID;
    write(
        &store,
        vec![ObjectWrite::Insert(NewObject {
            type_name: id.to_owned(),
            doc,
            ..given::object(id, None, None)
        })],
    );
    let large = vec![7; 100_000];
    store_file(&store, "large", &large);
    insert(&machine.open(), "before").unwrap();
    let mut ledger = machine.ledger(Access::Write);
    ledger.rotate_key(&key(1), &key(2)).unwrap();
    let mut with_new_key = machine.other();
    with_new_key.key = key(2);
    assert_eq!(ids(&with_new_key.open()), ["before"], "it opens even if the rotation is killed here");
    ledger.erase_remains().unwrap();

    let objects = machine.objects();
    for name in ["log", "snapshots", "inputs"].into_iter().flat_map(|folder| objects.names(folder)) {
        let text = String::from_utf8(objects.get(&name)).unwrap();
        assert!(
            text.contains(&key(2).id().to_string()) && !text.contains(&key(1).id().to_string()),
            "{name}"
        );
    }
    let refused = formwork_http::with_causes(&insert(&store, "after").unwrap_err());
    assert!(refused.contains("If the key was rotated"), "{refused}");
    assert_eq!(Download::fetch(machine.options.clone()).unwrap().key_id(), Some(key(2).id()));
    machine.key = key(2);
    let store = machine.open();
    assert_eq!(ids(&store), ["before"]);
    let new = key(2).inherit(&key(1).bequeath(&key(2))).unwrap();
    assert_eq!(read_file(&store, &new, "large").unwrap(), large);
}

#[test]
fn erasing_the_remains_prunes_the_entries_that_the_first_snapshot_has_left() {
    let Some(first) = Machine::first() else { return };
    let (machine, front) = first.behind_front(Duration::ZERO);
    let store = machine.open();
    for number in 0..20 {
        insert(&store, &number.to_string()).unwrap();
    }
    front.script(|line| {
        if line.starts_with("PUT") && line.contains("/log/") { Fault::Refuse(403) } else { Fault::None }
    });
    drop(store);
    let objects = first.objects();
    assert!(objects.names("snapshots").len() == 1 && objects.get(&entry(1)).len() > 200);
    first.ledger(Access::Write).erase_remains().unwrap();
    assert!(objects.names("log").iter().all(|name| objects.get(name).len() < 200));
}

#[test]
fn an_audited_read_needs_only_read_access() {
    let Some(first) = Machine::first() else { return };
    let (machine, front) = first.behind_front(Duration::ZERO);
    let store = machine.open();
    front.script(|line| if line.starts_with("GET") { Fault::None } else { Fault::Refuse(403) });
    RUNTIME.block_on(store.audit(given::audit("read", None))).unwrap();
    front.script(|_| Fault::Refuse(301));
    assert!(
        RUNTIME.block_on(store.audit(given::audit("read", None))).is_err(),
        "only a denial is passed over"
    );
}

#[test]
fn a_failed_snapshot_loses_nothing_and_the_next_one_does_its_work() {
    let Some(first) = Machine::first() else { return };
    drop(first.open());
    for (round, refused) in ["PUT /state/test/*/snapshots", "DELETE *", "none *"].into_iter().enumerate() {
        let (machine, front) = first.behind_front(Duration::ZERO);
        let (start, part) = refused.split_once('*').unwrap();
        front.script(move |line| {
            if line.starts_with(start) && line.contains(part) { Fault::Refuse(403) } else { Fault::None }
        });
        close_with_snapshot(machine.open(), &format!("round{round}-"));
        assert_eq!(ids(&first.open()).len(), 16 * (round + 1));
    }
    assert_eq!(first.objects().names("snapshots"), ["snapshots/000000000049"]);
}
