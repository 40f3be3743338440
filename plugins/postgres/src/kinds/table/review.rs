//! Plan-time review of changes to a table.

use super::change::{Loss, Parts, column_actions, refusal};
use super::data;
use super::declared::Properties;
use super::found::{self, elements, named};
use crate::call::{Call, if_database_exists, respell};
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, read};
use crate::review::rejecting;
use crate::session::Session;
use crate::type_names::canonical_types;
use formwork_model::{Json, Path};
use formwork_plugin::{Review, ReviewRequest};

/// Reviews an update: its losses of data, and the reasons why it would fail.
pub(super) async fn update(call: &Call, id: &Id, request: &ReviewRequest) -> Result<Review, Failure> {
    let Some(desired) = known_part(id, request) else {
        return Ok(
            Review::default().warn("may drop or convert columns: they are known only during the apply")
        );
    };
    let Some(session) = if_database_exists(call.begin_read(id.part(0)).await)? else {
        return Ok(Review::default());
    };
    let review = match found::oid_of(&session, id.part(1), id.part(2)).await? {
        Some(oid) => match taken_name(&session, id, request).await? {
            Some(message) => Review::default().reject(Path::of(["name"]), message),
            None => review_table(&session, oid, &request.prior_properties, &desired).await?,
        },
        None => Review::default(),
    };
    session.roll_back().await?;
    Ok(review)
}

/// Why a table cannot get its new name. A table is also a type, so it shares its names with relations and types.
async fn taken_name(session: &Session, id: &Id, request: &ReviewRequest) -> Result<Option<String>, Failure> {
    let name = request.desired_properties.as_ref().and_then(|desired| desired.expose()["name"].as_str());
    let Some(name) = name.filter(|name| *name != id.part(2)) else { return Ok(None) };
    // PostgreSQL moves an array type out of the way by itself.
    let sql = "SELECT FROM pg_namespace AS n WHERE n.nspname = $1 \
        AND (EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid AND relname = $2) \
          OR EXISTS (SELECT FROM pg_type WHERE typnamespace = n.oid AND typname = $2 AND typelem = 0))";
    let schema = id.part(1);
    let is_taken = session.any(sql, &[&schema, &name]).await?;
    Ok(is_taken.then(|| {
        format!("`{schema}.{name}` already exists. Rename or drop that first, in an apply of its own")
    }))
}

/// The desired properties that are fully known; `None` if the columns are not.
fn known_part(id: &Id, request: &ReviewRequest) -> Option<Json> {
    let mut desired = request.desired_properties.as_ref()?.expose().as_object()?.clone();
    let is_unknown = |name: &str| request.unknown_paths.iter().any(|path| Path::of([name]).contains(path));
    // An unknown value may turn out true, so losses are only warned about.
    if is_unknown("allowDataLoss") {
        desired.insert("allowDataLoss".to_owned(), true.into());
    }
    desired.retain(|name, _| name == "allowDataLoss" || !is_unknown(name));
    // The table is reviewed under its current name.
    for (at, name) in ["database", "schema", "name"].into_iter().enumerate() {
        desired.insert(name.to_owned(), id.part(at).into());
    }
    desired.contains_key("columns").then_some(Json::Object(desired))
}

/// Compares a table with its declaration, and reports the data that would be lost and the steps that would fail.
async fn review_table(session: &Session, oid: u32, prior: &Json, desired: &Json) -> Result<Review, Failure> {
    let declared: Properties = read(desired)?;
    let Some(mut current) = found::by_oid(session, oid).await? else { return Ok(Review::default()) };
    if !respell(&super::Table, session, &mut current, desired).await? {
        spell_as_before(&mut current, prior, desired);
    }
    // The statements are built only to learn whether the apply would reject the change.
    let change = Change::for_create(desired).with_current(&current);
    let drops = Parts { declared: &declared, change: &change }.drops(&declared.table(), &declared.schema);
    let mut review = rejecting(Review::default(), drops.map(drop))?;

    session.set_search_path(&declared.schema).await?;
    let mut types = Vec::new();
    let mut missing = Vec::new();
    for column in &declared.columns {
        // A type that does not exist yet may come with an extension of the same plan.
        let found = session.try_out(canonical_types(session, &[&column.kind])).await?;
        if found.is_err() {
            missing.push(column.kind.as_str());
        }
        types.push(
            found.ok().and_then(|mut found| found.pop()).unwrap_or_else(|| column.kind.as_str().to_owned()),
        );
    }
    let losses = match column_actions(&declared, &types, &change) {
        Ok((_, losses)) => losses,
        Err(failure) => return rejecting(review, Err(failure)),
    };
    let columns = || Path::of(["columns"]);
    let mut are_empty = false;
    if declared.allow_data_loss != Some(true) {
        match refusal(&data::with_data(session, &declared.table(), &losses).await?) {
            Some(message) => review = review.reject(columns(), message),
            None => are_empty = true,
        }
    }
    // A dropped or converted column must have no view on it, and a conversion needs a cast.
    for loss in &losses {
        let (Loss::Dropped { column } | Loss::Converted { column, .. }) = loss;
        if let Some(views) = views_on(session, oid, Some(column)).await? {
            review = review.reject(
                columns(),
                format!("the column `{column}` is used by {views}. Drop or change that first"),
            );
        }
        review = match loss {
            Loss::Dropped { .. } if are_empty => {
                review.warn(format!("drops the column `{column}`, which is null in every row"))
            }
            Loss::Dropped { .. } => review.warn(format!("drops the column `{column}` and its data")),
            Loss::Converted { from, to, .. }
                if !missing.contains(&to.as_str()) && !has_cast(session, from, to).await? =>
            {
                let message = format!(
                    "PostgreSQL cannot convert the column `{column}` from `{from}` to `{to}` by itself. Convert it \
                     with `ALTER TABLE … USING`, or declare a new column"
                );
                review.reject(columns(), message)
            }
            Loss::Converted { to, .. } if are_empty => {
                review.warn(format!("converts the column `{column}`, which is null in every row, to `{to}`"))
            }
            Loss::Converted { from, to, .. } => review
                .warn(format!("converts the column `{column}` from `{from}` to `{to}`, which may lose data")),
        };
    }
    for name in misplaced_columns(&declared, &current) {
        review = review.warn(format!("adds the column `{name}` last, since PostgreSQL cannot insert one"));
    }
    // Last, because a scan that times out aborts the transaction. The apply finds what this does not.
    if let Ok(Some(message)) = null_violation(session, &declared, &current).await {
        review = review.reject(columns(), message);
    }
    Ok(review)
}

/// The new columns that are declared before an existing one.
fn misplaced_columns<'a>(declared: &'a Properties, current: &Json) -> Vec<&'a str> {
    let exists = |name: &str| elements(current, "columns").any(|now| now["name"] == name);
    let mut names: Vec<&str> = declared.columns.iter().map(|column| column.name.as_str()).collect();
    names.truncate(names.iter().rposition(|name| exists(name)).unwrap_or(0));
    names.retain(|name| !exists(name));
    names
}

/// Gives `current` the declared type or generation expression of each column whose declaration has not changed. It is
/// the fallback where the server could not compare spellings.
fn spell_as_before(current: &mut Json, prior: &Json, desired: &Json) {
    for column in current.get_mut("columns").and_then(Json::as_array_mut).into_iter().flatten() {
        let (Some(before), Some(wanted)) =
            (named(prior, "columns", column), named(desired, "columns", column))
        else {
            continue;
        };
        for member in ["type", "generated"] {
            if wanted[member].is_string() && before[member] == wanted[member] {
                column[member] = wanted[member].clone();
            }
        }
    }
}

/// The views that use a table, or one of its columns, in words. No plan removes them: the plugin has no type for views.
pub(super) async fn views_on(
    session: &Session,
    table: u32,
    column: Option<&str>,
) -> Result<Option<String>, Failure> {
    let sql = "SELECT string_agg(DISTINCT 'the view `' || v.identity || '`', ', ') \
        FROM pg_depend AS d JOIN pg_rewrite AS r ON r.oid = d.objid \
        CROSS JOIN LATERAL pg_identify_object('pg_class'::regclass, r.ev_class, 0) AS v \
        WHERE d.classid = 'pg_rewrite'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = $1 \
        AND r.ev_class <> $1 AND ($2 IS NULL \
          OR d.refobjsubid = (SELECT attnum FROM pg_attribute WHERE attrelid = $1 AND attname = $2))";
    session.text(sql, &[&table, &column]).await
}

/// Whether `ALTER COLUMN … TYPE` converts between two types without `USING`; true if that cannot be tried out.
async fn has_cast(session: &Session, from: &str, to: &str) -> Result<bool, Failure> {
    let trial = async {
        session.run(&format!("CREATE TEMPORARY TABLE formwork_shadow (c {from})")).await?;
        Ok(session.run(&format!("ALTER TABLE pg_temp.formwork_shadow ALTER c TYPE {to}")).await.is_ok())
    };
    Ok(session.try_out(trial).await?.unwrap_or(true))
}

/// Why existing rows keep a column from becoming `NOT NULL`, if a short scan finds such a row.
async fn null_violation(
    session: &Session,
    declared: &Properties,
    current: &Json,
) -> Result<Option<String>, Failure> {
    session.run("SET LOCAL statement_timeout TO '2s'").await?;
    for column in declared.columns.iter().filter(|column| !column.is_nullable()) {
        let name = column.name.as_str();
        let has_value = column.default.is_some() || column.identity.is_some() || column.generated.is_some();
        // A new column without a value fails on any row, and an existing one on a row with a null.
        let (condition, message) = match elements(current, "columns").find(|now| now["name"] == name) {
            None if !has_value => (
                "true".to_owned(),
                format!(
                    "the new column `{name}` is not nullable, and the table has rows. Give it a `default`"
                ),
            ),
            Some(now) if now["nullable"] == true => (
                format!("{} IS NOT DISTINCT FROM NULL", column.name.quoted()),
                format!("the column `{name}` contains nulls. Fill them in before making it not nullable"),
            ),
            _ => continue,
        };
        if session.any(&format!("SELECT FROM {} WHERE {condition} LIMIT 1", declared.table()), &[]).await? {
            return Ok(Some(message));
        }
    }
    Ok(None)
}
