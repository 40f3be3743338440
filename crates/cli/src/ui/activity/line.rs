//! The text of the status line, with its estimate of the time left. It does no I/O and reads no clock.

use super::phase::SERVER_PHASES;
use formwork_api::{CallProgress, RequestProgress};
use formwork_diagnostics::clean;
use formwork_engine::progress::Phase as ServerPhase;
use std::collections::VecDeque;
use std::time::Duration;

/// The span of the samples that an estimate uses. It is short because the pace changes: concurrency grows, and fast
/// targets finish first.
const WINDOW: Duration = Duration::from_secs(5);
/// The shortest span that gives an estimate.
const MIN_SPAN: Duration = Duration::from_millis(500);

/// The latest progress report of one request, and the pace of its calls to providers.
#[derive(Debug, Default)]
pub(super) struct RequestStatus {
    latest: Option<RequestProgress>,
    reads: Pace,
    /// The pace of the calls that ask providers for their plans.
    questions: Pace,
}

impl RequestStatus {
    /// Adds the report that arrived at this age of the request.
    pub(super) fn update(&mut self, age: Duration, progress: RequestProgress) {
        self.reads.sample(age, &progress.reads);
        self.questions.sample(age, &progress.questions);
        self.latest = Some(progress);
    }

    pub(super) fn latest(&self) -> Option<&RequestProgress> {
        self.latest.as_ref()
    }

    /// The description of the server's work, safe for a terminal; `None` without a report.
    pub(super) fn text(&self) -> Option<String> {
        let progress = self.latest.as_ref()?;
        let names = SERVER_PHASES.iter().find(|names| names.phase.name() == progress.phase);
        let phase = names.map_or(ServerPhase::Other, |names| names.phase);
        // Once the calls have finished, the phase's name is shown instead, so that the line never stays at 100 %.
        if phase == ServerPhase::Asking && remaining(&progress.questions) > 0 {
            return Some(calls_text("asking providers", &progress.questions, &self.questions));
        }
        // A sync stores each chunk and checks its target between the reads, which must not make the line flicker.
        if remaining(&progress.reads) > 0 {
            return Some(calls_text("reading", &progress.reads, &self.reads));
        }
        Some(names.map_or("working", |names| names.status).to_owned())
    }
}

/// The whole line. The time shows that the command is alive while the text stays the same.
pub(super) fn render(text: &str, elapsed: Duration) -> String {
    format!("… {}  {text}", clock(elapsed.as_secs()))
}

/// Describes the progress of calls. The parts are in order of importance, since a narrow terminal cuts the end.
fn calls_text(verb: &str, calls: &CallProgress, pace: &Pace) -> String {
    let mut parts = vec![format!("{verb} {}/{}", calls.done, calls.total)];
    if let Some(left) = pace.time_for(remaining(calls)) {
        let seconds = left.as_secs().saturating_add(u64::from(left.subsec_nanos() > 0));
        parts.push(format!("about {} left", clock(seconds)));
    }
    if let Some(slowest) = calls.targets.iter().find(|target| target.done < target.total) {
        parts.push(format!("slowest target: {}", clean(&slowest.name)));
    }
    parts.join(" · ")
}

fn remaining(calls: &CallProgress) -> u32 {
    calls.total.saturating_sub(calls.done)
}

/// Formats a duration as `42s`, `3m05s` or `1h02m`.
fn clock(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m{:02}s", seconds / 60, seconds % 60),
        _ => format!("{}h{:02}m", seconds / 3600, seconds % 3600 / 60),
    }
}

/// The recent counts of finished calls, the earliest first.
#[derive(Debug, Default)]
struct Pace(VecDeque<Sample>);

#[derive(Clone, Copy, Debug)]
struct Sample {
    age: Duration,
    done: u32,
}

impl Pace {
    /// Records the number of finished calls at this age of the request, and drops the samples that are too old.
    fn sample(&mut self, age: Duration, calls: &CallProgress) {
        // The pause between two rounds, and the wait for a provider to start, say nothing about the pace.
        if remaining(calls) == 0 || calls.done == 0 {
            self.0.clear();
            return;
        }
        self.0.push_back(Sample { age, done: calls.done });
        // Calls that take longer than the window, such as modules' runs, are measured over a longer one.
        while self.0.get(1).is_some_and(|next| next.age + WINDOW <= age && next.done < calls.done) {
            self.0.pop_front();
        }
    }

    /// The time for this many more calls; `None` until the pace is known.
    fn time_for(&self, calls: u32) -> Option<Duration> {
        let first = self.0.front()?;
        let last = self.0.back()?;
        let span = last.age.checked_sub(first.age).filter(|span| *span >= MIN_SPAN)?;
        span.checked_mul(calls)?.checked_div(last.done.checked_sub(first.done)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::view::decode;
    use serde_json::{Value, json};

    fn calls(done: u32, total: u32) -> Value {
        json!({ "done": done, "total": total, "targets": [{ "name": "prod", "done": done, "total": total }] })
    }

    fn reading(done: u32, total: u32) -> Value {
        json!({ "phase": "reading", "reads": calls(done, total) })
    }

    /// The line after each report, which arrives in its second.
    fn lines(reports: &[(u64, Value)]) -> String {
        let mut status = RequestStatus::default();
        let mut lines = Vec::new();
        for (second, report) in reports {
            let age = Duration::from_secs(*second);
            status.update(age, decode(report).expect("a report"));
            lines.push(render(&status.text().expect("a text"), age));
        }
        lines.join("\n")
    }

    #[test]
    fn a_plan_passes_through_its_phases_and_never_rests_at_the_total() {
        let reports = [
            (1, json!({ "phase": "connecting" })),
            (2, reading(0, 1000)),
            (3, reading(100, 1000)),
            (4, reading(200, 1000)),
            (12, json!({ "phase": "planning", "reads": calls(1000, 1000) })),
            (13, json!({ "phase": "asking", "reads": calls(1000, 1000), "questions": calls(1, 5) })),
            (43, json!({ "phase": "asking", "reads": calls(1000, 1000), "questions": calls(2, 5) })),
            (70, reading(1001, 1010)),
            (3700, json!({ "phase": "of a later version" })),
        ];
        insta::assert_snapshot!(lines(&reports), @r"
        … 1s  connecting to targets
        … 2s  reading 0/1000 · slowest target: prod
        … 3s  reading 100/1000 · slowest target: prod
        … 4s  reading 200/1000 · about 8s left · slowest target: prod
        … 12s  planning
        … 13s  asking providers 1/5 · slowest target: prod
        … 43s  asking providers 2/5 · about 1m30s left · slowest target: prod
        … 1m10s  reading 1001/1010 · slowest target: prod
        … 1h01m  working
        ");
    }

    #[test]
    fn the_estimate_follows_the_recent_pace_and_grows_during_a_stall() {
        let reports = [
            (0, reading(10, 1000)),
            (5, reading(60, 1000)),
            (10, reading(560, 1000)),
            (15, reading(560, 1000)),
            (25, reading(560, 1000)),
        ];
        insta::assert_snapshot!(lines(&reports), @r"
        … 0s  reading 10/1000 · slowest target: prod
        … 5s  reading 60/1000 · about 1m34s left · slowest target: prod
        … 10s  reading 560/1000 · about 5s left · slowest target: prod
        … 15s  reading 560/1000 · about 9s left · slowest target: prod
        … 25s  reading 560/1000 · about 18s left · slowest target: prod
        ");
    }

    #[test]
    fn a_server_cannot_steer_the_terminal_or_break_the_estimate() {
        let hostile = json!({ "phase": "\u{1b}[2J", "reads": {
            "done": 1, "total": u32::MAX, "targets": [{ "name": "\u{1b}[2J\u{9b}\n\u{202e}", "total": 1 }],
        } });
        let text = lines(&[(0, reading(9, 10)), (1, hostile), (2, reading(11, 10))]);
        assert_eq!(text.lines().count(), 3, "{text:?}");
        assert!(!text.contains(['\u{1b}', '\u{9b}', '\u{202e}']), "{text:?}");
    }
}
