//! The table of `--timings`. It does no I/O and reads no clock.

use super::phase::{Phase, SERVER_PHASES};
use crate::ui::text::{counted, fitted, padded};
use formwork_api::{CallProgress, RequestProgress};
use formwork_diagnostics::clean;
use formwork_engine::progress::Phase as ServerPhase;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// The width of the first column.
const TITLE_WIDTH: usize = 28;

/// The sum of the final records of a command's requests.
#[derive(Debug, Default)]
pub(super) struct ServerTimes {
    spent: BTreeMap<ServerPhase, Duration>,
    reads: Calls,
    questions: Calls,
}

#[derive(Debug, Default)]
struct Calls {
    count: u64,
    targets: BTreeMap<String, TargetTime>,
}

#[derive(Debug, Default)]
struct TargetTime {
    count: u64,
    busy: Duration,
}

impl ServerTimes {
    /// Adds the phase times and the provider calls of one request.
    pub(super) fn add(&mut self, progress: &RequestProgress) {
        for names in &SERVER_PHASES {
            let Some(micros) = progress.micros.get(names.phase.name()) else { continue };
            let spent = self.spent.entry(names.phase).or_default();
            *spent = spent.saturating_add(Duration::from_micros(*micros));
        }
        self.reads.add(&progress.reads);
        self.questions.add(&progress.questions);
    }

    /// The calls to providers that were made in a phase; `None` if there were none.
    fn calls(&self, phase: ServerPhase) -> Option<&Calls> {
        let calls = match phase {
            ServerPhase::Reading => &self.reads,
            ServerPhase::Asking => &self.questions,
            _ => return None,
        };
        (calls.count > 0).then_some(calls)
    }
}

impl Calls {
    fn add(&mut self, progress: &CallProgress) {
        self.count += u64::from(progress.done);
        for target in progress.targets.iter().filter(|target| target.done > 0) {
            let time = self.targets.entry(target.name.clone()).or_default();
            time.count += u64::from(target.done);
            time.busy = time.busy.saturating_add(Duration::from_micros(target.micros));
        }
    }
}

struct Row<'a> {
    title: &'static str,
    time: Duration,
    calls: Option<&'a Calls>,
}

/// The table, without a final line break.
pub(super) fn render(spent: &BTreeMap<Phase, Duration>, server: &ServerTimes) -> String {
    let total: Duration = spent.values().sum();
    let mut lines = vec!["Timings".to_owned()];
    let mut elapsed = Duration::ZERO;
    for Row { title, time, calls } in rows(spent, server) {
        // Rounding the running sum, and not each row, makes the printed times add up.
        let millis = (elapsed + time).as_millis() - elapsed.as_millis();
        elapsed += time;
        if millis == 0 && calls.is_none() {
            continue;
        }
        let percent = (millis * 100 + total.as_millis() / 2) / total.as_millis().max(1);
        let line = format!("{} {percent:>3}%", timed(title, millis));
        let Some(calls) = calls else {
            lines.push(line);
            continue;
        };
        lines.push(format!("{line}  {}", counted(calls.count, "resource")));
        let mut targets: Vec<_> = calls.targets.iter().collect();
        targets.sort_by_key(|(_, target)| Reverse(target.busy));
        for (name, target) in targets {
            let title = format!("  at {}", clean(name));
            lines.push(format!(
                "{}       {}",
                timed(&title, target.busy.as_millis()),
                counted(target.count, "resource")
            ));
        }
    }
    lines.push(timed("total", total.as_millis()));
    lines.join("\n")
}

/// The phases of this process, with those of the server taken out of the time of the requests.
fn rows<'a>(spent: &BTreeMap<Phase, Duration>, server: &'a ServerTimes) -> Vec<Row<'a>> {
    let mut rows = Vec::new();
    for (phase, time) in spent {
        let mut rest = *time;
        if *phase == Phase::Requesting {
            for names in &SERVER_PHASES {
                // The server has its own clock, and requests may overlap.
                let time = server.spent.get(&names.phase).copied().unwrap_or_default().min(rest);
                rest = rest.saturating_sub(time);
                rows.push(Row { title: names.title, time, calls: server.calls(names.phase) });
            }
        }
        rows.push(Row { title: phase.title(), time: rest, calls: None });
    }
    rows
}

/// A row's padded title, followed by its time in seconds.
fn timed(title: &str, millis: u128) -> String {
    let title = padded(&fitted(title, TITLE_WIDTH), TITLE_WIDTH);
    format!("  {title} {:>4}.{:03}s", millis / 1000, millis % 1000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::view::decode;
    use serde_json::{Value, json};

    fn table(spent: &[(Phase, u64)], records: &[Value]) -> String {
        let spent = spent.iter().map(|(phase, micros)| (*phase, Duration::from_micros(*micros))).collect();
        let mut server = ServerTimes::default();
        for record in records {
            server.add(&decode(record).expect("a record"));
        }
        render(&spent, &server)
    }

    #[test]
    fn the_records_of_all_requests_divide_their_time_and_the_rows_add_up() {
        let record = json!({
            "micros": { "reading": 2_000_000, "asking": 100_000, "planning": 50_400, "other": 9_000, "later": 1_000 },
            "reads": { "done": 500, "targets": [
                { "name": "eu", "done": 499, "micros": 900_000 },
                { "name": "us\u{1b}[2J", "done": 1, "micros": 2_000_000 },
            ] },
            "questions": { "done": 1 },
        });
        let spent = [
            (Phase::StartUp, 10_600),
            (Phase::Evaluating, 300_600),
            (Phase::Requesting, 4_400_000),
            (Phase::WaitingForUser, 5_000_000),
            (Phase::Applying, 288_800),
            (Phase::Other, 100),
        ];
        insta::assert_snapshot!(table(&spent, &[record.clone(), record]), @r"
        Timings
          start-up                        0.010s   0%
          evaluation                      0.301s   3%
          reads                           4.000s  40%  1000 resources
            at us␛[2J                     4.000s       2 resources
            at eu                         1.800s       998 resources
          providers' plans                0.200s   2%  2 resources
          planning                        0.101s   1%
          other request time              0.099s   1%
          waiting for you                 5.000s  50%
          applying                        0.289s   3%
          total                          10.000s
        ");
    }

    #[test]
    fn a_server_that_sends_no_record_has_one_row() {
        insta::assert_snapshot!(table(&[(Phase::Requesting, 2_000_000)], &[]), @r"
        Timings
          other request time              2.000s 100%
          total                           2.000s
        ");
    }

    #[test]
    fn a_server_gets_no_more_time_than_its_requests_took() {
        let record = json!({ "micros": { "reading": u64::MAX, "planning": 5_000 } });
        insta::assert_snapshot!(table(&[(Phase::Requesting, 2_000_000)], &[record]), @r"
        Timings
          reads                           2.000s 100%
          total                           2.000s
        ");
    }
}
