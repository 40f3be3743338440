//! Benchmarks many concurrent generations (runs of an AI agent) against a model provider that takes one second, and a
//! deploy under that load.
//!
//! Goals: a ratio of 1.5 and 200 MB for the generations, and 1.1 for the deploy.

use super::{Options, seconds};
use crate::TaskError;
use crate::agent_host::{AgentHost, failed, text};
use formwork_test_server::{Response, Server};
use serde_json::{Map, Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const GENERATIONS: usize = 200;
const RESOURCES: usize = 200;
const LATENCY: Duration = Duration::from_secs(1);
/// How often each figure is measured. The median counts.
const RUNS: usize = 5;

struct Bench {
    host: AgentHost,
    agent: String,
    /// The model provider, which gets one request on each connection.
    provider: Server,
    deploys: AtomicUsize,
}

/// Measures, and prints a table; `--write` also puts it into the document.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &[])?;
    let bench = Bench::start(options.bin)?;
    let one = median(|| bench.generate(1))?;
    let many = median(|| bench.generate(GENERATIONS))?;
    let memory =
        bench.peak_megabytes().map_or_else(|| "not measured".to_owned(), |size| format!("{size} MB"));
    let alone = median(|| bench.deploy())?;
    let waiting = median(|| bench.deploy_beside(GENERATIONS))?;
    // With 0, the deploy does not wait for any generation to reach the provider.
    let starting = median(|| bench.deploy_beside(0))?;
    let row = |title: &str, time: Duration, base: Duration| {
        format!("| {title} | {} | {:.2} |\n", seconds(time), time.div_duration_f64(base))
    };
    let report = [
        "| measurement | median | ratio |\n|---|---|---|\n".to_owned(),
        row("One generation", one, one),
        row(&format!("{GENERATIONS} generations at once"), many, one),
        format!("| Peak memory of the server after those | {memory} | |\n"),
        row(&format!("A deploy of {RESOURCES} resources"), alone, alone),
        row(&format!("The same, started once {GENERATIONS} generations wait for the model"), waiting, alone),
        row(&format!("The same, started together with {GENERATIONS} generations"), starting, alone),
    ]
    .concat();
    options.publish("agent", &report)
}

fn median(measure: impl Fn() -> Result<Duration, TaskError>) -> Result<Duration, TaskError> {
    let mut times = (0..RUNS).map(|_| measure()).collect::<Result<Vec<_>, _>>()?;
    times.sort_unstable();
    Ok(times[RUNS / 2])
}

impl Bench {
    /// Starts the slow model provider and a server, and deploys an agent that uses the provider.
    fn start(bin: Option<&str>) -> Result<Self, TaskError> {
        let provider = Server::answering(|_| {
            std::thread::sleep(LATENCY);
            let message = json!({ "role": "assistant", "content": "Hello." });
            let completion = json!({
                "model": "slow",
                "choices": [{ "index": 0, "message": message, "finish_reason": "stop" }],
                "usage": { "prompt_tokens": 12, "completion_tokens": 2 },
            });
            Response::json(completion.to_string())
        });
        let host = AgentHost::start(&crate::cargo::formwork(bin, "release")?, &[])?;
        let template = json!({
            "resources": {
                "Provider": { "type": "ai_provider", "properties": {
                    "name": "slow", "provider": "ollama", "default_model": "slow",
                    "base_url": provider.url(),
                } },
                "Agent": { "type": "agent", "properties": { "ai_provider_id": { "ref": "Provider" } } },
            },
            "outputs": { "agent": { "ref": "Agent" } },
        });
        let agent = text(&host.deploy("agent", &template, &json!({}))?["outputs"]["agent"]);
        Ok(Self { host, agent, provider, deploys: AtomicUsize::new(0) })
    }

    /// The time until all of these generations, each on its own connection, have completed.
    fn generate(&self, count: usize) -> Result<Duration, TaskError> {
        let path = format!("/agents/{}/generate?wait=true", self.agent);
        let body = json!({ "messages": [{ "role": "user", "content": "Hello?" }] });
        let one = || {
            let answer = self.host.post(&path, &body)?;
            if answer["output"]["content"] == "Hello." { Ok(()) } else { Err(failed("generate", &answer)) }
        };
        let began = Instant::now();
        std::thread::scope(|scope| {
            let all: Vec<_> = (0..count).map(|_| scope.spawn(one)).collect();
            all.into_iter().try_for_each(|thread| thread.join().map_err(|_| failed("generate", "a panic"))?)
        })?;
        Ok(began.elapsed())
    }

    /// Times the deploy of a new formation with [`RESOURCES`] resources.
    fn deploy(&self) -> Result<Duration, TaskError> {
        let memory = |index: usize| {
            (format!("M{index}"), json!({ "type": "memory", "properties": { "name": format!("m{index}") } }))
        };
        let template = json!({ "resources": (0..RESOURCES).map(memory).collect::<Map<String, Value>>() });
        let name = format!("deploy-{}", self.deploys.fetch_add(1, Ordering::Relaxed));
        let began = Instant::now();
        self.host.deploy(&name, &template, &json!({})).map(|_| began.elapsed())
    }

    /// The time of a deploy that starts when this many of the generations have reached the provider.
    fn deploy_beside(&self, reached: usize) -> Result<Duration, TaskError> {
        let goal = self.provider.connections() + reached;
        std::thread::scope(|scope| {
            let load = scope.spawn(|| self.generate(GENERATIONS));
            while self.provider.connections() < goal && !load.is_finished() {
                std::thread::sleep(Duration::from_millis(1));
            }
            let took = self.deploy();
            load.join().map_err(|_| failed("generate", "a panic"))?.and(took)
        })
    }

    /// The server's peak resident memory so far. Only Linux reports it.
    fn peak_megabytes(&self) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.host.process.id())).ok()?;
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
        peak.split_whitespace().next()?.parse::<u64>().ok().map(|kilobytes| kilobytes / 1024)
    }
}
