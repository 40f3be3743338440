//! Weighs the evidence that a value names an object, where no dependency says so.
//!
//! A wrong reference would change a property when an unrelated object is replaced. So an id that may match by chance,
//! such as `7` or `admin`, also needs a property that is named after the other object's type.

use super::candidates::{Candidate, MIN_DISTINCT_LEN, NAMING_KEYS, NATIVE_ID, ValueUse, affinity};
use super::{Linkable, PluginRead};
use formwork_core_model::{Json, Path};

/// The properties that identify an object, beside its native id.
const ID_KEYS: [&str; 3] = ["id", "arn", "uid"];
/// The top-level properties that describe their own object.
const OWN_KEYS: [&str; 8] = ["id", "arn", "uid", "name", "description", "tags", "labels", "location"];
/// The top-level properties that name a role, in any service of its plugin.
const ROLE_KEYS: [&str; 3] = ["role", "owner", "memberof"];
/// The endings of the outputs by which an object is reached.
const ADDRESS_ENDINGS: [&str; 6] =
    ["invoke_arn", "stream_arn", "execution_arn", "url", "dns_name", "domain_name"];
/// The beginnings of the outputs with the id of an object that comes with another, such as a network's first route table.
const COMPANION_BEGINNINGS: [&str; 2] = ["default_", "root_"];
/// The shortest id with letters and digits that is unlikely to match by chance, in bytes.
const MIN_MIXED_LEN: usize = 6;

/// The reason to take a value for a candidate, the strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Evidence {
    /// The object is known to depend on the candidate's.
    Dependency,
    /// The property is named after the type, as `log_group_name` is.
    NamedAfterType,
    /// The value is a generated id.
    GeneratedId,
    /// The property ends with the type's last word, as `target_bucket` does.
    EndsLikeType,
    /// The value is a generated address.
    GeneratedOutput,
}

/// The evidence that a value means an equal candidate; `None` if it may be a coincidence.
pub(super) fn evidence(
    objects: &[Linkable],
    candidate: &Candidate<'_>,
    place: &ValueUse<'_>,
) -> Option<Evidence> {
    let user = &objects[place.user?];
    let owner = &objects[candidate.object];
    let keys: Vec<String> = place.path.keys().map(folded).collect();
    let key = keys.last()?;
    // A provider's declaration has no id of its own, so a generated one is another object's wherever it stands.
    let is_foreign = user.is_declared_by_provider() && candidate.is_generated;
    let is_own = OWN_KEYS.contains(&keys.first()?.as_str()) && !is_foreign;
    // The settings of a region often have its name as their id.
    let is_region = key.contains("region") || owner.properties["region"] == candidate.value;
    if is_own || is_region || owner.origin.is_unreachable || owner.origin.target != user.origin.target {
        return None;
    }
    let is_unique = candidate.is_generated && is_distinct(candidate.value);
    let Some(read) = &owner.origin.read else {
        return of_provider(owner, candidate, place, key);
    };
    let (own_service, _) = user.type_name.as_str().rsplit_once("::")?;
    let (service, noun) = owner.type_name.as_str().rsplit_once("::")?;
    let is_native_id = read.native_id.as_ref().is_some_and(|id| id.as_str() == candidate.value);
    let is_role = noun == "Role" && is_native_id && keys.len() == 1 && ROLE_KEYS.contains(&key.as_str());
    // The `userName` of a database does not name the user of another service.
    let is_in_reach = candidate.is_generated || service == own_service;
    let noun = folded(noun);
    if is_role || (is_in_reach && (*key == noun || stem(key) == noun)) {
        return Some(Evidence::NamedAfterType);
    }
    is_unique.then_some(Evidence::GeneratedId)
}

/// The [`evidence`] for an object of a provider. Its type's name does not say where the service ends and the noun begins.
fn of_provider(
    owner: &Linkable,
    candidate: &Candidate<'_>,
    place: &ValueUse<'_>,
    key: &str,
) -> Option<Evidence> {
    if !NAMING_KEYS.contains(&candidate.key) {
        let is_address = ADDRESS_ENDINGS.iter().any(|ending| candidate.key.ends_with(ending));
        let is_companion = candidate.key.ends_with("_id")
            && COMPANION_BEGINNINGS.iter().any(|beginning| candidate.key.starts_with(beginning));
        return (candidate.is_generated && (is_address || is_companion)).then_some(Evidence::GeneratedOutput);
    }
    let ends_like_type = affinity(owner, &place.key()) == 2;
    if ends_like_type && folded(owner.type_name.as_str()).ends_with(stem(key)) {
        Some(Evidence::NamedAfterType)
    } else if candidate.is_generated && candidate.value.len() >= MIN_DISTINCT_LEN {
        Some(Evidence::GeneratedId)
    } else {
        ends_like_type.then_some(Evidence::EndsLikeType)
    }
}

/// The distinct values that identify an object which a plugin has read: its [`ID_KEYS`], and its native id.
pub(super) fn of_read<'a>(position: usize, properties: &'a Json, read: &'a PluginRead) -> Vec<Candidate<'a>> {
    let Some(native_id) = &read.native_id else { return Vec::new() };
    let is_id_key = |key: &str| ID_KEYS.contains(&folded(key).as_str());
    let is_set = |text: &str| read.settable.iter().any(|key| !is_id_key(key) && has(&properties[key], text));
    let mut ids = Vec::new();
    for (key, member) in properties.as_object().into_iter().flatten() {
        let Some(value) = member.as_str() else { continue };
        if is_id_key(key) || (read.offered.contains(key) && value == native_id.as_str()) {
            ids.push((key.as_str(), value));
        }
    }
    ids.push((NATIVE_ID, native_id.as_str()));
    let mut found: Vec<Candidate<'a>> = Vec::new();
    for (key, value) in ids {
        if !value.is_empty() && found.iter().all(|earlier| earlier.value != value) {
            // An id such as `NAMESPACE/NAME` may also be the name of an image or a path.
            let is_chosen = is_set(value) || value.split('/').all(is_set);
            found.push(Candidate {
                object: position,
                key,
                value,
                is_secret: false,
                is_generated: !is_chosen,
            });
        }
    }
    found
}

/// Whether a value is this string, or has it as a member at any depth.
fn has(value: &Json, text: &str) -> bool {
    *value == text || value.as_object().into_iter().flatten().any(|(_, member)| has(member, text))
}

/// Whether a property such as `vpc_id` has an id such as `vpc-0a1b2c3d`, which would not exist in another account.
pub(super) fn is_foreign_id(path: &Path, text: &str) -> bool {
    let is_hex =
        |digits: &str| digits.len() >= MIN_DISTINCT_LEN && digits.bytes().all(|one| one.is_ascii_hexdigit());
    let place = ValueUse { user: None, among: None, path };
    text.split_once('-').is_some_and(|(_, digits)| is_hex(digits)) && place.key().ends_with("_id")
}

/// Whether an id is neither short, nor a number, nor made of lower-case words.
pub(super) fn is_distinct(id: &str) -> bool {
    let has_mark = id.contains(|letter: char| letter.is_ascii_digit() || letter == ':');
    id.len() >= MIN_MIXED_LEN
        && id.contains(char::is_alphabetic)
        && (has_mark || !id.contains(char::is_lowercase))
}

/// The noun of a folded key: `team` for `teams`, `teamids` and `teamname`.
fn stem(key: &str) -> &str {
    let key = key.strip_suffix('s').unwrap_or(key);
    ["name", "arn", "uid", "id"].into_iter().find_map(|ending| key.strip_suffix(ending)).unwrap_or(key)
}

/// A name in lower case and without separators, so that `team_id` equals `TeamId`.
fn folded(name: &str) -> String {
    name.replace(['_', '-', ':'], "").to_ascii_lowercase()
}
