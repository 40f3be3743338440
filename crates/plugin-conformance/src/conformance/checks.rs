//! Takes one object through create, read, update, list and delete, and checks a contract at each step.
//!
//! A contract is a rule that every plugin must obey. Its verdict is kept (passed), broken or not tried.

use super::report::because;
use super::{Case, Contract, Report, Verdict};
use crate::calls::{Calls, Ended};
use crate::hints::TypeHints;
use formwork_model::{ClientToken, Json, NativeId, OperationErrorCode, TypeName};
use formwork_plugin::{OperationStatus, ProgressResult, ResourcePlugin};
use formwork_secret::random_bytes;
use std::collections::BTreeSet;

/// The most pages of a list that are asked for: a plugin whose pages never end must not hang us.
const MOST_PAGES: usize = 1000;

/// The run of one case against a plugin.
pub(super) struct CaseRun<'a> {
    pub(super) calls: Calls<'a>,
    pub(super) case: &'a Case,
    hints: &'a TypeHints,
    report: &'a mut Report,
    /// The contracts that already have a verdict.
    noted: BTreeSet<Contract>,
    /// The objects to delete at the end.
    pub(super) made: Vec<NativeId>,
}

impl<'a> CaseRun<'a> {
    pub(super) fn new(
        plugin: &'a dyn ResourcePlugin,
        case: &'a Case,
        hints: &'a TypeHints,
        report: &'a mut Report,
    ) -> Self {
        let Case { type_name, target_config, patience, poll_every, .. } = case;
        let calls = Calls { plugin, type_name, target_config, patience: *patience, poll_every: *poll_every };
        Self { calls, case, hints, report, noted: BTreeSet::new(), made: Vec::new() }
    }

    /// Runs all checks. Even after a failure, the created objects are deleted and every contract gets a verdict.
    pub(super) async fn run(mut self) {
        // The reason for the contracts without a verdict. After a full run, that is the one about asynchronous calls.
        let why = match self.run_steps().await {
            Some(()) => because::NOTHING_GOES_ON,
            None => "nothing could be created",
        };
        // These checks need no object, so they run even if none could be created.
        self.check_invalid_requests().await;
        self.clean_up().await;
        for contract in Contract::ALL {
            if !self.noted.contains(&contract) {
                self.not_tried(contract, why);
            }
        }
    }

    /// Runs the checks that need an object; `None` if none could be created.
    async fn run_steps(&mut self) -> Option<()> {
        let token = self.case.tokens.then(|| ClientToken(random_bytes()));
        let (native_id, shown) = self.create(token).await?;
        match token {
            Some(token) => self.repeat(&native_id, token).await,
            None => self.not_tried(Contract::TokenRepeats, because::NO_TOKENS),
        }
        self.read_back(Contract::ReadAfterCreate, &native_id, &self.case.create).await;
        self.check_id_and_write_only(&native_id, &shown).await;
        self.check_concurrent_reads(&native_id).await;
        let native_id = self.update(native_id, &shown).await;
        self.check_cancelled_call(&native_id, &shown).await;
        self.list(&native_id).await;
        self.delete(&native_id).await;
        self.check_deleted_object(&native_id).await;
        self.check_long_and_unicode_text().await;
        self.check_no_secret_is_written().await;
        Some(())
    }

    /// Records the object that a call names for the clean-up, even if the call failed.
    pub(super) fn remember(&mut self, ended: &Result<Ended, String>) {
        let made = ended.as_ref().ok().and_then(|ended| ended.result.native_id.as_ref());
        if let Some(native_id) = made.filter(|id| !self.made.contains(id)) {
            self.made.push(native_id.clone());
        }
    }

    /// Creates an object with the case's properties, but as another type or at another target.
    pub(super) async fn create_at(
        &self,
        type_name: &TypeName,
        target_config: &Json,
    ) -> Result<Ended, String> {
        Calls { type_name, target_config, ..self.calls }.create(&self.case.create, None).await
    }

    /// Creates the object and checks the response. Returns its id and the properties in the response.
    async fn create(&mut self, token: Option<ClientToken>) -> Option<(NativeId, Json)> {
        let ended = self.calls.create(&self.case.create, token).await;
        self.remember(&ended);
        let result = self.expect_success(Contract::CreateAnswers, ended)?;
        let (Some(native_id), Some(shown)) = (result.native_id, result.resource_properties) else {
            self.broken(
                Contract::CreateAnswers,
                "its success response lacks the native id or the properties",
            );
            return None;
        };
        self.judge(Contract::CreateAnswers, self.difference(&self.case.create, &shown));
        Some((native_id, shown))
    }

    /// Checks that repeating the create with the same client token returns the same object.
    async fn repeat(&mut self, native_id: &NativeId, token: ClientToken) {
        let again = self.calls.create(&self.case.create, Some(token)).await;
        self.remember(&again);
        let Some(result) = self.expect_success(Contract::TokenRepeats, again) else { return };
        match result.native_id {
            Some(id) if id == *native_id => self.kept(Contract::TokenRepeats),
            Some(id) => {
                self.broken(
                    Contract::TokenRepeats,
                    format!("it created `{id}` in addition to `{native_id}`"),
                );
            }
            None => self.broken(Contract::TokenRepeats, "it returns no native id"),
        }
    }

    /// Reads the object, and judges `contract` by whether it has the `declared` properties.
    async fn read_back(&mut self, contract: Contract, native_id: &NativeId, declared: &Json) {
        let found = self.calls.read(native_id, false).await;
        let instead = match found.map(|found| (found.error_code, found.resource_properties)) {
            Err(instead) => Some(instead),
            Ok((Some(code), _)) => Some(format!("it returns `{code}`")),
            Ok((None, None)) => Some("it has no properties".to_owned()),
            Ok((None, Some(shown))) => self.difference(declared, &shown),
        };
        self.judge(contract, instead);
    }

    /// Updates the object and checks the response and a read. Returns its id, which a replacement may have changed.
    async fn update(&mut self, native_id: NativeId, prior: &Json) -> NativeId {
        let Some(desired) = &self.case.update else {
            self.not_tried(Contract::UpdateAnswers, because::NO_UPDATE);
            self.not_tried(Contract::ReadAfterUpdate, because::NO_UPDATE);
            return native_id;
        };
        let ended = self.calls.update(&native_id, prior, desired).await;
        self.remember(&ended);
        let Some(result) = self.expect_success(Contract::UpdateAnswers, ended) else {
            self.not_tried(Contract::ReadAfterUpdate, "the update failed");
            return native_id;
        };
        match result.resource_properties {
            None => self.broken(Contract::UpdateAnswers, "its success response lacks the properties"),
            Some(shown) => self.judge(Contract::UpdateAnswers, self.difference(desired, &shown)),
        }
        let native_id = result.native_id.unwrap_or(native_id);
        self.read_back(Contract::ReadAfterUpdate, &native_id, desired).await;
        native_id
    }

    /// Creates the case's further objects, and checks that a list returns them and the object itself.
    async fn list(&mut self, native_id: &NativeId) {
        if self.case.siblings.is_empty() {
            return self.not_tried(Contract::ListIsComplete, because::NO_SIBLINGS);
        }
        let mut expected = BTreeSet::from([native_id.clone()]);
        for sibling in &self.case.siblings {
            let ended = self.calls.create(sibling, None).await;
            self.remember(&ended);
            let Some(result) = self.expect_success(Contract::ListIsComplete, ended) else { return };
            expected.extend(result.native_id);
        }
        let listed = match self.all_pages().await {
            Ok(listed) => listed,
            Err(instead) => return self.broken(Contract::ListIsComplete, instead),
        };
        let missing: Vec<_> = expected.difference(&listed).map(ToString::to_string).collect();
        let instead = (!missing.is_empty()).then(|| format!("it leaves out `{}`", missing.join("`, `")));
        self.judge(Contract::ListIsComplete, instead);
    }

    /// Lists all objects with a page size of 1, to exercise pagination. A duplicate is an error.
    async fn all_pages(&self) -> Result<BTreeSet<NativeId>, String> {
        let mut listed = BTreeSet::new();
        let mut page_token = None;
        for _ in 0..MOST_PAGES {
            let page = self.calls.list(page_token, 1, &self.case.list_parameters).await?;
            for id in page.native_ids {
                if !listed.insert(id.clone()) {
                    return Err(format!("it lists `{id}` twice"));
                }
            }
            page_token = page.next_page_token;
            if page_token.is_none() {
                return Ok(listed);
            }
        }
        Err(format!("its pagination does not end after {MOST_PAGES} pages"))
    }

    /// Deletes the object, and checks that the call succeeds.
    async fn delete(&mut self, native_id: &NativeId) {
        let ended = self.calls.delete(native_id).await;
        if self.expect_success(Contract::DeleteAnswers, ended).is_some() {
            self.kept(Contract::DeleteAnswers);
        }
    }

    /// Checks that, for a deleted object, a read returns `NOT_FOUND`, a delete succeeds and an update fails.
    async fn check_deleted_object(&mut self, native_id: &NativeId) {
        match self.calls.read(native_id, false).await {
            Err(instead) => self.broken(Contract::NotFoundIsACode, instead),
            Ok(found) => match found.error_code {
                Some(OperationErrorCode::NotFound) => self.kept(Contract::NotFoundIsACode),
                Some(code) => self.broken(Contract::NotFoundIsACode, format!("it returns `{code}`")),
                None => self.broken(Contract::NotFoundIsACode, "it still finds the object"),
            },
        }
        let again = self.calls.delete(native_id).await;
        if self.expect_success(Contract::DeleteIsIdempotent, again).is_some() {
            self.kept(Contract::DeleteIsIdempotent);
        }
        self.check_update_of_missing_object(native_id).await;
    }

    async fn check_update_of_missing_object(&mut self, native_id: &NativeId) {
        let contract = Contract::UpdateOfNothingFails;
        let Some(desired) = &self.case.update else {
            return self.not_tried(contract, because::NO_UPDATE);
        };
        match self.calls.update(native_id, &self.case.create, desired).await {
            Err(instead) => self.broken(contract, instead),
            Ok(ended) => match (ended.result.operation_status, ended.result.error_code) {
                (OperationStatus::Failure, Some(_)) => self.kept(contract),
                (OperationStatus::Failure, None) => self.broken(contract, "it fails without a code"),
                _ => self.broken(contract, "it reports success"),
            },
        }
    }

    /// Deletes every object that was created, ignoring failures.
    async fn clean_up(&mut self) {
        for native_id in std::mem::take(&mut self.made) {
            let _ = self.calls.delete(&native_id).await;
        }
    }

    /// Returns the result of a call that succeeded, or else records the failure under `contract`. Also judges the
    /// call's polling.
    fn expect_success(&mut self, contract: Contract, ended: Result<Ended, String>) -> Option<ProgressResult> {
        let ended = match ended {
            Ok(ended) => ended,
            Err(instead) => {
                self.broken(contract, instead);
                return None;
            }
        };
        match ended.progress {
            Some(Ok(())) => self.kept(Contract::ProgressEnds),
            Some(Err(instead)) => self.broken(Contract::ProgressEnds, instead),
            None => {}
        }
        match ended.result.operation_status {
            OperationStatus::Success => Some(ended.result),
            OperationStatus::Failure => {
                let code = ended.result.error_code.map_or("no code", OperationErrorCode::as_str);
                let message = ended.result.status_message.as_deref().unwrap_or("no message");
                self.broken(contract, format!("it failed with {code}: {message}"));
                None
            }
            OperationStatus::InProgress | OperationStatus::Pending => {
                // This has been reported above, under `ProgressEnds`.
                self.not_tried(contract, "the call did not end");
                None
            }
        }
    }

    /// Describes the first declared property that the plugin's response lacks or has with another value.
    pub(super) fn difference(&self, declared: &Json, shown: &Json) -> Option<String> {
        if !declared.is_object() {
            return Some("the case is not an object".to_owned());
        }
        self.hints.difference(declared, shown, &|name| self.case.is_hidden(name))
    }

    /// Records that a contract passed.
    pub(super) fn kept(&mut self, contract: Contract) {
        self.note(contract, Verdict::Kept);
    }

    /// Records that a contract failed. `instead` describes the actual behaviour.
    pub(super) fn broken(&mut self, contract: Contract, instead: impl Into<String>) {
        self.note(contract, Verdict::Broken { instead: instead.into() });
    }

    /// Records that a contract failed if there is a description of the actual behaviour, and else that it passed.
    pub(super) fn judge(&mut self, contract: Contract, instead: Option<String>) {
        self.note(contract, instead.map_or(Verdict::Kept, |instead| Verdict::Broken { instead }));
    }

    /// Records that a contract was skipped.
    pub(super) fn not_tried(&mut self, contract: Contract, because: &'static str) {
        self.note(contract, Verdict::NotTried { because });
    }

    fn note(&mut self, contract: Contract, verdict: Verdict) {
        self.noted.insert(contract);
        self.report.note(self.case.type_name.clone(), contract, verdict);
    }
}
