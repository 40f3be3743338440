//! Gathers a schema's declarations, module by module. A fact that cannot be evaluated is reported as a
//! mistake, and the others are still gathered.

use super::{FACTS_MODULE, Mistake, Root};
use crate::installed::SCHEMA;
use crate::packages::PackageSource;
use crate::pkl;
use formwork_forma::extract::FieldHint;
use pkl_core::{Evaluator, Handle, ModuleSource, Session, from_tree};
use pkl_data::literal;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};

/// The Pkl program that inspects one module.
const PROGRAM: &str = include_str!("facts.pkl");

/// A schema's declarations.
#[derive(Default)]
pub(super) struct Facts {
    pub(super) classes: Vec<ClassFacts>,
    /// The property names that references can use, by resource type.
    pub(super) references: BTreeMap<String, BTreeSet<String>>,
}

/// The facts about a class. A fact that failed to evaluate is left empty; its error has already been
/// reported.
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts about a class")]
pub(super) struct ClassFacts {
    pub(super) name: String,
    pub(super) location: SourceLocation,
    pub(super) is_resource: bool,
    pub(super) is_annotated: bool,
    /// Whether other classes can extend it.
    pub(super) is_open: bool,
    /// The version of the provider's API whose tree it is in.
    pub(super) version: Option<String>,
    pub(super) type_name: Option<String>,
    pub(super) identifier: Option<String>,
    pub(super) parent: Option<String>,
    /// Pairs of a parent's property and the child's property that holds its value.
    pub(super) parent_refs: Vec<(String, String)>,
    /// The parent's properties that are named in the older `listParam` form.
    pub(super) list_params: Vec<String>,
    /// The names of all its members.
    pub(super) members: BTreeSet<String>,
    pub(super) fields: Vec<FieldFacts>,
    /// Whether all its fields could be evaluated.
    pub(super) knows_fields: bool,
}

pub(super) struct FieldFacts {
    pub(super) key: String,
    pub(super) location: SourceLocation,
    /// The field keys of its elements.
    pub(super) elements: Vec<String>,
    pub(super) hint: Option<FieldHint>,
}

/// A source location in one of the plugin's files.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SourceLocation {
    pub(super) file: String,
    pub(super) place: (u32, u32),
}

impl SourceLocation {
    /// A mistake at this location.
    pub(super) fn mistake(&self, message: String) -> Mistake {
        Mistake { file: self.file.clone(), place: Some(self.place), message }
    }
}

impl Facts {
    /// The types, sorted.
    pub(super) fn types(&self) -> Vec<String> {
        let types: BTreeSet<&String> =
            self.classes.iter().filter_map(|class| class.type_name.as_ref()).collect();
        types.into_iter().cloned().collect()
    }
}

/// A source location, as `facts.pkl` reports it.
#[derive(Deserialize)]
struct Location {
    line: u32,
    column: u32,
    uri: String,
}

/// The basic facts about a class, without which it is skipped.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Head {
    name: String,
    location: Location,
    is_resource: bool,
    is_annotated: bool,
    is_open: bool,
}

/// The basic facts about a field, without which it is skipped.
#[derive(Deserialize)]
struct FieldHead {
    key: String,
    location: Location,
    elements: Vec<String>,
}

/// Gathers the facts of each module of a schema.
pub(super) fn gather(
    root: &Root,
    packages: &PackageSource,
    modules: &[String],
    mistakes: &mut BTreeSet<Mistake>,
) -> Facts {
    let schema = root.directory.join(SCHEMA);
    let evaluator: Evaluator = packages.evaluator(&schema);
    let mut facts = Facts::default();
    for module in modules {
        let file = format!("{SCHEMA}/{module}");
        // The program imports a placeholder, which is replaced with the module to inspect.
        let program = ModuleSource::Text {
            uri: format!("{}{FACTS_MODULE}", pkl::directory_uri(&schema)),
            text: PROGRAM.replace("\"formwork:subject\"", &literal::plain(module)),
        };
        let looked = evaluator.session(&program, |session| {
            Gathering { root, file: &file, session, mistakes: &mut *mistakes }.gather(module, &mut facts);
            Ok(())
        });
        if let Err(error) = looked {
            mistakes.insert(root.mistake(&file, &error));
        }
    }
    facts
}

/// A Pkl session on one module. Each method that returns `None` has added the reason to `mistakes`.
struct Gathering<'a, 's, 'v, 'e> {
    root: &'a Root,
    file: &'a str,
    session: &'s mut Session<'v, 'e>,
    mistakes: &'a mut BTreeSet<Mistake>,
}

impl Gathering<'_, '_, '_, '_> {
    /// Adds the module's classes and referable properties to `facts`.
    fn gather(mut self, module: &str, facts: &mut Facts) {
        let count: usize = self.evaluated("classes.length").unwrap_or_default();
        for index in 0..count {
            let Some(class) = self.handle(&format!("classes[{index}]")) else { continue };
            facts.classes.extend(self.class(module, index, class));
        }
        let references: Vec<(String, Vec<String>)> = self.evaluated("references").unwrap_or_default();
        for (type_name, names) in references {
            facts.references.entry(type_name).or_default().extend(names);
        }
    }

    /// Evaluates the facts about the class `classes[index]`, each on its own.
    fn class(&mut self, module: &str, index: usize, class: Handle) -> Option<ClassFacts> {
        let head: Head = self.property(class, "head")?;
        let members: Option<Vec<String>> = self.property(class, "members");
        let mut facts = ClassFacts {
            name: head.name,
            location: self.source_location(&head.location),
            is_resource: head.is_resource,
            is_annotated: head.is_annotated,
            is_open: head.is_open,
            version: version_of(module),
            type_name: self.property(class, "type").flatten(),
            identifier: self.property(class, "identifier").flatten(),
            parent: self.property(class, "parent").flatten(),
            parent_refs: self.property(class, "parentRefs").unwrap_or_default(),
            list_params: self.property(class, "listParams").unwrap_or_default(),
            members: members.unwrap_or_default().into_iter().collect(),
            fields: Vec::new(),
            knows_fields: false,
        };
        // The fields of a resource class without its own `ResourceHint` cannot be listed.
        if facts.is_annotated || !facts.is_resource {
            let count: Option<usize> = self.evaluated(&format!("classes[{index}].fields.length"));
            facts.knows_fields = count.is_some();
            for field in 0..count.unwrap_or_default() {
                let field = self.handle(&format!("classes[{index}].fields[{field}]"));
                let field = field.and_then(|field| self.field(field));
                facts.knows_fields &= field.is_some();
                facts.fields.extend(field);
            }
        }
        Some(facts)
    }

    /// Evaluates the facts about a field.
    fn field(&mut self, field: Handle) -> Option<FieldFacts> {
        let head: FieldHead = self.property(field, "head")?;
        let location = self.source_location(&head.location);
        Some(FieldFacts {
            key: head.key,
            location,
            elements: head.elements,
            hint: self.property(field, "hint"),
        })
    }

    /// Makes a location relative to the plugin's directory. One outside it is attributed to the current module.
    fn source_location(&self, location: &Location) -> SourceLocation {
        let uri = location.uri.rsplit_once(", line ").map_or(location.uri.as_str(), |(uri, _)| uri);
        let file = self.root.file(uri).unwrap_or_else(|| self.file.to_owned());
        SourceLocation { file, place: (location.line, location.column) }
    }

    /// Evaluates and deserialises a property of a value.
    fn property<T: DeserializeOwned>(&mut self, value: Handle, name: &str) -> Option<T> {
        let value = self.session.property(value, name);
        self.read(value)
    }

    /// Evaluates and deserialises an expression.
    fn evaluated<T: DeserializeOwned>(&mut self, expression: &str) -> Option<T> {
        let value = self.session.evaluate(expression);
        self.read(value)
    }

    /// Evaluates an expression without evaluating the members of its value.
    fn handle(&mut self, expression: &str) -> Option<Handle> {
        let value = self.session.evaluate(expression);
        self.ok_or_report(value)
    }

    /// Deserialises the result of an evaluation.
    fn read<T: DeserializeOwned>(&mut self, value: Result<Handle, pkl_core::Error>) -> Option<T> {
        let value = self.ok_or_report(value)?;
        let tree = self.session.export(value);
        let tree = self.ok_or_report(tree)?;
        from_tree(&tree)
            .map_err(|error| self.mistakes.insert(Mistake::of_file(self.file, error.to_string())))
            .ok()
    }

    /// Unwraps a result, or records its error as a mistake.
    fn ok_or_report<T>(&mut self, value: Result<T, pkl_core::Error>) -> Option<T> {
        value.map_err(|error| self.mistakes.insert(self.root.mistake(self.file, &error))).ok()
    }
}

/// The directory of a module's path that names a version, as the extractor finds it.
fn version_of(module: &str) -> Option<String> {
    let is_version = |part: &&str| {
        let numbers = part.strip_prefix('v').unwrap_or_default();
        numbers.starts_with(|letter: char| letter.is_ascii_digit())
            && numbers.split('.').next().is_some_and(|first| first.bytes().all(|byte| byte.is_ascii_digit()))
    };
    module.split('/').find(is_version).map(str::to_owned)
}
