//! Which module declares each nested class, and under which name: the module of the only kind that uses it, or else the
//! shared `k8s.pkl`.
//!
//! **Architecture invariant:** a later version never moves a class in an earlier version's tree. Where it comes to
//! share a class, the kind that had it keeps an alias.

use super::Api;
use super::properties::{self, Property, Resource};
use crate::kinds::{self, MINORS};
use crate::table::{Shape, TABLE, Table};
use indexmap::IndexSet;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::LazyLock;

/// The trees up to this version have one layout.
const COMMON_UP_TO: u32 = 34;
/// The names that the modules use for something else.
const RESERVED: [&str; 11] = [
    "Any",
    "Auth",
    "Boolean",
    "Config",
    "Dynamic",
    "Listing",
    "Mapping",
    "NamespacedObjectMeta",
    "Number",
    "PodTemplateMetadata",
    "String",
];

/// For each class, the kinds that use it, each with the version since which it does.
type Users = BTreeMap<&'static str, BTreeMap<&'static str, u32>>;

static BUILT_IN: LazyLock<Users> = LazyLock::new(|| {
    let mut users = Users::new();
    for minor in COMMON_UP_TO..=*MINORS.end() {
        add_users(&mut users, &TABLE, minor, minor);
    }
    users
});

/// Adds the uses that a table has up to a version, as uses since `since`.
fn add_users(users: &mut Users, table: &'static Table, up_to: u32, since: u32) {
    for kind in kinds::all() {
        let Some(row) = table.row(kind).filter(|row| *row.minors.start() <= up_to) else { continue };
        let mut reached = HashSet::new();
        let mut waiting = vec![row.class];
        while let Some(class) = waiting.pop() {
            let fields = table.classes[class].fields.iter().filter(|field| *field.minors.start() <= up_to);
            waiting.extend(fields.filter_map(|field| match field.shape.innermost() {
                Shape::Object(class) if reached.insert(*class) => Some(*class),
                _ => None,
            }));
        }
        for class in reached {
            users.entry(class).or_default().entry(kind.kind).or_insert(since);
        }
    }
}

/// The layout of one version's tree.
pub(super) struct Layout {
    users: Users,
    /// The names of the classes whose usual name is taken.
    renamed: HashMap<&'static str, String>,
}

impl Layout {
    /// Decides where each class of a version is declared, and under which name.
    pub(super) fn from_api(api: Api) -> Self {
        let up_to = api.minor.max(COMMON_UP_TO);
        let mut users = BUILT_IN.clone();
        for kinds in users.values_mut() {
            kinds.retain(|_, since| *since <= up_to);
        }
        users.retain(|_, kinds| !kinds.is_empty());
        // The uses in a version that a project has added count as later than all built-in ones.
        if !std::ptr::eq(api.table, &raw const *TABLE) {
            add_users(&mut users, api.table, api.minor, u32::MAX);
        }
        // Older classes choose their names first, so that a later version renames none of them.
        let mut classes: Vec<_> = users.iter().collect();
        classes.sort_by_key(|(_, kinds)| kinds.values().min().copied());
        let mut taken = HashSet::new();
        let mut renamed = HashMap::new();
        for (class, kinds) in classes {
            // A class that only one kind uses is declared in that kind's module.
            let home = if kinds.len() == 1 { kinds.keys().next().copied() } else { None };
            let (group, _) = class.split_once('.').unwrap_or_default();
            let mut name = usual_name(class).to_owned();
            // Append the API group until the name is free in its module.
            while RESERVED.contains(&name.as_str())
                || home == Some(name.as_str())
                || !taken.insert((home, name.clone()))
            {
                name = format!("{name}_{}", group.replace('-', "_"));
                renamed.insert(*class, name.clone());
            }
        }
        Self { users, renamed }
    }

    /// Whether a class is declared in the shared `k8s.pkl`.
    pub(super) fn is_shared(&self, class: &str) -> bool {
        self.users.get(class).is_none_or(|kinds| kinds.len() > 1)
    }

    /// Whether a shared class was a kind's own in earlier versions.
    pub(super) fn was_own(&self, class: &str, kind: &str) -> bool {
        let Some(kinds) = self.users.get(class).filter(|kinds| kinds.len() > 1) else { return false };
        kinds.get(kind).is_some_and(|own| kinds.iter().all(|(other, since)| *other == kind || since > own))
    }

    /// The name in Pkl of a nested class.
    pub(super) fn name<'a>(&'a self, class: &'a str) -> &'a str {
        self.renamed.get(class).map_or_else(|| usual_name(class), String::as_str)
    }
}

/// The nested classes that a type has in a version.
pub(super) fn classes_of(resource: Resource, api: Api) -> IndexSet<&'static str> {
    let mut classes: IndexSet<&str> = resource.properties(api).iter().filter_map(Property::nested).collect();
    let mut next = 0;
    while let Some(class) = classes.get_index(next) {
        classes.extend(properties::of_class(class, api).iter().filter_map(Property::nested));
        next += 1;
    }
    classes
}

/// The name in Pkl of a class, unless that name is taken: `PodSpec` for `core.PodSpec`.
fn usual_name(class: &str) -> &str {
    match class {
        // A stateful set's claims, which are not resources of their own.
        "core.PersistentVolumeClaim" => "PersistentVolumeClaimTemplate",
        _ => class.rsplit('.').next().unwrap_or(class),
    }
}
