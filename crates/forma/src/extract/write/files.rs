//! The text: in which file what is, what it is called there, and how it is laid out.

use super::aliases::aliases;
use super::declare::{Declaration, Kind};
use super::names::{RESERVED, free, from_label, numbered};
use super::print::{Printer, quoted};
use super::symbols::{Meaning, Symbols};
use super::tree::{Code, Symbol, What, names_in};
use super::{ExtractRequest, ExtractedFile, Loss, Report, Split};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The file that declares everything, or spreads what others declare.
const MAIN: &str = "main.pkl";
/// The file of what all resources need, where there are several.
const BASE: &str = "base.pkl";
/// What a file other than [`MAIN`] calls all that it declares.
const DECLARED: &str = "declared";

/// A file with what it declares.
struct File<'d> {
    path: String,
    declarations: Vec<&'d Declaration>,
}

/// What the names in a file are.
struct Names {
    /// The name of each module, by what is written of it.
    modules: BTreeMap<String, String>,
    /// The name of each thing that the file declares.
    own: HashMap<Symbol, String>,
}

/// The files.
pub(super) fn laid_out(
    request: &ExtractRequest<'_>,
    symbols: &Symbols,
    declarations: &[Declaration],
    reports: &mut Vec<Report>,
) -> Vec<ExtractedFile> {
    let files = files(request.split, declarations);
    let homes: HashMap<Symbol, usize> = files
        .iter()
        .enumerate()
        .flat_map(|(position, file)| file.declarations.iter().map(move |it| (it.symbol, position)))
        .collect();
    let layout = Layout { request, symbols, files: &files, homes };
    let names: Vec<Names> = (0..files.len()).map(|position| layout.names(position)).collect();
    let mut laid_out = Vec::with_capacity(files.len() + 1);
    if request.split != Split::None {
        laid_out.push((MAIN.to_owned(), layout.spread()));
    }
    laid_out.extend((0..files.len()).map(|it| (files[it].path.clone(), layout.text(it, &names))));
    let mut formatted = |(path, text): (String, String)| {
        if let Ok(text) = pkl_format::format(&text) {
            return ExtractedFile { path, text };
        }
        // The text is legal by how it is made; if it were not, whoever reads it would say where.
        reports.push(Report {
            label: path.clone(),
            type_name: None,
            stack: None,
            path: String::new(),
            loss: Loss::Untyped,
            message: "the file is not formatted, because the formatter rejected it".to_owned(),
        });
        ExtractedFile { path, text }
    };
    laid_out.into_iter().map(&mut formatted).collect()
}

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
        // Some file systems take `A` and `a` for one name.
        let name = free(file_name(&name), &taken, &BTreeSet::new());
        files.push(File { path: format!("{directory}/{name}.pkl"), declarations });
        taken.insert(name);
    }
    files
}

/// A name that any file system takes.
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
    homes: HashMap<Symbol, usize>,
}

/// A module that a file imports: the path that names it, and what is written.
struct Imported {
    path: String,
    written: String,
}

impl Layout<'_, '_> {
    /// What a symbol needs to be imported in a file; `None` if it is the file's own.
    fn imported(&self, symbol: Symbol, file: usize) -> Option<Imported> {
        match self.symbols.meaning(symbol) {
            Meaning::Import(import) => {
                Some(Imported { path: import.path.clone(), written: import.written.clone() })
            }
            Meaning::Declared { .. } => {
                let home = *self.homes.get(&symbol)?;
                (home != file).then(|| self.file_import(home, &self.files[file].path))
            }
        }
    }

    fn file_import(&self, file: usize, from: &str) -> Imported {
        let path = self.files[file].path.clone();
        let up = "../".repeat(from.matches('/').count());
        Imported { written: format!("{up}{path}"), path }
    }

    fn names(&self, file: usize) -> Names {
        let mut hidden: HashMap<Symbol, BTreeSet<String>> = HashMap::new();
        for declaration in &self.files[file].declarations {
            names_in(&declaration.code, &mut Vec::new(), &mut |symbol, around| {
                hidden.entry(symbol).or_default().extend(around.iter().map(|name| (*name).to_owned()));
            });
        }
        let mut imports: BTreeMap<String, (String, BTreeSet<String>)> = BTreeMap::new();
        for (symbol, around) in &hidden {
            if let Some(Imported { path, written }) = self.imported(*symbol, file) {
                imports.entry(path).or_insert((written, BTreeSet::new())).1.extend(around.iter().cloned());
            }
        }
        let (modules, taken) = module_names(imports);
        let own = self.own_names(file, &hidden, taken);
        Names { modules, own }
    }

    fn own_names(
        &self,
        file: usize,
        hidden: &HashMap<Symbol, BTreeSet<String>>,
        mut taken: BTreeSet<String>,
    ) -> HashMap<Symbol, String> {
        taken.extend(RESERVED.map(str::to_owned));
        // The next number of each name, so that many things of one name don't each try all numbers.
        let mut numbers: HashMap<String, u64> = HashMap::new();
        let none = BTreeSet::new();
        let mut own = HashMap::new();
        for declaration in &self.files[file].declarations {
            let Meaning::Declared { label, otherwise } = self.symbols.meaning(declaration.symbol) else {
                continue;
            };
            let hidden = hidden.get(&declaration.symbol).unwrap_or(&none);
            let base = from_label(label, otherwise);
            let number = numbers.entry(base.clone()).or_insert(1);
            let is_free = |name: &str| !taken.contains(name) && !hidden.contains(name);
            // If the label's name is taken, the kind of the declaration says more than a number: `shopDatabase`.
            let readable = [base.clone(), from_label(&format!("{label} {otherwise}"), otherwise)];
            let name = readable.into_iter().find(|name| is_free(name));
            let name = name.unwrap_or_else(|| numbered(&base, number, is_free));
            taken.insert(name.clone());
            own.insert(declaration.symbol, name);
        }
        own
    }

    /// The text of a file that declares something.
    fn text(&self, file: usize, names: &[Names]) -> String {
        let is_main = self.files[file].path == MAIN;
        let name = |symbol: Symbol| {
            if let Some(own) = names[file].own.get(&symbol) {
                return own.clone();
            }
            let module =
                self.imported(symbol, file).and_then(|it| names[file].modules.get(&it.written).cloned());
            let module = quoted(&module.unwrap_or_default()).into_owned();
            let home = self.homes.get(&symbol).and_then(|home| names[*home].own.get(&symbol));
            home.map_or_else(|| module.clone(), |home| format!("{module}.{home}"))
        };
        let mut printer = Printer { out: String::new(), name: &name, multiline: true };
        if is_main {
            printer.out.push_str(&self.amends());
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
        let listed: Vec<_> = self.files[file]
            .declarations
            .iter()
            .map(|it| What::Element(Code::Name(it.symbol)).into())
            .collect();
        printer.body(&listed);
        printer.out.push('\n');
        printer.out
    }

    fn amends(&self) -> String {
        format!("amends \"{}forma.pkl\"\n\n", self.request.formae)
    }

    /// The text of the file that spreads what others declare.
    fn spread(&self) -> String {
        let files = (0..self.files.len()).map(|file| {
            let Imported { path, written } = self.file_import(file, MAIN);
            (path, (written, BTreeSet::new()))
        });
        let (modules, _) = module_names(files.collect());
        // Here a symbol is a file.
        let name = |symbol: Symbol| quoted(&modules[&self.files[symbol.0].path]).into_owned();
        let mut printer = Printer { out: self.amends(), name: &name, multiline: true };
        imports(&modules, &mut printer);
        let spread = |file| What::Spread(Code::Name(Symbol(file)).member(DECLARED)).into();
        printer.out.push_str("\nforma ");
        printer.body(&(0..self.files.len()).map(spread).collect::<Vec<_>>());
        printer.out.push('\n');
        printer.out
    }
}

/// The name of each module by what is written of it, and all those names. `imports` has what is written by the path that
/// names it, and the names by which properties would hide it.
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

fn imports(modules: &BTreeMap<String, String>, printer: &mut Printer<'_>) {
    for (written, name) in modules {
        printer.out.push_str(&import(written, name));
    }
}

/// An import, with a name where the module's file says another one.
fn import(written: &str, name: &str) -> String {
    let file = written.rsplit('/').next().unwrap_or(written);
    let mut text = String::from("import \"");
    super::print::escape(written, &mut text);
    text.push('"');
    if file.strip_suffix(".pkl") != Some(name) {
        text.push_str(" as ");
        text.push_str(&quoted(name));
    }
    text.push('\n');
    text
}
