//! Absorbs drift (changes made outside Formwork) by editing the Pkl modules of a forma, which declares the resources.

mod additions;
mod documents;
mod drafts;
mod edits;
mod syntax;
mod verify;

pub use documents::data_as_pkl;
pub use drafts::Drafts;
pub use verify::{makes_change, verify_changes};

use crate::extract::write::fragment::{Fragments, Imported, Slot};
use crate::extract::{SchemaPackage, shapes_of};
use crate::{Forma, FormaError, FormaRequest, Resource, evaluate};
use edits::{Editor, Object};
use formwork_absorb::{Absorbed, Change, Drifted, Edit, Guard, Obstacle, Source};
use formwork_core_model::{
    Expr, ExprLeaf, Json, Path, Segment, SourceFile, SourceNode, SourceRange, Span, has_mask, mask,
};
use formwork_forma_model::conceal::{blank, concealed};
use pkl_core::Evaluator;
use pkl_core::reader::file_uri;
use std::cell::OnceCell;
use std::collections::HashMap;
use syntax::{BodyMember, Syntax};
use verify::{IntendedChanges, Positions, declared};

/// A forma, with everything needed to evaluate it again.
#[derive(Clone, Copy)]
pub struct Editable<'a> {
    /// The evaluated forma.
    pub forma: &'a Forma,
    /// The request that produced it.
    pub request: FormaRequest<'a>,
    /// The evaluator that produced it.
    pub evaluator: &'a Evaluator,
    /// The drafts that the evaluator reads in place of files.
    pub drafts: &'a Drafts,
}

/// Edits a forma's modules to match the drift that a plan found. All other bytes are preserved.
///
/// No file is written: the edited modules are left in the drafts.
///
/// # Errors
/// The forma can't be evaluated a second time.
pub fn absorb<'d>(
    editable: Editable<'_>,
    drifted: &'d [Drifted],
    guard: Guard<'_>,
) -> Result<Absorbed<'d>, FormaError> {
    let changes: Vec<_> = drifted.iter().flat_map(Drifted::changes).collect();
    absorb_changes(editable, drifted, &changes, guard)
}

/// Like [`absorb()`], for some of the changes of the `drifted` resources.
///
/// # Errors
/// The forma can't be evaluated a second time.
pub fn absorb_changes<'d>(
    editable: Editable<'_>,
    drifted: &[Drifted],
    changes: &[Change<'d>],
    guard: Guard<'_>,
) -> Result<Absorbed<'d>, FormaError> {
    let Editable { forma, request, evaluator, drafts } = editable;
    drafts.set(std::iter::empty());
    // A second evaluation reveals the values that differ every time, such as random ones, so that
    // verification can ignore them.
    let (again, _) = evaluate(evaluator, &request)?;
    // The edited forma is compared before its secrets are marked, so the original must be too.
    let unmarked = forma.has_secret_variables().then(|| evaluate(evaluator, &request)).transpose()?;
    let first = unmarked.as_ref().map_or(forma, |(forma, _)| forma);
    let modules = Modules {
        editable,
        before: [declared(first), declared(&again)],
        resources: Positions::new(forma),
        parsed: forma.source_map.files.iter().map(|_| OnceCell::new()).collect(),
        imported: forma.source_map.files.iter().map(|_| OnceCell::new()).collect(),
    };
    let absorbed = formwork_absorb::absorb_changes(&modules, drifted, changes, guard);
    let files = absorbed.files.iter();
    drafts.set(files.filter_map(|file| Some((request.file_uri(&file.name)?, file.after.as_str().into()))));
    Ok(absorbed)
}

impl FormaRequest<'_> {
    /// The URI of a file, given its name in source locations; `None` for a module that is not a file.
    pub fn file_uri(&self, name: &str) -> Option<String> {
        match self.base {
            _ if name.starts_with('/') => file_uri(name.as_ref()).ok(),
            Some(base) if !name.contains(":/") => file_uri(&base.join(name)).ok(),
            _ => None,
        }
    }
}

/// The modules of a forma. Only those that are edited are parsed.
struct Modules<'a> {
    editable: Editable<'a>,
    /// The documents from two evaluations of the unedited modules.
    before: [Json; 2],
    resources: Positions<'a>,
    parsed: Vec<OnceCell<Syntax>>,
    imported: Vec<OnceCell<Imported>>,
}

impl Modules<'_> {
    /// Finds the declaration of a drifted resource, with its index in the forma.
    fn resource(&self, drifted: &Drifted) -> Option<(usize, &Resource)> {
        let index = self.resources.find(drifted)?;
        Some((index, &self.editable.forma.resources[index]))
    }

    /// The source map's node for one member of a resource, such as `Label` or `Properties`.
    fn node(&self, resource: &Drifted, part: &str) -> Option<&SourceNode> {
        let (_, resource) = self.resource(resource)?;
        self.editable.forma.source_map.node(&resource.path)?.child(&Segment::Key(part.into()))
    }

    /// Finds the member whose name or value starts at `span`; `None` if its module is not a file.
    fn site(&self, span: Span) -> Option<BodyMember<'_>> {
        self.syntax(span.file)?.site(span.start)
    }

    /// The module with a number, parsed; `None` if it is not a file.
    fn syntax(&self, number: u16) -> Option<&Syntax> {
        let file = self.files().get(usize::from(number))?;
        self.editable.request.file_uri(&file.name)?;
        Some(self.parsed[usize::from(number)].get_or_init(|| Syntax::parse(number, file.text.clone())))
    }

    /// All modules that are files.
    fn editable_modules(&self) -> Vec<&Syntax> {
        self.files().iter().zip(0..).filter_map(|(_, number)| self.syntax(number)).collect()
    }

    /// The member that sets a resource's label. The body that contains it is the resource's own.
    fn label(&self, resource: &Drifted) -> Option<BodyMember<'_>> {
        self.site(self.node(resource, "Label")?.span)
    }

    /// A writer of values that names classes through this module's imports.
    fn fragments(&self, syntax: &Syntax) -> Fragments<'_> {
        Fragments::new(self.imported[usize::from(syntax.file)].get_or_init(|| self.classes(syntax)))
    }

    /// The classes of a module's imports. Values of unknown classes are written as plain data, and
    /// verification then checks the result.
    fn classes(&self, syntax: &Syntax) -> Imported {
        let imports = syntax.imports();
        let formae = imports.keys().filter_map(|uri| uri.strip_suffix("/formae.pkl")).min();
        let formae = format!("{}/", formae.unwrap_or("@formae"));
        let uri = self.editable.request.file_uri(&self.files()[usize::from(syntax.file)].name);
        let directory = uri.unwrap_or_default().trim_end_matches(|letter| letter != '/').to_owned();
        let is_schema = |uri: &&str| !uri.starts_with("pkl:") && !uri.starts_with(&formae);
        let modules: Vec<&str> = imports.keys().map(String::as_str).filter(is_schema).collect();
        let package = SchemaPackage { directory, formae };
        let classes = shapes_of(self.editable.evaluator, &package, &modules).unwrap_or_default();
        Imported::new(classes, &package.formae, imports)
    }

    /// Edits the body that declares the resource, or removes the declaration if the object is gone.
    fn edits_of(&self, change: Change<'_>, overrides: bool) -> Result<Vec<Edit>, Obstacle> {
        if change.is_addition() {
            return self.addition(change).map(|edit| vec![edit]);
        }
        let BodyMember { syntax, body, .. } = self.label(change.resource).ok_or(Obstacle::Foreign)?;
        if change.property.is_none() {
            return syntax.removal_edits(body);
        }
        // The references in a document stay as they are.
        let is_document =
            |leaf: &Path| change.document(leaf).is_some() && self.is_formula(change.resource, leaf);
        self.ensure_plain_data(change, |leaf| change.touches(leaf) && !is_document(leaf))?;
        let node = self.node(change.resource, "Properties").ok_or(Obstacle::Foreign)?;
        let slot = Slot::Resource(&change.resource.type_name);
        let editor = Editor { modules: self, fragments: self.fragments(syntax), change, overrides };
        editor.within(&Object { path: Path::root(), node, slot, syntax, body, infers: true })
    }

    fn is_formula(&self, drifted: &Drifted, path: &Path) -> bool {
        let value = self.resource(drifted).and_then(|(_, resource)| resource.properties.at(path));
        matches!(value, Some(Expr::Leaf(ExprLeaf::Formula(..))))
    }

    /// Fails if a path selected by `counts` holds a reference, a secret or a `setOnce` value, which an edit
    /// would overwrite.
    fn ensure_plain_data(&self, change: Change<'_>, counts: impl Fn(&Path) -> bool) -> Result<(), Obstacle> {
        let (_, resource) = self.resource(change.resource).ok_or(Obstacle::Foreign)?;
        let mut found = Ok(());
        resource.properties.for_each_leaf(&mut |path, leaf| {
            if counts(path) {
                found = Err(match leaf {
                    ExprLeaf::Ref(_) | ExprLeaf::Template(_) | ExprLeaf::Formula(..) => Obstacle::Reference,
                    ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious => Obstacle::Secret,
                    ExprLeaf::Once(_) => Obstacle::SetOnce,
                });
            }
        });
        found
    }

    /// Collects the source spans of the values that the plan masks, following references to `local`
    /// properties.
    fn masked(&self, value: &Json, node: &SourceNode, spans: &mut Vec<Span>) {
        let parts: Vec<(Segment, &Json)> = match value {
            Json::Array(items) => (0..).map(Segment::Index).zip(items).collect(),
            Json::Object(members) => {
                members.iter().map(|(key, member)| (Segment::Key(key.as_str().into()), member)).collect()
            }
            _ => return,
        };
        if *value == mask() {
            let site = self.site(node.key.unwrap_or(node.span));
            let code = site.and_then(|site| Some(site.syntax.span(site.syntax.followed(site.value()?))));
            spans.push(code.map_or(node.span, |code| Span { start: code.start, end: code.end, ..node.span }));
        }
        for (part, node) in parts.iter().filter_map(|(segment, part)| Some((part, node.child(segment)?))) {
            self.masked(part, node, spans);
        }
    }
}

impl Source for Modules<'_> {
    fn files(&self) -> &[SourceFile] {
        &self.editable.forma.source_map.files
    }

    /// Masks the forma's known secrets, the lines that look secret, and the values that the plan masks.
    fn concealed(&self, drifted: &[Drifted]) -> Vec<SourceFile> {
        let mut spans = Vec::new();
        for (resource, node) in
            drifted.iter().filter_map(|resource| Some((resource, self.node(resource, "Properties")?)))
        {
            self.masked(&resource.declared, node, &mut spans);
        }
        let conceal = |(file, number): (SourceFile, u16)| {
            let mut text = file.text.to_string();
            for span in spans.iter().filter(|span| span.file == number) {
                blank(&mut text, span.start as usize..span.end as usize);
            }
            SourceFile::new(file.name, text)
        };
        concealed(self.editable.forma.redacted_source()).files.into_iter().zip(0..).map(conceal).collect()
    }

    /// The location of the changed property, or of the resource if it is gone.
    fn place(&self, change: Change<'_>) -> Option<SourceRange> {
        let (_, resource) = self.resource(change.resource)?;
        self.editable.forma.declared_at(resource, change.property.map(|property| &*property.name))
    }

    fn edits(&self, change: Change<'_>) -> Result<Vec<Edit>, Obstacle> {
        self.edits_of(change, false)
    }

    fn overriding_edits(&self, change: Change<'_>) -> Result<Vec<Edit>, Obstacle> {
        self.edits_of(change, true)
    }

    /// Evaluates the forma with the edited modules as drafts, and compares it with the original plus the changes.
    fn verify(&self, edited: &[SourceFile], changes: &[Change<'_>]) -> Result<(), Obstacle> {
        let Editable { forma, request, evaluator, drafts } = self.editable;
        let of_declared =
            changes.iter().filter_map(|change| Some((self.resource(change.resource)?.0, *change))).collect();
        let intended = IntendedChanges { forma, changes: of_declared };
        intended.ensure_removable()?;
        drafts.set(edited.iter().filter_map(|file| Some((request.file_uri(&file.name)?, file.text.clone()))));
        let evaluated = evaluate(evaluator, &request);
        drafts.set(std::iter::empty());
        let (mut result, _) = evaluated.map_err(|_| Obstacle::Invalid)?;
        additions::take_added(&mut result, changes)?;
        intended.ensure_only_intended_changes(&self.before, &result)
    }

    /// Writes the new value as a Pkl property, for a person to paste; `None` if it is removed or holds a secret.
    fn fragment(&self, change: Change<'_>) -> Option<String> {
        let key = &change.property.filter(|_| !change.is_addition())?.name;
        let wanted = change.wanted(&Path::of([key])).filter(|wanted| !has_mask(wanted))?;
        let segment = Segment::Key(key.clone());
        if let Some(label) = self.label(change.resource) {
            let fragments = self.fragments(label.syntax);
            let resource = change.resource;
            let slot = fragments.within(Slot::Resource(&resource.type_name), &resource.declared, &segment);
            if matches!(slot, Slot::Property(_))
                && let Ok(typed) = fragments.write(slot, &segment, &wanted, true)
            {
                return Some(edits::indented(&typed.member, ""));
            }
        }
        // The property's class is unknown, or cannot express the value, so write plain data.
        let nothing = Imported::new(Vec::new(), "", HashMap::new());
        let plain = Fragments::new(&nothing).write(Slot::Resource(""), &segment, &wanted, false).ok()?;
        let name = self
            .resource(change.resource)
            .and_then(|(_, resource)| resource.schema.names.get(key))
            .unwrap_or(key);
        Some(format!("{name} = {}", edits::indented(&plain.value, "")))
    }
}

#[cfg(test)]
mod tests;
