//! The resources whose values do not come from their declarations alone. No random edit reaches them, only the circumstances of a trial.

use super::extras::{Extras, Label};
use crate::backend::Site;
use crate::edit::Editor;
use crate::forma;
use crate::model::{Backend, Name, Resource, Role, STACKS, Source};
use std::path::Path;

/// The labels of the generator and of its users.
pub(super) const GENERATOR: &str = "password";
pub(super) const USERS: [&str; 2] = ["early-user", "late-user"];
/// The labels of the resource that is changed by hand, of the one whose default is overridden, and of those with a value from
/// another stack and from a data source.
pub(super) const HOTFIXED: &str = "hotfixed";
pub(super) const TUNED: &str = "tuned";
pub(super) const FED: &str = "fed";
pub(super) const LOOKED_UP: &str = "looked-up";
/// The label of the data source, which is also the name of its file.
pub(super) const DATA: &str = "data";

/// The expression that takes the place of each resource's literal value.
const EXPRESSIONS: [(&str, &str); 4] = [
    (FED, r#"new feedFiles.FileResolvable { label = "feed"; stack = "feed" }.content"#),
    (LOOKED_UP, "dataSource.res.content"),
    (USERS[0], "generator.gen.value"),
    (USERS[1], "generator.gen.value"),
];

#[derive(Clone)]
pub(super) struct Fixtures {
    /// The first is the container of the items among them.
    pub(super) resources: Vec<Resource>,
    pub(super) extras: Extras,
    /// The label of their stack. The model goes on using the first one.
    pub(super) stack: Label,
    pub(super) password_length: u32,
    pub(super) rotation_days: u32,
}

impl Fixtures {
    /// `directory` and `schema` are those of the extras.
    pub(super) fn new(editor: &mut Editor, directory: &Path, schema: Option<String>) -> Self {
        // An even number makes a namespace on Kubernetes, and an odd one a schema on PostgreSQL. Both are the cheaper kind.
        let container = if editor.backend == Backend::Kubernetes { 9_000 } else { 9_001 };
        let mut resources = vec![Resource::new(container, Name::Container(container), STACKS[0], Role::Main)];
        for label in [HOTFIXED, TUNED, FED, LOOKED_UP, USERS[0], USERS[1]] {
            let number = editor.number();
            let is_loose = match label {
                HOTFIXED => true,
                TUNED => editor.backend != Backend::Aws,
                _ => USERS.contains(&label) && editor.backend == Backend::Postgres,
            };
            let name = if is_loose { Name::Loose(number) } else { Name::Item { container, number } };
            let mut resource =
                Resource { label: label.to_owned(), ..Resource::new(number, name, STACKS[0], Role::Main) };
            if EXPRESSIONS.iter().any(|(own, _)| *own == label) {
                resource.value = format!("<{label}>");
            }
            resources.push(resource);
        }
        let extras = Extras::new(editor.backend, Name::Container(container), directory, schema);
        Self { resources, extras, stack: Label::new(STACKS[0]), password_length: 16, rotation_days: 90 }
    }

    /// Renames the stack or a resource that others refer to, and describes that.
    pub(super) fn rename(&mut self, editor: &mut Editor) -> String {
        let label = format!("renamed-{}", editor.number());
        match editor.dice.between(1, 3) {
            1 => {
                self.stack.rename(label.clone());
                format!("rename the stack to `{label}`")
            }
            2 => {
                self.extras.anchor.rename(label.clone());
                format!("relabel the anchor as `{label}`")
            }
            _ => {
                let container = &mut self.resources[0];
                container.alias = Some(std::mem::replace(&mut container.label, label.clone()));
                format!("relabel {} as `{label}`", container.name)
            }
        }
    }

    pub(super) fn get(&mut self, label: &str) -> &mut Resource {
        self.resources.iter_mut().find(|resource| resource.label == label).expect("each label has a fixture")
    }

    /// A source with these resources too.
    pub(super) fn added_to(&self, source: &Source) -> Source {
        let mut whole = source.clone();
        whole.resources.extend(self.resources.iter().cloned());
        whole
    }

    /// The text of such a source, whose data source reads `data_file`.
    pub(super) fn render(&self, whole: &Source, site: &dyn Site, data_file: &Path) -> String {
        let Self { password_length, rotation_days, .. } = self;
        let stack = STACKS[0];
        let imports = r#"
import "@local/fs.pkl" as feedFiles
import "@local/target.pkl" as feedTarget
import "@tflocal/data_source/file.pkl" as dataFiles
import "@tflocal/file/file.pkl" as diskFiles
import "@tflocal/tflocal.pkl"
import "#;
        let mut extras = String::new();
        let mut names = String::new();
        for (name, value) in self.extras.locals() {
            extras.extend(["\nlocal ", name.as_str(), " = ", value.as_str()]);
            names.extend([name.as_str(), "; "]);
        }
        let locals = format!(
            r#"{extras}
local disk = new formae.Target {{ label = "disk"; config = new tflocal.Config {{}} }}
local dataSource = new dataFiles.File {{ label = "{DATA}"; stack = {stack}.res; target = disk.res; filename = "{}" }}
local generator = new formae.PasswordGenerator {{ label = "{GENERATOR}"; stack = {stack}.res
  symbols = false; length = {password_length}; rotation {{ every = {rotation_days}.d }} }}
class Settings {{ @formae.Sensitive token: String }}
properties: Settings
forma {{ disk; dataSource; generator; {names}"#,
            data_file.display()
        );
        let mut text =
            forma::render(whole, site).replacen("\nimport ", imports, 1).replace("\nforma { ", &locals);
        for (label, expression) in EXPRESSIONS {
            text = text.replace(&format!(r#""<{label}>""#), expression);
        }
        text.replace(&format!(r#"alias = "{stack}/"#), &format!(r#"alias = "{}/"#, self.stack.present))
            .replace(&format!(r#"label = "{stack}""#), &self.stack.members())
    }
}

/// The forma of the other stack: one file under `root`, with this value.
pub(super) fn feed(root: &Path, value: u32) -> String {
    format!(
        r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl" as files
forma {{
  new formae.Stack {{ label = "feed" }}
  new formae.Target {{ label = "feed"; config = new files.Config {{ root = "{}" }} }}
  new fs.File {{ label = "feed"; path = "feed"; content = "{value}" }}
}}
"#,
        root.display()
    )
}
