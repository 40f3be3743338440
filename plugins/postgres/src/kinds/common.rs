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
    owner: Option<&Name>,
    current: Option<&Json>,
) -> Result<(), Failure> {
    match owner {
        Some(owner) if text_of(current, "owner") != Some(owner.as_str()) => {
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
    current: Option<&Json>,
) -> Result<(), Failure> {
    // A comment that was never declared is left alone. One whose declaration was removed is cleared.
    let Some(comment) = change.wanted("comment", comment.map(Some), None) else { return Ok(()) };
    // An empty comment is none.
    let comment = comment.filter(|comment| !comment.as_str().is_empty());
    if text_of(current, "comment") == comment.map(Text::as_str) {
        return Ok(());
    }
    session.run(&format!("COMMENT ON {object} IS {}", literal_or_null(comment))).await
}

/// A string property.
pub(super) fn text_of<'a>(current: Option<&'a Json>, name: &str) -> Option<&'a str> {
    current?.get(name)?.as_str()
}
