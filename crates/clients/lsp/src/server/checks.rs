//! Decides when formae are checked, and which. One check runs at a time, and a change cancels it.

use super::{Event, Phase, STACK_BYTES, Server};
use crate::check::{EmptyServer, Job, Report};
use crate::workspace::{project_stamp, root_of, written};
use formwork_client::project::{Project, schemas};
use pkl_analysis::Sources as _;
use pkl_core::Cancellation;
use pkl_core::reader::file_uri;
use serde_json::Value;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// How long the user must stop typing.
const PAUSE: Duration = Duration::from_millis(300);
/// How often the projects' own files are looked at. Not every editor reports changes of files.
const POLL: Duration = Duration::from_secs(1);
/// How often the live state is read again, and how long it is left alone after a failure.
const LIVE_INTERVAL: Duration = Duration::from_secs(30);
/// How long an exiting server waits for a cancelled check, which may hold the data directory.
const GRACE: Duration = Duration::from_secs(2);
/// The most formae of one check.
const MAX_ENTRIES: usize = 32;

/// The schedule of checks, and the data that is kept from one to the next.
#[derive(Default)]
pub(super) struct Checks {
    due: Option<Instant>,
    running: Option<(Cancellation, JoinHandle<()>)>,
    /// When the last check ended.
    ended: Option<Instant>,
    /// When the projects were last looked at, with a digest of what was seen.
    polled: Option<(Instant, u64)>,
    live_failure: Option<(Instant, String)>,
    /// The server for validating without a state, with the digest of the projects that it was started for. A change of
    /// the digest may be an upgrade of a plugin, so the server is then replaced.
    empty_server: (u64, EmptyServer),
    /// The configured entries that the user has been told are missing.
    missing: BTreeSet<PathBuf>,
    /// The ids of the requests `formwork/checked`, which are answered once no check is running or due.
    pub(super) waiting: Vec<Value>,
}

impl Checks {
    /// Cancels the running check, and makes a new one due after a pause in the typing.
    pub(super) fn schedule(&mut self) {
        self.cancel();
        self.due = Some(Instant::now() + PAUSE);
    }

    pub(super) fn cancel(&mut self) {
        self.due = None;
        self.running.iter().for_each(|(cancellation, _)| cancellation.cancel());
    }

    /// Lets the next check try the live state again, even if that has just failed.
    pub(super) fn forget_failure(&mut self) {
        self.live_failure = None;
    }

    /// How long to wait for a message.
    pub(super) fn wait_time(&self) -> Duration {
        let due = if self.running.is_none() { self.due } else { None };
        due.map_or(POLL, |due| due.saturating_duration_since(Instant::now()))
    }

    /// Cancels the running check, and waits briefly for its thread to end.
    pub(super) fn stop(&mut self) {
        self.cancel();
        let began = Instant::now();
        while self.running.as_ref().is_some_and(|(_, thread)| !thread.is_finished())
            && began.elapsed() < GRACE
        {
            thread::sleep(Duration::from_millis(5));
        }
    }
}

/// Whether a file is the user's own, and no copy of a schema.
fn is_own(path: &Path) -> bool {
    path.iter().all(|component| component != schemas::DIRECTORY)
}

impl Server {
    /// Starts a check if one is due and none is running. Once all is quiet, it answers the `formwork/checked` requests.
    pub(super) fn check_if_due(&mut self) -> io::Result<()> {
        if self.phase == Phase::Running && self.checks.running.is_none() {
            self.poll();
            if self.checks.due.take_if(|due| *due <= Instant::now()).is_some() {
                self.start_check()?;
            }
        }
        if self.checks.running.is_none() && self.checks.due.is_none() {
            for id in std::mem::take(&mut self.checks.waiting) {
                self.output.respond(id, Ok(Value::Null))?;
            }
        }
        Ok(())
    }

    /// Makes a check due if a project has changed on disk, or the live state is old.
    fn poll(&mut self) {
        if self.checks.due.is_some() || self.checks.polled.is_some_and(|(at, _)| at.elapsed() < POLL) {
            return;
        }
        let digest = self.projects_digest();
        let previous = self.checks.polled.replace((Instant::now(), digest));
        let has_changed = previous.is_some_and(|(_, previous)| previous != digest);
        if has_changed
            || self.settings.live_state && self.checks.ended.is_some_and(|at| at.elapsed() > LIVE_INTERVAL)
        {
            self.checks.due = Some(Instant::now());
        }
    }

    /// The projects of the open documents.
    fn roots(&self) -> BTreeSet<PathBuf> {
        let files = self.documents.latest_first().into_iter().filter_map(|document| document.path.as_deref());
        files.filter(|path| is_own(path)).map(root_of).collect()
    }

    /// A hash of the times and sizes of the open projects' definitions, schema copies and variable files.
    fn projects_digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for root in self.roots() {
            project_stamp(&root).hash(&mut hasher);
            let mut context = self.context.clone();
            let project = Project::select(Some(&root), self.settings.environment.as_deref());
            context.project = project.map(|found| found.map(Arc::new));
            let given: Vec<_> = self.settings.var_files.iter().map(|file| root.join(file)).collect();
            for file in context.var_files(&given) {
                written(&file).hash(&mut hasher);
            }
        }
        hasher.finish()
    }

    /// Warns once of each configured entry that no open project has.
    fn warn_of_missing_entries(&mut self) -> io::Result<()> {
        let roots: Vec<_> =
            self.roots().into_iter().filter(|root| root.join("PklProject").is_file()).collect();
        let Some(root) = roots.first() else { return Ok(()) };
        for entry in &self.settings.entries {
            if roots.iter().any(|root| root.join(entry).is_file()) {
                self.checks.missing.remove(entry);
            } else if self.checks.missing.insert(entry.clone()) {
                self.output.warn(&format!(
                    "Formwork cannot check `{}`: there is no such file. Correct the setting `entries`, whose paths are relative to `{}`.",
                    entry.display(),
                    root.display()
                ))?;
            }
        }
        Ok(())
    }

    /// The open formae and the entry files of the open documents' projects, the last changed first.
    fn entries(&self) -> Vec<PathBuf> {
        let mut entries = Vec::new();
        let mut roots = BTreeSet::new();
        for document in self.documents.latest_first() {
            let Some(path) = document.path.as_ref().filter(|path| is_own(path)) else { continue };
            let root = root_of(path);
            // The candidates are the document, if it amends or extends a module, and once for each project its entries.
            let mut files = Vec::from_iter(document.module.base().map(|_| path.clone()));
            if roots.insert(root.clone()) {
                let default = self.settings.entries.is_empty().then(|| PathBuf::from("main.pkl"));
                let named = self.settings.entries.iter().chain(&default).map(|file| root.join(file));
                files.extend(
                    named.map(|file| formwork_client::files::normal(&file)).filter(|file| file.is_file()),
                );
            }
            for file in files {
                if entries.len() < MAX_ENTRIES && !entries.contains(&file) {
                    let view = self.workspace.view(&self.documents, document);
                    let module = file_uri(&file).ok().and_then(|uri| view.import(&uri, &uri));
                    if module.is_some_and(|module| view.is_forma(module)) {
                        entries.push(file);
                    }
                }
            }
        }
        entries
    }

    /// Selects the formae, clears the diagnostics of all others, and starts the check on a new thread.
    fn start_check(&mut self) -> io::Result<()> {
        let digest = self.projects_digest();
        self.checks.polled = Some((Instant::now(), digest));
        if self.checks.empty_server.0 != digest {
            self.checks.empty_server = (digest, EmptyServer::default());
        }
        self.warn_of_missing_entries()?;
        let entries = self.entries();
        for file in self.published.keep_only(&entries) {
            self.published.send_file(&mut self.output, &self.documents, &file)?;
        }
        self.checks.ended = None;
        if entries.is_empty() {
            return Ok(());
        }
        self.checks.live_failure.take_if(|(at, _)| at.elapsed() > LIVE_INTERVAL);
        let cancellation = Cancellation::default();
        let job = Job {
            context: self.context.clone(),
            settings: self.settings.clone(),
            buffers: Arc::new(self.documents.buffers()),
            entries,
            cancellation: cancellation.clone(),
            empty_server: self.checks.empty_server.1.clone(),
            live_failure: self.checks.live_failure.as_ref().map(|(_, reason)| reason.clone()),
        };
        let events = self.events.clone();
        let run = move || {
            // Sending fails only when the server has ended.
            let report = |report| drop(events.send(Event::Reported(report)));
            let has_panicked = catch_unwind(AssertUnwindSafe(|| job.run(&report))).is_err();
            drop(events.send(Event::Checked { has_panicked }));
        };
        let thread =
            thread::Builder::new().name("lsp-check".to_owned()).stack_size(STACK_BYTES).spawn(run)?;
        self.checks.running = Some((cancellation, thread));
        Ok(())
    }

    /// Shows a report, unless something has changed since its check began.
    pub(super) fn reported(&mut self, Report { entry, findings, live_failure }: Report) -> io::Result<()> {
        if self.checks.running.as_ref().is_none_or(|(cancellation, _)| cancellation.is_cancelled()) {
            return Ok(());
        }
        if let Some(reason) = live_failure {
            self.checks.live_failure = Some((Instant::now(), reason));
        }
        for file in self.published.replace(entry, findings) {
            self.published.send_file(&mut self.output, &self.documents, &file)?;
        }
        Ok(())
    }

    /// Records that the check's thread has ended, and warns the user if it panicked.
    pub(super) fn checked(&mut self, has_panicked: bool) -> io::Result<()> {
        self.checks.running = None;
        self.checks.ended = Some(Instant::now());
        if has_panicked {
            self.output.warn(
                "Formwork could not check this forma, because of a bug. The server's log has the details.",
            )?;
        }
        Ok(())
    }
}
