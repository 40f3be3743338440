//! The objects of a Vault server, by their paths.

use super::Server;
use crate::Error;
use crate::backend::Variables;
use crate::versus::judge::{Listing, Object};
use crate::versus::servers::config::{Attributes, text};
use formwork_rig::Vault;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const POLICIES: &str = "sys/policies/acl";
const ENTITIES: &str = "identity/entity/name";
const GROUPS: &str = "identity/group/name";

pub(super) fn start() -> Result<Vault, Error> {
    let vault = Vault::start()?;
    vault.delete("sys/mounts/secret")?;
    Ok(vault)
}

impl Server for Vault {
    fn variables(&self) -> Variables {
        Vault::variables(self).into()
    }

    fn settings(&self) -> Attributes {
        vec![("address", text(self.url()))]
    }

    fn list(&self) -> Result<Listing, Error> {
        let mut listing = Listing::new();
        let mut add = |path: &str, value: &Value, identity: &Value| {
            listing
                .insert(path.to_owned(), Object { value: value.to_string(), identity: identity.to_string() });
        };
        for (path, policy) in below(self, POLICIES)? {
            if !path.contains("/default") && !path.ends_with("/root") {
                add(&path, &policy["policy"], &json!(path));
            }
        }
        for (name, method) in mounts(self, "sys/auth", "approle")? {
            add(&format!("sys/auth/{name}"), &method["description"], &method["uuid"]);
            for (path, role) in below(self, &format!("auth/{name}role"))? {
                add(&path, &role["token_ttl"], &self.read(&format!("{path}/role-id"))?);
            }
        }
        for (name, mount) in mounts(self, "sys/mounts", "kv")? {
            add(&format!("sys/mounts/{name}"), &mount["description"], &mount["uuid"]);
            for (path, metadata) in below(self, &format!("{name}metadata"))? {
                let secret = self.read(&path.replace("/metadata/", "/data/"))?;
                add(&path, &secret["data"], &metadata["created_time"]);
            }
        }
        let entities = below(self, ENTITIES)?;
        for (path, entity) in &entities {
            // A token differs between the tools, and identifies itself.
            match entity["metadata"].get("token") {
                Some(token) => add(path, &Value::Null, token),
                None => add(path, &entity["metadata"], &entity["id"]),
            }
        }
        // An entity's id differs between the tools.
        let name_of =
            |id: &Value| entities.iter().find(|(_, entity)| entity["id"] == *id).map(|(path, _)| path);
        for (path, group) in below(self, GROUPS)? {
            let items = |key: &str| group[key].as_array().into_iter().flatten();
            let members: BTreeSet<_> = items("member_entity_ids").map(name_of).collect();
            let policies: BTreeSet<_> = items("policies").map(Value::as_str).collect();
            add(&path, &json!([group["metadata"], members, policies]), &group["id"]);
        }
        Ok(listing)
    }

    fn wipe(&mut self) -> Result<(), Error> {
        for path in Server::list(self)?.keys() {
            self.delete(path)?;
        }
        Ok(())
    }
}

/// The path and the data of each object below a path.
fn below(vault: &Vault, parent: &str) -> Result<Vec<(String, Value)>, Error> {
    let mut objects = Vec::new();
    for name in vault.list(parent)? {
        let path = format!("{parent}/{name}");
        let data = vault.read(&path)?;
        objects.push((path, data));
    }
    Ok(objects)
}

/// The mounts of one type in a table. Their names end with a slash.
fn mounts(vault: &Vault, table: &str, kind: &str) -> Result<Vec<(String, Value)>, Error> {
    let Value::Object(mounts) = vault.read(table)? else {
        return Err(format!("Vault has no `{table}`").into());
    };
    Ok(mounts.into_iter().filter(|(_, mount)| mount["type"] == kind).collect())
}
