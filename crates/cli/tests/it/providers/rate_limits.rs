//! A real provider that does not retry, against a service that takes only ten requests at once.

use super::bridged::Life;
use formwork_test_server::{Response, Server};
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const FORMA: &str = r#"
import "@tfvault/policy/policy.pkl" as policies
import "@tfvault/tfvault.pkl"

forma {
  new formae.Stack { label = "s" }
  new formae.Target {
    label = "vault"
    config = new tfvault.Config {
      address = "ADDRESS"
      token = "test-token"
      skipChildToken = true
      skipGetVaultVersion = true
      maxRetries = 0
    }
  }
  for (n in IntSeq(1, 30)) { new policies.Policy { label = "p\(n)"; name = "p\(n)"; policy = "rules" } }
}
"#;

/// A stand-in for Vault's policies. A real Vault answers too fast for the limit to grow.
fn limited_service() -> Server {
    let in_flight = AtomicUsize::new(0);
    let written = Mutex::new(BTreeSet::new());
    Server::answering(move |request| {
        let others = in_flight.fetch_add(1, Ordering::SeqCst);
        std::thread::sleep(Duration::from_millis(100));
        in_flight.fetch_sub(1, Ordering::SeqCst);
        if others >= 10 {
            return Response::new(429, r#"{"errors":["rate limit quota exceeded"]}"#);
        }
        let path = request.target();
        let mut written = written.lock().expect("no request panics");
        if request.line().starts_with("PUT") {
            written.insert(path.to_owned());
        }
        if path.contains("/policies/") && !written.contains(path) {
            return Response::new(404, r#"{"errors":[]}"#);
        }
        Response::ok(r#"{"data":{"policy":"rules"}}"#)
    })
}

#[test]
fn work_that_succeeds_with_ten_calls_succeeds_by_default() {
    let service = limited_service();
    let Some(life) = Life::with(&["vault"], &FORMA.replace("ADDRESS", service.url())) else { return };
    life.run(0, "apply --yes");
    let said = life.run(0, "plan --detailed-exitcode");
    assert!(!said.contains("quota exceeded"), "{said}");
}
