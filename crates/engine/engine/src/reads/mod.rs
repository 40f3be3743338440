//! Reads and lists that are not part of a step's call. They follow the target's concurrency and the namespace's rate
//! limit, have a timeout, and are retried when the provider reports a temporary failure, or when too many calls at
//! once may have caused one.
//!
//! The submodules hold the questions to plugins that change nothing: observation, discovery, imports, reviews,
//! identities and scopes.

pub(crate) mod contents;
pub(crate) mod discover;
mod discovery_filters;
mod discovery_lists;
pub(crate) mod group_edits;
pub(crate) mod identity;
pub(crate) mod import;
pub(crate) mod observe;
mod observe_by_list;
pub(crate) mod owning_row;
pub(crate) mod recent;
pub(crate) mod review;
pub(crate) mod scope;

use crate::calls::answer::{LiveProperties, QueryError, RawResponse, page, read_result};
use crate::calls::bounded;
use crate::calls::rate::Share;
use crate::concurrency::{CallDescriptor, CallOutcome, Purpose, Requester};
use crate::secrets::inject::without_secrets;
use crate::shared::Shared;
use crate::{log, private};
use formwork_core_model::{
    Json, NativeId, OperationErrorCode, Secret, Stored, TargetName, Timestamp, TypeName, sha256_hex,
};
use formwork_plugin::{
    CallContext, ListRequest, ListResult, PluginError, Private, ReadRequest, ReadResult, ResourcePlugin,
    WithPrivate,
};
use formwork_rules::Backoff;
use recent::ReadInputs;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;
use tracing::Instrument as _;

/// The number of ids requested per page.
const PAGE_SIZE: u32 = 100;
/// The maximum number of retries after throttling or another temporary failure.
pub(crate) const MAX_RETRIES: u32 = 3;
/// The pauses before those retries.
pub(crate) const BACKOFF: Backoff = Backoff::from_millis(500, 2_000);
/// The maximum number of pages in one list, however few ids they have.
const MAX_PAGES: usize = 10_000;
/// The maximum total size of one list's ids, in bytes.
const MAX_ID_BYTES: usize = 64 << 20;

/// The time limit of a client's calls.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TimeLimit {
    /// A timeout for each call, in milliseconds.
    PerCall(u64),
    /// One deadline for all calls.
    Overall(Timestamp),
}

/// A client for read-only calls to one plugin, with rate limiting, timeouts and retries.
pub(crate) struct QueryClient<'a> {
    pub(crate) plugin: &'a dyn ResourcePlugin,
    pub(crate) target: TargetName,
    pub(crate) shared: &'a Shared,
    /// The context of the calls. Its deadline and attempt are set for each call.
    pub(crate) context: CallContext,
    pub(crate) time_limit: TimeLimit,
    /// The share of the namespace's rate limit that the calls may use.
    pub(crate) share: Share,
}

impl QueryClient<'_> {
    /// Reads an object; `None` if it does not exist.
    ///
    /// # Errors
    /// [`QueryError`], after retries if the failure is temporary.
    pub(crate) async fn read(&self, request: &ReadRequest) -> Result<Option<LiveProperties>, QueryError> {
        Ok(self.read_with_private(request, None).await?.0)
    }

    /// Like [`read`](Self::read), but sends the object's private bytes and returns the refreshed ones.
    pub(crate) async fn read_with_private(
        &self,
        request: &ReadRequest,
        bytes: Option<&Private>,
    ) -> Result<(Option<LiveProperties>, Option<Private>), QueryError> {
        let ask = |context: CallContext| {
            let request = request.clone();
            let bytes = bytes.cloned();
            async move { private::read(self.plugin, &context, request, bytes).await }
        };
        let inputs = ReadInputs::new(self.plugin, &self.shared.rates.writes, request, bytes);
        let requester = Requester::current();
        let interpret = |raw: RawResponse<WithPrivate<ReadResult>>| {
            if self.context.operation.is_none()
                && let Some((recent, inputs)) = requester.recent_reads().zip(inputs.as_ref())
            {
                recent.note(inputs.clone(), &raw);
            }
            let (raw, refreshed) = private::split(raw);
            Ok((read_result(raw)?, refreshed))
        };
        self.call_with_retries(&request.resource_type, Purpose::Read, ask, interpret).await
    }

    /// Fetches all pages of a list into `listing`, which keeps those before an error.
    ///
    /// # Errors
    /// [`QueryError`]: a page failed, there are more than `most` ids, or the list is unfinished at `until`.
    pub(crate) async fn list(
        &self,
        first: ListRequest,
        most: usize,
        until: Timestamp,
        listing: &mut Listing,
    ) -> Result<(), QueryError> {
        let mut request = first;
        loop {
            let answer = self.page(&request).await?;
            request.page_token = listing.add_page(answer, most)?;
            if request.page_token.is_none() {
                return Ok(());
            }
            if self.shared.clock.now() >= until {
                return Err(QueryError::ListIncomplete("listing did not finish in time".to_owned()));
            }
        }
    }

    /// One page of a list.
    pub(crate) async fn page(&self, request: &ListRequest) -> Result<ListResult, QueryError> {
        let ask = |context: CallContext| {
            let request = request.clone();
            async move { self.plugin.list(&context, request).await }
        };
        self.call_with_retries(&request.resource_type, Purpose::List, ask, page).await
    }

    /// Makes a call with `ask` and interprets the response with `interpret`, retrying temporary failures.
    pub(crate) async fn call_with_retries<R, T, F>(
        &self,
        type_name: &TypeName,
        purpose: Purpose,
        ask: impl Fn(CallContext) -> F,
        interpret: impl Fn(RawResponse<R>) -> Result<T, QueryError>,
    ) -> Result<T, QueryError>
    where
        F: Future<Output = Result<R, PluginError>>,
    {
        self.call_with_problems(type_name, purpose, ask, interpret, |_: &T| false).await
    }

    /// Like [`call_with_retries`](Self::call_with_retries), for a call whose answer may list the provider's errors.
    pub(crate) async fn call_with_problems<R, T, F>(
        &self,
        type_name: &TypeName,
        purpose: Purpose,
        ask: impl Fn(CallContext) -> F,
        interpret: impl Fn(RawResponse<R>) -> Result<T, QueryError>,
        has_problems: fn(&T) -> bool,
    ) -> Result<T, QueryError>
    where
        F: Future<Output = Result<R, PluginError>>,
    {
        let bucket = self.shared.rates.bucket(self.plugin);
        let subject = CallDescriptor {
            plugin: self.plugin,
            project: &self.context.project,
            target: &self.target,
            type_name,
            purpose,
            is_of_step: false,
        };
        let span = log::call_span(&self.context);
        let mut attempt = 0;
        loop {
            // Wait for the concurrency limit and then for the rate limit. The first wait extends an overall deadline.
            let asked_at = self.shared.clock.now();
            let request = self.shared.rates.gates.request(subject, Requester::current(), self.share);
            let mut turn = request.granted().instrument(span.clone()).await;
            let waited = self.shared.clock.now().since(asked_at);
            bucket.acquire(self.share).instrument(span.clone()).await;
            let now = self.shared.clock.now();
            let deadline = match self.time_limit {
                TimeLimit::PerCall(millis) => now.plus(millis),
                TimeLimit::Overall(deadline) => deadline.plus(waited),
            };
            let context = CallContext { deadline, attempt: attempt + 1, ..self.context.clone() };
            turn.sent();
            let raw = bounded(self.plugin.namespace(), deadline.since(now), ask(context)).await;
            let result = interpret(raw);
            let code = result.as_ref().err().and_then(QueryError::code);
            let outcome = match &result {
                Ok(answer) if !has_problems(answer) => CallOutcome::Succeeded,
                _ => CallOutcome::of_failure(code),
            };
            // A rejected question is nearly always a mistake in the code, which its author is waiting to see.
            let blames_load = turn.may_have_caused(outcome) && (purpose != Purpose::Question || attempt == 0);
            turn.end(outcome);
            if outcome == CallOutcome::Throttled {
                bucket.throttled(Instant::now());
            }
            let may_pass = blames_load || code.is_some_and(OperationErrorCode::may_pass);
            if !may_pass || attempt == MAX_RETRIES {
                return result;
            }
            let pause = BACKOFF.delay(attempt);
            // Return the provider's error rather than sleep past the deadline.
            if let TimeLimit::Overall(deadline) = self.time_limit
                && Duration::from_millis(deadline.since(self.shared.clock.now())) <= pause
            {
                return result;
            }
            span.in_scope(|| log::pause("the retry", pause));
            tokio::time::sleep(pause).await;
            attempt += 1;
        }
    }
}

/// The request for an object without its secrets. A provider formats equivalent values as `prior` has them.
pub(crate) fn read_request(
    type_name: &TypeName,
    native_id: &NativeId,
    target_config: Secret<Json>,
    prior: Option<&Stored>,
) -> ReadRequest {
    ReadRequest {
        resource_type: type_name.clone(),
        native_id: native_id.clone(),
        target_config,
        redact_sensitive: true,
        prior_properties: prior.map(without_secrets),
    }
}

/// The request for an object with its secrets.
pub(crate) fn secret_request(
    type_name: &TypeName,
    native_id: &NativeId,
    config: Secret<Json>,
) -> ReadRequest {
    ReadRequest { redact_sensitive: false, ..read_request(type_name, native_id, config, None) }
}

/// The request for the first page of a list.
pub(crate) fn list_request(
    type_name: &TypeName,
    target_config: Secret<Json>,
    list_parameters: BTreeMap<String, Json>,
) -> ListRequest {
    let resource_type = type_name.clone();
    ListRequest { resource_type, target_config, page_token: None, page_size: PAGE_SIZE, list_parameters }
}

/// The accumulated pages of a list.
#[derive(Default)]
pub(crate) struct Listing {
    pub(crate) ids: Vec<NativeId>,
    /// The properties of the objects for which the list included them.
    pub(crate) properties: BTreeMap<NativeId, Json>,
    known: BTreeSet<NativeId>,
    bytes: usize,
    pages: usize,
    /// Digests of the page tokens seen so far, to detect a loop.
    tokens: BTreeSet<String>,
}

impl Listing {
    /// Adds a page and returns the token of the next one.
    fn add_page(&mut self, mut page: ListResult, most: usize) -> Result<Option<String>, QueryError> {
        for id in page.native_ids {
            self.bytes += id.as_str().len();
            if self.known.insert(id.clone()) {
                self.properties.extend(page.resource_properties.remove_entry(&id));
                self.ids.push(id);
            }
        }
        if self.ids.len() > most {
            return Err(QueryError::ListIncomplete(format!("the list has more than {most} objects")));
        }
        if self.bytes > MAX_ID_BYTES {
            return Err(QueryError::ListIncomplete(format!(
                "the listed ids exceed {} MiB",
                MAX_ID_BYTES >> 20
            )));
        }
        let Some(token) = page.next_page_token else { return Ok(None) };
        if !self.tokens.insert(sha256_hex(token.as_bytes())) {
            let message = "pagination does not end: a page token was repeated";
            return Err(QueryError::ListIncomplete(message.to_owned()));
        }
        self.pages += 1;
        if self.pages == MAX_PAGES {
            return Err(QueryError::ListIncomplete(format!(
                "pagination does not end: the limit of {MAX_PAGES} pages was reached"
            )));
        }
        Ok(Some(token))
    }
}
