//! Finds the objects that a planned delete would remove too, or that would block it. These are called its contents.
//!
//! The plugin never drops with `CASCADE`. But a database takes everything in it along, an extension its objects, a
//! table its sequences, and every object its grants and its place in publications and roles. Other dependents make a
//! drop fail.

mod address;
mod catalog;

use crate::call::Call;
use crate::failure::Failure;
use address::{Address, ObjectName, text};
use formwork_model::Json;
use formwork_plugin::{Contents, ContentsRequest, Fate};
use std::collections::BTreeSet;

/// An object that remains.
struct Remaining<'a> {
    index: usize,
    address: Address,
    /// Its planned properties; `null` for the object as it is now.
    desired: &'a Json,
}

/// The contents of each deleted object. It fails if the catalog cannot be read and a remaining object depends on it.
pub(crate) async fn contents(call: &Call, request: &ContentsRequest) -> Result<Vec<Contents>, Failure> {
    let mut deleted = Vec::new();
    let mut remaining = Vec::new();
    let mut managed = BTreeSet::new();
    for (index, object) in request.objects.iter().enumerate() {
        let Some(address) = Address::from_object(object) else { continue };
        // A grant's address names the object that it is on, which the grant does not manage.
        if address.kind != "Grant" {
            managed.insert((address.database.clone(), address.object.clone()));
        }
        match object.fate {
            Fate::Deleted => deleted.push((index, address)),
            Fate::Remains => {
                remaining.push(Remaining { index, address, desired: &object.desired_properties });
            }
            _ => {}
        }
    }
    let mut all = Vec::new();
    for (index, whole) in &deleted {
        let mut contents = Contents::of(*index);
        let database = if whole.kind == "Database" { &whole.object.name } else { &whole.database };
        // A role concerns the whole server. Any other delete affects only its own database.
        let is_near = |other: &&Remaining<'_>| whole.kind == "Role" || other.address.database == *database;
        let near: Vec<&Remaining<'_>> = remaining.iter().filter(is_near).collect();
        if matches!(whole.kind.as_str(), "Grant" | "GrantOnAll") {
            for other in overlapping_grants(whole, &deleted, &near) {
                let single = if whole.kind == "Grant" { whole } else { &other.address };
                if catalog::is_coverable(call, single).await? {
                    contents.managed.push(other.index);
                }
            }
            "shares its privileges with".clone_into(&mut contents.relation);
            all.push(contents);
            continue;
        }
        let Some(facts) = CatalogFacts::read(call, whole, &near, &mut contents).await? else {
            all.push(contents);
            continue;
        };
        contents.managed =
            near.iter().filter(|other| is_affected(whole, &facts, other)).map(|other| other.index).collect();
        // An extension's functions and types are its code, but its tables may hold data.
        let is_listed = |member: &&ObjectName| match whole.kind.as_str() {
            "Database" | "Schema" => true,
            _ => member.keyword == "TABLE",
        };
        for member in facts.members.iter().filter(is_listed) {
            if !managed.contains(&(database.clone(), member.clone())) {
                contents.add_unmanaged(member.to_string());
            }
        }
        if call.keeps_data && whole.kind == "Table" && catalog::has_rows(call, whole).await? {
            contents.add_unmanaged(format!("rows of {}", whole.object));
        }
        // A schema is dropped only if it is empty.
        contents.blocks = whole.kind == "Schema";
        if matches!(whole.kind.as_str(), "Role" | "Table" | "Function") {
            "is needed by".clone_into(&mut contents.relation);
        }
        all.push(contents);
    }
    Ok(all)
}

/// The remaining grants that may lose privileges with a deleted one.
fn overlapping_grants<'a>(
    grant: &Address,
    deleted: &[(usize, Address)],
    near: &[&'a Remaining<'a>],
) -> Vec<&'a Remaining<'a>> {
    let is_its_object = |other: &Address| {
        other.kind != grant.kind && (&other.database, &other.object) == (&grant.database, &grant.object)
    };
    if deleted.iter().any(|(_, other)| is_its_object(other)) {
        return Vec::new();
    }
    // Of a grant that the plan writes again, only the planned state counts.
    let is_superseded = |state: &Remaining<'_>| {
        state.desired.is_null()
            && near.iter().any(|other| other.address == state.address && !other.desired.is_null())
    };
    let overlapping = near.iter().filter(|other| other.address.covers(grant) || grant.covers(&other.address));
    overlapping.filter(|other| !is_superseded(other)).copied().collect()
}

/// The catalog's knowledge of a deleted object, as far as it is needed.
#[derive(Default)]
struct CatalogFacts {
    members: Vec<ObjectName>,
    /// The roles or the publications that name it.
    users: Vec<String>,
}

impl CatalogFacts {
    /// Queries the catalog about the deleted object `whole`, as far as the remaining objects `near` it make that
    /// necessary. `None` if its database is gone.
    async fn read(
        call: &Call,
        whole: &Address,
        near: &[&Remaining<'_>],
        contents: &mut Contents,
    ) -> Result<Option<Self>, Failure> {
        let any = |keyword: &str| near.iter().any(|other| other.address.object.keyword == keyword);
        // Whether members are wanted, whether a remaining object may be among them, and whether users are needed.
        let (lists, depends, has_users) = match whole.kind.as_str() {
            "Database" => (true, false, false),
            "Schema" => (true, any("EXTENSION"), any("PUBLICATION")),
            "Extension" => (true, !near.is_empty(), false),
            "Table" => (any("SEQUENCE"), true, any("PUBLICATION")),
            "Role" => (false, false, any("ROLE")),
            _ => (false, false, false),
        };
        let mut facts = Self::default();
        if lists {
            match catalog::members(call, whole).await {
                Ok(Some(members)) => facts.members = members,
                Ok(None) => return Ok(None),
                // The failure is an error only if a managed object may be affected. Otherwise it is a warning.
                Err(failure) if depends => return Err(failure),
                Err(
                    Failure::Refused { message, .. }
                    | Failure::Blocked { message }
                    | Failure::InDoubt { reason: message },
                ) => {
                    contents.warnings.push(format!("may delete objects that could not be listed: {message}"));
                }
            }
        }
        if has_users {
            facts.users = catalog::users(call, whole).await?;
        }
        Ok(Some(facts))
    }
}

/// Whether dropping `whole` would delete or change an object of its database, or fail because of it.
fn is_affected(whole: &Address, facts: &CatalogFacts, remaining: &Remaining<'_>) -> bool {
    let Remaining { address, desired, .. } = remaining;
    let ObjectName { schema, name, .. } = &whole.object;
    let is_granted_on = address.kind == "Grant" && address.object == whole.object;
    let is_member = || facts.members.contains(&address.object);
    // A planned object names it in a list; an existing one according to the catalog.
    let names_it = |list: &str, is_it: &dyn Fn(&Json) -> bool| match desired {
        Json::Null => facts.users.contains(&address.object.name),
        _ => desired[list].as_array().is_some_and(|items| items.iter().any(is_it)),
    };
    match (whole.kind.as_str(), address.kind.as_str()) {
        ("Database", _) => true,
        ("Role", "Role") => names_it("memberOf", &|role| text(role) == name),
        ("Role", _) => address.roles.contains(name),
        ("Schema", "Publication") => names_it("schemas", &|listed| text(listed) == name),
        ("Schema", "Extension") => desired["schema"].as_str().map_or_else(is_member, |new| new == name),
        ("Schema", _) => address.object.schema == *name || is_granted_on,
        ("Table", "Publication") => {
            names_it("tables", &|table| text(&table["schema"]) == schema && text(&table["name"]) == name)
        }
        _ => is_granted_on || is_member(),
    }
}
