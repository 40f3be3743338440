//! Observes many objects with few calls, if the plugin's list includes their properties.
//!
//! A list is trusted only when it shows an object unchanged. Lists can be stale and omit more than reads do, so drift
//! is never concluded from a list: each object that it does not confirm is read. Only a type that
//! `reads_by_list` promises lists that are current enough for a plan.

use crate::ObserveRequest;
use crate::calls::answer::LiveProperties;
use crate::progress::{self, CallKind};
use crate::reads::list_request;
use crate::reads::observe::{Observer, is_unchanged};
use crate::targets::Config;
use formwork_core_model::reserved::NATIVE_IDS;
use formwork_core_model::{
    Json, NativeId, Object, Observation, Row, RowId, SecretSlots, TargetName, TypeRules,
};
use formwork_plugin::CallContext;
use std::collections::BTreeMap;

/// At most one page is requested for this many objects, so a list that confirms nothing adds few calls.
const OBJECTS_PER_PAGE: usize = 8;

/// The maximum page size requested for such a type.
const MAX_PAGE_SIZE: u32 = 1_000;

/// Objects of one type at one target.
type Batch<'r> = BTreeMap<&'r NativeId, (&'r Row, &'r Object)>;

impl Observer {
    /// Observes objects for a plan: by lists where their types allow it, and the rest by reads.
    pub(crate) async fn observe_current(&self, mut request: ObserveRequest) -> BTreeMap<RowId, Observation> {
        let _expected = progress::expect_reads(&request.rows, &*request.types);
        let mut seen = self.confirm_where(&request, |rules| rules.abilities().reads_by_list).await;
        request.rows.retain(|row| !seen.contains_key(&row.id));
        seen.append(&mut self.observe(request, &SecretSlots::new()).await);
        seen
    }

    /// Observes the objects that lists show to be unchanged since their last write.
    pub(crate) async fn confirm(&self, request: &ObserveRequest) -> BTreeMap<RowId, Observation> {
        self.confirm_where(request, |_| true).await
    }

    /// Groups the objects by stack, target and type, and lists each group that is large enough and whose type
    /// `is_listed` accepts. Returns the observations of the objects that are unchanged.
    async fn confirm_where(
        &self,
        request: &ObserveRequest,
        is_listed: fn(&dyn TypeRules) -> bool,
    ) -> BTreeMap<RowId, Observation> {
        let mut batches: BTreeMap<_, Batch<'_>> = BTreeMap::new();
        for row in &request.rows {
            let Some(object) = &row.current else { continue };
            let batch = batches.entry((&row.stack, &object.target, &object.type_name)).or_default();
            batch.insert(&object.native_id, (row, object));
        }
        batches.retain(|(_, _, type_name), batch| {
            batch.len() >= OBJECTS_PER_PAGE
                && request.types.get(type_name).is_some_and(|rules| is_listed(&*rules))
        });
        let mut confirmed = BTreeMap::new();
        if batches.is_empty() {
            return confirmed;
        }
        let _batch = progress::batch(CallKind::Read, []);
        let configs = self.configs(&request.rows, &request.targets, &SecretSlots::new()).await;
        for ((stack, target, type_name), batch) in batches {
            let Some(Ok(config)) = configs.get(&(stack.clone(), target.clone())) else { continue };
            let Some(rules) = request.types.get(type_name) else { continue };
            // Children are listed parent by parent, which saves little.
            if rules.capabilities().list && (rules.parent().is_none() || rules.abilities().reads_by_list) {
                let call = progress::call(CallKind::Read, &target.name);
                let seen = self.confirm_batch(request, &*rules, &target.name, config, batch).await;
                call.end_with(seen.len());
                confirmed.extend(seen.into_iter().map(|seen| (seen.row().clone(), seen)));
            }
        }
        confirmed
    }

    /// Pages through the list of one type at one target, and returns the observations of the batch's objects that it
    /// shows unchanged.
    async fn confirm_batch(
        &self,
        request: &ObserveRequest,
        rules: &dyn TypeRules,
        target: &TargetName,
        config: &Config,
        mut batch: Batch<'_>,
    ) -> Vec<Observation> {
        let mut confirmed = Vec::new();
        let resource_type = rules.schema().type_name.clone();
        let Some(plugin) = self.shared.registry.plugin(&resource_type) else { return confirmed };
        let context = CallContext { trace: request.trace.clone(), ..self.context(0) };
        let client =
            self.client(&*plugin, target, context, rules.capabilities().timeout_millis, request.share);
        let mut list = list_request(&resource_type, config.for_plugin(&*plugin), BTreeMap::new());
        let names_objects = rules.abilities().reads_by_list;
        if names_objects {
            let ids = batch.keys().map(|id| Json::from(id.as_str()));
            list.list_parameters.insert(NATIVE_IDS.to_owned(), ids.collect());
            list.page_size = u32::try_from(batch.len() * 2).unwrap_or(u32::MAX).min(MAX_PAGE_SIZE);
        }
        for _ in 0..batch.len() / OBJECTS_PER_PAGE {
            // The individual reads that follow report the error.
            let Ok(page) = client.page(&list).await else { break };
            let has_more =
                page.next_page_token.is_some() && (names_objects || !page.resource_properties.is_empty());
            for (native_id, properties) in page.resource_properties {
                let Some((row, object)) = batch.remove(&native_id) else { continue };
                let seen = self.present(
                    row,
                    object,
                    LiveProperties { native_id, properties, digests: Vec::new() },
                    &config.redactor,
                );
                if is_unchanged(&seen, object) {
                    confirmed.push(seen);
                }
            }
            if !has_more || batch.is_empty() {
                break;
            }
            list.page_token = page.next_page_token;
        }
        confirmed
    }
}
