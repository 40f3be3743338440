//! Absorbs the drift of a value that comes from a variable, by editing a variable file that no other environment has.

use super::Absorber;
use super::guesses::guesses;
use super::variable_file::VariableFile;
use crate::forma::host::FormaHost;
use crate::forma::load::assignments_from;
use crate::project_file::Project;
use crate::settings::Assignment;
use formwork_absorb::{Change, Drifted, Edit, Obstacle, Source};
use formwork_core_model::{
    Amendment, DriftedProperty, Json, Segment, SourceFile, SourceRange, amend, as_text,
};
use formwork_forma::{Forma, makes_change, verify_changes};
use pkl_core::reader::file_path;
use std::cell::{Cell, OnceCell};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The most guesses that are evaluated.
const MAX_GUESSES: usize = 64;

/// The variable files of a command, as a source to edit.
pub(super) struct VariableFiles<'a> {
    of: Absorber<'a>,
    paths: Vec<PathBuf>,
    files: Vec<VariableFile>,
    sources: Vec<SourceFile>,
    /// The values of the variables that are not secret, by name.
    values: Json,
    /// Two evaluations without edits, which differ in their random values.
    before: OnceCell<Option<[Forma; 2]>>,
    guessed: Cell<usize>,
}

impl<'a> VariableFiles<'a> {
    pub(super) fn read(of: Absorber<'a>) -> Self {
        let context = of.host.context();
        let paths = context.var_files(of.input.var_files);
        let files: Vec<_> = paths.iter().filter_map(|path| VariableFile::read(context, path)).collect();
        let is_complete = files.len() == paths.len();
        let public =
            of.forma.properties.iter().filter(|(_, property)| is_complete && property["Sensitive"] != true);
        let values = public
            .map(|(name, property)| (property["Flag"].as_str().unwrap_or(name), property["Value"].clone()))
            .collect();
        let sources = files.iter().map(|file| file.source.clone()).collect();
        Self { of, paths, files, sources, values, before: OnceCell::new(), guessed: Cell::new(0) }
    }

    /// Evaluates the forma with edited files, and with another value for one variable. `None` if that fails.
    fn evaluate(&self, drafts: &[SourceFile], other: Option<(&str, &Json)>) -> Option<Forma> {
        let Absorber { host, forma, input, .. } = self.of;
        let mut given =
            assignments_from(host.context(), forma, &self.paths, input.properties, drafts).ok()?;
        if let Some((name, value)) = other {
            given.retain(|assignment| assignment.name != name);
            if !value.is_null() {
                given.push(Assignment { name: name.to_owned(), value: Some(as_text(value)) });
            }
        }
        FormaHost::new(host.context(), input.file, &given, input.command, input.mode)
            .ok()?
            .evaluate_drafts(Vec::new())
    }

    fn before(&self) -> Option<&[Forma; 2]> {
        self.before.get_or_init(|| Some([self.evaluate(&[], None)?, self.evaluate(&[], None)?])).as_ref()
    }

    /// A variable's value after amendments whose paths start with its name.
    fn amended(&self, name: &str, amendments: &[Amendment]) -> Json {
        let mut values = self.values.clone();
        amend(&mut values, amendments);
        values[name].take()
    }

    /// The variable, with its amendment, that causes one amendment of a change.
    fn cause_of(&self, change: Change<'_>, wanted: &Amendment) -> Option<(Arc<str>, Amendment)> {
        let property = DriftedProperty { amendments: vec![wanted.clone()], ..change.property?.clone() };
        let part = Change { resource: change.resource, property: Some(&property) };
        let mut all = guesses(&self.values, &change.resource.declared, wanted);
        if let Some(document) = change.document(&wanted.path) {
            all.extend(guesses(&self.values, &document.declared, document.amendments.first()?));
        }
        all.into_iter().take(MAX_GUESSES - self.guessed.get()).find_map(|guess| {
            let Segment::Key(name) = guess.path.segments().first()?.clone() else { return None };
            self.guessed.set(self.guessed.get() + 1);
            let edited =
                self.evaluate(&[], Some((&name, &self.amended(&name, std::slice::from_ref(&guess)))))?;
            makes_change(self.of.forma, &edited, part).then_some((name, guess))
        })
    }

    /// The number of the file that is to have a variable: the last one that sets it if that is the environment's own, or
    /// else the next own one. A flag would override them all.
    fn file_for(&self, name: &str) -> Option<u16> {
        let setting = self.files.iter().rposition(|file| file.key_of(name).is_some());
        let is_flag = self.of.input.properties.iter().any(|flag| flag.name == name);
        // A file would override the environment variable from now on.
        let is_from_process =
            setting.is_none() && self.of.host.variables().contains_key(&format!("prop:{name}"));
        if is_flag || is_from_process {
            return None;
        }
        (setting.unwrap_or(0)..self.files.len()).find(|number| self.is_own(*number))?.try_into().ok()
    }

    /// Whether no other environment reads a file.
    fn is_own(&self, number: usize) -> bool {
        let path = &self.paths[number];
        let project = self.of.host.context().project().ok().flatten();
        let others = project.map_or_default(Project::other_environments);
        if others.iter().flat_map(Project::var_files).any(|other| self.includes(other, path)) {
            return false;
        }
        let neighbours = self.of.neighbours.of_own_file();
        if project.is_some_and(|project| project.var_files().contains(path)) || neighbours.is_empty() {
            return true;
        }
        // Nothing records the flags of the other stacks. A file whose name or values tell this stack from them is not theirs.
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let mut words = self.files[number].texts().chain([&*stem]);
        words.any(|word| {
            self.of.forma.stacks.iter().any(|stack| stack.label.contains(word))
                && neighbours.iter().all(|label| !label.contains(word))
        })
    }

    /// Whether a variable file is another, or a Pkl module that imports it.
    fn includes(&self, file: &Path, other: &Path) -> bool {
        let (Ok(file), Ok(other)) = (file.canonicalize(), other.canonicalize()) else { return false };
        let is_pkl = file.extension().is_some_and(|extension| extension == "pkl");
        let has_other = |uris: Vec<String>| uris.iter().any(|uri| file_path(uri).as_ref() == Some(&other));
        file == other || is_pkl && self.of.host.imports_of(&file).is_none_or(has_other)
    }

    /// The obstacle of a variable that the user must set. That is advised only if nothing else would change.
    fn left_to_user(&self, change: Change<'_>, name: &str, value: &Json) -> Obstacle {
        match self.check(self.evaluate(&[], Some((name, value))), &[change]) {
            Ok(()) if value.is_null() => Obstacle::Parameter,
            Ok(()) => Obstacle::Variable { name: name.to_owned(), value: as_text(value) },
            Err(obstacle) => obstacle,
        }
    }

    fn check(&self, edited: Option<Forma>, changes: &[Change<'_>]) -> Result<(), Obstacle> {
        let (before, edited) = self.before().zip(edited).ok_or(Obstacle::Parameter)?;
        verify_changes(before, &edited, changes)?;
        let readers = self.of.neighbours.changed_readers(before, &edited);
        readers.first().map_or(Ok(()), |reader| Err(Obstacle::Shared(reader.clone())))
    }
}

impl Source for VariableFiles<'_> {
    fn files(&self) -> &[SourceFile] {
        &self.sources
    }

    fn concealed(&self, _: &[Drifted]) -> Vec<SourceFile> {
        let public: Vec<String> =
            self.values.as_object().into_iter().flatten().map(|(name, _)| name.clone()).collect();
        self.files.iter().map(|file| file.concealed(&public)).collect()
    }

    fn place(&self, Change { resource: drifted, property }: Change<'_>) -> Option<SourceRange> {
        let resource = self.of.forma.resources.iter().find(|resource| {
            drifted.is(&resource.stack, resource.type_name.as_str(), resource.label.as_str())
        })?;
        self.of.forma.declared_at(resource, Some(&property?.name))
    }

    /// Fails with `Computed` unless variables cause the whole change.
    fn edits(&self, change: Change<'_>) -> Result<Vec<Edit>, Obstacle> {
        if change.is_addition() {
            return Err(Obstacle::Computed);
        }
        let mut causes: BTreeMap<Arc<str>, Vec<Amendment>> = BTreeMap::new();
        for wanted in &change.property.ok_or(Obstacle::Computed)?.amendments {
            let (name, amendment) = self.cause_of(change, wanted).ok_or(Obstacle::Computed)?;
            causes.entry(name).or_default().push(amendment);
        }
        let mut edits = Vec::new();
        for (name, amendments) in causes {
            let value = self.amended(&name, &amendments);
            let number = self.file_for(&name).ok_or_else(|| self.left_to_user(change, &name, &value))?;
            if let Some(other) = self.of.neighbours.naming(self.of.host, &name) {
                return Err(Obstacle::Shared(other.to_owned()));
            }
            let of_file = self.files[usize::from(number)].edits(&name, &value, &amendments)?;
            edits.extend(of_file.into_iter().map(|edit| edit.in_file(number)));
        }
        Ok(edits)
    }

    fn verify(&self, edited: &[SourceFile], changes: &[Change<'_>]) -> Result<(), Obstacle> {
        self.check(self.evaluate(edited, None), changes)?;
        let other = self.of.neighbours.changed_by_variables(self.of.host.context(), &self.of.input, edited);
        other.map_or(Ok(()), |stack| Err(Obstacle::Shared(stack.to_owned())))
    }

    /// The modules are tried next, and write the fragment.
    fn fragment(&self, _: Change<'_>) -> Option<String> {
        None
    }
}
