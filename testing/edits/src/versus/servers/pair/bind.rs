//! The records of a name server.

use super::Server;
use crate::Error;
use crate::backend::Variables;
use crate::versus::judge::{Listing, Object};
use crate::versus::servers::config::{Attributes, Expression, text};
use formwork_rig::Bind;

impl Server for Bind {
    fn variables(&self) -> Variables {
        Bind::variables(self).into()
    }

    fn settings(&self) -> Attributes {
        let address = vec![("server", text("127.0.0.1")), ("port", Expression::Number(self.port().into()))];
        vec![("update", Expression::RepeatableBlock(address))]
    }

    fn list(&self) -> Result<Listing, Error> {
        let entry = |record: String| (record.clone(), Object { value: String::new(), identity: record });
        Ok(self.records()?.into_iter().map(entry).collect())
    }

    /// A new server costs no more than an update.
    fn wipe(&mut self) -> Result<(), Error> {
        *self = Self::start()?;
        Ok(())
    }
}
