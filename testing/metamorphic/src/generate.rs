//! From a seed to two formae.

use crate::declared::{Declaration, Declared, Key, PLACES, Pair, Rule, Service, Settings, Sort, Text, Value};
use formwork_sim::Chance;

/// How many resources there may be of each kind.
const MOST: u64 = 3;

/// The formae of a seed.
pub fn pair(seed: u64) -> Pair {
    let mut chance = Chance::new(seed);
    let first = declaration(&mut chance).possible();
    let second = changed(&mut chance, &first).possible();
    Pair { seed, first, second }
}

fn small(chance: &mut Chance, end: u8) -> u8 {
    u8::try_from(chance.below(u64::from(end))).unwrap_or(0)
}

fn some<T>(chance: &mut Chance, per_mille: u32, make: impl FnOnce(&mut Chance) -> T) -> Option<T> {
    chance.happens(per_mille).then(|| make(chance))
}

/// A few different numbers, in any order.
fn several(chance: &mut Chance, end: u8) -> Vec<u8> {
    let mut picked = Vec::new();
    for _ in 0..chance.below(4) {
        let one = small(chance, end);
        if !picked.contains(&one) {
            picked.push(one);
        }
    }
    picked
}

fn declaration(chance: &mut Chance) -> Declaration {
    let mut resources: Vec<Declared> = Vec::new();
    // A stack stays known for as long as something in it is declared.
    for place in 0..PLACES {
        let anchor = Key { sort: Sort::Named, slot: 100 + place };
        resources.push(Declared { stack: place, target: place, ..declared(anchor) });
    }
    for sort in Sort::ALL {
        for slot in 0..chance.below(MOST + 1) {
            let key = Key { sort, slot: u8::try_from(slot).unwrap_or(0) };
            let resource = resource(chance, key, &resources);
            resources.push(resource);
        }
    }
    Declaration { tokens: [small(chance, 3), small(chance, 3)], resources }
}

/// Another declaration that is much like one.
fn changed(chance: &mut Chance, first: &Declaration) -> Declaration {
    let mut second = Declaration { tokens: first.tokens, resources: Vec::new() };
    if chance.happens(200) {
        second.tokens[usize::from(chance.happens(500))] = small(chance, 3);
    }
    // At times nothing changes at all.
    let (gone, other) = if chance.happens(50) { (0, 0) } else { (150, 400) };
    for resource in &first.resources {
        if is_anchor(resource.key) {
            second.resources.push(resource.clone());
        } else if !chance.happens(gone) {
            let mut resource = resource.clone();
            while chance.happens(other) {
                let like = self::resource(chance, resource.key, &second.resources);
                change(chance, &mut resource, like);
            }
            second.resources.push(resource);
        }
    }
    for sort in Sort::ALL {
        let key = Key { sort, slot: small(chance, 4) };
        if chance.happens(gone * 2) && second.find(key).is_none() {
            let resource = resource(chance, key, &second.resources);
            second.resources.push(resource);
        }
    }
    second
}

pub(crate) fn is_anchor(key: Key) -> bool {
    key.slot >= 100
}

/// Takes one thing over from another resource of the same kind.
fn change(chance: &mut Chance, resource: &mut Declared, like: Declared) {
    match chance.below(if resource.service.is_some() { 24 } else { 11 }) {
        0 => resource.version = like.version,
        1 => resource.stack = like.stack,
        2 => resource.target = like.target,
        3 => resource.renamed = true,
        4 => resource.group = like.group,
        5 => resource.create_first = like.create_first,
        6 => resource.value = like.value,
        7 => resource.tier = like.tier,
        8 => resource.password = like.password,
        9 => (resource.region, resource.tags) = (like.region, like.tags),
        10 => resource.parent = like.parent,
        which => {
            if let (Some(service), Some(like)) = (&mut resource.service, like.service) {
                change_service(service, *like, which);
            }
        }
    }
}

fn change_service(service: &mut Service, like: Service, which: u64) {
    match which {
        11 => service.uses = like.uses,
        12 => service.behind = like.behind,
        13 => service.runs_on = like.runs_on,
        14 => service.rules = like.rules,
        15 => service.ports = like.ports,
        16 => service.zones = like.zones,
        17 => service.notes = like.notes,
        18 => service.policy = like.policy,
        19 => service.document = like.document,
        20 => service.secret = like.secret,
        21 => service.text = like.text,
        _ => service.settings = like.settings,
    }
}

/// A resource of which nothing is said but what must be.
pub fn declared(key: Key) -> Declared {
    Declared {
        key,
        renamed: false,
        stack: 0,
        target: 0,
        version: 0,
        value: None,
        region: None,
        tier: None,
        tags: None,
        password: None,
        parent: None,
        group: None,
        create_first: false,
        service: None,
    }
}

fn resource(chance: &mut Chance, key: Key, others: &[Declared]) -> Declared {
    let lower: Vec<Key> = others.iter().map(|other| other.key).filter(|other| *other < key).collect();
    let parents: Vec<Key> = match key.sort.parent() {
        Some((_, sort)) => lower.iter().copied().filter(|other| other.sort == sort).collect(),
        None => Vec::new(),
    };
    let holds = matches!(key.sort, Sort::Resource | Sort::GrandChild | Sort::Service);
    // Every value is drawn, even one that the sort does not have: skipping one would change what a seed generates.
    let stack = small(chance, PLACES);
    let target = small(chance, PLACES);
    let version = small(chance, 3);
    let content = some(chance, 600, |chance| text(chance, &lower, false));
    let region = some(chance, 500, |chance| small(chance, 3));
    let tier = some(chance, 300, |chance| small(chance, 3));
    let tags = some(chance, 400, |chance| several(chance, 6));
    let password = some(chance, 400, value);
    Declared {
        stack,
        target,
        version,
        value: if key.sort == Sort::Service { None } else { content },
        region: if key.sort == Sort::Resource { region } else { None },
        tier: if key.sort == Sort::Named { None } else { tier },
        tags: if matches!(key.sort, Sort::Resource | Sort::GrandChild) { tags } else { None },
        password: if holds { password } else { None },
        parent: chance.pick(&parents).copied(),
        group: some(chance, 200, |chance| small(chance, 2)),
        // A child's name is its own alone, so that its successor can't be made before it goes.
        create_first: chance.happens(200) && key.sort != Sort::Child,
        service: (key.sort == Sort::Service).then(|| Box::new(service(chance, &lower))),
        ..declared(key)
    }
}

fn value(chance: &mut Chance) -> Value {
    Value { number: small(chance, 4), opaque: chance.happens(500), once: chance.happens(300) }
}

fn text(chance: &mut Chance, lower: &[Key], any: bool) -> Text {
    let Some(other) = chance.pick(lower).copied() else { return Text::Plain(small(chance, 4)) };
    match chance.below(if any { 7 } else { 4 }) {
        0 => Text::Plain(small(chance, 4)),
        1 | 2 => Text::Id(other),
        3 => Text::Name(other),
        4 => Text::Around(other),
        5 if other.sort == Sort::Service => Text::SecretOf(other),
        _ => Text::Value(value(chance)),
    }
}

fn service(chance: &mut Chance, lower: &[Key]) -> Service {
    let other = |chance: &mut Chance| chance.pick(lower).copied();
    Service {
        settings: some(chance, 500, settings),
        rules: some(chance, 500, rules),
        ports: some(chance, 500, |chance| (0..chance.below(4)).map(|_| small(chance, 4)).collect()),
        zones: some(chance, 500, |chance| several(chance, 5)),
        notes: some(chance, 500, |chance| several(chance, 5)),
        policy: some(chance, 400, |chance| small(chance, 4)),
        document: some(chance, 400, |chance| small(chance, 4)),
        secret: some(chance, 500, value),
        uses: some(chance, 500, other).flatten(),
        behind: some(chance, 300, other).flatten(),
        runs_on: some(chance, 300, other).flatten(),
        text: some(chance, 600, |chance| text(chance, lower, true)),
    }
}

fn settings(chance: &mut Chance) -> Settings {
    Settings {
        size: some(chance, 400, |chance| small(chance, 4)),
        engine: some(chance, 500, |chance| small(chance, 2)),
        document: some(chance, 400, |chance| small(chance, 4)),
        labels: several(chance, 5),
    }
}

fn rules(chance: &mut Chance) -> Vec<Rule> {
    let ids = several(chance, 4);
    ids.into_iter()
        .map(|id| Rule {
            id,
            action: some(chance, 500, |chance| small(chance, 3)),
            ports: some(chance, 500, |chance| (0..chance.below(3)).map(|_| small(chance, 4)).collect()),
            zones: some(chance, 500, |chance| several(chance, 4)),
        })
        .collect()
}
