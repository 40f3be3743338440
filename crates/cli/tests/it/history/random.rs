//! Random applies with drift between them, against a model of who set what.

use super::{apply, content, declare, machine, project, run};
use crate::common::Home;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

const LABELS: [&str; 4] = ["a", "b", "c", "d"];

/// The properties of each file, by label.
type Files = BTreeMap<&'static str, BTreeMap<&'static str, String>>;

/// `FORMWORK_TEST_HISTORY=SEED,APPLIES` runs another sequence, and rolls back to each of its operations.
#[test]
fn blame_names_the_right_operations_and_a_rollback_gives_their_objects() {
    let given = std::env::var("FORMWORK_TEST_HISTORY").ok();
    let numbers =
        given.as_deref().unwrap_or("1,12").split(',').map(|number| number.parse().expect("a number"));
    let [seed, applies] = numbers.collect::<Vec<u64>>()[..] else { panic!("expected SEED,APPLIES") };
    let home = project();
    let mut dice = ChaCha8Rng::seed_from_u64(seed);
    let mut files = Files::new();
    let mut past = Vec::new();
    // For each property: the operation that set it, and the value before.
    let mut origins: BTreeMap<(&str, &str), (String, Option<String>)> = BTreeMap::new();
    for round in 0..applies {
        let mut live = files.clone();
        let label = LABELS[dice.random_range(0..LABELS.len())];
        if live.contains_key(label) && dice.random_bool(0.2) {
            fs::remove_file(home.path().join("out").join(label)).expect("removed");
            live.remove(label);
        } else if let Some(file) = live.get_mut(label)
            && dice.random_bool(0.5)
        {
            home.write(&format!("out/{label}"), "drift");
            file.insert("content", "drift".to_owned());
        }
        edit(&mut files, &mut dice, round);
        let declaration = |(label, file): (&&str, &BTreeMap<&str, String>)| {
            let properties = file.iter().map(|(name, value)| format!("; {name} = \"{value}\""));
            format!("new fs.File {{ label = \"{label}\"{} }}\n", properties.collect::<String>())
        };
        declare(&home, "", &files.iter().map(declaration).collect::<String>());
        let id = apply(&home, "--force");
        for (label, file) in &files {
            for (name, value) in file {
                let before = live.get(label).map(|file| file[name].clone());
                if before.as_ref() != Some(value) {
                    origins.insert((*label, *name), (id.clone(), before));
                }
            }
        }
        past.push((id, files.clone()));
        let labels: Vec<_> =
            if given.is_some() || round % 4 == 3 { files.keys().collect() } else { Vec::new() };
        for label in labels {
            let blame = machine(&home, &format!("blame {label} --no-refresh"));
            for name in files[label].keys() {
                let found = blame["properties"]
                    .as_array()
                    .expect("a list")
                    .iter()
                    .find(|property| property["path"] == *name)
                    .expect(name);
                let (id, before) = &origins[&(*label, *name)];
                assert_eq!(
                    (found["operation_id"].as_str(), found["before"].as_str()),
                    (Some(id.as_str()), before.as_deref()),
                    "round {round}: {blame}"
                );
            }
        }
    }
    let rollbacks = if given.is_some() { past.len() } else { 4 };
    for _ in 0..rollbacks {
        let (id, files) = past.swap_remove(dice.random_range(0..past.len()));
        run(&home, &format!("rollback --stack site --to {id} --yes")).ok();
        assert_eq!(objects(&home), files, "after the rollback to {id}");
    }
}

/// Changes one file's content, so that there is an operation, and perhaps removes a file or changes its mode.
fn edit(files: &mut Files, dice: &mut ChaCha8Rng, round: u64) {
    let [other, label] = [(); 2].map(|()| LABELS[dice.random_range(0..LABELS.len())]);
    if dice.random_bool(0.25) {
        files.remove(other);
    } else if let Some(file) = files.get_mut(other) {
        file.insert("mode", ["0600", "0640"][dice.random_range(0..2)].to_owned());
    }
    let new = || [("path", label.to_owned()), ("mode", "0644".to_owned())].into();
    files.entry(label).or_insert_with(new).insert("content", format!("text {round}"));
}

fn objects(home: &Home) -> Files {
    let object = |label: &'static str| {
        let mode = fs::metadata(home.path().join("out").join(label)).ok()?.permissions().mode() & 0o777;
        Some((
            label,
            [("path", label.to_owned()), ("mode", format!("{mode:04o}")), ("content", content(home, label)?)]
                .into(),
        ))
    };
    LABELS.into_iter().filter_map(object).collect()
}
