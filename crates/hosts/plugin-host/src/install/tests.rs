use super::*;
use std::io::Write as _;

fn files(version: &str) -> Vec<(String, String)> {
    let manifest = format!("name = \"cloud\"\nversion = \"{version}\"\nnamespace = \"CLOUD\"\n");
    let files = [
        (MANIFEST, manifest.as_str()),
        ("bin/cloud", "the program"),
        ("main.go", "not installed"),
        ("schema/pkl/core/cloud.pkl", "module cloud"),
    ];
    files.map(|(path, text)| (path.to_owned(), text.to_owned())).into()
}

fn tar(prefix: &str, files: &[(String, String)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, text) in files {
        let mut header = tar::Header::new_ustar();
        let name = format!("{prefix}{path}");
        // Set directly, because `set_path` refuses the names that some tests need.
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_size(text.len() as u64);
        if text.starts_with("->") {
            header.set_entry_type(tar::EntryType::Symlink);
        }
        header.set_cksum();
        archive.append(&header, text.as_bytes()).unwrap();
    }
    archive.into_inner().unwrap()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn zip(prefix: &str, files: &[(String, String)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(io::Cursor::new(Vec::new()));
    for (path, text) in files {
        archive.start_file(format!("{prefix}{path}"), zip::write::SimpleFileOptions::default()).unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

struct Machine(TempDir);

impl Machine {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn plugins(&self) -> PathBuf {
        self.0.path().join("plugins")
    }

    fn install_archive(&self, bytes: &[u8]) -> Result<PathBuf, SetupError> {
        let path = self.0.path().join("archive");
        fs::write(&path, bytes).unwrap();
        PreparedPlugin::copy(&path, None, &self.plugins())?.install()
    }

    /// The paths of all files in the plugin directory.
    fn installed(&self) -> Vec<String> {
        let mut paths = Vec::new();
        tree::walk::<WalkError>(&self.plugins(), &mut |within, _, _| {
            paths.push(within.display().to_string());
            Ok(())
        })
        .unwrap();
        paths.sort();
        paths
    }
}

const INSTALLED: [&str; 4] = [
    "cloud/v1.2.0/cloud",
    "cloud/v1.2.0/formae-plugin.pkl",
    "cloud/v1.2.0/schema/pkl/VERSION",
    "cloud/v1.2.0/schema/pkl/core/cloud.pkl",
];

#[test]
fn a_source_directory_is_installed_with_a_version_file_and_is_not_changed() {
    let machine = Machine::new();
    let source = machine.0.path().join("source");
    for (path, text) in files("1.2.0") {
        write_file(&source.join(path), &mut text.as_bytes()).unwrap();
    }
    let directory = PreparedPlugin::copy(&source, None, &machine.plugins()).unwrap().install().unwrap();
    assert_eq!(machine.installed(), INSTALLED);
    assert_eq!(fs::read_to_string(directory.join("schema/pkl/VERSION")).unwrap(), "1.2.0\n");
    assert_eq!(fs::metadata(directory.join("cloud")).unwrap().permissions().mode() & 0o777, 0o755);
    assert!(!source.join("schema/pkl/VERSION").exists());

    let other = source.join("main.go");
    PreparedPlugin::copy(&directory, Some(&other), &machine.plugins()).unwrap().install().unwrap();
    assert_eq!(machine.installed(), INSTALLED, "a version can be installed from itself");
    assert_eq!(fs::read_to_string(directory.join("cloud")).unwrap(), "not installed");
}

#[test]
fn each_archive_format_is_installed_from_its_top_or_from_below_single_directories() {
    let files = files("1.2.0");
    for prefix in ["", "./", "cloud/v1.2.0/"] {
        for archive in [tar(prefix, &files), gzip(&tar(prefix, &files)), zip(prefix, &files)] {
            let machine = Machine::new();
            machine.install_archive(&archive).unwrap();
            assert_eq!(machine.installed(), INSTALLED, "{prefix}");
        }
    }
}

#[test]
fn a_bad_archive_is_refused_and_leaves_the_installed_version() {
    let machine = Machine::new();
    let good = files("1.2.0");
    let compressed = gzip(&tar("", &good));
    machine.install_archive(&compressed).unwrap();
    let with = |path: &str, text: &str| [good.clone(), vec![(path.to_owned(), text.to_owned())]].concat();
    let without = |index: usize| tar("", &[&good[..index], &good[index + 1..]].concat());
    let outside = machine.0.path().join("outside");
    for (archive, expected) in [
        (tar("", &with("../../../outside", "x")), "leads out of the archive"),
        (zip("", &with("../../../outside", "x")), "leads out of the archive"),
        (tar("", &with(outside.to_str().unwrap(), "x")), "leads out of the archive"),
        (tar("", &with("schema/pkl/link.pkl", "->")), "is not a regular file"),
        (tar("", &files("../1")), "its manifest is invalid"),
        (compressed[..compressed.len() - 4].to_vec(), "cannot install the archive"),
        (without(0), "it has no `formae-plugin.pkl`"),
        (without(1), "name the program with `--program`"),
        (without(3), "has no schema"),
    ] {
        let error = machine.install_archive(&archive).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
        assert_eq!(machine.installed(), INSTALLED);
    }
    assert!(!outside.exists());
}

#[test]
fn uninstalling_removes_versions_and_nothing_else() {
    let machine = Machine::new();
    for version in ["1.10.0", "1.9.0", "2.0.0"] {
        machine.install_archive(&tar("", &files(version))).unwrap();
    }
    let plugins = machine.plugins();
    fs::write(plugins.join("cloud/notes.txt"), "mine").unwrap();
    assert!(uninstall(&plugins, "cloud", Some("3.0.0")).unwrap().is_empty());
    assert!(uninstall(&plugins, "../plugins/cloud", None).unwrap().is_empty());
    assert_eq!(uninstall(&plugins, "cloud", Some("2.0.0")).unwrap(), ["2.0.0"]);
    assert_eq!(uninstall(&plugins, "cloud", None).unwrap(), ["1.9.0", "1.10.0"]);
    assert_eq!(machine.installed(), ["cloud/notes.txt"]);
}

const DARWIN_ARM: &[u8] = &[0xcf, 0xfa, 0xed, 0xfe, 0x0c, 0, 0, 1];
const LINUX_AMD: &[u8] = b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0\x02\0\x3e\0";

/// Writes a plugin's source with the programs `mac` and `linux`, and returns its directory.
fn source_in(machine: &Machine, files: impl IntoIterator<Item = (String, String)>) -> PathBuf {
    let source = machine.0.path().join("source");
    for (path, text) in files {
        write_file(&source.join(path), &mut text.as_bytes()).unwrap();
    }
    fs::write(source.join("mac"), DARWIN_ARM).unwrap();
    fs::write(source.join("linux"), LINUX_AMD).unwrap();
    source
}

#[test]
fn each_program_is_packed_for_its_platform_and_listed_with_the_earlier_ones() {
    let machine = Machine::new();
    let source = source_in(&machine, files("1.2.0"));
    let dist = machine.0.path().join("dist");
    let mac = pack(&source, &[source.join("mac")], None, &dist).unwrap();
    let linux = pack(&source, &[source.join("linux")], None, &dist).unwrap();
    let expected = format!(
        "{}  cloud_1.2.0_darwin_arm64.tar.gz\n{}  cloud_1.2.0_linux_amd64.tar.gz\n",
        mac.archives["darwin_arm64"].sha256, linux.archives["linux_amd64"].sha256
    );
    assert_eq!(fs::read_to_string(dist.join("cloud_1.2.0_SHA256SUMS")).unwrap(), expected);
    let installed = machine.install_archive(&fs::read(&mac.archives["darwin_arm64"].path).unwrap()).unwrap();
    assert_eq!(machine.installed(), INSTALLED);
    assert_eq!(fs::read(installed.join("cloud")).unwrap(), DARWIN_ARM);
}

#[test]
fn an_archive_does_not_depend_on_times_modes_or_places() {
    let checksum = |mode: u32, seconds: u64| {
        let machine = Machine::new();
        let source = source_in(&machine, files("1.2.0"));
        let manifest = File::open(source.join(MANIFEST)).unwrap();
        manifest.set_modified(std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds)).unwrap();
        manifest.set_permissions(Permissions::from_mode(mode)).unwrap();
        let packed = pack(&source, &[source.join("linux")], None, &source.join("dist")).unwrap();
        packed.archives["linux_amd64"].sha256.clone()
    };
    assert_eq!(checksum(0o600, 1), checksum(0o755, 1_000_000));
}

#[test]
fn a_program_without_a_platform_of_its_own_is_not_packed() {
    let machine = Machine::new();
    let source = source_in(&machine, files("1.2.0"));
    let dist = source.join("dist");
    assert!(matches!(pack(&source, &[], None, &dist), Err(SetupError::UnknownPlatform { .. })));
    let twice = [source.join("mac"), source.join("mac")];
    assert!(matches!(pack(&source, &twice, None, &dist), Err(SetupError::SamePlatform { .. })));
    assert!(!dist.exists());
    assert!(pack(&source, &[], Some("linux_arm64"), &dist).unwrap().archives.contains_key("linux_arm64"));
}

#[test]
fn an_origin_holds_until_an_installed_file_changes() {
    let machine = Machine::new();
    let archive = machine.0.path().join("archive");
    fs::write(&archive, tar("", &files("1.2.0"))).unwrap();
    let sha256 = sha256_of(&archive).unwrap();
    let published = PublishedArchive { url: "https://example.com/a".to_owned(), sha256 };
    let locked = PublishedArchives::from([("linux_amd64".to_owned(), published)]);
    let install = |program: Option<&Path>| {
        let prepared = PreparedPlugin::copy(&archive, program, &machine.plugins()).unwrap();
        prepared.record_origin(PublishedArchives::new()).unwrap();
        prepared.install().unwrap()
    };
    let is_locked = |directory: &Path| PluginOrigin::from_directory(directory, "cloud").satisfies(&locked);
    for changed in ["cloud", MANIFEST, "schema/pkl/added.pkl"] {
        let directory = install(None);
        fs::write(directory.join("cloud"), "the program").unwrap();
        fs::write(directory.join("cloud.log"), "written by the plugin").unwrap();
        assert!(is_locked(&directory));
        fs::write(directory.join(changed), "another one").unwrap();
        assert!(!is_locked(&directory), "{changed}");
    }
    assert!(!is_locked(&install(Some(&archive))), "the checksum does not cover another program");
}
