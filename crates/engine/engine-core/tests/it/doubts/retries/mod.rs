//! The retry contract: which failures are retried, and who owns an object that already exists.

use crate::doubts::certainty;
use crate::support::{Provider, Reply, Run, World};
use formwork_core_model::{
    Action, Certainty, LookupRule, OperationErrorCode as Code, OperationStatus, Path, RetryRule, RowRef,
};
use formwork_engine_core::{Input, Limits, TypeLimits};
use serde_json::json;

const RETRIED: [Code; 3] = [Code::Throttling, Code::ServiceUnavailable, Code::NotStabilized];

fn lookups() -> [LookupRule; 3] {
    [LookupRule::None, LookupRule::Token, LookupRule::ByUnique(vec![Path::of(["name"])])]
}

fn creating(lookup: LookupRule) -> World {
    let mut world = World::new().with(|found| found.lookup = lookup);
    world.create("a", &[]);
    world
}

fn create(lookup: LookupRule, replies: &[Reply]) -> Run {
    creating(lookup).run(Provider::default().on("a", "create", replies))
}

/// An update or a delete of a type with no lookup and no token.
fn change(verb: &'static str, replies: &[Reply]) -> (World, Provider) {
    let mut world = World::new().with(|found| found.lookup = LookupRule::None);
    let row = world.existing("a", json!({"size": 1}));
    match verb {
        "update" => world.update("a", &row, json!({"size": 2}), &[]),
        _ => world.delete("a", &row, &[]),
    };
    let provider = Provider::from_world(&world).on("a", verb, replies);
    (world, provider)
}

fn failure_code(run: &Run) -> String {
    run.row("a").failure.as_ref().expect("it failed").code.clone()
}

#[test]
fn a_create_is_retried_after_each_retriable_code() {
    for lookup in lookups() {
        let run = create(lookup.clone(), &RETRIED.map(Reply::Fail));
        assert_eq!(run.status(), (OperationStatus::Succeeded, None), "{lookup:?}");
        assert_eq!((run.provider.attempts.len(), run.provider.objects.len()), (4, 1), "{lookup:?}");
    }
}

#[test]
fn a_create_that_runs_out_of_attempts_has_failed_and_is_not_unknown() {
    for (lookup, code) in lookups().into_iter().flat_map(|lookup| RETRIED.map(|code| (lookup.clone(), code)))
    {
        let run = create(lookup, &vec![Reply::Fail(code); 20]);
        assert_eq!(run.provider.attempts.len(), Limits::default().attempts as usize);
        assert_eq!((failure_code(&run).as_str(), &run.row("a").intent), (code.as_str(), &None));
    }
}

#[test]
fn a_lookup_comes_before_the_retry() {
    let by_name = LookupRule::ByUnique(vec![Path::of(["name"])]);
    let run = create(by_name, &[Reply::EffectThenFail(Code::ServiceUnavailable)]);
    assert_eq!(run.status(), (OperationStatus::Succeeded, None));
    assert_eq!(run.provider.attempts.len(), 1);
    assert!(run.now.since(run.provider.attempts[0].1) < 5_000, "an answered call's deadline is not awaited");
}

#[test]
fn a_create_that_may_have_happened_is_never_sent_again_blindly() {
    let accepted = Reply::SlowThenFail(1, Code::ServiceUnavailable);
    for reply in [Reply::Lost, Reply::Fail(Code::InternalFailure), accepted] {
        let run = create(LookupRule::None, std::slice::from_ref(&reply));
        assert_eq!((failure_code(&run).as_str(), run.provider.attempts.len()), ("OUTCOME_UNKNOWN", 1));
        assert!(run.row("a").intent.is_some(), "{reply:?}");
    }
}

#[test]
fn a_type_that_is_never_retried_is_called_once() {
    for (lookup, code) in lookups().into_iter().flat_map(|lookup| RETRIED.map(|code| (lookup.clone(), code)))
    {
        let world = creating(lookup).with(|found| found.retry = RetryRule::Never);
        let run = world.run(Provider::default().on("a", "create", &[Reply::Fail(code)]));
        assert_eq!((failure_code(&run).as_str(), run.provider.attempts.len()), (code.as_str(), 1));

        let (world, provider) = change("update", &[Reply::Fail(code)]);
        assert_eq!(
            world.with(|found| found.retry = RetryRule::Never).run(provider).provider.attempts.len(),
            1
        );
    }
}

#[test]
fn updates_and_deletes_are_retried_without_waiting_for_a_deadline() {
    for verb in ["update", "delete"] {
        let codes = [Code::ServiceUnavailable, Code::Throttling, Code::NotStabilized];
        let (world, provider) = change(verb, &codes.map(Reply::Fail));
        let run = world.run(provider);
        assert_eq!(run.status(), (OperationStatus::Succeeded, None), "{verb}");
        assert_eq!(run.provider.attempts.len(), 4, "{verb}");
        assert!(run.now.since(run.provider.attempts[0].1) < 5_000, "{verb}");
    }
}

#[test]
fn an_update_that_never_succeeds_may_have_changed_its_object() {
    let (world, provider) = change("update", &vec![Reply::Fail(Code::NotStabilized); 20]);
    assert_eq!(certainty(&world.run(provider.clone()), "a"), Some(Certainty::Uncertain));

    let mut canceled = Run::begin(&world, provider);
    canceled.later(50, Input::Cancel { force: false });
    canceled.finish();
    assert_eq!(canceled.provider.attempts.len(), 1);
    assert_eq!(certainty(&canceled, "a"), Some(Certainty::Uncertain));
}

#[test]
fn an_object_that_already_exists_is_not_ours_whoever_named_it() {
    let named = [
        Reply::FailLeaving(Code::AlreadyExists, "theirs"),
        Reply::NamedThenFail("theirs", Code::AlreadyExists),
    ];
    for (lookup, reply) in
        lookups().into_iter().flat_map(|lookup| named.clone().map(|reply| (lookup.clone(), reply)))
    {
        let run = create(lookup, &[Reply::Fail(Code::Throttling), reply]);
        assert_eq!(failure_code(&run), "ALREADY_EXISTS");
        assert!(!run.row("a").is_live(), "so that no destroy deletes it");
        assert!(run.provider.objects.contains_key("theirs"), "the rollback leaves it");
    }
}

#[test]
fn already_exists_after_an_unknown_attempt_is_unknown() {
    let mut replies = vec![Reply::FailLeaving(Code::AlreadyExists, "theirs"); 20];
    replies[0] = Reply::Lost;
    let run = create(LookupRule::Token, &replies);
    assert_eq!((failure_code(&run).as_str(), &run.row("a").current), ("OUTCOME_UNKNOWN", &None));
    assert!(run.provider.objects.contains_key("theirs"));
}

/// The next operation, which only resolves the intent that a run left open.
fn resolving(run: &Run) -> Run {
    let mut next = World::new().with(|found| found.lookup = LookupRule::None);
    next.rows.push(run.row("a").clone());
    next.add("a", RowRef::Existing(run.row("a").id.clone()), Action::Resolve, &[]);
    next.run(run.provider.clone())
}

#[test]
fn a_later_operation_that_hears_already_exists_does_not_take_the_named_object() {
    let provider =
        Provider::default().on("a", "create", &[Reply::NamedThenFail("theirs", Code::AlreadyExists)]);
    let mut first = Run::begin(&creating(LookupRule::None), provider);
    first.later(50, Input::Cancel { force: true });
    first.finish();
    assert!(first.row("a").intent.is_some());
    assert!(!resolving(&first).row("a").is_live());
}

#[test]
fn later_operations_repeat_the_original_message_and_name_the_resource() {
    let first = create(LookupRule::None, &[Reply::Fail(Code::InternalFailure)]);
    let third = resolving(&resolving(&first));
    let failure = third.row("a").failure.as_ref().expect("it failed");
    assert_eq!(failure.message, "Whether `a` was created is not known: provider says INTERNAL_FAILURE");
    assert_eq!(failure.meta, Some(json!({"unknown_outcome": "a"})));
}

fn limited(limits: TypeLimits, replies: &[Reply]) -> Run {
    let mut run = Run::begin(&creating(LookupRule::None), Provider::default().on("a", "create", replies));
    run.operation.set_type_limits("thing".into(), limits);
    run.finish();
    run
}

#[test]
fn polls_back_off_and_end_at_the_limit_of_their_type() {
    for (limit, minutes) in [(None, 30), (Some(2 * 3_600_000), 120)] {
        let run =
            limited(TypeLimits { poll_millis: limit, ..TypeLimits::default() }, &[Reply::Slow(100_000)]);
        assert_eq!(run.now.since(run.provider.attempts[0].1) / 60_000, minutes);
        assert!(u64::from(run.provider.polls) < 25 + minutes * 3, "{} polls", run.provider.polls);
        assert_eq!(failure_code(&run), "OUTCOME_UNKNOWN");
    }
}

#[test]
fn a_type_may_have_more_attempts() {
    let limits = TypeLimits { attempts: Some(10), ..TypeLimits::default() };
    let run = limited(limits, &vec![Reply::Fail(Code::NotStabilized); 9]);
    assert_eq!(run.status(), (OperationStatus::Succeeded, None));
}

#[test]
fn the_pause_that_a_failure_asks_for_is_kept_up_to_ten_minutes() {
    for (code, (asked, waited)) in
        RETRIED.into_iter().flat_map(|code| [(code, (8, 8)), (code, (u64::MAX, 600))])
    {
        let replies = [Reply::Advised(0, code, json!({"retry_after_seconds": asked}))];
        let changes = ["update", "delete"]
            .map(|verb| change(verb, &replies))
            .map(|(world, provider)| world.run(provider));
        for run in changes.into_iter().chain(lookups().map(|lookup| create(lookup, &replies))) {
            assert_eq!(run.status(), (OperationStatus::Succeeded, None), "{code}");
            let [(_, first), (_, second)] = run.provider.attempts[..] else { panic!("two attempts") };
            // After an unknown outcome the pause precedes the lookup, and the usual back-off follows it.
            let seconds = second.since(first) / 1_000;
            assert!((waited..waited + 5).contains(&seconds), "{code}: {seconds} s, not {waited}");
        }
    }
}

#[test]
fn a_failure_without_effect_gets_the_attempts_that_it_asks_for_and_leaves_nothing_uncertain() {
    let advice = json!({"no_effect": true, "max_attempts": 16});
    let replies = vec![Reply::Advised(0, Code::ServiceUnavailable, advice); 20];
    let (world, provider) = change("update", &replies);
    let run = world.run(provider);
    assert_eq!((run.provider.attempts.len(), certainty(&run, "a")), (16, Some(Certainty::Certain)));
    assert!((90_000..190_000).contains(&run.now.since(run.provider.attempts[0].1)));
    assert_eq!(create(LookupRule::Token, &replies[..15]).status(), (OperationStatus::Succeeded, None));
}

#[test]
fn an_accepted_create_that_ended_without_effect_is_sent_again() {
    for code in RETRIED {
        let ended = Reply::Advised(2, code, json!({"no_effect": true}));
        let run = create(LookupRule::None, std::slice::from_ref(&ended));
        assert_eq!(run.status(), (OperationStatus::Succeeded, None), "{code}");
        assert_eq!((run.provider.attempts.len(), run.provider.objects.len()), (2, 1), "{code}");

        let run = create(LookupRule::None, &vec![ended; 20]);
        assert_eq!((failure_code(&run).as_str(), &run.row("a").intent), (code.as_str(), &None));
    }
    let unsure = Reply::Advised(1, Code::InternalFailure, json!({"no_effect": true}));
    assert_eq!(failure_code(&create(LookupRule::None, &[unsure])), "OUTCOME_UNKNOWN");
}
