//! `search_types` and `describe_type`, on the schemas of the built-in plugins.

use crate::peer::Peer;
use formwork_mcp::Options;
use serde_json::json;

#[test]
fn a_type_is_found_and_described_with_a_whole_forma() {
    let mut peer = Peer::modern(Options::default());
    let found = peer.call("search_types", &json!({ "query": "postgres role" }));
    assert_eq!(found["types"][0]["type"], "POSTGRES::Server::Role", "{found}");
    let mut described = peer.call("describe_type", &json!({ "type": "local_fs_file" }));
    let example = described["example"].take();
    insta::assert_snapshot!(format!("{}\n{described:#}", example.as_str().unwrap()));
    let config = peer.call("describe_type", &json!({ "type": "@local/target.pkl#Config" }));
    assert_eq!(config["properties"][0]["name"], "root", "{config}");
}

#[test]
fn a_wrong_name_gets_a_suggestion_and_no_path_leaves_a_package() {
    let mut peer = Peer::modern(Options::default());
    let mut hint = |arguments| peer.call("describe_type", &arguments)["hint"].as_str().unwrap().to_owned();
    assert!(hint(json!({ "type": "password" })).contains("LOCAL::Random::Password"));
    assert_eq!(hint(json!({ "type": "LOCAL::FS::File", "path": "contnet" })), "did you mean `content`?");
    let outside = peer
        .call("describe_type", &json!({ "type": "@local/../../../postgres/schema/pkl/postgres.pkl#Config" }));
    assert_eq!(outside["code"], "RESOURCE_NOT_FOUND", "{outside}");
    let none = peer.call("search_types", &json!({ "query": "zzz" }));
    assert_eq!(none["packages"][1]["target_config"], "@local/target.pkl#Config", "{none}");
}
