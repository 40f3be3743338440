//! Generates the Pkl module of a resource type or data source: its class, its nested classes, and the class of
//! references to it (its resolvable).

use super::REFERENCES;
use super::model::{BASE_CLASSES, Classes, Member, Output, OutputKind, Presence, Secrecy, Shape};
use super::syntax::{doc_comment, identifier, string};
use crate::naming::{TypeKind, TypeNames};
use std::fmt::Write as _;

/// The source of a type's module.
pub(super) fn module(plugin: &str, names: &TypeNames, classes: &Classes, discoverable: bool) -> String {
    let class = names.class();
    let mut writer = Writer { source: String::new(), classes, hidden_base_class: class, allows_null: false };
    let path = names.module.trim_end_matches(".pkl").split('/');
    let module: Vec<_> = std::iter::once(plugin).chain(path).map(identifier).collect();
    let kind = if names.kind == TypeKind::Resource { "resource type" } else { "data source" };
    doc_comment(&mut writer.source, "", &format!("The {kind} `{}`.", names.provider_type));
    let base = if BASE_CLASSES.contains(&class) { "import \"pkl:base\"\n\n" } else { "" };
    let _ = writeln!(
        writer.source,
        "module {}\n\n{base}import \"@formae/formae.pkl\"\n\nimport \"../{REFERENCES}\" as _references",
        module.join(".")
    );
    writer.resource(names, discoverable);
    writer.nested_classes();
    writer.resolvable(names);
    writer.source
}

/// Writes the classes of a module.
pub(super) struct Writer<'a> {
    pub(super) source: String,
    pub(super) classes: &'a Classes,
    /// A class of the module that may have the name of a base class, as that of `random_string` has.
    pub(super) hidden_base_class: &'a str,
    /// Whether required attributes and the elements of collections can be null, as in a module's inputs.
    pub(super) allows_null: bool,
}

impl Writer<'_> {
    /// Writes the class of the resource type or data source itself.
    fn resource(&mut self, names: &TypeNames, discoverable: bool) {
        let class = names.class();
        let classes = self.classes;
        self.source.push('\n');
        self.heading("", &classes.doc, classes.is_deprecated.then_some(""));
        let _ = writeln!(self.source, "@formae.ResourceHint {{\n  type = {}", string(&names.type_name));
        let _ = writeln!(self.source, "  identifier = \"$.id\"\n  discoverable = {discoverable}");
        if !classes.lists_nested_fields() {
            self.source.push_str("  listsNestedFields = false\n");
        }
        let _ = writeln!(
            self.source,
            "}}\nclass {class} extends formae.Resource {{\n  /// A reference to this resource.\n  \
             hidden res: {class}Resolvable =\n    let (_self = this) new {{ label = _self.label; stack = _self.stack?.label }}"
        );
        for member in &classes.members {
            self.source.push('\n');
            self.property(member, true);
        }
        self.source.push_str("}\n");
    }

    /// Writes the classes of nested objects.
    pub(super) fn nested_classes(&mut self) {
        for class in &self.classes.nested {
            let _ =
                writeln!(self.source, "\nclass {} extends formae.SubResource {{", identifier(&class.name));
            for (index, member) in class.members.iter().enumerate() {
                self.source.push_str(if index == 0 { "" } else { "\n" });
                self.property(member, false);
            }
            if self.allows_null {
                self.required_names(&class.members);
            }
            self.source.push_str("}\n");
        }
    }

    /// Lists the attributes that must be set, and are sent even if they are null.
    fn required_names(&mut self, members: &[Member]) {
        let required = members.iter().filter(|member| member.presence == Presence::Required);
        let pairs: Vec<String> =
            required.map(|member| format!("{}, {}", string(&member.key), string(&member.name))).collect();
        if !pairs.is_empty() {
            let _ = writeln!(self.source, "\n  hidden _required = Map({})", pairs.join(", "));
        }
    }

    fn rejects_null(&self, member: &Member) -> bool {
        member.presence == Presence::Required && !self.allows_null
    }

    /// Writes a property with its doc comment and its hint. With `needs_hint` an empty hint is written too, since a
    /// resource sends only the properties that have one.
    fn property(&mut self, member: &Member, needs_hint: bool) {
        self.heading("  ", &member.doc, member.deprecation.as_deref());
        let flags = [
            ("required", self.rejects_null(member) && !is_scalar(&member.shape)),
            ("hasProviderDefault", member.presence == Presence::Defaulted),
            ("opaque", member.secrecy != Secrecy::Plain && member.shape != Shape::String),
            ("writeOnly", member.secrecy == Secrecy::WriteOnly),
        ];
        let mut hints = Vec::new();
        if member.key != member.name {
            hints.push(format!("outputField = {}", string(&member.key)));
        }
        hints.extend(flags.iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| format!("{flag} = true")));
        hints.extend(member.shape.update_method().map(|method| format!("updateMethod = \"{method}\"")));
        if !hints.is_empty() {
            let _ = writeln!(self.source, "  @formae.FieldHint {{ {} }}", hints.join("; "));
        } else if needs_hint {
            self.source.push_str("  @formae.FieldHint\n");
        }
        let has_plain_null = is_scalar(&member.shape) || member.shape == Shape::Any;
        let is_marked = self.allows_null && member.presence == Presence::Required && has_plain_null;
        let default = if is_marked { " = _unset" } else { "" };
        let _ =
            writeln!(self.source, "  {}: {}{default}", identifier(&member.name), self.property_type(member));
    }

    /// The doc comment and the deprecation of a declaration.
    pub(super) fn heading(&mut self, indent: &str, doc: &str, deprecation: Option<&str>) {
        doc_comment(&mut self.source, indent, doc);
        if let Some(message) = deprecation {
            let body = if message.is_empty() {
                String::new()
            } else {
                format!(" {{ message = {} }}", string(message))
            };
            let _ = writeln!(self.source, "{indent}@{}{body}", self.base("Deprecated"));
        }
    }

    /// The Pkl type of a property. Only a required scalar is not nullable: Pkl would give a forgotten collection or
    /// object an empty default.
    pub(super) fn property_type(&self, member: &Member) -> String {
        let mut alternatives = self.alternatives(&member.shape, member.secrecy != Secrecy::Plain);
        if member.takes_reference && !is_scalar(&member.shape) && member.shape != Shape::Any {
            // The default alternative is the one that `name { … }` amends.
            alternatives = format!("*{alternatives} | formae.Resolvable");
        }
        if self.rejects_null(member) && is_scalar(&member.shape) {
            alternatives
        } else if member.takes_reference && member.shape != Shape::Any || is_scalar(&member.shape) {
            format!("({alternatives})?")
        } else {
            alternatives + "?"
        }
    }

    /// The Pkl type for a shape: for a scalar, its union with the classes that may stand for it, such as references.
    fn alternatives(&self, shape: &Shape, is_secret: bool) -> String {
        match shape {
            Shape::String => {
                let value = if is_secret { "SecretValue" } else { "Value" };
                format!("{} | formae.{value} | formae.Embedded | formae.Resolvable", self.base("String"))
            }
            Shape::Number => format!("{} | formae.Resolvable", self.base("Number")),
            Shape::Bool => format!("{} | formae.Resolvable", self.base("Boolean")),
            Shape::Any => self.base("Any"),
            Shape::Reference => "formae.Dependency".to_owned(),
            Shape::List(element) | Shape::Set(element) => {
                format!("{}<{}>", self.base("Listing"), self.element_type(element, is_secret))
            }
            Shape::Map(element) => {
                let element = self.element_type(element, is_secret);
                format!("{}<{}, {element}>", self.base("Mapping"), self.base("String"))
            }
            Shape::Object(index) => identifier(&self.classes.nested[*index].name).into_owned(),
        }
    }

    /// The Pkl type of a collection's elements, which is nullable if `allows_null`.
    fn element_type(&self, shape: &Shape, is_secret: bool) -> String {
        let alternatives = self.alternatives(shape, is_secret);
        if !self.allows_null || *shape == Shape::Any {
            alternatives
        } else if is_scalar(shape) {
            format!("({alternatives})?")
        } else {
            alternatives + "?"
        }
    }

    /// The name of a class of Pkl's base module, qualified if the generated class hides it.
    fn base(&self, class: &str) -> String {
        if class == self.hidden_base_class { format!("base.{class}") } else { class.to_owned() }
    }

    /// Writes the class of references to the type, with a property for each attribute.
    fn resolvable(&mut self, names: &TypeNames) {
        let class = format!("{}Resolvable", names.class());
        let _ = writeln!(
            self.source,
            "\n/// A reference to a [{}].\nclass {class} extends formae.Resolvable {{\n  hidden type = {}",
            names.class(),
            string(&names.type_name)
        );
        for Output { key, name, doc, kind, is_sensitive } in &self.classes.outputs {
            self.source.push_str(if doc.is_empty() { "" } else { "\n" });
            doc_comment(&mut self.source, "  ", doc);
            let name = identifier(name);
            let key = string(key);
            let (class, function) = match kind {
                OutputKind::Scalar if *is_sensitive => ("SecretValue", "secret"),
                OutputKind::Scalar => {
                    let _ = writeln!(self.source, "  hidden {name}: {class} = (this) {{ property = {key} }}");
                    continue;
                }
                OutputKind::Listing => ("Listing", "listing"),
                OutputKind::Mapping => ("Mapping", "mapping"),
            };
            let mut value = format!("_references.{function}(this, {key})");
            if *is_sensitive && *kind != OutputKind::Scalar {
                value = format!("({value}) {{ visibility = \"Opaque\" }}");
            }
            let _ = writeln!(self.source, "  hidden {name}: formae.{class}Resolvable = {value}");
        }
        self.source.push_str("}\n");
    }
}

fn is_scalar(shape: &Shape) -> bool {
    matches!(shape, Shape::String | Shape::Number | Shape::Bool)
}
