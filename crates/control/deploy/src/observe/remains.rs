//! Asks what is left in the place of an object that is reported as gone.
//!
//! A provider may report a file as gone if it was deleted, if it was edited, and if this checkout never had it. Its
//! remains tell these apart: none, the file's content or its checksum, or the mark of an unwritten object.

use crate::authorise::AuthorisedCaller;
use crate::locate::relocations::Relocations;
use crate::observe::Observer;
use crate::observe::drift::DriftChange;
use formwork_core_model::reserved::REMAINS;
use formwork_core_model::{Catalog, Desired, OMITTED_SECRETS, Observation, Path, Row, RowId, Stored, mask};
use formwork_rules::without_id_suffix;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The remains of the objects that have some.
pub type Remains = BTreeMap<RowId, Stored>;

impl Observer {
    /// Reads the remains of the objects that are gone, at their declared targets.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub fn remains<'a>(
        &'a self,
        caller: &'a AuthorisedCaller,
        desired: &'a Desired,
        relocations: &'a Relocations,
        rows: &'a [Row],
        observed: &'a BTreeMap<RowId, Observation>,
    ) -> BoxFuture<'a, Result<Remains, ControlError>> {
        Box::pin(async move {
            let mut asking = Vec::new();
            for row in rows {
                if matches!(observed.get(&row.id), Some(Observation::Gone { .. }))
                    && self.services.catalog.abilities_of(&row.type_name).plans
                {
                    asking.extend(asking_for_remains(row));
                }
            }
            let mut remains = Remains::new();
            if asking.is_empty() {
                return Ok(remains);
            }
            let fresh = Arc::default();
            for (row, seen) in
                self.observe_as_declared(caller, desired, relocations, asking, rows, &fresh).await?
            {
                if let Observation::Present { properties, .. } = seen
                    && properties.at(&Path::of([REMAINS])).is_some()
                {
                    remains.insert(row, properties);
                }
            }
            Ok(remains)
        })
    }
}

/// A row whose read asks for the remains. An object with an identity of its own is gone only if nothing is left.
fn asking_for_remains(row: &Row) -> Option<Row> {
    let mut row = row.clone();
    let object = row.current.as_mut()?;
    without_id_suffix(object.native_id.as_str())?;
    let mut members = object.echo.members()?;
    members.push((REMAINS.into(), Stored::Plain(true.into())));
    object.echo = Stored::object(members.into_iter().collect());
    Some(row)
}

/// The changes of the properties that were `sent`, and of which the remains have a checksum.
pub(crate) fn changes(remains: &Stored, sent: &Stored) -> Vec<DriftChange> {
    let checksums = remains.at(&Path::of([OMITTED_SECRETS])).and_then(|checksums| checksums.members());
    let change = |(name, _): (Arc<str>, Stored)| {
        let path = Path::root().key(name);
        let was = sent.at(&path)?.masked();
        let is = remains.at(&path).map_or_else(mask, |live| live.masked());
        Some(DriftChange { path, was: Some(was), is: Some(is) })
    };
    checksums.into_iter().flatten().filter_map(change).collect()
}
