//! Formats a plan's lookups.

use super::literal;
use super::text::fitted;
use formwork_api::Lookup;
use formwork_diagnostics::clean;
use std::fmt::Write as _;

/// The maximum number of values that are shown of one lookup, unless all are asked for.
const MAX_VALUES: usize = 12;

/// A block for each lookup. Unless `is_whole`, long values are cut and only the first ones are shown.
pub(super) fn render(lookups: &[Lookup], is_whole: bool) -> String {
    let mut text = String::new();
    let mut is_cut = false;
    let mut line = |text: &mut String, line: String| {
        let shown = if is_whole { line.clone() } else { fitted(&line, literal::WIDTH) };
        is_cut |= shown != line;
        let _ = writeln!(text, "{shown}");
    };
    let mut left_out = 0;
    for lookup in lookups {
        let mut heading = match &lookup.target {
            Some(target) => format!("  ? looked up {} at {}", clean(&lookup.name), clean(target)),
            None => format!("  ? looked up the outputs of {} {}", clean(&lookup.kind), clean(&lookup.name)),
        };
        if lookup.arguments.as_object().is_some_and(|arguments| !arguments.is_empty()) {
            let _ = write!(heading, " {}", literal::inline(&lookup.arguments));
        }
        text.push('\n');
        line(&mut text, heading);
        let values = lookup.values.as_object().into_iter().flatten();
        let mut values: Vec<_> =
            values.filter(|(name, value)| lookup.arguments.get(name) != Some(*value)).collect();
        // The forma has not asked for these, and a table of all that a target offers would fill every plan.
        if !is_whole && formwork_forma::Lookup::names_capabilities(&lookup.name) {
            values.retain(|(_, value)| !value.is_object());
        }
        let count = if is_whole { values.len() } else { values.len().min(MAX_VALUES) };
        left_out += values.len() - count;
        for (name, value) in &values[..count] {
            let is_unknown = formwork_forma::Lookup::is_unknown(value);
            let shown = if is_unknown { "(known after apply)".to_owned() } else { literal::inline(value) };
            line(&mut text, format!("      {} = {shown}", literal::key(name)));
        }
    }
    if is_cut || left_out > 0 {
        text.push_str("\nSome looked-up values are cut or left out; `--all-properties` shows them.\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_plan_shows_each_lookup_with_its_values() {
        let lookups: Vec<Lookup> = serde_json::from_value(json!([
            {
                "kind": "data", "name": "TF::DataSource::Zones", "target": "cloud", "arguments": { "state": "up" },
                "values": { "state": "up", "names": ["a", "b\u{1b}"], "token": { "$secret": 0 }, "long": "x".repeat(120) },
            },
            { "kind": "stack", "name": "network", "values": { "vpcId": "vpc-1" } },
        ]))
        .expect("lookups");
        insta::assert_snapshot!(render(&lookups, false));
        assert!(render(&lookups, true).contains(&"x".repeat(120)));
    }

    #[test]
    fn a_planned_output_may_be_unknown() {
        let lookups = json!([{ "kind": "stack", "name": "db", "values": { "host": { "$unknown": 0 } } }]);
        let lookups: Vec<Lookup> = serde_json::from_value(lookups).expect("lookups");
        assert!(render(&lookups, false).ends_with("host = (known after apply)\n"));
    }
}
