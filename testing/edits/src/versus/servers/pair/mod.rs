//! Two servers of a kind, which the test lists and empties without either tool.

mod bind;
mod kubernetes;
mod postgresql;
mod vault;

use super::Provider;
use super::config::{Attributes, Stage};
use crate::Error;
use crate::backend::Variables;
use crate::versus::judge::{Listing, Object};
use formwork_rig::Bind;

pub(super) trait Server: Send {
    /// The provider's variables, with the address and the credentials.
    fn variables(&self) -> Variables;

    /// The provider's settings for the address. They also work beside the variables of the other server.
    fn settings(&self) -> Attributes;

    /// Its objects, without those that it always has. One that the server gives no id has its name as its identity.
    fn list(&self) -> Result<Listing, Error>;

    /// Removes those objects.
    fn wipe(&mut self) -> Result<(), Error>;
}

pub(super) struct Pair {
    dev: Box<dyn Server>,
    prod: Box<dyn Server>,
}

impl Pair {
    pub(super) fn start(provider: Provider) -> Result<Self, Error> {
        let start = || -> Result<Box<dyn Server>, Error> {
            Ok(match provider {
                Provider::Vault => Box::new(vault::start()?),
                Provider::Dns => Box::new(Bind::start()?),
                Provider::Postgresql => Box::new(postgresql::start()?),
                Provider::Kubernetes => Box::new(kubernetes::start()?),
            })
        };
        Ok(Self { dev: start()?, prod: start()? })
    }

    pub(super) fn server(&self, stage: Stage) -> &dyn Server {
        match stage {
            Stage::Dev => &*self.dev,
            Stage::Prod => &*self.prod,
        }
    }

    /// The objects of both servers, since a command for one must not change the other.
    pub(super) fn list(&self) -> Result<Listing, Error> {
        let mut listing = Listing::new();
        for stage in Stage::BOTH {
            let on_server = |text| format!("{text} on {}", stage.name());
            for (name, Object { value, identity }) in self.server(stage).list()? {
                listing.insert(on_server(name), Object { value, identity: on_server(identity) });
            }
        }
        Ok(listing)
    }

    /// Removes the objects of both servers.
    pub(super) fn wipe(&mut self) -> Result<(), Error> {
        for server in [&mut self.dev, &mut self.prod] {
            if !server.list()?.is_empty() {
                server.wipe()?;
            }
        }
        Ok(())
    }
}

/// Whether a name in [`Pair::list`] belongs to a server.
pub(super) fn is_on(stage: Stage, name: &str) -> bool {
    name.ends_with(&format!(" on {}", stage.name()))
}
