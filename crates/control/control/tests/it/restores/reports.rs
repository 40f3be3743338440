//! Every report of an operation agrees with the provider's own log, after failures, cancels and undos.

use super::{Bench, THING, resource, things};
use crate::effects::allow;
use crate::generators::rollback_to;
use crate::world::{World, forma};
use formwork_control::{
    ApplyForma, AuditFilter, AuditKind, CommandQuery, CommandState, CommandView, HistoryFilter, Principal,
    RequestOptions, ResourceUpdate, RollBack, StackFilter, StackStatus, UpdateState,
};
use formwork_core_model::restore::restore_id;
use formwork_core_model::{ErrorCode, Json, OnFailure, OperationErrorCode, OperationId};
use formwork_forma_model::{Forma, wire};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use formwork_store::{ListQuery, Store as _};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use tokio::time::sleep;

const STACKS: [&str; 3] = ["a", "b", "c"];
/// Each label begins with its stack, and is followed by the resource whose name it uses.
const LABELS: [(&str, Option<&str>); 8] = [
    ("a0", None),
    ("a1", Some("a0")),
    ("a2", None),
    ("b0", None),
    ("b1", Some("a0")),
    ("b2", Some("b0")),
    ("c0", None),
    ("c1", Some("c0")),
];
const WRITES: [Operation; 3] = [Operation::Create, Operation::Update, Operation::Delete];

/// A write that the provider has received.
#[derive(Debug)]
struct Write {
    label: String,
    is_delete: bool,
    is_refused: bool,
}

/// The provider's view of one command and its undo.
#[derive(Debug)]
struct Truth {
    writes: Vec<Write>,
    before: Vec<Json>,
    after: Vec<Json>,
}

impl Truth {
    fn has_write(&self, label: &str, is_refused: bool) -> bool {
        self.writes.iter().any(|write| write.label == label && write.is_refused == is_refused)
    }

    fn has_call(&self, label: &str) -> bool {
        self.writes.iter().any(|write| write.label == label)
    }

    fn is_changed(&self, label: &str) -> bool {
        objects_of(&self.before, label) != objects_of(&self.after, label)
    }

    /// Whether a resource has an object that is new, or has new properties.
    fn is_written(&self, label: &str) -> bool {
        objects_of(&self.after, label).into_iter().any(|object| !self.before.contains(object))
    }
}

fn objects_of<'a>(objects: &'a [Json], label: &str) -> Vec<&'a Json> {
    objects.iter().filter(|object| object["name"].as_str().unwrap().starts_with(label)).collect()
}

/// A project that is edited at random.
struct Project {
    bench: Bench,
    random: u64,
    /// The name and the value of each declared resource.
    declared: BTreeMap<&'static str, (String, String)>,
    /// Whether each scripted answer is a refusal. An answer stays until a call takes it.
    script: BTreeMap<(String, String), VecDeque<bool>>,
    succeeded: Vec<OperationId>,
}

impl Project {
    fn below(&mut self, limit: usize) -> usize {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.random >> 33).unwrap() % limit
    }

    /// Creates, updates, replaces and removes some resources. The first of each stack stays.
    fn edit(&mut self, round: usize) {
        for (label, _) in LABELS {
            let first = (format!("{label}-{round}"), round.to_string());
            let choice = self.below(8);
            let (name, value) = self.declared.entry(label).or_insert_with(|| first.clone());
            match choice {
                0 | 1 => *value = first.1,
                2 => *name = first.0,
                3 if !label.ends_with('0') => drop(self.declared.remove(label)),
                _ => {}
            }
        }
    }

    fn script(&mut self, how: &How) {
        let label = LABELS[self.below(LABELS.len())].0;
        for operation in WRITES {
            let answers = self.script.entry((format!("{operation:?}"), label.to_owned())).or_default();
            if answers.is_empty() {
                answers.push_back(matches!(how, How::Refuse(..)));
                self.bench.world.provider.next(operation, label, how.clone());
            }
        }
    }

    /// The request of `apply --all`, with a file for each stack.
    fn request(&self) -> ApplyForma {
        let file = |stack: &str| {
            let mut declared = forma(stack, 0);
            for (label, used) in LABELS.into_iter().filter(|(label, _)| label.starts_with(stack)) {
                let Some((name, value)) = self.declared.get(label) else { continue };
                let uses = used.map_or(json!("nothing"), |used| {
                    json!({ "$res": true, "$label": used, "$type": THING, "$stack": used[..1], "$property": "name" })
                });
                let thing = resource(stack, label, &json!({ "name": name, "value": value, "uses": uses }));
                declared["Resources"].as_array_mut().unwrap().push(thing);
            }
            (
                format!("{stack}.pkl"),
                wire::from_json(declared, &self.bench.world.project).unwrap(),
                Vec::new(),
            )
        };
        World::reconciling(Forma::merge(STACKS.into_iter().map(file).collect()).unwrap())
    }

    /// Starts an apply or a rollback. Returns its operation, unless it is refused or has nothing to do.
    async fn start(&mut self) -> Option<OperationId> {
        let choice = self.below(7);
        let earlier = self.below(self.succeeded.len().max(1));
        let World { control, admin, .. } = &self.bench.world;
        if let Some(to) = self.succeeded.get(earlier).filter(|_| choice == 0) {
            let request = RollBack { stack: "c".to_owned(), ..rollback_to(to.clone()) };
            return control.formae.roll_back(admin, &request).await.ok()?.operation;
        }
        let request = ApplyForma {
            on_failure: if choice == 1 { OnFailure::RollBack } else { OnFailure::Continue },
            options: RequestOptions {
                restores: matches!(choice, 2 | 3),
                force: true,
                ..RequestOptions::default()
            },
            ..self.request()
        };
        control.formae.apply(admin, request).await.ok()?.operation
    }

    /// Runs one command with its faults, to the end of its restore.
    async fn run(&mut self) -> Option<(OperationId, Truth)> {
        let fault = self.below(4);
        match fault {
            0 => self.script(&How::Slow(Duration::from_secs(5))),
            1 | 2 => self.script(&How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned())),
            _ => {}
        }
        let provider = self.bench.world.provider.clone();
        let earlier_calls = provider.received().len();
        let before = provider.objects().into_values().collect();
        let id = self.start().await?;
        let World { control, admin, .. } = &self.bench.world;
        if fault == 0 {
            sleep(Duration::from_secs(1)).await;
            control.operations.cancel(admin, &id, false).await.unwrap();
        }
        control.operations.wait(&id).await.unwrap();
        if control.instance.restore_report(&id).await.unwrap().is_some() {
            self.bench.report(&id).await;
        }
        let mut writes = Vec::new();
        for call in provider.received().into_iter().skip(earlier_calls) {
            if WRITES.contains(&call.operation) {
                let answers = self.script.get_mut(&(format!("{:?}", call.operation), call.label.clone()));
                let is_refused = answers.and_then(VecDeque::pop_front).unwrap_or(false);
                writes.push(Write {
                    label: call.label,
                    is_delete: call.operation == Operation::Delete,
                    is_refused,
                });
            }
        }
        Some((id, Truth { writes, before, after: provider.objects().into_values().collect() }))
    }

    /// Whether the objects of a stack are as declared. One that was replaced may remain.
    fn is_as_declared(&self, stack: &str, objects: &[Json]) -> bool {
        LABELS.into_iter().filter(|(label, _)| label.starts_with(stack)).all(|(label, _)| {
            let own = objects_of(objects, label);
            self.declared.get(label).is_none_or(|(name, value)| {
                own.iter().any(|object| object["name"] == *name && object["value"] == *value)
            })
        })
    }
}

impl Bench {
    async fn status(&self, caller: &Principal, id: &OperationId) -> Option<CommandView> {
        self.world.control.operations.command(caller, id).await.ok()
    }

    async fn history(&self, caller: &Principal, query: &str, filter: HistoryFilter) -> Vec<CommandView> {
        let asked =
            CommandQuery { project_id: None, query: Some(query.to_owned()).filter(|text| !text.is_empty()) };
        let found = self.world.control.history.commands(caller, &asked, &filter, 50).await;
        found.map_or_default(|list| list.commands)
    }

    async fn failed_stacks(&self) -> Vec<String> {
        let filter = StackFilter { status: Some(StackStatus::Failed), ..StackFilter::default() };
        let page = self.world.control.overview.stack_page(&self.world.admin, &filter, 10, 0).await.unwrap();
        page.items.into_iter().map(|stack| stack.name).collect()
    }
}

/// The states that a command lists for a resource.
fn states(command: &CommandView, label: &str) -> BTreeSet<UpdateState> {
    let updates = command.updates.iter().flatten();
    updates.filter(|update| update.is_listed && update.label == label).map(|update| update.state).collect()
}

/// A command with its steps, for the message of a failed check.
fn summary(command: &CommandView) -> String {
    let step = |update: &ResourceUpdate| {
        let ResourceUpdate { operation, label, state, is_listed, message, error, .. } = update;
        format!("  {operation} {label} {state:?} listed={is_listed} {message:?} {error:?}")
    };
    let steps: Vec<String> = command.updates.iter().flatten().map(step).collect();
    format!("{} {:?} {:?}\n{}", command.name, command.state, command.stacks, steps.join("\n"))
}

/// The listed states and the counts agree with the provider's log.
fn check_resources(command: &CommandView, restore: Option<&CommandView>, truth: &Truth, context: &str) {
    use UpdateState::{Failed, Success, Undone};
    for (label, _) in LABELS {
        let own = states(command, label);
        let mut updates = command.updates.iter().flatten().filter(|update| update.label == label);
        let is_state_only = updates.any(|update| matches!(update.operation, "forget" | "record"));
        let context = format!("`{label}` in {context}");
        if own.contains(&Success) || own.contains(&Undone) {
            assert!(truth.has_write(label, false) || is_state_only, "nothing was written: {context}");
        } else {
            assert!(!truth.is_changed(label), "a change is not listed: {context}");
        }
        if own.contains(&Undone) && !own.contains(&Success) {
            assert!(!truth.is_changed(label), "it was not undone: {context}");
        }
        if own.contains(&Failed) {
            assert!(truth.has_write(label, true), "no call has failed: {context}");
        } else if truth.has_write(label, true) {
            let mut updates = command.updates.iter().flatten().filter(|update| update.label == label);
            let has_failed_undo = updates.any(|update| update.message.is_some())
                || restore.is_some_and(|restore| states(restore, label).contains(&Failed));
            assert!(has_failed_undo, "a failure is not listed: {context}");
        }
    }
    let counted: usize = ["create", "update", "replace"]
        .iter()
        .filter_map(|action| command.changes.resources.get(*action))
        .sum();
    let sent = truth.writes.iter().filter(|write| !write.is_refused && !write.is_delete);
    let sent = sent.map(|write| &write.label).collect::<BTreeSet<_>>().len();
    let has_undo =
        restore.is_some() || command.updates.iter().flatten().any(|update| update.message.is_some());
    // A write may have left an object as it was, so the objects alone do not tell how many were not undone.
    let least =
        if has_undo { LABELS.iter().filter(|(label, _)| truth.is_written(label)).count() } else { sent };
    assert!(
        (least..=sent).contains(&counted),
        "{counted} writes are counted, not {least} to {sent}: {context}"
    );
}

/// The history, its filters and the overview agree with the status of the newest command.
async fn check_lists(bench: &Bench, command: &CommandView, context: &str) {
    let admin = &bench.world.admin;
    let query = format!("status:{}", command.state.as_str());
    let listed = bench.history(admin, &query, HistoryFilter::default()).await.remove(0);
    let facts = |view: &CommandView| (view.record.id.clone(), view.stacks.clone(), view.changes.clone());
    assert_eq!(facts(&listed), facts(command), "the history of {context}");

    let mut counted = 0;
    for (stack, state) in &command.stacks {
        let filter = HistoryFilter { stack: Some(stack.clone()), ..HistoryFilter::default() };
        let part = bench.history(admin, "", filter).await.remove(0);
        assert_eq!((&part.record.id, part.state), (&command.record.id, *state), "`{stack}` in {context}");
        counted += part.changes.resources.values().sum::<usize>();
    }
    assert_eq!(counted, command.changes.resources.values().sum::<usize>(), "the parts of {context}");

    let failed = bench.failed_stacks().await;
    for stack in bench.world.control.overview.stacks(admin, None).await.unwrap() {
        let Some(state) = command.stacks.get(&stack.name) else { continue };
        let last = stack.last_operation.unwrap();
        assert_eq!(
            (last.command.as_str(), last.state.as_str()),
            (command.name, state.as_str()),
            "the overview of {context}"
        );
        assert_eq!(
            failed.contains(&stack.name),
            *state == CommandState::Failed,
            "`{}` in {context}",
            stack.name
        );
    }
}

/// A reader of the stack `b` sees its part, and nothing else.
async fn check_part(bench: &Bench, command: &CommandView, context: &str) {
    let reader = bench.world.caller("reader", &[allow("stacks:ListStacks", "stack:b")]);
    let Some(part) = bench.status(&reader, &command.record.id).await else {
        assert!(!command.stacks.contains_key("b"), "it is hidden: {context}");
        return;
    };
    assert_eq!(Vec::from_iter(&part.stacks), [(&"b".to_owned(), &command.stacks["b"])], "{context}");
    for (label, _) in LABELS {
        let expected = if label.starts_with('b') { states(command, label) } else { BTreeSet::new() };
        assert_eq!(states(&part, label), expected, "`{label}` in the part of {context}");
    }
    let hidden = HistoryFilter { stack: Some("a".to_owned()), ..HistoryFilter::default() };
    assert!(bench.history(&reader, "", hidden).await.is_empty(), "{context}");
    assert!(bench.history(&reader, "stack:a", HistoryFilter::default()).await.is_empty(), "{context}");
}

/// `OUTCOMES_SEED` runs one seed in place of the usual ones.
#[tokio::test(start_paused = true)]
async fn every_report_agrees_with_the_log_of_the_provider() {
    let mut seen = BTreeSet::new();
    let only: Option<u64> = std::env::var("OUTCOMES_SEED").ok().map(|seed| seed.parse().unwrap());
    for seed in only.map_or(0..8, |seed| seed..seed + 1) {
        let mut project = Project {
            bench: Bench::new().await,
            random: seed,
            declared: BTreeMap::new(),
            script: BTreeMap::new(),
            succeeded: Vec::new(),
        };
        for round in 0..10 {
            project.edit(round);
            let Some((id, truth)) = Box::pin(project.run()).await else { continue };
            let bench = &project.bench;
            let admin = &bench.world.admin;
            let command = bench.status(admin, &id).await.unwrap();
            let restore = bench.status(admin, &restore_id(&id)).await;
            let undo = restore.as_ref().map_or_default(summary);
            let context = format!("seed {seed}, round {round}:\n{}\n{undo}\n{truth:?}", summary(&command));

            check_resources(&command, restore.as_ref(), &truth, &context);
            for (stack, state) in &command.stacks {
                let has_refusal =
                    truth.writes.iter().any(|write| write.is_refused && write.label.starts_with(stack));
                match state {
                    CommandState::Failed => assert!(has_refusal, "`{stack}` has not failed: {context}"),
                    CommandState::Canceled => assert_eq!(command.state, *state, "`{stack}` in {context}"),
                    CommandState::Success if command.name == "apply" => {
                        assert!(
                            project.is_as_declared(stack, &truth.after),
                            "`{stack}` is not finished: {context}"
                        );
                    }
                    _ => {}
                }
                seen.insert(format!("{} {state:?}", command.name));
            }
            for (label, _) in LABELS {
                let stack = Some(label[..1].to_owned());
                let filter =
                    HistoryFilter { stack, resource: Some(label.to_owned()), ..HistoryFilter::default() };
                let is_listed = bench.history(admin, "", filter).await.iter().any(|own| own.record.id == id);
                let mut updates = command.updates.iter().flatten().filter(|update| update.label == label);
                if !updates.any(|update| matches!(update.operation, "forget" | "record")) {
                    assert_eq!(is_listed, truth.has_call(label), "the history of `{label}` in {context}");
                }
                seen.extend(states(&command, label).iter().map(|state| format!("{state:?}")));
            }
            if let Some(restore) = &restore {
                let is_back = LABELS.iter().all(|(label, _)| !truth.is_changed(label));
                assert!(is_back || restore.state == CommandState::Failed, "an incomplete restore: {context}");
                seen.insert(format!("{} {:?}", restore.name, restore.state));
            }
            Box::pin(check_lists(bench, restore.as_ref().unwrap_or(&command), &context)).await;
            Box::pin(check_part(bench, &command, &context)).await;
            if command.state == CommandState::Success && command.stacks.contains_key("c") {
                project.succeeded.push(id);
            }
        }
    }
    let stacks = [
        "apply Failed",
        "apply Skipped",
        "apply Canceled",
        "apply Undone",
        "rollback Success",
        "restore Success",
        "restore Failed",
    ];
    for expected in stacks.into_iter().chain(["Undone", "Rejected", "Canceled", "NotStarted"]) {
        assert!(only.is_some() || seen.contains(expected), "no run has `{expected}`: {seen:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_state_of_an_ended_restore_includes_the_result_of_its_reads() {
    let bench = Bench::with(things("a=1")).await;
    let World { control, admin, provider, .. } = &bench.world;
    bench.refuse(Operation::Create, "bad");
    provider.next(Operation::Update, "a", How::Slow(Duration::from_secs(1)));
    provider.next(Operation::Update, "a", How::Slow(Duration::from_secs(10)));
    let restore = restore_id(&bench.start(super::with_bad(things("a=2"))).await);
    sleep(Duration::from_secs(5)).await;
    provider.next(Operation::Read, "a", How::Slow(Duration::from_secs(10)));
    control.operations.wait(&restore).await.unwrap();
    sleep(Duration::from_secs(1)).await;
    bench.world.put("a", "edited");

    assert_eq!(bench.status(admin, &restore).await.unwrap().state, CommandState::Failed);
}

#[tokio::test(start_paused = true)]
async fn a_failed_stack_recovers_with_an_apply_that_finds_it_as_declared() {
    let bench = Bench::with(things("a=1")).await;
    let World { control, admin, .. } = &bench.world;
    bench.refuse(Operation::Update, "a");
    let applied = control.formae.apply(admin, bench.world.request(things("a=2"))).await.unwrap();
    control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    assert_eq!(bench.failed_stacks().await, ["app"]);

    sleep(Duration::from_secs(1)).await;
    bench.world.apply(things("a=1")).await.unwrap();

    assert!(bench.failed_stacks().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn webhooks_count_the_changes_that_were_made_and_call_an_incomplete_restore_failed() {
    for (is_protected, expected) in
        [(false, "Succeeded: restore of app (2 delete)"), (true, "Failed: restore of app (1 delete)")]
    {
        let bench = Bench::with(things("old=1")).await;
        let World { control, admin, .. } = &bench.world;
        let webhook =
            json!({ "name": "w", "url": "https://hooks.invalid", "events": ["stacks.operation.*"] });
        control.resources.create(admin, &"webhook".into(), webhook).await.unwrap();
        let mut after = things("old=1 a=1 b=1");
        after["Resources"][2]["Protect"] = is_protected.into();

        bench.fail(after).await;

        let deliveries = bench.store.reader().objects(&ListQuery::of_type("webhook_delivery")).await.unwrap();
        let summaries =
            deliveries.items.iter().map(|own| own.doc["system"]["body"]["data"]["summary"].as_str().unwrap());
        let mut summaries: Vec<_> = summaries.map(|summary| summary.split(", by").next().unwrap()).collect();
        summaries.sort_unstable();
        assert_eq!(summaries, ["Failed: apply of app (2 create)", expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_part_of_an_operation_gives_neither_its_plan_nor_its_events_nor_the_right_to_cancel() {
    let bench = Bench::new().await;
    let World { control, admin, provider, .. } = &bench.world;
    provider.next(Operation::Create, "a", How::Slow(Duration::from_secs(5)));
    let id = bench.start(things("a=1 other/b=1")).await;
    let owner = bench.world.caller("owner", &[allow("stacks:*", "stack:app")]);

    assert_eq!(bench.status(&owner, &id).await.unwrap().stacks.into_keys().collect::<Vec<_>>(), ["app"]);
    assert_eq!(control.history.plan(&owner, &id).await.unwrap_err().code, ErrorCode::Forbidden);
    assert!(control.operations.progress(&owner, &id, 0, 10).await.is_err());
    assert!(control.operations.cancel(&owner, &id, false).await.is_err());

    control.operations.cancel(admin, &id, false).await.unwrap();
    let cancels = AuditFilter {
        kind: Some(AuditKind::Cancel),
        stack: Some("app".to_owned()),
        ..AuditFilter::default()
    };
    assert_eq!(control.audit_log.events(admin, None, &cancels, 10).await.unwrap().items.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_reads_of_the_history_and_the_overview_do_not_grow_with_the_operations() {
    let mut costs = Vec::new();
    let bench = Bench::new().await;
    let World { control, admin, .. } = &bench.world;
    // The history reads 200 operations at a time.
    for versions in [0..201, 201..240] {
        for version in versions {
            bench.world.apply(things(&format!("a={version}"))).await.unwrap();
        }
        let before = bench.store.reads();
        assert_eq!(bench.history(admin, "", HistoryFilter::default()).await.len(), 50);
        assert_eq!(control.overview.stacks(admin, None).await.unwrap().len(), 1);
        costs.push(bench.store.reads() - before);
    }
    assert_eq!(costs[0], costs[1]);
}
