//! Decides which hooks run when a phase is written. Its dry run decides in the same way, so that the plan can name
//! them.

use super::TAKE_OVER;
use super::record::{Record, Run};
use crate::helm::annotations::{hooks_of, runs_at};
use crate::helm::phase::{Spec, Stage};
use formwork_core_model::Json;

impl Record {
    /// The event that an apply triggers: the install event until the release is installed, and then the upgrade event.
    fn write_event(&self) -> &'static str {
        self.spec.stage.events()[usize::from(self.is_installed)]
    }

    /// Starts a run of an event's hooks. If there are none, the release counts as installed at once.
    fn start(&mut self, event: &str) {
        self.run = (!hooks_of(&self.spec.hooks, event).is_empty()).then(|| Run::new(event));
        self.is_installed |= self.run.is_none();
    }

    /// Starts the install or upgrade hooks, if there are any.
    pub(super) fn start_write(&mut self) {
        self.start(self.write_event());
    }

    /// Copies the release's history from the record of the last write.
    fn inherit(&mut self, old: &Self) {
        self.is_installed = old.is_installed;
        self.taken_over_in.clone_from(&old.taken_over_in);
        self.left_objects_in.clone_from(&old.left_objects_in);
    }

    /// Decides what an apply runs, given the record of the last write.
    pub(super) fn follow(&mut self, old: Self) {
        let is_same = is_same_revision(&self.spec, &old.spec);
        // An operation writes a resource a second time only to roll it back.
        let is_undo = !is_same && old.operation.is_some() && old.operation == self.operation;
        self.inherit(&old);
        // The revision after a failed installation may have its hooks only for upgrades.
        self.is_installed |=
            self.spec.stage == Stage::After && hooks_of(&self.spec.hooks, "post-install").is_empty();
        // An unfinished run of the delete hooks is dropped.
        match old.run.filter(|run| run.event != self.spec.stage.events()[2]) {
            Some(run) if run.event == TAKE_OVER => self.run = Some(Run::new(TAKE_OVER)),
            _ if is_undo => {}
            // An interrupted run of the same revision continues where it stopped.
            Some(run) if is_same && run.failure.is_none() && run.event == self.write_event() => {
                self.run = Some(run.resumed());
            }
            // Nothing has changed, so no hook runs.
            None if is_same && !old.is_replaced => {}
            _ => self.start_write(),
        }
    }

    /// Decides what a restore runs: the rollback hooks of the revision to which it returns.
    pub(super) fn restore(&mut self, old: Self) {
        self.inherit(&old);
        match old.run {
            // The call is repeated.
            run if old.operation == self.operation => self.run = run.map(Run::resumed),
            Some(run) if run.event == TAKE_OVER => self.run = Some(Run::new(TAKE_OVER)),
            // The install hooks have never succeeded. Record a failure, or the next apply would not run them.
            _ if !self.is_installed => {
                let event = self.write_event();
                let failure = Some(format!("the {event} hooks had not succeeded before this apply either"));
                self.run = Some(Run { failure, ..Run::new(event) });
            }
            _ => self.start(self.spec.stage.rollback_event()),
        }
    }
}

/// Whether a write is not an upgrade. Rollback hooks do not count, since a release may have been installed without
/// them. A value that a dry run does not know yet is null, and so counts as a change.
fn is_same_revision(new: &Spec, old: &Spec) -> bool {
    let events = new.stage.events();
    let is_applied = |hook: &&Json| runs_at(hook, &events);
    new.revision == old.revision
        && new.hooks.iter().filter(is_applied).eq(old.hooks.iter().filter(is_applied))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The record of an installed release's last phase, with a hook for each of these events.
    fn record(operation: &str, revision: &str, events: &[&str]) -> Record {
        let hook = |event: &&str| json!({"metadata": {"annotations": {"helm.sh/hook": event}}});
        let hooks: Json = events.iter().map(hook).collect();
        let spec = json!({
            "release": "r", "stage": "after", "chart": "c 1", "timeoutSeconds": 1, "revision": revision, "hooks": hooks,
        });
        let spec = serde_json::from_value(spec).unwrap();
        Record { operation: Some(operation.to_owned()), is_installed: true, ..Record::new(spec) }
    }

    fn event(record: &Record) -> Option<&str> {
        record.run.as_ref().map(|run| run.event.as_str())
    }

    const BOTH: [&str; 2] = ["post-rollback", "post-upgrade"];

    #[test]
    fn gaining_a_rollback_hook_is_no_upgrade() {
        for (revision, expected) in [("1", None), ("2", Some("post-upgrade"))] {
            let mut new = record("b", revision, &BOTH);
            new.follow(record("a", "1", &["post-upgrade"]));
            assert_eq!(event(&new), expected);
        }
    }

    #[test]
    fn a_restore_runs_the_rollback_hooks_once_and_the_next_apply_upgrades_again() {
        let mut restored = record("b_restore", "1", &BOTH);
        restored.restore(Record { run: Some(Run::new("post-upgrade")), ..record("b", "2", &BOTH) });
        assert_eq!(event(&restored), Some("post-rollback"));

        let mut repeated = record("b_restore", "1", &BOTH);
        repeated.restore(record("b_restore", "1", &BOTH));
        assert_eq!(event(&repeated), None);

        let mut next = record("c", "2", &BOTH);
        next.follow(repeated);
        assert_eq!(event(&next), Some("post-upgrade"));
    }

    #[test]
    fn a_restore_does_not_complete_a_failed_installation() {
        let mut restored = record("b_restore", "1", &BOTH);
        restored.restore(Record { is_installed: false, ..record("b", "2", &BOTH) });
        assert!(!restored.is_installed && restored.run.is_some_and(|run| run.failure.is_some()));
    }
}
