//! Links the unmanaged resources of an extract to the resources whose ids they contain, so that they are created and
//! deleted in order.
//!
//! A wrong reference would change a property when an unrelated object is replaced. So an id that may match by chance,
//! such as `7` or `admin`, also needs a property that is named after the other resource's type.

use super::index::{Class, Index};
use super::parents::reference;
use super::slots::{Slot, slots};
use super::{FoundResource, Observed, ObservedLeaf, PackageShapes, UNMANAGED};
use formwork_core_model::{Json, Path, ProjectId, RefPath, RefTarget, Segment};
use formwork_forma_model::extract::ReferenceGraph;
use std::collections::HashMap;

/// The properties that identify an object, beside its native id.
const ID_KEYS: [&str; 3] = ["id", "arn", "uid"];
/// The top-level properties that describe their own object. An id in one of them is not a use of that object.
const OWN_KEYS: [&str; 8] = ["id", "arn", "uid", "name", "description", "tags", "labels", "location"];
/// The top-level properties that name a role, in any service of its plugin.
const ROLE_KEYS: [&str; 3] = ["role", "owner", "memberof"];
/// The shortest generated id that is unlikely to match by chance, in bytes.
const MIN_DISTINCT_LEN: usize = 6;

/// A value that identifies a resource.
struct Identifier {
    /// The resource's position.
    owner: usize,
    value: String,
    path: RefPath,
    /// Whether the provider chose it: no property that a user sets has it.
    is_generated: bool,
}

/// The position of each resource by its stack, type and label; `None` if several share them.
type Positions<'r> = HashMap<(&'r str, &'r str, &'r str), Option<usize>>;

/// Makes each unmanaged resource refer to the `resources` on its target whose ids it has. A value stays a literal if it
/// may mean something else, if its type accepts no reference, or if the reference would close a cycle.
pub fn refer_to_ids(resources: &mut [FoundResource], packages: &[PackageShapes], project: &ProjectId) {
    if resources.iter().all(|resource| resource.managed_stack().is_some()) {
        return;
    }
    let index = Index::new(packages);
    let positions = positions(resources);
    let mut by_value: HashMap<String, Vec<Identifier>> = HashMap::new();
    let mut open: Vec<(usize, Slot)> = Vec::new();
    for (position, resource) in resources.iter().enumerate() {
        let Some(class) = index.of_resource(resource).first().copied() else { continue };
        if !class.shape.extractable {
            continue;
        }
        for identifier in identifiers(position, resource, class) {
            by_value.entry(identifier.value.clone()).or_default().push(identifier);
        }
        if resource.managed_stack().is_none() {
            open.extend(slots(&index, class, &resource.properties).into_iter().map(|slot| (position, slot)));
        }
    }
    // Of two objects that name each other, the one that cannot exist alone gets the reference.
    open.sort_by_key(|(user, slot)| (!slot.is_required, address(&resources[*user])));
    let mut graph = existing_references(resources, &positions);
    let mut links = Vec::new();
    for (user, slot) in open {
        let Some(candidates) = by_value.get(&slot.value) else { continue };
        let Some(found) = certain_match(resources, user, &slot, candidates) else { continue };
        let owner = &resources[found.owner];
        if positions[&address(owner)].is_some() && graph.add(user, found.owner) {
            tracing::debug!(
                target: "formwork::inference",
                resource = resources[user].label.as_str(),
                path = slot.path.to_string(),
                to = owner.label.as_str(),
                is_generated = found.is_generated,
                "an extracted value equals another object's id"
            );
            links.push((user, slot.path, reference(owner, found.path.clone(), project)));
        }
    }
    for (user, path, to) in links {
        resources[user]
            .properties
            .replace_plain(&path, |value| ObservedLeaf::Reference { to, gave: Some(value) });
    }
}

fn address(resource: &FoundResource) -> (&str, &str, &str) {
    (resource.managed_stack().unwrap_or(UNMANAGED), resource.type_name.as_str(), resource.label.as_str())
}

fn positions(resources: &[FoundResource]) -> Positions<'_> {
    let mut positions = Positions::new();
    for (position, resource) in resources.iter().enumerate() {
        positions.entry(address(resource)).and_modify(|taken| *taken = None).or_insert(Some(position));
    }
    positions
}

/// The references that the resources have already, such as those to their parents.
fn existing_references(resources: &[FoundResource], positions: &Positions<'_>) -> ReferenceGraph {
    let mut graph = ReferenceGraph::new(resources.len());
    for (user, resource) in resources.iter().enumerate() {
        resource.properties.for_each_leaf(&mut |_, leaf| {
            if let ObservedLeaf::Reference { to, .. } = leaf
                && let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = &to.to
                && let Some(Some(used)) = positions.get(&(&*stack.name, type_name.as_str(), label.as_str()))
            {
                graph.add(user, *used);
            }
        });
    }
    graph
}

/// The distinct values that identify a resource: its native id, and its [`ID_KEYS`].
fn identifiers(owner: usize, resource: &FoundResource, class: Class<'_>) -> Vec<Identifier> {
    let Some(native_id) = &resource.native_id else { return Vec::new() };
    let members = resource.properties.members().unwrap_or_default();
    let is_id_key = |key: &str| ID_KEYS.contains(&folded(key).as_str());
    let is_set_by_user = |key: &str| {
        !is_id_key(key) && class.shape.members.iter().any(|member| member.settable && member.key == key)
    };
    let mut found: Vec<Identifier> = Vec::new();
    let mut add = |value: &str, path: RefPath| {
        if !value.is_empty() && found.iter().all(|earlier| earlier.value != value) {
            let is_set = |text: &str| {
                members.iter().any(|(key, member)| is_set_by_user(key) && contains(member, text))
            };
            // An id such as `NAMESPACE/NAME` may also be the name of an image or a path.
            let is_chosen = is_set(value) || value.split('/').all(is_set);
            found.push(Identifier { owner, value: value.to_owned(), path, is_generated: !is_chosen });
        }
    };
    for (key, member) in &members {
        let Observed::Plain(Json::String(value)) = member else { continue };
        let is_offered = class.shape.references.iter().any(|offered| offered.property == **key);
        if is_id_key(key) || (is_offered && value == native_id.as_str()) {
            add(value, RefPath::Property(Path::of([&**key])));
        }
    }
    add(native_id.as_str(), RefPath::NativeId);
    found
}

/// Whether a value is this string, or has it as a member at any depth.
fn contains(value: &Observed, text: &str) -> bool {
    match value {
        Observed::Plain(Json::String(own))
        | Observed::Leaf(ObservedLeaf::Reference { gave: Some(Json::String(own)), .. }) => own == text,
        _ => value.members().iter().flatten().any(|(_, member)| contains(member, text)),
    }
}

/// The only one among equal identifiers that a slot can mean.
fn certain_match<'c>(
    resources: &[FoundResource],
    user: usize,
    slot: &Slot,
    candidates: &'c [Identifier],
) -> Option<&'c Identifier> {
    let keys: Vec<String> = (slot.path.segments().iter())
        .filter_map(|segment| match segment {
            Segment::Key(key) => Some(folded(key)),
            Segment::Index(_) => None,
        })
        .collect();
    let key = keys.last()?;
    // The settings of a region often have its name as their id.
    if OWN_KEYS.contains(&keys.first()?.as_str()) || key.contains("region") {
        return None;
    }
    let user = &resources[user];
    let (own_service, _) = user.type_name.as_str().rsplit_once("::")?;
    let mut named = Vec::new();
    let mut distinct = Vec::new();
    for candidate in candidates {
        let owner = &resources[candidate.owner];
        if owner.target != user.target {
            continue;
        }
        let (service, noun) = owner.type_name.as_str().rsplit_once("::")?;
        let is_native_id = owner.native_id.as_ref().is_some_and(|id| id.as_str() == candidate.value);
        let is_role = noun == "Role" && is_native_id && keys.len() == 1 && ROLE_KEYS.contains(&key.as_str());
        // The `userName` of a database does not name the user of another service.
        let is_in_reach = candidate.is_generated || service == own_service;
        if is_role || (is_in_reach && is_named_after(key, &folded(noun))) {
            named.push(candidate);
        } else if candidate.is_generated && is_distinct(&candidate.value) {
            distinct.push(candidate);
        }
    }
    match (named.as_slice(), distinct.as_slice()) {
        ([only], _) | ([], [only]) => Some(*only),
        _ => None,
    }
}

/// Whether a folded key names objects of a type, as `team`, `teamids` and `teamname` do for `team`.
fn is_named_after(key: &str, noun: &str) -> bool {
    let Some(rest) = key.strip_prefix(noun) else { return false };
    let rest = rest.strip_suffix('s').unwrap_or(rest);
    rest.is_empty() || rest == "name" || ID_KEYS.contains(&rest)
}

/// Whether an id is neither short, nor a number, nor made of lower-case words.
fn is_distinct(id: &str) -> bool {
    let has_mark = id.contains(|letter: char| letter.is_ascii_digit() || letter == ':');
    id.len() >= MIN_DISTINCT_LEN
        && id.contains(char::is_alphabetic)
        && (has_mark || !id.contains(char::is_lowercase))
}

/// A name in lower case and without separators, so that `team_id` equals `TeamId`.
fn folded(name: &str) -> String {
    name.replace(['_', '-'], "").to_ascii_lowercase()
}
