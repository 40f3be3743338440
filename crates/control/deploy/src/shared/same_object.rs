//! Compares two objects by the identities that their plugin reports. Whether they are in one place is a further
//! question, unless the evidence is an id. No I/O.

use formwork_core_model::{Comparison, Evidence, Json};
use formwork_plugin::{AttributeRole, IdentifyingAttribute, ObjectIdentity};

/// Whether two identities are those of one object. A value that is null is not known yet.
pub(crate) fn compare_objects(one: &ObjectIdentity, other: &ObjectIdentity) -> Comparison {
    let shared = || {
        one.attributes.iter().filter_map(|own| {
            Some((own, &other.attributes.iter().find(|theirs| theirs.name == own.name)?.value))
        })
    };
    let equal = || shared().filter(|(own, theirs)| own.value.is_string() && own.value == **theirs);
    if (&one.provider, &one.kind) != (&other.provider, &other.kind)
        || shared().any(|(own, theirs)| tells_apart(one, own, theirs))
    {
        Comparison::new(false, Evidence::Name)
    } else if has_same_global_id(one, other)
        || equal()
            .any(|(own, _)| own.role == AttributeRole::Id && own.value.as_str().is_some_and(is_unique_id))
    {
        Comparison::new(true, Evidence::Id)
    } else if equal()
        .any(|(own, _)| one.is_link || matches!(own.role, AttributeRole::Id | AttributeRole::OwnName))
    {
        Comparison::new(true, Evidence::Name)
    } else if one.has_unknown_name || other.has_unknown_name {
        Comparison::unknown(Evidence::Name)
    } else {
        // Siblings share their parents, and the names of the objects that they use.
        Comparison::new(false, Evidence::Guess)
    }
}

/// Whether both have a globally unique id, and it is the same.
pub(crate) fn has_same_global_id(one: &ObjectIdentity, other: &ObjectIdentity) -> bool {
    one.global_id.is_some() && one.global_id == other.global_id
}

/// Whether another value of an attribute means another object.
fn tells_apart(identity: &ObjectIdentity, own: &IdentifyingAttribute, theirs: &Json) -> bool {
    let differs = own.value != *theirs && !own.value.is_null() && !theirs.is_null();
    match own.role {
        AttributeRole::OwnName | AttributeRole::Name => differs,
        // An unknown parent is a new one.
        AttributeRole::Parent if identity.is_link => own.value != *theirs,
        // Each link between the same parents has an id of its own.
        _ => differs && !identity.is_link && !identity.is_identified_by_name,
    }
}

/// Whether an id is random, or includes its account or server: a UUID, an ARN, a URL, or a path of Azure or Google Cloud.
fn is_unique_id(id: &str) -> bool {
    let is_uuid = id.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && id.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
        // Consul's built-in objects have ids such as this in every cluster.
        && !id.starts_with("00000000-");
    is_uuid
        || ["arn:", "https://", "/subscriptions/", "projects/"].iter().any(|prefix| id.starts_with(prefix))
}
