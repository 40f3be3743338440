//! The roles that a role is a member of.

use crate::borrow;
use crate::call::Call;
use crate::failure::Failure;
use crate::session::Session;
use crate::sql::{Name, list};
use formwork_plugin::{OperationErrorCode, Review, ReviewRequest};

/// The condition under which the row `m` of `pg_auth_members` is a membership. Since PostgreSQL 16 the creator of a
/// role gets a row that only lets it administer the role.
pub(super) fn counts(session: &Session) -> &'static str {
    if session.server.has_membership_options {
        "(m.inherit_option OR m.set_option OR NOT m.admin_option)"
    } else {
        "true"
    }
}

/// One grant of a role. Since PostgreSQL 16 there is one for each grantor.
struct Membership {
    group: Name,
    grantor: u32,
    /// The grantor's name, quoted.
    granted_by: String,
}

/// The memberships that a role currently has.
async fn current_memberships(session: &Session, member: &Name) -> Result<Vec<Membership>, Failure> {
    let sql = format!(
        "SELECT pg_get_userbyid(m.roleid)::text, m.grantor, m.grantor::regrole::text FROM pg_auth_members AS m \
         JOIN pg_roles AS r ON r.oid = m.member WHERE r.rolname = $1 AND {} ORDER BY 1, 2",
        counts(session)
    );
    let rows = session.rows(&sql, &[&member.as_str()]).await?;
    let membership = |row: &tokio_postgres::Row| {
        let group = Name::try_from(row.try_get::<_, String>(0)?).map_err(Failure::invalid)?;
        Ok(Membership { group, grantor: row.try_get(1)?, granted_by: row.try_get(2)? })
    };
    rows.iter().map(membership).collect()
}

/// Warns of each membership with `ADMIN OPTION` that an update no longer lists. No declaration can grant that option again.
pub(super) async fn review(call: &Call, member: &str, request: &ReviewRequest) -> Result<Review, Failure> {
    let mut review = Review::default();
    let Some(desired) = &request.desired_properties else { return Ok(review) };
    let wanted = desired.expose()["memberOf"].as_array();
    let present = request.prior_properties["memberOf"].as_array().into_iter().flatten();
    let unlisted: Vec<_> =
        present.filter(|group| wanted.is_none_or(|wanted| !wanted.contains(group))).collect();
    if unlisted.is_empty() {
        return Ok(review);
    }

    let session = call.begin_read(call.pool.target.database.as_str()).await?;
    let sql = format!(
        "SELECT DISTINCT pg_get_userbyid(m.roleid)::text FROM pg_auth_members AS m \
         JOIN pg_roles AS r ON r.oid = m.member WHERE r.rolname = $1 AND m.admin_option AND {} ORDER BY 1",
        counts(&session)
    );
    let administered: Vec<String> = session.column(&sql, &[&member]).await?;
    session.roll_back().await?;
    // An omitted `memberOf` revokes only if it was declared before, which the request does not show.
    let verb = if wanted.is_some() && request.unknown_paths.is_empty() { "revokes" } else { "may revoke" };
    for group in administered {
        if unlisted.iter().any(|name| name.as_str() == Some(group.as_str())) {
            review = review.warn(format!(
                "{verb} the membership in `{group}`, whose `ADMIN OPTION` no restore or rollback brings back"
            ));
        }
    }
    Ok(review)
}

/// Makes a role a member of exactly these roles, whoever granted the others.
pub(super) async fn set(session: &Session, member: &Name, wanted: &[Name]) -> Result<(), Failure> {
    let current = current_memberships(session, member).await?;
    for Membership { group, grantor, granted_by } in
        current.iter().filter(|membership| !wanted.contains(&membership.group))
    {
        let revoke = format!("REVOKE {} FROM {}", group.quoted(), member.quoted());
        if session.server.has_membership_options {
            // Revoking another role's grant needs that role's privileges.
            borrow::roles(session, &[*grantor]).await?;
            session.run(&format!("{revoke} GRANTED BY {granted_by}")).await?;
            session.return_borrowed_roles().await?;
        } else {
            session.run(&revoke).await?;
        }
    }
    let new: Vec<_> =
        wanted.iter().filter(|group| !current.iter().any(|membership| membership.group == **group)).collect();
    if !new.is_empty() {
        session.run(&format!("GRANT {} TO {}", list(new), member.quoted())).await?;
    }
    // A REVOKE that removes nothing only warns.
    let Some(left) = current_memberships(session, member)
        .await?
        .into_iter()
        .find(|membership| !wanted.contains(&membership.group))
    else {
        return Ok(());
    };
    let message = format!(
        "cannot remove `{}` from `{}`: {} granted the membership. Revoke it as that role or as a superuser",
        member.as_str(),
        left.group.as_str(),
        left.granted_by
    );
    Err(Failure::new(OperationErrorCode::AccessDenied, message))
}
