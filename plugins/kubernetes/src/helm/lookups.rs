//! Answers a chart's calls of `lookup` from a table in a private view of the chart, so that Helm needs no cluster.

use super::generated_values::calls::{Run, Scope};
use super::generated_values::copies::SPELLINGS;
use super::generated_values::view::View;
use super::inspections::INSPECTS;
use super::situation::{Address, Answer, Checks, Situation};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::Json;
use serde_json::json;
use std::fmt::Write as _;
use std::io;
use std::path::Path;

/// The stand-ins of `lookup` and of the functions that take its results.
pub(super) const STAND_INS: &str = include_str!("lookups.tpl");
/// The text with which a `lookup` without an answer fails, before its arguments.
const UNANSWERED: &str = "formwork-looks-up:";

/// The view in which `lookup` finds a situation's objects; `None` if the chart needs none.
pub(super) fn view(chart: &Path, situation: &Situation) -> io::Result<Option<View>> {
    let finds_nothing = situation.answers.iter().all(|answer| result(answer) == json!({}));
    if finds_nothing && !situation.is_open && !situation.ignores_fail {
        return Ok(None);
    }
    let mut table = String::new();
    for answer in &situation.answers {
        let Address { api_version, kind, namespace, name } = &answer.address;
        let key = STANDARD.encode(format!("{api_version}\n{kind}\n{namespace}\n{name}"));
        let found = literal(&result(answer));
        _ = write!(table, "{{{{ else if eq $address `{key}` }}}}{{{{ $found = {found} }}}}");
    }
    let has_stand_ins = situation.sources().next().is_some();
    let view = View::new(chart, Scope::Lookups { with_fail: situation.ignores_fail, has_stand_ins })?;
    // Helm would compile a regular expression again for each call.
    let searches: Vec<String> = SPELLINGS.iter().map(|text| format!("(contains `{text}` .)")).collect();
    let stand_ins = view
        .stand_ins(Run::First)
        .replace("<IS_OPEN>", &situation.is_open.to_string())
        .replace("<UNANSWERED>", UNANSWERED)
        .replace("<INSPECTS>", INSPECTS)
        .replace("<IS_CHECKED>", &(situation.checks == Checks::On).to_string())
        .replace("<HAS_STAND_IN>", &format!("or {}", searches.join(" ")))
        .replace("<ANSWERS>", &table);
    view.define(stand_ins)?;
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
    fn only_a_call_counts() {
        assert!(calls_lookup(CALL));
        assert!(!calls_lookup(
            r#"# lookup {{ .Values.lookup }} {{- /* a lookup */}} {{ fail "no lookup here" }}"#
        ));
    }
}
