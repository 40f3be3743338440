//! Runs the program's commands for one root, with a private `TF_DATA_DIR`, and leaves the checkout as it is.

use crate::program::{self, Ended, Program};
use crate::root::{LOCK_FILE, Root, real};
use crate::settings::InputFile;
use crate::{Failure, at_path, mirror};
use formwork_hcl::{Configuration, ModuleCode, literal, parse_file};
use formwork_model::sha256_hex;
use formwork_secret::Secret;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::SystemTime;
use tokio::sync::watch;

/// The file with the digest of all that the last `init` depended on, as far as the program does not check that itself.
const STAMP: &str = "initialised";
/// The program's configuration that names the installed providers, so that it reads no lock file.
const PROVIDERS: &str = "providers.tfrc";
/// The file that exists if the checkout's lock file is missing or incomplete, so that every command needs that.
const UNLOCKED: &str = "unlocked";

/// The directory in the scratch directory that has the mirror with substitutes.
pub(crate) const MIRROR: &str = "mirror";

/// A time that only this command has.
static STARTED: LazyLock<SystemTime> = LazyLock::new(SystemTime::now);

/// The private directory of a root in one environment, which no other command uses meanwhile.
pub(crate) struct Workspace<'a> {
    pub(crate) root: &'a Root,
    program: &'a Program,
    signals: watch::Receiver<usize>,
    data: PathBuf,
    /// The directory for copies of states, inputs and plans. It is removed at the end, or else by the next command.
    pub(crate) scratch: PathBuf,
    lock: File,
}

/// The results of a command.
#[derive(Default)]
pub(crate) struct Report {
    pub(crate) code: Option<i32>,
    /// Its errors and warnings, with any secrets.
    pub(crate) diagnostics: Vec<Value>,
}

impl<'a> Workspace<'a> {
    /// Takes the first of the root's directories in `cache` that is free.
    pub(crate) fn open(
        root: &'a Root,
        program: &'a Program,
        cache: &Path,
        signals: watch::Receiver<usize>,
    ) -> Result<Self, Failure> {
        let identity = format!("{} {} {:?}", root.directory.display(), root.workspace(), root.state());
        let mut slot = 0;
        loop {
            let data = real(cache).join(format!("{}-{slot}", &sha256_hex(identity.as_bytes())[..16]));
            DirBuilder::new().recursive(true).mode(0o700).create(&data).map_err(at_path(&data))?;
            let lock = File::create(data.join("lock")).map_err(at_path(&data))?;
            match lock.try_lock() {
                Err(fs::TryLockError::WouldBlock) => slot += 1,
                locked => {
                    locked.map_err(at_path(&data))?;
                    let scratch = data.join("scratch");
                    let _ = fs::remove_dir_all(&scratch);
                    fs::create_dir(&scratch).map_err(at_path(&scratch))?;
                    return Ok(Self { root, program, signals, data, scratch, lock });
                }
            }
        }
    }

    /// The path of the program's plan.
    pub(crate) fn plan_file(&self) -> String {
        self.scratch.join("plan").display().to_string()
    }

    fn stamp(&self) -> String {
        let root = self.root;
        let settings = root.modules.values().flat_map(|module| module.configuration.of_kind("terraform"));
        let code: Vec<String> = settings.map(|declared| declared.block.body.to_string()).collect();
        let lock = fs::read_to_string(root.directory.join(LOCK_FILE)).ok();
        // An `init` in the checkout upgrades the remote modules. Without one, each command takes the newest.
        let upgraded =
            root.directory.join(".terraform/modules/modules.json").metadata().and_then(|own| own.modified());
        let modules = upgraded.ok().or(root.has_floating_modules.then_some(*STARTED));
        let program = (self.program.dialect, self.program.version);
        sha256_hex(format!("{code:?} {lock:?} {modules:?} {:?} {program:?}", root.backend).as_bytes())
    }

    pub(crate) fn is_initialised(&self) -> bool {
        fs::read_to_string(self.data.join(STAMP)).is_ok_and(|stamp| stamp == self.stamp())
    }

    /// Runs `init` in a mirror, where it finds no state to migrate, and writes to a copy of the lock file.
    pub(crate) async fn initialise(&self) -> Result<Report, Failure> {
        let root = self.root;
        for file in [STAMP, UNLOCKED, "terraform.tfstate"] {
            let _ = fs::remove_file(self.data.join(file));
        }
        let _ = fs::remove_dir_all(self.data.join("modules"));
        let lock_file = root.directory.join(LOCK_FILE);
        let lock = fs::read_to_string(&lock_file).ok();
        let top = self.scratch.join("init");
        let is_state = |path: &Path| {
            path.parent() == Some(&root.directory) && path.to_string_lossy().contains("terraform.tfstate")
        };
        let own = BTreeMap::from_iter(lock.clone().map(|text| (lock_file.clone(), text)));
        mirror::build(&top, root, &own, is_state).map_err(at_path(&top))?;

        let mut arguments = vec![format!("-chdir={}", mirror::inside(&top, &root.directory).display())];
        arguments.extend(["init", "-input=false", "-no-color"].map(str::to_owned));
        if root.backend.is_some() {
            arguments.extend(self.inputs("-backend-config", &root.backend_files)?);
            // On a command line, other users would see a credential.
            let values: Value = root
                .backend_values
                .iter()
                .map(|(name, own)| (name.as_str(), own.expose().as_str()))
                .collect();
            let file = InputFile { path: "flags".into(), text: Secret::new(values.to_string()) };
            arguments.extend(self.inputs("-backend-config", &[file])?);
        }
        arguments.extend(self.early_variables()?);
        let report = self.run(&arguments, |_| {}).await?;
        if report.code == Some(0) {
            let written = fs::read_to_string(mirror::inside(&top, &lock_file)).ok();
            if written != lock {
                fs::write(self.data.join(UNLOCKED), "").map_err(at_path(&self.data))?;
            }
            let overrides = self.overrides([&lock.unwrap_or_default(), &written.unwrap_or_default()]);
            fs::write(self.data.join(PROVIDERS), overrides).map_err(at_path(&self.data))?;
            fs::write(self.data.join(STAMP), self.stamp()).map_err(at_path(&self.data))?;
        }
        Ok(report)
    }

    /// The configuration with which the program uses the installed providers, whatever the checkout's lock file says. A later
    /// entry of `locks` wins. One that is not installed is no longer needed.
    fn overrides(&self, locks: [&str; 2]) -> String {
        let mut directories = BTreeMap::new();
        for provider in
            locks.map(|lock| parse_file(lock).unwrap_or_default()).iter().flat_map(|lock| lock.blocks())
        {
            let source = provider.labels.first().map_or("", |label| label.as_str()).to_owned();
            let version = provider
                .body
                .get_attribute("version")
                .and_then(|own| literal(&own.value))
                .unwrap_or_default();
            let platforms =
                self.data.join("providers").join(&source).join(version.as_str().unwrap_or_default());
            let mut installed =
                fs::read_dir(&platforms).into_iter().flatten().flatten().map(|entry| entry.path());
            directories.insert(source, installed.find(|path| path.is_dir()).unwrap_or(platforms));
        }
        let lines = directories.iter().map(|(source, path)| format!("{} = {}", json!(source), json!(path)));
        format!(
            "provider_installation {{\ndev_overrides {{\n{}\n}}\n}}\n",
            lines.collect::<Vec<_>>().join("\n")
        )
    }

    /// The flags that set the root's variables.
    pub(crate) fn variables(&self) -> Result<Vec<String>, Failure> {
        let mut flags = self.inputs("-var-file", &self.root.var_files)?;
        flags.extend(
            self.root.variables.iter().map(|(name, value)| format!("-var={name}={}", value.expose())),
        );
        Ok(flags)
    }

    /// The same for the commands that need them only for a backend, a module's source or a key, as OpenTofu allows.
    pub(crate) fn early_variables(&self) -> Result<Vec<String>, Failure> {
        if self.program.is_opentofu(8) { self.variables() } else { Ok(Vec::new()) }
    }

    /// Copies some files, and returns a flag for each copy.
    fn inputs(&self, flag: &str, files: &[InputFile]) -> Result<Vec<String>, Failure> {
        let mut flags = Vec::new();
        for (at, file) in files.iter().enumerate() {
            let stem = file.path.file_stem().unwrap_or_default().to_string_lossy().replace('=', "");
            let copy = self
                .scratch
                .join(format!("{at}{flag}-{stem}.{}", if file.is_json() { "json" } else { "tfvars" }));
            fs::write(&copy, file.text.expose()).map_err(at_path(&copy))?;
            flags.push(format!("{flag}={}", copy.display()));
        }

        Ok(flags)
    }

    /// The code of the root and of all its modules, with the remote ones.
    pub(crate) fn modules(&self) -> BTreeMap<String, ModuleCode> {
        let mut modules = self.root.modules.clone();
        let text = fs::read_to_string(self.data.join("modules/modules.json")).unwrap_or_default();
        let manifest: Value = serde_json::from_str(&text).unwrap_or_default();
        for module in manifest["Modules"].as_array().into_iter().flatten() {
            let [key, path] = ["Key", "Dir"].map(|name| module[name].as_str().unwrap_or_default().to_owned());
            modules.entry(key).or_insert_with(|| {
                let configuration =
                    Configuration::read_as(&self.root.directory.join(&path), self.program.dialect);
                ModuleCode { configuration: configuration.unwrap_or_default(), path }
            });
        }
        modules
    }

    /// Runs a command in the root's directory, and passes on each line of its output that is not an error or a warning.
    pub(crate) async fn run(
        &self,
        arguments: &[String],
        mut on_line: impl FnMut(&[u8]),
    ) -> Result<Report, Failure> {
        let mut command = self.program.command();
        command.args(arguments).current_dir(&self.root.directory).env("TF_DATA_DIR", &self.data);
        let is = |name: &str| arguments.iter().any(|word| word == name);
        // The first request to stop still lets a state be put right.
        let mut signals = self.signals.clone();
        if *signals.borrow_and_update() > usize::from(is("-refresh-only")) {
            return Ok(Report::default());
        }
        let is_remote = self.root.backend_type() == "remote";
        // `init` fails for a workspace that does not exist yet, but a remote backend has no default one.
        if !is("init") || is_remote {
            command.envs(self.root.workspace.as_ref().map(|name| ("TF_WORKSPACE", name)));
        }
        // These would spend most of their time on the providers' checksums, which a plan checks anyway, and on collecting
        // garbage. But a remote backend has its credentials in the user's configuration.
        let is_quick = (is("show") || is("pull")) && !is_remote;
        if is_quick || self.data.join(UNLOCKED).exists() {
            command.env("TF_CLI_CONFIG_FILE", self.data.join(PROVIDERS));
        }
        command.envs(is_quick.then_some(("GOGC", "400")));
        // Only in this process's group can `init` and `get` ask for the passphrase of a module's repository.
        if !is("init") && !is("get") {
            // In its own group it gets each signal once. A second would end it without its state.
            command.process_group(0);
        }
        // With the lock as its input, a program that outlives this process keeps the directory.
        command.stdin(self.lock.try_clone().map_err(at_path(&self.data))?);
        let mut diagnostics = Vec::new();
        let sort =
            |line: &[u8]| match line.starts_with(b"{\"@").then(|| serde_json::from_slice::<Value>(line)) {
                Some(Ok(mut event)) if event["type"] == "diagnostic" => {
                    diagnostics.push(event["diagnostic"].take());
                }
                _ => on_line(line),
            };
        let ended = program::run(command, &self.scratch, signals, sort).await;
        let Ended { code, stderr } = ended.map_err(at_path(Path::new(&self.program.path)))?;
        if code != Some(0) && !stderr.trim().is_empty() {
            diagnostics
                .push(json!({ "severity": "error", "summary": stderr.trim().trim_start_matches("Error: ") }));
        }
        Ok(Report { code, diagnostics })
    }

    /// Runs a command that prints one JSON document. That is null if it prints none.
    pub(crate) async fn document(
        &self,
        command: &[&str],
        file: Option<&str>,
    ) -> Result<(Value, Report), Failure> {
        let mut arguments: Vec<String> = command.iter().map(|word| (*word).to_owned()).collect();
        arguments.extend(self.early_variables()?);
        arguments.extend(file.map(str::to_owned));
        let mut text = Vec::new();
        let mut report = self.run(&arguments, |line| text.extend(line)).await?;
        // `abspath` leads into the mirror.
        let text =
            String::from_utf8_lossy(&text).replace(&self.scratch.join(MIRROR).display().to_string(), "");
        // Warnings may come before the document.
        let start = text.split_inclusive('\n').take_while(|line| !line.starts_with('{')).map(str::len).sum();
        let document = serde_json::Deserializer::from_str(&text[start..]).into_iter().next().transpose();
        if let Err(error) = &document {
            report.code = None;
            report
                .diagnostics
                .push(json!({ "severity": "error", "summary": format!("its output is invalid: {error}") }));
        }
        Ok((document.ok().flatten().unwrap_or_default(), report))
    }
}

impl Drop for Workspace<'_> {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.scratch);
    }
}
