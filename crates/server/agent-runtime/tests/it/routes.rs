//! The runtime's table of routes, which a server takes unchecked.

use crate::world::World;
use formwork_server::Extensions;

#[tokio::test]
async fn the_routes_are_valid_and_fit_the_servers() {
    let served = World::new().await.runtime.server_options().extensions;
    assert_eq!(served.iter().count(), 1);
    assert_eq!(Extensions::new(served.iter().cloned()).err(), None);
}
