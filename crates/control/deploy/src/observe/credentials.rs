//! Lets a destroy use the credentials that its forma declares, where the stored ones have stopped working.
//!
//! The stored ones come first, because others may belong to another account, where the objects would seem to be gone.
//! The new ones go into the operation's slots under the names of the stored ones, so the target is not changed.

use crate::authorise::{AuthorisedCaller, Effect};
use crate::locate::places::{PlaceFinding, Places};
use crate::observe::Observer;
use crate::shared::secrets::sealed_slots;
use crate::shared::targets::endpoints::{Endpoints, NewEndpoint};
use formwork_core_model::target_config::Config;
use formwork_core_model::{Desired, Observation, ProjectId, Row, SecretSlots, Stored, StoredLeaf};
use formwork_engine::progress::{self, Phase};
use formwork_engine::{Endpoint, ScopeRecord, Share};
use formwork_services::error::ControlError;

/// The most objects that are looked for with the declared credentials.
const MAX_PROBED: usize = 16;

impl Observer {
    /// Finds the declared credentials that deleting the rows in `going` needs, and notes their targets in `places`.
    /// `desired` has the declared targets, and `rows` the stored ones with the rows that they refer to.
    ///
    /// # Errors
    /// `FORBIDDEN` if the new configuration reaches a part of the server that the caller may not; `RATE_LIMITED`.
    pub async fn declared_credentials(
        &self,
        caller: &AuthorisedCaller,
        desired: &Desired,
        rows: &[Row],
        going: &[&Row],
        places: &mut Places,
    ) -> Result<SecretSlots, ControlError> {
        let endpoints = Endpoints::new(&self.services, desired, rows);
        let mut renewed = Vec::new();
        let mut unchanged = Vec::new();
        let Some(stack) = desired.stacks.first() else { return Ok(SecretSlots::new()) };
        // Collected, since closures that live across an await make the future lose `Send`.
        let targets: Vec<&Row> = rows.iter().filter(|row| row.stack == stack.id).collect();
        for target in targets {
            let name = target.label.as_str();
            let is_there = |row: &Row| {
                row.current.as_ref().is_some_and(|object| object.target.name.as_str() == name)
                    && self.locator.can_be_read(row)
            };
            let objects: Vec<Row> =
                going.iter().copied().filter(|row| is_there(row)).take(MAX_PROBED).cloned().collect();
            if objects.is_empty() {
                continue;
            }
            let Some(stored) = &target.current else { continue };
            let secrets = match endpoints.after_plan(&stack.id, name) {
                NewEndpoint::Declared(declared) => self.new_secrets(&stored.sent, &declared),
                NewEndpoint::Stored(_) | NewEndpoint::Unknown => None,
            };
            // The declared credentials are used only if the stored ones fail, and the new ones find an object there.
            // An object that is gone is no failure, since the credentials worked.
            if let Some(secrets) = secrets
                && caller.would_allow(Effect::ChangeTarget(name.to_owned())).await?
                && caller.would_allow(Effect::MoveSecrets(name.to_owned())).await?
                && self
                    .read_at(caller, &desired.project, &objects[..1], &Endpoint::from(target.clone()))
                    .await?
                    .iter()
                    .any(Observation::is_failed)
            {
                self.host.check_host_access(caller, desired, rows, &[], true).await?;
                let endpoint = Endpoint { row: target.clone(), secrets };
                let record = ScopeRecord::read_effective(&*self.services.reader, target).await?;
                let finding = self.locator.find(&desired.project, target, &record, Some(&endpoint)).await?;
                if (record.scope.is_none() || matches!(finding, PlaceFinding::Same))
                    && self
                        .read_at(caller, &desired.project, &objects, &endpoint)
                        .await?
                        .iter()
                        .any(|seen| seen.properties().is_some())
                {
                    renewed.push(endpoint);
                    continue;
                }
            }
            unchanged.extend(sealed_slots(&stored.sent).cloned());
        }
        // Targets that had the same secret share its slot, and must then agree on the new one.
        let mut secrets = SecretSlots::new();
        for (slot, value) in renewed.iter().flat_map(|endpoint| &endpoint.secrets) {
            let other = secrets.insert(slot.clone(), value.clone());
            if unchanged.contains(slot) || other.is_some_and(|other| other.expose() != value.expose()) {
                return Ok(SecretSlots::new());
            }
        }
        for endpoint in renewed {
            places.found.insert(endpoint.row.label.to_string(), PlaceFinding::Same);
            places.reconfigured.insert(endpoint.row.label.to_string(), endpoint);
        }
        Ok(secrets)
    }

    /// The declared values of a stored target's secrets, by their stored slots; `None` unless only they differ.
    fn new_secrets(&self, stored: &Stored, declared: &Endpoint) -> Option<SecretSlots> {
        let sent = &declared.row.current.as_ref()?.sent;
        let after = Config::declared(sent, Some(stored));
        after
            .matches_but_for_credentials(&Config::stored(stored), &self.services.key)
            .filter(|is_same| *is_same)?;
        let mut secrets = SecretSlots::new();
        let mut is_consistent = true;
        let mut is_new = false;
        stored.for_each_leaf(&mut |path, leaf| {
            if let StoredLeaf::Sealed { slot, .. } = leaf
                && let Some(Stored::Leaf(StoredLeaf::Sealed { slot: new, .. })) = sent.at(path)
                && let Some(value) = declared.secrets.get(&new)
            {
                is_new |= new != *slot;
                let other = secrets.insert(slot.clone(), value.clone());
                is_consistent &= other.is_none_or(|other| other.expose() == value.expose());
            }
        });
        (is_consistent && is_new).then_some(secrets)
    }

    /// Reads objects at an endpoint.
    pub(crate) async fn read_at(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        objects: &[Row],
        endpoint: &Endpoint,
    ) -> Result<Vec<Observation>, ControlError> {
        let _phase = progress::enter(Phase::Checking);
        let request = self.locator.observing(caller, project, objects.to_vec(), &[], Share::Whole);
        let slot = self.handler_limits.enter(&caller.owner)?;
        let seen = slot.read_batch(self.engine.observe_at(request, endpoint, None)).await;
        Ok(seen.into_values().collect())
    }
}
