//! Lists, shows and compares a formation's revisions: the versions of its template that were deployed.

use super::answer::read_as;
use super::basics::show_at;
use super::formation::path;
use crate::args::{DiffFormationRevisions, FormationEvents, FormationId, FormationRevision};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::diff::DIFF_TIMEOUT;
use crate::ui::json;
use serde_json::Value;
use similar::TextDiff;

pub(crate) async fn list(session: &Session, arguments: &FormationEvents) -> Result<Exit, CommandError> {
    let path = format!("{}/revisions", path(&arguments.formation));
    super::basics::list(session, &path, &arguments.page).await
}

pub(crate) async fn get(session: &Session, arguments: &FormationRevision) -> Result<Exit, CommandError> {
    show_at(session, &revision(&arguments.formation, arguments.revision)).await
}

/// Prints a unified diff of two masked templates, or nothing if they are equal.
pub(crate) async fn diff(
    session: &Session,
    arguments: &DiffFormationRevisions,
) -> Result<Exit, CommandError> {
    let from = template(session, &arguments.formation, arguments.from).await?;
    let to = template(session, &arguments.formation, arguments.to).await?;
    let text = unified(arguments.from, &from, arguments.to, &to);
    json::print_text(&text)?;
    Ok(Exit::Done)
}

/// Fetches the template of one revision, with its credentials masked.
async fn template(session: &Session, formation: &FormationId, number: u64) -> Result<Value, CommandError> {
    let path = revision(formation, number);
    let found: formwork_api::FormationRevision = read_as(session.client(), &path, &[]).await?;
    Ok(found.template.unwrap_or_default())
}

/// The API path of a revision.
fn revision(formation: &FormationId, number: u64) -> String {
    format!("{}/revisions/{number}", path(formation))
}

/// The unified diff between the templates of the revisions `from` and `to`, as indented JSON.
fn unified(from: u64, old: &Value, to: u64, new: &Value) -> String {
    let lines = |template: &Value| format!("{}\n", json::pretty(template));
    let old = lines(old);
    let new = lines(new);
    let diff = TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(&old, &new);
    diff.unified_diff().header(&format!("revision {from}"), &format!("revision {to}")).to_string()
}

#[cfg(test)]
mod tests {
    use super::unified;
    use serde_json::json;

    #[test]
    fn a_diff_shows_the_lines_that_changed_with_those_around_them() {
        let template = |name: &str| {
            let memory = json!({ "type": "memory", "properties": { "name": name } });
            json!({ "resources": { "M": memory } })
        };
        insta::assert_snapshot!(unified(1, &template("one"), 3, &template("two")), @r#"
        --- revision 1
        +++ revision 3
        @@ -3,7 +3,7 @@
             "M": {
               "type": "memory",
               "properties": {
        -        "name": "one"
        +        "name": "two"
               }
             }
           }
        "#);
    }

    #[test]
    fn the_same_template_twice_has_no_diff() {
        assert_eq!(unified(1, &json!({ "resources": {} }), 2, &json!({ "resources": {} })), "");
    }
}
