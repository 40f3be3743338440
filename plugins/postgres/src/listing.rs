//! Listing native ids, a page at a time, across databases.

use crate::call::Call;
use crate::failure::Failure;
use crate::id::Id;
use crate::kinds::Kind;
use formwork_model::{Json, NativeId};
use formwork_plugin::{ListRequest, OperationErrorCode};

/// The default number of ids in a page.
const USUAL_PAGE: u32 = 100;

/// The most ids in one page.
const LARGEST_PAGE: u32 = 1000;

/// Which ids to list.
pub(crate) struct Page<'a> {
    after: Option<Id>,
    pub(crate) size: u32,
    database: Option<&'a str>,
    parent: Option<&'a str>,
}

impl<'a> Page<'a> {
    /// Reads a list request. Its page token is the last id of the previous page.
    pub(crate) fn from_request(kind: &dyn Kind, request: &'a ListRequest) -> Result<Self, Failure> {
        let token = request.page_token.as_deref();
        let parameter = |name: &str| request.list_parameters.get(name).and_then(Json::as_str);
        Ok(Self {
            after: token.map(|token| Id::parse(&NativeId::new(token), kind.id_parts().len())).transpose()?,
            size: match request.page_size {
                0 => USUAL_PAGE,
                size => size.min(LARGEST_PAGE),
            },
            database: parameter("database"),
            parent: parameter("schema"),
        })
    }
}

/// The ids of one page.
pub(crate) async fn list(call: &Call, kind: &dyn Kind, page: &Page<'_>) -> Result<Vec<Id>, Failure> {
    let after = page.after.as_ref();
    // Roles and databases belong to the whole server, so one query lists them.
    if kind.id_parts().len() == 1 {
        let after = after.map(|id| id.0.clone());
        let found = list_in(call, kind, &call.pool.target.database, after, page.size, None).await?;
        return Ok(found.into_iter().map(Id).collect());
    }
    let from = after.map_or("", |id| id.part(0));
    let mut ids = Vec::new();
    for database in databases(call, from, page.database).await? {
        let left = page.size.saturating_sub(u32::try_from(ids.len()).unwrap_or(u32::MAX));
        if left == 0 {
            break;
        }
        // The token applies only in the database where the previous page ended.
        let after = after.filter(|id| id.part(0) == database).map(|id| id.0[1..].to_vec());
        match list_in(call, kind, &database, after, left, page.parent).await {
            // It was dropped in the meantime.
            Err(failure) if failure.is(OperationErrorCode::NotFound) => {}
            found => ids.extend(found?.into_iter().map(|rest| Id([vec![database.clone()], rest].concat()))),
        }
    }
    Ok(ids)
}

/// The databases whose objects are listed, in order, from the one where the last page ended. Those that the target's
/// user cannot connect to are skipped, as are those that an interrupted `DROP DATABASE` left invalid.
pub(crate) async fn databases(call: &Call, from: &str, only: Option<&str>) -> Result<Vec<String>, Failure> {
    let session = call.begin_read(&call.pool.target.database).await?;
    let sql = "SELECT datname::text FROM pg_database WHERE datallowconn AND datconnlimit <> -2 \
        AND has_database_privilege(oid, 'CONNECT') AND datname::text COLLATE \"C\" >= $1 \
        AND coalesce(datname = $2, NOT datistemplate) ORDER BY datname::text COLLATE \"C\"";
    let names = session.column(sql, &[&from, &only]).await?;
    session.roll_back().await?;
    Ok(names)
}

/// The parts of the ids in one database, without the database's name.
async fn list_in(
    call: &Call,
    kind: &dyn Kind,
    database: &str,
    after: Option<Vec<String>>,
    size: u32,
    parent: Option<&str>,
) -> Result<Vec<Vec<String>>, Failure> {
    let session = call.begin_read(database).await?;
    let sql = format!(
        "SELECT parts FROM ({}) AS found WHERE ($1 IS NULL OR parent::text = $1) \
         AND ($2 IS NULL OR parts COLLATE \"C\" > $2) ORDER BY parts COLLATE \"C\" LIMIT $3",
        kind.list_query()
    );
    let found = session.column(&sql, &[&parent, &after, &i64::from(size)]).await?;
    session.roll_back().await?;
    Ok(found)
}
