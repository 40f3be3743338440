//! What was changed out of band: shown, or written into the source.

mod absorb;
mod source;

use super::CommandError;
use crate::args::Drift;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{drift, json};
use formwork_api::{Client, HttpMethod, SourcePlace};
use serde_json::Value;
use source::Source;
use std::io::IsTerminal as _;

pub(crate) async fn run(session: &Session, arguments: &Drift) -> Result<Exit, CommandError> {
    let source = Source::of(arguments)?;
    if let Some(source) = source.as_ref().filter(|_| arguments.absorb) {
        return absorb::run(session, arguments, source).await;
    }
    let path = match (arguments.stack(), arguments.formation()) {
        (Some(stack), _) => format!("/stacks/{}/drift", Client::segment(stack)),
        (_, Some(formation)) => format!("/formations/{}/drift", Client::segment(formation)),
        (None, None) => "/drift".to_owned(),
    };
    let query: Vec<_> = arguments.project_id.iter().map(|id| ("project_id", id.as_str())).collect();
    let client = session.client().clone().with_timeout(None);
    let mut found = client.request(HttpMethod::Get, &path, &query, None).await?.body.unwrap_or_default();
    if let Some(source) = &source {
        locate(&mut found, source);
    }
    answer(&found)?;
    let drifted =
        drift::print(&found, if arguments.diff { drift::Values::Diff } else { drift::Values::Short });
    Ok(if arguments.detailed_exitcode && drifted { Exit::Changes } else { Exit::Done })
}

/// The answer for a program. On a terminal it would only bury the same in words.
fn answer(document: &Value) -> std::io::Result<()> {
    if std::io::stdout().is_terminal() { Ok(()) } else { json::print(document) }
}

fn items<'v>(value: &'v mut Value, key: &str) -> impl Iterator<Item = &'v mut Value> + use<'v> {
    value.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}

/// Puts the places of the source as it is now into a report.
fn locate(found: &mut Value, source: &Source) {
    items(found, "stacks").for_each(|stack| locate(stack, source));
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let stack = text(&found["stack"]);
    for resource in items(found, "resources") {
        let (type_name, label) = (text(&resource["resource_type"]), text(&resource["logical_id"]));
        let put = |into: &mut Value, property: Option<&str>| {
            if let Some(place) = source.place([&stack, &type_name, &label], property) {
                into["place"] = serde_json::json!(SourcePlace::from(&place));
            }
        };
        put(resource, None);
        for change in items(resource, "changes") {
            let name = text(&change["path"]).replacen('/', "", 1).replace("~1", "/").replace("~0", "~");
            put(change, Some(&name));
        }
    }
}
