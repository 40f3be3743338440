//! Randomly generated unmanaged objects, and a record of their state that every write changes.

use formwork_plugin_fake_cloud::{CHILD, Cloud, Event, GRAND_CHILD, RESOURCE, SERVICE};
use formwork_rig::TestPostgres;
use formwork_sim::Chance;
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::Path;

/// Strings that are special in Pkl, YAML, SQL or a template, or are hard to see.
const PIECES: [&str; 24] = [
    "a", "Web", "class", "forma", "null", "0", "1e3", " ", ".", "-", "\"", "'", "\\(x)", "${x}", "`", ": ",
    "#", "é", "e\u{301}", "İ", "日本", "😀", "\u{202e}", "\u{2028}",
];

fn one_of<'a>(chance: &mut Chance, all: &[&'a str]) -> &'a str {
    all[chance.index(all.len())]
}

fn word(chance: &mut Chance) -> String {
    (0..=chance.below(3)).map(|_| one_of(chance, &PIECES)).collect()
}

/// A word that none with another number is.
fn name(chance: &mut Chance, number: u64) -> String {
    format!("{}_{number}", word(chance))
}

fn text(chance: &mut Chance) -> String {
    (0..chance.below(4)).map(|_| word(chance) + one_of(chance, &["", "\n", "\r\n", "\t", "\n\n "])).collect()
}

fn some<T, C: FromIterator<T>>(chance: &mut Chance, mut one: impl FnMut(&mut Chance, u64) -> T) -> C {
    (0..chance.below(4)).map(|number| one(chance, number)).collect()
}

fn data(chance: &mut Chance, depth: u8) -> Value {
    match chance.below(if depth == 0 { 4 } else { 6 }) {
        0 => text(chance).into(),
        1 => chance.any().cast_signed().into(),
        2 => json!([true, -0.5, 1e21]),
        3 => json!({ "ref": word(chance) }),
        4 => some(chance, |chance, _| data(chance, depth - 1)),
        _ => some(chance, |chance, _| (word(chance), data(chance, depth - 1))),
    }
}

pub(super) fn fill_cloud(chance: &mut Chance, root: &Path) {
    let mut cloud = Cloud::open(root).expect("it can be opened");
    let mut insert = |chance: &mut Chance, type_name, properties: Value| {
        let Value::Object(mut properties) = properties else { panic!("an object") };
        properties.retain(|key, _| key == "name" || key.ends_with("Id") || chance.happens(700));
        cloud.insert(type_name, properties).expect("inserted")
    };
    for number in 0..2 + chance.below(3) {
        let tags: Value =
            some(chance, |chance, at| json!({ "key": name(chance, at), "value": text(chance) }));
        let whole = json!({ "name": word(chance), "value": text(chance), "tier": "gold", "tags": tags });
        let whole = insert(chance, RESOURCE, whole);
        for within in 0..chance.below(3) {
            let child = json!({ "name": name(chance, number * 10 + within), "parentId": whole });
            let child = insert(chance, CHILD, child);
            insert(chance, GRAND_CHILD, json!({ "name": "alike", "childId": child, "tags": tags }));
        }
        let labels: Value =
            some(chance, |chance, _| (format!("{}.{}", word(chance), word(chance)), text(chance)));
        let rules: Value =
            some(chance, |chance, at| json!({ "id": name(chance, at), "ports": [chance.below(9), -1] }));
        let service = json!({
            "name": word(chance), "settings": { "size": chance.below(9), "labels": labels }, "rules": rules,
            "zones": some::<_, Value>(chance, name), "policy": { word(chance): data(chance, 3) },
            "document": data(chance, 2).to_string(), "uses": whole,
        });
        insert(chance, SERVICE, service);
    }
}

pub(super) fn cloud(root: &Path) -> String {
    let mut cloud = Cloud::open(root).expect("it can be opened");
    let events = cloud.look().expect("it can be read").1.iter().map(|line| &line.event);
    let writes = events.filter(|event| {
        matches!(event, Event::Created { .. } | Event::Updated { .. } | Event::Deleted { .. })
    });
    format!("{} writes", writes.count())
}

pub(super) fn fill_directory(chance: &mut Chance, root: &Path) {
    let mut directories = vec![root.to_owned()];
    for number in 0..8 + chance.below(10) {
        let path = directories[chance.index(directories.len())].join(name(chance, number));
        let made = match chance.below(5) {
            0 | 1 => fs::create_dir(&path).map(|()| directories.push(path.clone())),
            2 => fs::write(&path, text(chance)),
            3 => fs::write(&path, chance.any().to_be_bytes()),
            _ => symlink(word(chance), &path),
        };
        made.expect("made");
        if !path.is_symlink() {
            // Others may read each, or its content would be extracted as a variable.
            let mode = [0o705, 0o745, 0o755][chance.index(3)];
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("changed");
        }
    }
}

pub(super) fn directory(root: &Path) -> String {
    let entries = fs::read_dir(root).expect("there").map(|entry| {
        let path = entry.expect("there").path();
        let it = path.symlink_metadata().expect("there");
        let within = if it.is_dir() { directory(&path) } else { String::new() };
        format!("{} {} {}.{}\n{within}", path.display(), it.ino(), it.ctime(), it.ctime_nsec())
    });
    let mut entries: Vec<String> = entries.collect();
    entries.sort();
    entries.concat()
}

fn identifier(chance: &mut Chance, number: u64) -> String {
    format!("\"{}\"", name(chance, number).replace('"', "\"\""))
}

fn literal(chance: &mut Chance) -> String {
    format!("'{}'", text(chance).replace('\'', "''"))
}

pub(super) fn fill_server(chance: &mut Chance, server: &TestPostgres) {
    let [owner, reader] = [0, 1].map(|number| identifier(chance, number));
    let options = ["", "LOGIN PASSWORD 'canary'", "CREATEDB NOINHERIT", "LOGIN CONNECTION LIMIT 3"];
    for role in [&owner, &reader] {
        let options = one_of(chance, &options);
        let comment = literal(chance);
        server.execute(
            "postgres",
            &format!("CREATE ROLE {role} {options}; COMMENT ON ROLE {role} IS {comment}"),
        );
    }
    server.execute("postgres", &format!("CREATE DATABASE shop OWNER {owner}"));
    let schema = identifier(chance, 0);
    let mut statements = vec![format!("CREATE SCHEMA {schema} AUTHORIZATION {owner}")];
    let mut optional = vec![
        format!("GRANT {reader} TO {owner}"),
        format!("GRANT USAGE ON SCHEMA {schema} TO {reader}"),
        format!(
            "ALTER DEFAULT PRIVILEGES FOR ROLE {owner} IN SCHEMA {schema} GRANT SELECT ON TABLES TO {reader}"
        ),
        format!(
            "CREATE FUNCTION {schema}.{}(a int) RETURNS int LANGUAGE sql AS 'SELECT a'",
            identifier(chance, 0)
        ),
    ];
    let types =
        ["text NOT NULL", "numeric(10, 2)", "int[]", "timestamptz DEFAULT now()", "jsonb", "uuid UNIQUE"];
    for number in 0..=chance.below(3) {
        let table = format!("{schema}.{}", identifier(chance, number));
        let columns: String =
            some(chance, |chance, at| format!(", {} {}", identifier(chance, at), one_of(chance, &types)));
        statements.push(format!("CREATE TABLE {table} (id bigint PRIMARY KEY{columns})"));
        optional.extend([
            format!("ALTER TABLE {table} ADD note text DEFAULT {} CHECK (note <> '')", literal(chance)),
            format!("ALTER TABLE {table} ADD parent bigint REFERENCES {table} ON DELETE CASCADE"),
            format!("ALTER TABLE {table} OWNER TO {owner}"),
            format!("COMMENT ON TABLE {table} IS {}", literal(chance)),
            format!("CREATE INDEX ON {table} (id)"),
            format!("GRANT {} ON {table} TO {reader}", one_of(chance, &["SELECT", "INSERT, UPDATE", "ALL"])),
            format!("CREATE PUBLICATION {} FOR TABLE {table}", identifier(chance, number)),
        ]);
    }
    for statement in optional {
        if chance.happens(500) {
            statements.push(statement);
        }
    }
    server.execute("shop", &statements.join(";\n"));
}

/// The transactions that last wrote the rows of the catalogs.
pub(super) fn server(server: &TestPostgres) -> String {
    let catalogs = [
        "authid",
        "auth_members",
        "database",
        "namespace",
        "class",
        "attribute",
        "constraint",
        "proc",
        "default_acl",
        "publication",
        "description",
        "shdescription",
    ];
    let sums =
        catalogs.map(|catalog| format!("'{catalog}', (SELECT sum(xmin::text::bigint) FROM pg_{catalog})"));
    server.ask("shop", &format!("SELECT concat_ws(' ', {})", sums.join(", ")))
}
