//! The status line and the timings of a plan whose read is slow.

use crate::common::{finish, signal, terminal};
use crate::handlers::world::World;
use formwork_example_handler::Deed;
use rustix::process::Signal;
use rustix::termios::{Winsize, tcsetwinsize};
use serde_json::json;
use std::fs::File;
use std::io::Read as _;
use std::process::Child;
use tokio::signal::unix::SignalKind;

const ERASE: &str = "\r\u{1b}[J";
const COLUMNS: u16 = 30;

/// A plan on a terminal, whose line shows that one of its two reads is outstanding.
struct SlowPlan {
    child: Child,
    screen: File,
    seen: Vec<u8>,
}

impl SlowPlan {
    /// The handler holds the read until `gate` is released.
    fn start(world: &World, gate: &str) -> Self {
        world.misbehave("read", true, Deed::Hold(gate.into()));
        let (mut screen, program) = terminal();
        let size = Winsize { ws_row: 24, ws_col: COLUMNS, ws_xpixel: 0, ws_ypixel: 0 };
        tcsetwinsize(&program, size).expect("sized");
        let mut command = world.home.command(&["plan", "template.json", "--stack", "s", "--timings"]);
        command.envs([("TERM", "xterm"), ("NO_COLOR", "1")]);
        let child = command.stdout(program.try_clone().expect("a copy")).stderr(program).spawn();
        // A read ends only when every copy of the program's end is closed.
        drop(command);
        let mut seen = Vec::new();
        while !seen.ends_with(b"reading 1/2") {
            let mut byte = [0];
            assert!(screen.read_exact(&mut byte).is_ok(), "no line: {:?}", String::from_utf8_lossy(&seen));
            seen.extend(byte);
        }
        Self { child: child.expect("it starts"), screen, seen }
    }

    /// Waits for the end. Returns the exit code, and the output after the line was erased.
    fn finish(mut self) -> (Option<i32>, String) {
        // Reading ends with an error when the command has left the terminal.
        let _ = self.screen.read_to_end(&mut self.seen);
        let seen = String::from_utf8(self.seen).expect("text");
        let (lines, rest) = seen.rsplit_once(ERASE).expect("the line is erased");
        for line in lines.replace("\u{1b}[J", "").split('\r').filter(|line| !line.is_empty()) {
            let fits = line.chars().count() < usize::from(COLUMNS);
            assert!(line.starts_with('…') && fits && !line.contains(['\n', '\u{1b}']), "{line:?}");
        }
        (finish(self.child).code, rest.to_owned())
    }
}

/// A script that starts the tests in the background ignores SIGINT for them, and so for their commands. A handler ends that,
/// because a new program gets the default action in its place.
fn let_commands_receive_ctrl_c() {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or_default();
    if ignored & 0b10 != 0 {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let _entered = runtime.enter();
        drop(tokio::signal::unix::signal(SignalKind::interrupt()).expect("a handler"));
    }
}

/// The milliseconds in each row of the timings.
fn times(output: &str) -> Vec<u64> {
    let (_, table) = output.split_once("Timings").expect("timings");
    let words = table.split_whitespace();
    words.filter_map(|word| word.strip_suffix('s')?.replace('.', "").parse().ok()).collect()
}

#[test]
fn a_slow_plan_shows_its_reads_and_leaves_only_its_output_and_its_timings() {
    let world = World::new();
    let channel = |name| json!({ "type": "channel", "properties": { "name": name, "kind": "sms" } });
    world.deployed(&json!({ "resources": { "A": channel("a"), "B": channel("b") } }));

    let_commands_receive_ctrl_c();
    let in_process = SlowPlan::start(&world, "first");
    signal(&in_process.child, Signal::INT);
    let (code, output) = in_process.finish();
    assert_eq!(code, None, "the signal kills it: {output}");
    assert!(output.trim_start().starts_with("Timings") && output.contains("  1 resource"), "{output}");

    let _agent = world.home.agent();
    let through_server = SlowPlan::start(&world, "second");
    world.handler.release("second");
    let (code, output) = through_server.finish();
    assert!(code == Some(0) && output.contains("2 unchanged") && !output.contains('…'), "{output}");
    let reads = output.lines().find(|line| line.starts_with("  reads "));
    assert!(reads.is_some_and(|line| line.ends_with("2 resources")), "{output}");
    let mut parts = times(&output);
    assert_eq!(parts.pop(), Some(parts.iter().sum()), "{output}");

    let failed = world.home.run(&["plan", "missing.pkl", "--timings", "--json"]).exits(1);
    assert!(failed.json()["error"].is_object() && !times(&failed.stderr).is_empty(), "{}", failed.stderr);
    assert!(!failed.stderr.contains('\r'), "{:?}", failed.stderr);
}
