//! What random formae found once, as small as it could be made, each with the law that it broke.

use formwork_metamorphic::{
    Declaration, Declared, Key, Pair, Service, Sort, Stage, Text, Value, declared, pair, run,
};
use tokio::runtime::{Builder, Runtime};

fn life() -> std::io::Result<Runtime> {
    Builder::new_current_thread().enable_all().start_paused(true).build()
}

fn key(sort: Sort, slot: u8) -> Key {
    Key { sort, slot }
}

fn service(slot: u8, service: Service) -> Declared {
    Declared { service: Some(Box::new(service)), ..declared(key(Sort::Service, slot)) }
}

/// That all laws hold of one forma applied over another.
fn holds(first: Vec<Declared>, second: Vec<Declared>) {
    holds_of(1, [0, 0], first, second);
}

/// The same where it depends on the tokens of the targets, and on what the seed says is interrupted, and when.
fn holds_of(seed: u64, tokens: [u8; 2], first: Vec<Declared>, second: Vec<Declared>) {
    let of = |resources| Declaration { tokens, resources };
    let stage = Stage::set(life).expect("a stage");
    let pair = Pair { seed, first: of(first), second: of(second) };
    if let Err(broken) = run(&stage, &pair) {
        panic!("{broken}");
    }
}

#[test]
fn what_is_declared_in_another_order_is_the_same() {
    let both = || vec![declared(key(Sort::Named, 0)), declared(key(Sort::Named, 1))];
    holds(both(), both().into_iter().rev().collect());
}

/// The run knew a secret that an observation for the plan did not, and took what it made of it for a change.
#[test]
fn a_clear_value_that_is_a_secret_elsewhere_is_no_drift() {
    let named = key(Sort::Named, 1);
    let needs = |slot| service(slot, Service { runs_on: Some(named), ..Service::default() });
    let tells = Service { text: Some(Text::Name(named)), ..Service::default() };
    holds(
        vec![declared(named), service(0, tells), needs(1)],
        vec![declared(named), service(0, Service::default())],
    );
}

/// What it is reached through went first, and was refused since its stack is another one.
#[test]
fn what_is_reached_through_another_stack_goes_after_it() {
    let named = Declared { stack: 1, ..declared(key(Sort::Named, 1)) };
    let behind = Service { behind: Some(named.key), ..Service::default() };
    holds(vec![named.clone()], vec![named, service(2, behind)]);
}

/// The label was taken by the row at the other target, so that the plan always seemed to be outdated.
#[test]
fn a_resource_moves_to_another_target() {
    let at = |target| Declared { target, ..declared(key(Sort::Named, 1)) };
    holds(vec![at(0)], vec![at(1)]);
}

/// A crash made the targets of what goes unknown.
#[test]
fn what_goes_is_reached_after_a_crash() {
    holds(vec![declared(key(Sort::Resource, 0))], vec![declared(key(Sort::Named, 1))]);
}

/// The old parent was to go while a child of another stack was still in it.
#[test]
fn an_old_parent_goes_after_its_children_in_other_stacks() {
    let resource = |version| Declared { stack: 1, version, ..declared(key(Sort::Resource, 0)) };
    let child = Declared { parent: Some(key(Sort::Resource, 0)), ..declared(key(Sort::Child, 0)) };
    holds(vec![resource(0), child.clone()], vec![resource(1), child]);
}

/// What follows a parent that is made anew had to go before it, and went after it.
#[test]
fn what_is_in_a_moved_parent_goes_before_it() {
    let resource = |stack| Declared { stack, ..declared(key(Sort::Resource, 0)) };
    let child = Declared { parent: Some(key(Sort::Resource, 0)), ..declared(key(Sort::Child, 2)) };
    let grand_child = Declared { parent: Some(child.key), ..declared(key(Sort::GrandChild, 0)) };
    let all = |stack| vec![resource(stack), child.clone(), grand_child.clone()];
    holds(all(0), all(1));
}

/// A mutable reference that certainly changes is no reason to replace what a create-only one may change.
#[test]
fn what_changes_beside_what_cannot_is_an_update() {
    let resource = declared(key(Sort::Resource, 0));
    let child = |tier| Declared { parent: Some(resource.key), tier, ..declared(key(Sort::Child, 1)) };
    let within = |slot, value| Declared {
        parent: Some(key(Sort::Child, 1)),
        value,
        ..declared(key(Sort::GrandChild, slot))
    };
    holds(
        vec![resource.clone(), child(None), within(1, None)],
        vec![
            resource.clone(),
            child(Some(2)),
            within(0, None),
            within(1, Some(Text::Id(key(Sort::GrandChild, 0)))),
        ],
    );
}

/// What a call that was cut off had done already was called drift.
#[test]
fn what_the_forma_says_already_is_no_drift() {
    let plain = Declared { value: Some(Text::Plain(1)), ..declared(key(Sort::Resource, 0)) };
    let password = Some(Value { number: 3, opaque: true, once: false });
    holds(vec![plain], vec![Declared { password, ..declared(key(Sort::Resource, 0)) }]);
}

/// What one is reached through can't go before it where it needs something that is in that: all waited for each other.
#[test]
fn what_is_reached_through_what_it_needs_goes_first() {
    let resource = declared(key(Sort::Resource, 0));
    let child = Declared { parent: Some(resource.key), ..declared(key(Sort::Child, 0)) };
    let grand_child = Declared { parent: Some(child.key), ..declared(key(Sort::GrandChild, 1)) };
    let named = Declared { value: Some(Text::Id(grand_child.key)), ..declared(key(Sort::Named, 1)) };
    let both = |behind, uses, text| Service { behind: Some(behind), uses, text, ..Service::default() };
    let far = service(1, both(resource.key, Some(named.key), None));
    let near = service(2, both(child.key, None, Some(Text::Id(grand_child.key))));
    holds(Vec::new(), vec![resource, child, grand_child, named, far, near]);
}

/// What it is reached through is part of what it needs at run time, and went first.
#[test]
fn what_is_needed_at_run_time_goes_after_its_user() {
    let resource = declared(key(Sort::Resource, 2));
    let child = Declared { parent: Some(resource.key), ..declared(key(Sort::Child, 0)) };
    let grand_child = Declared { parent: Some(child.key), ..declared(key(Sort::GrandChild, 2)) };
    let user = Service { behind: Some(grand_child.key), runs_on: Some(child.key), ..Service::default() };
    holds(Vec::new(), vec![resource, child, grand_child, service(0, user)]);
}

/// An id that stood in a secret of another was taken for a secret itself, and nobody could refer to it any more.
#[test]
fn an_id_that_is_put_into_a_secret_stays_an_id() {
    let resource = |tier| Declared { tier, ..declared(key(Sort::Resource, 1)) };
    let tells = Service { text: Some(Text::Id(key(Sort::Resource, 1))), ..Service::default() };
    let behind = Service { behind: Some(key(Sort::Resource, 1)), ..Service::default() };
    holds(
        vec![resource(None), service(2, tells)],
        vec![resource(Some(1)), service(0, behind), service(2, Service::default())],
    );
}

/// It was deleted before what is in it, since that waits for what it was reached through in another stack.
#[test]
fn what_is_in_a_replaced_parent_goes_before_it_and_after_its_user_elsewhere() {
    let resource = key(Sort::Resource, 2);
    let child = key(Sort::Child, 1);
    let grand_child = key(Sort::GrandChild, 0);
    let user = || Declared { stack: 1, target: 1, ..service(0, Service::default()) };
    let behind = Service { behind: Some(grand_child), ..Service::default() };
    holds(
        vec![
            Declared { stack: 1, ..declared(resource) },
            Declared { stack: 1, target: 1, parent: Some(resource), ..declared(child) },
            Declared { parent: Some(child), ..declared(grand_child) },
            Declared { stack: 1, target: 1, ..service(0, behind) },
        ],
        vec![
            Declared { renamed: true, ..declared(resource) },
            Declared { renamed: true, stack: 1, target: 1, parent: Some(resource), ..declared(child) },
            user(),
        ],
    );
}

/// The value that it had was somebody's name, which nobody keeps as a secret is kept.
#[test]
fn what_is_said_once_keeps_what_was_no_secret() {
    let named = key(Sort::Named, 1);
    let tells = |text| Service { text: Some(text), ..Service::default() };
    let secret = Text::Value(Value { number: 2, opaque: true, once: true });
    let named = || Declared { stack: 1, target: 1, ..declared(named) };
    holds(
        vec![named(), service(0, tells(Text::Name(named().key)))],
        vec![named(), service(0, tells(secret))],
    );
}

/// It was not found again, since its value was a secret of something else.
#[test]
fn what_has_a_clear_value_that_is_a_secret_elsewhere_is_found_after_a_crash() {
    let tells = Service { text: Some(Text::Plain(2)), ..Service::default() };
    let named = Declared { value: Some(Text::Plain(2)), ..declared(key(Sort::Named, 3)) };
    let service = Declared { target: 1, version: 2, ..service(0, tells) };
    holds_of(200_157, [2, 1], vec![], vec![service, named]);
}

/// The object that was to be replaced was taken for what the interrupted call might have made.
#[test]
fn what_is_to_be_replaced_is_not_what_a_cut_off_call_made() {
    let at = |version, create_first| Declared {
        target: 1,
        version,
        create_first,
        ..declared(key(Sort::Named, 0))
    };
    let named = |stack, target, version| Declared { stack, target, version, ..declared(key(Sort::Named, 1)) };
    let service = |slot, version| Declared { version, ..service(slot, Service::default()) };
    holds_of(
        200_310,
        [0, 1],
        vec![at(0, false), named(0, 1, 0)],
        vec![at(1, true), service(0, 2), service(1, 0), named(1, 0, 2)],
    );
}

/// It waited for what named it, and that for the replacement of what it was in.
#[test]
fn what_is_in_a_replaced_parent_goes_before_what_named_it_names_the_new_one() {
    let resource = declared(key(Sort::Resource, 0));
    let child = key(Sort::Child, 0);
    let grand_child = Declared { parent: Some(child), ..declared(key(Sort::GrandChild, 0)) };
    let within = |version| Declared { version, parent: Some(resource.key), ..declared(child) };
    let names = |of| Declared { stack: 1, value: Some(Text::Id(of)), ..declared(key(Sort::Named, 1)) };
    holds(
        vec![resource.clone(), within(0), grand_child.clone(), names(grand_child.key)],
        vec![resource.clone(), within(1), names(child)],
    );
}

/// The old parent went, or was to go, while a child of another stack was still in it: that waited for what had failed.
#[test]
fn an_old_parent_stays_while_its_child_elsewhere_waits_for_what_failed() {
    let r0 = key(Sort::Resource, 0);
    let r1 = key(Sort::Resource, 1);
    let c0 = key(Sort::Child, 0);
    let c2 = key(Sort::Child, 2);
    let child = |of, parent, value| Declared {
        stack: 1,
        version: 1,
        parent: Some(parent),
        value: Some(Text::Name(value)),
        ..declared(of)
    };
    let named = |renamed, value: Option<Key>| Declared {
        renamed,
        target: 1,
        value: value.map(Text::Id),
        ..declared(key(Sort::Named, 1))
    };
    let stays = || Declared { target: 1, version: 1, ..declared(r1) };
    holds_of(
        201_043,
        [1, 1],
        vec![
            Declared { target: 1, ..declared(r0) },
            stays(),
            child(c0, r0, r1),
            child(c2, r1, c0),
            named(false, Some(c2)),
        ],
        vec![
            Declared { renamed: true, version: 1, ..declared(r0) },
            stays(),
            child(c0, r0, r1),
            named(true, None),
        ],
    );
}

/// The parent went while the old object was still in it: that was to go last, since its replacement came first.
#[test]
fn what_left_a_replaced_parent_goes_before_it_though_its_replacement_comes_first() {
    let r0 = key(Sort::Resource, 0);
    let c0 = key(Sort::Child, 0);
    let c1 = key(Sort::Child, 1);
    let resource = || Declared { stack: 1, version: 1, ..declared(r0) };
    let child = |of, stack, version| Declared { stack, version, target: 1, parent: Some(r0), ..declared(of) };
    let within = |parent, create_first| Declared {
        stack: 1,
        version: 1,
        create_first,
        parent: Some(parent),
        ..declared(key(Sort::GrandChild, 1))
    };
    holds_of(
        209_868,
        [0, 0],
        vec![resource(), child(c0, 1, 1), within(c0, false)],
        vec![resource(), child(c0, 1, 2), child(c1, 0, 0), within(c1, true)],
    );
}

/// It went before what was in it, since that waited for what named it and was replaced.
#[test]
fn what_goes_early_goes_after_what_is_in_it() {
    let r0 = key(Sort::Resource, 0);
    let r1 = key(Sort::Resource, 1);
    let c0 = key(Sort::Child, 0);
    let c1 = key(Sort::Child, 1);
    let g0 = key(Sort::GrandChild, 0);
    let g1 = key(Sort::GrandChild, 1);
    let g3 = key(Sort::GrandChild, 3);
    let stays = || Declared { target: 1, ..declared(r1) };
    let child = |parent| Declared { target: 1, parent: Some(parent), ..declared(c0) };
    let within = |value| Declared { target: 1, version: 1, value, parent: Some(c0), ..declared(g1) };
    holds_of(
        208_530,
        [0, 0],
        vec![
            Declared { stack: 1, target: 1, ..declared(r0) },
            stays(),
            child(r0),
            Declared { stack: 1, target: 1, value: Some(Text::Name(c0)), parent: Some(r1), ..declared(c1) },
            Declared { stack: 1, version: 1, parent: Some(c1), ..declared(g0) },
            within(Some(Text::Id(g0))),
        ],
        vec![stays(), child(r1), within(None), Declared { stack: 1, parent: Some(c0), ..declared(g3) }],
    );
}

/// It waited for the old object of what used it, which was to go last, and its parent did not.
#[test]
fn what_is_in_a_replaced_parent_goes_before_it_though_an_old_object_uses_it() {
    let resource = key(Sort::Resource, 0);
    let child = key(Sort::Child, 1);
    let grand_child = key(Sort::GrandChild, 0);
    let within = || Declared { stack: 1, parent: Some(resource), ..declared(child) };
    let user =
        |version, uses| Declared { target: 1, version, ..service(1, Service { uses, ..Service::default() }) };
    holds_of(
        208_266,
        [1, 2],
        vec![
            Declared { target: 1, version: 1, ..declared(resource) },
            within(),
            Declared { stack: 1, target: 1, version: 2, parent: Some(child), ..declared(grand_child) },
            user(2, Some(grand_child)),
        ],
        vec![Declared { target: 1, renamed: true, ..declared(resource) }, within(), user(0, None)],
    );
}

/// What names its parent's neighbour was taken for a part of that, and went after what is reached through it.
#[test]
fn what_names_what_is_needed_is_no_part_of_it() {
    let r0 = key(Sort::Resource, 0);
    let r1 = key(Sort::Resource, 1);
    let child = key(Sort::Child, 2);
    let user = Service { behind: Some(child), runs_on: Some(r1), ..Service::default() };
    holds(
        Vec::new(),
        vec![
            Declared { target: 1, version: 1, ..declared(r0) },
            Declared { version: 1, ..declared(r1) },
            Declared {
                target: 1,
                version: 1,
                value: Some(Text::Id(r1)),
                parent: Some(r0),
                ..declared(child)
            },
            Declared { stack: 1, ..service(0, user) },
        ],
    );
}

/// Its name was a secret elsewhere, and nobody could refer to it any more when a cut off call had made it.
#[test]
fn a_clear_value_that_is_a_secret_elsewhere_can_be_referred_to_after_a_crash() {
    let named = |version: u8| Declared { stack: 1, target: 1, version, ..declared(key(Sort::Named, 0)) };
    let service = |settings| Declared { version: 1, ..service(1, settings) };
    let tells = Service { text: Some(Text::Name(key(Sort::Named, 0))), ..Service::default() };
    let runs_on = Service { runs_on: Some(key(Sort::Named, 0)), ..Service::default() };
    holds_of(
        207_786,
        [2, 1],
        vec![named(1), service(tells)],
        vec![Declared { stack: 1, ..declared(key(Sort::Resource, 0)) }, named(0), service(runs_on)],
    );
}

/// What our own cut off update wrote was seen only by its digest, and taken for somebody else's change.
#[test]
fn what_a_cut_off_update_wrote_where_a_secret_stood_is_no_drift() {
    let r0 = key(Sort::Resource, 0);
    let resource = || Declared { version: 2, ..declared(r0) };
    let child = |value| Declared {
        target: 1,
        version: 2,
        value: Some(value),
        parent: Some(r0),
        ..declared(key(Sort::Child, 1))
    };
    let teller = |text, renamed| Declared {
        stack: 1,
        version: 2,
        renamed,
        ..service(0, Service { text, ..Service::default() })
    };
    holds_of(
        10_804,
        [0, 0],
        vec![resource(), child(Text::Plain(3)), teller(Some(Text::Plain(3)), false)],
        vec![resource(), child(Text::Id(r0)), teller(None, true)],
    );
}

/// The new one waited for the new parent, that for the old parent to go, and the old one was still in that.
#[test]
fn what_needs_the_replacement_of_the_parent_that_it_leaves_goes_first() {
    let r0 = key(Sort::Resource, 0);
    let c0 = key(Sort::Child, 0);
    let c1 = key(Sort::Child, 1);
    let child = |of, version| Declared { version, parent: Some(r0), ..declared(of) };
    let within = |parent| Declared { parent: Some(parent), ..declared(key(Sort::GrandChild, 1)) };
    let before = || vec![declared(r0), child(c1, 1), within(c1)];
    let moved = |value| Declared { version: 1, create_first: true, value, ..within(c0) };
    let after = |other, moved| vec![declared(r0), child(c1, 0), other, moved];
    holds(before(), after(child(c0, 0), moved(Some(Text::Name(c1)))));
    holds(before(), after(Declared { value: Some(Text::Id(c1)), ..child(c0, 0) }, moved(None)));
}

/// The same of all that a seed generates.
fn holds_as_generated(seed: u64) {
    if let Err(broken) = run(&Stage::set(life).expect("a stage"), &pair(seed)) {
        panic!("{broken}");
    }
}

/// Its replacement came first and waited for another parent's, so it stayed in its own when that went.
#[test]
fn what_awaits_another_replacement_still_goes_before_its_parent() {
    holds_as_generated(14_433);
}

/// One removal could not be moved ahead, and with it all order among the other deletions was given up.
#[test]
fn a_removal_that_cannot_go_ahead_leaves_children_before_parents() {
    holds_as_generated(14_752);
}

/// The law expected a reference to give the secret that is declared, where the one that was written once is kept.
#[test]
fn a_reference_gives_the_secret_that_was_written_once() {
    holds_as_generated(33_623);
}
