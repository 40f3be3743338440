//! Describes a resource type, or one of its blocks (properties whose value is an object of a class), as the author of
//! a Pkl file writes it.

use crate::catalog::{Catalog, Entry, TypeKind};
use crate::example::{self, Import};
use crate::rank::key;
use crate::resolve::{Field, LocatedClass, Resolver};
use formwork_model::Suggest;
use serde::Serialize;

/// The property that holds a resource's references.
const RES: &str = "res";
/// The most levels of a block that are listed below it.
const MAX_DEPTH: usize = 3;
/// The most properties that are listed below one block. Some types nest millions.
const MAX_NESTED: usize = 40;

/// Whether a description has the properties of blocks too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nesting {
    /// Only a path opens a block.
    Closed,
    /// Each block is opened as deep as it stays short.
    Open,
}

/// The part of a type that a description is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DescribedPart {
    /// The class that was named.
    Class,
    /// A block at a path.
    Block,
    /// One property that is no block.
    Property,
    /// The attributes under `.res`.
    Attributes,
}

/// A class, or a part of one.
#[derive(Debug, Serialize)]
pub struct Description<'c> {
    /// The type, unless the name is that of another class.
    #[serde(skip)]
    pub entry: Option<&'c Entry>,
    /// The part that is described.
    #[serde(skip)]
    pub subject: DescribedPart,
    /// The clause that imports the class's module.
    pub import: String,
    /// The class, as a forma with that import names it.
    pub class: String,
    /// Its documentation, on one line.
    pub doc: String,
    /// The classes that extend it, each as `MODULE#Class`.
    pub subclasses: Vec<String>,
    /// The properties, the required ones first and the deprecated ones last.
    pub properties: Vec<PropertyDescription>,
    /// The names that can follow `.res`.
    pub attributes: Vec<String>,
    /// The configuration of a resource's target.
    pub target_config: Option<&'c Entry>,
    /// The data source that has the same name in Terraform as this resource type.
    #[serde(skip)]
    pub data_source: Option<&'c Entry>,
    /// The modules of the type in other versions of its API.
    pub other_versions: Vec<String>,
    /// A whole forma that uses the type.
    pub example: Option<String>,
}

/// A property that can be set.
#[derive(Debug, Serialize)]
pub struct PropertyDescription {
    /// Its name, with backticks if it needs them.
    pub name: String,
    /// Its type, without the classes of references and secrets, and without the `?` of an optional property.
    #[serde(rename = "type")]
    pub type_text: String,
    /// The facts about it.
    pub notes: Vec<Note>,
    /// The source of its default.
    pub default: Option<String>,
    /// Its documentation, on one line.
    pub doc: String,
    /// How it is written, if it is a block or a collection.
    pub usage: Option<String>,
    /// The properties of its block, if that is opened.
    pub properties: Vec<PropertyDescription>,
}

/// A fact about a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Note {
    /// It must be set.
    Required,
    /// It, or each of its elements, has properties.
    Block,
    /// Changing it replaces the resource.
    CreateOnly,
    /// It is never read back.
    WriteOnly,
    /// It is never shown.
    Secret,
    /// It cannot be a reference to another resource.
    NoReferences,
    /// It should not be used.
    Deprecated,
}

/// Why nothing can be described.
#[derive(Debug, PartialEq, Eq)]
pub enum DescribeError {
    /// No type or class has the name.
    UnknownType,
    /// A step of the path names no property.
    UnknownProperty {
        /// The class that lacks it.
        class: String,
        /// The step.
        name: String,
        /// The property that may be meant.
        near: Option<String>,
    },
    /// The path goes on after a property that has none of its own.
    NotABlock {
        /// That property.
        name: String,
    },
}

impl Catalog {
    /// Describes the type with a [name](Self::named), or any class as `MODULE#Class`. A path of properties, joined by
    /// dots, selects a part of it.
    ///
    /// # Errors
    /// The name or the path leads nowhere.
    pub fn describe(
        &self,
        name: &str,
        path: &str,
        nesting: Nesting,
    ) -> Result<Description<'_>, DescribeError> {
        let resolver = Resolver::new(self);
        let entry = self.named(name);
        let class = match (entry, name.split_once('#')) {
            (_, Some((uri, class))) if name.starts_with('@') => resolver.class(uri, class),
            // The module may be that of an older version.
            (Some(entry), _) if name.starts_with('@') => resolver.class(name, &entry.declared_class),
            (Some(entry), _) => resolver.class(&entry.module, &entry.declared_class),
            (None, _) => None,
        };
        let (class, opened) = follow(&resolver, class.ok_or(DescribeError::UnknownType)?, path)?;
        let (subject, mut fields) = match opened {
            None => (DescribedPart::Class, resolver.fields(&class)),
            Some(field) if field.shape.block().is_none() => (DescribedPart::Property, vec![field]),
            Some(field) if field.property.name == RES => {
                (DescribedPart::Attributes, attributes(&resolver, &class))
            }
            Some(_) => (DescribedPart::Block, resolver.fields(&class)),
        };
        // `res` is not listed as a property. The names that can follow it are listed as the attributes.
        let res = fields.iter().position(|field| field.property.name == RES && field.shape.block().is_some());
        let res = res.map(|position| fields.remove(position));
        let references = res.as_ref().and_then(|field| field.shape.block());
        let references = references.map_or_default(|class| attributes(&resolver, class));
        let import = Import::from_uri(&class.uri);
        let mut description = Description {
            entry,
            subject,
            import: import.line(),
            class: import.class(&class.class().name),
            doc: class.class().doc.clone(),
            subclasses: class.subclasses().iter().map(|name| format!("{}#{name}", class.uri)).collect(),
            properties: ordered(fields).iter().map(|field| with_block(&resolver, field, nesting)).collect(),
            attributes: references.into_iter().map(|field| field.property.name).collect(),
            target_config: None,
            data_source: None,
            other_versions: Vec::new(),
            example: None,
        };
        // Only a whole type has other versions, a target and an example.
        if let (Some(entry), DescribedPart::Class) = (entry, subject) {
            description.other_versions =
                entry.older_modules.iter().filter(|uri| **uri != class.uri).cloned().collect();
            if entry.kind == TypeKind::TargetConfig {
                description.example = Some(example::forma(&resolver, None, Some(&class)));
            } else {
                description.data_source = self.data_source_like(entry);
                description.target_config = self.target_config(&entry.package);
                let config = description.target_config;
                let config = config.and_then(|config| resolver.class(&config.module, &config.declared_class));
                description.example = Some(example::forma(&resolver, Some(&class), config.as_ref()));
            }
        }
        Ok(description)
    }
}

/// The innermost class on a path, and the property at which the path ends.
fn follow(
    resolver: &Resolver<'_>,
    mut class: LocatedClass,
    path: &str,
) -> Result<(LocatedClass, Option<Field>), DescribeError> {
    let mut opened: Option<Field> = None;
    for step in path.split('.').filter(|step| !step.is_empty()) {
        if let Some(field) = opened.as_ref().filter(|field| field.shape.block().is_none()) {
            return Err(DescribeError::NotABlock { name: field.property.name.clone() });
        }
        let field = field_of(resolver.fields(&class), step, &class)?;
        if let Some(block) = field.shape.block() {
            class = block.clone();
        }
        opened = Some(field);
    }
    Ok((class, opened))
}

/// The property with a name, which may also be spelt as in Terraform.
fn field_of(mut fields: Vec<Field>, name: &str, class: &LocatedClass) -> Result<Field, DescribeError> {
    let exact = fields.iter().position(|field| field.property.name == name);
    if let Some(position) =
        exact.or_else(|| fields.iter().position(|field| key(&field.property.name) == key(name)))
    {
        return Ok(fields.swap_remove(position));
    }
    let near = Suggest::default().nearest(name, fields.iter().map(|field| field.property.name.as_str()));
    Err(DescribeError::UnknownProperty {
        class: class.class().name.clone(),
        name: name.to_owned(),
        near: near.map(str::to_owned),
    })
}

/// The properties of a class of references that name an attribute.
fn attributes(resolver: &Resolver<'_>, references: &LocatedClass) -> Vec<Field> {
    let mut fields = resolver.fields(references);
    fields.retain(|field| field.property.name != "type");
    fields
}

/// Sorts the required fields first and the deprecated ones last.
fn ordered(mut fields: Vec<Field>) -> Vec<Field> {
    fields.sort_by_key(|field| (!field.is_required(), field.property.deprecated.is_some()));
    fields
}

/// Describes a field. If `nesting` is open, its block's properties are included, to the greatest depth at which they
/// stay within the limit.
fn with_block(resolver: &Resolver<'_>, field: &Field, nesting: Nesting) -> PropertyDescription {
    let mut description = property(field);
    if nesting == Nesting::Open && field.property.deprecated.is_none() {
        let deepest = (1..=MAX_DEPTH).rev().find_map(|depth| {
            let mut room = MAX_NESTED;
            nested(resolver, field, depth, &mut room)
        });
        description.properties = deepest.unwrap_or_default();
    }
    description
}

/// The properties of a field's block down to a depth; `None` if there is no room for them.
fn nested(
    resolver: &Resolver<'_>,
    field: &Field,
    depth: usize,
    room: &mut usize,
) -> Option<Vec<PropertyDescription>> {
    let mut properties = Vec::new();
    if let Some(block) = field.shape.block()
        && depth > 0
    {
        for inner in ordered(resolver.fields(block)) {
            *room = room.checked_sub(1)?;
            properties.push(PropertyDescription {
                properties: nested(resolver, &inner, depth - 1, room)?,
                ..property(&inner)
            });
        }
    }
    Some(properties)
}

/// Describes a field, without the properties of its block.
fn property(field: &Field) -> PropertyDescription {
    let Field { property, shape } = field;
    let is_block = shape.block().is_some();
    let notes = [
        (field.is_required(), Note::Required),
        (is_block, Note::Block),
        (field.has_hint("createOnly"), Note::CreateOnly),
        (field.has_hint("writeOnly"), Note::WriteOnly),
        (shape.is_secret || field.has_hint("opaque"), Note::Secret),
        (!shape.takes_references && !is_block && !shape.text().contains('<'), Note::NoReferences),
        (property.deprecated.is_some(), Note::Deprecated),
    ];
    let doc = [property.deprecated.as_deref().unwrap_or_default(), &property.doc, &shape.doc].join(" ");
    PropertyDescription {
        name: property.name.clone(),
        type_text: shape.text(),
        notes: notes.into_iter().filter_map(|(holds, note)| holds.then_some(note)).collect(),
        default: property.default.clone(),
        doc: doc.trim().to_owned(),
        usage: example::usage(field),
        properties: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PackageFiles;

    const CONFIG: &str = "class Config { port: Int(isBetween(1024, 65535)) }";
    const BUCKET: &str = r#"/// The resource type `demo_storage_bucket`.
module tfdemo.storage.bucket

@formae.ResourceHint { type = "TFDEMO::Storage::Bucket" }
class Bucket extends formae.Resource {
  hidden res: BucketResolvable = new {}
  readRule: Listing<ReadRule>?
  name: base.String
}

class ReadRule { maxAge: Int? }
class BucketResolvable { hidden type = "TFDEMO::Storage::Bucket"; hidden selfLink: BucketResolvable }
"#;
    const DATA_SOURCE: &str = r#"/// The data source `demo_storage_bucket`.
module tfdemo.data_source.storage_bucket

@formae.ResourceHint { type = "TFDEMO::DataSource::StorageBucket" }
class StorageBucket extends formae.Resource {
}
"#;

    fn catalog() -> Catalog {
        let modules = vec![
            ("tfdemo.pkl", CONFIG),
            ("storage/bucket.pkl", BUCKET),
            ("data_source/storage_bucket.pkl", DATA_SOURCE),
        ];
        let mut catalog = Catalog::default();
        catalog.add_package("tfdemo", PackageFiles::Embedded(modules), false);
        catalog
    }

    #[test]
    fn each_name_of_a_type_finds_it() {
        let catalog = catalog();
        for (name, expected) in [
            ("demo_storage_bucket", Some("TFDEMO::Storage::Bucket")),
            ("tfdemo::storage::bucket", Some("TFDEMO::Storage::Bucket")),
            ("storage_bucket.Bucket", Some("TFDEMO::Storage::Bucket")),
            ("@tfdemo/storage/bucket.pkl", Some("TFDEMO::Storage::Bucket")),
            ("data.demo_storage_bucket", Some("TFDEMO::DataSource::StorageBucket")),
            ("tfdemo config", Some("tfdemo.Config")),
            ("bucket", None),
        ] {
            assert_eq!(catalog.named(name).map(|entry| entry.name.as_str()), expected, "{name}");
        }
        let misspelt = catalog.search("demo_storage_bukcet");
        assert!(!misspelt.has_all_words);
        assert_eq!(misspelt.entries[0].name, "TFDEMO::Storage::Bucket");
    }

    #[test]
    fn a_description_has_pkls_names_and_opens_blocks() {
        let catalog = catalog();
        let bucket = catalog.describe("demo_storage_bucket", "", Nesting::Open).expect("it exists");
        let [name, rule] = &bucket.properties[..] else { panic!("{bucket:?}") };
        assert_eq!((name.type_text.as_str(), name.notes[0]), ("String", Note::Required));
        assert_eq!(rule.usage.as_deref(), Some("readRule { new { … } }"));
        assert_eq!(rule.properties[0].name, "maxAge");
        assert_eq!(bucket.attributes, ["selfLink"]);
        assert!(bucket.example.expect("an example").contains("port = 1024"));

        let at = |path: &str| {
            catalog.describe("demo_storage_bucket", path, Nesting::Closed).map(|found| found.subject)
        };
        assert_eq!(at("read_rule"), Ok(DescribedPart::Block));
        assert_eq!(at("readRule.maxAge"), Ok(DescribedPart::Property));
        assert_eq!(at("name.length"), Err(DescribeError::NotABlock { name: "name".to_owned() }));
    }

    #[test]
    fn a_resource_type_names_the_data_source_of_its_name() {
        let catalog = catalog();
        let data_source =
            |name| catalog.describe(name, "", Nesting::Closed).unwrap().data_source.map(Entry::familiar_name);
        assert_eq!(data_source("demo_storage_bucket").as_deref(), Some("data.demo_storage_bucket"));
        assert_eq!(data_source("data.demo_storage_bucket"), None);
    }
}
