//! What each client applies, and what the provider must have seen of it.

use super::site::{PASSWORD, Site};
use super::{PATIENCE, ensure};
use formwork_plugin_fake_cloud::{Event, Line};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::{Duration, Instant};

/// Each round updates one object, creates two and deletes those of the round before. A `Resource` is protected by an
/// idempotency token, a `Child` by a lookup.
const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "target.pkl" as where
import "generic.pkl"
local kept = new formae.Resolvable { label = "STACK-kept"; type = "FAKE::Test::Resource"; property = "id" }
forma {
  new formae.Stack { label = "STACK" }
  new formae.Target { label = "t"; config = new where.Config { directory = "CLOUD"; token = "let-me-in" } }
  new generic.Resource { label = "STACK-kept"; name = "STACK-kept"; value = "ROUND" }
  new generic.Resource { label = "STACK-resourceROUND"; name = "STACK-resourceROUND" }
  new generic.Child { label = "STACK-childROUND"; name = "STACK-childROUND"; parentId = kept }
}
"#;

/// The words of the errors that a kill or a restart may cause.
const EXPECTED: [&str; 6] = [
    "cannot connect to",
    "the connection to",
    "OPERATION_IN_PROGRESS",
    "the database that stores the state",
    "REQUEST_TIMEOUT",
    "PLAN_OUTDATED",
];

/// A client, and how far it is.
#[derive(Debug, Default)]
pub(crate) struct Client {
    pub(crate) number: usize,
    pub(crate) applied: AtomicUsize,
    pub(crate) repeated: AtomicUsize,
}

impl Client {
    /// The label of the resource that every round updates.
    pub(super) fn kept(&self) -> String {
        format!("s{}-kept", self.number)
    }

    /// The name of its forma.
    pub(crate) fn file(&self) -> String {
        format!("s{}.pkl", self.number)
    }

    /// Writes the forma of its next round into a [project](super::write_project).
    pub(crate) fn declare_round(&self, project: &Path) -> io::Result<()> {
        let text = FORMA
            .replace("STACK", &format!("s{}", self.number))
            .replace("ROUND", &self.applied.load(SeqCst).to_string())
            .replace("CLOUD", &project.join("cloud").to_string_lossy());
        std::fs::write(project.join(self.file()), text)
    }

    /// Applies round after round, each until it succeeds, and then checks that nothing is left to do.
    pub(super) fn work(&self, site: &Site<'_>, stop: &AtomicBool) -> io::Result<()> {
        let file = self.file();
        while !stop.load(SeqCst) {
            self.declare_round(&site.path(""))?;
            self.insist(site, &["apply", &file, "--mode", "reconcile", "--yes"])?;
            self.applied.fetch_add(1, SeqCst);
        }
        self.insist(site, &["apply", &file, "--mode", "reconcile", "--simulate", "--detailed-exitcode"])
    }

    fn insist(&self, site: &Site<'_>, arguments: &[&str]) -> io::Result<()> {
        let began = Instant::now();
        loop {
            let ran = site.client(self.number, arguments)?;
            let said = String::from_utf8_lossy(&ran.stderr);
            ensure(!said.contains(PASSWORD), || "a client was shown the database's password".to_owned())?;
            if ran.status.success() {
                return Ok(());
            }
            let may_pass = EXPECTED.iter().any(|words| said.contains(words)) && began.elapsed() < PATIENCE;
            ensure(may_pass, || format!("`{}` ended with {}:\n{said}", arguments.join(" "), ran.status))?;
            self.repeated.fetch_add(1, SeqCst);
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    /// The effects that its rounds must have had, each once.
    fn effects(&self) -> impl Iterator<Item = String> {
        let stack = format!("s{}", self.number);
        (0..self.applied.load(SeqCst)).flat_map(move |round| {
            let both = |verb: &str, round: usize| {
                ["resource", "child"].map(|kind| format!("{verb} {stack}-{kind}{round}"))
            };
            let mut effects = both("create", round).to_vec();
            match round.checked_sub(1) {
                None => effects.push(format!("create {stack}-kept")),
                Some(before) => {
                    effects.push(format!("update {stack}-kept to \"{round}\""));
                    effects.extend(both("delete", before));
                }
            }
            effects
        })
    }
}

/// Compares the provider's log with what the clients applied. Returns the number of effects.
pub(crate) fn check_each_effect_once(clients: &[Client], lines: &[Line]) -> io::Result<usize> {
    let mut surplus: BTreeMap<String, i32> =
        clients.iter().flat_map(Client::effects).map(|effect| (effect, -1)).collect();
    for line in lines {
        let Some(label) = line.event.effect_for().and_then(|caller| caller.label.as_ref()) else { continue };
        let effect = match &line.event {
            Event::Created { .. } => format!("create {label}"),
            Event::Updated { properties, .. } => format!("update {label} to {}", properties["value"]),
            _ => format!("delete {label}"),
        };
        *surplus.entry(effect).or_default() += 1;
    }
    let effects = surplus.len();
    surplus.retain(|_, surplus| *surplus != 0);
    ensure(surplus.is_empty(), || format!("effects were lost (-1) or doubled (+1): {surplus:#?}"))?;
    Ok(effects)
}
