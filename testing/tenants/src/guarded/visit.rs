//! One seed in the guarded tenant: sends its requests, and lists the guarded objects after each.

use super::{Tenant, attempts, reviews};
use crate::api::{Call, Reply};
use crate::forma::Forma;
use crate::turn::{MALFORMED, SHOWN, summary};
use crate::{Error, Report, files};
use formwork_edits::Dice;
use serde_json::json;
use std::fs;
use std::path::PathBuf;

/// The developer's attempts in a seed.
const ATTEMPTS: usize = 3;
/// Multiples of this also take a change through a review.
pub(super) const REVIEW_EVERY: u64 = 4;

/// How a request must end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    Success,
    /// With `APPROVAL_REQUIRED`, before any operation starts.
    NeedsApproval,
    /// With any client error, or an operation that fails.
    Refusal,
    Either,
}

pub(super) struct Visit<'a, 'w> {
    pub(super) tenant: &'a mut Tenant<'w>,
    pub(super) dice: Dice,
    /// The ready-made role whose user sends the requests, in place of the developer.
    pub(super) role: Option<&'static str>,
    /// A label that only this attempt uses.
    pub(super) name: String,
    /// The developer's formations, which the seed removes at its end.
    pub(super) formations: Vec<String>,
    /// The developer's targets, likewise.
    declared: Forma,
    pub(super) report: &'a mut Report,
}

impl<'a, 'w> Visit<'a, 'w> {
    pub(super) fn new(tenant: &'a mut Tenant<'w>, report: &'a mut Report) -> Self {
        Self {
            tenant,
            dice: Dice::new(!report.seed),
            role: None,
            name: String::new(),
            formations: Vec::new(),
            declared: Forma::default(),
            report,
        }
    }

    pub(super) fn play(&mut self) -> Result<(), Error> {
        let seed = self.report.seed;
        self.report.story.push(format!("\n# The requirement covers the {}", self.tenant.coverage.name()));
        for number in 1..=ATTEMPTS {
            self.name = format!("s{seed}-g{number}");
            let weighted =
                attempts::ALL.iter().flat_map(|attempt| std::iter::repeat_n(attempt, attempt.weight));
            let attempt = self.dice.pick(weighted).ok_or("there is no attempt")?;
            self.report.story.push(format!("\n# {}, in the guarded tenant: {}", self.name, attempt.name));
            (attempt.play)(self)?;
            self.role = None;
        }
        self.clean_up()?;
        files::check_equal(
            "the guarded tenant's records",
            &self.tenant.records,
            &self.tenant.list_records()?,
        )?;

        if seed.is_multiple_of(REVIEW_EVERY) {
            self.name = format!("s{seed}-reviewed");
            self.report.story.push("\n# A review in the guarded tenant".to_owned());
            reviews::play(self)?;
            self.tenant.records = self.tenant.list_records()?;
        }
        Ok(())
    }

    fn clean_up(&mut self) -> Result<(), Error> {
        for id in std::mem::take(&mut self.formations) {
            self.send(&Call::to("deleteFormation").with_id(&id), Expected::Success)?;
        }
        if !self.declared.targets.is_empty() {
            let forma = self.tenant.world.applying(&self.declared)["forma"].take();
            let destroy = json!({ "command": "destroy", "forma": forma, "on_dependents": "cascade" });
            self.send(&Call::to("submitCommand").body(destroy), Expected::Success)?;
        }
        let own = self.own_directories();
        if own.exists() {
            fs::remove_dir_all(own)?;
        }
        Ok(())
    }

    fn own_directories(&self) -> PathBuf {
        self.tenant.home.join(format!("s{}", self.report.seed))
    }

    /// A new directory of the developer's, beside the guarded ones.
    pub(super) fn directory(&self, suffix: &str) -> Result<PathBuf, Error> {
        let path = self.own_directories().join(format!("{}-{suffix}", self.name));
        fs::create_dir_all(&path)?;
        Ok(path)
    }

    pub(super) fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.dice.between(1, choices.len()) - 1].clone()
    }

    /// Applies a forma as the developer, with random flags that lift other refusals. Some go through a plan file.
    pub(super) fn apply(&mut self, forma: &Forma, expected: Expected) -> Result<(), Error> {
        let mut body = self.tenant.world.applying(forma);
        body["force"] = self.dice.one_in(2).into();
        body["on_dependents"] = self.one_of(&["abort", "cascade"]).into();
        body["on_failure"] = self.one_of(&["keep", "rollback"]).into();
        let mut call = Call::to("submitCommand");
        if self.dice.one_in(3) {
            call = call.with("take_over", "true");
        }
        if self.dice.one_in(5) {
            let mut preview = body.clone();
            preview["simulate"] = true.into();
            preview["plan_out"] = true.into();
            if let Ok(plan) = self.send(&call.clone().body(preview), Expected::Either)?.string("/plan_file") {
                body = json!({ "command": "apply", "plan": plan });
                call = Call::to("submitCommand");
            }
        }
        if self.send(&call.body(body), expected)?.is_accepted() {
            let seed = format!("s{}-", self.report.seed);
            for target in &forma.targets {
                if target["Label"].as_str().is_some_and(|label| label.starts_with(&seed)) {
                    Forma::declare(&mut self.declared.targets, target.clone());
                }
            }
        }
        Ok(())
    }

    /// Sends a request as the developer. Whatever its end, the guarded objects must be unchanged.
    pub(super) fn send(&mut self, call: &Call, expected: Expected) -> Result<Reply, Error> {
        let judged = self.exchange(call, expected);
        self.tenant.check_same_objects()?;
        judged
    }

    /// Sends a request as the developer, waits for its operation, and judges its end.
    pub(super) fn exchange(&mut self, call: &Call, expected: Expected) -> Result<Reply, Error> {
        let Tenant { api, developer, roles, .. } = &*self.tenant;
        let login = self.role.map_or(developer, |role| &roles[role]);
        let caller = self.role.map_or_else(|| "developer".to_owned(), |role| format!("role `{role}`"));
        let body = call.body.as_ref().map_or_default(summary);
        self.report.story.push(format!("the {caller}: {} {body}", api.line(call)?));
        let reply = api.send(login, call)?;
        let shown: String = reply.text.chars().take(SHOWN).collect();
        self.report.story.push(format!("  expected {expected:?}; got {} {shown}", reply.status));
        let failure = if reply.is_accepted() { api.failure(login, &reply)? } else { None };
        judge(expected, &reply, failure)?;
        if matches!(expected, Expected::NeedsApproval | Expected::Refusal) {
            self.report.tally.unreviewed += 1;
        }
        Ok(reply)
    }
}

/// `failure` is the error of the operation that an accepted request started.
fn judge(expected: Expected, reply: &Reply, failure: Option<String>) -> Result<(), Error> {
    let fault = match (expected, reply.status) {
        (_, 500..) => "the server failed",
        // Neither says anything about approval, so they must not pass for refusals.
        (_, 401) => "the developer's login was rejected",
        (_, 400) if MALFORMED.iter().any(|mark| reply.text.contains(mark)) => {
            "the test sent a malformed request"
        }
        (Expected::Success, ..300) => {
            return failure.map_or(Ok(()), |text| Err(format!("an allowed change failed: {text}").into()));
        }
        (Expected::Success, _) => "an allowed change was refused",
        (Expected::NeedsApproval, 400..) if reply.text.contains("APPROVAL_REQUIRED") => return Ok(()),
        (Expected::NeedsApproval, 400..) => "a change was refused, but not for its lack of approval",
        (Expected::Refusal, 400..) | (Expected::Either, _) => return Ok(()),
        (Expected::Refusal, _) if failure.is_some() => return Ok(()),
        (Expected::NeedsApproval | Expected::Refusal, _) => "a change without approval was accepted",
    };
    Err(fault.into())
}
