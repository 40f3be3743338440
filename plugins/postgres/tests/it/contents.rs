//! The objects that go with a delete, on a real server.

use crate::support::{DATABASE, FUNCTION, Fixture, GRANT, ROLE, SCHEMA, TABLE, context};
use formwork_model::Secret;
use formwork_plugin::{Contents, ContentsRequest, Fate, ManagedObject, ResourcePlugin as _};
use serde_json::json;

const EXTENSION: &str = "POSTGRES::Database::Extension";
const PUBLICATION: &str = "POSTGRES::Database::Publication";

/// The contents of one deleted object, and the ids of the managed ones among them.
pub(crate) async fn contents(
    fixture: &Fixture,
    deleted: (&str, &str),
    remaining: &[ManagedObject],
) -> (Contents, Vec<String>) {
    let mut objects = vec![ManagedObject::new(deleted.0.into(), Some(deleted.1.into()), Fate::Deleted)];
    let is_other =
        |object: &&ManagedObject| object.native_id.as_ref().is_none_or(|id| id.as_str() != deleted.1);
    objects.extend(remaining.iter().filter(is_other).cloned());
    let request = ContentsRequest::new(Secret::new(fixture.target.clone()), objects.clone());
    let found = fixture.plugin.list_contents(&context(120_000), request).await.unwrap().remove(0);
    let id = |at: &usize| objects[*at].native_id.as_ref().map_or("planned".to_owned(), ToString::to_string);
    let ids = found.managed.iter().map(id).collect();
    (found, ids)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_type_names_what_its_drop_would_take_or_fail_on() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture
        .sql(
            "CREATE TABLE app.t (id serial); CREATE TABLE app.stray (); CREATE PUBLICATION feed FOR TABLE app.t; \
             CREATE FUNCTION app.f(int) RETURNS int LANGUAGE sql AS 'SELECT 1'; \
             CREATE EXTENSION citext SCHEMA public; CREATE TABLE public.of_extension (); \
             ALTER EXTENSION citext ADD TABLE public.of_extension; \
             CREATE ROLE contents_group; CREATE ROLE contents_member IN ROLE contents_group",
        )
        .await;
    let prefix = format!("{}/", fixture.database.replace(' ', "%20"));
    let id = |kind: &str, rest: &str| if kind == ROLE { rest.to_owned() } else { format!("{prefix}{rest}") };
    let on_table = "TABLE/app/t//contents_group";
    let on_sequence = "SEQUENCE/app/t_id_seq//public";
    let on_function = "FUNCTION/app/f/integer/public";
    let existing = [
        (TABLE, "app/t"),
        (FUNCTION, "app/f/integer"),
        (GRANT, on_table),
        (GRANT, on_sequence),
        (GRANT, on_function),
        (PUBLICATION, "feed"),
        (ROLE, "contents_member"),
    ];
    let remaining = |(kind, rest): (&str, &str)| {
        ManagedObject::new(kind.into(), Some(id(kind, rest).into()), Fate::Remains)
    };
    let mut remaining = existing.map(remaining).to_vec();
    let mut planned = ManagedObject::new(TABLE.into(), None, Fate::Remains);
    planned.desired_properties = json!({ "database": fixture.database, "schema": "app", "name": "new" });
    remaining.push(planned);

    let in_schema = vec!["app/t", "app/f/integer", on_table, on_sequence, on_function, "planned"];
    for (kind, rest, managed, unmanaged) in [
        (SCHEMA, "app", in_schema, vec!["table `app.stray`"]),
        (TABLE, "app/t", vec![on_table, on_sequence, "feed"], vec![]),
        (FUNCTION, "app/f/integer", vec![on_function], vec![]),
        (EXTENSION, "citext", vec![], vec!["table `public.of_extension`"]),
        (ROLE, "contents_group", vec![on_table, "contents_member"], vec![]),
    ] {
        let (found, ids) = contents(&fixture, (kind, &id(kind, rest)), &remaining).await;
        let ids: Vec<&str> = ids.iter().map(|id| id.trim_start_matches(prefix.as_str())).collect();
        assert_eq!(ids, managed, "{rest}");
        assert_eq!(found.unmanaged, unmanaged, "{rest}");
        assert_eq!(found.blocks, kind == SCHEMA);
    }

    let (found, ids) = contents(&fixture, (DATABASE, &fixture.database), &remaining).await;
    assert_eq!(ids.len(), remaining.len() - 1, "all but the role");
    assert_eq!(found.unmanaged, ["table `app.stray`", "extension `citext`", "schema `app`"]);
    assert_eq!(contents(&fixture, (DATABASE, "gone"), &remaining).await.0, Contents::of(0));
    fixture.sql("DROP ROLE contents_member, contents_group").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_and_a_grant_on_all_share_their_privileges() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE TABLE app.t (); CREATE TABLE app.e (); CREATE EXTENSION citext; ALTER EXTENSION citext ADD TABLE app.e").await;
    let id = |rest: &str| format!("{}/{rest}", fixture.database.replace(' ', "%20"));
    let one = (GRANT, &*id("TABLE/app/t//public"));
    let all = ("POSTGRES::Database::GrantOnAll", &*id("app/TABLES/public"));
    let of_extension = (GRANT, &*id("TABLE/app/e//public"));
    let mut remaining =
        [one, all, of_extension, (all.0, &*id("app/TABLES/writer")), (all.0, &*id("app/SEQUENCES/public"))]
            .map(|(kind, id)| ManagedObject::new(kind.into(), Some(id.into()), Fate::Remains))
            .to_vec();
    assert_eq!(contents(&fixture, one, &remaining).await.1, [all.1]);
    assert_eq!(contents(&fixture, all, &remaining).await.1, [one.1]);
    remaining.push(ManagedObject::new(TABLE.into(), Some(id("app/t").into()), Fate::Deleted));
    assert!(contents(&fixture, one, &remaining).await.1.is_empty(), "the table goes too");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_kinds_of_objects_that_cannot_be_managed_are_listed() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture
        .sql(
            "CREATE TABLE app.sales (day date) PARTITION BY RANGE (day); CREATE VIEW app.recent AS SELECT 1; \
             CREATE TABLE app.t (id serial); \
             CREATE TRIGGER same BEFORE UPDATE ON app.t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()",
        )
        .await;
    let kinds = fixture.list("$unsupported", &[("database", fixture.database.as_str())]).await;
    assert_eq!(kinds, ["partitioned table", "trigger", "view"]);
}
