//! The laws: what must come of applying formae, whatever they declare.

use crate::declared::{Declaration, Declared, Pair, Sort, Text};
use crate::effects::{difference, done, has_write};
use crate::order::{deleted_too_late, made_too_early};
use crate::pkl::Shuffle;
use crate::stage::{Stage, bytes};
use crate::view::{Truth, ledger, once, refers};
use crate::world::{Ended, Violation, World};
use formwork_core_model::{Action, Json, Plan};
use formwork_forma::Forma;
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Pause, Rule, kind};
use formwork_sim::Chance;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

/// What a world has after both were applied.
struct After {
    truth: Truth,
    ledger: BTreeMap<String, Json>,
}

impl After {
    fn from_declaration(world: &mut World<'_>, declaration: &Declaration) -> Result<Self, Violation> {
        let ledger = ledger(world, declaration)?;
        let (state, _) = world.look()?;
        Ok(Self { truth: Truth::from_state(state), ledger })
    }
}

/// Everything that must hold of a pair of formae.
///
/// # Errors
/// The first law that does not hold.
pub(crate) fn hold(stage: &Stage, pair: &Pair) -> Result<(), Violation> {
    let mut over = World::new(stage)?;
    applied(&mut over, &pair.first)?;
    let before = After::from_declaration(&mut over, &pair.first)?;
    permuted(&over, &pair.second, pair.seed)?;
    let plan = applied(&mut over, &pair.second)?;
    let after = After::from_declaration(&mut over, &pair.second)?;

    let mut fresh = World::new(stage)?;
    let made = applied(&mut fresh, &pair.second)?;
    let from = fresh.look()?.1.len();
    ordered(&mut fresh, &pair.second)?;
    let alone = After::from_declaration(&mut fresh, &pair.second)?;
    let expected = kept(&alone.truth, &before.truth, &after.truth, pair);
    let law = "applying one forma and then another comes to the same as applying the other";
    same(law, &after.truth.objects, &expected)?;
    same(law, &after.ledger, &alone.ledger)?;
    drop(made);

    destroyed(&mut fresh, &pair.second, from)?;
    let from = over.look()?.1.len();
    destroyed(&mut over, &pair.second, from)?;
    interrupted(stage, pair, &plan, &after)
}

/// Simulates, applies and applies again; gives what was planned.
fn applied(world: &mut World<'_>, declaration: &Declaration) -> Result<Arc<Plan>, Violation> {
    let forma = world.forma(declaration, Shuffle::Nothing)?;
    let began = world.look()?.1.len();
    let planned = world.plan(&forma)?;
    if has_write(&world.look()?.1[began..]) {
        return Err(Violation::new("simulating does nothing", "a call was made that changes something"));
    }
    let (applied, ended) = world.apply(&forma)?;
    if let Ended::Badly(why) = ended {
        let how =
            format!("{why}\nby {}\nwhich did {:?}", told(&planned.plan), done(&world.look()?.1[began..]));
        return Err(Violation::new("what can be planned can be applied", how));
    }
    if applied.planned.hash != planned.hash {
        return Err(Violation::new("what is simulated is what is applied", "they are two plans"));
    }
    if let Some(how) = difference(&planned.plan, &world.look()?.1[began..]) {
        return Err(Violation::new("what is simulated is what is applied", how));
    }
    idle(world, &forma)?;
    Ok(planned.plan)
}

/// A plan in short.
pub(crate) fn told(plan: &Plan) -> String {
    let step = |step: &formwork_core_model::Step| {
        let action = bytes(&step.action);
        let after = &step.after_steps;
        format!(
            "{}: {action} {} wave {} when {:?} after {after:?}",
            step.id, step.label, step.wave, step.when
        )
    };
    plan.steps.iter().map(step).collect::<Vec<_>>().join("\n   ")
}

/// Applying the same again does nothing, and says so before.
pub(crate) fn idle(world: &mut World<'_>, forma: &Arc<Forma>) -> Result<(), Violation> {
    const LAW: &str = "applying twice is applying once";
    let began = world.look()?.1.len();
    let planned = world.plan(forma)?;
    if let Some(step) = planned.plan.steps.iter().find(|step| step.action != Action::NoOp) {
        let action = step.action.name();
        let after = bytes(&step.patch);
        let how = format!("it is planned to {action} `{}` ({}): {after}", step.label, bytes(&step.cause));
        return Err(Violation::new(LAW, how));
    }
    let (applied, _) = world.apply(forma)?;
    if applied.operation.is_some() || has_write(&world.look()?.1[began..]) {
        return Err(Violation::new(LAW, "something was done"));
    }
    Ok(())
}

/// The order in which things are declared decides nothing.
fn permuted(world: &World<'_>, declaration: &Declaration, seed: u64) -> Result<(), Violation> {
    const LAW: &str = "the order of declarations does not matter";
    let plan = |shuffle| -> Result<Arc<Plan>, Violation> {
        Ok(world.plan(&world.forma(declaration, shuffle)?)?.plan)
    };
    let straight = plan(Shuffle::Nothing)?;
    same(LAW, &bytes(&*straight), &bytes(&*plan(Shuffle::Listing(seed))?))?;
    let everywhere = plan(Shuffle::Everything(seed))?;
    same(LAW, &without_places(&straight), &without_places(&everywhere))
}

/// A plan without the places of what it is made from, and without the spelling of what has no order.
fn without_places(plan: &Plan) -> Json {
    let mut plan = plan.clone();
    for step in &mut plan.steps {
        step.place = None;
        for link in &mut step.cause.0 {
            link.place = None;
        }
    }
    unordered(bytes(&plan))
}

fn unordered(value: Json) -> Json {
    match value {
        Json::Array(items) => {
            let mut items: Vec<Json> = items.into_iter().map(unordered).collect();
            if items.iter().all(|item| !item.is_number()) {
                items.sort_by_key(ToString::to_string);
            }
            Json::Array(items)
        }
        Json::Object(members) => {
            let mut sorted: Vec<(String, Json)> = members.into_iter().collect();
            sorted.sort_by(|left, right| left.0.cmp(&right.0));
            sorted.into_iter().map(|(name, member)| (name, unordered(member))).collect()
        }
        plain => plain,
    }
}

/// What one forma alone makes, with what was there before and is not for a forma to change: values that are written
/// once, and those that the provider chose or keeps.
fn kept(
    alone: &Truth,
    before: &Truth,
    after: &Truth,
    pair: &Pair,
) -> BTreeMap<crate::view::Place, serde_json::Map<String, Json>> {
    let mut expected = alone.objects.clone();
    for declared in &pair.second.resources {
        let place = (declared.key.sort.type_name().to_owned(), declared.name());
        if let (Some(was), Some(will)) = (as_before(before, pair, declared), expected.get_mut(&place)) {
            let first = pair.first.find(declared.key);
            for name in once(declared) {
                // What came from elsewhere as a secret can't always be had again: then the new value is written.
                let is_anew = first.is_some_and(|first| refers(first, name))
                    && after.objects.get(&place).is_some_and(|now| now.get(name) == will.get(name));
                if let (Some(value), false) = (was.get(name), is_anew) {
                    will.insert(name.to_owned(), value.clone());
                }
            }
        }
        let lives_on = before.ids.contains_key(&place) && before.ids.get(&place) == after.ids.get(&place);
        let (true, Some(was), Some(will)) = (lives_on, before.objects.get(&place), expected.get_mut(&place))
        else {
            continue;
        };
        let mut names = Vec::new();
        if declared.tier.is_none() {
            names.push("tier");
        }
        if declared.password.is_none() && declared.key.sort != Sort::Service {
            names.push("password");
        }
        for name in names {
            if let Some(value) = was.get(name) {
                will.insert(name.to_owned(), value.clone());
            }
        }
        let sized = declared
            .service
            .as_ref()
            .and_then(|service| service.settings.as_ref())
            .is_some_and(|settings| settings.size.is_some());
        let size = was.get("settings").and_then(|settings| settings.get("size"));
        if let (false, Some(size), Some(Json::Object(settings))) = (sized, size, will.get_mut("settings")) {
            settings.insert("size".to_owned(), size.clone());
        }
    }
    follow_secrets(&mut expected, &pair.second);
    expected
}

/// What refers to a service's secret has the one that the service kept, not the one that it is declared with.
fn follow_secrets(
    objects: &mut BTreeMap<crate::view::Place, serde_json::Map<String, Json>>,
    declaration: &Declaration,
) {
    let place = |resource: &Declared| (resource.key.sort.type_name().to_owned(), resource.name());
    for declared in &declaration.resources {
        let (name, text) =
            declared.service.as_ref().map_or(("value", &declared.value), |service| ("text", &service.text));
        if let Some(Text::SecretOf(key)) = text
            && let Some(secret) = declaration
                .find(*key)
                .and_then(|resource| objects.get(&place(resource))?.get("secret").cloned())
            && let Some(object) = objects.get_mut(&place(declared))
        {
            object.insert(name.to_owned(), secret);
        }
    }
}

/// What there was of a resource before, whether or not its object was replaced since.
fn as_before<'t>(
    before: &'t Truth,
    pair: &Pair,
    declared: &Declared,
) -> Option<&'t serde_json::Map<String, Json>> {
    let first = pair.first.find(declared.key)?;
    // Both targets are one place, so an alias finds the row in any stack and on either target.
    let is_it = (first.stack, first.target) == (declared.stack, declared.target) || declared.renamed;
    let place = (first.key.sort.type_name().to_owned(), first.name());
    is_it.then(|| before.objects.get(&place)).flatten()
}

/// What was made in an empty world was made in order.
fn ordered(world: &mut World<'_>, declaration: &Declaration) -> Result<(), Violation> {
    match made_too_early(world.look()?.1, declaration) {
        Some(how) => Err(Violation::new("what is needed comes first", how)),
        None => Ok(()),
    }
}

/// Nothing is left.
fn destroyed(world: &mut World<'_>, declaration: &Declaration, from: usize) -> Result<(), Violation> {
    const LAW: &str = "destroying leaves nothing";
    let forma = world.forma(declaration, Shuffle::Nothing)?;
    let (destroyed, ended) = world.destroy(&forma)?;
    if let Ended::Badly(why) = ended {
        return Err(Violation::new(LAW, why));
    }
    let left = ledger(world, declaration)?;
    let (state, lines) = world.look()?;
    if let Some((id, _)) = state.objects.first() {
        return Err(Violation::new(LAW, format!("`{id}` is still there")));
    }
    if !left.is_empty() {
        return Err(Violation::new(LAW, format!("the ledger still has {:?}", left.keys())));
    }
    if let Some(how) = difference(&destroyed.planned.plan, &lines[from..]) {
        return Err(Violation::new("what is simulated is what is applied", how));
    }
    match deleted_too_late(&lines[from..], declaration) {
        Some(how) => Err(Violation::new("what is needed goes last", how)),
        None => Ok(()),
    }
}

/// A crash at any call changes nothing of what comes of it.
fn interrupted(stage: &Stage, pair: &Pair, plan: &Plan, after: &After) -> Result<(), Violation> {
    const LAW: &str = "a crash and a resume come to the same as no crash";
    let mut chance = Chance::new(pair.seed ^ 0xc4a5);
    let Some(hang) = hang(plan, &mut chance) else { return Ok(()) };
    let mut world = World::new(stage)?;
    let forma = world.forma(&pair.first, Shuffle::Nothing)?;
    world.apply(&forma)?;
    let forma = world.forma(&pair.second, Shuffle::Nothing)?;
    let shown = format!("{hang:?}");
    // A change that no token tells apart from another is not made again by itself: whoever applies again has it.
    let has_token = hang_type_has_token(&hang);
    match world.apply_and_crash(&forma, hang)? {
        Ended::Badly(why) if has_token => return Err(Violation::new(LAW, format!("{why} after {shown}"))),
        Ended::Badly(why) => {
            // What failed with it is noted by another look, at the latest.
            for _ in 0..2 {
                let (applied, ended) = world.apply(&forma)?;
                if let Ended::Badly(again) = ended {
                    let by = told(&applied.planned.plan);
                    let how = format!("{why} after {shown}, and again {again}\nby {by}");
                    return Err(Violation::new(LAW, how));
                }
            }
        }
        Ended::Idle | Ended::Well => {}
    }
    idle(&mut world, &forma)?;
    let resumed = After::from_declaration(&mut world, &pair.second)?;
    same(LAW, &resumed.truth.objects, &after.truth.objects)?;
    same(LAW, &resumed.ledger, &after.ledger)
}

fn hang_type_has_token(hang: &Rule) -> bool {
    let name = hang.type_name.as_deref().unwrap_or_default();
    kind(name).is_some_and(|kind| kind.knows_tokens())
}

/// A call of a plan, and where in it the program dies. An object that nothing finds again is a matter for a person.
fn hang(plan: &Plan, chance: &mut Chance) -> Option<Rule> {
    let mut calls = Vec::new();
    for step in &plan.steps {
        let operation = match step.action {
            Action::Create | Action::Replace if step.type_name.as_str() != Sort::GrandChild.type_name() => {
                Operation::Create
            }
            Action::Update => Operation::Update,
            Action::Delete { .. } | Action::Cleanup { .. } => Operation::Delete,
            _ => continue,
        };
        calls.push((operation, step.type_name.to_string(), step.label.to_string()));
    }
    let (operation, type_name, label) = chance.pick(&calls)?.clone();
    let (before, after) =
        if chance.happens(500) { (Pause::Hang, Pause::None) } else { (Pause::None, Pause::Hang) };
    Some(Rule {
        id: "hang".to_owned(),
        operation: Some(operation),
        type_name: Some(type_name),
        label: Some(label),
        times: 1,
        before,
        after,
        ..Rule::default()
    })
}

fn same<T: PartialEq + Debug>(law: &'static str, left: &T, right: &T) -> Result<(), Violation> {
    if left == right {
        return Ok(());
    }
    let left = format!("{left:#?}");
    let right = format!("{right:#?}");
    let differing = |one: &str, other: &str| {
        let lines: std::collections::HashSet<&str> = other.lines().collect();
        one.lines().filter(|line| !lines.contains(line)).take(12).collect::<Vec<_>>().join("\n")
    };
    let how = format!("it is\n{}\nand must be\n{}", differing(&left, &right), differing(&right, &left));
    Err(Violation::new(law, how))
}
