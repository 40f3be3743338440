//! Measures the memory of a server that syncs many AWS targets. The goal is under 2 GB.

use super::service::Speed;
use super::site::start_service;
use crate::TaskError;
use crate::bench::process_tree::private_memory;
use formwork_rig::{Project, ProjectServer};
use std::path::Path;
use std::time::{Duration, Instant};

const TARGETS: usize = 30;
const SYNCS: usize = 3;
const SYNC_INTERVAL: &str = "15s";
const BETWEEN_SAMPLES: Duration = Duration::from_millis(100);
const TIME_LIMIT: Duration = Duration::from_mins(15);

/// The targets' settings differ, so that each needs a process of its own.
const FORMA: &str = r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@tfaws/ssm/parameter.pkl"
import "@tfaws/tfaws.pkl"

forma {
  new formae.Stack { label = "accounts" }
  for (n in IntSeq(1, TARGETS)) {
    new formae.Target { label = "t\(n)"; config = new tfaws.Config { region = "us-east-1"; maxRetries = n } }
    new parameter.Parameter {
      label = "p\(n)"
      target = new formae.TargetResolvable { label = "t\(n)" }
      name = "/p\(n)"
      type_ = "String"
      insecureValue = "value"
    }
  }
}
"#;

/// Applies the forma, lets a server sync it, and reports the server's peak.
pub(super) fn measure(binary: &Path, speed: Speed) -> Result<String, TaskError> {
    let service = start_service()?;
    let project = Project::new(binary, &["aws"], &service.variables())?;
    project.declare(&FORMA.replace("TARGETS", &TARGETS.to_string()))?;
    project.run("apply --yes")?;

    service.begin(speed);
    let server = ProjectServer::start_syncing(&mut project.command("server start"), SYNC_INTERVAL)?;
    let id = server.pid().to_string();
    let began = Instant::now();
    let mut peak = 0;
    while service.fewest_reads() < SYNCS {
        if began.elapsed() > TIME_LIMIT {
            let stderr = format!("it did not read each parameter {SYNCS} times:\n{}", server.log());
            return Err(TaskError::Failed { command: "formwork server".to_owned(), stderr });
        }
        peak = peak.max(private_memory(&id));
        std::thread::sleep(BETWEEN_SAMPLES);
    }
    Ok(format!("With {TARGETS} AWS targets, it peaks at {peak} MB with its plugins and providers.\n"))
}
