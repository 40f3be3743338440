//! The parts of discovered objects that cannot be declared, on a real server.

use crate::support::{DATABASE, FUNCTION, Fixture, ROLE, SCHEMA, TABLE, context};
use formwork_model::{Json, NativeId};
use formwork_plugin::CallContext;
use serde_json::json;

const MEMBER: &str = "$undeclarable";

/// The id of an object in the fixture's database.
fn id_in(fixture: &Fixture, rest: &str) -> NativeId {
    NativeId::new(format!("{}/{rest}", fixture.database.replace(' ', "%20")).as_str())
}

/// The phrases that discovery gets for an object.
async fn parts(fixture: &Fixture, kind: &str, id: &NativeId) -> Json {
    fixture.seen(kind, id, None).await[MEMBER].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_discovery_names_the_parts_of_a_table() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture
        .sql(
            "CREATE TABLE app.t (id int GENERATED ALWAYS AS IDENTITY (START WITH 1000), code text COLLATE \"C\") \
               WITH (fillfactor = 70); \
             CREATE INDEX by_code ON app.t (code text_pattern_ops); GRANT SELECT (code) ON app.t TO public; \
             ALTER TABLE app.t ADD CONSTRAINT positive CHECK (id > 0) NOT VALID, REPLICA IDENTITY FULL; \
             CREATE POLICY everyone ON app.t USING (true); \
             CREATE TRIGGER same BEFORE UPDATE ON app.t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()",
        )
        .await;
    let id = id_in(&fixture, "app/t");
    let expected = json!([
        "`NOT VALID` of the constraint `positive`",
        "`REPLICA IDENTITY FULL`",
        "its storage parameters `fillfactor=70`",
        "the collation `\"C\"` of the column `code`",
        "the grant of `SELECT` on the column `code` to `public`",
        "the operator class `text_pattern_ops` of key 1 of the index `by_code`",
        "the options `START WITH 1000` of the sequence `t_id_seq` of the column `id`",
        "the row security policy `everyone`",
        "the trigger `same`",
    ]);
    assert_eq!(parts(&fixture, TABLE, &id).await, expected);

    assert_eq!(fixture.seen(TABLE, &id, Some(&json!({}))).await.get(MEMBER), None);
    let of_resource = CallContext { label: Some("t".into()), ..context(120_000) };
    let read = fixture.try_read(TABLE, &id, None, &of_resource).await.unwrap();
    assert_eq!(read.resource_properties.unwrap().get(MEMBER), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_that_can_be_declared_have_no_mark() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture
        .sql(
            "CREATE TABLE app.t (id serial PRIMARY KEY, n bigint GENERATED ALWAYS AS IDENTITY, code varchar(9) UNIQUE, \
               name text NOT NULL CHECK (name <> ''), parent int REFERENCES app.t); \
             CREATE INDEX ON app.t (lower(name) DESC) INCLUDE (code); GRANT SELECT ON app.t TO public; \
             CREATE FUNCTION app.f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
        )
        .await;
    for (kind, rest) in [(TABLE, "app/t"), (SCHEMA, "app"), (FUNCTION, "app/f/")] {
        assert_eq!(parts(&fixture, kind, &id_in(&fixture, rest)).await, Json::Null, "{kind}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_and_a_database_name_their_parts() {
    let Some(fixture) = Fixture::new().await else { return };
    let database = &fixture.database;
    let user = fixture.ask("SELECT pg_get_userbyid(10)::text").await;
    fixture
        .sql(&format!(
            "CREATE ROLE tuned; ALTER ROLE tuned IN DATABASE \"{database}\" SET work_mem = '5MB'; \
             ALTER SCHEMA public OWNER TO \"{user}\""
        ))
        .await;
    let setting = format!("its setting `work_mem` in the database `{database}`");
    assert_eq!(parts(&fixture, ROLE, &NativeId::new("tuned")).await, json!([setting]));
    let owner = format!("the owner `{user}` of the schema `public`");
    let id = NativeId::new(database.as_str());
    assert_eq!(parts(&fixture, DATABASE, &id).await, json!([owner]));
}
