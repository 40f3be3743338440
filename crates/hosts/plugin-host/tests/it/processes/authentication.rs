//! Only the host can call a plugin, and plugins that ignore the key keep working.

use crate::processes::world::{World, only};
use formwork_plugin::wire::pb::plugin_client::PluginClient;
use formwork_plugin::wire::{KEY, PROTOCOL, pb, variable};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request};

/// Starts the plugin as a host with this key would, and connects to it.
async fn start(world: &World, key: &str) -> (Child, PluginClient<Channel>) {
    let socket = world.path().join("socket");
    let mut process = Command::new(world.path().join("plugins/unruly/v0.1.0/unruly"))
        .env(variable::PROTOCOL, PROTOCOL.to_string())
        .env(variable::SOCKET, &socket)
        .env(variable::TOKEN, "token")
        .env(variable::KEY, key)
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .expect("it starts");
    let endpoint = Endpoint::from_shared(format!("unix://{}", socket.display())).expect("an address");
    loop {
        if let Ok(channel) = endpoint.connect().await {
            return (process, PluginClient::new(channel));
        }
        assert_eq!(process.try_wait().expect("a status"), None);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// The token that the plugin returns to a caller with this key.
async fn announce(client: &mut PluginClient<Channel>, key: Option<&str>) -> Result<String, Code> {
    let mut request = Request::new(pb::AnnounceRequest::default());
    if let Some(key) = key {
        request.metadata_mut().insert(KEY, key.parse().expect("ASCII"));
    }
    let response = client.announce(request).await.map_err(|status| status.code())?;
    Ok(response.into_inner().token)
}

#[tokio::test]
async fn a_call_without_the_key_is_refused_and_has_no_effect() {
    let world = World::with("");
    let (_process, mut client) = start(&world, "right").await;
    for key in [None, Some(""), Some("wrong"), Some("token")] {
        assert_eq!(announce(&mut client, key).await, Err(Code::Unauthenticated));
    }
    assert_eq!(announce(&mut client, Some("right")).await, Ok("token".to_owned()));
}

#[tokio::test]
async fn a_plugin_does_not_start_without_a_key() {
    let world = World::with("");
    let socket = world.path().join("socket");
    let mut plugin = Command::new(world.path().join("plugins/unruly/v0.1.0/unruly"));
    plugin.env(variable::PROTOCOL, PROTOCOL.to_string()).env(variable::SOCKET, &socket);
    let ended = plugin.env(variable::TOKEN, "token").process_group(0).output().await.expect("it runs");
    assert!(!socket.exists());
    assert!(String::from_utf8_lossy(&ended.stderr).contains(variable::KEY), "{ended:?}");
}

#[tokio::test]
async fn the_host_knows_which_plugin_ignores_the_key() {
    // The `rude` process does not use the SDK.
    for (behaviour, expected) in [("", false), ("rude", true)] {
        let world = World::with(behaviour);
        for source in ["the process", "the cache"] {
            let plugins = world.load().await;
            assert!(only(&plugins).faults.is_empty());
            assert_eq!(only(&plugins).is_unauthenticated(), expected, "from {source}");
            plugins.stop().await;
        }
    }
}

#[tokio::test]
async fn the_socket_is_gone_after_the_handshake() {
    let world = World::with("rude");
    let plugins = world.load().await;
    let mut directories = std::fs::read_dir(world.path().join("s")).expect("listed");
    let directory = directories.next().expect("a process").expect("an entry").path();
    assert_eq!(std::fs::read_dir(directory).expect("listed").count(), 0);
    plugins.stop().await;
}
