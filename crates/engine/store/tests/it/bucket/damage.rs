//! A bucket whose objects were changed gives an error that names one, and never another state.

use super::{Machine, entry, ids, insert, key};
use formwork_store::Store as _;
use formwork_store::admin::Access;
use formwork_store::contract::given;

/// A state with a snapshot of its empty tables, and the entries 2 to 4.
fn written() -> Option<Machine> {
    let machine = Machine::first()?;
    let store = machine.open();
    machine.ledger(Access::Write).erase_remains().unwrap();
    for id in ["a", "b", "c"] {
        insert(&store, id).unwrap();
    }
    Some(machine)
}

#[track_caller]
fn assert_refused(machine: &Machine, name: &str, reason: &str) {
    let refusal = machine.refusal();
    assert!(refusal.contains(&format!("`{name}` {reason}")), "{refusal}");
}

#[test]
fn a_missing_or_damaged_object_is_named() {
    let Some(machine) = written() else { return };
    let objects = machine.objects();
    for name in [&entry(2), &entry(3), &entry(4), "snapshots/000000000001"] {
        let whole = objects.get(name);
        let mut flipped = whole.clone();
        flipped[60] = if flipped[60] == b'A' { b'B' } else { b'A' };
        for damaged in [flipped, whole[..whole.len() - 8].to_vec(), Vec::new(), vec![0xff; 99]] {
            objects.put(name, damaged);
            assert_refused(&machine.other(), name, "is damaged");
        }
        objects.delete(name);
        if name.starts_with("log") {
            assert_refused(&machine, name, "is missing");
        } else {
            assert_refused(&machine.other(), "snapshots/", "is missing");
        }
        objects.put(name, whole);
    }
    assert_eq!(ids(&machine.open()), ["a", "b", "c"]);
}

#[test]
fn entries_cannot_change_places() {
    let Some(machine) = written() else { return };
    let objects = machine.objects();
    let [second, third] = [2, 3].map(|number| objects.get(&entry(number)));
    objects.put(&entry(2), third);
    objects.put(&entry(3), second);
    assert_refused(&machine.other(), &entry(3), "is damaged, or was moved");
}

#[test]
fn an_entry_of_another_state_with_the_same_key_is_refused() {
    let Some((machine, twin)) = written().zip(written()) else { return };
    machine.objects().put(&entry(3), twin.objects().get(&entry(3)));
    assert_refused(&machine.other(), &entry(3), "does not continue the entry before it");
}

#[test]
fn a_machine_that_has_only_read_a_state_does_not_take_an_emptied_prefix_for_it() {
    let Some(machine) = written() else { return };
    let reader = machine.other();
    drop(reader.open());
    let objects = machine.objects();
    for name in objects.names("") {
        objects.delete(&name);
    }
    assert_refused(&reader, &entry(1), "is missing, although this machine has seen it");
}

#[test]
fn a_new_machine_notices_a_lost_end_by_the_turns_of_its_writers() {
    let Some(machine) = written() else { return };
    for number in [3, 4] {
        machine.objects().delete(&entry(number));
    }
    assert_refused(&machine.other(), &entry(3), "is missing");
}

#[test]
fn a_machine_notices_that_another_has_written_over_a_lost_end() {
    let Some(machine) = written() else { return };
    for name in [&entry(4), "turns/000000000004"] {
        machine.objects().delete(name);
    }
    insert(&machine.other().open(), "other").unwrap();
    assert_refused(&machine, &entry(4), "differs from the one that this machine has seen");
}

#[test]
fn another_key_opens_nothing() {
    let Some(mut machine) = written() else { return };
    machine.key = key(2);
    assert_refused(&machine, &entry(4), "is encrypted with instance key");
}

#[test]
fn no_object_shows_a_record_or_a_table() {
    let Some(machine) = Machine::first() else { return };
    let store = machine.open();
    super::RUNTIME.block_on(async {
        given::settle(&store, "op", "canary-stack", vec![given::live("canary-row", "canary-stack", &[])])
            .await;
        store.audit(given::audit("canary", None)).await.unwrap();
    });
    drop(store);
    let objects = machine.objects();
    for name in objects.names("") {
        let text = String::from_utf8(objects.get(&name)).unwrap();
        let sealed = formwork_core_model::Sealed::parse(text).unwrap();
        assert!(key(1).open(name.as_bytes(), &sealed).is_ok(), "{name}");
    }
}
