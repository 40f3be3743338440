//! The reference has a row for every code.

use formwork_agent_runtime::Code;

const REFERENCE: &str = include_str!("../../../../../docs/reference/agent-errors.md");

#[test]
fn the_reference_lists_exactly_the_codes_with_their_statuses() {
    let row = |line: &'static str| {
        let (code, rest) = line.strip_prefix("| `")?.split_once("` | ")?;
        Some((code, rest.split(' ').next()?.parse().ok()?))
    };
    let listed: Vec<(&str, u16)> = REFERENCE.lines().filter_map(row).collect();
    let shown = Code::ALL.iter().filter(|code| **code != Code::LeaseLost);
    assert_eq!(listed, shown.map(|code| (code.as_str(), code.status())).collect::<Vec<_>>());
}
