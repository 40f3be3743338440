//! `cargo xtask release dist`: the archive and the Debian package that users install, and their checksums.

pub(crate) mod check;
mod debian;
mod notices;
pub(crate) mod slow_tests;

use crate::{TaskError, output, root, site, sources};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Each shell, and where it looks for completions below a prefix such as `/usr/local`.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/formwork"),
    ("fish", "share/fish/vendor_completions.d/formwork.fish"),
    ("zsh", "share/zsh/site-functions/_formwork"),
];

/// A path below the prefix, its mode and its content.
type File = (String, u32, Vec<u8>);

/// Builds the binary unless `--bin` names one, packs it, and prints the paths of the packages.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let mut binary = None;
    let mut directory = None;
    let mut target = None;
    for option in arguments.chunks(2) {
        match option {
            ["--bin", path] => binary = Some(absolute(path)?),
            ["--out", path] => directory = Some(absolute(path)?),
            ["--target", name] => target = Some((*name).to_owned()),
            _ => return Err(TaskError::Usage),
        }
    }
    let host = output("rustc", &["--print", "host-tuple"])?.trim().to_owned();
    // A binary that is built here for Linux is static, so that it runs on every distribution.
    let target = target
        .unwrap_or_else(|| if binary.is_some() { host } else { host.replace("-linux-gnu", "-linux-musl") });
    let builds = root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()));
    if binary.is_none() {
        prepare(&target)?;
    }
    // Before the long build, since these can fail.
    let manual = site::build()?;
    let notices = notices::of_target(&target)?;
    if binary.is_none() {
        build(&target)?;
    }
    let binary = binary.unwrap_or_else(|| builds.join(&target).join("release/formwork"));
    if target.ends_with("-musl") {
        require_static(&binary)?;
    }
    let directory = directory.unwrap_or_else(|| builds.join("dist"));
    fs::create_dir_all(&directory).map_err(failed(&directory))?;
    let version = output(&binary.to_string_lossy(), &["--version"])?.trim().to_owned();
    let files = contents(&binary, &version, notices, manual)?;
    // Every packed file gets the binary's modification time.
    let modified = fs::metadata(&binary).and_then(|found| found.modified()).map_err(failed(&binary))?;
    let seconds = modified.duration_since(std::time::UNIX_EPOCH).unwrap_or_default().as_secs();
    let name = format!("{}-{target}", version.replace(' ', "-"));
    let mut packages = vec![archive(&directory, &name, seconds, &files)?];
    // Only a static binary has no dependencies to declare.
    if let Some(processor) = target.strip_suffix("-unknown-linux-musl") {
        let version = version.trim_start_matches("formwork ");
        packages.push(debian::pack(&directory, version, processor, seconds, &files)?);
    }
    for package in packages {
        write_checksum(&package)?;
        println!("{}", package.display());
    }
    Ok(())
}

/// Checks for the target's C compiler, and installs its standard library.
fn prepare(target: &str) -> Result<(), TaskError> {
    if target.ends_with("-musl") && output("musl-gcc", &["--version"]).is_err() {
        let stderr = "a static binary needs musl's C compiler: run `apt-get install musl-tools`".to_owned();
        return Err(TaskError::Failed { command: "musl-gcc".to_owned(), stderr });
    }
    if !Path::new(output("rustc", &["--print", "target-libdir", "--target", target])?.trim()).is_dir() {
        output("rustup", &["target", "add", target])?;
    }
    Ok(())
}

fn build(target: &str) -> Result<(), TaskError> {
    eprintln!("building formwork for {target}; this takes about an hour of processor time");
    output("cargo", &["build", "--quiet", "--release", "--locked", "-p", "formwork", "--target", target])
        .map(drop)
}

/// Rejects a binary that needs a dynamic loader. `--bin` or `RUSTFLAGS` can give one for any target.
fn require_static(binary: &Path) -> Result<(), TaskError> {
    if output("readelf", &["--program-headers", &binary.to_string_lossy()])?.contains("INTERP") {
        let stderr = format!("`{}` is not static: build it without `RUSTFLAGS`, for musl", binary.display());
        return Err(TaskError::Failed { command: "cargo xtask release dist".to_owned(), stderr });
    }
    Ok(())
}

/// The files that every package has. The man page and the completions come from running the binary.
fn contents(
    binary: &Path,
    version: &str,
    notices: String,
    manual: site::Files,
) -> Result<Vec<File>, TaskError> {
    let formwork = |arguments: &[&str]| output(&binary.to_string_lossy(), arguments);
    let help = formwork(&["--help"])?;
    // The main help leaves the commands for teams, and those of formae, to pages of their own.
    let pages = format!("{help}\n{}\n{}", formwork(&["help", "teams"])?, formwork(&["help", "formae"])?);
    let mut commands = Vec::new();
    for command in listed(&pages, &formwork(&["list-commands"])?) {
        commands.push((command, formwork(&[command, "--help"])?));
    }
    let mut files = vec![
        ("bin/formwork", 0o755, read(binary)?),
        ("share/doc/formwork/LICENSE", 0o644, read(&root().join("LICENSE"))?),
        ("share/doc/formwork/NOTICES", 0o644, notices.into_bytes()),
        ("share/doc/formwork/CHANGELOG.md", 0o644, read(&root().join("CHANGELOG.md"))?),
        ("share/doc/formwork/UPGRADING.md", 0o644, read(&root().join("UPGRADING.md"))?),
        ("share/man/man1/formwork.1", 0o644, man_page(version, &help, &commands).into_bytes()),
    ];
    for (shell, path) in COMPLETIONS {
        files.push((path, 0o644, formwork(&["completions", shell])?.into_bytes()));
    }
    let mut files: Vec<File> =
        files.into_iter().map(|(path, mode, content)| (path.to_owned(), mode, content)).collect();
    for (path, content) in manual {
        files.push((format!("share/doc/formwork/manual/{path}"), 0o644, content));
    }
    Ok(files)
}

/// Writes `NAME.tar.gz` into a directory.
fn archive(directory: &Path, name: &str, modified: u64, files: &[File]) -> Result<PathBuf, TaskError> {
    let tar = directory.join(format!("{name}.tar"));
    write_tar(&tar, name, modified, files).map_err(failed(&tar))?;
    // The system's gzip, because this program's dependencies are not optimised.
    output("gzip", &["--force", "--no-name", &tar.to_string_lossy()])?;
    Ok(directory.join(format!("{name}.tar.gz")))
}

/// Writes a `.sha256` file beside a package, in the format of `sha256sum`.
fn write_checksum(package: &Path) -> Result<(), TaskError> {
    let name = package.file_name().unwrap_or_default().to_string_lossy();
    let digest = sources::sha256(&read(package)?);
    let checksum = package.with_file_name(format!("{name}.sha256"));
    fs::write(&checksum, format!("{digest}  {name}\n")).map_err(failed(&checksum))
}

/// Writes files owned by root, and no directories: unpacking into `/usr/local` must not change those that exist.
fn write_tar(path: &Path, top: &str, modified: u64, files: &[File]) -> io::Result<()> {
    let mut archive = tar::Builder::new(fs::File::create(path)?);
    for (path, mode, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(*mode);
        header.set_mtime(modified);
        header.set_uid(0);
        header.set_gid(0);
        archive.append_data(&mut header, format!("{top}/{path}"), content.as_slice())?;
    }
    archive.finish()
}

/// The commands that a help text lists, in its order. `all` has every valid command, one on each line.
fn listed<'h>(help: &'h str, all: &str) -> Vec<&'h str> {
    let first_words = help.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let mut commands = Vec::new();
    for word in first_words.filter(|word| *word != "help" && all.lines().any(|command| command == *word)) {
        if !commands.contains(&word) {
            commands.push(word);
        }
    }
    commands
}

/// A man page in roff: the main help, then the help of each command.
fn man_page(version: &str, help: &str, commands: &[(&str, String)]) -> String {
    let mut page = format!(
        ".TH FORMWORK 1 \"\" \"{version}\"\n.SH NAME\nformwork \\- plan and apply infrastructure as code\n\
         .SH DESCRIPTION\n{}.SH COMMANDS\n",
        verbatim(help)
    );
    for (command, help) in commands {
        let _ = write!(page, ".SS formwork {}\n{}", command.replace('-', "\\-"), verbatim(help));
    }
    page
}

/// Text that roff prints as it is.
fn verbatim(text: &str) -> String {
    let mut escaped = ".nf\n".to_owned();
    for line in text.lines() {
        // Without this, a line that begins with `.` or `'` is a request.
        escaped.push_str("\\&");
        for letter in line.chars() {
            match letter {
                '\\' => escaped.push_str("\\e"),
                '-' => escaped.push_str("\\-"),
                '`' => escaped.push_str("\\(ga"),
                '\'' => escaped.push_str("\\(aq"),
                _ if letter.is_ascii() => escaped.push(letter),
                _ => _ = write!(escaped, "\\[u{:04X}]", u32::from(letter)),
            }
        }
        escaped.push('\n');
    }
    escaped + ".fi\n"
}

fn absolute(path: &str) -> Result<PathBuf, TaskError> {
    std::path::absolute(path).map_err(failed(Path::new(path)))
}

fn read(path: &Path) -> Result<Vec<u8>, TaskError> {
    fs::read(path).map_err(failed(path))
}

/// Returns a converter for `map_err`, which adds a path to an I/O error.
pub(crate) fn failed(path: &Path) -> impl FnOnce(io::Error) -> TaskError {
    move |source| TaskError::File { path: path.display().to_string(), source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_man_page_has_the_commands_that_the_help_lists() {
        let help = "Main commands:\n  plan   Show the changes\n         apply would make\n  apply  Apply\n  -h  Help\n";
        assert_eq!(listed(help, "apply\nplan\nlist-agents\n"), ["plan", "apply"]);
    }

    #[test]
    fn help_texts_are_escaped_for_roff() {
        assert_eq!(verbatim(".env --yes\n\\n …"), ".nf\n\\&.env \\-\\-yes\n\\&\\en \\[u2026]\n.fi\n");
    }
}
