//! The line of a plan that says which part of the live state it has not read.

use formwork_api::PlanRefresh;
use formwork_diagnostics::clean;

/// The line, after an empty one; nothing for a plan that has read everything.
pub(super) fn render(refresh: Option<&PlanRefresh>) -> String {
    let Some(refresh) = refresh.filter(|refresh| refresh.unread > 0) else { return String::new() };
    let subject = match refresh.unread {
        1 => "1 resource was".to_owned(),
        count => format!("{count} resources were"),
    };
    let times = match (refresh.oldest_read_at, refresh.newest_read_at) {
        (Some(oldest), Some(newest)) if oldest != newest => {
            format!("last read between {oldest} and {newest}")
        }
        (Some(oldest), _) => format!("last read at {oldest}"),
        (None, _) => "no earlier read is recorded".to_owned(),
    };
    let unknown = match refresh.last_read_unknown {
        count if count > 0 && count < refresh.unread => format!(", apart from {count} with no recorded read"),
        _ => String::new(),
    };
    format!("\n{subject} not read (--refresh {}); {times}{unknown}.\n", clean(&refresh.mode))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn the_line_has_the_count_and_the_times() {
        let line = |refresh: Value| render(Some(&serde_json::from_value(refresh).expect("a report")));
        let early = "2026-01-01T00:00:00.000Z";
        let late = "2026-01-02T00:00:00.000Z";
        assert_eq!(line(json!({ "mode": "changed", "unread": 0 })), "");
        assert_eq!(
            line(json!({ "mode": "none", "unread": 1, "last_read_unknown": 1 })),
            "\n1 resource was not read (--refresh none); no earlier read is recorded.\n"
        );
        assert_eq!(
            line(json!({
                "mode": "changed", "unread": 9, "oldest_read_at": early, "newest_read_at": late, "last_read_unknown": 2,
            })),
            format!(
                "\n9 resources were not read (--refresh changed); last read between {early} and {late}, apart from 2 with \
                 no recorded read.\n"
            )
        );
    }
}
