//! `cargo xtask dist`: the archive that users install, and its checksum.

use crate::{TaskError, output, root};
use sha2::{Digest as _, Sha256};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Each shell, and where it looks for completions below a prefix such as `/usr/local`.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/formwork"),
    ("fish", "share/fish/vendor_completions.d/formwork.fish"),
    ("zsh", "share/zsh/site-functions/_formwork"),
];

/// Builds the binary unless `--bin` names one, packs it, and prints the archive's path.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (mut binary, mut directory) = (None, None);
    for option in arguments.chunks(2) {
        match option {
            ["--bin", path] => binary = Some(absolute(path)?),
            ["--out", path] => directory = Some(absolute(path)?),
            _ => return Err(TaskError::Usage),
        }
    }
    let built =
        root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into())).join("dist");
    if binary.is_none() {
        eprintln!("building formwork with the profile `dist`; this takes several minutes");
        output("cargo", &["build", "--quiet", "--profile=dist", "--locked", "-p", "formwork"])?;
    }
    let binary = binary.unwrap_or_else(|| built.join("formwork"));
    println!("{}", pack(&binary, &directory.unwrap_or(built))?.display());
    Ok(())
}

/// Writes `formwork-VERSION-TARGET.tar.gz` and its `.sha256` into a directory.
fn pack(binary: &Path, directory: &Path) -> Result<PathBuf, TaskError> {
    let formwork = |arguments: &[&str]| output(&binary.to_string_lossy(), arguments);
    let version = formwork(&["--version"])?.trim().to_owned();
    let name =
        format!("{}-{}", version.replace(' ', "-"), output("rustc", &["--print", "host-tuple"])?.trim());

    let help = formwork(&["--help"])?;
    let mut commands = Vec::new();
    for command in listed(&help, &formwork(&["list-commands"])?) {
        commands.push((command, formwork(&[command, "--help"])?));
    }
    let mut files = vec![
        ("bin/formwork", 0o755, read(binary)?),
        ("share/doc/formwork/LICENSE", 0o644, read(&root().join("LICENSE"))?),
        (
            "share/doc/formwork/dagre.LICENSE.txt",
            0o644,
            read(&root().join("crates/console/assets/vendor/dagre.LICENSE.txt"))?,
        ),
        (
            "share/doc/formwork/lit-html.LICENSE.txt",
            0o644,
            read(&root().join("crates/console/assets/vendor/lit-html.LICENSE.txt"))?,
        ),
        ("share/man/man1/formwork.1", 0o644, man_page(&version, &help, &commands).into_bytes()),
    ];
    for (shell, path) in COMPLETIONS {
        files.push((path, 0o644, formwork(&["completions", shell])?.into_bytes()));
    }

    fs::create_dir_all(directory).map_err(failed(directory))?;
    let tar = directory.join(format!("{name}.tar"));
    let modified = fs::metadata(binary).and_then(|found| found.modified()).map_err(failed(binary))?;
    let seconds = modified.duration_since(std::time::UNIX_EPOCH).unwrap_or_default().as_secs();
    write_tar(&tar, &name, seconds, &files).map_err(failed(&tar))?;
    // The system's gzip, because this program's dependencies are not optimised.
    output("gzip", &["--force", "--no-name", &tar.to_string_lossy()])?;
    let archive = directory.join(format!("{name}.tar.gz"));
    let digest = formwork_secret::hex(&Sha256::digest(read(&archive)?));
    let checksum = directory.join(format!("{name}.tar.gz.sha256"));
    fs::write(&checksum, format!("{digest}  {name}.tar.gz\n")).map_err(failed(&checksum))?;
    Ok(archive)
}

/// Writes files owned by root, and no directories: unpacking into `/usr/local` must not change those that exist.
fn write_tar(path: &Path, top: &str, modified: u64, files: &[(&str, u32, Vec<u8>)]) -> io::Result<()> {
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

/// The commands that a help text lists, in its order. `all` has one command on each line.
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

fn failed(path: &Path) -> impl FnOnce(io::Error) -> TaskError {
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
