//! Formae evaluated, planned and applied by the binary with the embedded engine and the LOCAL plugin: whole processes, the
//! plugin's among them. Each id that the plugin draws is a file that is on disk before its answer.

use super::{run_in, seconds};
use crate::{TaskError, output, root};
use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Runs of each command, each in a home of its own.
const RUNS: usize = 3;
const RESOURCES: usize = 10_000;
const FORMA: &str = r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@local/random.pkl"
import "@local/target.pkl"

class Sizes {
  /// How many.
  count: Int

  /// A directory.
  root: String = read("env:HOME") + "/project/root"

  /// What the last one begins with.
  last: String = "a"
}

properties: Sizes

forma {
  new formae.Stack { label = "many" }
  new formae.Target { label = "here"; config = new target.Config { root = properties.root } }
  new random.Id { label = "id0"; byteLength = 8 }
  for (n in IntSeq(1, properties.count - 1)) {
    new random.Id {
      label = "id\(n)"
      byteLength = 8
      prefix = if (n == properties.count - 1) properties.last else null
      keepers { ["first"] = new random.IdResolvable { label = "id0" }.hex }
    }
  }
}
"#;

/// A home with the plugin, a project, and a directory for what the plugin keeps.
struct World {
    home: tempfile::TempDir,
}

/// Measures the commands; `binary` is a release build.
pub(super) fn measure(report: &mut String, binary: &str) -> Result<(), TaskError> {
    eprintln!("xtask: formae");
    output("cargo", &["build", "--quiet", "--profile=dist", "--locked", "-p", "formwork-plugin-local"])?;
    let count = RESOURCES.to_string();
    let forma = ["main.pkl", "--count", &count];
    let commands: [(&str, Vec<&str>); 8] = [
        ("`eval` of `examples/quickstart`, cold cache", vec!["eval", "quickstart.pkl"]),
        ("`eval` of 10,000 resources, each with a reference", with(&["eval"], &forma, &[])),
        ("`apply --simulate`, all new", with(&["apply"], &forma, &["--simulate"])),
        ("`apply`", with(&["apply"], &forma, &["--yes"])),
        ("`apply --simulate`, nothing changed", with(&["apply"], &forma, &["--simulate"])),
        ("`apply`, one changed", with(&["apply"], &forma, &["--yes", "--last", "b"])),
        ("`sync`", vec!["sync"]),
        ("`extract`", vec!["extract", "extracted", "--query", "stack:many"]),
    ];
    let mut times = vec![Vec::new(); commands.len()];
    for _ in 0..RUNS {
        let world = World::new()?;
        for ((_, arguments), times) in commands.iter().zip(&mut times) {
            let (_, took) = run_in(Path::new(binary), arguments, &world.project(), world.home.path())?;
            times.push(took);
        }
    }
    report.push_str("\n## Forma commands\n\n| command | median |\n|---|---|\n");
    for ((title, _), mut times) in commands.iter().zip(times) {
        times.sort_unstable();
        let _ = writeln!(report, "| {title} | {} |", shown(times[times.len() / 2]));
    }
    Ok(())
}

fn with<'a>(command: &[&'a str], forma: &[&'a str], more: &[&'a str]) -> Vec<&'a str> {
    let mode: &[&str] = if command == ["apply"] { &["--mode", "reconcile"] } else { &[] };
    [command, forma, mode, more].concat()
}

fn shown(time: Duration) -> String {
    if time < Duration::from_millis(100) { super::millis(time) } else { seconds(time) }
}

impl World {
    fn new() -> Result<Self, TaskError> {
        let world = Self { home: super::home()? };
        let sources = root();
        let plugin = world.home.path().join(".local/share/formwork/plugins/local/v0.1.0");
        let project = world.project();
        let done = || -> std::io::Result<()> {
            fs::create_dir_all(&plugin)?;
            fs::create_dir_all(project.join("root"))?;
            let data = world.home.path().join(".local/share/formwork");
            fs::set_permissions(data, fs::Permissions::from_mode(0o700))?;
            fs::copy(sources.join("target/dist/local"), plugin.join("local"))?;
            fs::copy(sources.join("plugins/local/formae-plugin.pkl"), plugin.join("formae-plugin.pkl"))?;
            let schema = sources.join("plugins/local/schema/pkl");
            fs::create_dir_all(plugin.join("schema/pkl"))?;
            for entry in fs::read_dir(&schema)? {
                let entry = entry?;
                fs::copy(entry.path(), plugin.join("schema/pkl").join(entry.file_name()))?;
            }
            let local = schema.join("PklProject");
            let dependencies = format!(
                "amends \"pkl:Project\"\n\ndependencies {{\n  [\"formae\"] {{ uri = \
                 \"package://formwork.invalid/pkl/formae@0.89.0\" }}\n  [\"local\"] = import(\"{}\")\n}}\n",
                local.display()
            );
            fs::write(project.join("PklProject"), dependencies)?;
            fs::write(project.join("main.pkl"), FORMA)?;
            fs::copy(sources.join("examples/quickstart/main.pkl"), project.join("quickstart.pkl"))?;
            Ok(())
        };
        done().map_err(|source| TaskError::File { path: project.display().to_string(), source })?;
        let binary = sources.join("target/dist/formwork");
        run_in(&binary, &["pkl", "project", "resolve"], &project, world.home.path())?;
        fs::remove_dir_all(world.home.path().join(".cache")).ok();
        Ok(world)
    }

    fn project(&self) -> PathBuf {
        self.home.path().join("project")
    }
}
