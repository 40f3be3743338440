//! Answers a chart's calls of `lookup` from a table in a private view of the chart, so that Helm needs no cluster.

use super::generated_values::calls::{Run, Scope};
use super::generated_values::copies::SPELLINGS;
use super::generated_values::view::View;
use super::inspections::INSPECTS;
use super::render_context::{Address, Answer, Checks, RenderContext};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::Json;
use serde_json::json;
use std::fmt::Write as _;
use std::io;
use std::path::Path;

/// The placeholders of `lookup` and of the functions that take its results.
pub(super) const PLACEHOLDERS: &str = include_str!("lookups.tpl");
/// The text with which a `lookup` without an answer fails, before its arguments.
const UNANSWERED: &str = "formwork-looks-up:";

/// The view in which `lookup` finds a render context's objects; `None` if the chart needs none.
pub(super) fn view(chart: &Path, render_context: &RenderContext) -> io::Result<Option<View>> {
    let finds_nothing = render_context.answers.iter().all(|answer| result(answer) == json!({}));
    if finds_nothing && !render_context.is_open && !render_context.ignores_fail {
        return Ok(None);
    }
    let mut table = String::new();
    for answer in &render_context.answers {
        let Address { api_version, kind, namespace, name } = &answer.address;
        let key = STANDARD.encode(format!("{api_version}\n{kind}\n{namespace}\n{name}"));
        let found = literal(&result(answer));
        _ = write!(table, "{{{{ else if eq $address `{key}` }}}}{{{{ $found = {found} }}}}");
    }
    let has_placeholders = render_context.sources().next().is_some();
    let view = View::new(chart, Scope::Lookups { with_fail: render_context.ignores_fail, has_placeholders })?;
    // Helm would compile a regular expression again for each call.
    let searches: Vec<String> = SPELLINGS.iter().map(|text| format!("(contains `{text}` .)")).collect();
    let placeholders = view
        .placeholders(Run::First)
        .replace("<IS_OPEN>", &render_context.is_open.to_string())
        .replace("<UNANSWERED>", UNANSWERED)
        .replace("<INSPECTS>", INSPECTS)
        .replace("<IS_CHECKED>", &(render_context.checks == Checks::On).to_string())
        .replace("<HAS_PLACEHOLDER>", &format!("or {}", searches.join(" ")))
        .replace("<ANSWERS>", &table);
    view.define(placeholders)?;
    Ok(Some(view))
}

/// The map that Helm's `lookup` would return.
fn result(answer: &Answer) -> Json {
    let Address { api_version, kind, name, .. } = &answer.address;
    let mut objects = answer.found.iter().map(|found| found.object.clone());
    if name.is_empty() && !answer.is_denied {
        let items: Vec<Json> = objects.collect();
        return json!({"apiVersion": api_version, "kind": format!("{kind}List"), "items": items});
    }
    objects.next().unwrap_or_else(|| json!({}))
}

/// A value in the syntax of templates. `fromJson` would turn its integers into floats.
fn literal(value: &Json) -> String {
    match value {
        Json::Null => "nil".to_owned(),
        Json::Array(items) => format!("(list {})", items.iter().map(literal).collect::<Vec<_>>().join(" ")),
        Json::Object(members) => {
            let pairs = members.iter().map(|(key, member)| format!("{} {}", json!(key), literal(member)));
            format!("(dict {})", pairs.collect::<Vec<_>>().join(" "))
        }
        scalar => scalar.to_string(),
    }
}

/// The arguments of the `lookup` without an answer that a message of Helm reports.
pub(super) fn unanswered(message: &str) -> Option<Address> {
    let (encoded, _) = message.rsplit_once(UNANSWERED)?.1.split_once(';')?;
    let text = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    let mut parts = text.splitn(4, '\n').map(str::to_owned);
    Some(Address {
        api_version: parts.next()?,
        kind: parts.next()?,
        namespace: parts.next()?,
        name: parts.next()?,
    })
}

/// The innermost template of the chart that a message of Helm names, with its line.
pub(super) fn place(message: &str) -> Option<String> {
    let mut words = message.split_whitespace().rev().filter(|word| !word.contains("_formwork."));
    words.find_map(|word| Some(without_column(word.trim_end_matches(':'))?.to_owned()))
}

/// `FILE:LINE` of a word that has the form `FILE:LINE:COLUMN`.
fn without_column(word: &str) -> Option<&str> {
    let (place, column) = word.rsplit_once(':')?;
    let (file, line) = place.rsplit_once(':')?;
    (file.contains("templates/") && line.parse::<u32>().and(column.parse::<u32>()).is_ok()).then_some(place)
}

/// A message of Helm about a view, without the columns and the code that the chart's own templates do not have.
pub(super) fn as_written(message: &str) -> String {
    let is_added = |part: &&str| part.contains("formwork.lookups") || part.contains("$formwork");
    let mut lines = Vec::new();
    for line in message.lines() {
        let mut text = line.split(": ").filter(|part| !is_added(part)).collect::<Vec<_>>().join(": ");
        for word in line.split([' ', '(', ')']).map(|word| word.trim_end_matches(':')) {
            if let Some(place) = without_column(word) {
                text = text.replace(word, place);
            }
        }
        lines.extend((!text.is_empty()).then_some(text));
    }
    lines.join("\n")
}

/// Whether the word `lookup` occurs in a template's `{{ … }}` actions, outside comments and strings.
pub(super) fn calls_lookup(template: &str) -> bool {
    if !template.contains("lookup") {
        return false;
    }
    let actions = template.split("{{").skip(1).filter_map(|rest| rest.split("}}").next());
    let code = actions.filter(|action| !action.trim_start_matches(['-', ' ']).starts_with("/*"));
    let outside_strings = code.flat_map(|action| action.split('"').step_by(2));
    outside_strings
        .flat_map(|text| text.split([' ', '\t', '\r', '\n', '(', '=', '|']))
        .any(|word| word == "lookup")
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALL: &str = r#"{{- $old := (lookup "v1" "Secret" "a" "b").data }}"#;

    #[test]
    fn an_error_has_only_the_places_and_the_code_of_the_charts_own_templates() {
        let message = "template: a/templates/b.yaml:4:35: executing \"b\" at <$formwork1>: nil pointer";
        assert_eq!(as_written(message), "template: a/templates/b.yaml:4: nil pointer");
        let chain =
            "a/templates/b.yaml:1:6\n a/templates/_h.tpl:2:28\n a/templates/_formwork.lookups.tpl:1:41";
        assert_eq!(place(chain).as_deref(), Some("a/templates/_h.tpl:2"));
    }

    #[test]
    fn only_a_call_counts() {
        assert!(calls_lookup(CALL));
        assert!(!calls_lookup(
            r#"# lookup {{ .Values.lookup }} {{- /* a lookup */}} {{ fail "no lookup here" }}"#
        ));
    }
}
