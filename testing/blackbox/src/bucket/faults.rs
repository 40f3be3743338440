//! Draws the faults of a run, and ties each to one request of a writer to the bucket.

use crate::sequence::Dice;
use formwork_rig::Fault;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// A writer that has polled one turn for this long has waited for a silent writer, and is not just ending its own turn.
const LONG_WAIT: Duration = Duration::from_secs(5);
/// The most commits that pass between two faults.
const MAX_GAP: u64 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Kill,
    ShortPause,
    /// Long enough for the others to fence the writer's turn.
    LongPause,
    /// Long enough for its lease to expire too.
    PausePastLease,
    LostResponse,
    ErrorBefore,
    ErrorAfter,
}

impl Kind {
    /// Kills and long pauses are the rarer ones, since each may stall all writers for ten seconds.
    fn draw(dice: &mut Dice) -> Self {
        match dice.below(100) {
            0..22 => Self::Kill,
            22..32 => Self::ShortPause,
            32..41 => Self::LongPause,
            41..43 => Self::PausePastLease,
            43..62 => Self::LostResponse,
            62..81 => Self::ErrorBefore,
            _ => Self::ErrorAfter,
        }
    }

    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Kill => "kills",
            Self::ShortPause => "pauses of up to 3 s",
            Self::LongPause => "pauses of 11 to 15 s",
            Self::PausePastLease => "pauses of 40 s",
            Self::LostResponse => "lost responses",
            Self::ErrorBefore => "500s before the effect",
            Self::ErrorAfter => "500s after the effect",
        }
    }
}

/// The purpose of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// It reserves a turn, or shows that its writer is alive.
    Turn,
    Commit(u64),
    /// It ends the turn of a silent writer.
    Fence(u64),
    /// A read, or a part of the work on a snapshot.
    Other,
}

/// Tells the purposes of one writer's requests from their order, since their bodies are encrypted.
#[derive(Default)]
pub(super) struct Observer {
    /// The turn that it has polled last, and since when.
    polled: Option<(u64, Instant)>,
    /// The highest entry that it has written. A write of a lower one prunes that.
    highest: u64,
}

impl Observer {
    /// Classifies a request by its first line, such as `PUT /state/sweep/log/000000000007 HTTP/1.1`.
    pub(super) fn classify(&mut self, line: &str) -> Request {
        let words: Vec<&str> = line.split([' ', '/']).collect();
        let [method, .., folder, name, "HTTP", _] = words[..] else { return Request::Other };
        let Ok(number) = name.parse::<u64>() else { return Request::Other };
        let polled_since = self.polled.filter(|(polled, _)| *polled == number).map(|(_, since)| since);
        match (method, folder) {
            ("GET", "turns") => {
                self.polled = Some((number, polled_since.unwrap_or_else(Instant::now)));
                Request::Other
            }
            ("PUT", "turns") => {
                // A command reads one turn when it starts, which may later be its own.
                self.polled.take_if(|(polled, _)| *polled == number);
                Request::Turn
            }
            ("PUT", "log") if number > self.highest => {
                self.highest = number;
                match polled_since {
                    None => Request::Commit(number),
                    Some(since) if since.elapsed() > LONG_WAIT => Request::Fence(number),
                    Some(_) => Request::Other,
                }
            }
            _ => Request::Other,
        }
    }
}

/// A fault, as its writer gets it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hit {
    pub(super) kind: Kind,
    /// The time between the request and the signal. With one, the signal often meets a call to the provider.
    pub(super) delay: Duration,
    pub(super) pause: Duration,
    /// What happens to the request itself.
    pub(super) fate: Fault,
}

impl Hit {
    fn draw(dice: &mut Dice) -> Self {
        let kind = Kind::draw(dice);
        let pause = Duration::from_millis(match kind {
            Kind::ShortPause => dice.below(3000),
            Kind::LongPause => 11_000 + dice.below(4000),
            Kind::PausePastLease => 40_000,
            _ => 0,
        });
        let mut delay = Duration::ZERO;
        let fate = match (kind, dice.below(4)) {
            (Kind::LostResponse, _) => Fault::LoseResponse,
            (Kind::ErrorBefore, _) | (Kind::Kill, 0) => Fault::Refuse(500),
            (Kind::ErrorAfter, _) => Fault::FailAfter,
            // The request arrives when its writer is dead, or has been fenced.
            (_, 0 | 1) => Fault::Hold(pause.max(Duration::from_millis(200))),
            _ => {
                delay = Duration::from_millis(dice.below(300));
                Fault::None
            }
        };
        Self { kind, delay, pause, fate }
    }
}

/// The faults that are still to come, which all writers share, and the fences that they have caused.
pub(super) struct Schedule {
    dice: Dice,
    pub(super) remaining: usize,
    /// The commits that must pass before the next fault.
    gap: u64,
    /// Whether the next fault is for a request.
    is_aimed_at: fn(Request) -> bool,
    commits: BTreeSet<u64>,
    pub(super) fenced: BTreeSet<u64>,
}

impl Schedule {
    pub(super) fn new(seed: u64, faults: usize) -> Self {
        Self {
            dice: Dice::new(seed),
            remaining: faults,
            gap: MAX_GAP,
            is_aimed_at: |_| true,
            commits: BTreeSet::new(),
            fenced: BTreeSet::new(),
        }
    }

    /// The fault of a request, if it gets one.
    pub(super) fn next(&mut self, request: Request) -> Option<Hit> {
        match request {
            Request::Commit(number) => drop(self.commits.insert(number)),
            Request::Fence(number) => drop(self.fenced.insert(number)),
            Request::Turn | Request::Other => {}
        }
        if self.gap > 0 {
            self.gap -= u64::from(matches!(request, Request::Commit(_)));
            return None;
        }
        if self.remaining == 0 || !(self.is_aimed_at)(request) {
            return None;
        }
        self.remaining -= 1;
        self.gap = self.dice.below(MAX_GAP + 1);
        self.is_aimed_at = match self.dice.below(4) {
            0 => |request| request == Request::Turn,
            1 => |request| !matches!(request, Request::Turn | Request::Commit(_)),
            _ => |request| matches!(request, Request::Commit(_)),
        };
        Some(Hit::draw(&mut self.dice))
    }

    /// The number of fenced turns whose writer has sent a commit nevertheless.
    pub(super) fn contested(&self) -> usize {
        self.fenced.intersection(&self.commits).count()
    }
}
