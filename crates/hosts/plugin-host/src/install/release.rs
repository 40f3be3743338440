//! The files of a published version: `NAME_VERSION_OS_ARCH.tar.gz` for each platform, and `NAME_VERSION_SHA256SUMS`.

use crate::installed::is_name;
use pkl_project::Version;
use std::collections::BTreeMap;
use std::env::consts;
use std::fmt::Write as _;

/// The platforms that an archive's name can have, in Go's and Terraform's spelling.
pub const PLATFORMS: [&str; 4] = ["darwin_amd64", "darwin_arm64", "linux_amd64", "linux_arm64"];

/// This machine's platform, such as `linux_amd64`.
pub fn this_platform() -> String {
    let system = if consts::OS == "macos" { "darwin" } else { consts::OS };
    let processor = match consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    format!("{system}_{processor}")
}

/// The platform of an ELF or Mach-O program, from its first 20 bytes.
pub(super) fn platform_of_program(head: &[u8]) -> Option<&'static str> {
    match head {
        [0x7f, b'E', b'L', b'F', ..] => match head.get(18..20)? {
            [0x3e, 0] => Some("linux_amd64"),
            [0xb7, 0] => Some("linux_arm64"),
            _ => None,
        },
        [0xcf, 0xfa, 0xed, 0xfe, 0x07, 0, 0, 1, ..] => Some("darwin_amd64"),
        [0xcf, 0xfa, 0xed, 0xfe, 0x0c, 0, 0, 1, ..] => Some("darwin_arm64"),
        _ => None,
    }
}

/// A published version of a plugin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Release {
    /// The plugin's name.
    pub name: String,
    /// Its version.
    pub version: String,
}

impl Release {
    /// The release that a file's name belongs to, and the file's platform if it is an archive.
    pub fn of_file(file: &str) -> Option<(Self, Option<&'static str>)> {
        let (name, rest) = file.split_once('_')?;
        let (version, ending) = rest.split_once('_')?;
        if !is_name(name) || Version::parse(version).is_none() {
            return None;
        }
        let release = Self { name: name.to_owned(), version: version.to_owned() };
        if file == release.sums_file() {
            return Some((release, None));
        }
        let platform = PLATFORMS.into_iter().find(|known| ending.strip_suffix(".tar.gz") == Some(*known))?;
        Some((release, Some(platform)))
    }

    /// The name of the archive for a platform.
    pub fn archive_file(&self, platform: &str) -> String {
        format!("{}_{}_{platform}.tar.gz", self.name, self.version)
    }

    /// The name of the file with the checksums of all archives.
    pub fn sums_file(&self) -> String {
        format!("{}_{}_SHA256SUMS", self.name, self.version)
    }

    /// The checksums of this release's archives in the output of `sha256sum`, by platform. Other lines are skipped.
    pub fn parse_sums(&self, text: &str) -> BTreeMap<String, String> {
        let mut sums = BTreeMap::new();
        for (sum, path) in text.lines().filter_map(|line| line.split_once(' ')) {
            // `sha256sum` marks binary mode with a star, and repeats the directory that it was given.
            let file = path.trim().trim_start_matches('*').rsplit('/').next().unwrap_or_default();
            let is_sum = sum.len() == 64 && sum.bytes().all(|byte| byte.is_ascii_hexdigit());
            if let Some((release, Some(platform))) = Self::of_file(file)
                && release == *self
                && is_sum
            {
                sums.insert(platform.to_owned(), sum.to_ascii_lowercase());
            }
        }
        sums
    }

    /// The text of the file with these checksums, which `sha256sum --check` reads.
    pub(super) fn format_sums(&self, sums: &BTreeMap<String, String>) -> String {
        let mut text = String::new();
        for (platform, sum) in sums {
            let _ = writeln!(text, "{sum}  {}", self.archive_file(platform));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn release() -> Release {
        Release { name: "my-cloud".to_owned(), version: "1.2.0-rc.1".to_owned() }
    }

    #[test]
    fn only_the_names_that_packing_writes_belong_to_a_release() {
        let archive = release().archive_file("darwin_arm64");
        assert_eq!(Release::of_file(&archive), Some((release(), Some("darwin_arm64"))));
        assert_eq!(Release::of_file(&release().sums_file()), Some((release(), None)));
        for other in
            ["cloud.tar.gz", "my_cloud_linux_amd64.tar.gz", "a_1.0.0_linux_x86_64.tar.gz", "SHA256SUMS"]
        {
            assert_eq!(Release::of_file(other), None, "{other}");
        }
    }

    #[test]
    fn checksums_are_read_as_sha256sum_writes_them() {
        let sum = "a".repeat(64);
        let text = format!(
            "{sum} *dist/my-cloud_1.2.0-rc.1_linux_arm64.tar.gz\r\n{sum}  my-cloud_1.1.0_linux_amd64.tar.gz\n\
             short  my-cloud_1.2.0-rc.1_darwin_arm64.tar.gz\n<html>\n"
        );
        let sums = BTreeMap::from([("linux_arm64".to_owned(), sum)]);
        assert_eq!(release().parse_sums(&text), sums);
        assert_eq!(release().parse_sums(&release().format_sums(&sums)), sums);
    }
}
