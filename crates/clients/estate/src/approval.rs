//! Checks a root's plan against the one that was shown, in this process or by another that has saved it.

use crate::changes::{Change, RootPlan};
use crate::estate::Estate;
use crate::masking::is_as_shown;
use crate::{Failure, failure, invalid};
use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher as _, PasswordVerifier as _};
use formwork_api::ShownAction;
use formwork_core_model::ErrorCode;
use formwork_model::sha256_hex;
use formwork_secret::Secret;
use serde_json::{Value, json};
use std::collections::BTreeMap;

impl Estate {
    /// Adds the digests with which a saved plan is checked.
    pub fn seal(&self, plan: &mut RootPlan) -> Result<(), Failure> {
        // A plan does not show all uses of a variable, and one that is not marked may still be a secret.
        let source = self.roots[self.named(&plan.name)?].source(!plan.changes.is_empty())?;
        plan.digest = digest(&source, !plan.changes.is_empty())?;
        for change in &mut plan.changes {
            change.digest = digest(&change.digested(change), change.has_secret)?;
        }
        Ok(())
    }

    /// The root of a saved plan. Fails if its code, its variables or its state are others now.
    pub fn root_of(&self, plan: &RootPlan) -> Result<usize, Failure> {
        let at = self.named(&plan.name)?;
        if has_digest(&self.roots[at].source(!plan.changes.is_empty())?, &plan.digest) {
            return Ok(at);
        }
        let message = format!(
            "the code, the variables or the backend of `{}` are not those that were planned. Check out that commit, and \
             give the same values",
            plan.name
        );
        Err(failure(ErrorCode::PlanOutdated, message))
    }
}

/// The digest of a text. For a secret it is salted and slow.
fn digest(text: &Secret<String>, is_secret: bool) -> Result<String, Failure> {
    if !is_secret {
        return Ok(sha256_hex(text.expose().as_bytes()));
    }
    let salt: [u8; 16] = formwork_secret::random_bytes();
    let hash: Result<PasswordHash, _> =
        Argon2::default().hash_password_with_salt(text.expose().as_bytes(), &salt);
    hash.map(|hash| hash.to_string()).map_err(|error| invalid(error.to_string()))
}

fn has_digest(text: &Secret<String>, digest: &str) -> bool {
    match PasswordHash::new(digest) {
        Ok(hash) => Argon2::default().verify_password(text.expose().as_bytes(), &hash).is_ok(),
        Err(_) => sha256_hex(text.expose().as_bytes()) == digest,
    }
}

impl RootPlan {
    /// Describes a difference of a later plan from this one, without any value. A change that has been made since is none.
    pub(crate) fn difference(&self, later: &Self, entries: &BTreeMap<String, Value>) -> Option<String> {
        let mut shown: Vec<&Change> = self.changes.iter().collect();
        for change in &later.changes {
            let Some(at) = shown.iter().position(|own| own.address == change.address && own.is_same(change))
            else {
                let is_listed =
                    shown.iter().any(|own| own.address == change.address && own.action == change.action);
                let how =
                    if is_listed { " with other values than were shown" } else { ", which was not shown" };
                return Some(format!("it would {} `{}`{how}", change.action.as_str(), change.address));
            };
            shown.remove(at);
        }
        let missing = shown.into_iter().find(|own| !own.is_done(entries.get(&own.address)))?;
        Some(format!("it would no longer {} `{}` as was shown", missing.action.as_str(), missing.address))
    }
}

impl Change {
    /// The text that the digest covers: this change as it is shown, and all that another does.
    fn digested(&self, other: &Self) -> Secret<String> {
        let exact = other.exact.as_ref().map(Secret::expose);
        Secret::new(
            json!([self.address, self.action, self.moved_from, self.id, self.properties, exact]).to_string(),
        )
    }

    fn is_same(&self, later: &Self) -> bool {
        match self.exact.as_ref().zip(later.exact.as_ref()) {
            Some((shown, later)) => shown.same_as(later),
            None => has_digest(&self.digested(later), &self.digest),
        }
    }

    /// Whether an unchanged entry of a later plan already has the result of this change. For a new secret, nothing tells.
    fn is_done(&self, entry: Option<&Value>) -> bool {
        let values = entry.map_or(&Value::Null, |entry| &entry["change"]["after"]);
        let has_value =
            |name: &str, after: Option<&Value>| is_as_shown(after.unwrap_or(&Value::Null), &values[name]);
        let must_exist = !matches!(self.action, ShownAction::Delete | ShownAction::Forget)
            && self.action.as_str() != "invoke";
        (self.output().is_some() || values.is_object() == must_exist)
            && (values.is_null() && !must_exist
                || self.properties.iter().all(|own| has_value(&own.name, own.after.as_ref())))
    }
}
