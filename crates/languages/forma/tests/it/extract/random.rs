//! Round trips of random values of random schemas.
//!
//! `FORMWORK_SCHEMAS=10000` tries that many resource types; `FORMWORK_SEED` is that of the first package.

use super::schemas;
use super::world::{evaluator, lowered, resource};
use formwork_forma::extract::write::{
    ExtractRequest, FoundResource, ImportIds, PackageShapes, SecretsAs, Split, write,
};
use formwork_forma::extract::{SchemaPackage, shapes};
use formwork_forma::versions::Narrowing;
use formwork_sim::Chance;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;

const TYPES_OF_A_PACKAGE: u64 = 10;
const VALUES_OF_A_TYPE: usize = 3;

/// Property names. There are few, so that the classes of a union are alike, and they collide with other names
/// in the generated text.
const NAMES: [&str; 10] = ["a", "b", "c", "main", "place", "random", "class", "x-y", "größe", "default"];

/// Pieces of labels, keys and strings.
const PIECES: [&str; 12] =
    [".", "a.b/c", " ", "\"", "\\(a)", "\n", "`", "0", "_", "forma", "Listing", "length"];

enum Type {
    Text,
    Literal(&'static str),
    Int,
    Float,
    Boolean,
    Any,
    Dynamic,
    Collection(&'static str, Box<Self>),
    Keyed(&'static str, Box<Self>),
    Class(usize, Vec<Field>),
    Union(Vec<Self>),
}

struct Field {
    name: &'static str,
    /// Its key on the wire.
    key: String,
    takes: Type,
    is_optional: bool,
    /// Only values that are spelt the same in JSON and Pkl.
    default: Option<Json>,
}

impl Type {
    fn text(&self) -> String {
        match self {
            Self::Text => "String".to_owned(),
            Self::Literal(text) => format!("\"{text}\""),
            Self::Int => "Int".to_owned(),
            Self::Float => "Float".to_owned(),
            Self::Boolean => "Boolean".to_owned(),
            Self::Any => "Any".to_owned(),
            Self::Dynamic => "Dynamic".to_owned(),
            Self::Collection(class, element) => format!("{class}<{}>", element.text()),
            Self::Keyed(class, element) => format!("{class}<String, {}>", element.text()),
            Self::Class(number, _) => format!("C{number}"),
            Self::Union(members) => {
                format!("({})", members.iter().map(Self::text).collect::<Vec<_>>().join(" | "))
            }
        }
    }
}

/// Generates one package.
struct Maker {
    chance: Chance,
    classes: Vec<String>,
}

impl Maker {
    fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.chance.index(all.len())]
    }

    fn any_type(&mut self, depth: u8) -> Type {
        match self.chance.below(if depth == 0 { 7 } else { 20 }) {
            0 | 1 => Type::Text,
            2 => Type::Literal(self.one_of(&NAMES)),
            3 => Type::Int,
            4 => Type::Float,
            5 => Type::Boolean,
            6 if self.chance.happens(500) => Type::Any,
            6 => Type::Dynamic,
            7..=9 => Type::Collection(
                self.one_of(&["Listing", "Listing", "List"]),
                self.any_type(depth - 1).into(),
            ),
            10 => Type::Collection("Set", Type::Text.into()),
            11 | 12 => {
                Type::Keyed(self.one_of(&["Mapping", "Mapping", "Map"]), self.any_type(depth - 1).into())
            }
            13..=15 => self.class(None, depth - 1),
            _ => Type::Union((0..2 + self.chance.below(2)).map(|_| self.any_type(depth - 1)).collect()),
        }
    }

    /// Declares a class, either of a resource type or of nested objects.
    fn class(&mut self, type_name: Option<&str>, depth: u8) -> Type {
        let names: BTreeSet<_> = (0..=self.chance.below(4)).map(|_| self.one_of(&NAMES)).collect();
        let fields: Vec<Field> = names.into_iter().map(|name| self.field(name, depth)).collect();
        let number = self.classes.len();
        let mut text = match type_name {
            Some(name) => format!(
                "@formae.ResourceHint {{ type = \"{name}\"; identifier = \"id\" }}\n\
                 class C{number} extends formae.Resource {{\n"
            ),
            None => format!("class C{number} extends formae.SubResource {{\n"),
        };
        for Field { name, key, takes, is_optional, default } in &fields {
            let takes = takes.text();
            let optional = if *is_optional { "?" } else { "" };
            let default = default.as_ref().map_or_default(|value| format!(" = {value}"));
            _ = writeln!(text, "  @formae.FieldHint {{ outputField = \"{key}\" }}");
            _ = writeln!(text, "  `{name}`: {takes}{optional}{default}");
        }
        self.classes.push(text + "}\n");
        Type::Class(number, fields)
    }

    fn field(&mut self, name: &'static str, depth: u8) -> Field {
        let takes = self.any_type(depth);
        let default = match takes {
            Type::Text => Some(json!("a")),
            Type::Int => Some(json!(0)),
            Type::Boolean => Some(json!(true)),
            _ => None,
        };
        let key = if self.chance.happens(200) { name.to_uppercase() } else { name.to_owned() };
        Field {
            name,
            key,
            takes,
            is_optional: self.chance.happens(600),
            default: if default.is_some() && self.chance.happens(400) { default } else { None },
        }
    }

    /// Any Unicode but the two separators that frame references.
    fn text(&mut self) -> String {
        let pieces = (0..self.one_of(&[0, 1, 1, 1, 2, 4])).map(|_| match self.chance.below(3) {
            0 => self.one_of(&NAMES).to_owned(),
            1 => self.one_of(&PIECES).to_owned(),
            _ => {
                let end = self.one_of(&[0x100, 0x3000, 0x1_0000, 0x11_0000]);
                let letter = char::from_u32(u32::try_from(self.chance.below(end)).unwrap());
                letter.filter(|letter| !matches!(letter, '\u{1e}' | '\u{1f}')).into_iter().collect()
            }
        });
        pieces.collect()
    }

    fn value(&mut self, of: &Type) -> Json {
        let some = 0..self.chance.below(4);
        match of {
            Type::Text => self.text().into(),
            Type::Literal(text) => json!(text),
            Type::Int => json!(self.one_of(&[0, 1, -1, 443, i64::MIN, i64::MAX])),
            Type::Float => json!(self.one_of(&[0.0, 2.0, -0.5, 1e21, 5e-324, f64::MAX])),
            Type::Boolean => self.chance.happens(500).into(),
            Type::Any => {
                let listing = Type::Collection("Listing", Type::Any.into());
                let all = vec![Type::Text, Type::Int, Type::Float, Type::Boolean, Type::Dynamic, listing];
                self.value(&Type::Union(all))
            }
            Type::Dynamic => some.map(|_| (self.text(), self.value(&Type::Any))).collect(),
            Type::Collection("Set", _) => json!(some.map(|_| self.text()).collect::<BTreeSet<_>>()),
            Type::Collection(_, element) => some.map(|_| self.value(element)).collect(),
            Type::Keyed(_, element) => some.map(|_| (self.text(), self.value(element))).collect(),
            Type::Class(_, fields) => {
                let set: Vec<_> =
                    fields.iter().filter(|field| !field.is_optional || self.chance.happens(700)).collect();
                set.into_iter().map(|field| (field.key.clone(), self.value(&field.takes))).collect()
            }
            Type::Union(members) => {
                let member = &members[self.chance.index(members.len())];
                self.value(member)
            }
        }
    }

    /// Declares a resource type, and returns resources of it.
    fn resources(&mut self, type_name: &str) -> Vec<FoundResource> {
        let class = self.class(Some(type_name), 4);
        let mut labels = BTreeSet::new();
        while labels.len() < VALUES_OF_A_TYPE {
            labels.extend(Some(self.text()).filter(|label| !label.is_empty()));
        }
        labels.iter().map(|label| resource(label, type_name, self.value(&class))).collect()
    }
}

fn package_comes_back(seed: u64) {
    let mut maker = Maker { chance: Chance::new(seed), classes: Vec::new() };
    let resources: Vec<_> = (0..TYPES_OF_A_PACKAGE)
        .flat_map(|index| maker.resources(&format!("ANY::Random::T{index}")))
        .collect();
    let root = tempfile::tempdir().unwrap();
    let formae = schemas::formae();
    let schema = format!("import \"{formae}formae.pkl\"\n\n{}", maker.classes.concat());
    println!("FORMWORK_SEED={seed}");
    fs::write(root.path().join("random.pkl"), &schema).unwrap();
    let package = SchemaPackage { directory: format!("file://{}/", root.path().display()), formae };
    let classes = shapes(&evaluator(&[]), &package, &Narrowing::none()).expect(&schema);
    let written = write(&ExtractRequest {
        packages: &[PackageShapes { name: "any".to_owned(), prefix: package.directory, classes }],
        formae: &package.formae,
        stacks: &[],
        targets: &[],
        policies: &[],
        resources: &resources,
        new_stack: "main",
        secrets: SecretsAs::Asked,
        split: maker.one_of(&[Split::None, Split::None, Split::Stack, Split::Type]),
        import_ids: ImportIds::Never,
    });
    assert_eq!(written.reports, [], "{schema}");
    for file in &written.files {
        let path = root.path().join(&file.path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, &file.text).unwrap();
    }
    let forma = lowered(&root.path().join("main.pkl"), &[]);
    assert_eq!(forma.resources.len(), resources.len());
    for (was, is) in resources.iter().zip(&forma.resources) {
        assert_eq!((&was.type_name, &was.label), (&is.type_name, &is.label));
        let name = &was.type_name;
        let was = was.properties.as_plain().unwrap();
        let is = is.properties.as_plain().unwrap();
        assert!(formwork_core_model::same(was, is), "{name} {was}\nis read as {is}\nby\n{schema}");
    }
}

#[test]
fn random_schemas_and_values_come_back() {
    let number = |name, usual: u64| std::env::var(name).map_or(usual, |text| text.parse().unwrap());
    let first = number("FORMWORK_SEED", 1);
    (first..first + number("FORMWORK_SCHEMAS", 50).div_ceil(TYPES_OF_A_PACKAGE)).for_each(package_comes_back);
}
