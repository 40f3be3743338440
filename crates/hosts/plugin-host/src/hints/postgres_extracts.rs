//! The facts with which an extract links and comments the objects of POSTGRES. No schema can declare them.

use formwork_core_model::{ExtractFact, ExtractHint, Json, PluginHints, SqlFact, StatedLink};
use serde_json::json;

const ROLE: &str = "POSTGRES::Server::Role";
const DATABASE: &str = "POSTGRES::Server::Database";
const SCHEMA: &str = "POSTGRES::Database::Schema";
const TABLE: &str = "POSTGRES::Database::Table";
const FUNCTION: &str = "POSTGRES::Database::Function";
const EXTENSION: &str = "POSTGRES::Database::Extension";
const PUBLICATION: &str = "POSTGRES::Database::Publication";
const GRANT: &str = "POSTGRES::Database::Grant";
const DEFAULT_PRIVILEGES: &str = "POSTGRES::Database::DefaultPrivileges";

/// The types and expressions that a read takes from the catalog.
const PRINTED: [(&str, &str); 9] = [
    (TABLE, "columns.*.type"),
    (TABLE, "columns.*.default"),
    (TABLE, "columns.*.generated"),
    (TABLE, "checks.*.expression"),
    (TABLE, "indexes.*.where"),
    (TABLE, "indexes.*.keys.*.expression"),
    (FUNCTION, "arguments.*.type"),
    (FUNCTION, "arguments.*.default"),
    (FUNCTION, "returns"),
];

pub(super) fn add(hints: &mut PluginHints) {
    add_links(hints);
    add_sql(hints);
    let note =
        "Its password cannot be read, and stays as it is. Set `password` to create the role elsewhere.";
    add_when(hints, ROLE, "login", json!(true), ExtractFact::Unread(note.to_owned()));
}

fn add_links(hints: &mut PluginHints) {
    let database = ("database", "database");
    for (type_name, schema) in
        [(GRANT, "schema"), (DEFAULT_PRIVILEGES, "schema"), (EXTENSION, "schema"), (PUBLICATION, "schemas.*")]
    {
        add_always(hints, type_name, link(SCHEMA, schema, &[database]));
    }
    for (type_name, schema, table) in [
        (TABLE, "foreignKeys.*.referencedSchema", "foreignKeys.*.referencedTable"),
        (PUBLICATION, "tables.*.schema", "tables.*.name"),
    ] {
        add_always(hints, type_name, link(SCHEMA, schema, &[database]));
        add_always(hints, type_name, link(TABLE, table, &[database, (schema, "schema")]));
        add_always(hints, type_name, ExtractFact::Sql(SqlFact::Needs(schema.to_owned(), table.to_owned())));
    }
    let in_schema = [database, ("schema", "schema")];
    for (object_type, fact) in [
        ("DATABASE", link(DATABASE, "object", &[])),
        ("SCHEMA", link(SCHEMA, "object", &[database])),
        ("TABLE", link(TABLE, "object", &in_schema)),
        ("FUNCTION", link(FUNCTION, "object", &in_schema)),
    ] {
        add_when(hints, GRANT, "objectType", json!(object_type), fact);
    }
}

fn add_sql(hints: &mut PluginHints) {
    for (type_name, fact) in [
        (SCHEMA, SqlFact::Named),
        (TABLE, SqlFact::Named),
        (TABLE, SqlFact::Columns("columns.*".to_owned())),
        (FUNCTION, SqlFact::Named),
        (FUNCTION, SqlFact::Written("body".to_owned())),
        (EXTENSION, SqlFact::Extension),
        (GRANT, SqlFact::Grant),
        (GRANT, SqlFact::Needs("schema".to_owned(), "object".to_owned())),
    ] {
        add_always(hints, type_name, ExtractFact::Sql(fact));
    }
    for (object_type, fact) in [
        ("SCHEMAS", SqlFact::Defaults(SCHEMA.into())),
        ("TABLES", SqlFact::Defaults(TABLE.into())),
        ("FUNCTIONS", SqlFact::Defaults(FUNCTION.into())),
        ("SEQUENCES", SqlFact::SequenceDefaults),
    ] {
        add_when(hints, DEFAULT_PRIVILEGES, "objectType", json!(object_type), ExtractFact::Sql(fact));
    }
    for (type_name, path) in PRINTED {
        add_always(hints, type_name, ExtractFact::Sql(SqlFact::Printed(path.to_owned())));
    }
}

/// States that `path` has the `name` of an object of the type `to`.
fn link(to: &str, path: &str, scope: &[(&str, &str)]) -> ExtractFact {
    ExtractFact::Link(StatedLink {
        to: to.into(),
        names: vec![(path.to_owned(), "name".to_owned())],
        scope: scope.iter().map(|&(own, other)| (own.to_owned(), other.to_owned())).collect(),
    })
}

fn add_always(hints: &mut PluginHints, type_name: &str, fact: ExtractFact) {
    hints.add_extract_hint(type_name.into(), ExtractHint { when: None, fact });
}

fn add_when(hints: &mut PluginHints, type_name: &str, property: &str, value: Json, fact: ExtractFact) {
    hints.add_extract_hint(type_name.into(), ExtractHint { when: Some((property.to_owned(), value)), fact });
}
