//! A Formwork project with two releases of a Kubernetes operator (a set), and an empty cluster. The set's *forma* is
//! the Pkl file that declares it.

use super::Error;
use super::sets::{Choice, Set};
use super::site::Site;
use formwork_edits::kubernetes::objects::{self, Key, Objects};
use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) const APPLY: &str = "apply --yes";
/// The image that an edit by hand sets.
pub(super) const BY_HAND: &str = "edited-by-hand";
/// The most lines that a set's forma may have.
const FORMA_LINES: usize = 30;

pub(super) struct Project<'a> {
    site: Site,
    formwork: &'a Path,
    forma: String,
}

impl<'a> Project<'a> {
    /// Starts a cluster, initialises a project, and copies both releases into it.
    pub(super) fn new(set: &Set, choice: &Choice<'_>, formwork: &'a Path) -> Result<Self, Error> {
        // The forma is read at run time, so that a change to it needs no build.
        let xtask =
            std::env::var_os("CARGO_MANIFEST_DIR").map_or_else(|| crate::root().join("xtask"), PathBuf::from);
        let forma = std::fs::read_to_string(xtask.join(format!("src/operators/{}.pkl", set.name)))?;
        if forma.lines().count() > FORMA_LINES {
            return Err(format!("the forma has more than {FORMA_LINES} lines").into());
        }
        let project = Self { site: Site::start()?, formwork, forma };
        std::fs::create_dir(project.directory())?;
        project.run(0, "init . --include k8s")?;
        for release in set.releases {
            choice.copy(set, release, &project.directory())?;
        }
        Ok(project)
    }

    fn directory(&self) -> PathBuf {
        self.site.directory().join("project")
    }

    /// Writes the forma for a release, with the source's label and further rules. Returns the number of its lines.
    pub(super) fn declare(&self, release: &str, label: &str, rules: &str) -> Result<usize, Error> {
        let (url, authority) = self.site.webhook();
        let mut forma = self.forma.replace("    rules {\n", &format!("    rules {{\n{rules}"));
        for (name, value) in
            [("<RELEASE>", release), ("<LABEL>", label), ("<URL>", url.as_str()), ("<CA>", authority)]
        {
            forma = forma.replace(name, value);
        }
        std::fs::write(self.directory().join("main.pkl"), &forma)?;
        Ok(forma.lines().count())
    }

    /// `formwork` with the words of `line`.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = self.site.command(self.formwork);
        command.args(line.split(' ')).current_dir(self.directory());
        command
    }

    /// Runs a command that must end with this exit code, and returns all that it printed.
    pub(super) fn run(&self, code: i32, line: &str) -> Result<String, Error> {
        let ran = self.command(line).output()?;
        let said = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
        if ran.status.code() == Some(code) {
            Ok(said)
        } else {
            Err(format!("{said}\n`formwork {line}` must exit with {code} ({})", ran.status).into())
        }
    }

    /// The cluster's objects, which must be the expected ones.
    pub(super) fn expect(&self, expected: &Objects) -> Result<Objects, Error> {
        let found = self.site.objects()?;
        objects::expect_equal(expected, &found)?;
        Ok(found)
    }

    /// Gives a Deployment's first container another image.
    pub(super) fn edit_by_hand(&self, Key { namespace, name, .. }: &Key) -> Result<(), Error> {
        let patch = serde_json::json!([
            {"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": BY_HAND},
        ]);
        self.site.kubectl(&format!(
            "patch deployment {name} --namespace {namespace} --type=json --patch={patch}"
        ))?;
        Ok(())
    }
}
