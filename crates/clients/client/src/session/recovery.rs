//! Reports each long wait of a recovered operation once, with its reason and its deadline.

use formwork_api::Time;
use formwork_core_model::{StepId, Timestamp};
use formwork_diagnostics::clean;
use formwork_engine::{Waiting, WaitsFor};
use std::collections::BTreeSet;

/// Shorter waits are not reported.
const MIN_WAIT_MILLIS: u64 = 1_500;
/// Longer waits are reported with the command that ends them.
const LONG_WAIT_MILLIS: u64 = 60_000;

/// The waits that have been reported, by step, rollback flag and deadline.
#[derive(Debug, Default)]
pub(super) struct WaitReporter(BTreeSet<(StepId, bool, Timestamp)>);

impl WaitReporter {
    /// Returns a line for each long wait of the operation with this id that has not been reported yet.
    pub(super) fn new_lines(&mut self, operation: &str, waiting: &[Waiting], now: Timestamp) -> Vec<String> {
        let long = waiting.iter().filter_map(|step| {
            let (until, for_what) = awaited(step.on)?;
            let left = until.since(now);
            (left >= MIN_WAIT_MILLIS).then_some((step, until, left, for_what))
        });
        let new = long.filter(|(step, until, ..)| self.0.insert((step.step, step.undo, *until)));
        new.map(|(step, until, left, for_what)| {
            let what = if step.undo { "rollback" } else { step.action.name() };
            let subject = clean(&format!("{what} {} {}", step.type_name, step.label));
            let seconds = left.div_ceil(1_000);
            let line = format!("… {subject}: waiting until {}, {seconds} s at most, {for_what}", Time(until));
            if left <= LONG_WAIT_MILLIS {
                return line;
            }
            format!(
                "{line}; to stop waiting, run `formwork cancel {operation} --force` in another terminal \
                 (the call may still take effect)"
            )
        })
        .collect()
    }
}

/// The deadline and the reason of a wait, if it has a deadline.
fn awaited(on: WaitsFor) -> Option<(Timestamp, &'static str)> {
    match on {
        WaitsFor::Permit | WaitsFor::Read => None,
        WaitsFor::Answer(until) => Some((until, "for the response to its call")),
        WaitsFor::Provider(until) => Some((until, "for the provider to finish")),
        WaitsFor::Retry(until) => Some((until, "for the next attempt")),
        WaitsFor::Resolution(until) => {
            Some((until, "for the interrupted call to expire before checking whether it took effect"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Action;

    fn waiting(step: u32, on: WaitsFor) -> Waiting {
        Waiting {
            step: StepId(step),
            label: "One\n".into(),
            type_name: "FAKE::Storage::Bucket".into(),
            action: Action::Update,
            undo: false,
            attempt: 1,
            since: Timestamp(0),
            on,
        }
    }

    #[test]
    fn what_takes_long_is_said_once_with_its_end() {
        let mut awaited = WaitReporter::default();
        let doubt = waiting(1, WaitsFor::Resolution(Timestamp(60_000)));
        let all = [doubt, waiting(2, WaitsFor::Read), waiting(3, WaitsFor::Retry(Timestamp(1_000)))];
        assert_eq!(
            awaited.new_lines("op_1", &all, Timestamp(400)),
            ["… update FAKE::Storage::Bucket One␊: waiting until 1970-01-01T00:01:00.000Z, 60 s at most, \
                 for the interrupted call to expire before checking whether it took effect"]
        );
        assert_eq!(awaited.new_lines("op_1", &all, Timestamp(500)), Vec::<String>::new());
        let later = [waiting(3, WaitsFor::Provider(Timestamp(9_000)))];
        assert_eq!(awaited.new_lines("op_1", &later, Timestamp(500)).len(), 1);
    }

    #[test]
    fn a_wait_of_more_than_a_minute_names_the_way_out() {
        let slow = [waiting(1, WaitsFor::Provider(Timestamp(600_000)))];
        let lines = WaitReporter::default().new_lines("op_1", &slow, Timestamp(0));
        assert!(lines[0].contains("; to stop waiting, run `formwork cancel op_1 --force` "), "{lines:?}");
    }
}
