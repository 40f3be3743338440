//! Absorbs drift (changes made outside Formwork) by editing the text of a YAML or JSON template.

mod layout;
mod write;

use crate::expression::{Form, Token, expression_kind, tokens};
use crate::{Document, Limits, parse};
use formwork_absorb::{Absorbed, Change, Drifted, Edit, Guard, Obstacle, Source, Step, difference, steps};
use formwork_core_model::{
    Amendment, Children, Diagnostics, Json, Path, Segment, SourceFile, SourceNode, SourceRange, amend, same,
};
use layout::Layout;
use std::collections::HashMap;
use write::Writer;

/// Edits a template to match the drift that a plan found. All other bytes are preserved.
///
/// # Errors
/// The text is neither JSON nor YAML.
pub fn absorb<'d>(
    name: &str,
    text: &str,
    drifted: &'d [Drifted],
    guard: Guard<'_>,
) -> Result<Absorbed<'d>, Diagnostics> {
    let document = parse(name, text.as_bytes(), &Limits::default())?;
    // Spans begin after a byte order mark.
    let unmarked = text.strip_prefix('\u{feff}').unwrap_or(text);
    let layout = Layout::from_text(unmarked, &document.source.root);
    let template = Template { writer: Writer::new(unmarked), layout, document };
    let mut absorbed = formwork_absorb::absorb(&template, drifted, guard);
    // Restore the byte order mark.
    for file in &mut absorbed.files {
        file.after.insert_str(0, &text[..text.len() - unmarked.len()]);
        text.clone_into(&mut file.before);
    }
    Ok(absorbed)
}

/// The edits that amend any YAML or JSON document, in file 0.
///
/// # Errors
/// The text is invalid, or does not spell out a value that is amended.
pub fn data_edits(text: &str, amendments: &[Amendment]) -> Result<Vec<Edit>, Obstacle> {
    let document = parse("", text.as_bytes(), &Limits::default()).map_err(|_| Obstacle::Invalid)?;
    within(&Writer::new(text), amendments, &Path::root(), &Layout::from_text(text, &document.source.root))
}

/// The edits within the collection at a path.
fn within(
    writer: &Writer<'_>,
    amendments: &[Amendment],
    path: &Path,
    layout: &Layout,
) -> Result<Vec<Edit>, Obstacle> {
    let list = layout.list()?;
    let mut edits = Vec::new();
    for (segment, step) in steps(amendments, path) {
        match step {
            Step::Add(new) => edits.push(writer.added(list, segment, new)),
            Step::Replace(new) => edits.extend(writer.replaced(layout.child(segment)?.1, new)?),
            Step::Remove => edits.push(Edit::Remove(list.clone(), layout.child(segment)?.0)),
            Step::Enter => {
                let mut path = path.clone();
                path.push(segment.clone());
                edits.extend(within(writer, amendments, &path, layout.child(segment)?.1)?);
            }
        }
    }
    Ok(edits)
}

impl Document {
    /// Where a resource, or a property of it, is declared; `None` if the resource is not.
    pub fn declared_at(&self, label: &str, property: Option<&str>) -> Option<SourceRange> {
        let resource = Path::of(["resources", label]);
        resource.get(&self.value)?;
        self.source.key_place(&property.map_or(resource, |name| properties_of(label).key(name)))
    }
}

/// The path of a resource's properties in the template.
fn properties_of(label: &str) -> Path {
    Path::of(["resources", label, "properties"])
}

/// A parsed template that edits can be made for.
struct Template<'t> {
    document: Document,
    layout: Layout,
    writer: Writer<'t>,
}

impl Template<'_> {
    /// The reason why an expression must not be overwritten.
    fn obstacle(&self, form: Form<'_>) -> Obstacle {
        let is_parameter = |name: &&str| self.document.value["parameters"].get(name).is_some();
        match form {
            Form::Param(_) => Obstacle::Parameter,
            Form::Sub(_) if names(form).iter().any(is_parameter) => Obstacle::Parameter,
            _ if names(form).is_empty() => Obstacle::Computed,
            _ => Obstacle::Reference,
        }
    }
}

impl Source for Template<'_> {
    fn files(&self) -> &[SourceFile] {
        &self.document.source.files
    }

    /// Masks every value that the plan does not show, because only the server knows which properties are secret.
    fn concealed(&self, drifted: &[Drifted]) -> Vec<SourceFile> {
        let resource =
            |item: &Drifted| serde_json::json!({ "type": item.type_name, "properties": item.declared });
        let resources: HashMap<_, _> = drifted.iter().map(|item| (&item.label, resource(item))).collect();
        let public = serde_json::json!({ "resources": resources });
        let conceal = |file: &SourceFile| {
            let mut bytes = file.text.as_bytes().to_vec();
            blank(&mut bytes, &self.document.source.root, &self.document.value, &public);
            SourceFile::new(file.name.clone(), String::from_utf8_lossy(&bytes))
        };
        self.files().iter().map(conceal).collect()
    }

    /// The location of the changed property, or of the resource if it is gone.
    fn place(&self, change: Change<'_>) -> Option<SourceRange> {
        self.document.declared_at(&change.resource.label, change.property.map(|property| &*property.name))
    }

    /// Edits the resource's properties, or removes the resource if it is gone. An expression is never overwritten.
    fn edits(&self, change: Change<'_>) -> Result<Vec<Edit>, Obstacle> {
        let label = change.resource.label.as_str();
        let key = |name: &str| Segment::Key(name.into());
        let (_, resources) = self.layout.child(&key("resources"))?;
        let (index, resource) = resources.child(&key(label))?;
        if change.property.is_none() {
            return Ok(vec![Edit::Remove(resources.list()?.clone(), index)]);
        }
        let written = &self.document.value["resources"][label]["properties"];
        match expressions(written, &Path::root()).into_iter().find(|(path, _)| change.touches(path)) {
            Some((_, form)) => Err(self.obstacle(form)),
            None => within(
                &self.writer,
                change.amendments(),
                &Path::root(),
                resource.child(&key("properties"))?.1,
            ),
        }
    }

    /// Parses the edited text, and compares it with the original value plus the changes.
    fn verify(&self, edited: &[SourceFile], changes: &[Change<'_>]) -> Result<(), Obstacle> {
        let [file] = edited else { return Err(Obstacle::Ineffective) };
        let expected = expected(&self.document.value, changes)?;
        let found = parse(&file.name, file.text.as_bytes(), &Limits::default());
        let found = found.map_err(|_| Obstacle::Invalid)?;
        let Some(path) = difference([&expected, &expected], &found.value) else { return Ok(()) };
        let is_meant = |change: &Change<'_>| {
            let properties = properties_of(&change.resource.label);
            change.property.is_some_and(|property| properties.key(property.name.clone()).contains(&path))
        };
        Err(if changes.iter().any(is_meant) {
            Obstacle::Ineffective
        } else {
            Obstacle::Shared(path.to_string())
        })
    }

    /// Writes the property's new value in the template's syntax, for a person to paste; `None` if it is removed.
    fn fragment(&self, change: Change<'_>) -> Option<String> {
        let name = &change.property?.name;
        Some(self.writer.fragment(name, &change.wanted(&Path::of([name]))?))
    }
}

/// The template's value after the changes.
fn expected(template: &Json, changes: &[Change<'_>]) -> Result<Json, Obstacle> {
    let mut expected = template.clone();
    let mut gone = Vec::new();
    for change in changes {
        let label = change.resource.label.as_str();
        if change.property.is_none() {
            gone.push(label);
        } else if let Some(properties) = properties_of(label).get_mut(&mut expected) {
            let before = expressions(properties, &Path::root()).len();
            amend(properties, change.amendments());
            // Write access to an object must not allow injecting an expression into the template.
            if expressions(properties, &Path::root()).len() != before {
                return Err(Obstacle::Unwritable("it would be read as an expression".to_owned()));
            }
        }
    }
    if let Some(Json::Object(resources)) = expected.get_mut("resources") {
        resources.retain(|label, _| !gone.contains(&label.as_str()));
    }
    referrer(&expected, &gone).map_or(Ok(expected), |path| Err(Obstacle::Referenced(path.to_string())))
}

/// The first place of a template that names one of some resources.
fn referrer(template: &Json, labels: &[&str]) -> Option<Path> {
    let refers = |form: Form<'_>| names(form).iter().any(|name| labels.contains(name));
    let expression = expressions(template, &Path::root()).into_iter().find(|(_, form)| refers(*form));
    expression.map(|(path, _)| path).or_else(|| {
        let (label, _) = template["resources"].as_object()?.iter().find(|(_, resource)| {
            let named = resource["depends_on"].as_array().into_iter().flatten().chain([&resource["target"]]);
            named.filter_map(Json::as_str).any(|name| labels.contains(&name))
        })?;
        Some(Path::of(["resources", label]))
    })
}

/// The names in an expression that may be those of resources.
fn names(form: Form<'_>) -> Vec<&str> {
    let name = |token| if let Token::Name(name) = token { Some(name) } else { None };
    let whole = match form {
        Form::Ref(name) | Form::RefAttr(name) => vec![name],
        Form::Sub(text) => tokens(text).into_iter().filter_map(name).collect(),
        _ => Vec::new(),
    };
    whole.into_iter().filter_map(|name| name.split('.').next()).collect()
}

/// The expressions in a value, with their paths.
fn expressions<'v>(value: &'v Json, path: &Path) -> Vec<(Path, Form<'v>)> {
    match (Form::from_value(value), value) {
        (Form::Data, Json::Object(members)) => {
            members.iter().flat_map(|(key, member)| expressions(member, &path.key(key.as_str()))).collect()
        }
        (Form::Data, Json::Array(items)) => {
            items.iter().enumerate().flat_map(|(index, item)| expressions(item, &path.index(index))).collect()
        }
        (Form::Data | Form::Plain, _) => Vec::new(),
        (form, _) => vec![(path.clone(), form)],
    }
}

/// Masks the scalars of a value that `public` does not have.
fn blank(text: &mut [u8], node: &SourceNode, value: &Json, public: &Json) {
    if same(value, public) || expression_kind(value).is_some_and(|kind| kind != "sub" || public.is_string()) {
        return;
    }
    match &node.children {
        Children::Object(members) => {
            for (key, member) in members {
                blank(text, member, &value[&**key], &public[&**key]);
            }
        }
        Children::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                blank(text, item, &value[index], &public[index]);
            }
        }
        Children::None => {
            let bytes = text.get_mut(node.span.start as usize..node.span.end as usize).unwrap_or_default();
            bytes.iter_mut().filter(|byte| !byte.is_ascii_whitespace()).for_each(|byte| *byte = b'*');
        }
    }
}

#[cfg(test)]
mod tests;
