//! Checks a manifest field by field. One that amends `@formae/plugin-manifest.pkl` gets that module's rules; a plain
//! one needs only what loading the plugin needs.

use super::{Findings, Mistake, Root};
use crate::installed::{MANIFEST, is_name};
use crate::manifest::PluginKind;
use crate::packages;
use formwork_core_model::HostSetting;
use formwork_forma::package;
use pkl_core::{Evaluator, Handle, ModuleSource, Session};
use pkl_project::Version;
use std::collections::BTreeSet;
use std::path::Path;

/// A field that formae's manifests may have and that has no effect.
const UNUSED: &str = "defaultReap";
/// The fields that a resource plugin cannot be loaded without.
const REQUIRED: [&str; 3] = ["name", "version", "namespace"];
/// The fields that hold a string.
const STRING_FIELDS: [&str; 11] = [
    UNUSED,
    "name",
    "type",
    "version",
    "namespace",
    "license",
    "minFormaeVersion",
    "summary",
    "description",
    "category",
    "cloneSetting",
];

/// Checks a plugin's manifest, and returns its namespace if that can be read.
pub(super) fn check(root: &Root, found: &mut Findings) -> Option<String> {
    let mistakes = &mut found.errors;
    let path = root.directory.join(MANIFEST);
    if !path.is_file() {
        mistakes.insert(Mistake::of_file(MANIFEST, "the manifest is missing"));
        return None;
    }
    let module = match ModuleSource::file(&path) {
        Ok(module) => module,
        Err(error) => {
            mistakes.insert(Mistake::of_file(MANIFEST, error.to_string()));
            return None;
        }
    };
    let evaluator: Evaluator = packages::standalone(&root.directory);
    let read = evaluator.session(&module, |session| Ok(Fields::read(root, session, mistakes)));
    match read {
        Ok(fields) => {
            found.warnings.extend(fields.unused());
            fields.judge(root, mistakes)
        }
        Err(error) => {
            mistakes.insert(root.mistake(MANIFEST, &error));
            None
        }
    }
}

/// The string fields that could be read, with their source locations.
#[derive(Default)]
struct Fields(Vec<Field>);

struct Field {
    name: &'static str,
    value: Option<String>,
    /// Line and column, if the manifest itself sets the field.
    place: Option<(u32, u32)>,
}

impl Fields {
    /// Evaluates each field on its own, and adds those that fail or have the wrong type to `mistakes`.
    fn read(root: &Root, session: &mut Session<'_, '_>, mistakes: &mut BTreeSet<Mistake>) -> Self {
        let module = session.module();
        let mut fields = Self::default();
        for name in STRING_FIELDS {
            match string_field(session, module, name) {
                Ok(value) => {
                    // An inherited default has no location in the manifest.
                    let place = session.place(module, name).and_then(|places| {
                        let place = places.place;
                        (root.file(&place.uri)? == MANIFEST).then_some((place.line, place.column))
                    });
                    match value {
                        StringField::Valid(value) => fields.0.push(Field { name, value, place }),
                        StringField::WrongType => {
                            let message = format!("`{name}` must be a string");
                            mistakes.insert(Mistake { place, ..Mistake::of_file(MANIFEST, message) });
                        }
                    }
                }
                Err(error) => {
                    mistakes.insert(wrong(root, name, &error));
                }
            }
        }
        // These two fields are not strings, and are only checked.
        let namespaces = session.find_property(module, "namespaces");
        if let Err(error) = namespaces.and_then(|value| value.map(|value| session.export(value)).transpose())
        {
            mistakes.insert(wrong(root, "namespaces", &error));
        }
        mistakes.extend(host_settings_mistake(root, session, module));
        fields
    }

    fn field(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|field| field.name == name)?.value.as_deref()
    }

    /// The warning for a manifest that sets [`UNUSED`].
    fn unused(&self) -> Option<Mistake> {
        let field = self.0.iter().find(|field| field.name == UNUSED && field.value.is_some())?;
        let message = format!("`{UNUSED}` has no effect: set `reap` on a target");
        Some(Mistake { place: field.place, ..Mistake::of_file(MANIFEST, message) })
    }

    /// Validates the fields and compares them with the plugin's directory. Returns the namespace.
    fn judge(self, root: &Root, mistakes: &mut BTreeSet<Mistake>) -> Option<String> {
        let mut wrong = |name: &str, message: String| {
            let place = self.0.iter().find(|field| field.name == name).and_then(|field| field.place);
            mistakes.insert(Mistake { place, ..Mistake::of_file(MANIFEST, message) });
        };
        if let Some(kind) = self.field("type").filter(|kind| *kind != PluginKind::RESOURCE) {
            wrong("type", format!("a plugin of the type `{kind}` has no resource types"));
        }
        for field in self.0.iter().filter(|field| REQUIRED.contains(&field.name) && field.value.is_none()) {
            wrong(field.name, format!("`{}` is missing", field.name));
        }
        if self.field("name").is_some_and(|name| !is_name(name)) {
            let rule =
                "must begin with a lower-case letter and contain only lower-case letters, digits and hyphens";
            wrong("name", format!("`name` {rule}"));
        }
        if self.field("version").is_some_and(|version| Version::parse(version).is_none()) {
            wrong("version", "`version` must be a semantic version, such as `0.1.0`".to_owned());
        }
        // An installed plugin must match its directory. A source directory may have any name.
        if let Some((name, version)) = installed(&root.directory) {
            for (field, found) in [("name", name), ("version", version)] {
                if let Some(said) = self.field(field).filter(|said| *said != found) {
                    let message = format!("the {field} is `{said}`, but its directory says `{found}`");
                    wrong(field, message);
                }
            }
        }
        let needed = self.field("minFormaeVersion");
        let parsed = needed.and_then(Version::parse).zip(Version::parse(package::VERSION));
        if let (Some(needed), Some((least, spoken))) = (needed, parsed)
            && least.precedence(&spoken).is_gt()
        {
            let message =
                format!("it needs formae {needed} or newer, and this Formwork supports {}", package::VERSION);
            wrong("minFormaeVersion", message);
        }
        self.field("namespace").map(str::to_owned)
    }
}

/// Reports a field that failed to evaluate. An error without a location in the manifest means that a required
/// field is missing.
fn wrong(root: &Root, field: &str, error: &pkl_core::Error) -> Mistake {
    let mistake = root.mistake(MANIFEST, error);
    let message = match mistake.place {
        None => format!("`{field}` is missing"),
        Some(_) => format!("`{field}`: {}", mistake.message),
    };
    Mistake { message, ..mistake }
}

/// The reason why loading the plugin would reject its `hostSettings`, if there is one.
fn host_settings_mistake(root: &Root, session: &mut Session<'_, '_>, module: Handle) -> Option<Mistake> {
    let settings = session.find_property(module, "hostSettings").transpose()?;
    let mistake = match settings.and_then(|settings| session.export(settings)) {
        Ok(tree) => {
            let error = pkl_core::from_tree::<Option<Vec<HostSetting>>>(&tree).err()?;
            Mistake::of_file(MANIFEST, error.to_string())
        }
        Err(error) => root.mistake(MANIFEST, &error),
    };
    Some(Mistake { message: format!("`hostSettings`: {}", mistake.message), ..mistake })
}

/// The result of reading a field that must be a string.
enum StringField {
    /// The string; `None` if the field is absent or null.
    Valid(Option<String>),
    WrongType,
}

/// Evaluates a field that must be a string.
fn string_field(
    session: &mut Session<'_, '_>,
    module: Handle,
    name: &str,
) -> Result<StringField, pkl_core::Error> {
    let Some(value) = session.find_property(module, name)? else { return Ok(StringField::Valid(None)) };
    Ok(pkl_core::from_tree(&session.export(value)?).map_or(StringField::WrongType, StringField::Valid))
}

/// The name and version in the path of an installed plugin: `…/<name>/v<version>`.
fn installed(directory: &Path) -> Option<(&str, &str)> {
    let version = directory.file_name()?.to_str()?.strip_prefix('v')?;
    Version::parse(version)?;
    Some((directory.parent()?.file_name()?.to_str()?, version))
}
