//! The list of tools, the guide, and messages that are wrong.

use crate::peer::{Peer, applying};
use formwork_mcp::Options;
use serde_json::json;

#[test]
fn the_tool_list_is_small() {
    let response = Peer::modern(applying(&[])).request("tools/list", json!({}));
    assert!(response.to_string().len() < 11_500, "{}", response.to_string().len());
    let tools = response["result"]["tools"].as_array().unwrap().iter().map(|tool| {
        let [name, description] = ["name", "description"].map(|key| tool[key].as_str().unwrap());
        let [input, output, hints] = ["inputSchema", "outputSchema", "annotations"].map(|key| &tool[key]);
        format!("{name}: {description}\n  {input}\n  {output}\n  {hints}\n")
    });
    insta::assert_snapshot!(tools.collect::<String>());
}

#[test]
fn by_default_there_is_no_apply_and_every_tool_only_reads() {
    let mut peer = Peer::modern(Options::default());
    let listed = peer.request("tools/list", json!({}));
    let tools = listed["result"]["tools"].as_array().unwrap();
    assert_eq!(tools.len(), 13);
    assert!(tools.iter().all(|tool| tool["annotations"]["readOnlyHint"] == true));
    let refused =
        peer.request("tools/call", json!({ "name": "apply", "arguments": { "plan_id": "plan_1" } }));
    assert!(refused["error"]["message"].as_str().unwrap().contains("--allow-apply"), "{refused}");
}

#[test]
fn the_guide_is_a_resource_and_one_result_of_a_tool() {
    let mut peer = Peer::modern(Options::default());
    let uri = peer.request("resources/list", json!({}))["result"]["resources"][0]["uri"].clone();
    let read = peer.request("resources/read", json!({ "uri": uri }));
    assert_eq!(peer.call("explain", &json!({})), json!({ "text": read["result"]["contents"][0]["text"] }));
}

#[test]
fn a_malformed_or_oversized_message_gets_an_error_and_the_server_goes_on() {
    let mut peer = Peer::start(Options::default());
    let long = vec![b'x'; 3 << 20];
    let deep = vec![b'['; 100_000];
    let lines: [(&[u8], i64, Option<i64>); 8] = [
        (b"{", -32700, None),
        (b"\xff\xfe", -32700, None),
        (&deep, -32700, None),
        (&long, -32600, None),
        (b"[]", -32600, None),
        (br#"{"jsonrpc":"1.0","id":7,"method":"ping"}"#, -32600, Some(7)),
        (br#"{"jsonrpc":"2.0","id":{},"method":"ping"}"#, -32600, None),
        (br#"{"jsonrpc":"2.0","id":8,"method":5}"#, -32600, Some(8)),
    ];
    let client = json!({ "name": "a", "version": "1" });
    let handshake = json!({ "protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": client });
    for (method, params) in [("initialize", handshake), ("ping", json!({}))] {
        for (line, code, id) in lines {
            peer.send(line);
            let response = peer.receive();
            assert_eq!((response["error"]["code"].as_i64(), response["id"].as_i64()), (Some(code), id));
        }
        peer.send(b" \r\n{\"jsonrpc\":\"2.0\",\"id\":99,\"result\":{}}");
        assert!(peer.request(method, params)["result"].is_object());
    }
    let error = peer.call("get_plan", &json!({ "plan_id": "plan_1", "force": true }));
    assert!(error["message"].as_str().unwrap().contains("unknown field `force`"), "{error}");
}

#[test]
fn a_long_call_reports_progress_until_its_result() {
    let mut peer = Peer::modern(Options::default());
    let backend = std::sync::Arc::clone(&peer.backend);
    let closed = backend.gate.lock().unwrap();
    let call =
        json!({ "name": "explain", "arguments": { "code": "slow" }, "_meta": { "progressToken": "t" } });
    let mut message = peer.request("tools/call", call);
    drop(closed);
    assert_eq!(message["params"]["progressToken"], "t", "{message}");
    while message["method"] == "notifications/progress" {
        message = peer.receive();
    }
    assert!(message["result"].to_string().contains("slow"), "{message}");
}
