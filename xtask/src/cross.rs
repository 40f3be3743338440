//! `cargo xtask release cross`: checks Formwork for macOS and for ARM, on a Linux machine with an x86-64 processor.

use crate::dist::check::try_out;
use crate::dist::failed;
use crate::{TaskError, cargo, output, root};
use formwork_rig::Part;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

const MACOS: &str = "aarch64-apple-darwin";
const ARM: &str = "aarch64-unknown-linux-gnu";
/// Debian's C compiler for Linux on ARM.
const ARM_COMPILER: &str = "aarch64-linux-gnu-gcc";
const EMULATOR: &str = "qemu-aarch64";

/// A C compiler for macOS. The `cc` crate names the target as Apple's compiler does, and zig rejects that spelling.
const ZIG_FOR_MACOS: &str = r#"#!/bin/sh
for argument do
  shift
  case $argument in --target=*) ;; *) set -- "$@" "$argument" ;; esac
done
exec "$ZIG" cc -target aarch64-macos -I "$(dirname "$0")" "$@"
"#;

/// mimalloc includes two headers of Apple's SDK that zig lacks. These declare the part that it uses.
const APPLE_HEADERS: [(&str, &str); 2] = [
    ("CommonCrypto/CommonCryptoError.h", "enum { kCCSuccess = 0 };\n"),
    ("CommonCrypto/CommonRandom.h", "int CCRandomGenerateBytes(void *bytes, unsigned long count);\n"),
];

/// Makes the kernel hand ARM programs to the emulator, and then runs the arguments.
///
/// Formwork starts its own binary again for each plugin, so running `qemu-aarch64 formwork` is not enough. Since Linux 6.7, a
/// user namespace has its own table of formats: the machine's table is not changed, and no privilege is needed.
const WITH_EMULATOR: &str = r#"set -e
table=/proc/sys/fs/binfmt_misc
mount -t binfmt_misc none $table
header='\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
mask='\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff'
printf '%s' ":arm:M::$header:$mask:$(command -v qemu-aarch64):F" > $table/register
exec "$@"
"#;

/// Runs the check for the platform that the arguments name.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    match arguments {
        ["macos"] => check_for_macos(),
        ["arm", cargo_flags @ ..] => try_on_arm(cargo_flags),
        // `try_on_arm` starts this in its namespace.
        ["try", binary] => {
            let scratch = tempfile::tempdir().map_err(failed(Path::new(binary)))?;
            try_out(Path::new(binary), &scratch.path().join("home"))
        }
        _ => Err(TaskError::Usage),
    }
}

/// Type-checks the workspace and compiles its C code. Linking would need the frameworks of Apple's SDK.
fn check_for_macos() -> Result<(), TaskError> {
    let zig = Part::Zig.install()?.join("bin/zig");
    let compiler = build_directory().join("zig-for-macos");
    write(&compiler, ZIG_FOR_MACOS)?;
    fs::set_permissions(&compiler, fs::Permissions::from_mode(0o755)).map_err(failed(&compiler))?;
    for (name, declaration) in APPLE_HEADERS {
        write(&build_directory().join(name), declaration)?;
    }
    let mut check = cross_cargo("check", MACOS)?;
    check.args(["--workspace", "--all-targets", "--all-features", "--keep-going"]);
    check.env("ZIG", zig).env("CC_aarch64_apple_darwin", &compiler);
    // A warning often means that code which only Linux uses was left outside its `cfg`.
    check.env("CARGO_TARGET_AARCH64_APPLE_DARWIN_RUSTFLAGS", "--deny warnings");
    finish(check)?;
    println!("{MACOS}: every crate, test and example passes `cargo check`");
    Ok(())
}

/// Builds a static binary for ARM, and tries it under the emulator. `cargo_flags` can leave out features, which
/// shortens the build.
fn try_on_arm(cargo_flags: &[&str]) -> Result<(), TaskError> {
    for program in [ARM_COMPILER, EMULATOR] {
        if output(program, &["--version"]).is_err() {
            let stderr =
                "run `apt-get install gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user`".to_owned();
            return Err(TaskError::Failed { command: program.to_owned(), stderr });
        }
    }
    let mut build = cross_cargo("build", ARM)?;
    build.args(["--package", "formwork"]).args(cargo_flags);
    build.env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", ARM_COMPILER);
    // A static binary needs no ARM libraries on this machine.
    build.env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUSTFLAGS", "-C target-feature=+crt-static");
    finish(build)?;

    // Run this program again, in a user namespace in which the emulator is registered.
    let this_task = std::env::current_exe().map_err(failed(Path::new("xtask")))?;
    let mut trial = Command::new("unshare");
    trial.args(["--user", "--map-root-user", "--mount", "sh", "-c", WITH_EMULATOR, "sh"]);
    trial
        .arg(this_task)
        .args(["release", "cross", "try"])
        .arg(build_directory().join(ARM).join("quick/formwork"));
    finish(trial)?;
    println!("{ARM}: ran `init` and `apply`, and served the console, under {EMULATOR}");
    Ok(())
}

/// Installs the standard library of `target`, and returns a Cargo command for it.
fn cross_cargo(verb: &str, target: &str) -> Result<Command, TaskError> {
    output("rustup", &["target", "add", target])?;
    let mut command = cargo::command(&[verb, "--locked", "--profile", "quick", "--target", target]);
    command.env("CARGO_TARGET_DIR", build_directory());
    Ok(command)
}

/// The target directory, which also holds the C compiler for macOS.
fn build_directory() -> PathBuf {
    root().join("target/cross")
}

fn write(path: &Path, text: &str) -> Result<(), TaskError> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory).map_err(failed(directory))?;
    }
    fs::write(path, text).map_err(failed(path))
}

/// Runs a command with this process's stdout and stderr.
fn finish(mut command: Command) -> Result<(), TaskError> {
    let program = command.get_program().to_string_lossy().into_owned();
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(TaskError::Failed { command: program, stderr: status.to_string() }),
        Err(source) => Err(TaskError::Run { command: program, source }),
    }
}
