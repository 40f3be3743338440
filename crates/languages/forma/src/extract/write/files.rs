//! Assigns the declarations of an extract to files, chooses their names in each file, and prints and formats the text.

use super::aliases::aliases;
use super::declare::{Declaration, Kind};
use super::names::{RESERVED, free, from_label, numbered};
use super::print::{Printer, quoted};
use super::resources::report_on;
use super::symbols::{Import, SymbolKind, Symbols};
use super::tree::{Code, MemberKind, Symbol, names_in};
use super::{ExtractRequest, ExtractedFile, Loss, Report, Split};
use crate::versions::Narrowing;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The main file, which either declares everything or spreads the other files' declarations.
const MAIN: &str = "main.pkl";
/// The file with the stacks, targets and policies, if the extract is split.
const BASE: &str = "base.pkl";
/// The property under which each file other than [`MAIN`] lists its declarations.
const DECLARED: &str = "declared";

/// A file and its declarations.
struct File<'d> {
    path: String,
    declarations: Vec<&'d Declaration>,
}

/// The names in one file.
struct Names {
    /// The alias of each imported module, by its import URI.
    modules: BTreeMap<String, String>,
    /// The name of each of the file's own declarations.
    own: HashMap<Symbol, String>,
}

/// Returns the formatted files of an extract.
pub(super) fn laid_out(
    request: &ExtractRequest<'_>,
    symbols: &Symbols,
    declarations: &[Declaration],
    reports: &mut Vec<Report>,
) -> Vec<ExtractedFile> {
    let files = files(request.split, declarations);
    let mut homes = HashMap::new();
    for (position, file) in files.iter().enumerate() {
        homes.extend(file.declarations.iter().map(|declaration| (declaration.symbol, position)));
    }
    let layout = Layout { request, symbols, files: &files, homes };
    let names: Vec<Names> = (0..files.len()).map(|position| layout.names(position)).collect();
    let mut laid_out = Vec::with_capacity(files.len() + 1);
    if request.split != Split::None {
        laid_out.push((MAIN.to_owned(), layout.spread()));
    }
    laid_out.extend((0..files.len()).map(|index| (files[index].path.clone(), layout.text(index, &names))));
    let formatted = |(path, text): (String, String)| {
        // The text should be valid by construction. If it is not, evaluating it will show where.
        let text = pkl_format::format(&text).unwrap_or_else(|_| {
            let message = "the file is not formatted, because the formatter rejected it";
            reports.push(report_on(&path, "", Loss::Untyped, message));
            text
        });
        ExtractedFile { path, text }
    };
    laid_out.into_iter().map(formatted).collect()
}

/// Distributes the declarations over files: one for all, or [`BASE`] and one for each stack or resource type.
fn files(split: Split, declarations: &[Declaration]) -> Vec<File<'_>> {
    if split == Split::None {
        return vec![File { path: MAIN.to_owned(), declarations: declarations.iter().collect() }];
    }
    let mut base = File { path: BASE.to_owned(), declarations: Vec::new() };
    let mut parts: BTreeMap<String, Vec<&Declaration>> = BTreeMap::new();
    for declaration in declarations {
        match (&declaration.kind, split) {
            (Kind::Resource { stack, .. }, Split::Stack) => parts.entry(stack.to_string()).or_default(),
            (Kind::Resource { type_name, .. }, _) => parts.entry(type_name.to_string()).or_default(),
            _ => &mut base.declarations,
        }
        .push(declaration);
    }
    let directory = if split == Split::Stack { "stacks" } else { "types" };
    let mut taken = BTreeSet::new();
    let mut files = vec![base];
    for (name, declarations) in parts {
        // The names are in lower case, because some file systems are case-insensitive.
        let name = free(file_name(&name), &taken, &BTreeSet::new());
        files.push(File { path: format!("{directory}/{name}.pkl"), declarations });
        taken.insert(name);
    }
    files
}

/// Converts a name to one that is valid on any file system.
fn file_name(name: &str) -> String {
    let mut file = String::new();
    for letter in name.to_lowercase().chars().take(100) {
        if letter.is_alphanumeric() || letter == '_' {
            file.push(letter);
        } else if !file.ends_with('-') {
            file.push('-');
        }
    }
    let file = file.trim_matches('-');
    if file.is_empty() { "unnamed".to_owned() } else { file.to_owned() }
}

struct Layout<'l, 'd> {
    request: &'l ExtractRequest<'l>,
    symbols: &'l Symbols,
    files: &'l [File<'d>],
    /// The index of the file that declares each symbol.
    homes: HashMap<Symbol, usize>,
}

impl Layout<'_, '_> {
    /// The import that a file needs for a symbol; `None` if the file declares the symbol itself.
    fn imported(&self, symbol: Symbol, file: usize) -> Option<Import> {
        match self.symbols.meaning(symbol) {
            SymbolKind::Import(import) => Some(import.clone()),
            SymbolKind::Declared { .. } => {
                let home = *self.homes.get(&symbol)?;
                (home != file).then(|| self.file_import(home, &self.files[file].path))
            }
        }
    }

    /// The import of one of the extract's files, relative to the file at the path `from`.
    fn file_import(&self, file: usize, from: &str) -> Import {
        let path = self.files[file].path.clone();
        let up = "../".repeat(from.matches('/').count());
        Import { written: format!("{up}{path}"), path }
    }

    /// Chooses the names of a file's imports, and then those of its declarations.
    fn names(&self, file: usize) -> Names {
        // For each symbol, the property names that would shadow it where it is used.
        let mut hidden: HashMap<Symbol, BTreeSet<String>> = HashMap::new();
        for declaration in &self.files[file].declarations {
            names_in(&declaration.code, &mut Vec::new(), &mut |symbol, around| {
                hidden.entry(symbol).or_default().extend(around.iter().map(|name| (*name).to_owned()));
            });
        }
        let mut imports: BTreeMap<String, (String, BTreeSet<String>)> = BTreeMap::new();
        for (symbol, around) in &hidden {
            if let Some(Import { path, written }) = self.imported(*symbol, file) {
                imports.entry(path).or_insert((written, BTreeSet::new())).1.extend(around.iter().cloned());
            }
        }
        let (modules, taken) = module_names(imports);
        let own = self.own_names(file, &hidden, taken);
        Names { modules, own }
    }

    /// Names a file's declarations after their labels, avoiding names that are `taken` or `hidden` by a property.
    fn own_names(
        &self,
        file: usize,
        hidden: &HashMap<Symbol, BTreeSet<String>>,
        mut taken: BTreeSet<String>,
    ) -> HashMap<Symbol, String> {
        taken.extend(RESERVED.map(str::to_owned));
        // The last number tried for each name, so that many declarations with one name do not each start
        // again from 1.
        let mut numbers: HashMap<String, u64> = HashMap::new();
        let none = BTreeSet::new();
        let mut own = HashMap::new();
        for declaration in &self.files[file].declarations {
            let SymbolKind::Declared { label, otherwise } = self.symbols.meaning(declaration.symbol) else {
                continue;
            };
            let hidden = hidden.get(&declaration.symbol).unwrap_or(&none);
            let base = from_label(label, otherwise);
            let number = numbers.entry(base.clone()).or_insert(1);
            let is_free = |name: &str| !taken.contains(name) && !hidden.contains(name);
            // If the label's name is taken, adding the kind of declaration is more readable than a number:
            // `shopDatabase`.
            let readable = [base.clone(), from_label(&format!("{label} {otherwise}"), otherwise)];
            let name = readable.into_iter().find(|name| is_free(name));
            let name = name.unwrap_or_else(|| numbered(&base, number, is_free));
            taken.insert(name.clone());
            own.insert(declaration.symbol, name);
        }
        own
    }

    /// The text of a file with declarations.
    fn text(&self, file: usize, names: &[Names]) -> String {
        let is_main = self.files[file].path == MAIN;
        // A symbol is a declaration of this file, an imported module, or a declaration of another file (`file.name`).
        let name = |symbol: Symbol| {
            if let Some(own) = names[file].own.get(&symbol) {
                return own.clone();
            }
            let module = self
                .imported(symbol, file)
                .and_then(|import| names[file].modules.get(&import.written).cloned());
            let module = quoted(&module.unwrap_or_default()).into_owned();
            let home = self.homes.get(&symbol).and_then(|home| names[*home].own.get(&symbol));
            home.map_or_else(|| module.clone(), |home| format!("{module}.{home}"))
        };
        let mut printer = Printer { out: String::new(), name: &name, multiline: true };
        if is_main {
            printer.out.push_str(&self.header());
        }
        imports(&names[file].modules, &mut printer);
        for declaration in &self.files[file].declarations {
            printer.out.push('\n');
            for note in &declaration.notes {
                printer.note(note);
            }
            if is_main {
                printer.out.push_str("local ");
            }
            printer.code(&Code::Name(declaration.symbol));
            printer.out.push_str(" = ");
            printer.code(&declaration.code);
            printer.out.push('\n');
        }
        printer.out.push('\n');
        printer.out.push_str(if is_main { "forma " } else { DECLARED });
        if !is_main {
            printer.out.push_str(" = new Listing ");
        }
        // The file ends with a listing of all its declarations.
        let listed: Vec<_> = self.files[file]
            .declarations
            .iter()
            .map(|declaration| MemberKind::Element(Code::Name(declaration.symbol)).into())
            .collect();
        printer.body(&listed);
        printer.out.push('\n');
        printer.out
    }

    /// The first line of a main file. A module that amends could not be given `outputs` or typed variables.
    fn header(&self) -> String {
        format!("extends \"{}forma.pkl\"\n\n", self.request.formae)
    }

    /// The text of a main file that spreads the other files' declarations.
    fn spread(&self) -> String {
        let files = (0..self.files.len()).map(|file| {
            let Import { path, written } = self.file_import(file, MAIN);
            (path, (written, BTreeSet::new()))
        });
        let (modules, _) = module_names(files.collect());
        // Here a symbol is the index of a file.
        let name = |symbol: Symbol| quoted(&modules[&self.files[symbol.0].path]).into_owned();
        let mut printer = Printer { out: self.header(), name: &name, multiline: true };
        imports(&modules, &mut printer);
        let spread = |file| MemberKind::Spread(Code::Name(Symbol(file)).member(DECLARED)).into();
        printer.out.push_str("\nforma ");
        printer.body(&(0..self.files.len()).map(spread).collect::<Vec<_>>());
        printer.out.push('\n');
        printer.out
    }
}

/// Returns the alias of each module by its import URI, and the set of names that are then taken. `imports`
/// maps each module's path to its import URI and to the property names that would shadow its alias.
fn module_names(
    imports: BTreeMap<String, (String, BTreeSet<String>)>,
) -> (BTreeMap<String, String>, BTreeSet<String>) {
    let aliases = aliases(&imports.keys().cloned().collect());
    let mut taken: BTreeSet<String> = RESERVED.map(str::to_owned).into();
    taken.remove("formae");
    let mut modules = BTreeMap::new();
    for (path, (written, hidden)) in imports {
        let alias = &aliases[&path];
        let is_usable = !taken.contains(alias) && !hidden.contains(alias);
        let name = if is_usable { alias.clone() } else { free(format!("{alias}Module"), &taken, &hidden) };
        taken.insert(name.clone());
        modules.insert(written, name);
    }
    (modules, taken)
}

/// Prints the import clauses.
fn imports(modules: &BTreeMap<String, String>, printer: &mut Printer<'_>) {
    let package = |written: &str| written.split('/').next().map(str::to_owned);
    let in_trees = modules.keys().filter(|written| Narrowing::version_of(written).is_some());
    let versioned: BTreeSet<String> = in_trees.filter_map(|written| package(written)).collect();
    for (written, name) in modules {
        let is_versioned = package(written).is_some_and(|prefix| versioned.contains(&prefix));
        printer.out.push_str(&import(written, name, is_versioned));
    }
}

/// An import clause, with an alias if the module's package has versions or `name` differs from its file name.
fn import(written: &str, name: &str, is_versioned: bool) -> String {
    let file = written.rsplit('/').next().unwrap_or(written);
    let mut uri = String::new();
    super::print::escape(written, &mut uri);
    let has_alias = is_versioned || file.strip_suffix(".pkl") != Some(name);
    if has_alias { format!("import \"{uri}\" as {}\n", quoted(name)) } else { format!("import \"{uri}\"\n") }
}
