//! `pkl:platform` and `pkl:release`: the system and the evaluator's version.

use std::sync::OnceLock;

use super::Table;
use crate::LANGUAGE_VERSION;
use crate::error::Result;
use crate::value::Value;
use crate::vm::Vm;

pub(super) static PROPERTIES: Table =
    &[("pkl.platform#current", current_platform), ("pkl.release#current", current_release)];

/// The commit of the language's release, in the repository that `sourceCode` names.
const LANGUAGE_COMMIT: &str = "9ed0245";

/// The name and version of this implementation.
const IMPLEMENTATION: (&str, &str) = (env!("CARGO_PKG_NAME"), env!("CARGO_PKG_VERSION"));

/// The operating system as the language names it.
fn operating_system() -> &'static str {
    match std::env::consts::OS {
        "linux" => "Linux",
        "macos" => "macOS",
        "windows" => "Windows",
        other => other,
    }
}

/// The release of the operating system where it says so, else nothing.
fn operating_system_version() -> &'static str {
    static VERSION: OnceLock<String> = OnceLock::new();
    VERSION.get_or_init(|| {
        let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        release.trim().to_owned()
    })
}

/// The instruction set as the language names it.
fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        other => other,
    }
}

fn current_platform(vm: &mut Vm<'_>, _: Value, _: &[Value]) -> Result<Value> {
    const MODULE: &str = "pkl:platform";
    let version = vm.heap.string(LANGUAGE_VERSION);
    let language = vm.make_library_object(MODULE, "Language", &[("version", version)])?;
    let name = vm.heap.string(IMPLEMENTATION.0);
    let version = vm.heap.string(IMPLEMENTATION.1);
    let runtime = vm.make_library_object(MODULE, "Runtime", &[("name", name), ("version", version)])?;
    let machine =
        vm.make_library_object(MODULE, "VirtualMachine", &[("name", name), ("version", version)])?;
    let name = vm.heap.string(operating_system());
    let version = vm.heap.string(operating_system_version());
    let system =
        vm.make_library_object(MODULE, "OperatingSystem", &[("name", name), ("version", version)])?;
    let architecture = vm.heap.string(architecture());
    let processor = vm.make_library_object(MODULE, "Processor", &[("architecture", architecture)])?;
    let fields = [
        ("language", language),
        ("runtime", runtime),
        ("virtualMachine", machine),
        ("operatingSystem", system),
        ("processor", processor),
    ];
    vm.make_library_object(MODULE, "Platform", &fields)
}

fn current_release(vm: &mut Vm<'_>, _: Value, _: &[Value]) -> Result<Value> {
    const MODULE: &str = "pkl:release";
    let parts = LANGUAGE_VERSION.split('.').map(|part| Value::Int(part.parse().unwrap_or_default()));
    let numbers: Vec<_> = ["major", "minor", "patch"].into_iter().zip(parts).collect();
    let version = vm.make_library_object("pkl:semver", "Version", &numbers)?;
    let (name, own_version) = IMPLEMENTATION;
    let info = format!("Pkl {LANGUAGE_VERSION} ({}, {name} {own_version})", operating_system());
    let info = vm.heap.string(info);
    let commit = vm.heap.string(option_env!("PKL_CORE_COMMIT").unwrap_or(LANGUAGE_COMMIT));
    let homepage = vm.heap.string("https://github.com/apple/pkl/");
    let source_code = vm.make_library_object(MODULE, "SourceCode", &[("homepage", homepage)])?;
    let homepage = vm.heap.string(format!("https://pkl-lang.org/main/{LANGUAGE_VERSION}/"));
    let documentation = vm.make_library_object(MODULE, "Documentation", &[("homepage", homepage)])?;
    let mut names: Vec<&str> = crate::stdlib::names().collect();
    names.sort_by_key(|name| name.to_lowercase());
    let uris: Vec<Value> = names.into_iter().map(|name| vm.heap.string(format!("pkl:{name}"))).collect();
    let modules = vm.make_set(&uris)?;
    let library = vm.make_library_object(MODULE, "StandardLibrary", &[("modules", modules)])?;
    let fields = [
        ("version", version),
        ("versionInfo", info),
        ("commitId", commit),
        ("sourceCode", source_code),
        ("documentation", documentation),
        ("standardLibrary", library),
    ];
    vm.make_library_object(MODULE, "Release", &fields)
}
