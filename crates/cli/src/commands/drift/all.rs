//! `drift --all`: reports the drift of the formae that `formwork.json` lists.

use super::{declared, locate, source};
use crate::args::Drift;
use crate::commands::forma::all::load_as_applied;
use crate::commands::known_project;
use crate::error::CommandError;
use crate::session::Session;
use formwork_api::view::decode;
use formwork_client::forma::all::AllInput;
use serde_json::{Value, json};

/// Checks each forma, upstream first, and combines the reports.
///
/// The formae are evaluated with the outputs that they were applied with, so a root is read with its applied inputs.
pub(super) async fn report(session: &Session, arguments: &Drift) -> Result<Value, CommandError> {
    let input = AllInput {
        var_files: &arguments.var_files.paths,
        properties: &arguments.property,
        mode: "reconcile",
        from: arguments.all.from.as_deref(),
        ..AllInput::default()
    };
    let loaded = load_as_applied(session, input, arguments.project_id.as_ref(), false).await?;
    let forma = loaded.evaluated.forma;
    known_project::check(session, &known_project::stacks_of(&forma), arguments.project_id.as_deref()).await?;
    let mut whole = json!({ "drifted": false, "stacks": [] });
    for part in &forma.parts {
        let whole_stacks = if part.is_unevaluated { part.stacks.as_slice() } else { &[] };
        add(&mut whole, declared::report(session, arguments, &forma.alone(part), whole_stacks).await?);
    }
    for member in loaded.members.iter().filter(|own| forma.parts.iter().all(|part| part.source != own.source))
    {
        let name = member.stacks.first().unwrap_or(&member.source);
        add(&mut whole, json!({ "drifted": true, "stacks": [declared::unapplied(name)] }));
    }
    let place = |stack: &str, type_name: &str, label: &str, property: Option<&str>| {
        source::place_in(&forma, stack, type_name, label, property)
    };
    locate(&decode(&whole)?, &mut whole, &place);
    Ok(whole)
}

/// Adds the lists of one forma's report to those of the whole, and each of its flags that is set.
fn add(whole: &mut Value, report: Value) {
    let Value::Object(members) = report else { return };
    for (name, value) in members {
        match (&mut whole[name], value) {
            (Value::Array(all), Value::Array(more)) => all.extend(more),
            (Value::Bool(true), _) => {}
            (member, value) => *member = value,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clean_forma_does_not_hide_the_findings_of_an_earlier_one() {
        let mut whole = json!({ "drifted": false, "stacks": [] });
        add(&mut whole, json!({ "drifted": true, "stacks": ["a"], "incomplete": true, "busy": ["b"] }));
        add(&mut whole, json!({ "drifted": false, "stacks": ["c"] }));
        assert_eq!(
            whole,
            json!({ "drifted": true, "stacks": ["a", "c"], "incomplete": true, "busy": ["b"] })
        );
    }
}
