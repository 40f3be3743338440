//! A busy week: overlapping pull requests in a real git repository, approved and merged in a random order.
//!
//! `FORMWORK_PULL_REQUESTS` sets their number, and `FORMWORK_SEED` the order.

use super::forge::Pull;
use super::runner::Job;
use super::{Runner, Team};
use formwork_edits::Dice;
use formwork_rig::has_programs;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

/// The repository that the developers push to, and the jobs fetch from.
const ORIGIN: &str = "origin";
/// The number of resources that can exist.
const SLOTS: usize = 14;

/// The content of a file of the stack by its number, or `None` if it does not exist.
type Files = BTreeMap<usize, Option<String>>;

struct Change {
    number: u64,
    edits: Files,
    head: String,
    review: String,
    is_approved: bool,
    /// Whether a merge has changed one of its resources since its last push.
    has_conflict: bool,
}

struct Week {
    team: Team,
    /// The forma without its resources and its last brace.
    preamble: String,
    main: Files,
    approvals: usize,
    conflicts: usize,
}

impl Week {
    fn new() -> Self {
        let team = Team::new();
        team.store_token("github", "/repos/acme/shop");
        let forma = fs::read_to_string(team.home.path().join("merged/infra/main.pkl")).expect("the forma");
        let preamble = forma.strip_suffix("}\n").expect("a closing brace").to_owned();
        let main = (0..SLOTS).map(|slot| (slot, None)).collect();
        let week = Self { team, preamble, main, approvals: 0, conflicts: 0 };
        week.git(".", &format!("init --initial-branch main {ORIGIN}"));
        week.write(&Files::new());
        let first = week.commit("start");
        week.team.forge.repository().main = first;
        week
    }

    fn git(&self, directory: &str, line: &str) -> String {
        let ended = Command::new("git")
            .args(["-c", "user.name=Ada", "-c", "user.email=ada@example.org"])
            .args(line.split(' '))
            .envs([("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_CONFIG_NOSYSTEM", "1")])
            .current_dir(self.team.home.path().join(directory))
            .output()
            .expect("git runs");
        assert!(ended.status.success(), "git {line}: {ended:?}");
        String::from_utf8_lossy(&ended.stdout).trim().to_owned()
    }

    /// Writes the forma of `main` with some edits. Comments keep the resources apart, so that git can merge them.
    fn write(&self, edits: &Files) {
        let mut lines = vec![self.preamble.clone()];
        for (slot, content) in &self.main {
            lines.push(format!("// file {slot}"));
            if let Some(content) = edits.get(slot).unwrap_or(content) {
                lines.push(format!(
                    "new fs.File {{ label = \"f{slot}\"; path = \"f{slot}\"; content = \"{content}\" }}"
                ));
            }
            lines.push(format!("// end of {slot}"));
        }
        self.team.home.write(&format!("{ORIGIN}/infra/main.pkl"), lines.join("\n") + "\n}\n");
    }

    fn commit(&self, message: &str) -> String {
        self.git(ORIGIN, "add .");
        self.git(ORIGIN, &format!("commit --allow-empty --message {message}"));
        let commit = self.git(ORIGIN, "rev-parse HEAD");
        self.team.forge.repository().add_commit(&commit);
        commit
    }

    /// Gives a job a new, shallow checkout.
    fn check_out(&self, runner: &Runner, commit: &str) {
        let history = self.team.home.path().join(runner.directory).join(".git");
        if history.exists() {
            fs::remove_dir_all(history).expect("removed");
        }
        self.git(runner.directory, "init");
        self.git(runner.directory, &format!("remote add origin ../{ORIGIN}"));
        self.git(runner.directory, &format!("fetch --depth 1 origin {commit}"));
        self.git(runner.directory, &format!("checkout --force {commit}"));
    }

    fn plan_job(&self, number: u64, head: &str) -> Job {
        self.check_out(&self.team.planner, head);
        self.team.plan_job(&self.team.event(number, "synchronize"))
    }

    /// Pushes edits of the present `main` to a pull request, and runs its job.
    fn push(&self, number: u64, edits: Files) -> Change {
        self.git(ORIGIN, &format!("checkout -B change-{number} main"));
        self.write(&edits);
        let head = self.commit(&format!("change-{number}"));
        self.team.forge.repository().pulls.insert(number, Pull { head: head.clone(), ..Pull::default() });
        let review = self.team.expect(&self.plan_job(number, &head), true, &head, "pending", "waits");
        Change { number, edits, head, review, is_approved: false, has_conflict: false }
    }

    /// Creates, updates or deletes one or two files.
    fn random_edits(&self, number: u64, dice: &mut Dice) -> Files {
        let mut edits = Files::new();
        for _ in 0..dice.between(1, 2) {
            let slot = dice.between(0, SLOTS - 1);
            let deletes = self.main[&slot].is_some() && dice.one_in(3);
            edits.insert(slot, (!deletes).then(|| format!("by {number}")));
        }
        edits
    }

    /// Approves a review, after checking that it shows the pull request's own edits and no others.
    fn approve(&mut self, change: &mut Change) {
        let review = self.team.review("approve", &change.review);
        let mut shown = Files::new();
        for planned in review["answer"]["plan"]["changes"].as_array().expect("changes") {
            if planned["action"] != "no-op" {
                let slot = planned["logical_id"].as_str().and_then(|label| label[1..].parse().ok());
                let content = planned["diff"]["desired"]["content"].as_str().map(str::to_owned);
                shown.insert(slot.expect("one of the files"), content);
            }
        }
        assert_eq!(shown, change.edits);
        self.team.await_status(&change.head, "success");
        change.is_approved = true;
        self.approvals += 1;
    }

    /// Runs a pull request's job again, from its old commit. That must keep its review.
    fn repeat_job(&self, change: &Change) {
        let state = if change.is_approved { "success" } else { "pending" };
        let job = self.plan_job(change.number, &change.head);
        assert_eq!(self.team.expect(&job, true, &change.head, state, "approv"), change.review);
    }

    /// Resolves a conflict with other values, which need an approval of their own.
    fn resolve(&mut self, change: &Change) -> Change {
        self.conflicts += 1;
        let content = format!("by {} after conflict {}", change.number, self.conflicts);
        self.push(change.number, change.edits.keys().map(|slot| (*slot, Some(content.clone()))).collect())
    }

    fn queue_job(&self, change: &Change, commit: &str) -> Job {
        let branch = format!("refs/heads/gh-readonly-queue/main/pr-{}-{commit}", change.number);
        let event = json!({ "merge_group": { "head_ref": branch, "head_sha": commit } });
        let inputs = json!({ "file": "infra", "environment": "prod", "submit": "true" });
        self.team.workflow(&self.team.planner, &inputs, &event, commit)
    }

    /// Squashes a pull request onto `main`, and returns that commit.
    fn squash(&mut self, change: &Change) -> String {
        self.git(ORIGIN, "checkout main");
        self.git(ORIGIN, &format!("merge --squash {}", change.head));
        let commit = self.commit(&format!("merge-{}", change.number));
        self.main.extend(change.edits.clone());
        let mut repository = self.team.forge.repository();
        repository.main.clone_from(&commit);
        let merged = Pull { head: change.head.clone(), is_closed: true, merged_as: Some(commit.clone()) };
        repository.pulls.insert(change.number, merged);
        commit
    }

    /// Merges pull requests through the queue, in one push. Production must then be equal to `main`.
    fn merge(&mut self, batch: &[Change]) {
        let mut last = String::new();
        for change in batch {
            last = self.squash(change);
            self.team.expect(&self.queue_job(change, &last), true, &last, "success", "is approved");
        }
        self.check_out(&self.team.applier, &last);
        self.team.expect(&self.team.apply_job(&last), true, &last, "success", "Applied");
        for change in batch {
            assert_eq!(self.team.review("show", &change.review)["outcome"], "succeeded");
        }
        for (slot, content) in &self.main {
            assert_eq!(self.team.content(&format!("f{slot}")), *content);
        }
    }
}

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect("a number"))
}

#[test]
fn each_pull_request_needs_one_approval_unless_another_changes_its_resources() {
    if !has_programs(&["curl", "jq", "git"]) {
        return;
    }
    let count = setting("FORMWORK_PULL_REQUESTS", 4);
    let mut dice = Dice::new(setting("FORMWORK_SEED", 1));
    let mut week = Week::new();
    let mut numbers = 1..=count;
    let mut open: Vec<Change> = Vec::new();
    loop {
        // Each of three developers keeps two pull requests open.
        for number in numbers.by_ref().take(6 - open.len()) {
            let mut change = week.push(number, week.random_edits(number, &mut dice));
            if !dice.one_in(3) {
                week.approve(&mut change);
            }
            open.push(change);
        }
        if open.is_empty() {
            break;
        }
        let mut batch = Vec::new();
        let mut touched: BTreeSet<usize> = BTreeSet::new();
        for _ in 0..dice.between(1, 2) {
            let Some(mut change) = dice.take(&mut open) else { break };
            if change.edits.keys().any(|slot| touched.contains(slot)) {
                open.push(change);
                continue;
            }
            if change.has_conflict {
                change = week.resolve(&change);
            } else if dice.one_in(3) {
                week.repeat_job(&change);
            }
            if !change.is_approved {
                week.approve(&mut change);
            }
            touched.extend(change.edits.keys());
            batch.push(change);
        }
        week.merge(&batch);
        for change in &mut open {
            change.has_conflict |= change.edits.keys().any(|slot| touched.contains(slot));
        }
    }
    let Week { approvals, conflicts, .. } = week;
    eprintln!("{count} pull requests, {conflicts} with a conflict, {approvals} approvals");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_queue_applies_each_approved_merge_of_a_push_but_not_a_reverted_one() {
    if !has_programs(&["curl", "jq", "git"]) {
        return;
    }
    let mut week = Week::new();
    let creating = |slot: usize| Files::from([(slot, Some("new".to_owned()))]);
    let mut batch = [week.push(1, creating(1)), week.push(2, creating(2))];
    let mut reverted = week.push(3, creating(3));
    let queued = week.team.forge.repository().commit();
    week.team.expect(&week.queue_job(&reverted, &queued), false, &queued, "failure", "no approved review");
    for change in batch.iter_mut().chain([&mut reverted]) {
        week.approve(change);
    }
    week.team.forge.repository().lag = 1;
    week.merge(&batch);
    assert!(week.team.forge.repository().comments(1)[1].contains("**Applied** by the job of a later commit"));

    week.repeat_job(&reverted);

    week.squash(&reverted);
    let edits = Files::from([(3, None)]);
    week.git(ORIGIN, "checkout -B revert");
    week.write(&edits);
    let revert = Change { number: 4, edits, head: week.commit("revert"), ..reverted };
    let last = week.squash(&revert);
    week.check_out(&week.team.applier, &last);
    week.team.expect(&week.team.apply_job(&last), true, &last, "success", "No changes");
    assert_eq!(week.team.content("f3"), None);
    assert_eq!(week.team.review("show", &revert.review)["status"], "outdated");
    assert!(week.team.forge.repository().comments(3)[1].contains("the review is withdrawn"));
}
