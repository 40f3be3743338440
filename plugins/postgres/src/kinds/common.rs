//! Sets the owner and the comment, which most resource types have.

use crate::failure::Failure;
use crate::properties::Change;
use crate::session::Session;
use crate::sql::{Name, Text, literal_or_null};
use formwork_model::Json;

/// Sets an object's owner, if that differs.
pub(super) async fn set_owner(
    session: &Session,
    object: &str,
    change: &Change<'_>,
    owner: Option<&Name>,
) -> Result<(), Failure> {
    match owner {
        Some(owner) if change.current["owner"] != owner.as_str() => {
            session.run(&format!("ALTER {object} OWNER TO {}", owner.quoted())).await
        }
        _ => Ok(()),
    }
}

/// Sets an object's comment, if that differs.
pub(super) async fn set_comment(
    session: &Session,
    object: &str,
    change: &Change<'_>,
    comment: Option<&Text>,
) -> Result<(), Failure> {
    // A comment that was never declared is left alone. One whose declaration was removed is cleared.
    let Some(comment) = change.wanted("comment", comment.map(Some), None) else { return Ok(()) };
    replace_comment(session, object, change.current, comment).await
}

/// Sets or clears the comment of an object with the `current` properties, if that differs.
pub(super) async fn replace_comment(
    session: &Session,
    object: &str,
    current: &Json,
    comment: Option<&Text>,
) -> Result<(), Failure> {
    // An empty comment is none.
    let comment = comment.filter(|comment| !comment.as_str().is_empty());
    if current["comment"].as_str() == comment.map(Text::as_str) {
        return Ok(());
    }
    session.run(&format!("COMMENT ON {object} IS {}", literal_or_null(comment))).await
}
