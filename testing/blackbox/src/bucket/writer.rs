//! One machine that applies its stack again and again, and suffers the faults of its requests.

use super::Site;
use super::faults::{Hit, Kind, Observer};
use crate::fleet::{Client, PATIENCE, ensure};
use formwork_rig::{Fault, Front};
use rustix::process::{Pid, Signal, kill_process};
use std::fmt::Write as _;
use std::process::{Child, ExitStatus, Stdio};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use std::{fs, io, thread};
use tempfile::TempDir;

pub(super) struct Writer<'w> {
    site: &'w Site<'w>,
    client: &'w Client,
    home: TempDir,
    front: Front,
    incoming: mpsc::Receiver<Hit>,
    /// All faults that its commands have had.
    suffered: Vec<Hit>,
    /// The faults and the output of each command of this round.
    transcript: String,
}

impl<'w> Writer<'w> {
    pub(super) fn new(site: &'w Site<'w>, client: &'w Client) -> io::Result<Self> {
        let front = Front::start(site.minio.port(), Duration::ZERO)?;
        let (hits, incoming) = mpsc::channel();
        let schedule = Arc::clone(&site.schedule);
        let mut observer = Observer::default();
        front.script(move |line| {
            let Some(hit) = super::lock(&schedule).next(observer.classify(line)) else { return Fault::None };
            hits.send(hit).map_or(Fault::None, |()| hit.fate)
        });
        Ok(Self {
            site,
            client,
            home: site.stage.home()?,
            front,
            incoming,
            suffered: Vec::new(),
            transcript: String::new(),
        })
    }

    /// Applies round after round until no fault is left. Returns those that it has had.
    pub(super) fn work(mut self) -> io::Result<Vec<Hit>> {
        while super::lock(&self.site.schedule).remaining > 0 {
            self.client.declare_round(self.site.project.path())?;
            self.transcript.clear();
            while !self.apply()? {
                self.client.repeated.fetch_add(1, SeqCst);
            }
            self.client.applied.fetch_add(1, SeqCst);
        }
        Ok(self.suffered)
    }

    /// Runs one apply, and returns whether it has succeeded. Only its own kill or long pause may keep it from that.
    fn apply(&mut self) -> io::Result<bool> {
        let log = self.home.path().join("apply.log");
        let output = fs::File::create(&log)?;
        let mut command = self.site.command(&self.home, self.front.port());
        command.args(["apply", &self.client.file(), "--yes"]);
        if !self.transcript.is_empty() {
            // Once the lease of the earlier command has expired, another writer may be settling its operation.
            command.args(["--lock-timeout", "2m"]);
        }
        let mut child = command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn()?;
        let earlier = self.suffered.len();
        let ended = self.disturb(&mut child);
        if ended.is_err() {
            child.kill()?;
            child.wait()?;
        }
        let printed = fs::read_to_string(log)?;
        let hits = &self.suffered[earlier..];
        let may_fail = |hit: &Hit| match hit.kind {
            Kind::Kill | Kind::PausePastLease => true,
            Kind::LongPause => printed.contains("REQUEST_TIMEOUT"),
            _ => false,
        };
        let has_succeeded = ended.as_ref().is_ok_and(ExitStatus::success);
        let is_excused = ended.is_ok() && hits.iter().any(may_fail);
        let ending = ended.map_or_else(|error| error.to_string(), |status| status.to_string());
        let _ = write!(
            self.transcript,
            "\n$ formwork apply {}, with {hits:?}\n{printed}({ending})\n",
            self.client.file()
        );
        ensure((has_succeeded || is_excused) && !printed.contains("panicked"), || {
            format!("the last of these commands must not have failed:\n{}", self.transcript)
        })?;
        Ok(has_succeeded)
    }

    /// Sends a command the signals of its faults, until it has ended.
    fn disturb(&mut self, child: &mut Child) -> io::Result<ExitStatus> {
        // Until `try_wait` has seen its end, no other process can have this id.
        let id = Pid::from_child(child);
        let began = Instant::now();
        loop {
            let Ok(hit) = self.incoming.recv_timeout(Duration::from_millis(20)) else {
                ensure(began.elapsed() < PATIENCE, || "it did not end".to_owned())?;
                match child.try_wait()? {
                    Some(status) => return Ok(status),
                    None => continue,
                }
            };
            self.suffered.push(hit);
            thread::sleep(hit.delay);
            if hit.kind == Kind::Kill {
                kill_process(id, Signal::KILL)?;
            } else if !hit.pause.is_zero() {
                kill_process(id, Signal::STOP)?;
                thread::sleep(hit.pause);
                kill_process(id, Signal::CONT)?;
            }
        }
    }
}
